//! The record in the cluster: JSON, divided among the attributes of one name.

use anyhow::{Context as _, ensure};
use rowlock_client::attributes::{AttributePatch, Holder};
use rowlock_client::key::request_key;
use rowlock_client::{CLUSTER, Client};
use rowlock_proto::ErrorCode;
use rowlock_proto::api_servers::{NAME, NAME_KIND, REMOVED, REVISION};

use crate::record::Record;

const PARTS: [&str; 4] = ["part-0", "part-1", "part-2", "part-3"];
const PART_BYTES_MAX: usize = 8_100;

fn holder() -> Holder {
    Holder::name(NAME_KIND, NAME)
}

/// The record as it was read.
#[derive(Debug)]
pub struct Stored {
    pub record: Record,
    revision: Option<u64>,
}

impl Stored {
    pub async fn read(client: &Client) -> anyhow::Result<Self> {
        let what = "read the cluster's record of API servers";
        let attributes = client.attributes(holder()).await.context(what)?;
        let json: String = PARTS.iter().filter_map(|part| attributes.get(part)).collect();
        let record = if json.is_empty() {
            Record::default()
        } else {
            serde_json::from_str(&json).context(what)?
        };
        let mut record = record.in_cluster(&hex::encode(client.map().cluster));
        record.are_servers_removed = attributes.get(REMOVED).is_some();
        Ok(Self { record, revision: attributes.parse(REVISION) })
    }

    /// Replaces the record. Returns false if it has changed since it was read.
    pub async fn replace(&self, client: &Client, record: &Record) -> anyhow::Result<bool> {
        if *record == self.record {
            return Ok(true);
        }
        let mut patch = AttributePatch::default()
            .only_if(REVISION, self.revision.map(|it| it.to_string()).as_deref())
            .set(REVISION, self.revision.unwrap_or(0) + 1)
            .set_or_remove(REMOVED, record.are_servers_removed.then_some(true));
        let json = serde_json::to_string(record)?;
        let mut rest = json.as_str();
        for part in PARTS {
            let (head, tail) = rest.split_at(rest.floor_char_boundary(PART_BYTES_MAX));
            (patch, rest) = (patch.set(part, head), tail);
        }
        ensure!(
            rest.is_empty(),
            "the cluster's record of API servers is full: give all servers the same keys, --pictures and --backup-recipient"
        );
        match client.set_attributes(holder(), patch, CLUSTER, request_key()).await {
            Err(error) if error.code() == Some(ErrorCode::AlreadyExists) => Ok(false),
            result => result.map(|_| true).context("write the cluster's record of API servers"),
        }
    }
}
