//! Tests of `src/publish/failover.rs`.

use std::fmt::Debug;
use std::sync::Mutex;

use anyhow::bail;
use rowlock_cluster_base::socket::Server;
use rowlock_cluster_feeds::publish::failover::{CONNECT_TIME_MAX, Failover, IDLE_MAX, Protocol};
use rowlock_cluster_feeds::publish::{Broker, DeadLetter, Event};
use tokio::time::Instant;

/// Servers that behave as their names say.
#[derive(Debug, Default)]
struct Script {
    connected: Mutex<Vec<String>>,
}

impl Protocol for Script {
    /// The server's name, and the number of batches that it has stored.
    type Connection = (String, u32);

    async fn connect(&self, server: &Server) -> anyhow::Result<Self::Connection> {
        self.connected.lock().unwrap().push(server.host.clone());
        match server.host.as_str() {
            "silent" => std::future::pending().await,
            "closed" => bail!("refused"),
            name => Ok((name.to_owned(), 0)),
        }
    }

    async fn store(
        &self,
        (name, stored): &mut Self::Connection,
        _: &[Event],
    ) -> anyhow::Result<Vec<DeadLetter>> {
        if name == "freezes" && *stored == 1 {
            std::future::pending::<()>().await;
        }
        *stored += 1;
        Ok(Vec::new())
    }
}

fn broker(names: &[&str]) -> Failover<Script> {
    let servers = names.iter().map(|name| Server::parse(name, 1).unwrap());
    Failover::new(Script::default(), servers.collect())
}

#[tokio::test(start_paused = true)]
async fn a_failed_server_costs_its_own_timeout_and_is_tried_last_afterwards() {
    let (mut broker, began) = (broker(&["silent", "closed", "freezes", "well"]), Instant::now());
    broker.store(&[]).await.unwrap();
    assert_eq!(began.elapsed(), CONNECT_TIME_MAX);
    broker.store(&[]).await.unwrap();
    tokio::time::advance(IDLE_MAX).await;
    broker.store(&[]).await.unwrap();
    let connected = broker.protocol.connected.into_inner().unwrap();
    assert_eq!(connected, ["silent", "closed", "freezes", "well", "well"]);
}

#[tokio::test(start_paused = true)]
async fn the_error_names_each_server_with_its_fault() {
    let error = broker(&["closed", "silent"]).store(&[]).await.unwrap_err().to_string();
    assert!(error.contains("closed:1: refused; silent:1: no answer"), "{error}");
}
