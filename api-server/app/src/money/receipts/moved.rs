//! The part of a receipt or credit note that is about a move to another date.

use api_base::problem::Problem;
use api_domain::movements::{self, payments, refunds};
use api_domain::moves::moved_from;
use rowlock_client::Error;
use rowlock_client::ledger::Ledger;
use rowlock_client::types::Booking;

use super::content::{Moved, Subject};
use super::lines::to_signed;
use crate::app::App;

type BookingWithLedger<'a> = (&'a Booking, &'a Ledger);

pub(super) async fn of(
    app: &App,
    own: BookingWithLedger<'_>,
    subject: Subject,
) -> Result<Option<Moved>, Problem> {
    let (booking, ledger) = own;
    let refund = match subject {
        Subject::Sale => None,
        Subject::Payment(_) => return Ok(None),
        Subject::Refund(number) => movements::refund(booking, number.into()),
    };
    let other = refund
        .map_or_else(|| Some(moved_from(booking, ledger)?.order), |it| it.counterpart(ledger));
    let Some(order) = other else { return Ok(None) };
    let moved = |amount| Some(Moved { order: order.to_string(), amount: to_signed(amount) });
    // The new order may not be sold yet.
    if let Some(refund) = refund.filter(|it| it.is_carried(ledger)) {
        return Ok(moved(refund.amount));
    }
    let other = match app.inventory.order_by_locator(order.0).await {
        Err(Error::Refused(_)) => return Ok(None),
        found => found?.value,
    };
    let other = (&other.booking, &*other.ledger);
    Ok(match refund {
        None => set_against(other, own),
        Some(refund) => {
            set_against(own, other).map(|amount| refund.credited_order().map_or(0, |_| amount))
        }
    }
    .and_then(moved))
}

/// Returns the amount that did not change hands; `None` unless each order names the other. Orders that were stored under
/// cluster version 1 or 2 do so only in texts, which people write too.
fn set_against(
    (old, old_ledger): BookingWithLedger<'_>,
    (new, new_ledger): BookingWithLedger<'_>,
) -> Option<u64> {
    let link = moved_from(new, new_ledger).filter(|it| it.order == old.id.reference())?;
    let to = new.id.reference();
    let refund = refunds(old).find(|it| it.counterpart(old_ledger) == Some(to))?;
    let credit = old_ledger.payout(refund.number).filter(|_| refund.credited_order() == Some(to));
    let price = payments(new).next()?.amount;
    Some(credit.map_or(link.carried.total(), |it| it.amount.min(price)))
}
