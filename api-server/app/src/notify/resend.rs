//! Sends an order's tickets because a request asks for it, rather than a change in the feed.

use api_base::problem::Problem;
use api_domain::owner::{Contact, Owner, StoredOrder};
use rowlock_client::Error;
use rowlock_client::types::{BookingId, BookingState};
use rowlock_proto::ErrorCode;

use super::trigger::Trigger;
use super::{NOBODY, Notifier, none_if_missing};
use crate::access::sold_by;
use crate::app::App;
use crate::auth::emails;
use crate::delivery::email_budget::BookingEmail;
use crate::seasons::holds::is_open_renewal;

async fn email_now(app: &App, booking: BookingId, trigger: Trigger) -> Result<(), Error> {
    if !app.mailer.is_configured() {
        return Ok(());
    }
    Box::pin(Notifier::without_feed(app).notify(booking, trigger, NOBODY)).await
}

/// Sends the tickets of an order that was approved in a review.
pub async fn send_approved_tickets(app: &App, booking: BookingId) -> Result<(), Error> {
    email_now(app, booking, Trigger::Sold).await
}

/// Sends an order's tickets again, or says why that is impossible. If `by_staff` is true, it counts against the seller's
/// budget.
pub async fn send_tickets_again(
    app: &App,
    order: &StoredOrder,
    by_staff: bool,
) -> Result<(), Problem> {
    let conflict = |what: &str| Problem::new(ErrorCode::BookingStateConflict, what);
    if order.state != BookingState::Confirmed && !is_open_renewal(order) {
        return Err(conflict("the booking has no tickets"));
    }
    if !sold_by::notifies(app, order).await? {
        return Err(conflict(
            "the organiser's own shop sends this event's emails; download the tickets instead",
        ));
    }
    match Owner::of(order).contact(order, order.user) {
        Contact::Address(_) => {}
        Contact::Nobody => {
            let what = "the buyer has no email address; add one to send the tickets";
            return Err(conflict(what));
        }
        Contact::User(user) => {
            if none_if_missing(app.inventory.user(user).await)?.is_none() {
                return Err(conflict("the buyer has no email address"));
            }
        }
    }
    if by_staff {
        let event = app.cached_event(order.event).await?;
        app.email_budget
            .spend_on_booking(&app.inventory, &event, order.id, BookingEmail::Resent)
            .await?;
    }

    let (booking, trigger) = (order.id, Trigger::Resent { nonce: rand::random() });
    let job = move |app: App| async move {
        email_now(&app, booking, trigger).await.map_err(Problem::from)
    };
    emails::deliver(app, job).await
}
