//! Tests of `admin/src/diagnosis/findings/mod.rs`.

use std::time::Duration;

use jiff::Timestamp;
use rowlock_cluster_admin::diagnosis::archive_reports;
use rowlock_cluster_admin::diagnosis::facts::{Facts, Reading, Restorable, Round, Silence};
use rowlock_cluster_admin::diagnosis::findings::{Report, Severity};
use rowlock_cluster_admin::diagnosis::metrics::Metrics;
use rowlock_cluster_admin::members::View;
use rowlock_proto::backup::REVISIONS_SKIPPED;
use rowlock_proto::v1;
use rowlock_proto::version::ClusterVersion;
use rowlock_tls::Expiry;

use crate::diagnosis::commands::{check_commands, with_folder};

pub(crate) const NOW_S: u32 = 1_800_000_000;
pub(crate) const DAY_S: u32 = 86_400;
const NODES: [u64; 3] = [1, 2, 3];

/// Returns three nodes with two shards. Node 1 leads shard 0, and node 2 leads shard 1.
pub(crate) fn healthy() -> Facts {
    let entry = |node| v1::NodeEntry { node, addr: format!("h:{node}"), ..Default::default() };
    let replicas = NODES.map(|node| v1::ReplicaEntry { replica: node, node }).to_vec();
    let shard = |shard| v1::ShardEntry { shard, replicas: replicas.clone(), leader_node: 0 };
    let map = v1::ClusterMap {
        nodes: NODES.map(entry).into(),
        shards: vec![shard(0), shard(1)],
        ..Default::default()
    };
    let reading = |node: u64| {
        let replica = |shard: u32| v1::ReplicaStatus {
            shard,
            role: if node == u64::from(shard) + 1 { "leader" } else { "follower" }.to_owned(),
            applied_index: 9,
            revision: 100,
            cluster_version: ClusterVersion::NEWEST.number(),
            ..Default::default()
        };
        let status = v1::StatusReply {
            node,
            version: "0.4.0".to_owned(),
            cluster_version_max: ClusterVersion::NEWEST.number(),
            clock_checked: true,
            replicas: vec![replica(0), replica(1)],
            ..Default::default()
        };
        (node, Ok(Reading { status, ..Reading::default() }))
    };
    let member = |node| v1::ShardMember { replica: node, node, votes: true, ..Default::default() };
    let led = |shard| v1::ShardMembers { shard, index: 1, members: NODES.map(member).into() };
    let placements = vec![v1::Placement { nodes: NODES.into() }; 2];
    let view = View {
        record: v1::ClusterRecord { placements, ..Default::default() },
        up: NODES.into(),
        shards: [(0, (1, led(0))), (1, (2, led(1)))].into(),
        ..View::default()
    };
    let round = Round(NODES.map(reading).into());
    let now = Timestamp::from_second(NOW_S.into()).unwrap();
    Facts { now, map, view, earlier: round.clone(), later: round, ..Facts::default() }
}

pub(crate) fn reading(round: &mut Round, node: u64) -> &mut Reading {
    round.0.get_mut(&node).unwrap().as_mut().unwrap()
}

/// Changes a node's answers of both rounds.
pub(crate) fn both(facts: &mut Facts, node: u64, change: impl Fn(&mut Reading)) {
    change(reading(&mut facts.earlier, node));
    change(reading(&mut facts.later, node));
}

pub(crate) fn all(facts: &mut Facts, change: impl Fn(&mut Reading)) {
    NODES.into_iter().for_each(|node| both(facts, node, &change));
}

pub(crate) fn silence(facts: &mut Facts, node: u64, why: Silence) {
    facts.earlier.0.insert(node, Err(why.clone()));
    facts.later.0.insert(node, Err(why));
    facts.view.up.remove(&node);
}

pub(crate) fn metrics(facts: &mut Facts, node: u64, text: &str) {
    both(facts, node, |it| it.metrics = Metrics::parse(text));
}

/// Makes a node look as it does without connections to others.
pub(crate) fn isolate(node: &mut Reading) {
    node.status.clock_checked = false;
    node.status.replicas.iter_mut().for_each(|it| it.role = "candidate".to_owned());
}

fn wipe(replica: &mut v1::ReplicaStatus) {
    *replica =
        v1::ReplicaStatus { shard: replica.shard, role: "learner".into(), ..Default::default() };
}

fn refuse(facts: &mut Facts, by: u64, node: u64, reason: &str) {
    let wiped_node = reason.starts_with("node 3 came back without").then_some(3);
    let refused = v1::RefusedNode { node, reason: reason.to_owned(), wiped_node };
    both(facts, by, |it| it.status.refused_nodes.push(refused.clone()));
}

pub(crate) fn raise(node: &mut Reading, kind: &str, shard: Option<u32>) {
    node.status.alarms.push(v1::Alarm { kind: kind.into(), detail: "\u{1b}[2J".into(), shard });
}

/// Checks that the manual has this page and section.
fn check_manual(manual: &str) {
    let (page, section) = manual.split_once('#').unwrap_or((manual, ""));
    let text = std::fs::read_to_string(format!("../{page}")).expect(page);
    let headings = text.lines().filter_map(|line| line.strip_prefix("##"));
    let mut anchors =
        headings.map(|it| it.trim_start_matches('#').trim().to_lowercase().replace(' ', "-"));
    assert!(section.is_empty() || anchors.any(|anchor| anchor == section), "{manual}");
}

/// Checks the findings' kinds and nodes, advice being marked with `?`. All their commands must be valid, and `command`
/// among them.
#[track_caller]
pub(crate) fn check(change: impl FnOnce(&mut Facts), expected: &[&str], command: &str) {
    let mut facts = healthy();
    change(&mut facts);
    let report = Report::of(&facts);
    let text = report.text();
    let found = report.findings.iter().map(|it| {
        let mark = if it.severity == Severity::Advice { "?" } else { "" };
        it.nodes.iter().fold(format!("{mark}{}", it.kind), |text, node| format!("{text} {node}"))
    });
    assert_eq!(found.collect::<Vec<_>>(), expected, "{text}");
    assert_eq!(report.healthy, expected.iter().all(|kind| kind.starts_with('?')));
    assert!(text.contains(command) && !text.contains('\u{1b}'), "{text}");
    for finding in &report.findings {
        check_manual(&finding.manual);
        assert!(!finding.steps.is_empty(), "{text}");
    }
    check_commands(&facts);
}

#[test]
fn api_servers_are_listed_with_their_versions_silence_and_keys() {
    let second = |change: fn(&mut v1::ApiServer)| {
        move |facts: &mut Facts| {
            let server = |name: &str| v1::ApiServer {
                name: name.into(),
                build: "9.0.0".into(),
                ..Default::default()
            };
            facts.api_servers = vec![server("a/10.0.0.8:8080"), server("b\u{1b}/10.0.0.9:8080")];
            change(&mut facts.api_servers[1]);
        }
    };
    check(second(|_| ()), &[], "a/10.0.0.8:8080");
    check(second(|it| it.age_ms = 11_000), &["?api-server-silent"], "11 seconds");
    let all_silent = |facts: &mut Facts| {
        second(|it| it.age_ms = 11_000)(facts);
        facts.api_servers.remove(0);
    };
    check(all_silent, &["api-server-silent"], "the shop is down");
    check(second(|it| it.build = "9.0.1".into()), &["?mixed-api-versions"], "9.0.0 and 9.0.1");
    check(second(|it| it.restored_keys.push("ab".into())), &["?restored-ticket-keys"], "retire ab");
    let lacking = second(|it| {
        it.missing_keys.push(v1::ApiServerKey { kind: "ticket".into(), id: "ab".into() })
    });
    check(lacking, &["api-keys-differ"], "ticket key ab, sold tickets are refused");
}

#[test]
fn healthy_cluster_has_no_findings_even_during_an_election() {
    check(|_| (), &[], "The cluster is healthy.");
    check(|facts| isolate(reading(&mut facts.later, 1)), &[], "healthy");
}

#[test]
fn silent_cluster_is_one_finding_with_each_reason() {
    let silent = |why| {
        move |facts: &mut Facts| {
            *facts = Facts { silent: vec![("h:1".to_owned(), why)], ..Facts::default() };
        }
    };
    check(silent(Silence::Refused), &["no-answer"], "h:1: nothing listens");
    check(silent(Silence::Refused), &["no-answer"], "backup create --from-survivor --node-data");
    check(silent(Silence::Other("reset".to_owned())), &["no-answer"], "--tls-cert");
}

#[test]
fn cluster_that_answers_is_not_taken_for_lost_because_this_computer_has_no_route() {
    let tunnel_to_old_nodes = |facts: &mut Facts| {
        NODES.into_iter().for_each(|node| silence(facts, node, Silence::TimedOut));
        facts.map_source = Some("localhost:9".to_owned());
    };
    check(tunnel_to_old_nodes, &["no-route 1 2 3"], "localhost:9 answers");
    check(tunnel_to_old_nodes, &["no-route 1 2 3"], "node 2 (h:2): no answer came in time");

    let only_a_follower = |facts: &mut Facts| {
        [1, 2].into_iter().for_each(|node| silence(facts, node, Silence::TimedOut));
        facts.view.reached = NODES.into();
    };
    check(only_a_follower, &["no-route 1 2"], "recorded addresses");

    for change in [tunnel_to_old_nodes, only_a_follower] {
        let mut facts = healthy();
        change(&mut facts);
        let text = Report::of(&facts).text();
        assert!(!text.contains("survivor") && !text.contains("disasters.md"), "{text}");
    }
}

#[test]
fn unreachable_node_gets_the_command_that_fits_its_cluster() {
    check(|facts| silence(facts, 3, Silence::Refused), &["node-unreachable 3"], "systemctl start");
    check(|facts| silence(facts, 3, Silence::TimedOut), &["node-unreachable 3"], "frozen");
    let playground = |facts: &mut Facts| {
        silence(facts, 3, Silence::Refused);
        (facts.target.playground, facts.target.flags) = (Some("/p".into()), " --data /p".into());
    };
    check(playground, &["node-unreachable 3"], "rowctl playground restart-node --node 3 --data /p");
}

#[test]
fn lost_majority_hides_its_symptoms() {
    let lose = |facts: &mut Facts| {
        [1, 2].into_iter().for_each(|node| silence(facts, node, Silence::Refused));
        both(facts, 3, isolate);
        metrics(facts, 3, "rowlock_last_backup_timestamp_seconds 0");
    };
    check(lose, &["majority-lost 1 2"], "rowctl backup create --from-survivor rescue");

    let in_folder = |facts: &mut Facts| {
        with_folder(facts);
        lose(facts);
    };
    check(in_folder, &["majority-lost 1 2"], "rowctl backup create --from-survivor --context shop");

    for (is_here, command) in
        [(true, "--from-survivor --context shop"), (false, "--from-survivor rescue --context shop")]
    {
        let mut facts = healthy();
        in_folder(&mut facts);
        facts.target.inventory.as_mut().unwrap().backup.location = "/backups".to_owned();
        facts.target.folder.has_backup_dir = is_here;

        let text = Report::of(&facts).text();
        assert!(text.contains(command), "{text}");
    }
}

#[test]
fn refusals_are_blamed_on_the_node_that_differs() {
    let refused = |reason: &'static str| {
        move |facts: &mut Facts| {
            for other in [1, 2] {
                refuse(facts, other, 3, reason);
                refuse(facts, 3, other, reason);
            }
            both(facts, 3, |node| node.status.replicas.iter_mut().for_each(wipe));
            both(facts, 3, |node| node.status.clock_checked = false);
        }
    };
    check(refused("node 3 came back without the data"), &["node-refused 3"], "node repair 3");
    check(refused("node 1 was started with --shards 2"), &["node-refused 3"], "--shards 2");
}

#[test]
fn alarms_are_grouped_by_kind_and_explain_lag() {
    check(|facts| all(facts, |it| raise(it, "disk-low", None)), &["disk-low 1 2 3"], "df -h");
    check(|facts| all(facts, |it| raise(it, "memory-low", None)), &["memory-low 1 2 3"], "top");
    for (kind, command) in [("disk-slow", "iostat"), ("starved", "vmstat"), ("new", "journalctl")] {
        let slow = |node: &mut Reading| {
            raise(node, kind, None);
            node.status.replicas[0].revision = 1;
        };
        check(|facts| both(facts, 3, slow), &[&format!("{kind} 3")], command);
    }
    let miss_a_round = |facts: &mut Facts| {
        raise(reading(&mut facts.earlier, 3), "starved", None);
        facts.later.0.insert(3, Err(Silence::TimedOut));
    };
    check(miss_a_round, &["starved 3"], "vmstat");
    let differ = |node: &mut Reading| raise(node, "replicas-differ", Some(0));
    check(|facts| all(facts, differ), &["replicas-differ 1 2 3"], "rowctl verify");
    let damage = |node: &mut Reading| {
        raise(node, "replica-damaged", Some(1));
        node.status.replicas[1].fault = "checksum mismatch".to_owned();
    };
    check(|facts| both(facts, 3, damage), &["replica-damaged 3"], "rowctl node repair 3");
    check(|facts| all(facts, damage), &["replica-damaged 1 2 3"], "Restart no node");
}

#[test]
fn halt_of_a_majority_is_told_from_that_of_one_replica() {
    let halt = |node: &mut Reading| {
        let replica = &mut node.status.replicas[0];
        (replica.role, replica.fault) = ("halted".into(), "group is halted at entry 10: no".into());
        replica.halted_index = Some(10);
    };
    check(|facts| all(facts, halt), &["shard-halted 1 2 3"], "rowctl log skip 0 10");
    check(|facts| both(facts, 3, halt), &["replica-halted 3"], "rowctl node repair 3");
    let applied_on_1 = |facts: &mut Facts, halted: &[u64]| {
        both(facts, 1, |it| it.status.replicas[0].applied_index = 10);
        halted.iter().for_each(|&node| both(facts, node, halt));
    };
    check(|it| applied_on_1(it, &[3]), &["replica-halted 3"], "rowctl shard rebuild 0");
    check(|it| applied_on_1(it, &[2, 3]), &["shard-halted 2 3"], "rowctl shard rebuild 0");
}

#[test]
fn shards_without_data_mean_a_restore_or_a_new_cluster() {
    let half = |node: &mut Reading| {
        node.status.replicas[0].revision = REVISIONS_SKIPPED + 5;
        wipe(&mut node.status.replicas[1]);
    };
    check(|facts| all(facts, half), &["restore-unfinished"], "rowctl backup restore");
    let new = |node: &mut Reading| node.status.replicas.iter_mut().for_each(wipe);
    check(|facts| all(facts, new), &["not-begun"], "--bootstrap");
    let with_script = |facts: &mut Facts| {
        all(facts, new);
        facts.target.folder.restore_script = Some("/shop/restore".to_owned());
    };
    check(with_script, &["not-begun"], "--restore --dir successor");
}

#[test]
fn empty_nodes_of_a_restored_folder_get_the_advice_of_that_folder() {
    let mut facts = healthy();
    with_folder(&mut facts);
    all(&mut facts, |node| node.status.replicas.iter_mut().for_each(wipe));
    facts.target.folder.is_for_restore = true;
    facts.target.folder.cluster_file = Some("/grown.toml".to_owned());

    let first_step = |facts: &Facts| {
        let report = Report::of(facts);
        assert!(!report.text().contains("--bootstrap"), "{report:?}");
        let finding = report.findings.iter().find(|it| it.kind == "not-begun").unwrap();
        finding.steps[0].run.clone()
    };
    assert!(first_step(&facts).starts_with("rowctl cluster init /grown.toml --restore"));

    facts.target.folder.restore_script = Some("/grown/restore".to_owned());
    assert_eq!(first_step(&facts), "/grown/restore");

    facts.target.folder.is_for_take_over = true;
    assert_eq!(first_step(&facts), "/grown/restore --take-over");
}

#[test]
fn keys_that_are_not_saved_yet_are_no_failure() {
    let saving = service_report("/a", 2, true, "")
        + "rowlock_backup_task_failing{location=\"/a\",task=\"newkeys\"} 0\n";
    let mut facts = healthy();
    metrics(&mut facts, 1, &saving);

    assert!(archive_reports::newest(&facts.later)["/a"].is_saving_keys);
    assert!(!Report::of(&facts).text().contains("fails at"));
}

#[test]
fn take_over_is_named_until_every_shard_has_begun() {
    let with_begun = |shards: usize| {
        move |facts: &mut Facts| {
            all(facts, |node| node.status.replicas[shards..].iter_mut().for_each(wipe));
            let take_over = v1::TakeOver { cluster: vec![7; 16].into(), location: "s3://b".into() };
            both(facts, 2, |node| node.status.take_over = Some(take_over.clone()));
        }
    };
    for shards in [0, 1] {
        check(with_begun(shards), &["take-over-unfinished"], "backup restore --take-over s3://b");
    }
    check(with_begun(2), &[], "healthy");
}

#[test]
fn leaders_together_on_only_some_nodes_is_advice() {
    let on_some = |facts: &mut Facts| facts.view.leaders_together = [1, 2].into();
    check(on_some, &["?leaders-together-differs 3"], "rowctl node config 3");
    check(|facts| facts.view.leaders_together = NODES.into(), &[], "healthy");
}

#[test]
fn drained_leaders_are_advice() {
    let drained = |facts: &mut Facts| facts.view.leaders_drained = [3].into();
    check(drained, &["?leaders-drained 3"], "rowctl node drain 3 --leaders-only --undo");
}

#[test]
fn partition_shows_as_no_leader_or_as_a_replica_that_is_cut_off() {
    check(|facts| all(facts, isolate), &["no-leader 1 2 3"], "rowctl node list");
    let cut = |facts: &mut Facts| {
        metrics(facts, 1, "rowlock_replicas_missing{shard=\"0\"} 1");
        both(facts, 3, |node| node.status.replicas[0].revision = 1);
    };
    check(cut, &["replica-cut-off 3"], "log of node 1");
}

#[test]
fn replica_lags_only_if_it_lacks_what_others_had_a_round_earlier() {
    let behind = |node: &mut Reading| node.status.replicas[0].revision = 60;
    check(|facts| both(facts, 3, behind), &["replica-lagging 3"], "up to 40 changes");
    // A slow leader answers last, and so with a later revision than its followers.
    check(|facts| reading(&mut facts.later, 1).status.replicas[0].revision = 900, &[], "healthy");
}

#[test]
fn clocks_are_checked_for_jumps_majorities_and_offsets() {
    let jump = |node: &mut Reading| {
        (node.status.clock_checked, node.status.clock_jump_us) = (false, 7_200_000_000);
    };
    check(|facts| all(facts, jump), &["clock-jumped 1 2 3"], "2 hours ahead");
    check(
        |it| both(it, 3, |it| it.status.clock_checked = false),
        &["clock-unchecked 3"],
        "rowctl clock",
    );
    check(
        |it| both(it, 3, |it| it.status.clock_offset_us = -900_000),
        &["?clock-offset 3"],
        "timedatectl",
    );
    let ahead = "rowlock_shard_clock_ahead_seconds{shard=\"1\"} 600";
    check(|facts| metrics(facts, 1, ahead), &["shard-clock-ahead"], "shard 1 is 10 minutes ahead");
}

#[test]
fn move_is_stuck_if_its_target_is_down_or_it_takes_too_long() {
    let plan = |facts: &mut Facts| facts.view.record.placements[1].nodes = vec![1, 2, 4];
    check(plan, &["?move-running 4"], "rowctl shard list --wait");
    let down = |facts: &mut Facts| {
        plan(facts);
        silence(facts, 4, Silence::Refused);
    };
    check(down, &["move-stuck 4"], "rowctl node join-token 4");
    let old = |facts: &mut Facts| {
        plan(facts);
        both(facts, 1, |node| node.record_age = Duration::from_secs(3 * 3600));
    };
    check(old, &["move-stuck 4"], "3 hours ago");
}

/// Gives the record a node for each letter, which is its zone. `-` is a node without a zone.
fn zones(facts: &mut Facts, zones: &str) {
    let node = |(node, zone): (u64, char)| v1::ClusterNode {
        node,
        zone: zone.to_string().replace('-', ""),
        ..Default::default()
    };
    facts.view.record.nodes = (1..).zip(zones.chars()).map(node).collect();
    facts.view.up = (1..=zones.len() as u64).collect();
    facts.view.record.placements.resize(4, v1::Placement { nodes: NODES.into() });
}

#[test]
fn majority_in_one_zone_is_a_fault_if_a_rebalance_mends_it() {
    check(|facts| zones(facts, "abc"), &[], "healthy");
    check(|facts| zones(facts, "----"), &[], "healthy");
    check(|facts| zones(facts, "aabc"), &["zone-majority"], "rowctl cluster rebalance");
    check(|facts| zones(facts, "aabc"), &["zone-majority"], "zone a has the majority of shards 0");
    check(|facts| zones(facts, "aabb"), &["?zone-majority"], "a: nodes 1, 2; b: nodes 3, 4");
    check(|facts| zones(facts, "ab-"), &["?no-zone 3"], "--zone NAME");
}

#[test]
fn fewer_shards_than_nodes_are_advice_unless_the_others_are_draining() {
    check(|facts| zones(facts, "-----"), &["?too-few-shards"], "at most 4 of the 5 nodes");
    let draining = |facts: &mut Facts| {
        zones(facts, "-----");
        facts.view.record.nodes[4].draining = true;
    };
    check(draining, &[], "healthy");
}

#[test]
fn full_queue_is_an_overload() {
    let overload = |facts: &mut Facts| {
        for (round, count) in [(&mut facts.earlier, 1), (&mut facts.later, 2)] {
            let text =
                format!("rowlock_commands_total{{shard=\"1\",outcome=\"overloaded\"}} {count}");
            let node = reading(round, 2);
            (node.metrics, node.sampled) = (Metrics::parse(&text), Duration::from_secs(count));
        }
    };
    check(overload, &["overloaded 2"], "rowctl top");
}

#[test]
fn certificate_is_advice_for_a_month_and_a_fault_for_three_days() {
    let expires = |which: &'static str, days: u32| {
        move |facts: &mut Facts| {
            let name = "rowlock_certificate_expiration_timestamp_seconds";
            metrics(
                facts,
                2,
                &format!("{name}{{certificate=\"{which}\"}} {}", NOW_S + days * DAY_S),
            );
        }
    };
    check(expires("own", 31), &[], "healthy");
    check(expires("own", 29), &["?certificate-expiring 2"], "rowctl cert renew node 2");
    check(expires("own", 2), &["certificate-expiring 2"], "expires in 2 days");
    check(expires("ca", 2), &["certificate-expiring"], "rowctl cert create-ca");
    let in_folder = |facts: &mut Facts| {
        with_folder(facts);
        facts.target.folder.cluster_file = Some("/shop.toml".to_owned());
        expires("ca", 2)(facts);
    };
    check(in_folder, &["certificate-expiring"], "rowctl cluster init NEW-CLUSTER-FILE --restore");
    let own = |facts: &mut Facts| {
        let expiry = Expiry { own_unix_s: (NOW_S - 5 * DAY_S).into(), ca_unix_s: u64::MAX };
        facts.target.certificate = Some(("operator ann".to_owned(), expiry));
        NODES.into_iter().for_each(|node| silence(facts, node, Silence::Other("alert".into())));
    };
    check(own, &["certificate-expiring"], "rowctl cert renew operator ann");
}

#[test]
fn unfinished_upgrades_are_advice() {
    let unfinalized = |node: &mut Reading| node.status.replicas[1].cluster_version = 4;
    check(|facts| all(facts, unfinalized), &["?upgrade-not-finalized"], "rowctl upgrade finalize");
    let mixed = |facts: &mut Facts| {
        all(facts, unfinalized);
        both(facts, 3, |it| {
            (it.status.version, it.status.cluster_version_max) = ("0.3.0".into(), 4)
        });
    };
    check(mixed, &["?mixed-versions"], "0.3.0 on node 3; 0.4.0 on nodes 1, 2");
}

#[test]
fn cluster_below_the_minimum_version_is_a_fault_until_its_raise_is_complete() {
    const CURE: &str = "rowctl upgrade finalize --minimum";
    let below = |node: &mut Reading| node.status.replicas[1].cluster_version = 3;
    check(|facts| all(facts, below), &["below-minimum-version"], CURE);

    let lag = |seconds: u32| {
        format!("rowlock_consumer_lag_seconds{{consumer=\"upgrade.desk-ends\"}} {seconds}")
    };
    check(|facts| metrics(facts, 1, &lag(2)), &[], "healthy");
    check(|facts| metrics(facts, 1, &lag(400)), &["desk-ends-not-copied"], CURE);
}

#[test]
fn archive_is_judged_by_its_newest_report() {
    let report = |age_s: u32, broken: u8| {
        format!(
            "rowlock_log_archive_covered_timestamp_seconds{{location=\"/a\"}} {}\n\
             rowlock_log_archive_broken{{location=\"/a\"}} {broken}",
            NOW_S - age_s
        )
    };
    check(|facts| metrics(facts, 1, &report(600, 0)), &["archive-lagging"], "backup archive /a");
    check(|facts| metrics(facts, 1, &report(1, 1)), &["archive-broken"], "backup create");
    let mended = |facts: &mut Facts| {
        metrics(facts, 1, &report(600, 1));
        metrics(facts, 2, &report(1, 0));
    };
    check(mended, &[], "healthy");
}

/// Gives node 1 a report on `/a` from `age_s` ago.
fn archived(facts: &mut Facts, age_s: u32, restorable_s: u32, failing: &str) {
    let text = format!(
        "rowlock_log_archive_covered_timestamp_seconds{{location=\"/a\"}} {}\n\
         rowlock_backup_restorable_timestamp_seconds{{location=\"/a\"}} {restorable_s}\n\
         rowlock_log_archive_broken{{location=\"/a\"}} {}\n\
         rowlock_backup_task_failing{{location=\"/a\",task=\"{failing}\"}} {}",
        NOW_S - age_s,
        u8::from(restorable_s < NOW_S - age_s),
        u8::from(!failing.is_empty())
    );
    metrics(facts, 1, &text);
}

#[test]
fn loss_of_a_restore_is_always_named() {
    check(|it| archived(it, 2, NOW_S - 2, ""), &[], "/a would lose at most the last 3 seconds");
    check(|it| archived(it, NOW_S, NOW_S - 2, ""), &[], "the last 3 seconds");
    check(|it| archived(it, 600, NOW_S - 600, ""), &["archive-lagging"], "the last 10 minutes");
    check(|it| archived(it, 2, NOW_S - 7_200, ""), &["archive-broken"], "the last 2 hours");
    check(
        |it| archived(it, 2, 0, "backup"),
        &["archive-broken", "backup-task-failing"],
        "lose everything",
    );
    check(|it| archived(it, 0, NOW_S, "prune"), &["?backup-task-failing"], "fails at: prune");
    let backup = format!("rowlock_last_backup_timestamp_seconds {}", NOW_S - DAY_S);
    check(|it| metrics(it, 1, &backup), &["?no-log-archive"], "lose the 24 hours");
}

/// Returns the metrics of a backup service's report on `location` from `age_s` ago.
fn service_report(location: &str, age_s: u32, has_backup: bool, failing: &str) -> String {
    let covered = NOW_S - age_s;
    format!(
        "rowlock_log_archive_covered_timestamp_seconds{{location=\"{location}\"}} {covered}\n\
         rowlock_backup_restorable_timestamp_seconds{{location=\"{location}\"}} {}\n\
         rowlock_log_archive_broken{{location=\"{location}\"}} {}\n\
         rowlock_backup_task_failing{{location=\"{location}\",task=\"backup\"}} 0\n\
         rowlock_backup_task_failing{{location=\"{location}\",task=\"{failing}\"}} {}\n",
        if has_backup { covered } else { 0 },
        u8::from(!has_backup),
        u8::from(!failing.is_empty())
    )
}

#[test]
fn first_backup_is_awaited_and_new_keys_and_unrelated_histories_are_faults() {
    let first = service_report("/a", 2, false, "keys") + "rowlock_last_backup_timestamp_seconds 0";
    check(|it| metrics(it, 1, &first), &["?first-backup"], "rowctl backup wait /a");

    let new_key = service_report("/a", 2, true, "recipients");
    check(|it| metrics(it, 1, &new_key), &["backup-key-changed"], "needs the earlier secret key");

    let unrelated = service_report("/a", 2, true, "history");
    check(|it| metrics(it, 1, &unrelated), &["backup-history-contested"], "rowctl backup list /a");

    let lost = service_report("/a", 2, true, "continuity");
    check(|it| metrics(it, 1, &lost), &["archived-writes-lost"], "rowctl backup list /a");
}

#[test]
fn earlier_location_is_no_fault_once_the_new_one_has_a_backup() {
    let about_archives = |has_backup: bool| {
        let mut facts = healthy();
        let inventory = facts.target.inventory.get_or_insert_default();
        inventory.backup.location = "/b".to_owned();
        inventory.backup_locations = ["/a", "/b"].map(str::to_owned).into();
        let old = service_report("/a", 600, true, "");
        metrics(&mut facts, 1, &(old + &service_report("/b", 2, has_backup, "")));

        let mut findings = Report::of(&facts).findings;
        findings.retain(|it| it.kind.starts_with("archive"));
        findings
    };

    let before: Vec<_> = about_archives(false).into_iter().map(|it| it.kind).collect();
    assert_eq!(before, ["archive-lagging", "archive-broken"]);

    let after = about_archives(true);
    assert_eq!((after.len(), after[0].severity), (1, Severity::Advice));
    assert_eq!(after[0].steps[0].run, "rowctl backup archive /a --forget");
}

#[test]
fn location_that_was_read_overrules_a_report_except_for_idle_time() {
    let read = |idle_ms_max, is_broken| {
        move |facts: &mut Facts| {
            archived(facts, 2, NOW_S - 2, "");
            let (location, until_ms) = ("/a".to_owned(), u64::from(NOW_S - 600) * 1_000);
            let seen =
                Restorable { location, until_ms, idle_ms_max, is_broken, ..Default::default() };
            facts.restorable = Some(Ok(seen));
        }
    };
    check(read(0, true), &["archive-broken"], "the last 10 minutes");
    check(read(0, false), &["archive-lagging"], "the last 10 minutes");
    check(read(1_800_000, false), &[], "the last 3 seconds");
    check(
        |it| it.restorable = Some(Err("denied".into())),
        &["backup-location-unreadable"],
        "denied",
    );
}

#[test]
fn advice_follows_faults_and_fails_nothing() {
    let text = "rowlock_last_backup_timestamp_seconds 0\nrowlock_task_panics_total{task=\"peer\"} 1\n\
                rowlock_consumer_lag_seconds{consumer=\"letters\"} 400\n";
    let advice = ["?task-panicked 1", "?consumer-behind", "?no-recent-backup"];
    check(|facts| metrics(facts, 1, text), &advice, "rowctl backup create backup-2027-01-15");
    let worse = |facts: &mut Facts| {
        metrics(facts, 1, text);
        metrics(facts, 2, "rowlock_open_files 900\nrowlock_open_files_max 1024");
    };
    check(worse, &[&["open-files 2"], &advice[..]].concat(), "900 of 1024");
}
