//! An organisation's minimum grace period for cancellations.

use rowlock_client::organisations::MemberRole;
use rowlock_client::subject::user_id;
use rowlock_client::types::ClusterVersion;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::harness::{Reply, Server};
use crate::support::cancellations::Theatre;

const MINUTE_MS: u64 = 60_000;

impl Theatre {
    async fn cancel(&self, body: Value) -> Reply {
        http!(self.server, "olga" POST ("/events/{}/cancel", self.event) with body)
    }

    /// Returns the length of the grace period that is running, in seconds.
    async fn grace_seconds(&self) -> Option<u64> {
        let event = self.server.cluster.event(self.event.parse().unwrap()).await.unwrap().value;
        event.cancellation.map(|pending| (pending.deadline_ms - pending.requested_ms) / 1_000)
    }
}

#[tokio::test]
async fn cancellation_without_a_grace_period_gets_the_minimum_and_can_be_taken_back() {
    let theatre = Theatre::with_minimum(900).await;
    let (server, event) = (&theatre.server, &theatre.event);

    // The second request stands for a retry without a key, which must not end the grace period.
    for _ in 0..2 {
        http!(server, "olga" POST "/events/{event}/cancel" => 200, .status == "PAUSED");
        assert_eq!(theatre.grace_seconds().await, Some(900));
    }

    server.cluster.advance(14 * MINUTE_MS);
    http!(server, "olga" POST "/events/{event}/uncancel" => 200, .status == "ON_SALE");
}

#[tokio::test]
async fn shorter_grace_period_is_refused_with_the_minimum_even_for_an_administrator() {
    let theatre = Theatre::with_minimum(900).await;
    let (server, event) = (&theatre.server, &theatre.event);

    for (who, seconds) in [("olga", 0), ("olga", 899), ("admin", 0)] {
        http!(server, who POST "/events/{event}/cancel" {"graceSeconds": seconds}
            => 422 "invalid", .field == "graceSeconds", .detail has "at least 900");
    }
    http!(server, "olga" GET "/events/{event}" => .status == "ON_SALE");

    check!(theatre.cancel(json!({"graceSeconds": 900})).await => 200, .status == "PAUSED");
}

#[tokio::test]
async fn grace_period_can_be_cut_short_only_once_the_minimum_has_passed() {
    let theatre = Theatre::with_minimum(900).await;
    check!(theatre.cancel(json!({"graceSeconds": 86_400})).await => 200);

    theatre.server.cluster.advance(14 * MINUTE_MS);
    check!(theatre.cancel(json!({"graceSeconds": 0})).await => 422 "invalid", .detail has "can't end before");
    check!(theatre.cancel(json!({})).await => 409 "cancellation-pending");
    assert_eq!(theatre.grace_seconds().await, Some(86_400));

    theatre.server.cluster.advance(2 * MINUTE_MS);
    check!(theatre.cancel(json!({"graceSeconds": 0})).await => 200, .status == "CANCELLED");
}

#[tokio::test]
async fn lowered_minimum_applies_only_after_the_former_one_has_passed() {
    let theatre = Theatre::with_minimum(3_600).await;
    let (server, organisation) = (&theatre.server, &theatre.organisation);

    // Two steps are no faster than one.
    theatre.set_minimum(60).await;
    check!(theatre.set_minimum(0).await => .minGraceSeconds == 0, .formerMinGraceSeconds == 3_600);
    server.cluster.advance(59 * MINUTE_MS);
    check!(theatre.cancel(json!({"graceSeconds": 60})).await
        => 422 "invalid", .detail has "at least 3600", .detail has "lowered");

    // Saving the same value again does not prolong the wait.
    theatre.set_minimum(0).await;
    server.cluster.advance(2 * MINUTE_MS);
    http!(server, "olga" GET organisation => .minGraceSeconds == 0, json omits "formerMinGraceEndsAt");
    check!(theatre.cancel(json!({})).await => 200, .status == "CANCELLED");
}

#[tokio::test]
async fn p4_repeat_of_a_cancellation_succeeds_after_the_minimum_was_raised() {
    let theatre = Theatre::with_minimum(60).await;
    let (server, event) = (&theatre.server, &theatre.event);
    http!(server, "olga" POST "/events/{event}/cancel" key "k" {"graceSeconds": 600} => 200);

    theatre.set_minimum(3_600).await;
    http!(server, "olga" POST "/events/{event}/cancel" key "k" {"graceSeconds": 600} => 200);
    assert_eq!(theatre.grace_seconds().await, Some(600));
}

#[tokio::test]
async fn only_owners_change_the_minimum_and_other_changes_keep_it() {
    let theatre = Theatre::with_minimum(900).await;
    let (server, organisation) = (&theatre.server, &theatre.organisation);

    http!(server, "max" PATCH organisation {"minGraceSeconds": 0} => 403 "not-allowed");
    http!(server, "olga" PATCH organisation {"name": "Other", "minGraceSeconds": 86_401}
        => 422 "invalid", .field == "minGraceSeconds");
    http!(server, "olga" PATCH organisation {"legalName": "Apex Ltd", "keepCodes": true} => 200);

    let seen = http!(server, "max" GET organisation => .minGraceSeconds == 900);
    assert_ne!(seen.text_at("/name"), "Other");
}

#[tokio::test]
async fn minimum_is_refused_while_servers_that_would_ignore_it_may_run() {
    let server = Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
    let id = server.cluster.add_organisation(7, &[(user_id("olga"), MemberRole::Owner)]).await;

    http!(server, "olga" PATCH "/organisations/{id}" {"minGraceSeconds": 900} => 409 "upgrade-not-finalized");
    http!(server, "olga" GET "/organisations/{id}" => .minGraceSeconds == 0);
}
