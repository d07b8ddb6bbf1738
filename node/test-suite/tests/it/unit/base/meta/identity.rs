//! Tests of `src/base/meta/identity.rs`.

use std::fs;
use std::path::Path;

use rowlock_node::base::config::{ClusterId, Config, Peers};
use rowlock_node::base::meta::identity::{
    Error, FILE, IdentityFile, RememberedIdentity, claim, read,
};
use rowlock_node::base::version::VersionStore;
use rowlock_proto::NodeId;
use rowlock_proto::version::ClusterVersion;

fn config(data: &Path) -> Config {
    Config { data: data.to_owned(), ..super::example_config(1, 4, 1) }
}

#[test]
fn node_may_restart_with_another_address() {
    let dir = tempfile::tempdir().unwrap();
    let mut config = config(dir.path());
    claim(&config, false).unwrap();
    config.peers = Peers([(NodeId(1), "h:2".to_owned())].into());
    claim(&config, false).unwrap();
}

#[test]
fn another_node_cluster_or_layout_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    claim(&config(dir.path()), false).unwrap();
    let refused = |change: fn(&mut Config)| {
        let mut config = config(dir.path());
        change(&mut config);
        claim(&config, false).unwrap_err().to_string()
    };
    assert!(refused(|c| c.node = NodeId(2)).contains("node was 1 and is 2 now"));
    assert!(refused(|c| c.cluster = ClusterId([8; 16])).contains("cluster"));
    assert!(refused(|c| c.shards = 5).contains("shards was 4"));
    let more = |c: &mut Config| drop(c.peers.0.insert(NodeId(2), "h:2".to_owned()));
    assert!(refused(more).contains("nodes was [1]"));
    let mut config = config(dir.path());
    more(&mut config);
    claim(&config, true).unwrap();
}

#[test]
fn required_version_is_the_format_and_a_later_one_is_refused_by_name() {
    let dir = tempfile::tempdir().unwrap();
    let (config, file) = (config(dir.path()), IdentityFile(dir.path().to_owned()));
    claim(&config, false).unwrap();
    assert_eq!(read(dir.path()).unwrap().format, 4, "the previous release still starts");
    file.save(ClusterVersion::NEWEST).unwrap();
    claim(&config, false).unwrap();
    assert_eq!(read(dir.path()).unwrap().format, 5);
    assert_eq!(file.load().unwrap(), ClusterVersion::NEWEST);
    fs::write(dir.path().join(FILE), r#"{"format": 99}"#).unwrap();
    let error = format!("{:#}", anyhow::Error::from(claim(&config, false).unwrap_err()));
    assert!(error.contains("the data is of cluster version 99"), "{error}");
}

#[test]
fn a_new_disk_can_be_claimed() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("lost+found")).unwrap();
    claim(&config(dir.path()), false).unwrap();
}

#[test]
fn disk_whose_data_was_moved_aside_can_be_claimed() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir_all(dir.path().join("replaced-20270102T030405Z-6/store")).unwrap();
    claim(&config(dir.path()), false).unwrap();
}

#[test]
fn data_without_an_identity_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("db")).unwrap();
    assert!(matches!(claim(&config(dir.path()), false), Err(Error::Orphaned { .. })));
}

#[test]
fn running_node_writes_a_lost_identity_again_with_its_latest_version() {
    let dir = tempfile::tempdir().unwrap();
    let (config, path) = (config(dir.path()), dir.path().join(FILE));
    claim(&config, false).unwrap();
    fs::create_dir(dir.path().join("store")).unwrap();
    let remembered = RememberedIdentity::read(dir.path()).unwrap();

    fs::remove_file(&path).unwrap();
    remembered.save(ClusterVersion::NEWEST).unwrap();

    let ways: [fn(&Path) -> std::io::Result<()>; 2] =
        [|path| fs::remove_file(path), |path| fs::write(path, "")];
    for clean_up in ways {
        clean_up(&path).unwrap();
        remembered.restore().unwrap();

        claim(&config, false).unwrap();
        assert_eq!(read(dir.path()).unwrap().format, 5);
    }
}

#[test]
fn identity_is_written_neither_over_another_nor_into_an_empty_directory() {
    let dir = tempfile::tempdir().unwrap();
    claim(&config(dir.path()), false).unwrap();
    let remembered = RememberedIdentity::read(dir.path()).unwrap();

    fs::remove_file(dir.path().join(FILE)).unwrap();
    remembered.restore().unwrap();
    assert_eq!(read(dir.path()), None);

    claim(&Config { node: NodeId(2), ..config(dir.path()) }, false).unwrap();
    fs::create_dir(dir.path().join("store")).unwrap();
    remembered.restore().unwrap();
    assert_eq!(read(dir.path()).unwrap().node, 2);
}
