//! Staff and operators see the operations that are open, how far they are, and why one is overdue.

use std::sync::atomic::Ordering;
use std::time::Duration;

use api_app::operations::round;
use api_base::time;
use rowlock_client::key::request_key;
use rowlock_client::operations::{
    Lease, OVERDUE_AFTER_MS, Operation, OperationFilter, OperationId, Runner, draft,
};
use rowlock_client::organisations::MemberRole;
use rowlock_client::subject::user_id;
use rowlock_client::types::{EventId, OrganisationId, ShardId};
use rowlock_proto::ErrorCode;
use rowlock_proto::version::ClusterVersion;
use serde_json::json;

use crate::cluster::Cluster;
use crate::harness::Server;

/// A server whose organisation has an owner, a seller and a member at the door.
struct Theatre {
    server: Server,
    organisation: OrganisationId,
    event: EventId,
}

impl Theatre {
    async fn new() -> Self {
        let (server, event) = Server::with_event().await;
        let members = [
            (user_id("olga"), MemberRole::Owner),
            (user_id("sam"), MemberRole::Seller),
            (user_id("dan"), MemberRole::Door),
        ];
        let organisation = server.cluster.add_organisation(5, &members).await;
        Self { server, organisation, event: event.parse().unwrap() }
    }

    /// Stores an operation of Olga's, as a server would have done `age_ms` ago.
    async fn begin(
        &self,
        organisation: Option<OrganisationId>,
        age_ms: u64,
    ) -> (OperationId, Lease) {
        let subject = (self.event.slot(), self.event.0);
        let mut operation = draft(subject, request_key(), user_id("olga"), "test", Vec::new());
        (operation.organisation, operation.is_exclusive) = (organisation, false);

        let runner = Runner { holder: 1, now_ms: time::now_ms() - age_ms };
        let lease = Lease::begin(&self.server.cluster, operation, runner).await.unwrap();
        (lease.operation().id, lease)
    }
}

#[tokio::test]
async fn operation_shows_its_progress_and_then_its_outcome() {
    let theatre = Theatre::new().await;
    let Theatre { server, organisation, event } = &theatre;
    let (id, mut lease) = theatre.begin(Some(*organisation), 0).await;

    lease.save(br#"{"cursor":"anna@example.org"}"#.to_vec(), 3, 12).await.unwrap();
    http!(server, "sam" GET "/operations/{id}" => 200, .status == "RUNNING", .subject == event.to_string(),
        .progress == json!({"done": 3, "total": 12}), json omits "outcome");
    http!(server, "sam" GET "/organisations/{organisation}/operations"
        => .operations[*].operationId == [id.to_string()], .complete == true);

    lease.pause(Vec::new(), time::now_ms() + 3_600_000).await.unwrap();
    http!(server, "sam" GET "/operations/{id}" => .status == "WAITING");

    lease.finish(br#"{"sent":12}"#.to_vec()).await.unwrap();
    http!(server, "sam" GET "/operations/{id}" => .status == "FINISHED", .outcome.sent == 12, .progress.done == 12);
    http!(server, "sam" GET "/operations" => .operations len 0);
}

#[tokio::test]
async fn refused_operation_does_not_show_its_refusal() {
    let theatre = Theatre::new().await;
    let (id, mut lease) = theatre.begin(Some(theatre.organisation), 0).await;
    lease.refuse(br#"{"detail":"anna@example.org"}"#.to_vec(), ErrorCode::SeatTaken).await.unwrap();

    let server = &theatre.server;
    http!(server, "sam" GET "/operations/{id}"
        => .status == "REFUSED", .reason == "seat-taken", json omits "outcome");
}

#[tokio::test]
async fn list_adds_the_operations_that_were_refused_or_have_skipped_a_part() {
    let theatre = Theatre::new().await;
    let Theatre { server, organisation, .. } = &theatre;
    let (_, mut whole) = theatre.begin(Some(*organisation), 0).await;
    let (_, mut refused) = theatre.begin(Some(*organisation), 0).await;
    let (_, mut partial) = theatre.begin(Some(*organisation), 0).await;
    let (_, mut personal) = theatre.begin(None, 0).await;
    theatre.begin(Some(*organisation), 0).await;

    // A failed attempt is of no interest once the operation is whole.
    whole.fail("unavailable").await.unwrap();
    whole.finish(Vec::new()).await.unwrap();
    personal.refuse(Vec::new(), ErrorCode::Invalid).await.unwrap();
    refused.refuse(Vec::new(), ErrorCode::SeatTaken).await.unwrap();
    server.cluster.advance(1_000);
    partial.finish_with(Vec::new(), Some("ticket-redeemed".to_owned())).await.unwrap();

    for path in ["/operations".to_owned(), format!("/organisations/{organisation}/operations")] {
        http!(server, "sam" GET "{path}" => .operations[*].status == ["RUNNING"]);
        http!(server, "sam" GET "{path}?includeFailed=true"
            => .operations[*].status == ["RUNNING", "FINISHED", "REFUSED"],
            .operations[1].reason == "ticket-redeemed", .operations[2].reason == "seat-taken");
        http!(server, "dan" GET "{path}?includeFailed=true" => .operations len 0);
    }
    http!(server, "olga" GET "/operations?includeFailed=true" => .operations len 4);
    http!(server, "admin" GET "/operations?includeFailed=true" => .operations len 3);
    http!(server, "sam" GET "/operations?includeFailed=perhaps" => 422 "invalid");

    let later = OperationFilter {
        failed_since_ms: server.cluster.clock_ms() + 3_600_000,
        ..OperationFilter::default()
    };
    let listed = server.cluster.operations(ShardId(0), &later).await.unwrap();
    assert!(listed.iter().all(Operation::is_open));
}

#[tokio::test]
async fn overdue_operation_has_its_reason_and_is_counted_until_it_ends() {
    let theatre = Theatre::new().await;
    let server = &theatre.server;
    let (_, mut stuck) = theatre.begin(Some(theatre.organisation), 2 * OVERDUE_AFTER_MS).await;
    stuck.fail("unavailable").await.unwrap();
    theatre.begin(Some(theatre.organisation), 0).await;

    http!(server, "olga" GET "/operations"
        => .operations[*].status == ["OVERDUE", "RUNNING"], .operations[0].reason == "unavailable");

    // The round takes the operation over, and fails on its unknown kind.
    round(&server.app, Duration::ZERO).await;
    check!(server.metrics().await => has "rowlock_operations_open{kind=\"test\"} 2\n");
    check!(server.metrics().await => has "rowlock_operations_overdue{kind=\"test\"} 1\n");

    let found = server.cluster.operation(stuck.operation().id).await.unwrap().value.unwrap();
    let runner = Runner { holder: 1, now_ms: time::now_ms() };
    let mut taken = Lease::take(&server.cluster, found, runner).await.unwrap();
    taken.finish(Vec::new()).await.unwrap();
    round(&server.app, Duration::ZERO).await;
    check!(server.metrics().await => has "rowlock_operations_overdue{kind=\"test\"} 0\n");
}

#[tokio::test]
async fn operation_is_hidden_from_all_but_its_author_and_those_who_sell() {
    let theatre = Theatre::new().await;
    let Theatre { server, organisation, .. } = &theatre;
    let (of_organisation, _) = theatre.begin(Some(*organisation), 0).await;
    let (personal, _) = theatre.begin(None, 0).await;

    for who in ["dan", "alice", "organiser"] {
        http!(server, who GET "/operations" => .operations len 0);
        http!(server, who GET "/operations/{of_organisation}" => 404 "not-found");
        http!(server, who GET "/operations/{personal}" => 404 "not-found");
    }
    http!(server, "dan" GET "/organisations/{organisation}/operations" => .operations len 0);
    http!(server, "sam" GET "/operations/{personal}" => 404 "not-found");
    for who in ["olga", "admin"] {
        http!(server, who GET "/operations" => .operations len 2);
    }
    http!(server, "olga" GET "/operations/nonsense" => 404 "not-found");
}

#[tokio::test(start_paused = true)]
async fn list_says_that_a_shard_is_missing() {
    let server = Server::new();
    http!(server, "organiser" GET "/operations" => 200, .complete == true);
    server.cluster.faults.down.store(true, Ordering::SeqCst);
    http!(server, "organiser" GET "/operations" => 200, .complete == false);
}

#[tokio::test]
async fn cluster_that_is_not_finalised_is_not_asked_for_operations() {
    let server = Server::of_cluster(&Cluster::at_version(ClusterVersion::MINIMUM), |_| {});
    server.cluster.faults.record_calls();

    let id = OperationId(1);
    http!(server, "organiser" GET "/operations" => 200, .operations len 0, .complete == true);
    http!(server, "organiser" GET "/operations/{id}" => 404 "not-found");
    assert!(!server.cluster.faults.recorded_calls().iter().any(|call| call.contains("Operation")));
}
