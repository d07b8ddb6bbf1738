//! Tests of `src/base/args.rs`.

use clap::Parser as _;
use rowlock_node::base::args::Args;
use rowlock_node::base::config::{ClusterId, Config, Error, Peers};
use rowlock_node::base::meta::claim;
use rowlock_proto::NodeId;

fn parse(extra: &[&str]) -> Result<Config, Error> {
    let base = ["rowlock-node", "--listen", "127.0.0.1:1"];
    let cluster = ["--cluster", "000102030405060708090a0b0c0d0e0f"];
    let data = if extra.contains(&"--data") { [].as_slice() } else { &["--data", "/d"] };
    let args = base.iter().chain(&cluster).chain(data).chain(extra);
    let args = Args::try_parse_from(args).unwrap();
    Config::try_from(args)
}

#[test]
fn valid_command_line_is_parsed() {
    let config = parse(&["--node", "2", "--peers", "1=a:1, 2=b:2,3=c:3", "--shards", "4"]).unwrap();
    assert_eq!(config.node, NodeId(2));
    assert_eq!(config.cluster.to_string(), "000102030405060708090a0b0c0d0e0f");
    assert_eq!(config.peers.0[&NodeId(3)], "c:3");
    assert_eq!((config.shards, config.replicas), (4, 3));
    assert_eq!(config.feed_changes, 500_000);
}

#[test]
fn caches_default_to_shares_of_the_budget_and_keep_their_flags() {
    let caches = |extra: &[&str]| {
        let base = ["--node", "1", "--peers", "1=a:1,2=b:1,3=c:1", "--memory", "256MiB"];
        let config = parse(&[&base, extra].concat()).unwrap();
        (config.event_cache_mib, config.user_cache_bytes >> 20)
    };
    assert_eq!(caches(&[]), (64, 16));
    assert_eq!(caches(&["--event-cache-mib", "8192", "--user-cache-mib", "0"]), (8_192, 0));
}

#[test]
fn given_number_of_client_threads_overrides_the_cores() {
    let threads = |count: &str| {
        let args = ["--node", "1", "--peers", "1=a:1,2=b:1,3=c:1", "--client-threads", count];
        parse(&args).unwrap().client_threads
    };
    assert_eq!((threads("0"), threads("64")), (0, 64));
}

#[test]
fn shard_count_defaults_to_node_count_or_the_stored_value() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().to_str().unwrap();
    let shards = |extra: &[&str]| {
        let base = ["--node", "1", "--peers", "1=a:1,2=b:1,3=c:1", "--data", data];
        parse(&[&base, extra].concat()).unwrap()
    };
    assert_eq!(shards(&[]).shards, 3);
    claim(&shards(&["--shards", "16"]), false).unwrap();
    assert_eq!(shards(&[]).shards, 16);
}

#[test]
fn inconsistent_flags_are_refused() {
    let refused = |extra: &[&str]| parse(extra).unwrap_err();
    assert_eq!(refused(&["--node", "4", "--peers", "1=a:1,2=b:2,3=c:3"]), Error::NotAPeer(4));
    assert_eq!(
        refused(&["--node", "1", "--peers", "1=a:1,2=b:2"]),
        Error::Replicas { replicas: 3, nodes: 2 }
    );
    assert_eq!(
        refused(&["--node", "1", "--peers", "1=a:1", "--replicas", "1", "--shards", "0"]),
        Error::Shards(0)
    );
    assert_eq!(refused(&["--node", "0", "--peers", "0=a:1"]), Error::NodeId(0));
    let none = ["--node", "1", "--peers", "1=a:1", "--replicas", "1", "--feed-changes", "0"];
    assert_eq!(refused(&none), Error::FeedChanges);
}

#[test]
fn malformed_peers_and_cluster_ids_are_refused() {
    assert_eq!("1=a:1,1=b:2".parse::<Peers>(), Err(Error::PeerRepeated(1)));
    assert_eq!("1:a".parse::<Peers>(), Err(Error::Peer("1:a".into())));
    assert!("+1234567890123456789012345678901".parse::<ClusterId>().is_err());
    assert_eq!("00".parse::<ClusterId>(), Err(Error::ClusterId));
}
