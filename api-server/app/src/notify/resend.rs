//! Sends an order's tickets because a request asks for it, rather than a change in the feed.

use api_base::problem::Problem;
use api_domain::owner::{Contact, Owner, StoredOrder};
use rowlock_client::Error;
use rowlock_client::types::{BookingId, BookingState, EventId, OrganisationId};
use rowlock_proto::ErrorCode;
use rowlock_proto::shard::hash64;
use serde::{Deserialize, Serialize};

use super::trigger::Trigger;
use super::{NOBODY, Notifier, none_if_missing};
use crate::access::sold_by;
use crate::app::App;
use crate::auth::emails;
use crate::delivery::email_budget::BookingEmail;
use crate::operations::{self, Origin, Run, ShortChange, Subject};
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
pub(crate) async fn send_tickets_again(
    app: &App,
    origin: Origin,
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

    let organisation = app.cached_event(order.event).await?.spec.organisation.map(|id| id.0);
    let goal = ResendTickets { booking: order.id.0, event: order.event.0, organisation, by_staff };
    operations::perform(app, origin, goal).await
}

/// Charges the budget for tickets that are sent again, and sends them.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct ResendTickets {
    booking: u128,
    event: u128,
    organisation: Option<u128>,
    by_staff: bool,
}

impl ShortChange for ResendTickets {
    const NAME: &'static str = "resend-tickets";

    fn record(&self) -> Subject {
        BookingId(self.booking).into()
    }

    fn desk(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    async fn change(&self, Run { app, key, .. }: &Run) -> Result<(), Problem> {
        if !self.by_staff {
            return Ok(());
        }

        let event = app.cached_event(EventId(self.event)).await?;
        let (booking, kind) = (BookingId(self.booking), BookingEmail::Resent(*key));
        app.email_budget.spend_on_booking(&app.inventory, &event, booking, kind).await
    }

    async fn announce(&self, run: &Run) -> Result<(), Problem> {
        let booking = BookingId(self.booking);
        let trigger = Trigger::Resent { nonce: hash64(&run.key.to_bytes()), is_recall: false };
        let job = move |app: App| async move {
            email_now(&app, booking, trigger).await.map_err(Problem::from)
        };
        emails::deliver(&run.app, job).await
    }
}
