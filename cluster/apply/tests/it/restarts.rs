//! Plans that start and restart services.

use rowlock_cluster_apply::facts::Reason;
use rowlock_cluster_apply::package::Release;
use rowlock_cluster_apply::plan::{Guard, Question, Refusal, Step};
use rowlock_cluster_init::Service::{Api, Backup};
use rowlock_tls::Role;

use crate::fixture::{NODE, Shop, identity};

fn guards(shop: &Shop) -> Vec<Guard> {
    let guard =
        |step: Step| if let Step::Restart { guard, .. } = step { Some(guard) } else { None };
    shop.plan().steps.into_iter().filter_map(guard).collect()
}

#[test]
fn cluster_that_matches_its_file_needs_nothing() {
    let plan = Shop::new().plan();
    assert!(
        plan.steps.is_empty() && plan.questions.is_empty() && plan.warnings.is_empty(),
        "{plan:?}"
    );
}

#[test]
fn setting_restarts_only_its_service_and_each_works_before_the_next_stops() {
    let mut shop = Shop::new();
    shop.change(Api);
    shop.expect("write-folder, restart a api, await a api, restart b api, await b api");
    assert_eq!(guards(&shop), [Guard::OtherServer; 2]);

    let mut shop = Shop::new();
    shop.change(NODE);
    shop.expect("write-folder, restart a node, await a node, restart b node, await b node, restart c node, await c node");
    assert_eq!(guards(&shop), [Guard::Majority; 3]);
}

#[test]
fn certificates_and_revocations_restart_nothing() {
    let mut shop = Shop::new();
    shop.0.certificates.ending.push(identity(Role::Node, "2"));
    shop.machine("b").renews = true;
    shop.found("a").has_other_ca = true;
    shop.expect("send-revocations, renew, write-folder, install b");
}

#[test]
fn process_with_old_settings_is_restarted_although_its_files_are_new() {
    let mut shop = Shop::new();
    shop.unit("c", Backup).outdated = Some(Reason::Settings);
    shop.expect("restart c backup, await c backup");
}

#[test]
fn start_and_drain_of_an_interrupted_run_are_finished_before_the_next_restart() {
    let mut shop = Shop::new();
    shop.unit("b", NODE).outdated = Some(Reason::Settings);
    shop.silence(1);
    shop.0.pending.starting.insert(("a".to_owned(), NODE));
    shop.0.pending.drained.insert(1);
    shop.expect("await a node, undo-drain, restart b node, await b node");
}

#[test]
fn drain_lasts_until_after_the_restart_and_an_operators_own_stays() {
    let mut shop = Shop::new();
    shop.cluster().nodes.get_mut(&1).unwrap().has_drained_leaders = true;
    shop.unit("a", NODE).outdated = Some(Reason::Settings);
    shop.expect("restart a node, await a node");

    shop.0.pending.drained.insert(1);
    shop.expect("restart a node, await a node, undo-drain");
}

#[test]
fn with_one_node_down_no_second_is_restarted() {
    let mut shop = Shop::new();
    shop.silence(3);
    shop.request_restart("a");

    let down = vec![(3, Some("c".to_owned()))];
    assert_eq!(shop.refusal(), Refusal::NoMajority { machine: "a".to_owned(), down });
}

#[test]
fn node_that_is_down_is_started_or_restarted_first() {
    let mut shop = Shop::new();
    shop.stop("c", NODE);
    shop.unit("a", NODE).outdated = Some(Reason::Settings);
    shop.expect("start c node, await c node, restart a node, await a node");

    let mut shop = Shop::new();
    shop.silence(3);
    shop.change(NODE);
    shop.expect("write-folder, restart c node, await c node, restart a node, await a node, restart b node, await b node");
}

#[test]
fn five_replicas_can_spare_a_second_node_but_no_third() {
    let mut shop = Shop::of(&["a", "b", "c", "d", "e"].map(|name| (name, &[NODE][..])), 5);
    shop.silence(5);
    shop.request_restart("a");
    shop.expect("restart a node, await a node");

    shop.silence(4);
    assert!(matches!(shop.refusal(), Refusal::NoMajority { .. }));
}

#[test]
fn without_a_majority_or_any_answer_all_start_before_any_is_awaited() {
    let mut shop = Shop::new();
    shop.stop("b", NODE);
    shop.stop("c", NODE);
    shop.expect("start b node, start c node, await b node, await c node");

    shop.stop("a", NODE);
    shop.0.cluster = None;
    shop.expect(
        "start a node, start b node, start c node, await a node, await b node, await c node",
    );
}

#[test]
fn nodes_that_run_but_do_not_answer_are_restarted_only_on_request() {
    let mut shop = Shop::new();
    shop.0.cluster = None;
    shop.unit("a", NODE).outdated = Some(Reason::Settings);
    assert_eq!(shop.refusal(), Refusal::NoAnswer);

    // A ready API server shows that only this computer is cut off.
    shop.request_restart("b");
    assert_eq!(shop.refusal(), Refusal::OutOfReach { machine: "a".to_owned() });

    for name in ["a", "b"] {
        shop.unit(name, Api).is_ready = false;
    }
    shop.expect("restart b node, await b node");
    assert!(shop.plan().relies_on_silence());
    assert_eq!(Vec::from_iter(shop.plan().questions), [Question::RestartUnchecked]);

    shop.0.has_answered = true;
    assert_eq!(shop.refusal(), Refusal::NoAnswer);
}

#[test]
fn stopped_cluster_is_started_without_a_question() {
    let mut shop = Shop::new();
    for name in ["a", "b", "c"] {
        shop.stop(name, NODE);
    }
    shop.0.cluster = None;
    shop.request_restart("a");

    let plan = shop.plan();
    assert!(plan.questions.is_empty() && !plan.relies_on_silence(), "{plan:?}");
}

#[test]
fn backup_service_that_cannot_start_holds_up_no_other_work() {
    let mut shop = Shop::new();
    shop.stop("c", Backup);
    shop.found("a").has_other_certificates = true;
    shop.expect("install a, start c backup, await c backup");

    shop.0.pending.failed_backups.insert("c".to_owned());
    shop.unit("b", NODE).outdated = Some(Reason::Settings);
    shop.0.certificates.unused.push(identity(Role::Api, "d"));
    shop.expect("install a, restart b node, await b node, revoke, send-revocations, start c backup, await c backup");
}

#[test]
fn backup_service_stays_while_its_successor_cannot_start() {
    let mut shop = Shop::new();
    shop.machine("c").runs.remove(&Backup);
    shop.machine("a").runs.insert(Backup);
    shop.found("c").needs_install = true;
    shop.0.pending.failed_backups.insert("a".to_owned());
    shop.expect("start a backup, await a backup, install c");
}

#[test]
fn settings_with_which_a_server_is_not_ready_go_no_further() {
    let mut shop = Shop::of(&["a", "b", "c"].map(|name| (name, &[NODE, Api][..])), 3);
    shop.unit("a", Api).is_ready = false;
    assert!(shop.plan().warnings[0].contains("machine a runs, but is not ready"));

    shop.unit("b", Api).outdated = Some(Reason::Settings);
    assert_eq!(shop.refusal(), Refusal::UnprovenSettings { machine: "a".to_owned() });
}

#[test]
fn api_server_that_misses_the_probe_is_stopped_only_for_another_or_on_request() {
    let mut shop = Shop::new();
    for name in ["a", "b"] {
        let unit = shop.unit(name, Api);
        (unit.is_ready, unit.is_silent, unit.outdated) = (false, true, Some(Reason::LocalChange));
    }
    assert_eq!(shop.refusal(), Refusal::SilentApiServer { machine: "a".to_owned() });

    shop.0.request.restarts.insert(("b".to_owned(), Api));
    shop.expect("restart b api, await b api, restart a api, await a api");
}

#[test]
fn last_api_server_that_the_proxy_knows_ends_only_with_consent() {
    let mut shop = Shop::new();
    shop.change(Api);
    let urls = |hosts: [&str; 2]| hosts.map(|it| format!("http://{it}")).to_vec();
    shop.0.pending.proxied_urls = Some(urls(["a:80", "b:80"]));

    shop.0.api_urls = urls(["a:80", "b:81"]);
    let plan = shop.plan();
    assert!(plan.questions.is_empty() && plan.warnings[0].contains("http://b:81"), "{plan:?}");

    shop.0.api_urls = urls(["a:81", "b:81"]);
    assert_eq!(Vec::from_iter(shop.plan().questions), [Question::MoveShop(urls(["a:81", "b:81"]))]);
}

#[test]
fn hung_node_is_restarted_without_a_guard_only_if_the_majority_needs_it() {
    let mut shop = Shop::new();
    shop.silence(3);
    shop.request_restart("c");
    assert_eq!(guards(&shop), [Guard::Majority, Guard::None]);

    shop.silence(2);
    assert_eq!(guards(&shop), [Guard::None, Guard::None]);
}

#[test]
fn restart_with_one_or_two_replicas_needs_consent() {
    for names in [&["a"][..], &["a", "b"]] {
        let machines: Vec<_> = names.iter().map(|name| (*name, &[NODE][..])).collect();
        let mut shop = Shop::of(&machines, names.len());
        shop.request_restart("a");

        assert_eq!(guards(&shop), [Guard::Selling]);
        assert_eq!(Vec::from_iter(shop.plan().questions), [Question::InterruptSales]);
    }
}

#[test]
fn last_ready_api_server_waits_for_another() {
    let mut shop = Shop::new();
    shop.unit("a", Api).outdated = Some(Reason::Settings);
    shop.unit("b", Api).is_ready = false;
    assert!(matches!(shop.refusal(), Refusal::LastApiServer { .. }));

    shop.unit("b", Api).outdated = Some(Reason::Settings);
    shop.expect("restart b api, await b api, restart a api, await a api");

    shop.stop("b", Api);
    shop.expect("start b api, await b api, restart a api, await a api");
}

#[test]
fn only_api_server_is_restarted_with_a_warning() {
    let mut shop = Shop::of(&[("a", &[NODE, Api]), ("b", &[NODE]), ("c", &[NODE])], 3);
    shop.unit("a", Api).outdated = Some(Reason::Settings);

    let plan = shop.plan();
    assert!(plan.questions.is_empty() && plan.warnings[0].contains("only API server"), "{plan:?}");
}

#[test]
fn upgrade_installs_each_package_before_its_settings_and_restarts_the_nodes_first() {
    let mut shop = Shop::new();
    shop.request_package("0.4.0");
    shop.expect(
        "install-package a, restart a node, await a node, install-package b, restart b node, await b node,
         install-package c, restart c node, await c node,
         restart a api, await a api, restart b api, await b api, restart c backup, await c backup",
    );

    shop.machine("b").host = "a".to_owned();
    let steps = shop.plan().steps;
    assert_eq!(steps.iter().filter(|it| matches!(it, Step::InstallPackage { .. })).count(), 2);
}

#[test]
fn rollback_restarts_the_nodes_last() {
    let mut shop = Shop::new();
    shop.cluster().nodes.get_mut(&1).unwrap().release = Some(Release(0, 4, 0));
    shop.request_package("0.3.1");

    let steps = shop.plan().steps;
    let restarted: Vec<_> =
        steps.iter().filter(|it| it.kind() == "restart").filter_map(|it| it.subject().1).collect();
    assert_eq!(restarted, [Backup, Api, Api, NODE, NODE, NODE]);
}

#[test]
fn old_archive_ends_only_after_a_backup_in_the_new_place() {
    let mut shop = Shop::new();
    shop.change(Backup);
    shop.0.pending.awaits_backup = true;
    shop.0.pending.old_locations.insert("s3://backups/old".to_owned());
    shop.expect("write-folder, restart c backup, await c backup, await-backup, forget-archive");
}
