//! The steps that change a machine's files and programs, but start no service.

use std::fs;
use std::sync::Arc;

use anyhow::Context as _;
use futures_util::future::join_all;
use rowlock_cluster_admin::certs::ca_cert;
use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_init::History;

use crate::facts::{Found, Installation};
use crate::key_files::{self, RETIRED_HASHES};
use crate::kill_points;
use crate::session::LONG_CALL_TIME_MAX;
use crate::workspace::Workspace;

fn file(name: String, text: &str) -> (String, Arc<Vec<u8>>) {
    (name, Arc::new(text.as_bytes().to_vec()))
}

/// Gives the folder's newest mark also to machines that nothing else changes, so that any of them knows an older folder.
pub(super) async fn mark_all(workspace: &Workspace) -> anyhow::Result<()> {
    let behind = workspace.facts.installed().filter(|(_, found)| !found.is_ahead());
    let marked = behind.map(|(machine, _)| mark(workspace, &machine.name));
    join_all(marked).await.into_iter().collect()
}

async fn mark(workspace: &Workspace, machine: &str) -> anyhow::Result<()> {
    let history = History::read(&workspace.dir)?;
    let request = format!("mark {}", history.newest().context("the folder has no history")?);
    workspace.session(machine)?.call(&request).await.map(drop)
}

/// No machine waits for another, since one may fail or hang.
pub(super) async fn send_revocations(
    workspace: &Workspace,
    machines: &[String],
) -> anyhow::Result<()> {
    let path = ca_cert(&workspace.certs());
    let ca = &fs::read_to_string(&path).with_context(|| format!("read {}", path.display()))?;
    History::extend(&workspace.dir, ca)?;

    let sent = machines.iter().map(|machine| async move {
        mark(workspace, machine).await?;
        let session = workspace.session(machine)?;
        session.send(vec![file("ca.crt".to_owned(), ca)]).await?;
        session.call("trust").await.map(drop)
    });
    let outcomes = join_all(sent).await;

    let marked = mark_all(workspace).await;
    outcomes.into_iter().chain([marked]).collect()
}

pub(super) async fn install_package(workspace: &Workspace, machine: &str) -> anyhow::Result<()> {
    let package = workspace.package.as_ref().context("no package was given")?;
    let session = workspace.session(machine)?;

    let spinner = workspace.reporter().spinner("copying the package");
    session.send(vec![("rowlock.deb".to_owned(), Arc::clone(&package.bytes))]).await?;
    kill_points::pass(&format!("{machine}: the package is copied"));

    spinner.set_message("installing the package");
    session.call_within(&format!("package {}", package.sha256), LONG_CALL_TIME_MAX).await.map(drop)
}

/// Runs the machine's `install`. It never gets the file `bootstrap`, so its node can't begin a cluster.
pub(super) async fn install(workspace: &Workspace, machine: &str) -> anyhow::Result<()> {
    let files = workspace.rendered()?.machines.get(machine).context("the machine has no files")?;
    // A node that is started for the sake of a majority may come before the folder, and keeps its files then.
    if !files.unissued.is_empty() {
        return Ok(());
    }

    let retired = key_files::retired_hashes(&workspace.site(machine)?.folder);
    let mut all = vec![
        file("install".to_owned(), &files.install_script),
        file(History::FILE.to_owned(), &History::read(&workspace.dir)?.text()),
        file(RETIRED_HASHES.to_owned(), &retired),
    ];
    all.extend(files.config.iter().map(|(name, text)| file(format!("config/{name}"), text)));
    all.extend(files.units.iter().map(|(name, text)| file(format!("systemd/{name}"), text)));

    let found = workspace.facts.machine(machine).and_then(|it| it.found.as_ref().ok());
    let found = found.context("the machine was not examined")?;
    let flag = if takes_over(workspace, machine, found) { "--replace-node" } else { "" };

    let session = workspace.session(machine)?;
    session.send(all).await?;
    if found.installation != Installation::Own {
        send_pictures(workspace, machine).await?;
    }
    let output = session.call(&format!("install {flag} {}", found.wrong_keys.join(" "))).await?;

    let warnings = output.lines().filter(|line| line.starts_with("warning: "));
    let is_new = found.installation != Installation::Own;
    for warning in warnings.filter(|it| is_new || it.contains("may have secrets")) {
        workspace.reporter().note(&format!("  {}", printable(warning)));
    }
    Ok(())
}

/// Adds the pictures that a restore has unpacked for a machine, one at a time.
async fn send_pictures(workspace: &Workspace, machine: &str) -> anyhow::Result<()> {
    let dir = workspace.site(machine)?.folder.join("pictures");
    if !dir.is_dir() {
        return Ok(());
    }

    let _copying = workspace.reporter().spinner("copying the pictures");
    for entry in fs::read_dir(&dir).with_context(|| format!("read {}", dir.display()))? {
        let entry = entry?;
        let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());

        // The name goes into a request unquoted. Every picture's name has only these characters.
        let is_plain = name.chars().all(|it| it.is_ascii_alphanumeric() || "._-".contains(it));
        if is_plain && path.is_file() {
            let bytes = fs::read(&path).with_context(|| format!("read {}", path.display()))?;
            workspace.session(machine)?.add(&format!("pictures/{name}"), Arc::new(bytes)).await?;
        }
    }
    Ok(())
}

/// Returns true if a host still has a predecessor. Data is moved aside only if the cluster says that its node has left.
fn takes_over(workspace: &Workspace, machine: &str, found: &Found) -> bool {
    let Some(cluster) = &workspace.facts.cluster else { return false };
    let own = workspace.members.ids.get(machine).copied();

    match found.data.filter(|node| own.is_some_and(|own| own != *node)) {
        Some(other) => other <= cluster.last_node && !cluster.nodes.contains_key(&other),
        None => {
            matches!(found.installation, Installation::OtherMachine(_) | Installation::Unrecorded)
                || workspace.facts.replacement(machine).is_some()
        }
    }
}

pub(super) async fn uninstall(workspace: &Workspace, machine: &str) -> anyhow::Result<()> {
    let output = workspace.session(machine)?.call("uninstall").await?;

    let paths: Vec<_> =
        output.lines().filter(|line| line.starts_with('/')).map(printable).collect();
    for path in &paths {
        workspace.reporter().note(&format!(
            "  warning: {path} was changed there or moved aside, and stays. It may have secrets"
        ));
    }
    if !paths.is_empty() {
        workspace.reporter().note(
            "  Delete those files before you give the machine away. Otherwise run `rowctl keys rotate`, retire the \
             earlier keys, and replace the credentials.",
        );
    }
    Ok(())
}
