//! A script in which one booking follows each kind of change of its buyer, while a fraud review bars its tickets.
//!
//! The review then rejects the order.

use rowlock_client::buyers::Order;
use rowlock_client::moves::RefundKind;
use rowlock_client::purchases::{ChangeAction, ChangePart};
use rowlock_client::risk::Reason;
use rowlock_client::types::{Buyer, Named};
use rowlock_client::{CLUSTER, Client};
use rowlock_jepsen_workload::stage::{self, PRICE};
use rowlock_proto::seat_map::REMOVED_REASON;
use rowlock_proto::{BookingId, EventId, RequestKey, UserId};
use rowlock_types::stored_texts::REJECTED_REASON;

use super::script::{Runner, STAFF, Stop, ask, cash, expect};

const WRONG_ADDRESS: &str = "wrong@example.org";
const RIGHT_ADDRESS: &str = "right@example.org";

/// An action, and what the booking has afterwards: its address, the versions of its two tickets, and the epoch of its
/// erasure.
type Step = (ChangeAction, Option<&'static str>, [u32; 2], u32);

/// The changes with the epochs from 1. A friend holds the second ticket until it is recalled.
const STEPS: [Step; 7] = [
    (ChangeAction::SetBuyerKeepingCodes, Some(WRONG_ADDRESS), [0, 1], 0),
    (ChangeAction::Erase, None, [0, 1], 2),
    (ChangeAction::Skip, None, [0, 1], 2),
    (ChangeAction::SetBuyer, Some(RIGHT_ADDRESS), [1, 1], 0),
    (ChangeAction::SetBuyerAndRenew, Some(RIGHT_ADDRESS), [2, 1], 0),
    (ChangeAction::SetBuyerAndRecall, Some(RIGHT_ADDRESS), [3, 2], 0),
    (ChangeAction::NewCodes, Some(RIGHT_ADDRESS), [4, 3], 0),
];

pub(super) async fn flagged_order(runner: &Runner, client: &Client) -> Result<(), Stop> {
    let (event, friend) = (runner.event(client).await?, UserId(runner.id()));
    let hold = |key| client.hold_at_desk(event, stage::best(2), "", STAFF, key);
    let id = runner.send(hold).await?.id;
    runner.send(|key| client.confirm_direct(id, cash(2 * PRICE), CLUSTER, key)).await?;
    runner.send(|key| client.transfer_ticket(id, 1, 0, friend, CLUSTER, key)).await?;

    let reasons = vec![Reason { rule: "speed".to_owned(), points: 9 }];
    runner.send(|_| client.note_risk(id, reasons.clone(), true, CLUSTER)).await?;

    // The changes end the script if the shard's version is too low for the rules of the rejection.
    Box::pin(follow_each_action(runner, client, id)).await?;
    Box::pin(reject(runner, client, event, id)).await
}

fn ticket_versions(order: &Order) -> [u32; 2] {
    [0, 1].map(|place| {
        let ticket = order.extras.tickets.iter().find(|ticket| ticket.place == place);
        ticket.map_or(0, |ticket| ticket.version)
    })
}

/// Each change takes effect once, however often and however late it arrives.
async fn follow_each_action(runner: &Runner, client: &Client, id: BookingId) -> Result<(), Stop> {
    let mut epoch = 0;
    for (action, address, versions, erased_in) in STEPS {
        let buyer = address.map(|email| Buyer { email: email.to_owned(), ..Buyer::default() });
        let mut part = ChangePart::new(epoch + 1, action);
        part.buyer = buyer.clone().filter(|_| action.sets_buyer());

        let order = runner.send(|key| client.follow_change(id, part.clone(), CLUSTER, key)).await?;
        expect("buyer", order.extras.buyer.as_deref(), buyer.as_ref())?;
        expect("versions of the tickets", ticket_versions(&order), versions)?;
        expect("epoch of the erasure", order.purchase.erased_in, erased_in)?;
        expect("epoch", order.purchase.epoch, epoch + 1)?;
        epoch = order.purchase.epoch;
    }
    Ok(())
}

/// Only the verdict makes a refund a rejection, and no reason that staff type removes a seat from the plan.
async fn reject(
    runner: &Runner,
    client: &Client,
    event: EventId,
    id: BookingId,
) -> Result<(), Stop> {
    let first = Named { places: &[0], seats: &[] };
    runner
        .send(|key| client.refund_places(id, first, REJECTED_REASON, false, CLUSTER, key))
        .await?;

    // A review sends its refund and its verdict under one key.
    let review = RequestKey(runner.id());
    let second = Named { places: &[1], seats: &[] };
    ask(|| client.refund_places(id, second, REMOVED_REASON, true, CLUSTER, review)).await?;
    ask(|| client.judge_order(id, false, CLUSTER, review)).await?;

    let order = ask(|| client.order(id)).await?.value;
    let kinds: Vec<_> = order.ledger.refund_details.iter().map(|detail| detail.kind).collect();
    expect("kinds of the refunds", kinds, vec![RefundKind::Places, RefundKind::Rejection])?;

    let removed = Vec::from_iter(ask(|| client.removed_seats(event)).await?);
    expect("removed seats", removed, Vec::new())
}
