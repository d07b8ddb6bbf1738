//! Tests of `src/net/access/calls.rs`.

use std::collections::BTreeSet;

use rowlock_node::net::access::calls::{CALLS, find};
use rowlock_tls::Role::{Api, ReadOnly};

/// Returns the calls of every service in the .proto files.
pub(super) fn defined() -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for file in std::fs::read_dir("../../proto/proto/rowlock/v1").unwrap() {
        let text = std::fs::read_to_string(file.unwrap().path()).unwrap();
        let mut service = String::new();
        for line in text.lines().map(str::trim) {
            if let Some(rest) = line.strip_prefix("service ") {
                service = rest.trim_end_matches(['{', ' ']).to_owned();
            } else if let Some((name, _)) =
                line.strip_prefix("rpc ").and_then(|it| it.split_once('('))
            {
                found.insert(format!("{service}/{}", name.trim()));
            }
        }
    }
    found
}

#[test]
fn every_rpc_is_listed_once_with_its_roles() {
    let listed: BTreeSet<String> = CALLS.iter().map(|call| call.name.to_owned()).collect();
    assert_eq!(listed, defined(), "node/src/net/access/calls.rs has a line for each call");
    assert_eq!(listed.len(), CALLS.len(), "a call is listed twice");
    assert!(CALLS.iter().all(|call| !call.roles.is_empty()));
}

#[test]
fn read_only_role_cannot_write_or_read_accounts() {
    let calls_of = |role| {
        let calls = CALLS.iter().filter(move |call| call.roles.contains(&role));
        calls.map(|call| call.name).collect::<Vec<_>>()
    };
    for call in CALLS.iter().filter(|call| call.roles.contains(&ReadOnly)) {
        assert!(call.describe.is_none(), "{}", call.name);
    }
    assert!(!calls_of(ReadOnly).iter().any(|name| name.starts_with("Inventory/E")));
    assert!(
        calls_of(Api)
            .iter()
            .all(|name| name.starts_with("Inventory/") || *name == "Presence/Announce")
    );
    assert!(find("/rowlock.v1.Cluster/Stop").is_some());
    assert!(find("/rowlock.v2.Cluster/Stop").is_none());
}
