//! A temporary directory that stands for an operator's computer and for the host of a cluster's machines.
//!
//! `ssh`, `sudo`, `systemctl`, `journalctl` and `sleep` are mocks that reach nothing outside it, and the test starts the
//! units that were enabled.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use rowlock_testing::{Output, Process, run};
use tempfile::TempDir;

use crate::support::beside;

/// A unit is active while it has a file in `home/active`. With one in `home/fails` its start fails, and with one in
/// `home/ends` it ends at once.
const SYSTEMCTL: &str = r#"cd; echo "$*" >>systemctl.log; mkdir -p active; for unit; do :; done
case "$*" in
is-active*) test -e "active/$unit" ;;
stop* | disable*--now*) rm -f "active/$unit" ;;
enable*--now*) [ ! -e "fails/$unit" ] && { [ -e "ends/$unit" ] || touch "active/$unit"; } ;;
esac"#;

pub(crate) struct Host(TempDir);

impl Host {
    pub(crate) fn new() -> Self {
        let host = Self(tempfile::tempdir().unwrap());
        for (name, body) in [
            ("ssh", r#"for last; do :; done; cd && exec sh -c "$last""#),
            ("sudo", r#"exec "$@""#),
            ("systemctl", SYSTEMCTL),
            ("journalctl", r#"for unit; do :; done; echo "log of $unit""#),
            ("sleep", ":"),
        ] {
            host.mock(name, body);
        }
        host
    }

    /// Replaces a program by a shell script.
    pub(crate) fn mock(&self, name: &str, body: &str) {
        let path = self.write(&format!("home/bin/{name}"), &format!("#!/bin/sh\n{body}\n"));
        fs::set_permissions(path, Permissions::from_mode(0o755)).unwrap();
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    }

    pub(crate) fn write(&self, name: &str, text: &str) -> PathBuf {
        let path = self.path(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, text).unwrap();
        path
    }

    /// Writes `cluster.toml`, so that machines are installed into `etc`, `var` and `units` here.
    pub(crate) fn write_cluster_file(&self, text: &str) {
        let (user, root) = (self.run("id -un").stdout, self.0.path().display());
        let places = format!(
            "config-dir = '{root}/etc'\ndata-dir = '{root}/var'\nunit-dir = '{root}/units'"
        );
        self.write(
            "cluster.toml",
            &format!("{text}\n[install]\nuser = '{}'\n{places}\n", user.trim()),
        );
    }

    fn shell(&self, script: &str) -> Command {
        let (mocks, rowctl) = (self.path("home/bin"), beside("rowctl"));
        let programs = rowctl.parent().unwrap().display();
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(self.0.path()).env_clear();
        shell.envs(std::env::var_os("LD_LIBRARY_PATH").map(|it| ("LD_LIBRARY_PATH", it)));
        shell.env("PATH", format!("{}:{programs}:/usr/bin:/bin", mocks.display()));
        shell.env("HOME", self.path("home")).env("ROWLOCK_CONFIG", self.path("home/contexts.toml"));
        shell
    }

    pub(crate) fn run(&self, script: &str) -> Output {
        run(&mut self.shell(script))
    }

    /// Returns the units of Rowlock that were enabled and started.
    pub(crate) fn enabled(&self) -> Vec<String> {
        let log = self.read("home/systemctl.log");
        log.lines()
            .filter_map(|it| Some(it.split_once("enable --quiet --now ")?.1.to_owned()))
            .collect()
    }

    /// Runs a unit's `ExecStart` with its environment, as the argument of `wrapper`.
    pub(crate) fn start(&self, unit: &str, wrapper: &str) -> Process {
        let mut script = "set -af; cd /; unset ROWLOCK_CONFIG\n".to_owned();
        let text = self.read(&format!("units/{unit}"));
        let values = |key: &'static str| text.lines().filter_map(move |it| it.strip_prefix(key));
        for dir in values("ReadWritePaths=") {
            assert!(Path::new(dir).is_dir(), "systemd would not start {unit} without {dir}");
        }
        script.extend(values("Environment=").map(|it| format!("{it}\n")));
        script.extend(values("EnvironmentFile=").map(|file| match file.strip_prefix('-') {
            Some(file) => format!("[ ! -e {file} ] || . {file}\n"),
            None => format!(". {file}\n"),
        }));
        script.extend(values("ExecStart=").map(|line| format!("exec {wrapper} {line}\n")));
        Process::start(&mut self.shell(&script))
    }
}

/// Returns the first block of code in `language` below a heading of the manual's page on installation.
pub(crate) fn manual(heading: &str, language: &str) -> String {
    let page = fs::read_to_string("../docs/operate/install.md").unwrap();
    let section = page.split_once(&format!("# {heading}\n")).unwrap().1;
    let code = section.split_once(&format!("```{language}\n")).unwrap().1;
    code.split_once("```").unwrap().0.to_owned()
}
