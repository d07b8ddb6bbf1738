//! Drains of leaders, compactions, look-ups, and questions at a terminal.

use std::process::Command;
use std::time::Duration;

use rowlock_client::key;
use rowlock_client::types::UserId;
use rowlock_testing::{Output, Process, run};

use crate::support::playground::Playground;
use crate::support::sale::{Sale, make_events};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_without_leaders_is_compacted_while_sales_go_on() {
    let cluster = Playground::start("--apis 0 --shards 3");
    let sale = Sale::start(cluster.client().await, 3, Duration::from_millis(20)).await;
    cluster.json("node drain 2 --leaders-only");
    cluster.run("shard transfer-leader 0 --to 2").exits(1).notes("--leaders-only --undo");
    cluster.json("cluster rebalance");
    assert!(cluster.json("node compact 2")["bytes_after"].as_u64() > Some(0));
    let node = cluster.json("node list")[1].take();
    assert!(
        node["leads"] == 0 && node["replicas"] == 3 && node["leaders_drained"] == true,
        "{node}"
    );
    cluster.json("node drain 2 --leaders-only --undo");
    assert_eq!(cluster.json("node list")[1]["leaders_drained"], false);
    assert_eq!(cluster.json("node config 2")["shards"], "3");
    cluster.run("node compact 9").exits(2).notes("no node 9");
    sale.finish().await;
    cluster.json("verify");
}

#[tokio::test]
async fn booking_is_found_by_its_id_its_reference_or_a_ticket() {
    let cluster = Playground::start("--nodes 1 --apis 0 --shards 1");
    let client = cluster.client().await;
    let event = make_events(&client, 1, 100).await[0];
    let held = client.hold(event, &[3, 4], UserId(7), key::request_key()).await.unwrap().value;
    let shown = cluster.json(&format!("booking show {}", held.id));
    assert!(shown["state"] == "held" && shown["total_minor"] == held.total, "{shown}");
    assert_eq!(shown["places"].as_array().unwrap().len(), 2);
    let mut ticket = held.id.ticket(1);
    for name in [held.id.reference().to_string(), ticket.to_string()] {
        assert_eq!(cluster.json(&format!("booking show {name}")), shown);
    }
    assert_eq!(cluster.json(&format!("booking list {event} --held"))[0]["id"], shown["id"]);
    ticket.0 ^= 1;
    for name in [ticket.to_string().as_str(), "BKG-7F3K9Q2M4XTA"] {
        cluster.run(&format!("booking show {name}")).exits(1).notes("no such booking");
    }
    cluster.run(&format!("booking show {event}")).exits(2).notes("expected a booking's id");
}

/// Runs a command on a pseudo-terminal, and types `keys` at its question.
fn answer(cluster: &Playground, line: &str, keys: &str) -> Output {
    let rowctl = cluster.command(line);
    let spawn = "import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))";
    let mut command = Command::new("python3");
    command.args(["-c", spawn]).arg(rowctl.get_program()).args(rowctl.get_args());
    let mut terminal = Process::start(command.current_dir(&cluster.dir));
    terminal.ready(|it| it.stdout.contains("[y/N]"));
    terminal.write(keys);
    terminal.finish()
}

#[test]
fn destructive_commands_ask_at_a_terminal_and_need_yes_in_a_script() {
    let cluster = Playground::start("--nodes 1 --apis 0 --shards 1");
    for _ in 0..4 {
        cluster.json("backup create --add backups");
    }
    let count = || {
        let mut list = cluster.command("backup list --output json");
        let listed = run(list.env("ROWLOCK_BACKUP_LOCATION", "backups")).json();
        listed["backups"].as_array().unwrap().len()
    };
    let prune = |last: u32| format!("backup prune backups --keep-last {last}");
    answer(&cluster, &prune(1), "\n").exits(1).says("cancelled");
    answer(&cluster, "node remove 1", "n\n").exits(1).says("cancelled");
    answer(&cluster, "backup seal backups --no-standby", "\u{3}").exits(1);
    answer(&cluster, "feed unregister any", "n\n").exits(1).says("cancelled");

    cluster.json("backup archive backups --once");
    for line in [
        "backup archive backups --forget",
        "backup prune backups --keep-last 1",
        "backup seal backups --no-standby",
        "backup seal backups --undo --discard bbbb",
        "cert revoke node 1",
        "feed unregister any",
        "log skip 0 1",
        "node remove 1",
        "node replace 1",
    ] {
        cluster.run(line).exits(1).notes("warning: ").notes("add --yes");
    }

    cluster.json("status");
    assert_eq!(count(), 4);
    answer(&cluster, &prune(3), "y\n").exits(0);
    cluster.run(&prune(2)).exits(1).notes("warning: this deletes 1 of 3 backups");
    // Nothing would be deleted.
    cluster.run(&prune(3)).exits(0);
    assert_eq!(cluster.run(&(prune(1) + " --yes")).exits(0).stderr, "");
    assert_eq!(count(), 1);
}
