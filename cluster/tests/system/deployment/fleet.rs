//! Real API servers share the leases of their consumers, and take over those of a server that is killed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use nix::sys::signal::kill;
use nix::unistd::Pid;
use rowlock_client::Client;
use rowlock_client::types::ShardId;
use rowlock_testing::{Deadline, Process, Signal, ports, slices, until};

use crate::support::playground::Playground;
use crate::support::shop::text;
use crate::support::{beside, is_ready, scrape};

const SHARDS: u32 = 4;
const CONSUMERS: [&str; 3] = ["letters", "user-lists", "webhooks"];
/// It has one lease, in the first shard.
const RETRIES: &str = "webhook-retries";

/// The process that holds each lease, by consumer and shard.
#[derive(Debug)]
struct Holders(BTreeMap<(String, u32), Pid>);

impl Holders {
    fn of(&self, consumer: &str) -> BTreeSet<Pid> {
        self.0.iter().filter(|((name, _), _)| name == consumer).map(|(_, pid)| *pid).collect()
    }

    fn all(&self) -> BTreeSet<Pid> {
        self.0.values().copied().collect()
    }

    /// Returns true if the leases of each consumer are spread over this number of servers.
    fn are_shared_by(&self, servers: usize) -> bool {
        CONSUMERS.iter().all(|consumer| self.of(consumer).len() == servers)
    }
}

/// A playground's node, and API servers that the test starts itself.
struct Fleet {
    servers: Vec<(Process, u16)>,
    client: Client,
    cluster: Playground,
}

impl Fleet {
    async fn new(flags: &str) -> Self {
        let cluster = Playground::start(&format!("--nodes 1 --shards {SHARDS} --apis 0 {flags}"));
        Self { servers: Vec::new(), client: cluster.client().await, cluster }
    }

    async fn start(&mut self, program: &Path, count: usize) {
        let (state, data) = (self.cluster.state(), &self.cluster.data);
        for _ in 0..count {
            let port = ports::reserve(1);
            let mut command = Command::new(program);
            command.arg(format!("--listen=127.0.0.1:{port}"));
            command.arg(format!("--cluster-endpoints={}", self.cluster.addr(1)));
            for file in ["ca", "cert", "key"] {
                command.arg(format!("--tls-{file}={}", text(&state, &format!("/tls/{file}"))));
            }
            for key in ["token", "ticket", "webhook"] {
                command.arg(format!("--{key}-key")).arg(data.join(format!("secrets/{key}.key")));
            }
            command.args(["--payment=sandbox", "--webhook-anywhere"]);
            command.arg("--sandbox-ledger").arg(data.join("ledger.jsonl"));
            command.arg("--mail-dir").arg(data.join("mail"));

            let mut server = Process::start(&mut command);
            server.until(async |_| is_ready(port).await).await;
            self.servers.push((server, port));
        }
    }

    async fn holders(&self) -> Holders {
        let mut holders = BTreeMap::new();
        for shard in 0..SHARDS {
            for consumer in self.client.consumers(ShardId(shard)).await.unwrap().value {
                let name = consumer.name.as_str();
                if let Some(lease) = &consumer.lease
                    && (CONSUMERS.contains(&name) || (name, shard) == (RETRIES, 0))
                {
                    // A holder is named `api-PID-…`.
                    let pid = lease.holder.split('-').nth(1).unwrap().parse().unwrap();
                    holders.insert((name.to_owned(), shard), Pid::from_raw(pid));
                }
            }
        }
        Holders(holders)
    }

    /// Waits until every lease has a holder, and `accept` agrees.
    async fn until_holders(&self, what: &str, accept: impl Fn(&Holders) -> bool) -> Holders {
        let deadline = Deadline::default();
        loop {
            let holders = self.holders().await;
            if holders.0.len() == CONSUMERS.len() * SHARDS as usize + 1 && accept(&holders) {
                return holders;
            }
            deadline.pause(format!("{what}: {holders:?}")).await;
        }
    }

    /// Kills one of the servers, and waits until others have all its leases.
    async fn take_over(&self, victim: Pid) -> Holders {
        kill(victim, Signal::SIGKILL).unwrap();
        self.until_holders("the take-over", |holders| !holders.all().contains(&victim)).await
    }
}

#[tokio::test]
async fn four_servers_share_the_leases_and_take_over_those_of_a_killed_one() {
    Box::pin(check_servers_of_this_release()).await;

    // It needs an optimised build of the previous release, which is too long for any slice but the whole.
    if slices::is_whole() {
        Box::pin(check_servers_of_two_releases()).await;
    }
}

async fn check_servers_of_this_release() {
    let mut fleet = Fleet::new("").await;
    fleet.start(&beside("rowlock-api"), 4).await;

    let holders = fleet.until_holders("even shares", |holders| holders.are_shared_by(4)).await;
    for (_, port) in &fleet.servers {
        until("the server's metrics", async || {
            let metrics = scrape(&format!("127.0.0.1:{port}")).await;
            metrics.contains("\nrowlock_leases_held{consumer=\"letters\"} 1\n")
                && metrics.contains("\nrowlock_api_servers 4\n")
        })
        .await;
    }

    fleet.take_over(holders.of(RETRIES).pop_first().unwrap()).await;
    fleet.until_holders("even shares again", |holders| holders.are_shared_by(3)).await;
}

async fn check_servers_of_two_releases() {
    let (current, previous) = (beside("rowlock-api"), previous_api_server());
    let mut fleet = Fleet::new("--initial-cluster-version 4").await;
    fleet.start(&current, 2).await;
    let first = fleet.until_holders("even shares", |holders| holders.are_shared_by(2)).await.all();

    // The earlier servers take over from the current ones, which are killed one after the other.
    fleet.start(&previous, 2).await;
    for &victim in &first {
        fleet.take_over(victim).await;
    }
    let earlier = fleet.holders().await.all();

    // They never hand a lease over, so new servers get theirs when they are killed.
    fleet.start(&current, 2).await;
    for victim in earlier {
        fleet.take_over(victim).await;
    }
    for (server, _) in &fleet.servers[2..4] {
        server.signal(Signal::SIGKILL);
    }
    for (_, port) in &fleet.servers[4..] {
        until("an even share for each new server", async || {
            let metrics = scrape(&format!("127.0.0.1:{port}")).await;
            metrics.contains("\nrowlock_leases_held{consumer=\"letters\"} 2\n")
        })
        .await;
    }
}

fn previous_api_server() -> PathBuf {
    let path = beside("../previous-release/rowlock-api");
    assert!(path.is_file(), "{} is missing: run scripts/build/previous-release", path.display());
    path
}
