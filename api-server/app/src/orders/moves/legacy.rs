//! A move before cluster version 3: a sale, and then a return. The keys of both are derived from the two bookings, so
//! any repeat of the request goes on where it stopped, also after the upgrade.
//!
//! The code handles these failures:
//! - The new hold has expired: the sale is refused, and the visitor keeps the old tickets.
//! - The request fails between the sale and the return: the visitor has both orders, never none. A repeat finds the
//!   sale, and makes the return.
//! - The return is refused after all, because a ticket was used or moved by a colleague meanwhile: the new sale is
//!   refunded in its own tender, so the till is as before.
//! - The request is repeated after it succeeded: nothing is sold or refunded twice.
//! - Somebody else has sold the hold: the sale is refused, since it has another key.

use api_base::i18n::t;
use api_base::problem::Problem;
use api_domain::owner::buyer_email;
use api_domain::{movements, moves, stored_texts};
use rowlock_client::moves::MovePlan;
use rowlock_client::refunds::BookingRefund;
use rowlock_client::types::{Booking, BookingState, Buyer, DirectSale, Receipt, Tender};
use rowlock_client::{Error, Principal};
use rowlock_proto::ErrorCode;

use super::{Move, Settlement, is_money};
use crate::access::find;
use crate::money::payment::refunds::pay_out;

/// Returns the sale of a booking that was sold without a payment provider.
pub(super) fn direct_sale(booking: &Booking) -> Option<DirectSale> {
    let sale = movements::direct_sale(booking)?.clone();
    let Receipt { tender, amount, reference, reason, .. } = sale;
    Some(DirectSale { tender, amount, reference, reason })
}

impl Move<'_> {
    /// Sends the new tickets to the owner of the old order. The hold stays the desk's, so it needs their address.
    pub(super) async fn name_buyer(&self) -> Result<(), Problem> {
        let named = self.new.extras.buyer.as_deref();
        let mut buyer = named.or(self.old.extras.buyer.as_deref()).cloned().unwrap_or_default();
        if let Some(customer) = self.old.owner.customer().filter(|_| buyer.email.is_empty()) {
            if let Some(email) = buyer_email(&self.old) {
                email.clone_into(&mut buyer.email);
            } else if let Some(found) = find::optional(self.app.inventory.user(customer).await)? {
                let user = found.value.user;
                if buyer.name.is_empty() {
                    format!("{} {}", user.first_name, user.last_name)
                        .trim()
                        .clone_into(&mut buyer.name);
                }
                buyer.email = user.email;
            }
        }
        if named != Some(&buyer) && buyer != Buyer::default() {
            self.app.inventory.set_buyer(self.new.id, Some(buyer), self.new.user).await?;
        }
        Ok(())
    }

    /// Returns the sum that was refunded, if the move is complete.
    pub(super) fn returned_earlier(&self) -> Option<u64> {
        let origin = moves::moved_from(&self.new, &self.new.ledger).map(|it| it.order);
        let is_own = origin == Some(self.old.id.reference())
            || direct_sale(&self.new)?.tender == Tender::Free;
        movements::refunded_by_move(&self.old, &self.new).filter(|_| is_own)
    }

    pub(super) async fn sell_and_return(
        &self,
        sale: DirectSale,
        plan: MovePlan,
    ) -> Result<Settlement, Problem> {
        let tender = Some(sale.tender).filter(|&it| is_money(it)).or(self.instruction.tender);
        let seller = Principal::seller(self.caller.user);
        let sold = self
            .app
            .inventory
            .confirm_direct(self.new.id, sale, seller, self.request().key())
            .await;
        let sold = sold.map_err(|error| Problem::of_booking(error, &self.new))?.value;
        if sold.state != BookingState::Confirmed {
            let detail = "the new booking was refunded; hold the places again";
            return Err(Problem::new(ErrorCode::BookingStateConflict, detail));
        }
        let old = match Box::pin(self.return_old(plan)).await {
            Ok(old) => old,
            // A request in another language has made the return meanwhile.
            Err(error) if error.code() == Some(ErrorCode::IdempotencyKeyReused) => {
                self.app.inventory.booking(self.old.id).await?.value
            }
            Err(refused @ Error::Refused(_)) => {
                let mut undo = BookingRefund::default();
                t!("The move to this date was not possible").clone_into(&mut undo.reason);
                undo.paid =
                    tender.map(|tender| (tender, stored_texts::MOVE_UNDONE_REFERENCE.to_owned()));
                Box::pin(self.refund(&sold, undo)).await?;
                return Err(Problem::of_booking(refused, &self.old));
            }
            Err(error) => return Err(error.into()),
        };

        Ok(self.settlement(tender, movements::refunded_by_move(&old, &sold).unwrap_or(0), true))
    }

    async fn return_old(&self, mut plan: MovePlan) -> Result<Booking, Error> {
        if self.is_recorded {
            // No attempt of the hold waits for this, but the refund is recorded as a move's.
            plan.attempt = 0;
            let (app, seller) = (self.app, Principal::seller(self.caller.user));
            let old = app.inventory.move_out(plan.old, plan, seller, self.request().key()).await?;
            return Ok(pay_out(app, &self.old, old.map(|it| it.booking)).await.value);
        }
        let mut order = BookingRefund::default();
        (order.places, order.reason) = (plan.places, plan.reason);
        order.paid = plan.payout.map(|it| (it.tender, it.reference));
        self.refund(&self.old, order).await
    }

    async fn refund(&self, booking: &Booking, order: BookingRefund) -> Result<Booking, Error> {
        let (app, seller) = (self.app, Principal::seller(self.caller.user));
        let decided = app.inventory.refund_booking(booking.id, order, seller, self.request().key());
        Ok(pay_out(app, booking, decided.await?.map(|it| it.booking)).await.value)
    }
}
