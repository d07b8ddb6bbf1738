//! Sends the commands that change the access or the money of a purchase. The domain crate decides which they are.
//!
//! The crate's `clippy.toml` forbids these commands everywhere else, except in the protocols of payments and moves.
#![expect(clippy::disallowed_methods, reason = "this is the place for them")]

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use api_domain::purchase::{Command, DateCommand, PurchaseChange, Step};
use futures_util::future::BoxFuture;
use rowlock_client::types::{Booking, BookingId, Named, RefundDecided, RequestKey};
use rowlock_client::{Answered, Client, Error, Principal};
use rowlock_proto::ErrorCode;

use crate::app::App;

/// The answer to one command.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) booking: Answered<Booking>,
    /// Number of the refund that the command decided.
    pub(crate) refund: Option<u32>,
}

/// The part of a change that was carried out.
#[derive(Debug, Default)]
#[must_use = "the change may have failed"]
pub(crate) struct Applied {
    /// One for each command that succeeded, in order.
    pub(crate) outcomes: Vec<Outcome>,
    /// The booking at which the change stopped, and why.
    pub(crate) failure: Option<(BookingId, Error)>,
}

impl Applied {
    /// Returns the failure. It does not claim that nothing happened if a command has succeeded.
    pub(crate) fn check(&self) -> Result<(), Problem> {
        let Some((_, error)) = &self.failure else { return Ok(()) };
        let problem = Problem::from(error.clone());
        Err(if self.outcomes.is_empty() { problem } else { problem.after_side_effect() })
    }
}

/// Sends the commands one by one, and stops at the first that fails. `key` is the request's.
pub(crate) fn apply(app: &App, change: PurchaseChange, key: RequestKey) -> BoxFuture<'_, Applied> {
    Box::pin(async move {
        let mut applied = Applied::default();
        for (Step { booking, by, command, is_optional }, key) in change.into_steps(key) {
            match send(&app.inventory, booking, command, by, key).await {
                Ok(outcome) => applied.outcomes.push(outcome),
                // A reused key means that the booking has had its part, from a request that the journal does not know.
                Err(Error::Refused(refusal))
                    if is_optional && refusal.code != ErrorCode::IdempotencyKeyReused => {}
                Err(error) => {
                    applied.failure = Some((booking, error));
                    break;
                }
            }
        }
        applied
    })
}

/// Applies a command that concerns one booking.
pub(crate) fn apply_to_date(
    app: &App,
    booking: BookingId,
    command: DateCommand,
    by: Principal,
    key: RequestKey,
) -> BoxFuture<'_, Result<Outcome, Error>> {
    Box::pin(send(&app.inventory, booking, Command::Date(command), by, key))
}

async fn send(
    client: &Client,
    id: BookingId,
    command: Command,
    by: Principal,
    key: RequestKey,
) -> Result<Outcome, Error> {
    let with_refund = |decided: Answered<RefundDecided>| Outcome {
        refund: Some(decided.value.refund),
        booking: decided.map(|decided| decided.booking),
    };
    let as_booking = |order: Answered<StoredOrder>| order.map(|order| order.booking);

    let booking = match command {
        Command::SetBuyer(None) => Box::pin(client.forget_buyer(id, by)).await,
        Command::SetBuyer(buyer) => client.set_buyer(id, buyer, by).await,
        Command::CorrectBuyer(buyer, correction) => {
            client.correct_buyer(id, buyer, correction, by, key).await?;
            // The correction stands, so a failed read must not look like a failed command.
            client.booking(id).await.map_err(|_| Error::Unknown)
        }
        Command::Chargeback(order) => client.mark_chargeback(id, order, by, key).await,
        Command::ReverseChargeback(reference) => {
            client.reverse_chargeback(id, &reference, by, key).await
        }
        Command::ShiftChargeback(shift) => client.shift_chargeback(id, shift, by, key).await,
        Command::Follow(part) => client.follow_change(id, part, by, key).await.map(as_booking),
        Command::Finish { epoch } => client.finish_change(id, epoch, by, key).await.map(as_booking),

        Command::Date(DateCommand::Transfer { place, version, to }) => {
            client.transfer_ticket(id, place, version, to, by.rights_of, key).await
        }
        Command::Date(DateCommand::Void { place, reason }) => {
            client.void_ticket(id, place, &reason, by.rights_of, key).await
        }
        Command::Date(DateCommand::MoveOut(plan)) => {
            client.move_out(id, *plan, by, key).await.map(as_booking)
        }
        Command::Date(DateCommand::AbandonMove(plan)) => {
            client.abandon_move(id, *plan, by, key).await.map(as_booking)
        }
        Command::Date(DateCommand::SettleMove { attempt, handover }) => {
            client.settle_move(id, attempt, Some(*handover), by, key).await.map(as_booking)
        }
        Command::Date(DateCommand::CarryCards(cards)) => {
            client.carry_cards(id, cards, by, key).await.map(as_booking)
        }
        Command::Date(DateCommand::Judge { is_fine }) => {
            client.judge_order(id, is_fine, by, key).await
        }
        Command::Date(DateCommand::Settle { refund, reference, tender }) => match tender {
            None => client.settle_refund(id, refund, &reference, by, key).await,
            Some(tender) => client.settle_at_desk(id, refund, (tender, reference), by, key).await,
        },

        Command::Date(DateCommand::RefundPlaces { places, seats, reason, block }) => {
            let named = Named { places: &places, seats: &seats };
            return client.refund_places(id, named, &reason, block, by, key).await.map(with_refund);
        }
        Command::Date(DateCommand::Refund(order)) => {
            return client.refund_booking(id, order, by, key).await.map(with_refund);
        }
        Command::Date(DateCommand::Return { places, seats, reason }) => {
            let named = Named { places: &places, seats: &seats };
            return client
                .return_places(id, named, &reason, by.rights_of, key)
                .await
                .map(with_refund);
        }
        Command::Date(DateCommand::Exchange { event, order, shared_channels }) => {
            let done = if shared_channels.is_empty() {
                client.exchange_places(id, event, *order, by, key).await?
            } else {
                client
                    .exchange_with_shared_seats(id, event, *order, shared_channels, by, key)
                    .await?
            };
            return Ok(Outcome {
                refund: done.value.refund,
                booking: done.map(|done| done.booking),
            });
        }
    };
    Ok(Outcome { booking: booking?, refund: None })
}
