//! Interrupts a request after some of its commands, and recovers from that.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU64};

use api_testing::transcript::Reply;
use axum::http::StatusCode;
use rowlock_client::operations::{OperationFilter, OperationId};
use rowlock_client::transport::{Broken, Carried, Feed, Status, Transport};
use rowlock_proto::{ShardId, v1};
use rowlock_testkit::node::LocalNode;
use tokio::time::Instant;

use crate::cell::Recovery;
use crate::report::Report;
use crate::server::{Request, Server};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Interruption {
    pub(crate) after_commands: u64,
    pub(crate) recovery: Recovery,
}

impl Interruption {
    /// Sends a request, and returns its last answer.
    pub(crate) async fn send(
        self,
        server: &Server,
        request: &Request,
        report: &mut Report,
    ) -> Reply {
        let transport = &server.transport;
        let earlier = operations(server).await;

        transport.commands_left.store(self.after_commands, SeqCst);
        let mut reply = server.send(request).await;
        transport.commands_left.store(u64::MAX, SeqCst);

        if !transport.has_failed.swap(false, SeqCst) {
            return reply;
        }
        report.was_interrupted = true;
        report.log.push(format!(
            "interrupted after {} commands => {}",
            self.after_commands, reply.status
        ));

        let is_repeated = match self.recovery {
            // Nobody repeats a request that has succeeded.
            _ if reply.status.is_success() => false,
            Recovery::Repeat => true,
            // Until its operation is stored, a request has changed nothing, so there would be nothing to judge.
            Recovery::NoRepeat => operations(server).await.is_subset(&earlier),
        };
        if is_repeated {
            report.log.push("repeated".to_owned());
            let repeated = server.send(request).await;

            // An erasure ends the link that asked for it, so its repeat can come too late to be let in.
            let has_ended_own_link = request.route == "DELETE /bookings/{}/buyer"
                && repeated.status == StatusCode::UNAUTHORIZED;
            if !has_ended_own_link {
                return repeated;
            }
        }

        server.finish_operations().await;
        if !reply.status.is_success() {
            // The rules are checked as after a success, which the caller never saw.
            reply.status = StatusCode::OK;
        }
        reply
    }
}

/// Returns all operations that are open or finished.
async fn operations(server: &Server) -> BTreeSet<OperationId> {
    let inventory = &server.app.inventory;
    let filter = OperationFilter { with_finished: true, ..OperationFilter::default() };

    let mut ids = BTreeSet::new();
    for shard in (0..inventory.shard_count()).map(ShardId) {
        let found = inventory.operations(shard, &filter).await.unwrap();
        ids.extend(found.iter().map(|operation| operation.id));
    }
    ids
}

/// A transport that fails all commands once a number of them have passed.
#[derive(Debug)]
pub(crate) struct FailingTransport {
    node: Arc<LocalNode>,
    commands_left: AtomicU64,
    has_failed: AtomicBool,
}

impl FailingTransport {
    pub(crate) fn new(node: Arc<LocalNode>) -> Self {
        Self { node, commands_left: u64::MAX.into(), has_failed: false.into() }
    }

    /// Returns a number that changes with each command.
    pub(crate) fn commands_left(&self) -> u64 {
        self.commands_left.load(SeqCst)
    }
}

impl Transport for FailingTransport {
    fn call(
        &self,
        address: &str,
        call: v1::Call,
        deadline: Instant,
    ) -> Carried<'_, Result<v1::Answer, Broken>> {
        let is_query = matches!(call.body, Some(v1::call::Body::Query(_)));
        if is_query
            || self.commands_left.fetch_update(SeqCst, SeqCst, |left| left.checked_sub(1)).is_ok()
        {
            return self.node.call(address, call, deadline);
        }
        self.has_failed.store(true, SeqCst);

        // The pause exceeds the client's timeout, so it gives up at once.
        let mut retry = v1::Retry { retry_after_ms: u32::MAX, ..v1::Retry::default() };
        retry.set_kind(v1::retry::Kind::Unavailable);
        let body = Some(v1::answer::Body::Retry(retry));
        Box::pin(async { Ok(v1::Answer { id: 0, at: None, body }) })
    }

    fn map(&self, address: &str) -> Carried<'_, Option<v1::ClusterMap>> {
        self.node.map(address)
    }

    fn watch(&self, address: &str, request: v1::WatchRequest) -> Carried<'_, Result<Feed, Status>> {
        self.node.watch(address, request)
    }
}
