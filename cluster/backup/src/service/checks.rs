//! The service's verification: checksums without a key, and the latest state with one.

use std::mem;
use std::process::Stdio;

use anyhow::{Context as _, ensure};
use futures_util::{StreamExt as _, stream};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use rowlock_cluster_base::process;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_location::Location;

use super::Args;
use crate::catalog::Catalog;
use crate::log_archive::inspect::{Names, name_of};
use crate::{api_files, source};

const SEGMENTS_IN_FLIGHT: usize = 4;

#[derive(Debug, Default)]
pub(super) struct Faults {
    pub(super) damaged: Names,
    pub(super) problems: Vec<String>,
}

/// Compares the backups and segments that are not in `intact` with their hashes, and adds those that match.
pub(super) async fn files(location: &Location, intact: &mut Names) -> anyhow::Result<Faults> {
    let first = Box::pin(pass(location, intact)).await?;
    if first.problems.is_empty() {
        return Ok(first);
    }
    // A file that was pruned or merged meanwhile is not listed again, and a store that is down fails the listing.
    Box::pin(pass(location, intact)).await
}

async fn pass(location: &Location, intact: &mut Names) -> anyhow::Result<Faults> {
    let mut catalog = Catalog::read(location).await?;
    let mut checked = api_files::damaged_by_name(&catalog, |name| !intact.contains(name)).await?;
    let (backups, archives) = (mem::take(&mut catalog.backups), mem::take(&mut catalog.archives));
    // Gaps are left out, since the inspection finds them.
    let mut faults = Faults { problems: catalog.problems(), ..Faults::default() };
    for backup in backups.into_iter().filter(|it| !intact.contains(&it.name)) {
        let name = backup.name.clone();
        catalog.backups = vec![backup];
        checked
            .entry(name)
            .or_default()
            .extend(source::damaged_files(&catalog, Reporter::SILENT).await);
    }
    for archive in archives.values() {
        faults.problems.extend(archive.problem.clone());
        let new = archive.all().filter(|it| !intact.contains(&name_of(archive, it)));
        let reads = new.map(async |segment| {
            let error = archive.stored(segment).await.err();
            (name_of(archive, segment), Vec::from_iter(error.map(|it| format!("{it:#}"))))
        });
        checked.extend(stream::iter(reads).buffered(SEGMENTS_IN_FLIGHT).collect::<Vec<_>>().await);
    }
    for (name, problems) in checked {
        let names = if problems.is_empty() { &mut *intact } else { &mut faults.damaged };
        names.insert(name);
        faults.problems.extend(problems);
    }
    Ok(faults)
}

/// Kills a process group when dropped.
struct Running(Option<Pid>);

impl Drop for Running {
    fn drop(&mut self) {
        if let Some(group) = self.0 {
            killpg(group, Signal::SIGKILL).ok();
        }
    }
}

/// Builds the latest state of a history, and checks its invariants. Another process does it, since the work blocks its
/// thread for minutes and may run out of memory, and the archiver must go on.
pub(super) async fn state(args: &Args, history: &str) -> anyhow::Result<()> {
    let scratch = source::private_dir(&args.scratch.clone().unwrap_or_else(std::env::temp_dir))?;
    let mut command = tokio::process::Command::new(process::beside("rowctl")?);
    command.args(["backup", "verify", "--at", "latest", "--from-cluster", history]);
    if let Some(identity) = &args.identity {
        command.arg("--identity").arg(identity);
    }
    command.arg("--scratch").arg(scratch.path()).arg("--").arg(&args.location);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).process_group(0);
    let child = command.spawn().context("start rowctl backup verify")?;
    let mut running = Running(child.id().map(|id| Pid::from_raw(id.cast_signed())));
    let ended = child.wait_with_output().await.context("wait for rowctl backup verify")?;
    running.0.take();
    let said = [ended.stderr, ended.stdout].concat();
    ensure!(ended.status.success(), "{} ({})", String::from_utf8_lossy(&said).trim(), ended.status);
    Ok(())
}
