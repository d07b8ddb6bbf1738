//! Tests of `admin/src/diagnosis/commands.rs`: every advised command works as printed, however the cluster was set up.

use clap::Parser as _;
use rowlock_cluster::cmd::Cli;
use rowlock_cluster_admin::diagnosis::facts::{Facts, Silence};
use rowlock_cluster_admin::diagnosis::findings::{Report, StepKind};
use rowlock_cluster_admin::diagnosis::target::{Target, free_successor_dir};
use rowlock_cluster_base::context::inventory::{
    ApiServer, Backup, BackupService, Inventory, Machine, Node,
};
use rowlock_cluster_base::context::state::{ApiProcess, NodeProcess, Running};
use rowlock_proto::v1;
use serde_json::json;

use crate::diagnosis::findings::{both, check, healthy, metrics, raise, silence};

/// The flags that findings give `rowctl cluster apply`. Each takes a value.
const APPLY_FLAGS: [&str; 4] = ["--context", "--restart", "--replace", "--package"];

/// Gives the cluster a folder whose machines `a` to `d` run the nodes 1 to 4, and nothing else.
pub(crate) fn with_folder(facts: &mut Facts) {
    let machine = |(id, name): (u64, &str)| Machine {
        name: name.to_owned(),
        address: format!("10.0.0.{id}"),
        ssh: Some(format!("ann@10.0.0.{id}")),
        data_dir: format!("/srv/{name}"),
        node: Some(Node { id, unit: format!("rowlock-node-{name}.service"), ..Node::default() }),
        ..Machine::default()
    };
    let inventory = Inventory {
        machines: (1..).zip(["a", "b", "c", "d"]).map(machine).collect(),
        backup: Backup { location: "s3://backups/my shop/".to_owned(), ..Backup::default() },
        ..Inventory::default()
    };

    facts.target = Target {
        flags: " --context shop".to_owned(),
        ca_dir: Some("/shop/certs".to_owned()),
        inventory: Some(inventory),
        ..std::mem::take(&mut facts.target)
    };
    (facts.target.playground, facts.target.processes) = (None, None);
    facts.target.folder.backup_key = Some("/shop/backup.key".to_owned());
    facts.target.folder.backup_recipient = Some("/shop/backup.key.pub".to_owned());
}

pub(crate) fn machines(facts: &mut Facts) -> &mut [Machine] {
    &mut facts.target.inventory.as_mut().unwrap().machines
}

/// Adds an API server to the machines `a` and `b`.
pub(crate) fn expect_api_servers(facts: &mut Facts) {
    for machine in &mut machines(facts)[..2] {
        machine.api = Some(ApiServer {
            url: format!("http://{}:8080", machine.address),
            unit: format!("rowlock-api-{}.service", machine.name),
            ..ApiServer::default()
        });
    }
}

/// Adds the backup service to machine `c`.
pub(crate) fn expect_backup_service(facts: &mut Facts) {
    let unit = "rowlock-backup-run-c.service".to_owned();
    machines(facts)[2].backup = Some(BackupService { unit });
}

/// Makes the cluster a playground with one API server.
pub(crate) fn as_playground(facts: &mut Facts) {
    let plan = json!({"cluster": "", "nodes": 3, "shards": 2, "replicas": 3, "grpc_port": 7001});
    let node = |id: u32| NodeProcess { id: id.into(), pid: 100 + id, grpc: String::new() };
    let running = Running {
        nodes: (1..=3).map(node).collect(),
        apis: vec![ApiProcess { pid: 200, http: "127.0.0.1:8080".to_owned() }],
        ..Running::default()
    };

    facts.target = Target {
        playground: Some("'/my files'".to_owned()),
        processes: Some((serde_json::from_value(plan).unwrap(), running)),
        flags: " --data '/my files'".to_owned(),
        certificate: facts.target.certificate.take(),
        ..Target::default()
    };
}

/// Splits a line into its commands and their words, as a shell does. The target of a redirection is left out.
fn split(line: &str) -> Vec<Vec<String>> {
    let line = line.split_once(" > ").map_or(line, |(command, _)| command);
    let (mut commands, mut words, mut word) = (Vec::new(), Vec::new(), String::new());
    let (mut is_quoted, mut is_escaped) = (false, false);
    for character in line.chars().chain([';']) {
        match character {
            _ if std::mem::take(&mut is_escaped) => word.push(character),
            '\'' => is_quoted = !is_quoted,
            _ if is_quoted => word.push(character),
            '\\' => is_escaped = true,
            ' ' | ';' | '&' | '|' => {
                words.extend(Some(std::mem::take(&mut word)).filter(|word| !word.is_empty()));
                if character != ' ' && !words.is_empty() {
                    commands.push(std::mem::take(&mut words));
                }
            }
            _ => word.push(character),
        }
    }

    assert!(!is_quoted, "{line}");
    commands
}

/// Parses each call of rowctl in a line, also those behind `ssh` and `sudo`.
fn parse(line: &str) {
    // Only the operator knows this value.
    for words in split(&line.replace(" TIME", " 2026-12-21T20:15:00Z")) {
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        match words.strip_prefix(&["sudo"]).unwrap_or(&words) {
            ["ssh", rest @ ..] => {
                let script = rest.iter().copied().skip_while(|it| it.starts_with('-')).skip(1);
                parse(&script.collect::<Vec<_>>().join(" "));
            }
            ["rowctl", "cluster", "apply", flags @ ..] => {
                let is_known = |pair: &[&str]| pair.len() == 2 && APPLY_FLAGS.contains(&pair[0]);
                assert!(flags.chunks(2).all(is_known), "add the flag to APPLY_FLAGS: {line}");
            }
            call @ ["rowctl", ..] => {
                let parsed = Cli::try_parse_from(call);
                assert!(parsed.is_ok(), "{line}: {parsed:?}");
            }
            _ => {}
        }
    }
}

#[test]
fn apply_takes_the_flags_that_findings_give_it() {
    Cli::try_parse_from(["rowctl", "cluster", "apply"]).unwrap();
    for flag in APPLY_FLAGS {
        Cli::try_parse_from(["rowctl", "cluster", "apply", flag, "a"]).unwrap();
    }
}

/// Checks the commands that these facts lead to: as they are, in a playground, and in a cluster with a folder.
pub(crate) fn check_commands(facts: &Facts) {
    let (mut playground, mut installed) = (facts.clone(), facts.clone());
    as_playground(&mut playground);
    with_folder(&mut installed);
    expect_api_servers(&mut installed);
    expect_backup_service(&mut installed);

    for finding in
        [facts, &playground, &installed].into_iter().flat_map(|it| Report::of(it).findings)
    {
        finding.steps.iter().for_each(|step| parse(&step.run));
    }

    // Findings about archives may name locations that no machine of the folder writes to.
    let mut findings = Report::of(&installed).findings;
    findings.retain(|finding| !finding.manual.contains("backups.md"));
    for step in findings.iter().flat_map(|finding| &finding.steps) {
        assert!(!step.run.contains("LOCATION"), "{}", step.run);
        for words in split(&step.run) {
            let names_cluster = words.iter().any(|word| word == "--context" || word == "--certs");
            // A folder's script names its own cluster.
            let is_local = ["ssh", "mkdir", "tar", "/shop/restore"].contains(&words[0].as_str());
            let is_for_new_cluster = step.run.starts_with("rowctl cluster init ");
            assert!(
                is_local || is_for_new_cluster || (words[0] == "rowctl" && names_cluster),
                "{}",
                step.run
            );
        }
    }
}

/// Returns the commands of one kind that the first finding has.
pub(crate) fn first_steps(change: impl FnOnce(&mut Facts), kind: StepKind) -> Vec<String> {
    let mut facts = healthy();
    change(&mut facts);
    check_commands(&facts);

    let steps = Report::of(&facts).findings.remove(0).steps.into_iter();
    steps.filter(|step| step.kind == kind).map(|step| step.run).collect()
}

fn silent_node(set_up: fn(&mut Facts), why: Silence) -> impl FnOnce(&mut Facts) {
    move |facts| {
        set_up(facts);
        silence(facts, 3, why);
    }
}

#[test]
fn silent_node_is_cured_by_the_command_that_fits_its_cluster() {
    let cures = |set_up: fn(&mut Facts), why| first_steps(silent_node(set_up, why), StepKind::Cure);

    assert_eq!(cures(with_folder, Silence::Refused), ["rowctl cluster apply --context shop"]);
    for why in [Silence::TimedOut, Silence::Other("its certificate has expired".to_owned())] {
        assert_eq!(cures(with_folder, why), ["rowctl cluster apply --restart c --context shop"]);
    }
    assert_eq!(cures(as_playground, Silence::TimedOut), ["kill -CONT 103"]);
    assert_eq!(
        cures(|_| (), Silence::Refused),
        ["ssh -t h 'sudo systemctl reset-failed rowlock-node; sudo systemctl start rowlock-node'"]
    );
}

#[test]
fn log_is_read_on_the_machine_with_its_own_unit() {
    let looks =
        |set_up: fn(&mut Facts)| first_steps(silent_node(set_up, Silence::Refused), StepKind::Look);
    let journal = "journalctl -u rowlock-node-c.service -n 30 --no-pager";
    assert_eq!(looks(with_folder), [format!("ssh -t ann@10.0.0.3 sudo {journal}")]);

    let as_root = |facts: &mut Facts| {
        with_folder(facts);
        machines(facts)[2].ssh = Some("root@c".to_owned());
    };
    assert_eq!(looks(as_root), [format!("ssh -t root@c {journal}")]);

    let here = |facts: &mut Facts| {
        with_folder(facts);
        machines(facts)[2].ssh = None;
    };
    assert_eq!(looks(here), [format!("sudo {journal}")]);
}

#[test]
fn odd_address_stays_text() {
    let odd = |facts: &mut Facts| {
        facts.map.nodes[2].addr = "-x; y:1".to_owned();
        silence(facts, 3, Silence::Refused);
    };
    let log = first_steps(odd, StepKind::Look).remove(0);
    assert_eq!(split(&log)[0][..4], ["ssh", "-t", "--", "-x; y"]);
}

#[test]
fn one_apply_starts_all_nodes_of_a_silent_cluster() {
    let silent = |facts: &mut Facts| {
        *facts = Facts { silent: vec![("h:1".to_owned(), Silence::Refused)], ..Facts::default() };
        facts.lacks_announcements = true;
        with_folder(facts);
    };
    assert_eq!(first_steps(silent, StepKind::Cure), ["rowctl cluster apply --context shop"]);
    check(silent, &["no-answer"], "--node-data /srv/a/node rescue");
}

#[test]
fn seal_and_successor_are_named_with_their_location() {
    let sealed = |facts: &mut Facts| {
        with_folder(facts);
        both(facts, 1, |node| raise(node, "sealed", None));
    };
    check(sealed, &["sealed 1"], "backup seal --undo 's3://backups/my shop/' --context shop");
    check(sealed, &["sealed 1"], "--recipient /shop/backup.key.pub");

    let superseded = |facts: &mut Facts| {
        both(facts, 1, |node| {
            raise(node, "superseded", None);
            node.status.successor = "0b0b".to_owned();
            node.status.successor_location = "s3://b".to_owned();
        });
    };
    check(superseded, &["superseded 1"], "rowctl backup abandon s3://b 0b0b");
}

#[test]
fn closed_store_is_copied_here_before_it_is_saved() {
    let suspend = |suspension: v1::Suspension| {
        move |facts: &mut Facts| {
            with_folder(facts);
            both(facts, 3, |node| node.status.suspension = Some(suspension.clone()));
        }
    };
    let in_doubt = v1::Suspension { data_dir: "/srv/it's/node".to_owned(), ..Default::default() };

    let kept_in_folder = |facts: &mut Facts| {
        with_folder(facts);
        both(facts, 3, |node| node.status.kept_stores = vec!["/srv/it's/node".into()]);
    };
    let steps = first_steps(kept_in_folder, StepKind::Decision);
    let fetch = split(&steps[0]);
    assert_eq!(split(&fetch[1][2]), [["sudo", "tar", "-C", "/srv/it's/node", "-cf", "-", "."]]);
    assert!(steps[1].contains("--node-data node-3-node "), "{steps:?}");

    let repairable = v1::Suspension { can_be_repaired: true, ..in_doubt.clone() };
    let cures = first_steps(suspend(repairable), StepKind::Cure);
    assert_eq!(cures, ["rowctl node repair 3 --context shop"]);

    let unusable = v1::Suspension { is_unusable: true, ..in_doubt.clone() };
    check(suspend(unusable), &["store-in-doubt 3"], "--identity /shop/backup.key");
    check(suspend(in_doubt), &["store-in-doubt 3"], "rowctl node accept-loss 3");

    let kept = |facts: &mut Facts| both(facts, 3, |it| it.status.kept_stores = vec!["/k".into()]);
    check(kept, &["?store-kept 3"], "ssh h sudo tar -C /k -cf - . | tar -C node-3-k -xf -");

    // Each kept store needs a backup of its own.
    let second = |facts: &mut Facts| {
        both(facts, 3, |it| it.status.kept_stores = vec!["/node/store.kept-2".into()]);
    };
    check(second, &["?store-kept 3"], " rescue-3-kept-2 ");
}

/// Suspends a node whose history differs from that of node 1.
fn fork(facts: &mut Facts, node: u64, is_old_copy: bool, can_be_repaired: bool) {
    let fork = Some(v1::Fork { other_node: 1, is_old_copy, ..Default::default() });
    let suspension = v1::Suspension { fork, can_be_repaired, ..Default::default() };
    both(facts, node, |it| it.status.suspension = Some(suspension.clone()));
}

#[test]
fn p3_forked_majority_of_old_copies_leads_to_the_history_of_the_sound_node() {
    let old_copies = |facts: &mut Facts| {
        fork(facts, 2, true, false);
        fork(facts, 3, true, false);
    };
    check(old_copies, &["history-forked 2 3"], "old copy of its data: nodes 2, 3");

    let steps = first_steps(old_copies, StepKind::Decision);
    let first = |text: &str| steps.iter().position(|step| step.contains(text));
    let restore = first("backup restore").unwrap();
    assert!(steps[restore].contains("restore rescue-1 "), "{steps:?}");
    for node in 1..=3 {
        let save = first(&format!("--prefer-node {node} rescue-{node}")).unwrap();
        assert!(save < restore, "{steps:?}");
    }
    assert_eq!((first("--discard-fork"), first("accept-loss")), (None, None));
}

#[test]
fn p3_forked_minority_is_discarded_only_as_a_choice_after_both_histories_are_saved() {
    let steps = first_steps(|facts| fork(facts, 3, false, true), StepKind::Decision);
    let first = |text: &str| steps.iter().position(|step| step.contains(text)).unwrap();

    let saved = first("--prefer-node 1 rescue-1").max(first("--prefer-node 3 rescue-3"));
    assert!(saved < first("restore rescue-3 "), "{steps:?}");
    assert!(saved < first("node repair 3 --discard-fork"), "{steps:?}");
}

#[test]
fn p3_node_in_doubt_beside_a_fork_waits_for_the_choice_of_a_history() {
    let suspend = |facts: &mut Facts| {
        fork(facts, 3, false, false);
        both(facts, 2, |it| it.status.suspension = Some(v1::Suspension::default()));
    };
    check(suspend, &["history-forked 3", "store-in-doubt 2"], "Only if you have saved");
}

#[test]
fn lost_sales_and_outdated_servers_have_valid_commands() {
    let text = "rowlock_lost_sales 2\nrowlock_consumer_lag{consumer=\"restore-1-2\"} 1";
    let found = ["lost-sales", "?restore-not-reconciled"];
    check(|facts| metrics(facts, 1, text), &found, "rowctl lost-sale refund --all");

    let earlier = v1::EarlierApiServer { address: "10.0.0.2".to_owned(), pid: 7 };
    let outdated = |facts: &mut Facts| {
        both(facts, 1, |node| node.status.earlier_api_servers = vec![earlier.clone()]);
    };
    check(outdated, &["api-server-outdated"], "ssh -t 10.0.0.2 sudo systemctl stop rowlock-api");
}

#[test]
fn rehearsal_says_so_and_advises_neither_refunds_nor_backups() {
    let mut facts = healthy();
    with_folder(&mut facts);
    metrics(&mut facts, 1, "rowlock_lost_sales 2\nrowlock_last_backup_timestamp_seconds 0");
    assert_eq!(Report::of(&facts).findings.len(), 2);

    facts.target.inventory.as_mut().unwrap().is_rehearsal = true;
    let report = Report::of(&facts);
    assert!(report.findings.is_empty() && report.rehearsal, "{report:?}");
    assert!(report.text().contains("is a rehearsal"));
}

#[test]
fn node_of_the_helm_chart_is_reached_with_kubectl() {
    fn in_chart(facts: &mut Facts) {
        for entry in &mut facts.map.nodes {
            entry.addr =
                format!("rowlock-node-{}.rowlock-node.shop.svc.cluster.local:6800", entry.node);
        }
    }
    let steps = |why, kind| first_steps(silent_node(in_chart, why), kind);
    let kubectl = |arguments: &str| format!("kubectl --namespace shop {arguments}");

    assert_eq!(steps(Silence::TimedOut, StepKind::Cure), [kubectl("delete pod/rowlock-node-3")]);
    assert_eq!(
        steps(Silence::Refused, StepKind::Look),
        [kubectl("logs pod/rowlock-node-3 --tail 30")]
    );
    assert_eq!(
        steps(Silence::Refused, StepKind::Cure),
        [kubectl("wait pod/rowlock-node-3 --for condition=Ready --timeout 5m")]
    );
}

#[test]
fn replaced_sealed_or_abandoned_cluster_is_never_advised_to_start() {
    type Change = fn(&mut Facts);
    let changes: [(&str, Change); 5] = [
        ("superseded", |facts| both(facts, 1, |node| raise(node, "superseded", None))),
        ("sealed", |facts| both(facts, 1, |node| raise(node, "sealed", None))),
        ("superseded", |facts| facts.succession.successor = Some("0b0b".to_owned())),
        ("sealed", |facts| facts.succession.is_sealed = true),
        ("abandoned", |facts| facts.succession.abandoned_as = Some("0a0a".to_owned())),
    ];
    for (kind, change) in changes {
        let mut facts = healthy();
        with_folder(&mut facts);
        change(&mut facts);
        silence(&mut facts, 3, Silence::Refused);

        let text = Report::of(&facts).text();
        assert!(text.contains(&format!("{kind}: ")) && !text.contains("cluster apply"), "{text}");
    }

    let mut stopped =
        Facts { silent: vec![("h:1".to_owned(), Silence::Refused)], ..Facts::default() };
    with_folder(&mut stopped);
    assert!(Report::of(&stopped).needs_succession());

    stopped.succession.successor = Some("0b0b".to_owned());
    let text = Report::of(&stopped).text();
    assert!(text.contains("shop/' 0b0b") && !text.contains("cluster apply"), "{text}");
}

#[test]
fn alarm_of_an_abandoned_successor_withholds_no_cure() {
    let mut facts = healthy();
    with_folder(&mut facts);
    both(&mut facts, 1, |node| {
        raise(node, "superseded", None);
        node.status.successor = "0b0b".to_owned();
    });
    silence(&mut facts, 3, Silence::Refused);
    assert!(Report::of(&facts).needs_succession());

    facts.succession.abandoned.insert("0b0b".to_owned());
    let text = Report::of(&facts).text();
    assert!(text.contains("cluster apply") && text.contains("archive --once"), "{text}");
    assert!(!text.contains("Start nothing") && !text.contains("systemctl disable"), "{text}");

    facts.succession.successor = Some("0c0c".to_owned());
    let text = Report::of(&facts).text();
    assert!(text.contains("shop/' 0c0c") && !text.contains("cluster apply"), "{text}");
}

#[test]
fn folder_of_a_successor_gets_a_free_name() {
    let dir = tempfile::tempdir().unwrap();
    for name in ["successor", "successor-2", "successor-3"] {
        assert_eq!(free_successor_dir(dir.path()).as_deref(), Some(name));
        std::fs::create_dir(dir.path().join(name)).unwrap();
    }
}
