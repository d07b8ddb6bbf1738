//! The files of the lineage. They are small, have no personal data, and are never pruned.
//!
//! ```text
//!   LOCATION/.lineage/history-NAME     the identity of the cluster in log-archive/NAME, by its archiver
//!                     restore-NAME     the history that it replaces, by the restore
//!                     abandoned-NAME   an operator has given it up
//! ```

use std::collections::BTreeMap;

use anyhow::Context as _;
use futures_util::TryStreamExt as _;
use jiff::Timestamp;
use rowlock_location::Location;
use serde::{Deserialize, Serialize};

use super::Identity;
use crate::switch::Record;

/// Hidden, since scripts take the last folder of a directory for its newest backup.
const FOLDER: &str = ".lineage";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restore {
    /// Id of the new history.
    pub id: String,
    pub predecessor: String,
    pub at: Timestamp,
    /// True if the predecessor has entries that the restore left behind.
    pub is_fork: bool,
    /// Addresses of the new cluster's nodes, which no backup names yet.
    #[serde(default)]
    pub nodes: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Abandoned {
    /// A later history with the same name is not meant.
    pub(super) at: Timestamp,
}

impl Record for Identity {
    const KIND: &'static str = "history";
}

impl Record for Restore {
    const KIND: &'static str = "restore";
}

impl Record for Abandoned {
    const KIND: &'static str = "abandoned";
}

/// All records, by the name of their history.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Records {
    pub(super) identities: BTreeMap<String, Identity>,
    pub(super) restores: BTreeMap<String, Restore>,
    pub(super) abandoned: BTreeMap<String, Abandoned>,
    /// Errors of records that can't be read. They must stop neither a backup nor a restore.
    pub(super) problems: Vec<String>,
    /// True if one of those may say that a history is abandoned.
    pub(super) may_lack_abandoned: bool,
}

impl Records {
    pub(super) async fn read(location: &Location) -> anyhow::Result<Self> {
        let (folder, mut all) = (location.folder(FOLDER)?, Self::default());
        let listed: anyhow::Result<Vec<_>> = folder.files().try_collect().await;
        all.problems.extend(listed.as_ref().err().map(|error| format!("{error:#}")));
        all.may_lack_abandoned = listed.is_err();
        for (file, _) in listed.unwrap_or_default() {
            let read = match file.split_once('-') {
                Some((Identity::KIND, name)) => get(&folder, name, &mut all.identities).await,
                Some((Restore::KIND, name)) => get(&folder, name, &mut all.restores).await,
                Some((Abandoned::KIND, name)) => get(&folder, name, &mut all.abandoned).await,
                _ => Ok(()),
            };
            all.may_lack_abandoned |= read.is_err() && file.starts_with(Abandoned::KIND);
            all.problems.extend(read.err().map(|error| format!("{error:#}")));
        }
        Ok(all)
    }
}

fn file_of<R: Record>(name: &str) -> String {
    format!("{}-{name}", R::KIND)
}

async fn get<R: Record>(
    folder: &Location,
    name: &str,
    to: &mut BTreeMap<String, R>,
) -> anyhow::Result<()> {
    let file = file_of::<R>(name);
    if let Some(text) = folder.get(&file).await? {
        let damaged = || format!("{folder}/{file} is damaged, so delete it");
        to.insert(name.to_owned(), serde_json::from_slice(&text).with_context(damaged)?);
    }
    Ok(())
}

pub async fn put<R: Record>(location: &Location, name: &str, record: &R) -> anyhow::Result<()> {
    location.folder(FOLDER)?.put(&file_of::<R>(name), serde_json::to_vec(record)?).await
}

pub(super) async fn delete<R: Record>(location: &Location, name: &str) -> anyhow::Result<()> {
    location.folder(FOLDER)?.delete([file_of::<R>(name)]).await
}
