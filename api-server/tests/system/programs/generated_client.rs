//! Clients that are generated from the OpenAPI document can do what it says.

use std::process::Command;

use rowlock_testing::{Deadline, PATIENCE, Process};

use crate::harness::Server;

#[tokio::test]
async fn a_generated_client_buys_tickets() {
    let (server, event) = Server::with_event().await;
    let url = server.serve().await;
    let client =
        Process::start(Command::new("../.ci/servers/generated-client").args([&url, &event]));
    client.finish_by(Deadline::after(3 * PATIENCE)).await.exits(0).says("bought 2 tickets");
}
