//! Tests of `src/switch.rs`.

use jiff::Timestamp;
use rowlock_cluster_backup::switch::{End, Seal, Successor, Switch};
use rowlock_location::Location;

async fn sealed() -> (Switch, Successor) {
    let switch = Switch::of(&Location::in_memory(), "old").unwrap();
    let ends = vec![End { shard: 0, index: 9, revision: 5 }];
    switch.put("1", &Seal { paused: Some(Timestamp::UNIX_EPOCH), ends }).await.unwrap();
    switch.put("2", &Seal::default()).await.unwrap();
    let seal = switch.read().await.unwrap().complete_seal().unwrap().0.clone();
    (switch, Successor { seal, nodes: Vec::new(), is_decided: false, served: None })
}

#[tokio::test]
async fn undone_seal_gets_no_successor() {
    let (switch, successor) = sealed().await;
    assert!(switch.undo(&["1".to_owned()].into()).await.unwrap().is_empty());
    assert!(!switch.decide("new", &successor).await.unwrap());
    let records = switch.read().await.unwrap();
    assert!(records.complete_seal().is_none() && records.successors.is_empty());
}

#[tokio::test]
async fn successor_excludes_an_undo_and_a_second_successor() {
    let (switch, successor) = sealed().await;
    assert!(switch.decide("new", &successor).await.unwrap());
    let refused = switch.decide("other", &successor).await.unwrap_err().to_string();
    assert!(refused.contains("cluster new has taken over"), "{refused}");
    let quicker = switch.undo(&["1".to_owned()].into()).await.unwrap();
    assert!(quicker.len() == 1 && quicker["new"].is_decided);
}
