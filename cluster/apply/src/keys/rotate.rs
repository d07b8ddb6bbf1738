//! Makes new keys, and signs with them once all servers and the backups have them.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context as _, ensure};
use futures_util::future::join_all;
use rowlock_cluster_admin as admin;
use rowlock_cluster_admin::diagnosis::facts::{ask, quoted};
use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::{causes, usage};
use rowlock_cluster_init::Service;
use rowlock_proto::v1;
use rowlock_registry::{Kind, presence, recipients};
use serde::Serialize;

use super::{open, require_applied};
use crate::observe::read_key_record;
use crate::pending::{Rotation, write_durably};
use crate::wait::{BRIEF, Obstacle, Wait};
use crate::workspace::Workspace;
use crate::{key_files, kill_points, reconcile, steps};

const BACKUP_KEY: &str = "backup.key";
const RECIPIENTS: &str = "backup.key.pub";
const DOORS: &str = "door phones must be online once, 15 minutes from now or later, to learn the new ticket key. Until \
    then, a phone that is offline refuses codes that were made with it, and scanners of your own do so until they load \
    /.well-known/ticket-keys.json again";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum KeyKind {
    Token,
    Ticket,
    Webhook,
    Backup,
}

impl KeyKind {
    const fn of_api(self) -> Option<Kind> {
        match self {
            Self::Token => Some(Kind::Token),
            Self::Ticket => Some(Kind::Ticket),
            Self::Webhook => Some(Kind::Webhook),
            Self::Backup => None,
        }
    }
}

#[derive(Debug, Serialize)]
pub struct Rotated {
    pub keys: Vec<NewKey>,
    /// Things that are left to the operator.
    pub advice: Vec<String>,
}

#[derive(Debug, Serialize)]
pub struct NewKey {
    pub kind: String,
    pub id: String,
    /// The ids of the earlier keys, which are still accepted. Empty for the backups.
    pub accepted: Vec<String>,
}

/// Without `kinds`, finishes an interrupted rotation, or else rotates the three keys of the API servers.
pub async fn rotate(context: &Context, kinds: &[KeyKind], yes: bool) -> anyhow::Result<Rotated> {
    if context.folder()?.is_none() {
        usage!(
            "this needs the context of a cluster that `rowctl cluster init` has set up. For any other, follow \"Rotating \
             the token key\" in docs/operate/security.md"
        );
    }
    let mut workspace = open(context).await?;

    let earlier = workspace.facts.pending.rotation.clone();
    let rotation = complete(earlier.clone(), kinds, &workspace)?;
    require_applied(&mut workspace, earlier.is_some()).await?;

    // The question comes after the first restarts, which would leave a script's rotation half done.
    if rotation.api_keys.contains_key(&Kind::Ticket) && !yes {
        let asked = workspace.reporter().require_terminal();
        asked.context("scanners that are offline refuse the codes of a new ticket key")?;
    }

    workspace.facts.pending.rotation = Some(rotation.clone());
    workspace.save_pending()?;
    kill_points::pass("the new keys are made");

    add_keys(&workspace, &rotation)?;
    Box::pin(reconcile::spread(&mut workspace, yes)).await?;

    if !is_signing(&workspace.dir, &rotation)? {
        Box::pin(await_safety(&workspace, &rotation, yes)).await?;
        promote(&workspace.dir, &rotation)?;
        kill_points::pass("the new keys come first");
        Box::pin(reconcile::spread(&mut workspace, yes)).await?;
    }

    workspace.facts.pending.rotation = None;
    workspace.save_pending()?;
    describe(&workspace.dir, &rotation)
}

/// Adds a new key for each of these kinds that an unfinished rotation lacks.
fn complete(
    earlier: Option<Rotation>,
    kinds: &[KeyKind],
    workspace: &Workspace,
) -> anyhow::Result<Rotation> {
    let default = [KeyKind::Token, KeyKind::Ticket, KeyKind::Webhook];
    let kinds = if kinds.is_empty() && earlier.is_none() { &default[..] } else { kinds };
    let runs = |service: Service| workspace.sites.iter().any(|it| it.runs.contains(&service));

    let mut rotation = earlier.unwrap_or_default();
    for kind in kinds.iter().map(|it| it.of_api()) {
        match kind {
            Some(_) if !runs(Service::Api) => {
                usage!("the cluster file has no API server, so no such key is in use")
            }
            Some(kind) => {
                rotation.api_keys.entry(kind).or_insert_with(key_files::generate);
            }
            None if !runs(Service::Backup) => usage!("the cluster makes no backups"),
            None if workspace.setup.names_recipients() => usage!(
                "the cluster file names the keys of the backups: change `backup.recipients`, and run `rowctl cluster \
                 apply`"
            ),
            None if rotation.backup_key.is_none() => {
                rotation.backup_key = Some(new_backup_key(&workspace.dir)?)
            }
            None => {}
        }
    }
    Ok(rotation)
}

fn new_backup_key(dir: &Path) -> anyhow::Result<(String, String)> {
    let scratch = tempfile::tempdir_in(dir).context("create a temporary directory")?;
    let secret_file = scratch.path().join(BACKUP_KEY);

    let (public_file, _) = rowlock_cluster_backup::keys::generate(&secret_file)?;
    Ok((fs::read_to_string(secret_file)?, fs::read_to_string(public_file)?))
}

/// Puts the new keys into the folder. Those of the API servers come last in their files, so they are only accepted.
fn add_keys(workspace: &Workspace, rotation: &Rotation) -> anyhow::Result<()> {
    let dir = &workspace.dir;
    for (&kind, key) in &rotation.api_keys {
        let mut keys = key_files::read(dir, kind)?;
        if !keys.contains(key) {
            keys.push(key.clone());
            key_files::write(dir, kind, &keys)?;
        }
    }

    let Some((secret, public)) = &rotation.backup_key else { return Ok(()) };
    let path = dir.join(BACKUP_KEY);
    let old = match fs::read_to_string(&path) {
        // The operator may keep it only in a safe place.
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        read => read.with_context(|| format!("read {}", path.display()))?,
    };

    // The secret is on disk before anything is encrypted for it.
    if !old.contains(secret.as_str()) {
        write_durably(&path, &format!("{secret}{}", old.trim_start_matches('\u{feff}')))?;
    }
    // The run may fail before its end, and new backups need this key from now on.
    workspace.reporter().note(&format!("warning: {}", save_backup_key(dir)));
    write_durably(&dir.join(RECIPIENTS), public)
}

/// Returns the advice for a folder that has just got a new key for its backups.
pub fn save_backup_key(dir: &Path) -> String {
    let path = dir.join(BACKUP_KEY);
    let key_count =
        fs::read_to_string(&path).unwrap_or_default().matches("AGE-SECRET-KEY-").count();
    let caution = match key_count {
        0 | 1 => {
            ": this file lacks the key of the earlier backups, so it must not replace that copy"
        }
        _ => "",
    };

    format!(
        "{} has a new key, without which no new backup can be restored. Copy the file to a safe place again, and keep \
         your earlier copy{caution}",
        quoted(&path.to_string_lossy())
    )
}

fn is_signing(dir: &Path, rotation: &Rotation) -> anyhow::Result<bool> {
    for (&kind, key) in &rotation.api_keys {
        if key_files::read(dir, kind)?.first() != Some(key) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Waits until nothing that is signed with the new keys could be refused or lost.
async fn await_safety(workspace: &Workspace, rotation: &Rotation, yes: bool) -> anyhow::Result<()> {
    let reporter = workspace.reporter();
    let ids = rotation.api_keys.iter().filter_map(|(kind, key)| Some((*kind, key_files::id(key)?)));
    let ids: BTreeMap<Kind, String> = ids.collect();

    reporter.note("* wait until all API servers and the backups have the new keys");
    let mut wait = Wait::new(reporter, "asking the API servers");
    while let Some(why) = Box::pin(lacking_servers(workspace, &ids)).await {
        wait.pause(Obstacle::new(why, BRIEF)).await?;
    }
    drop(wait);
    Box::pin(steps::await_backup(workspace)).await?;

    if ids.contains_key(&Kind::Ticket) && !yes {
        let question =
            "Sign with it now? If doors are open, answer no, and repeat this command later.";
        reporter.note(&format!("warning: {DOORS}"));
        ensure!(
            reporter.agree(question).is_ok(),
            "the rotation is paused: all API servers have the new keys, and still sign with the old ones. To finish \
             it, repeat this command once the scanners have the new key"
        );
    }
    Ok(())
}

/// Returns the reason to doubt that every running API server has these keys. That includes servers of no machine.
async fn lacking_servers(workspace: &Workspace, ids: &BTreeMap<Kind, String>) -> Option<String> {
    let record = match read_key_record(workspace).await {
        Ok(record) => record,
        Err(error) => return Some(causes(&error)),
    };
    let endpoints = workspace.live_context().endpoints;
    let lists = join_all(endpoints.iter().map(|it| ask(admin::api_servers(it)))).await;
    let mut servers = presence::merge(lists.into_iter().flatten());
    servers.retain(presence::is_running);

    let has_keys = |server: &v1::ApiServer| {
        let setup = record.setups.iter().find(|it| it.id == server.setup);
        setup.is_some_and(|it| {
            ids.iter().all(|(kind, id)| it.keys_of(*kind).iter().any(|key| key.id() == *id))
        })
    };
    if let Some(server) = servers.iter().find(|it| !has_keys(it)) {
        return Some(format!("the API server {} lacks a new key", printable(&server.name)));
    }

    let expected = workspace.sites.iter().filter(|it| it.runs.contains(&Service::Api)).count();
    (servers.len() < expected)
        .then(|| format!("the nodes hear from {} of {expected} API servers", servers.len()))
}

fn promote(dir: &Path, rotation: &Rotation) -> anyhow::Result<()> {
    for (&kind, key) in &rotation.api_keys {
        let mut keys = key_files::read(dir, kind)?;
        keys.sort_by_key(|it| it != key);
        key_files::write(dir, kind, &keys)?;
    }
    Ok(())
}

fn describe(dir: &Path, rotation: &Rotation) -> anyhow::Result<Rotated> {
    let mut rotated = Rotated { keys: Vec::new(), advice: Vec::new() };
    for &kind in rotation.api_keys.keys() {
        let mut ids = key_files::read(dir, kind)?.into_iter().filter_map(|it| key_files::id(&it));
        let id = ids.next().unwrap_or_default();
        rotated.keys.push(NewKey { kind: kind.to_string(), id, accepted: ids.collect() });
    }

    if rotation.api_keys.contains_key(&Kind::Ticket) {
        rotated.advice.push(format!("The {DOORS}."));
    }
    if !rotation.api_keys.is_empty() {
        rotated
            .advice
            .push("The earlier keys stay accepted until `rowctl keys retire ID`.".to_owned());
    }

    if let Some((_, public)) = &rotation.backup_key {
        let id = recipients::shortened(public.trim());
        rotated.keys.push(NewKey { kind: "backup".to_owned(), id, accepted: Vec::new() });
        rotated.advice.push(format!("{}.", save_backup_key(dir)));
    }
    Ok(rotated)
}
