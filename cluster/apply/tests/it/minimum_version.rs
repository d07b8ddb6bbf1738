//! Plans for a cluster below the minimum version, and for machines whose release can't be rolled.

use rowlock_cluster_apply::facts::Reason;
use rowlock_cluster_apply::package::Release;
use rowlock_cluster_apply::plan::{Refusal, Step};
use rowlock_cluster_init::Service::{Api, Backup};

use crate::fixture::{NODE, Shop};

const MACHINES: [&str; 3] = ["a", "b", "c"];
const ROLLING_NODES: &str = "install-package a, restart a node, await a node,
    install-package b, restart b node, await b node, install-package c, restart c node, await c node";

/// Returns a cluster below the minimum version, whose machines have this release.
fn below_minimum(release: &str) -> Shop {
    let mut shop = Shop::new();
    shop.cluster().is_below_minimum = true;
    for name in MACHINES {
        let found = shop.found(name);
        (found.package, found.data_version) = (Some(release.to_owned()), 3);
    }
    shop
}

fn stop_all(shop: &mut Shop, name: &str) {
    for service in shop.machine(name).runs.clone() {
        shop.stop(name, service);
    }
}

#[test]
fn upgrade_raises_the_version_after_the_nodes_and_before_the_api_servers() {
    let mut shop = below_minimum("0.3.0");
    shop.request_package("0.4.0");
    shop.expect(&format!(
        "{ROLLING_NODES}, raise-version,
         restart a api, await a api, restart b api, await b api, restart c backup, await c backup"
    ));
}

#[test]
fn stopped_api_server_starts_after_the_raise_and_before_the_other_restarts() {
    let mut shop = below_minimum("0.3.0");
    shop.stop("a", Api);
    shop.request_package("0.4.0");
    shop.expect(&format!(
        "{ROLLING_NODES}, raise-version,
         start a api, await a api, restart b api, await b api, restart c backup, await c backup"
    ));
}

#[test]
fn api_server_that_waits_for_the_raise_is_not_taken_for_one_with_wrong_settings() {
    let mut shop = below_minimum("0.4.0");
    shop.unit("a", Api).is_ready = false;
    shop.unit("b", Api).outdated = Some(Reason::Settings);
    shop.expect("raise-version, await a api, restart b api, await b api");
}

#[test]
fn raise_needs_no_consent_and_no_silent_node() {
    let mut shop = below_minimum("0.4.0");
    shop.silence(3);
    shop.expect("raise-version");
    assert!(shop.plan().questions.is_empty());
}

#[test]
fn raise_that_was_interrupted_after_the_last_shard_is_planned_again() {
    let mut shop = below_minimum("0.4.0");
    shop.cluster().is_below_minimum = false;
    shop.expect("");

    shop.0.are_desk_ends_due = Some(true);
    shop.expect("raise-version");
}

#[test]
fn machines_that_keep_the_previous_release_or_return_to_it_are_not_raised() {
    below_minimum("0.3.0").expect("");

    // A node of this release has recorded the minimum version, whichever its shards have.
    let mut shop = below_minimum("0.4.0");
    for (id, name) in (1..).zip(MACHINES) {
        shop.found(name).data_version = 4;
        shop.cluster().nodes.get_mut(&id).unwrap().release = Some(Release(0, 4, 0));
    }
    shop.request_package("0.3.0");

    let steps = shop.plan().steps;
    assert_eq!(steps.iter().filter(|it| it.kind() == "restart").count(), 6);
    assert!(!steps.contains(&Step::RaiseVersion));
}

#[test]
fn package_from_before_the_previous_release_is_refused() {
    let mut shop = Shop::new();
    shop.request_package("0.2.0");
    assert_eq!(shop.refusal(), Refusal::OldPackage { version: "0.2.0".to_owned() });
}

#[test]
fn node_that_still_runs_a_release_before_the_previous_one_is_refused() {
    let mut shop = below_minimum("0.4.0");
    shop.cluster().nodes.get_mut(&2).unwrap().release = Some(Release(0, 2, 0));

    let text = shop.refusal().to_string();
    assert!(text.starts_with("node 2 has release 0.2.0"), "{text}");
    assert!(text.contains("systemctl stop") && text.contains("--package"), "{text}");
}

#[test]
fn machines_before_the_previous_release_are_upgraded_only_once_all_their_services_are_stopped() {
    let too_old = |machine: &str| Refusal::OldPrograms {
        place: format!("machine {machine}"),
        release: Release(0, 2, 0),
    };
    let mut shop = below_minimum("0.2.0");
    shop.request_package("0.4.0");
    assert_eq!(shop.refusal(), too_old("a"));

    stop_all(&mut shop, "a");
    stop_all(&mut shop, "b");
    shop.stop("c", NODE);
    shop.0.cluster = None;
    assert_eq!(shop.refusal(), too_old("c"), "its backup service runs");

    // The API servers follow once the nodes answer, and have been raised.
    shop.stop("c", Backup);
    shop.expect(
        "install-package a, start a node, install-package b, start b node,
         install-package c, start c node, start c backup,
         await a node, await b node, await c node, await c backup",
    );

    shop.0.request.package = None;
    assert_eq!(shop.refusal(), too_old("a"), "the old programs would start again");
}
