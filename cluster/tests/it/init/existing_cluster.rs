//! `init` finds the folder of a known cluster, and begins no second one by accident.

use rowlock_cluster_init::cluster_file_of;

use super::{INIT, example, initialised, sums};
use crate::support::host::Host;
use crate::support::mock_store;

#[test]
fn repeated_init_updates_the_folder_of_the_context() {
    let host = Host::new();
    host.write_cluster_file(&example());
    host.run(&format!("{INIT} --dir restored")).exits(0);

    host.run(INIT).exits(0).says("Updated restored").says("rowctl --context shop cluster apply");
    host.run(&format!("rowctl context rename shop live; cd home; {INIT} ../cluster.toml"))
        .exits(0)
        .says("/restored for cluster")
        .says("rowctl --context live cluster apply");
    assert!(!host.path("shop").exists() && !host.path("home/shop").exists());
}

#[test]
fn second_cluster_of_a_known_name_must_be_asked_for() {
    let host = initialised(&example());
    let before = sums(&host, "shop home");

    host.run(&format!("{INIT} --dir shopp")).exits(1).notes("exists already, in shop");
    host.run(&format!("{INIT} --new-cluster")).exits(1).notes("another --dir");
    host.write("staging/cluster.toml", &example());
    host.run(&format!("cd staging; {INIT}")).exits(1).notes("--new-cluster");
    host.run(&format!("{INIT} --dir trial --no-context")).exits(0);
    assert_eq!(sums(&host, "shop home"), before);
    assert!(!host.path("shopp").exists() && !host.path("staging/shop").exists());

    // Each file then leads to its own cluster, whichever has the context of their name.
    host.run(&format!("cd staging; {INIT} --new-cluster")).exits(0).notes("now named shop-old");
    host.run(INIT).exits(0).says("Updated shop").says("--context shop-old cluster apply");

    // Of two clusters from one file, the context decides.
    host.run(&format!("{INIT} --new-cluster --dir third")).exits(0).notes("now named shop-old-2");
    host.run(INIT).exits(0).says("Updated third");
}

#[test]
fn another_file_with_the_same_name_changes_the_folder_only_on_request() {
    let host = initialised(&example());
    let before = sums(&host, "shop home");
    host.write("staging.toml", &host.read("cluster.toml").replace("10.0.0.", "10.0.1."));

    for flags in ["", "--no-context"] {
        host.run(&format!("{INIT} staging.toml {flags}")).exits(1).notes("use --dir shop");
    }
    host.run(&format!("cat staging.toml | {INIT} /dev/stdin")).exits(1).notes("use --dir shop");
    assert_eq!(sums(&host, "shop home"), before);

    // Without a context, the folder's own file still finds it.
    host.run(&format!("rowctl context delete shop; {INIT}")).exits(0).says("Updated shop");
    host.run(&format!("{INIT} staging.toml --dir shop")).exits(0).notes("has moved");
}

#[test]
fn copy_of_the_file_updates_the_folder_only_with_the_same_nodes() {
    let host = initialised(&example());
    let file = host.read("cluster.toml");

    host.write("staging.toml", &file.replace("10.0.0.3", "10.0.1.3"));
    host.run(&format!("{INIT} staging.toml")).exits(1).notes("use --dir shop");

    host.write("copy.toml", &file);
    host.run(&format!("{INIT} copy.toml")).exits(0).says("Updated shop");
}

#[test]
fn new_cluster_asks_for_a_copy_of_its_folder_and_file() {
    let host = Host::new();
    host.write_cluster_file(&example());
    host.run(INIT).exits(0).says("Copy the folder and the cluster file to a safe place");
}

#[test]
fn moved_folder_is_not_made_anew_and_finds_its_file() {
    let host = initialised(&example());
    let real_path = |name: &str| host.path(name).canonicalize().unwrap();
    host.run("mkdir moved alone; mv shop cluster.toml moved").exits(0);
    let found = cluster_file_of(&host.path("moved/shop")).unwrap();
    assert_eq!(found, Some(real_path("moved/cluster.toml")));

    host.run(&format!("{INIT} moved/cluster.toml")).exits(1).notes("folder was not found");
    host.run(&format!("cd moved; {INIT}")).exits(0).says("Updated shop");
    assert!(host.read("home/contexts.toml").contains("moved/shop/certs/ca.crt"));

    host.run("mv moved/shop alone").exits(0);
    assert_eq!(cluster_file_of(&host.path("alone/shop")).unwrap(), found);
}

#[test]
fn new_cluster_is_written_although_its_store_does_not_answer() {
    let host = Host::new();
    host.write_cluster_file(&example().replace(mock_store::empty(), &mock_store::broken()));
    host.run(INIT).exits(0).says("Wrote shop").notes("could not check whether s3://backups/shop");
}
