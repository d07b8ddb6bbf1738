//! Waitlists: joining and leaving one, accepting its offers, and its settings.

use api_base::problem::Problem;
use rowlock_client::types::{Booking, Event, EventId, UserId};
use rowlock_client::waitlist::{WaitStanding, Waiter, WaiterPage, Waitlist, WaitlistRules, Wish};
use rowlock_client::{Answered, Error, Position, Refusal};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::access;
use crate::app::{App, Call};
use crate::layout::{Layout, indexes_of_names};
use crate::orders::buyers;

/// Maximum places per entry; the core has the same limit.
pub const QUANTITY_MAX: u32 = 32;
/// Shortest and longest duration of an offer; the core has the same limits.
const OFFER_SECONDS_MIN: u64 = 10;
const OFFER_SECONDS_MAX: u64 = 7 * 24 * 60 * 60;

/// Checks a request for places, whose quantity came in `field`. The wish asks for no particular kind of seats yet.
pub fn wish(
    layout: &Layout,
    field: &str,
    quantity: u32,
    categories: &[String],
) -> Result<Wish, Problem> {
    if quantity == 0 || quantity > QUANTITY_MAX {
        return Err(Problem::field(field, format!("must be 1 to {QUANTITY_MAX}")));
    }
    let names = layout.map.categories.iter().map(|category| category.name.as_str());
    let categories = indexes_of_names("categories", categories, names)?;
    Ok(Wish { quantity, categories, adjacent: false, accessible: false })
}

/// Returns the user's latest entry.
pub async fn entry(app: &App, event: EventId, user: UserId) -> Result<Answered<Waiter>, Error> {
    app.inventory.waiter(event, user).await
}

/// Puts the caller on the waitlist of an event.
pub async fn enter(call: &Call, event: &Event, wish: Wish) -> Result<Answered<Waiter>, Problem> {
    let Call { app, caller, request } = call;
    buyers::require_eligible(app, caller, event.id).await?;
    match app.inventory.join_waitlist(event.id, wish, caller.user, request.key()).await {
        Ok(joined) => access::shop::note_waiting(call).await.map(|()| joined),
        // The cluster also uses this code for the limit of seats per user. The value of `limit`
        // tells which limit was exceeded.
        Err(Error::Refused(Refusal { code: ErrorCode::LimitExceeded, limit, .. }))
            if limit != u64::from(event.spec.max_seats_per_user) =>
        {
            let detail =
                format!("you have reached the limit of {limit} entries per user for this waitlist");
            Err(Problem::new(ErrorCode::LimitExceeded, detail).with("maxEntries", json!(limit)))
        }
        Err(error) => Err(access::refusal_problem(app, caller, event.id, error).await),
    }
}

/// Withdraws the caller's latest entry, or declines its offer.
pub async fn withdraw(call: &Call, event: EventId) -> Result<Position, Problem> {
    let Call { app, caller, request } = call;
    let entry = app.inventory.waiter(event, caller.user).await?.value.entry;
    let left = app.inventory.leave_waitlist(event, entry, caller.user, request.key()).await;
    let left = match left {
        Ok(left) => left,
        Err(error) => return Err(access::refusal_problem(app, caller, event, error).await),
    };
    match left.value.standing {
        // A paid offer is an ordinary booking, so it has to be refunded instead.
        WaitStanding::Bought => Err(Problem::new(
            ErrorCode::BookingStateConflict,
            "the offer is paid already, so it can't be declined",
        )),
        WaitStanding::Waiting
        | WaitStanding::Offered
        | WaitStanding::Declined
        | WaitStanding::RanOut
        | WaitStanding::PassedOver
        | WaitStanding::Left
        | WaitStanding::EventOver => Ok(left.at),
    }
}

/// Accepts the caller's offer, which restarts the hold's timer. The timer can be restarted only once.
pub async fn accept_offer(call: &Call, event: EventId) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, request } = call;
    let entry = app.inventory.waiter(event, caller.user).await?.value.entry;
    match app.inventory.accept_offer(event, entry, caller.user, request.key()).await {
        Ok(accepted) => Ok(accepted),
        Err(error) => Err(access::refusal_problem(app, caller, event, error).await),
    }
}

pub async fn set_rules(
    call: &Call,
    event: EventId,
    open: bool,
    offer_seconds: u64,
) -> Result<Answered<Waitlist>, Problem> {
    let Call { app, caller, request } = call;
    if !(OFFER_SECONDS_MIN..=OFFER_SECONDS_MAX).contains(&offer_seconds) {
        let detail = format!("must be {OFFER_SECONDS_MIN} to {OFFER_SECONDS_MAX}");
        return Err(Problem::field("offerSeconds", detail));
    }
    let rules = WaitlistRules { offer_ms: offer_seconds * 1_000, closed: !open };
    app.inventory.set_waitlist(event, rules, caller.user, request.key()).await?;
    Ok(app.inventory.waitlist(event).await?)
}

/// Returns the waitlist and a page of its entries. With `all`, the page includes entries that are over.
pub async fn list(
    app: &App,
    event: EventId,
    from: u32,
    limit: u32,
    all: bool,
) -> Result<(Waitlist, Answered<WaiterPage>), Error> {
    let list = app.inventory.waitlist(event).await?.value;
    Ok((list, app.inventory.waiters(event, from, limit, !all).await?))
}
