//! An API server whose own files can't be written for a while.

use std::fs;
use std::path::Path;

use api_app::telemetry::visits::Visits;
use axum::http::{StatusCode, Uri};
use rowlock_testing::until;

use crate::cluster::Cluster;
use crate::harness::Server;

/// Stores an index with one event in `dir`, and returns the event.
async fn store_index(cluster: &Cluster, dir: &Path) -> String {
    let server = Server::on_disk(cluster, dir);
    let event = server.event().await;
    server.until_ready().await;
    server.until_found("q=world", 1).await;
    server.end().await;
    event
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
async fn server_whose_index_was_deleted_asks_for_a_restart() {
    let (cluster, dir) = (Cluster::new(), tempfile::tempdir().unwrap());
    let event = store_index(&cluster, dir.path()).await;
    let server = Server::on_disk(&cluster, dir.path());

    fs::remove_dir_all(dir.path()).unwrap();
    http!(server, "organiser" PATCH "/events/{event}" {"name": "Dolphins"} => 200);
    until("the loss is noticed", async || server.app.index.has_failed()).await;

    http!(server, anyone GET root "/readyz" => 503, has "restart it");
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
