//! Plans that add, replace and remove machines.

use rowlock_cluster_apply::cluster::NodeState;
use rowlock_cluster_apply::facts::{Failure, Installation, Reason};
use rowlock_cluster_apply::plan::{Question, Refusal, Step, find_members};
use rowlock_cluster_init::Service::{Api, Backup};

use crate::fixture::{NODE, Shop, working_node};

const END: &str = "revoke, send-revocations, forget";

/// Records a node as a run does that is killed before it writes the folder.
fn record_node(shop: &mut Shop, id: u64, host: &str) {
    shop.cluster().nodes.insert(id, working_node(host));
    shop.cluster().last_node = id;
    shop.silence(id);
    shop.0.is_folder_current = false;
}

#[test]
fn new_machine_gets_its_node_before_its_files_and_restarts_nothing() {
    let mut shop = Shop::new();
    shop.add("d", &[NODE, Api]);
    shop.found("a").needs_install = true;

    shop.expect("add-node d, write-folder, start d node, start d api, await d node, await d api, await-replicas, install a");
    assert!(shop.plan().questions.is_empty());
}

#[test]
fn node_that_an_interrupted_run_has_added_is_not_added_again() {
    let mut shop = Shop::new();
    shop.add("d", &[NODE]);
    record_node(&mut shop, 4, "d");
    shop.cluster().nodes.get_mut(&4).unwrap().is_awaited = true;

    assert_eq!(find_members(&shop.0).unwrap().ids["d"], 4);
    shop.expect("write-folder, start d node, await d node, await-replicas");
}

#[test]
fn node_that_the_folder_lacks_is_never_removed() {
    let mut shop = Shop::new();
    shop.cluster().nodes.insert(4, working_node("elsewhere"));

    shop.expect("");
    assert!(shop.plan().warnings[0].contains("does not know node 4"));
}

#[test]
fn one_edit_replaces_a_lost_machine_and_then_restarts_the_others() {
    let mut shop = Shop::new();
    shop.destroy("c");
    shop.remove("c");
    shop.add("e", &[NODE, Backup]);
    shop.unit("a", NODE).outdated = Some(Reason::Settings);

    shop.expect(&format!(
        "replace-node e, write-folder, start e node, start e backup, await e node, await e backup, await-replicas,
         restart a node, await a node, {END}"
    ));
    assert_eq!(Vec::from_iter(shop.plan().questions), [Question::RemoveMachine("c".to_owned())]);
}

#[test]
fn stopped_node_is_started_for_the_majority_that_a_replacement_needs() {
    let mut shop = Shop::new();
    shop.destroy("c");
    shop.remove("c");
    shop.add("e", &[NODE]);
    shop.silence(2);
    assert!(matches!(shop.refusal(), Refusal::NoMajority { .. }));

    shop.stop("b", NODE);
    let kinds: Vec<_> = shop.plan().steps.iter().map(Step::kind).take(3).collect();
    assert_eq!(kinds, ["start", "await", "replace-node"]);
}

#[test]
fn working_machine_leaves_only_after_its_successor_has_joined() {
    let mut shop = Shop::new();
    shop.remove("a");
    shop.add("d", &[NODE, Api]);

    shop.expect(&format!(
        "add-node d, write-folder, start d node, start d api, await d node, await d api, await-replicas,
         remove-nodes, stop a api, uninstall a, {END}"
    ));
}

#[test]
fn node_that_only_this_computer_cannot_reach_is_drained_and_not_replaced() {
    let mut shop = Shop::new();
    shop.destroy("c");
    shop.cluster().nodes.get_mut(&3).unwrap().is_reached = true;
    shop.remove("c");
    shop.add("e", &[NODE]);

    shop.expect(&format!(
        "add-node e, write-folder, start e node, await e node, await-replicas, remove-nodes, {END}"
    ));
}

#[test]
fn lost_node_without_a_successor_is_removed_before_any_restart() {
    let mut shop = Shop::of(&["a", "b", "c", "d"].map(|name| (name, &[NODE][..])), 3);
    shop.destroy("d");
    shop.remove("d");
    shop.request_restart("a");
    shop.expect(&format!("write-folder, remove-nodes, restart a node, await a node, {END}"));
}

#[test]
fn cluster_keeps_enough_nodes_and_one_of_its_present_ones() {
    let mut shop = Shop::new();
    shop.remove("a");
    assert_eq!(shop.refusal(), Refusal::TooFewNodes { replicas: 3, nodes: 2 });

    for (old, new) in [("a", "d"), ("b", "e"), ("c", "f")] {
        shop.remove(old);
        shop.add(new, &[NODE]);
    }
    assert_eq!(shop.refusal(), Refusal::NoNodeStays);
}

#[test]
fn machine_that_loses_its_node_is_installed_only_after_that_has_left() {
    let mut shop = Shop::new();
    shop.add("d", &[NODE]);
    shop.machine("a").runs.remove(&NODE);
    shop.found("a").needs_install = true;
    shop.unit("a", Api).outdated = Some(Reason::Settings);

    shop.expect(
        "add-node d, write-folder, start d node, await d node, await-replicas, remove-nodes, restart a api, await a api,
         forget",
    );
    assert_eq!(
        Vec::from_iter(shop.plan().questions),
        [Question::RemoveService("a".to_owned(), NODE)]
    );
}

#[test]
fn service_that_moves_starts_before_the_old_one_ends() {
    let mut shop = Shop::new();
    shop.machine("c").runs.remove(&Backup);
    shop.machine("a").runs.insert(Backup);
    shop.found("c").needs_install = true;
    shop.expect("start a backup, await a backup, install c");

    let mut shop = Shop::of(&[("a", &[NODE, Api]), ("b", &[NODE]), ("c", &[NODE])], 3);
    shop.machine("a").runs.remove(&Api);
    shop.machine("b").runs.insert(Api);
    shop.found("a").needs_install = true;
    shop.expect("start b api, await b api, stop a api, install a");
}

#[test]
fn rebuilt_machine_needs_the_flag_and_gets_a_new_node_and_new_keys() {
    let mut shop = Shop::new();
    shop.rebuild("b");
    assert_eq!(shop.refusal(), Refusal::NewHost { machine: "b".to_owned() });

    shop.request_replacement("b");
    let rest = "rekey b, write-folder, start b node, start b api, await b node, await b api";
    shop.expect(&format!("replace-node b, {rest}, await-replicas, forget"));

    // After a kill, the old node is gone. The flag must not replace its successor, and is not needed any more.
    shop.cluster().nodes.remove(&2);
    record_node(&mut shop, 4, "b");
    shop.expect(&format!("{rest}, forget"));
    shop.0.request.replacements.clear();
    shop.expect(&format!("{rest}, forget"));
}

#[test]
fn node_is_replaced_only_if_it_does_not_work_and_is_stopped_first() {
    let mut shop = Shop::new();
    shop.request_replacement("c");
    assert_eq!(shop.refusal(), Refusal::NodeWorks { machine: "c".to_owned(), node: 3 });

    shop.cluster().nodes.get_mut(&3).unwrap().state = NodeState::Wiped;
    let kinds: Vec<_> = shop.plan().steps.iter().map(Step::kind).take(2).collect();
    assert_eq!(kinds, ["stop", "replace-node"]);
}

#[test]
fn replacement_that_has_not_begun_ends_without_its_flag() {
    let mut shop = Shop::new();
    shop.stop("c", NODE);
    shop.request_replacement("c");
    shop.0.request.replacements.clear();
    shop.expect("start c node, await c node, forget");
}

#[test]
fn successor_on_the_host_of_a_working_node_is_refused_unless_it_keeps_that_node() {
    let mut shop = Shop::new();
    shop.remove("c");
    shop.add("e", &[NODE]);
    shop.machine("c").found = Err(Failure::Succeeded);
    shop.machine("e").endpoint = Some("c:6800".to_owned());
    let found = shop.found("e");
    (found.installation, found.data) = (Installation::OtherMachine("c".to_owned()), Some(3));
    assert_eq!(shop.refusal(), Refusal::AddressTaken { machine: "e".to_owned(), node: 3 });

    shop.machine("e").endpoint = Some("c:6801".to_owned());
    assert_eq!(shop.refusal(), Refusal::OtherNodesData { machine: "e".to_owned(), node: 3 });

    shop.machine("e").node = Some(3);
    let members = find_members(&shop.0).unwrap();
    assert!(members.joiners.is_empty() && members.leaving.is_empty(), "{members:?}");
}

#[test]
fn new_address_is_recorded_once_the_node_listens_there_and_needs_a_majority_without_it() {
    let mut shop = Shop::new();
    shop.machine("b").endpoint = Some("b:6801".to_owned());
    shop.unit("b", NODE).outdated = Some(Reason::Settings);
    shop.expect("restart b node, set-address, await b node");

    shop.silence(3);
    assert!(matches!(shop.refusal(), Refusal::AddressFixed { node: 2, .. }));
}

#[test]
fn id_that_the_cluster_lacks_is_refused() {
    let mut shop = Shop::new();
    shop.add("d", &[NODE]);
    shop.machine("d").node = Some(9);
    assert_eq!(shop.refusal(), Refusal::UnknownNode { machine: "d".to_owned(), node: 9 });

    shop.cluster().last_node = 9;
    assert_eq!(shop.refusal(), Refusal::NotMember { machine: "d".to_owned(), node: 9 });
}

#[test]
fn rebuilt_machine_without_a_node_is_warned_of_its_old_keys_and_its_pictures() {
    let mut shop = Shop::new();
    shop.add("d", &[Api]);
    assert!(shop.plan().warnings.is_empty());

    shop.machine("d").was_listed = true;
    assert!(shop.plan().warnings[0].contains("--replace d"));

    shop.request_replacement("d");
    shop.0.pending.lost_pictures.insert("d".to_owned());
    let warnings = shop.plan().warnings;
    assert!(warnings[0].contains("keys rotate") && warnings[1].contains("posters"), "{warnings:?}");
}
