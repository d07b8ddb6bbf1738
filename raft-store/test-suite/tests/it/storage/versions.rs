//! A store refuses entries, states and snapshots of a later cluster version than it supports.

use std::sync::Arc;

use openraft::EntryPayload as Payload;
use rowlock_proto::version::ClusterVersion;
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::store::{self, Store, Tuning};
use rowlock_raft_store::types::Entry;
use rowlock_types::{Batch, CommandKind};

use super::replica::{Replica, entry, identity, manual_flush, payload, run, system};

fn open(engine: &MemEngine, version_max: ClusterVersion) -> Result<Replica, store::Error> {
    let tuning = Tuning { version_max, ..manual_flush() };
    Replica::of(Store::open_on(Arc::new(engine.clone()), identity(1), tuning)?, 1)
}

async fn raise(replica: &mut Replica, versions: &[u32]) -> std::io::Result<()> {
    let commands = versions.iter().map(|&version| system(CommandKind::RaiseVersion { version }));
    let batch = Batch { stamp_ms: 100, commands: commands.collect() };
    let entries = vec![entry(0), Entry { payload: Payload::Normal(payload(&batch)), ..entry(1) }];
    replica.append(entries.clone()).await?;
    replica.apply(entries).await
}

fn assert_names(error: &dyn std::error::Error, version: u32) {
    let causes = std::iter::successors(Some(error), |error| error.source());
    let text: String = causes.map(ToString::to_string).collect();
    assert!(text.contains(&format!("the data is of cluster version {version}")), "{text}");
}

#[test]
fn entry_of_a_later_version_halts_the_group_by_name() {
    run(async {
        let mut replica = open(&MemEngine::new(), ClusterVersion::NEWEST).unwrap();
        raise(&mut replica, &[99]).await.unwrap_err();
        assert_names(&replica.state.halted().unwrap(), 99);
    });
}

#[test]
fn state_and_snapshot_of_a_later_version_are_refused_by_name() {
    run(async {
        let engine = MemEngine::new();
        let mut new = open(&engine, ClusterVersion::V2).unwrap();
        raise(&mut new, &[2, 1]).await.unwrap();
        assert_eq!(new.state.version(), ClusterVersion::V2, "a version never goes back");
        let (_, mut reader) = new.state.save().unwrap();

        let old = open(&MemEngine::new(), ClusterVersion::V1).unwrap();
        let mut receiver = old.state.receive_snapshot();
        let mut chunks = std::iter::from_fn(|| reader.next_chunk().unwrap());
        assert_names(&chunks.find_map(|chunk| receiver.push(&chunk).err()).unwrap(), 2);

        assert_names(&open(&engine.copy(), ClusterVersion::V1).unwrap_err(), 2);
        let reopened = open(&engine.copy(), ClusterVersion::V2).unwrap();
        assert_eq!(reopened.state.version(), ClusterVersion::V2);
    });
}
