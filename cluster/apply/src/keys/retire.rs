//! Takes accepted keys out of the folder, and off all machines.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{bail, ensure};
use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_admin::keys::{self as recorded, Keys};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::causes;
use rowlock_location::make_private;
use rowlock_registry::Kind;

use super::{open, require_applied};
use crate::key_files::{self, RETIRED_HASHES};
use crate::observe::read_key_record;
use crate::pending::write_durably;
use crate::wait::{BRIEF, Obstacle, Wait};
use crate::workspace::Workspace;
use crate::{kill_points, reconcile};

/// A key that the folder has, or has had.
struct OwnKey {
    kind: Kind,
    id: String,
    secret: String,
    is_signing: bool,
    /// True if an earlier run has begun to retire it.
    is_set_aside: bool,
}

fn aside_dir(dir: &Path) -> PathBuf {
    dir.join("keys/retired")
}

fn aside_file(dir: &Path, kind: Kind, id: &str) -> PathBuf {
    aside_dir(dir).join(format!("{kind}-{id}.key"))
}

/// Retires keys of the folder, and restored or missing ones. Returns the keys that are left.
pub async fn retire(context: &Context, ids: &[String], yes: bool) -> anyhow::Result<Keys> {
    let folder = context.folder().ok().flatten();
    if folder.is_none_or(|it| find(&it.dir, ids).is_empty()) {
        return Box::pin(recorded::retire(context, ids, yes)).await;
    }

    let mut workspace = open(context).await?;
    // Another command may have changed the keys before the lock was taken.
    let own = find(&workspace.dir, ids);
    check(&workspace, &own, ids, &Box::pin(recorded::list(context)).await?)?;
    require_applied(&mut workspace, own.iter().any(|it| it.is_set_aside)).await?;

    let consequences: Vec<_> = own.iter().filter(|it| !it.is_set_aside).map(consequence).collect();
    if !yes && !consequences.is_empty() {
        reconcile::agree(context.reporter, &consequences.join("\n"))?;
    }

    for key in &own {
        set_aside(&workspace, key)?;
    }
    kill_points::pass("the keys are set aside");
    Box::pin(reconcile::spread(&mut workspace, yes)).await?;
    Box::pin(await_servers(&workspace, &own)).await?;
    Box::pin(name_aside_keys(&workspace)).await?;

    let keys = Box::pin(recorded::list(context)).await?;
    let left: Vec<String> =
        keys.keys.iter().map(|it| it.id.clone()).filter(|it| ids.contains(it)).collect();
    match left.is_empty() {
        true => Ok(keys),
        false => Box::pin(recorded::retire(context, &left, yes)).await,
    }
}

fn find(dir: &Path, ids: &[String]) -> Vec<OwnKey> {
    let mut found = Vec::new();
    for kind in Kind::ALL {
        let keys = key_files::read(dir, kind).unwrap_or_default();
        for id in ids.iter().filter(|id| id.chars().all(|it| it.is_ascii_hexdigit())) {
            let position = keys.iter().position(|key| key_files::id(key).as_ref() == Some(id));
            let aside =
                fs::read_to_string(aside_file(dir, kind, id)).ok().map(|it| it.trim().to_owned());

            let is_set_aside = aside.is_some();
            if let Some(secret) = position.map(|it| keys[it].clone()).or(aside) {
                found.push(OwnKey {
                    kind,
                    id: id.clone(),
                    secret,
                    is_signing: position == Some(0),
                    is_set_aside,
                });
            }
        }
    }
    found
}

fn check(
    workspace: &Workspace,
    own: &[OwnKey],
    ids: &[String],
    recorded: &Keys,
) -> anyhow::Result<()> {
    ensure!(
        workspace.facts.pending.rotation.is_none(),
        "a rotation is not finished, so servers may still sign with an earlier key: first repeat `rowctl keys rotate`"
    );
    if let Some(OwnKey { kind, id, .. }) = own.iter().find(|it| it.is_signing) {
        bail!("key {id} signs: first run `rowctl keys rotate {kind}`");
    }

    let is_known = |id: &String| {
        own.iter().any(|it| it.id == *id) || recorded.keys.iter().any(|it| it.id == *id)
    };
    match ids.iter().find(|id| !is_known(id)) {
        Some(id) => bail!("the cluster has no key {id:?}: `rowctl keys list` shows the ids"),
        None => Ok(()),
    }
}

fn consequence(key: &OwnKey) -> String {
    let loss = match key.kind {
        Kind::Token => "guests' order links and access tokens that it has signed stop working",
        Kind::Ticket => {
            "doors refuse the codes that it has signed, so their holders must download them again"
        }
        Kind::Webhook => "receivers refuse all webhooks until their organisers get a new secret",
    };
    format!("Without the {} key {}, {loss}.", key.kind, key.id)
}

fn set_aside(workspace: &Workspace, key: &OwnKey) -> anyhow::Result<()> {
    let dir = &workspace.dir;
    make_private(&aside_dir(dir))?;
    write_durably(&aside_file(dir, key.kind, &key.id), &format!("{}\n", key.secret))?;

    let hash = key_files::sha256(&key.secret);
    for site in workspace.sites.iter().filter(|it| it.folder.is_dir()) {
        let hashes = key_files::retired_hashes(&site.folder);
        if !hashes.contains(&hash) {
            write_durably(&site.folder.join(RETIRED_HASHES), &format!("{hash}\n{hashes}"))?;
        }
    }

    let mut keys = key_files::read(dir, key.kind)?;
    keys.retain(|it| *it != key.secret);
    key_files::write(dir, key.kind, &keys)
}

/// Names the key files that `install` has moved aside and kept. A machine without an API server may have some too.
async fn name_aside_keys(workspace: &Workspace) -> anyhow::Result<()> {
    let is_key_file =
        |path: &&str| Kind::ALL.iter().any(|kind| path.contains(&format!("/{kind}.key.")));

    for (machine, _) in workspace.facts.reached() {
        let name = &machine.name;
        let paths = workspace.session(name)?.call("aside").await?;
        for path in paths.lines().filter(is_key_file).map(printable) {
            workspace.reporter().note(&format!(
                "warning: {path} on machine {name} may still have a retired key. Delete it once you don't need it"
            ));
        }
    }
    Ok(())
}

/// Waits until the cluster's record has no server with these keys. One that the file lacks may keep them.
async fn await_servers(workspace: &Workspace, own: &[OwnKey]) -> anyhow::Result<()> {
    let mut wait = Wait::new(workspace.reporter(), "asking the API servers");
    loop {
        let why = match read_key_record(workspace).await {
            Ok(record) => {
                let Some(key) = own.iter().find(|it| record.is_configured(it.kind, &it.id)) else {
                    return Ok(());
                };
                format!("an API server still has the key {}", key.id)
            }
            Err(error) => causes(&error),
        };
        wait.pause(Obstacle::new(why, BRIEF)).await?;
    }
}
