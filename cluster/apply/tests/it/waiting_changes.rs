//! An upgrade says which changes will wait for its finalisation, before it restarts the API servers.

use rowlock_cluster_apply::facts::Reason;
use rowlock_cluster_apply::package::Release;
use rowlock_cluster_init::Service::Api;

use crate::fixture::Shop;

/// Returns a cluster at version 4, whose machines have this release.
fn unfinalized(release: &str) -> Shop {
    let mut shop = Shop::new();
    shop.cluster().is_unfinalized = true;
    for (id, name) in (1..).zip(["a", "b", "c"]) {
        let found = shop.found(name);
        (found.package, found.data_version) = (Some(release.to_owned()), 4);
        shop.cluster().nodes.get_mut(&id).unwrap().release = Release::parse(release);
    }
    shop
}

fn waiting(shop: &Shop) -> Vec<String> {
    let warnings = shop.plan().warnings;
    let warning = warnings.iter().find(|warning| warning.contains("rowctl upgrade finalize"));
    let lines = warning.into_iter().flat_map(|warning| warning.lines().skip(1));
    lines.map(|line| line.trim().to_owned()).collect()
}

#[test]
fn upgrade_lists_the_same_changes_as_the_manual_and_the_changelog() {
    let mut shop = unfinalized("0.3.0");
    shop.request_package("0.4.0");
    let listed = waiting(&shop);
    assert!(!listed.is_empty());

    let without_breaks = |text: &str| Vec::from_iter(text.split_whitespace()).join(" ");
    for page in ["../../CHANGELOG.md", "../../docs/operate/upgrades.md"] {
        let text = without_breaks(&std::fs::read_to_string(page).unwrap());
        assert!(text.contains(&listed.join(" ")), "{page} must list: {listed:#?}");
    }
}

#[test]
fn upgrade_that_was_interrupted_before_an_api_server_lists_them_again() {
    let mut shop = unfinalized("0.4.0");
    shop.unit("b", Api).outdated = Some(Reason::Program);
    assert!(!waiting(&shop).is_empty());
}

#[test]
fn other_plans_list_nothing() {
    let mut new_settings = unfinalized("0.4.0");
    new_settings.unit("b", Api).outdated = Some(Reason::Settings);

    let mut going_back = unfinalized("0.4.0");
    going_back.request_package("0.3.0");

    let mut finalized = Shop::new();
    finalized.unit("b", Api).outdated = Some(Reason::Program);

    for shop in [new_settings, going_back, finalized] {
        assert_eq!(waiting(&shop), [""; 0]);
    }
}
