//! Compares `Ticket::can` with the real core, over random histories of an order.

use std::collections::BTreeSet;

use api_app::access::load;
use api_app::tickets::transfer_rule;
use api_domain::ticket::{Action, Refusal, Ticket};
use proptest::collection::vec;
use proptest::prelude::{Strategy, any};
use proptest::sample::select;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use rowlock_client::key::request_key;
use rowlock_client::refunds::BookingRefund;
use rowlock_client::risk::Reason;
use rowlock_client::types::{BookingId, ChargebackOrder, Named, UserId};
use rowlock_client::{CLUSTER, Error};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::cluster::Cluster;
use crate::harness::Server;
use crate::support::live_provider::Live;
use crate::support::multi_day_events::Festival;

const HISTORIES: usize = 60;
const STEPS: usize = 30;
const HOUR_MS: u64 = 60 * 60 * 1_000;

#[derive(Clone, Copy, Debug)]
enum Step {
    Try(Action),
    Leave,
    UndoAdmission,
    Void,
    ChargeBack,
    ReverseChargeback,
    Review,
    Judge,
    Wait,
    CancelSoon,
}

/// The steps, each as often as its weight says.
fn steps() -> Vec<Step> {
    let weights = [
        (Step::Try(Action::Admit), 12),
        (Step::Try(Action::Send), 10),
        (Step::Try(Action::Return), 6),
        (Step::Try(Action::Move), 3),
        (Step::Leave, 8),
        (Step::UndoAdmission, 2),
        (Step::Void, 1),
        (Step::ChargeBack, 2),
        (Step::ReverseChargeback, 5),
        (Step::Review, 1),
        (Step::Judge, 4),
        (Step::Wait, 4),
        (Step::CancelSoon, 1),
    ];
    weights.into_iter().flat_map(|(step, weight)| vec![step; weight]).collect()
}

/// Sells three passes or day tickets, or three tickets without days. Most can be returned for some hours.
async fn sell(history: usize) -> (Festival, BookingId) {
    let festival = Festival::new().await;
    let server = &festival.server;
    // Starts on the next morning, so that a history doesn't depend on the time of day.
    let terms = server.cluster.terms(festival.event.parse().unwrap(), 0, 0).await.unwrap().value;
    server
        .cluster
        .advance(terms.days_of("Saturday")[0].from_ms + HOUR_MS - server.cluster.clock_ms());
    server.set(&festival.event, "capacities", json!({"capacities": []})).await;
    let date = json!({"date": api_base::time::rfc3339(server.cluster.clock_ms() + 96 * HOUR_MS)});
    http!(server, "organiser" PATCH ("/events/{}", festival.event) with date => 200);
    if !history.is_multiple_of(3) {
        server.set(&festival.event, "capacities", festival.days(3).await).await;
    }
    if !history.is_multiple_of(7) {
        server.set(&festival.event, "refund-policy", json!({"hoursBefore": 66})).await;
    }
    let ticket_type = ["Weekend pass", "Friday", "Weekend pass", "Saturday"][history % 4];
    let paid = server.pay(&festival.hold("ann", 3, ticket_type).await, "ann").await;
    let id = paid.text_at("/bookingId").parse().unwrap();
    (festival, id)
}

/// Sends the command of a step. `choice` selects between its two forms, if it has two.
async fn take(core: &Cluster, step: Step, ticket: Ticket<'_>, choice: bool) -> Result<(), Error> {
    let booking = ticket.booking;
    let id = booking.id;
    let place = ticket.place.number;
    let version = ticket.place.version();
    let key = request_key();
    match step {
        Step::Try(Action::Show | Action::Admit) => {
            core.redeem_ticket(id, place, version, "North", CLUSTER, key).await.map(drop)
        }
        Step::Try(Action::Send | Action::Transfer) => {
            // A friend's transfer to themselves is allowed whatever the ticket's state is, so it is no case of these actions.
            let friend = UserId(if ticket.holder() == UserId(77) { 78 } else { 77 });
            let to = if choice { friend } else { booking.user };
            core.transfer_ticket(id, place, version, to, ticket.holder(), key).await.map(drop)
        }
        Step::Try(Action::Return) => {
            let named = Named { places: &[place], seats: &[] };
            core.return_places(id, named, "", booking.user, key).await.map(drop)
        }
        Step::Try(Action::Move) => {
            let mut refund = BookingRefund::default();
            refund.places = vec![place];
            core.refund_booking(id, refund, CLUSTER, key).await.map(drop)
        }
        Step::Leave => core.check_out_ticket(id, place, None, CLUSTER, key).await.map(drop),
        Step::UndoAdmission => core.unredeem_ticket(id, place, CLUSTER, key).await.map(drop),
        Step::Void => core.void_ticket(id, place, "stolen", CLUSTER, key).await.map(drop),
        Step::ChargeBack => {
            let order = ChargebackOrder {
                reference: choice.to_string(),
                amount: 1,
                reason: "fraud".to_owned(),
                void: choice,
            };
            core.mark_chargeback(id, order, CLUSTER, key).await.map(drop)
        }
        Step::ReverseChargeback => {
            core.reverse_chargeback(id, &choice.to_string(), CLUSTER, key).await.map(drop)
        }
        Step::Review => {
            let reasons = vec![Reason { rule: "test".to_owned(), points: 1 }];
            core.note_risk(id, reasons, true, CLUSTER).await.map(drop)
        }
        Step::Judge => core.judge_order(id, choice, CLUSTER, key).await.map(drop),
        Step::Wait => {
            core.advance(13 * HOUR_MS);
            Ok(())
        }
        Step::CancelSoon => {
            core.schedule_cancellation(booking.event, 600_000, CLUSTER, key).await.map(drop)
        }
    }
}

#[tokio::test]
async fn ticket_allows_what_the_core_accepts_and_refuses_for_the_same_reason() {
    let mut runner = TestRunner::deterministic();
    let histories = vec((select(steps()), 0..6_usize, any::<bool>()), STEPS);
    let mut reasons = BTreeSet::new();
    for number in 0..HISTORIES {
        let history = histories.new_tree(&mut runner).unwrap().current();
        let (Festival { server, .. }, id) = sell(number).await;
        for (at, &(step, index, choice)) in history.iter().enumerate() {
            let stored = server.cluster.order(id).await.unwrap();
            let order = load::order(&server.app, stored).await.unwrap().value;
            let ticket = order.tickets().nth(index % order.tickets().count()).unwrap();
            let refused = take(&server.cluster, step, ticket, choice).await.err();
            let refused = refused.map(|error| error.code().unwrap());
            let Step::Try(action) = step else { continue };
            let predict = |action| ticket.can(action).err().as_ref().map(Refusal::code);
            let story = format!("history {number}: {:?}", &history[..=at]);
            match (action, predict(action)) {
                // The core has no command to move, and refunds more than may be moved.
                (Action::Move, Some(code)) if code != ErrorCode::TicketRedeemed => {
                    assert!(
                        !ticket.allows(Action::Show) || !ticket.allows(Action::Return),
                        "{story}"
                    );
                }
                (_, predicted) => assert_eq!(predicted, refused, "{story}"),
            }
            if action == Action::Admit {
                let is_invalid =
                    |it: &_| !matches!(it, ErrorCode::TicketRedeemed | ErrorCode::TicketNotToday);
                assert_eq!(predict(Action::Show), refused.filter(is_invalid), "{story}");
            }
            reasons.extend(refused.map(|code| code.as_str()));
        }
    }
    let all = "booking-disputed booking-state-conflict not-returnable order-under-review return-too-late \
        sale-paused ticket-not-today ticket-passed-on ticket-redeemed ticket-void";
    assert_eq!(reasons, all.split(' ').collect(), "the histories must reach every refusal");
}

#[tokio::test]
async fn ticket_knows_the_transfer_rule_and_the_payment_mode() {
    let (server, event, seats) = Server::with_seats().await;
    let held =
        http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[0]]} => 201);
    server.pay(&held, "alice").await;
    let can = async |server: &Server, action| {
        let stored = server.cluster.order(held.to_string().parse().unwrap()).await.unwrap();
        let order = load::order(&server.app, stored).await.unwrap().value;
        let context = transfer_rule::cached_context(&server.app, &order).await;
        Ticket::all(&order, &context).try_for_each(|ticket| ticket.can(action))
    };

    assert_eq!(can(&server, Action::Transfer).await, Ok(()));
    http!(server, "organiser" PUT "/events/{event}/transfers" {"allowed": false} => 200);
    assert_eq!(can(&server, Action::Transfer).await, Err(Refusal::TransfersOff));
    assert_eq!(can(&server, Action::Send).await, Ok(()));

    let live = Server::over(server.cluster.clone(), std::sync::Arc::new(Live));
    for action in [Action::Admit, Action::Move] {
        assert_eq!(can(&server, action).await, Ok(()));
        assert_eq!(can(&live, action).await, Err(Refusal::PaidInTestMode));
    }
    assert_eq!(can(&live, Action::Show).await, Ok(()));
}
