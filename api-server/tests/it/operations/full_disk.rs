//! An API server whose own files can't be written for a while.

use std::fs;
use std::path::Path;

use api_app::telemetry::visits::Visits;
use api_search::{Identity, Index};
use axum::http::{StatusCode, Uri};
use rowlock_client::types::{Event, ShardId};
use rowlock_facts::attributes::AttributesOf;
use rowlock_testing::until;

use crate::cluster::Cluster;
use crate::harness::{IDENTITY, Server};

/// Stores an index with one event in `dir`, and returns the event.
async fn store_index(cluster: &Cluster, dir: &Path) -> String {
    let server = Server::on_disk(cluster, dir);
    let event = server.event().await;
    server.until_ready().await;
    server.until_found("q=world", 1).await;
    server.end().await;
    event
}

async fn count_found(server: &Server, words: &str) -> u64 {
    let found = http!(server, anyone GET "/events/search?q={words}" => 200);
    found.at("/pagination/total").as_u64().unwrap()
}

#[tokio::test]
async fn server_stays_ready_while_commits_fail_and_its_search_catches_up() {
    // A commit writes the first of these before any other file, and the second after all others.
    for name in [".managed.json", "meta.json"] {
        let (cluster, dir) = (Cluster::new(), tempfile::tempdir().unwrap());
        let event = store_index(&cluster, dir.path()).await;
        let server = Server::on_disk(&cluster, dir.path());

        // Not even root can replace a folder by a file.
        let (file, saved) = (dir.path().join(name), dir.path().join("saved"));
        fs::rename(&file, &saved).unwrap();
        fs::create_dir(&file).unwrap();
        http!(server, "organiser" PATCH "/events/{event}" {"name": "Dolphins"} => 200);
        until("a commit fails", async || server.app.index.commit().is_err()).await;
        server.until_ready().await;
        server.until_found("q=world", 1).await;

        fs::remove_dir(&file).unwrap();
        fs::rename(&saved, &file).unwrap();
        server.until_found("q=dolphins", 1).await;
        http!(server, anyone GET root "/readyz" => 200);
        server.end().await;

        Server::on_disk(&cluster, dir.path()).until_found("q=dolphins", 1).await;
    }
}

#[tokio::test]
async fn deleted_index_is_rebuilt_while_the_server_stays_ready() {
    let (cluster, dir) = (Cluster::new(), tempfile::tempdir().unwrap());
    let event = store_index(&cluster, dir.path()).await;
    let server = Server::on_disk(&cluster, dir.path());
    server.event().await;
    server.until_found("q=world", 2).await;

    // A rename is atomic, whereas a deletion could meet the files of a running commit.
    let bin = tempfile::tempdir().unwrap();
    fs::rename(dir.path(), bin.path().join("index")).unwrap();
    http!(server, "organiser" PATCH "/events/{event}" {"name": "Dolphins"} => 200);

    // The unchanged event is in none of the rebuild's first commits, and must be found all the time.
    until("the new index is searched", async || {
        http!(server, anyone GET root "/readyz" => 200);
        let is_rebuilt = count_found(&server, "dolphins").await == 1;
        assert_eq!(count_found(&server, "").await, 2);
        is_rebuilt
    })
    .await;
    server.end().await;

    let restarted = Server::on_disk(&cluster, dir.path());
    restarted.until_found("q=dolphins", 1).await;
    assert_eq!(count_found(&restarted, "").await, 2);
}

#[tokio::test]
async fn server_keeps_searching_when_the_files_of_its_index_are_emptied() {
    let (cluster, dir) = (Cluster::new(), tempfile::tempdir().unwrap());
    let event = store_index(&cluster, dir.path()).await;
    let server = Server::on_disk(&cluster, dir.path());
    server.until_ready().await;

    // An interrupted copy empties files in place. A running commit may have deleted one since it was listed.
    for entry in fs::read_dir(dir.path()).unwrap() {
        if let Ok(file) = fs::File::options().write(true).open(entry.unwrap().path()) {
            file.set_len(0).unwrap();
        }
    }
    assert_eq!(count_found(&server, "world").await, 1);

    http!(server, "organiser" PATCH "/events/{event}" {"name": "Dolphins"} => 200);
    server.until_found("q=dolphins", 1).await;
    server.end().await;

    Server::on_disk(&cluster, dir.path()).until_found("q=dolphins", 1).await;
}

#[test]
fn progress_of_a_feed_from_before_the_loss_is_not_stored() {
    let (dir, shard) = (tempfile::tempdir().unwrap(), ShardId(0));
    let path = dir.path().join("search");
    let open = || Index::in_directory(&path, Identity { cluster: [1; 16], shards: 1 }).unwrap();
    let index = open();
    let commit_up_to = |revision| {
        index.mark_shard_loaded(shard);
        index.advance_to(shard, revision);
        index.commit()
    };
    commit_up_to(1).unwrap();

    fs::remove_dir_all(&path).unwrap();
    commit_up_to(2).unwrap_err();
    commit_up_to(3).unwrap();
    commit_up_to(4).unwrap();
    assert!(index.is_ready() && index.is_rebuilding() && index.needs_reload(shard));
    assert_eq!(index.position(shard), None);

    index.begin_load(shard);
    commit_up_to(5).unwrap();
    assert!(index.is_ready() && !index.is_rebuilding());

    index.close();
    assert_eq!(open().position(shard), Some(5));
}

#[tokio::test]
async fn commit_that_was_killed_before_its_last_write_can_be_made_again() {
    let server = Server::new();
    let mut events = Vec::new();
    for _ in 0..8 {
        let id = server.event().await.parse().unwrap();
        events.push(server.cluster.event(id).await.unwrap().value);
    }

    let dir = tempfile::tempdir().unwrap();
    let run_with = |events: &[Event], revision| {
        let index = Index::in_directory(dir.path(), IDENTITY).unwrap();
        let position = index.position(ShardId(0));
        for event in events {
            index.put(event.clone(), &AttributesOf::default(), revision);
        }
        index.mark_shard_loaded(ShardId(0));
        index.advance_to(ShardId(0), revision);
        index.commit().unwrap();
        index.close();
        position
    };
    run_with(&events, 1);

    // A commit writes this file last, so the old one leaves the directory as a kill would.
    let meta = dir.path().join("meta.json");
    let before = fs::read(&meta).unwrap();
    run_with(&events[..1], 2);
    fs::write(&meta, before).unwrap();

    assert_eq!(run_with(&events[..1], 2), Some(1));
}

#[test]
fn visit_counts_stay_readable_after_a_partial_write() {
    let dir = tempfile::tempdir().unwrap();
    let visits = Visits::open(dir.path().to_owned()).unwrap();
    let write_visit = || {
        visits.count(Visits::page_view("/", &Uri::from_static("/")).unwrap(), StatusCode::OK, 0);
        visits.write().unwrap();
    };
    let only_entry = |dir: &Path| fs::read_dir(dir).unwrap().next().unwrap().unwrap().path();

    write_visit();
    let file = only_entry(&only_entry(dir.path()));
    let line = fs::read_to_string(&file).unwrap();
    fs::write(&file, format!("{line}{}", &line[..10])).unwrap();
    write_visit();

    assert_eq!(fs::read_to_string(&file).unwrap(), line.repeat(2));
}
