//! Starts the agent on a machine, with the system's `ssh` and `sudo`, and explains why that fails.

use std::process::Command;

use rowlock_cluster_admin::diagnosis::facts::quoted;
use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_init::{Service, Site};

use crate::facts::Failure;

const AGENT: &str = include_str!("agent.sh");
/// Options on the command line come before those of the user's configuration.
const SSH_OPTIONS: [&str; 12] = [
    "BatchMode=yes",
    "StrictHostKeyChecking=yes",
    "NoHostAuthenticationForLocalhost=no",
    "UpdateHostKeys=no",
    // A shared connection may have been opened without a check of the host's key.
    "ControlPath=none",
    "ConnectTimeout=10",
    "ServerAliveInterval=10",
    "ServerAliveCountMax=6",
    "ForwardAgent=no",
    "ClearAllForwardings=yes",
    "RemoteCommand=none",
    "LogLevel=ERROR",
];
/// The exit status of `ssh` for its own failures.
const SSH_FAILED: i32 = 255;
/// This passes through the user's login shell, which may be any, so it does no more than run the first line of input.
const RUN_LINE: &str = r#"read -r line; eval "$line""#;
const RUN_SCRIPT: &str = r#"read -r size; eval "$(head -c "$size")""#;

pub(super) fn command(site: &Site) -> Command {
    let Some(destination) = &site.ssh else {
        let mut shell = Command::new("sh");
        shell.args(["-c", RUN_LINE]);
        return shell;
    };

    let mut ssh = Command::new("ssh");
    for option in SSH_OPTIONS {
        ssh.args(["-o", option]);
    }
    ssh.args(["-T", "--"]).arg(destination).arg(format!("sh -c '{RUN_LINE}'"));
    ssh
}

/// Returns the input that turns the command into the agent. As for `install`, the services' own user needs no sudo.
pub(super) fn opening(site: &Site) -> String {
    let values = [
        ("@USER@", &site.user),
        ("@CONFIG@", &site.config_dir),
        ("@DATA@", &site.data_dir),
        ("@UNIT_DIR@", &site.unit_dir),
        ("@NODE_UNIT@", &site.units[&Service::Node]),
        ("@API_UNIT@", &site.units[&Service::Api]),
        ("@BACKUP_UNIT@", &site.units[&Service::Backup]),
    ];
    let fill =
        |script: String, (mark, value): (&str, &String)| script.replace(mark, &quoted(value));
    let agent = values.into_iter().fold(AGENT.to_owned(), fill);

    let is_allowed = format!(r#"[ "$(id -u)" = 0 ] || [ "$(id -un)" = {} ]"#, quoted(&site.user));
    format!(
        "{is_allowed} || exec sudo -n sh -c '{RUN_SCRIPT}'; {RUN_SCRIPT}\n{}\n{agent}",
        agent.len()
    )
}

/// Explains a command that has ended before the agent's greeting.
pub(super) fn failure(site: &Site, status: Option<i32>, errors: &str) -> Failure {
    let destination = site.ssh.as_ref().filter(|_| matches!(status, Some(SSH_FAILED) | None));
    match destination {
        Some(destination) if errors.contains("Host key verification failed") => Failure::HostKey {
            destination: destination.clone(),
            has_changed: errors.contains("IDENTIFICATION HAS CHANGED"),
        },
        // ssh lists the methods that it has tried in these brackets.
        Some(_) if errors.contains("Permission denied (") => Failure::LoginRefused(reason(errors)),
        Some(_) => Failure::Unreachable(reason(errors)),
        None => Failure::NoRoot(reason(errors)),
    }
}

pub(super) fn reason(errors: &str) -> String {
    let last = errors.lines().map(str::trim).rfind(|line| !line.is_empty());
    printable(last.unwrap_or("the session has ended"))
}
