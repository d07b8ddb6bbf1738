//! A network and mounts of the run's own, where root allows.
//!
//! Owns: leaving the machine's namespaces before any thread starts. Must not: change anything that
//! others on the machine see.
//!
//! Invariants:
//! - Mounts and dropped packets are seen only by this program and its children, and are gone when the last of them
//!   ends, however it ends.
//! - Without these namespaces, the run uses the machine's own loopback, and the faults that need more are named in
//!   `not_run`.

use std::process::Command;

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};

/// Enters a network and mounts of its own. Returns the reason if it can't.
pub fn enter() -> Result<(), String> {
    unshare(CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWNET)
        .map_err(|error| format!("failed to create namespaces: {error}"))?;
    // Our mounts must not propagate to the namespace that this one was copied from.
    mount(None::<&str>, "/", None::<&str>, MsFlags::MS_REC | MsFlags::MS_PRIVATE, None::<&str>)
        .map_err(|error| format!("failed to make mounts private: {error}"))?;
    command("ip", &["link", "set", "lo", "up"])
}

/// Runs a tool to its end. An error contains the tool's output.
pub(crate) fn command(program: &str, args: &[&str]) -> Result<(), String> {
    reported(program, args).map(drop)
}

/// The same, but returns the tool's output.
pub(crate) fn reported(program: &str, args: &[&str]) -> Result<String, String> {
    let output =
        Command::new(program).args(args).output().map_err(|error| format!("{program}: {error}"))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    Err(format!("{program} {}: {} {}", args.join(" "), output.status, said.trim()))
}
