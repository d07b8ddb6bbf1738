//! Reads what a booking's view shows besides the booking. Failures are ignored, because the request itself may have
//! succeeded already.

use api_domain::owner::Owner;
use rowlock_client::ledger::Ledger;
use rowlock_client::types::Booking;

use crate::access::{self, Permission};
use crate::app::App;
use crate::identity::caller::Caller;
use crate::tickets::people::PersonView;

/// Returns true if the booking has manager-only details and the caller manages the event. Most
/// bookings have no such details, and then the access check is skipped.
pub async fn shows_manager_details(app: &App, caller: &Caller, booking: &Booking) -> bool {
    (booking.extras.money.is_some() || booking.extras.risk.is_some())
        && access::is_allowed_best_effort(app, caller, Permission::Manage, booking.event).await
}

/// Returns cash rounding and the details of refunds and moves. They take another read, which most bookings don't need.
pub async fn ledger(app: &App, booking: &Booking) -> Result<Option<Ledger>, rowlock_client::Error> {
    if booking.extras.money.is_none() && booking.extras.refunds.is_empty() {
        return Ok(None);
    }
    Ok(Some(*app.inventory.order(booking.id).await?.value.ledger))
}

/// Returns the buyer. Only sellers can see another user's booking, and they are also shown the account that bought it.
pub async fn buyer(app: &App, caller: &Caller, booking: &Booking) -> Option<PersonView> {
    let named = PersonView::of_buyer(booking);
    if named.is_some() || booking.user == caller.user {
        return named;
    }
    if Owner::of(&app.inventory.order(booking.id).await.ok()?.value).is_organiser() {
        // The user of a desk sale is the clerk, whose name is not the buyer's.
        return Some(PersonView { user_id: booking.user.to_string(), ..PersonView::default() });
    }
    PersonView::of(app, booking.user).await.ok()
}
