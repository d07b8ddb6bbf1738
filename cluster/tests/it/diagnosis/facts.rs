//! Tests of `admin/src/diagnosis/facts.rs`.

use std::collections::BTreeMap;

use rowlock_cluster_admin::diagnosis::facts::{Silence, map, quoted};

#[test]
fn words_with_special_characters_are_quoted() {
    assert_eq!(["/a/b-1", "Ann's $x"].map(quoted), ["/a/b-1", r"'Ann'\''s $x'"]);
}

#[tokio::test]
async fn frozen_and_stopped_endpoints_are_told_apart() {
    // The kernel accepts connections for a process that does not run.
    let frozen = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let stopped = tokio::net::TcpSocket::new_v4().unwrap();
    stopped.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let endpoints = [frozen.local_addr(), stopped.local_addr()].map(|it| it.unwrap().to_string());
    let silent: BTreeMap<_, _> = map(&endpoints).await.unwrap_err().into_iter().collect();
    assert_eq!(endpoints.map(|it| silent[&it].clone()), [Silence::TimedOut, Silence::Refused]);
}
