//! Gives a buyer the same seats on each remaining date.
//!
//! ```text
//! reserve the seats on each date ──┬──> exchange each date ──> change the subscription ──> email each person
//!                                  └──> one is refused: release all
//! ```
//!
//! The code handles these failures:
//! - A new seat is taken on one date: no date changes. Once all are reserved, nobody else can take them.
//! - A former runner releases under the decision: it can't, since giving up is a stored decision too.
//! - It reserves after the release: the cluster remembers that the reservation has ended, and refuses.
//! - A ticket is used, moved or refunded after the decision: its date keeps its seats, and is named in the outcome.
//! - The request is repeated after its operation was forgotten: the keys in the bookings show its exchanges.

use std::collections::BTreeMap;

use api_base::problem::Problem;
use api_base::time;
use api_domain::owner::StoredOrder;
use api_domain::places::PlaceKind;
use api_domain::purchase::{
    DateCommand, DateRefusal, Purchase, RemainingDate, Reseating, has_exchange_part, part_key,
};
use futures_util::future::BoxFuture;
use rowlock_client::reservations::{Reservation, WantedPlaces};
use rowlock_client::types::{BookingId, ExchangeOrder, OrganisationId, RequestKey};
use rowlock_client::{Answered, Error, Principal};
use rowlock_facts::dates_change::{Kind, Mark};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::restored::{mark_of, set_mark};
use super::{
    Changed, Found, Outcome, Scope, ScopedDate, answer, earlier_outcome, find_dates, named_order,
    naming_date, no_tickets, problem_of, progress, reason_for_skipping, require_known,
};
use crate::access::order::OrderAccess;
use crate::access::{Permission, find, purchases};
use crate::app::{App, Call};
use crate::notify::holders::{self, DateChange};
use crate::notify::purchases as notices;
use crate::operations::{self, Goal, Next, Origin, Run, Subject};
use crate::purchase::apply_to_date;
use crate::seasons::same_seats::substituted_seats;
use crate::seasons::stock;

pub async fn reseat(
    call: &Call,
    access: OrderAccess,
    order: ExchangeOrder,
) -> Result<Changed, Problem> {
    let (app, key) = (&call.app, call.request.key());
    let Answered { value: named, at } = named_order(access, Permission::Sell)?;
    let (id, taken) = (named.id, order.take.seats);

    let fingerprint = operations::fingerprint(&(&order.give_seats, &taken));
    let earlier = earlier_outcome::<ReseatDates>(call, &named, fingerprint);
    if let Some(outcome) = Box::pin(earlier).await? {
        return answer(app, id, outcome).await;
    }

    let found = Box::pin(find_dates(call, named, Permission::Sell, &order.give_seats)).await?;
    let layout = find::layout_for(app, found.purchase.named()).await?;
    require_known(&layout, &taken)?;
    let is_repeat = Box::pin(has_begun(app, &found, &taken, key)).await?;

    let Found { purchase, scope, dates, same_seats } = found;
    let (mut new_seats, mut reseatings) = (Vec::new(), Vec::new());
    for date in dates {
        let seats = Box::pin(same_seats.on(app, date.order.event, &taken)).await?;
        let seats: Option<Vec<u32>> = seats.into_iter().collect();
        let substituted =
            purchase.booking(date.order.id).map(substituted_seats).unwrap_or_default();
        reseatings.push(Box::pin(reseating(app, date, seats.clone(), &substituted)).await?);
        new_seats.push(seats);
    }

    // The operation checks this again. Most refusals then leave no record.
    match Purchase::reseat_remaining(&reseatings, key).map(|open| open.is_empty()) {
        // An earlier release may have died before its emails, which the journal shows for a day.
        Ok(true) if is_repeat && !app.is_resumed() => {
            return answer(app, id, Outcome::default()).await;
        }
        Err(DateRefusal::NoTickets) if is_repeat => {
            return answer(app, id, Outcome::default()).await;
        }
        Err(refusal) => return Err(Box::pin(problem_of(app, purchase.named(), refusal)).await),
        Ok(_) => {}
    }

    let goal = ReseatDates { scope, taken, new_seats, fingerprint, begun_ms: time::now(at).ms() };
    let outcome = operations::perform(app, Origin::of(call), goal).await?;
    answer(app, id, outcome).await
}

/// True if the request has exchanged a date before. Refuses if no such date has the seats `taken`.
async fn has_begun(
    app: &App,
    found: &Found,
    taken: &[u32],
    key: RequestKey,
) -> Result<bool, Problem> {
    let is_exchanged = |order: &&StoredOrder| has_exchange_part(order.id, &order.ledger, key);
    let exchanged: Vec<_> = found.purchase.bookings().filter(is_exchanged).collect();
    for order in &exchanged {
        let seats = Box::pin(found.same_seats.on(app, order.event, taken)).await?;
        if seats.iter().all(|seat| seat.is_some_and(|seat| order.seats.contains(&seat))) {
            return Ok(true);
        }
    }
    if exchanged.is_empty() { Ok(false) } else { Err(Problem::key_reused()) }
}

async fn reseating(
    app: &App,
    date: RemainingDate,
    new_seats: Option<Vec<u32>>,
    substituted: &[(u32, u32)],
) -> Result<Reseating, Problem> {
    let layout = find::layout_for(app, &date.order).await?;
    let new = || new_seats.iter().flatten().copied();

    let mut categories: BTreeMap<u32, u32> = new()
        .chain(date.order.seats.iter().copied())
        .filter_map(|seat| Some((seat, layout.category_of(PlaceKind::Seat(seat))?)))
        .collect();

    // A substitute has the price of the seat that it stands for, which the cluster keeps for a seat of that category.
    for &(own, substitute) in substituted {
        if let Some(category) = layout.category_of(PlaceKind::Seat(own))
            && new().all(|seat| seat != substitute)
            && new().any(|seat| categories.get(&seat) == Some(&category))
        {
            categories.insert(substitute, category);
        }
    }
    Ok(Reseating { date, new_seats, categories })
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct ReseatDates {
    scope: Scope,
    /// The new seats, in the plan of the named booking.
    taken: Vec<u32>,
    /// The same seats on each date of the scope; `None` if its plan lacks one.
    new_seats: Vec<Option<Vec<u32>>>,
    fingerprint: u64,
    /// The cluster's time, with which it compares a reservation's.
    begun_ms: u64,
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct State {
    phase: Phase,
    /// The decision: the bookings that get new seats.
    reserved: Vec<u128>,
    mark: Option<Mark>,
    outcome: Outcome,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
enum Phase {
    #[default]
    Reserving,
    /// The operation has given up, with this refusal.
    Releasing {
        code: u32,
        detail: String,
        event_id: Option<Value>,
    },
    /// So many dates of the scope are done. The subscription follows the last.
    Exchanging(usize),
    Announcing,
}

impl Goal for ReseatDates {
    const KIND: &'static str = "reseat-dates";
    type State = State;
    type Outcome = Outcome;

    fn skipped(outcome: &Outcome) -> Option<String> {
        outcome.first_reason()
    }

    fn subject(&self) -> Subject {
        BookingId(self.scope.root).into()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.scope.organisation()
    }

    fn fingerprint(&self) -> u64 {
        self.fingerprint
    }

    fn early_outcome(&self, state: &State) -> Option<Outcome> {
        matches!(state.phase, Phase::Announcing).then(|| state.outcome.clone())
    }

    fn advance<'a>(
        &'a self,
        state: &'a mut State,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<Outcome>, Problem>> {
        Box::pin(self.step(state, run))
    }
}

impl ReseatDates {
    async fn step(&self, state: &mut State, run: &Run) -> Result<Next<Outcome>, Problem> {
        let count = self.scope.dates.len();
        match state.phase.clone() {
            Phase::Reserving => {
                match Box::pin(self.reserve(run)).await {
                    Ok(reserved) => {
                        state.mark = Box::pin(self.mark(&reserved, run)).await?;
                        (state.reserved, state.phase) = (reserved, Phase::Exchanging(0));
                    }
                    Err(problem) if problem.status().is_server_error() => return Err(problem),
                    Err(problem) => {
                        let event_id = problem.document().get("eventId").cloned();
                        let code = problem.code().number().into();
                        state.phase = Phase::Releasing { code, detail: problem.detail, event_id };
                    }
                }
                Ok(progress(0, count))
            }
            Phase::Releasing { code, detail, event_id } => {
                for date in &self.scope.dates {
                    self.end_reservation(run, date.id()).await?;
                }

                let code = ErrorCode::from_number(code).unwrap_or(ErrorCode::BookingStateConflict);
                let problem = Problem::new(code, detail);
                Ok(Next::Refused(match event_id {
                    Some(id) => problem.with("eventId", id),
                    None => problem,
                }))
            }
            Phase::Exchanging(done) => {
                let Some((date, seats)) = self.dates().nth(done) else {
                    return Box::pin(self.after_dates(state, run)).await;
                };
                if state.reserved.contains(&date.booking) {
                    Box::pin(set_mark(run, date.id(), state.mark.as_ref(), false)).await?;
                    if let Some(code) = Box::pin(exchange(run, date, seats)).await? {
                        Box::pin(set_mark(run, date.id(), state.mark.as_ref(), true)).await?;
                        state.outcome.skip(date.id(), code);
                    }
                }

                // A former runner may have reserved seats for a date that this decision leaves out.
                self.end_reservation(run, date.id()).await?;
                state.phase = Phase::Exchanging(done + 1);
                Ok(progress(done + 1, count))
            }
            Phase::Announcing => {
                Box::pin(self.announce(run)).await?;
                Ok(Next::Finished(state.outcome.clone()))
            }
        }
    }

    /// Returns the goal of an exchange that no caller repeats.
    pub(super) const fn new(
        scope: Scope,
        taken: Vec<u32>,
        new_seats: Vec<Option<Vec<u32>>>,
        begun_ms: u64,
    ) -> Self {
        Self { scope, taken, new_seats, fingerprint: 0, begun_ms }
    }

    async fn mark(&self, reserved: &[u128], run: &Run) -> Result<Option<Mark>, Error> {
        let bookings = Vec::from_iter(reserved.iter().copied().map(BookingId));
        let reservation = self.reservation(run).id;
        let kind = Kind::Exchange { taken: self.taken.clone(), reservation };
        mark_of(run, &self.scope, &bookings, &[], (kind, self.begun_ms)).await
    }

    fn reservation(&self, run: &Run) -> Reservation {
        Reservation { id: run.request.key().0, begun_ms: self.begun_ms }
    }

    async fn end_reservation(&self, run: &Run, booking: BookingId) -> Result<(), Error> {
        let (app, seller) = (run.app.without_record(), Principal::seller(run.by));
        let key = run.request.step_key();
        match app.inventory.end_reservation(booking, self.reservation(run), seller, key).await {
            // Only an event that a restore has lost refuses, and its reservations are lost with it.
            Ok(_) | Err(Error::Refused(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Returns each date with its new seats.
    fn dates(&self) -> impl Iterator<Item = (&ScopedDate, Option<&[u32]>)> + Send {
        self.scope.dates.iter().zip(Vec::from_iter(self.new_seats.iter().map(Option::as_deref)))
    }

    /// Returns the bookings whose new seats are reserved.
    async fn reserve(&self, run: &Run) -> Result<Vec<u128>, Problem> {
        let app = &run.app.without_record();
        let named = app.inventory.booking(self.scope.named()).await?.value;
        let mut reseatings = Vec::new();
        for (date, seats) in self.dates() {
            reseatings.push(Box::pin(read_date(app, date, seats)).await?);
        }

        let exchanges = match Purchase::reseat_remaining(&reseatings, run.key) {
            Ok(exchanges) => exchanges,
            Err(refusal) => return Err(Box::pin(problem_of(app, &named, refusal)).await),
        };

        let mut reserved = Vec::new();
        for (reseating, ExchangeOrder { give, take, .. }) in exchanges {
            let order = &reseating.date.order.booking;
            let shared_channels = Box::pin(stock::shared_with(app, order)).await?;
            let (seats, types) = (take.seats, take.types);
            let wanted = WantedPlaces { give, seats, standing: Vec::new(), types, shared_channels };

            let (seller, key) = (Principal::seller(run.by), run.request.step_key());
            let sent =
                app.inventory.reserve_places(order.id, self.reservation(run), wanted, seller, key);
            let Err(error) = sent.await else {
                reserved.push(order.id.0);
                continue;
            };

            return Err(match error.code() {
                Some(ErrorCode::SeatTaken | ErrorCode::SeatKept) => {
                    Box::pin(problem_of(app, &named, DateRefusal::SeatTaken(order.event))).await
                }
                _ => naming_date(app, Problem::of_booking(error, order), order.event).await,
            });
        }
        Ok(reserved)
    }

    async fn after_dates(&self, state: &mut State, run: &Run) -> Result<Next<Outcome>, Problem> {
        let is_all_skipped = state.outcome.skipped_dates.len() == state.reserved.len();
        if is_all_skipped && !state.reserved.is_empty() {
            return Ok(Next::Refused(no_tickets()));
        }

        let (taken, mark) = (&self.taken, state.mark.as_ref());
        Box::pin(self.scope.change_subscription(run, taken, mark, &mut state.outcome)).await?;
        state.phase = Phase::Announcing;
        Ok(progress(self.scope.dates.len(), self.scope.dates.len()))
    }

    async fn announce(&self, run: &Run) -> Result<(), Problem> {
        let app = &run.app;
        let purchase = purchases::read(app, self.scope.named()).await?;

        let mut changes = Vec::new();
        for (date, seats) in self.dates() {
            if let (Some(order), Some(seats)) = (purchase.booking(date.id()), seats)
                && has_exchange_part(order.id, &order.ledger, run.key)
            {
                changes.push((order.id, DateChange::NewSeats(seats.to_vec())));
            }
        }
        holders::send(app, changes, run.by, run.key).await?;

        // The email has the tickets of all dates, but is only written for a booking that still has some.
        let has_tickets = |id: &BookingId| purchase.buyers_dates().any(|order| order.id == *id);
        let first = self.scope.dates.iter().map(ScopedDate::id).find(has_tickets);
        match first {
            Some(date) => notices::send_new_seats(app, date, run.by, run.key).await,
            None => Ok(()),
        }
    }
}

async fn read_date(
    app: &App,
    scoped: &ScopedDate,
    new_seats: Option<&[u32]>,
) -> Result<Reseating, Problem> {
    let found = app.inventory.order_with_event(scoped.id()).await?;
    let substituted = substituted_seats(&found.value);
    let date = Box::pin(scoped.load(app, found)).await?;
    reseating(app, date, new_seats.map(<[u32]>::to_vec), &substituted).await
}

/// Gives one date its reserved seats. Returns the reason if its tickets have changed since, so that it can't take them.
async fn exchange(
    run: &Run,
    scoped: &ScopedDate,
    new_seats: Option<&[u32]>,
) -> Result<Option<ErrorCode>, Problem> {
    // The booking recognises a repeat by its key, for longer than the journal would.
    let (app, id) = (&run.app.without_record(), scoped.id());
    let reseating = match Box::pin(read_date(app, scoped, new_seats)).await {
        Err(problem) if problem.status().is_client_error() => return Ok(Some(problem.code())),
        read => read?,
    };
    let order = &reseating.date.order;
    if has_exchange_part(id, &order.ledger, run.key) {
        return Ok(None);
    }

    let exchange = match reseating.exchange() {
        Ok(exchange) => Box::new(exchange),
        Err(DateRefusal::Void(_)) => return Ok(Some(ErrorCode::TicketVoid)),
        Err(DateRefusal::Disputed(_)) => return Ok(Some(ErrorCode::BookingDisputed)),
        Err(_) => return Ok(Some(reason_for_skipping(&reseating.date))),
    };

    let command =
        DateCommand::Exchange { event: order.event, order: exchange, shared_channels: Vec::new() };
    match apply_to_date(app, id, command, Principal::seller(run.by), part_key(run.key, id)).await {
        Ok(_) => Ok(None),
        // A former runner has just made it, from another reading.
        Err(error) if error.code() == Some(ErrorCode::IdempotencyKeyReused) => Ok(None),
        // A waitlist is served within moments, and the seats stay reserved, so the step is tried again.
        Err(Error::Refused(refusal)) if refusal.code != ErrorCode::WaitlistFirst => {
            Ok(Some(refusal.code))
        }
        Err(error) => Err(error.into()),
    }
}
