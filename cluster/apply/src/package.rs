//! The Debian package of `--package`.

use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::{fmt, fs};

use anyhow::Context as _;
use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_base::error::usage;
use rowlock_cluster_base::version::BUILD;
use rowlock_proto::version::ClusterVersion;
use sha2::{Digest as _, Sha256};

/// The newest cluster version of each release before this one, by its first two numbers.
const EARLIER_RELEASES: [((u64, u64), u32); 3] = [((0, 1), 2), ((0, 2), 3), ((0, 3), 4)];

/// The three numbers of a version such as `0.3.0~git202612211402.3f9a12c`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release(pub u64, pub u64, pub u64);

impl Release {
    pub fn parse(version: &str) -> Option<Self> {
        let mut numbers = version.split(|it: char| !it.is_ascii_digit()).map(str::parse::<u64>);
        Some(Self(numbers.next()?.ok()?, numbers.next()?.ok()?, numbers.next()?.ok()?))
    }

    /// Returns the release of this program.
    pub fn own() -> Self {
        Self::parse(BUILD.version).unwrap_or_default()
    }

    /// Returns the newest cluster version that its programs are known to support.
    pub fn cluster_version_max(self) -> u32 {
        let (series, own) = ((self.0, self.1), Self::own());
        if series >= (own.0, own.1) {
            return ClusterVersion::NEWEST.number();
        }
        EARLIER_RELEASES.into_iter().rfind(|(it, _)| *it <= series).map_or(1, |(_, max)| max)
    }
}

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
