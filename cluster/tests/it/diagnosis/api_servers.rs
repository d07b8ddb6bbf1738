//! Tests of `admin/src/diagnosis/api_servers.rs`, and of the findings and verdicts about API servers.

use std::time::Duration;

use rowlock_cluster_admin::diagnosis::facts::{Facts, Round, Silence};
use rowlock_cluster_admin::diagnosis::findings::{StepKind, Summary};
use rowlock_proto::v1;
use rowlock_proto::v1::api_server_health::Readiness;

use crate::diagnosis::commands::{
    as_playground, expect_api_servers, first_steps, machines, with_folder,
};
use crate::diagnosis::findings::{all, check, healthy, isolate, metrics, silence};

const RESTART_B: &str = "rowctl cluster apply --restart b --context shop";

/// Gives the cluster a folder, and ready API servers on its machines `a` and `b`.
pub(crate) fn selling(facts: &mut Facts) {
    with_folder(facts);
    expect_api_servers(facts);

    let server = |machine: &str| v1::ApiServer {
        name: format!("host-{machine}/0.0.0.0:8080"),
        build: "9.0.0".to_owned(),
        health: Some(v1::ApiServerHealth {
            readiness: Readiness::Ready.into(),
            certificate_name: machine.to_owned(),
            ..Default::default()
        }),
        ..Default::default()
    };
    facts.api_servers = vec![server("a"), server("b")];
}

pub(crate) fn health(facts: &mut Facts, server: usize) -> &mut v1::ApiServerHealth {
    facts.api_servers[server].health.as_mut().unwrap()
}

/// Returns a change that begins with a shop that sells.
fn shop(change: impl Fn(&mut Facts) + Copy) -> impl Fn(&mut Facts) + Copy {
    move |facts| {
        selling(facts);
        change(facts);
    }
}

/// Makes servers announce themselves under these names, with no machine's name in their certificates.
fn announce_by_address(facts: &mut Facts, names: &[&str]) {
    let server = |name: &&str| v1::ApiServer {
        name: (*name).to_owned(),
        build: "9.0.0".to_owned(),
        health: Some(v1::ApiServerHealth::default()),
        ..Default::default()
    };
    facts.api_servers = names.iter().map(server).collect();
}

#[test]
fn server_of_an_earlier_release_that_asks_for_no_lease_is_found_by_its_announcement() {
    let earlier = |facts: &mut Facts| {
        for server in &mut facts.api_servers {
            server.build = "0.3.0 (0123456789ab)".to_owned();
        }
    };
    check(shop(earlier), &["api-server-outdated"], "host-a/0.0.0.0:8080");
}

#[test]
fn expected_server_that_does_not_run_is_a_fault_with_a_cure() {
    check(selling, &[], "ready");

    let stopped = shop(|facts| facts.api_servers[1].stopped = true);
    check(stopped, &["api-server-down"], "machine b is down");
    assert_eq!(first_steps(stopped, StepKind::Cure), ["rowctl cluster apply --context shop"]);

    let frozen = shop(|facts| facts.api_servers[1].age_ms = 11_000);
    check(frozen, &["api-server-silent"], "The other servers sell");
    assert_eq!(first_steps(frozen, StepKind::Cure), [RESTART_B]);

    let forgotten = shop(|facts| facts.api_servers.clear());
    check(forgotten, &["api-server-down", "api-server-down"], "the shop is down");
    check(forgotten, &["api-server-down", "api-server-down"], "-u rowlock-api-b.service");
}

#[test]
fn server_of_a_removed_machine_does_not_stand_in_for_an_expected_one() {
    let other = shop(|facts| health(facts, 1).certificate_name = "z".to_owned());
    check(other, &["api-server-down"], "machine b is down");
}

#[test]
fn nothing_is_claimed_unless_a_node_has_listed_the_servers() {
    let unlisted =
        shop(|facts| (facts.api_servers, facts.lacks_announcements) = (Vec::new(), true));
    check(unlisted, &[], "healthy");
}

#[test]
fn server_that_is_not_ready_is_named_with_its_reason() {
    let lost = shop(|facts| health(facts, 1).set_readiness(Readiness::IndexLost));
    check(lost, &["api-server-not-ready"], "it has lost its search index");
    assert_eq!(first_steps(lost, StepKind::Cure), [RESTART_B]);

    let starting =
        |facts: &mut Facts, server| health(facts, server).set_readiness(Readiness::IndexBuilding);
    check(shop(move |facts| starting(facts, 1)), &["?api-server-not-ready"], "still building");
    let both_starting = shop(move |facts| (0..2).for_each(|server| starting(facts, server)));
    check(both_starting, &["api-server-not-ready", "api-server-not-ready"], "the shop is down");

    let cut_off = shop(|facts| health(facts, 1).set_readiness(Readiness::NoShard));
    check(cut_off, &["api-server-not-ready"], "no shard answers it");
    let without_leaders = |facts: &mut Facts| {
        cut_off(facts);
        all(facts, isolate);
    };
    check(without_leaders, &["no-leader 1 2 3"], "no shard answers it");
}

/// Lets all nodes hear from both servers, except that `node` has this age for the announcement of machine `b`.
fn hear_late(facts: &mut Facts, node: u64, age_ms: Option<u64>) {
    for id in 1..=3 {
        let fresh = facts.api_servers.iter().map(|server| (server.name.clone(), 0));
        facts.announcement_ages.entry(id).or_insert_with(|| fresh.collect());
    }

    let name = facts.api_servers[1].name.clone();
    let ages = facts.announcement_ages.get_mut(&node).unwrap();
    ages.remove(&name);
    ages.extend(age_ms.map(|age_ms| (name, age_ms)));
}

#[test]
fn server_that_misses_a_leader_is_a_fault_until_another_node_leads() {
    check(shop(|facts| hear_late(facts, 2, Some(4_000))), &[], "healthy");

    let cut_off = shop(|facts| hear_late(facts, 2, Some(11_000)));
    check(cut_off, &["api-server-cut-off 2"], "machine b can't reach node 2 (h:2)");
    check(cut_off, &["api-server-cut-off 2"], "cut off: it can't reach the leader of shard 1");
    let cures = first_steps(cut_off, StepKind::Cure);
    assert_eq!(cures, ["rowctl node drain 2 --leaders-only --context shop"]);

    let from_follower = shop(|facts| hear_late(facts, 3, Some(11_000)));
    check(from_follower, &["?api-server-cut-off 3"], "as long as it leads no shard");
}

#[test]
fn leaders_are_not_drained_unless_all_servers_reach_a_successor() {
    let without_successor = shop(|facts| {
        hear_late(facts, 1, Some(11_000));
        hear_late(facts, 2, Some(11_000));
        facts.view.leaders_drained.insert(3);
    });
    assert!(first_steps(without_successor, StepKind::Cure).is_empty());
}

#[test]
fn node_without_any_announcement_of_a_server_counts_once_servers_must_know_it() {
    let unheard = |uptime_s: u64, record_age_s: u64| {
        shop(move |facts| {
            hear_late(facts, 2, None);
            all(facts, |node| {
                node.status.uptime_ms = uptime_s * 1_000;
                node.record_age = Duration::from_secs(record_age_s);
            });
        })
    };
    check(unheard(600, 600), &["api-server-cut-off 2"], "shard 1 can't be sold there");
    check(unheard(600, 0), &["api-server-cut-off 2"], "shard 1 can't be sold there");
    check(unheard(5, 600), &[], "healthy");
    check(unheard(600, 5), &[], "healthy");
}

#[test]
fn server_that_has_just_crashed_is_not_taken_for_cut_off() {
    let crashed = shop(|facts| {
        facts.api_servers[1].age_ms = 9_000;
        hear_late(facts, 2, Some(11_000));
    });
    check(crashed, &[], "healthy");
}

#[test]
fn failing_payment_provider_is_a_fault() {
    let down = shop(|facts| health(facts, 1).down_providers = vec!["stripe".to_owned()]);
    check(down, &["payments-failing"], "payment provider stripe");

    check(shop(|facts| health(facts, 1).payments_failing_ms = 2_000), &[], "healthy");
    let failing = shop(|facts| health(facts, 1).payments_failing_ms = 180_000);
    check(failing, &["payments-failing"], "failed for 3 minutes");
}

#[test]
fn wrong_key_is_cured_only_by_a_folder_that_has_the_right_one() {
    let lacking = shop(|facts| {
        let key = v1::ApiServerKey { kind: "ticket".into(), id: "ab".into() };
        facts.api_servers[1].missing_keys.push(key);
    });
    assert!(first_steps(lacking, StepKind::Cure).is_empty());
    check(
        lacking,
        &["api-keys-differ"],
        "--identity /shop/backup.key --keys-to keys --with-key ab",
    );

    let in_folder = |facts: &mut Facts| {
        lacking(facts);
        facts.target.folder.key_ids.insert("ab".to_owned());
    };
    assert_eq!(first_steps(in_folder, StepKind::Cure), [RESTART_B]);
}

#[test]
fn servers_whose_certificates_name_no_machine_are_recognised_by_address() {
    let both = ["x/10.0.0.1:8080", "y/10.0.0.2:8080"];
    check(shop(move |facts| announce_by_address(facts, &both)), &[], "running");
    let first = shop(move |facts| announce_by_address(facts, &both[..1]));
    check(first, &["api-server-down"], "machine b is down");

    let by_host_name = shop(|facts| {
        machines(facts)[0].address = "web-1.example".to_owned();
        announce_by_address(facts, &["WEB-1/0.0.0.0:8080"]);
    });
    check(by_host_name, &["api-server-down"], "machine b is down");
}

#[test]
fn answer_to_a_probe_does_not_replace_an_announcement() {
    let foreign = shop(|facts| {
        facts.api_servers.pop();
        facts.answering_urls.insert("http://10.0.0.2:8080".to_owned());
    });
    check(foreign, &["api-server-down"], "serves another cluster");

    // A restart would not help a server that waits for the minimum version.
    let waiting = |facts: &mut Facts| {
        foreign(facts);
        all(facts, |node| node.status.replicas[1].cluster_version = 3);
    };
    check(waiting, &["below-minimum-version"], "rowctl upgrade finalize --minimum --context shop");
}

#[test]
fn cluster_without_a_folder_misses_its_servers_only_if_it_has_recorded_some() {
    check(|facts| metrics(facts, 2, "rowlock_api_servers_expected 0"), &[], "healthy");
    let gone = |facts: &mut Facts| {
        metrics(facts, 1, "rowlock_api_servers_expected 0");
        metrics(facts, 2, "rowlock_api_servers_expected 1");
    };
    check(gone, &["no-api-server"], "rowctl cluster forget-api-servers");

    let stopped = |facts: &mut Facts| {
        metrics(facts, 2, "rowlock_api_servers_expected 1");
        announce_by_address(facts, &["web-1/127.0.0.1:8080"]);
        facts.api_servers[0].stopped = true;
    };
    check(stopped, &["no-api-server"], "ssh -t web-1 'sudo systemctl reset-failed rowlock-api;");

    let on_purpose = |facts: &mut Facts| {
        stopped(facts);
        metrics(facts, 2, "rowlock_api_servers_expected 0");
    };
    check(on_purpose, &[], "healthy");
    let not_in_the_file = |facts: &mut Facts| {
        gone(facts);
        with_folder(facts);
    };
    check(not_in_the_file, &[], "healthy");
}

#[test]
fn playground_is_restarted_with_its_own_settings() {
    let cures = first_steps(as_playground, StepKind::Cure);
    let start = "rowctl playground --detach --nodes 3 --shards 2 --replicas 3 --grpc-port 7001 --apis 1 \
                 --http-port 8080 --without-tls --data '/my files'";
    assert_eq!(cures, [format!("rowctl playground stop --data '/my files' && {start}")]);

    let with_arguments = |facts: &mut Facts| {
        as_playground(facts);
        let (_, running) = facts.target.processes.as_mut().unwrap();
        running.api_arguments = vec!["--payment=none".to_owned(), "--rate-limit".to_owned()];
    };
    assert!(
        first_steps(with_arguments, StepKind::Cure)[0].contains(" --payment=none --rate-limit ")
    );
}

#[test]
fn verdict_of_a_quick_look_names_the_first_fault_and_never_promises_health() {
    let verdict = |change: fn(&mut Facts), has_problems| {
        let mut facts = healthy();
        selling(&mut facts);
        change(&mut facts);
        facts.earlier = Round::default();
        Summary::of(&facts).verdict(has_problems)
    };

    let clean = "A quick check finds no fault. `rowctl doctor --context shop` checks more.";
    assert_eq!(verdict(|_| (), false), clean);
    let election = "If this lasts, run `rowctl doctor --context shop`.";
    assert_eq!(verdict(|facts| all(facts, isolate), true), election);

    let lost_machine = |facts: &mut Facts| {
        silence(facts, 2, Silence::Refused);
        facts.api_servers.pop();
    };
    let faults = "Not healthy: node 2 (h:2) does not answer, and 1 more fault. Run `rowctl doctor --context shop`.";
    assert_eq!(verdict(lost_machine, true), faults);
}
