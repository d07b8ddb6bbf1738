//! The Debian package of `--package`.

use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::{fmt, fs};

use anyhow::Context as _;
use rowlock_cluster_admin::diagnosis::printable;
pub use rowlock_cluster_admin::upgrade::release::Release;
use rowlock_cluster_base::error::usage;
use sha2::{Digest as _, Sha256};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Package {
    pub version: String,
    pub release: Release,
    pub architecture: String,
}

/// A package in memory, so that every machine gets the bytes that were checked.
pub(crate) struct PackageFile {
    pub(crate) package: Package,
    pub(crate) bytes: Arc<Vec<u8>>,
    pub(crate) sha256: String,
}

impl fmt::Debug for PackageFile {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.package.fmt(formatter)
    }
}

impl PackageFile {
    pub(crate) fn read(path: &Path) -> anyhow::Result<Self> {
        let name = path.display();
        let bytes = fs::read(path).with_context(|| format!("read {name}"))?;

        let fields = dpkg_deb("--field", path, Stdio::piped())?;
        let field = |wanted: &str| {
            let mut lines = fields.lines().filter_map(|line| line.split_once(": "));
            lines.find(|(name, _)| *name == wanted).map(|(_, it)| printable(it)).unwrap_or_default()
        };
        let (version, architecture) = (field("Version"), field("Architecture"));

        let Some(release) = Release::parse(&version).filter(|_| field("Package") == "rowlock")
        else {
            usage!("{name} is not a package of Rowlock");
        };
        // The units and the settings come from this program.
        if release > Release::own() {
            usage!("{name} is newer than this rowctl: install it on this computer first");
        }

        // Only unpacking finds the end of a file missing.
        dpkg_deb("--fsys-tarfile", path, Stdio::null())?;
        Ok(Self {
            package: Package { version, release, architecture },
            sha256: hex::encode(Sha256::digest(&bytes)),
            bytes: Arc::new(bytes),
        })
    }
}

fn dpkg_deb(action: &str, path: &Path, stdout: Stdio) -> anyhow::Result<String> {
    let mut command = Command::new("dpkg-deb");
    command.arg(action).arg(std::path::absolute(path)?).stdout(stdout);

    let output =
        command.output().context("run dpkg-deb, which --package needs on this computer")?;
    if !output.status.success() {
        usage!("{} is damaged, or no Debian package", path.display());
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
