//! Refunds or reseats all dates that a buyer still has, as an operation on the purchase's root.
//!
//! Owns: the dates that such a change concerns, and its outcome. `api_domain::purchase` decides the commands.
//!
//! Scans don't wait for the operation, nor do requests that were under way when it began. A date that they change after
//! its decision is left as it is, and named in the outcome.

pub(crate) mod refund;
pub(crate) mod reseat;
mod restored;

use api_base::problem::Problem;
use api_base::time;
use api_domain::owner::StoredOrder;
use api_domain::purchase::{DateRefusal, Purchase, RemainingDate};
use api_domain::status::is_upcoming;
use rowlock_client::types::{Booking, BookingId, EventId, OrganisationId};
use rowlock_client::{Answered, Error, Refusal};
use rowlock_facts::dates_change::Mark;
use rowlock_proto::ErrorCode;
use rowlock_proto::currency::cash_step;
use serde::{Deserialize, Serialize};
use serde_json::json;
use utoipa::ToSchema;

pub(super) use self::refund::announce_refund;
pub use self::refund::refund;
pub use self::reseat::reseat;
pub(super) use self::restored::finish_divided;
use super::pending_changes::current_purchase;
use crate::access::order::OrderAccess;
use crate::access::{Permission, find, load, purchases};
use crate::app::{App, Call};
use crate::layout::Layout;
use crate::money::payment::after_restore;
use crate::operations::{self, Goal, Run};
use crate::seasons::holds::on_date;
use crate::seasons::same_seats::{SameSeats, substituted_seats};
use crate::seasons::subscriptions;

/// A date that has changed while a refund or an exchange of all remaining dates ran, so that some of its tickets were left
/// as they are.
#[derive(Clone, Debug, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct SkippedDate {
    pub booking_id: String,
    /// The error code that a change of this date alone would have got, such as `ticket-redeemed`.
    pub code: String,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Outcome {
    skipped_dates: Vec<SkippedDate>,
}

impl Outcome {
    fn first_reason(&self) -> Option<String> {
        self.skipped_dates.first().map(|date| date.code.clone())
    }

    fn skip(&mut self, booking: BookingId, code: ErrorCode) {
        let (booking_id, code) = (booking.to_string(), code.as_str().to_owned());
        self.skipped_dates.push(SkippedDate { booking_id, code });
    }
}

/// The answer to a change of the remaining dates.
#[derive(Debug)]
pub struct Changed {
    /// The booking that the request names.
    pub booking: Answered<Booking>,
    pub skipped: Vec<SkippedDate>,
}

async fn answer(app: &App, named: BookingId, outcome: Outcome) -> Result<Changed, Problem> {
    let booking = app.inventory.booking(named).await;
    let booking = booking.map_err(|error| Problem::from(error).after_side_effect())?;
    Ok(Changed { booking, skipped: outcome.skipped_dates })
}

/// Returns the named order, if the caller has the permission for its event.
fn named_order(
    access: OrderAccess,
    permission: Permission,
) -> Result<Answered<StoredOrder>, Problem> {
    let (found, is_staff) = access.resolve(true)?;
    if is_staff { Ok(found) } else { Err(permission.not_allowed()) }
}

/// Returns the outcome of an earlier attempt of the request, whose own effect would fail the checks of this one.
async fn earlier_outcome<G: Goal<Outcome = Outcome>>(
    Call { app, request, .. }: &Call,
    named: &StoredOrder,
    fingerprint: u64,
) -> Result<Option<Outcome>, Problem> {
    if !request.repeatable {
        return Ok(None);
    }

    let root = purchases::of(app, named.clone()).await?.root().id;
    let earlier = operations::earlier::<G>(app, root.into(), request.key(), fingerprint).await?;

    // A request that an earlier release has finished has no operation.
    Ok(earlier.or_else(|| app.is_replay().then(Outcome::default)))
}

/// The bookings that a change concerns, and for which its author had the right.
#[derive(Debug, Deserialize, Serialize)]
struct Scope {
    root: u128,
    named: u128,
    organisation: Option<u128>,
    dates: Vec<ScopedDate>,
    /// The seats that are given up, in the plan of the named booking. A substitute counts as the seat that it stands for.
    given: Vec<u32>,
}

#[derive(Debug, Deserialize, Serialize)]
struct ScopedDate {
    booking: u128,
    /// As in [`RemainingDate`].
    seats: Option<Vec<u32>>,
}

/// A purchase as a request has found it.
struct Found {
    purchase: Purchase,
    scope: Scope,
    /// One for each date of the scope.
    dates: Vec<RemainingDate>,
    same_seats: SameSeats,
}

/// Reads the purchase and its remaining dates. `seats` are of the named booking's event; none stand for all places.
async fn find_dates(
    Call { app, caller, .. }: &Call,
    named: StoredOrder,
    permission: Permission,
    seats: &[u32],
) -> Result<Found, Problem> {
    let layout = find::layout_for(app, &named).await?;
    require_known(&layout, seats)?;
    let organisation = app.cached_event(named.event).await?.spec.organisation;

    let purchase = Box::pin(current_purchase(app, named)).await?;
    let actor = purchases::actor(app, caller, &purchase, (permission, true)).await?;

    let same_seats = Box::pin(SameSeats::read(app, &purchase)).await?;
    let given = Box::pin(same_seats.own_seats(app, purchase.named(), seats)).await?;

    let (mut dates, mut scoped) = (Vec::new(), Vec::new());
    for member in purchase.buyers_dates().collect::<Vec<_>>() {
        let found = app.inventory.order_with_event(member.id).await?;
        if !is_upcoming(&find::event_with(app, &found.value).await?, time::now(found.at)) {
            continue;
        }
        if !actor.is_staff_of(member) {
            return Err(permission.not_allowed());
        }
        let booking = Answered { value: found.value.booking.clone(), at: found.at };
        Box::pin(after_restore::check_booking(app, &booking)).await;

        let own_seats = Box::pin(seats_on(app, &same_seats, member, &given)).await?;

        let date =
            ScopedDate { booking: member.id.0, seats: (!seats.is_empty()).then_some(own_seats) };
        dates.push(Box::pin(date.load(app, found)).await?);
        scoped.push(date);
    }

    let scope = Scope {
        root: purchase.root().id.0,
        named: purchase.named().id.0,
        organisation: organisation.map(|id| id.0),
        dates: scoped,
        given,
    };
    Ok(Found { purchase, scope, dates, same_seats })
}

/// Returns the seats of one date that stand for those that are `given` up.
async fn seats_on(
    app: &App,
    same_seats: &SameSeats,
    date: &StoredOrder,
    given: &[u32],
) -> Result<Vec<u32>, Problem> {
    let seats = Box::pin(same_seats.on(app, date.event, given)).await?;
    let mut seats = Vec::from_iter(seats.into_iter().flatten());
    for (own, substitute) in substituted_seats(date) {
        if seats.contains(&own) {
            seats.push(substitute);
        }
    }
    Ok(seats)
}

impl ScopedDate {
    const fn id(&self) -> BookingId {
        BookingId(self.booking)
    }

    async fn load(&self, app: &App, found: Answered<StoredOrder>) -> Result<RemainingDate, Error> {
        let cash_step = cash_step_of(app, found.value.event).await?;
        let order = load::order(app, found).await?.value;
        Ok(RemainingDate { order, cash_step, seats: self.seats.clone() })
    }
}

impl Scope {
    const fn named(&self) -> BookingId {
        BookingId(self.named)
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    /// Changes the subscription, if the purchase has one. It gets the seats `taken` for those that were given up.
    async fn change_subscription(
        &self,
        run: &Run,
        taken: &[u32],
        mark: Option<&Mark>,
        outcome: &mut Outcome,
    ) -> Result<(), Problem> {
        // A repair has a derived key. The subscription may have had its change, and an edit by staff since.
        if rowlock_client::key::is_part_key(run.key) {
            return Ok(());
        }

        let Run { app, by, .. } = run;
        let purchase = purchases::read(app, self.named()).await?;
        let changing =
            subscriptions::follow_remaining_dates(app, *by, &purchase, &self.given, taken);
        match Box::pin(changing).await {
            // The dates have changed, so a refusal must not keep their emails back.
            Err(problem) if problem.status().is_client_error() => {
                outcome.skip(purchase.root().id, problem.code());
            }
            changed => changed?,
        }

        if let Some(mark) = mark {
            Box::pin(subscriptions::record_followed(app, &purchase, mark, *by)).await?;
        }
        Ok(())
    }
}

/// Returns the progress after `done` dates. The subscription and the emails count as one more.
fn progress<T>(done: usize, dates: usize) -> operations::Next<T> {
    let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
    operations::Next::Continue { done: count(done), total: count(dates + 1) }
}

async fn cash_step_of(app: &App, event: EventId) -> Result<u64, Error> {
    let event = app.cached_event(event).await?;
    Ok(cash_step(event.spec.currency.as_bytes(), &event.spec.time_zone))
}

fn require_known(layout: &Layout, seats: &[u32]) -> Result<(), Problem> {
    if seats.iter().all(|&seat| layout.place(seat).is_some()) {
        return Ok(());
    }
    Err(Problem::new(ErrorCode::SeatUnknown, "a seat is not in the plan of this booking's event"))
}

/// Returns the reason why a date has lost tickets that a change was to reach.
fn reason_for_skipping(date: &RemainingDate) -> ErrorCode {
    if date.has_used_ticket() { ErrorCode::TicketRedeemed } else { ErrorCode::BookingStateConflict }
}

fn no_tickets() -> Problem {
    let detail = "no remaining date of this purchase has such a ticket that is unused";
    Problem::new(ErrorCode::BookingStateConflict, detail)
}

async fn problem_of(app: &App, named: &Booking, refusal: DateRefusal) -> Problem {
    let (event, code, detail) = match refusal {
        DateRefusal::NoTickets => return no_tickets(),
        DateRefusal::TooMuch { limit } => {
            let code = ErrorCode::RefundTooMuch;
            let refusal =
                Refusal { code, limit, seats: Vec::new(), detail: String::new(), at: None };
            return Problem::of_booking(Error::Refused(refusal), named);
        }
        DateRefusal::Disputed(event) => {
            (event, ErrorCode::BookingDisputed, "a chargeback stands against the payment")
        }
        DateRefusal::RefundLimit(event) => (
            event,
            ErrorCode::RefundLimitReached,
            "the booking has had too many refunds of an amount",
        ),
        DateRefusal::Void(event) => {
            (event, ErrorCode::TicketVoid, "a ticket is void; change the dates one by one")
        }
        DateRefusal::SeatTaken(event) => (
            event,
            ErrorCode::SeatTaken,
            "a seat is not free; choose others, or change the dates one by one",
        ),
        DateRefusal::Unequal(event) => (
            event,
            ErrorCode::BookingStateConflict,
            "the new seats differ from the old ones in number or category; change the dates one by one",
        ),
    };
    naming_date(app, Problem::new(code, detail), event).await
}

async fn naming_date(app: &App, problem: Problem, event: EventId) -> Problem {
    match app.cached_event(event).await {
        Ok(event) => on_date(problem, &event).with("eventId", json!(event.id.to_string())),
        Err(error) => error.into(),
    }
}
