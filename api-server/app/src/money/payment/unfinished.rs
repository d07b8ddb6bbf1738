//! Finishes the payments and moves of a purchase that another request has begun, so that a change sees all of it.

#![expect(clippy::disallowed_methods, reason = "finishes the protocol of moves")]

use api_domain::movements;
use api_domain::owner::StoredOrder;
use api_domain::purchase::{DateCommand, Purchase};
use rowlock_client::moves::MovePlan;
use rowlock_client::{Error, Principal, Refusal, key};

use super::refunds;
use crate::access::{find, purchases};
use crate::app::App;
use crate::{card_codes, purchase};

/// Returns the purchase of an order that was just read, once its parts are sold and its decided moves have arrived.
pub(crate) async fn settled_purchase(app: &App, order: StoredOrder) -> Result<Purchase, Error> {
    if !order.state.was_sold() && order.as_open_part().is_none() {
        return purchases::of(app, order).await;
    }
    let purchase = Box::pin(purchases::sold(app, order)).await?;

    let holds: Vec<_> =
        purchase.bookings().filter(|order| order.pending_move().is_some()).collect();
    if holds.is_empty() {
        return Ok(purchase);
    }
    for hold in holds {
        Box::pin(finish_move(app, hold)).await?;
    }
    purchases::read(app, purchase.named().id).await
}

/// Finishes the pending move onto `hold`, and pays what it refunds. Returns the reason if it had to be abandoned.
pub(crate) async fn finish_move(app: &App, hold: &StoredOrder) -> Result<Option<Refusal>, Error> {
    let Some(plan) = hold.pending_move() else { return Ok(None) };
    let before = find::optional(app.inventory.order(plan.old).await)?.map(|found| found.value);
    let may_have_cards =
        |old: &StoredOrder| old.ledger.season.is_some() || !old.purchase.cards.is_empty();
    let refusal = if before.as_ref().is_some_and(may_have_cards) {
        Box::pin(finish_move_with_cards(app, hold, plan)).await?
    } else {
        Box::pin(app.inventory.finish_move(hold)).await?
    };

    // The move stands whatever happens here, and the reconciler pays a refund that stays owed.
    if let Some(before) = before
        && let Ok(after) = app.inventory.order(plan.old).await
    {
        let next = movements::refunds(&after.value).nth(before.extras.refunds.len());
        if next.is_some_and(|it| it.counterpart(&after.value.ledger) == Some(hold.id.reference())) {
            Box::pin(refunds::pay_out(app, &before, after.map(|it| it.booking))).await;
        }
    }
    Ok(refusal)
}

/// Finishes a move whose places may have season cards. The hold stays pending until it has them, so a crash loses no card.
async fn finish_move_with_cards(
    app: &App,
    hold: &StoredOrder,
    plan: &MovePlan,
) -> Result<Option<Refusal>, Error> {
    let clerk = Principal::seller(plan.clerk);
    let send = |id, command| purchase::apply_to_date(app, id, command, clerk, key::request_key());

    let refusal = match send(plan.old, DateCommand::MoveOut(Box::new(plan.clone()))).await {
        Ok(_) => None,
        Err(Error::Refused(refusal)) => Some(refusal),
        Err(error) => return Err(error),
    };
    if refusal.is_some() {
        // The obstacle may go, and a later attempt must not commit the move without its cards.
        match send(plan.old, DateCommand::AbandonMove(Box::new(plan.clone()))).await {
            Ok(_) | Err(Error::Refused(_)) => {}
            Err(error) => return Err(error),
        }
    }

    // The cards and the buyer come from one reading, after the decision. Earlier cards may have been replaced, and a
    // later buyer would hide a change of address from the hold, which would then keep its old cards.
    let purchase = purchases::read(app, plan.old).await?;
    let Some(handover) = purchase.named().handover(hold) else {
        // This makes the hold an ordinary one again. It learns only that the move was abandoned, and not why.
        let fenced = app.inventory.finish_move(hold).await?;
        return Ok(refusal.or(fenced));
    };

    let cards = purchase.cards_to_carry(hold).into_iter();
    let cards: Vec<_> =
        cards.filter_map(|card| card_codes::card_for(app, &purchase, hold.event, card)).collect();
    if !cards.is_empty() {
        send(hold.id, DateCommand::CarryCards(cards)).await?;
    }

    let handover = Box::new(handover);
    send(hold.id, DateCommand::SettleMove { attempt: plan.attempt, handover }).await?;
    Ok(None)
}
