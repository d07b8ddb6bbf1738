//! Gives all dates of an open renewal other terms, as an operation on its lead. The cluster begins no payment meanwhile.
//!
//! ```text
//!   New ──> Reserving ──> Decided ──> Applied
//!    │          └──> Abandoned ──> refused
//!    └──> Decided, if no date needs other places
//! ```
//!
//! The code handles these failures:
//! - A new place is taken on one date: the other reservations end, and the renewal has given up nothing.
//! - Another change came first: this one has seen other terms, and is refused, so two changes never mix.
//! - A runner is paused until a later change is done: the journal skips its amendments.
//! - The renewal expires after the decision: all its dates are released.
//! - Its first date is cancelled after the decision: the others get the new terms, and the move takes those along.
//! - A restore or an earlier release has left dates that differ: they get the lead's terms when the renewal is opened.

use api_base::problem::Problem;
use api_base::time;
use api_domain::owner::StoredOrder;
use futures_util::future::{BoxFuture, join_all};
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::reservations::{Reservation, WantedPlaces};
use rowlock_client::types::{BookingId, BookingState, EventId, EventState, OrganisationId};
use rowlock_client::{CLUSTER, Principal};
use rowlock_facts::incomplete_renewals;
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use super::holds::{self, HeldDate, SeasonTicket};
use super::records::subscription;
use super::renewal_terms::{Contents, Exceptions, RenewalTerms};
use super::stock::Plans;
use super::{CONCURRENT_RENEWALS_MAX, Season, deadline, unless_refused};
use crate::app::{App, Call};
use crate::operations::{self, Goal, Next, Origin, Run, StoredRefusal, Subject};
use crate::request::Request;

pub(crate) fn not_open() -> Problem {
    let detail = "the booking is not a renewal that waits for its payment";
    Problem::new(ErrorCode::BookingStateConflict, detail)
}

/// The terms that a renewal is to get. Without `contents` and `until_ms`, all dates get those that are stored.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Amendment {
    lead: u128,
    organisation: Option<u128>,
    contents: Option<NewContents>,
    /// A later deadline.
    until_ms: Option<u64>,
}

#[derive(Debug, Deserialize, Serialize)]
struct NewContents {
    /// The request was checked against these.
    seen: Contents,
    wanted: Contents,
}

/// The bookings for which places may be reserved. They are stored before the first reservation, so that all are ended.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Reserved {
    bookings: Vec<u128>,
    /// The cluster's time, which its reservations go by.
    begun_ms: u64,
}

impl Reserved {
    fn reservation(&self, run: &Run) -> Reservation {
        Reservation { id: run.request.key().0, begun_ms: self.begun_ms }
    }

    async fn end(&self, run: &Run) -> Result<(), Problem> {
        let app = run.app.without_record();
        let mut endings = Vec::new();
        for &booking in &self.bookings {
            let (id, key) = (BookingId(booking), run.request.step_key());
            endings.push(app.inventory.end_reservation(id, self.reservation(run), CLUSTER, key));
        }
        for ended in join_all(endings).await {
            unless_refused(ended)?;
        }
        Ok(())
    }
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) enum Phase {
    #[default]
    New,
    Reserving(Reserved),
    Decided(Reserved),
    Abandoned(Reserved, StoredRefusal),
    /// All dates have the terms, and only an email is left.
    Applied,
}

/// A renewal as it is now, and the terms that it is to have.
struct Reading {
    ticket: SeasonTicket,
    season: Season,
    stored: Contents,
    terms: RenewalTerms,
}

impl Reading {
    /// Returns the further dates, and holds those that the renewal lacks.
    async fn parts(&self, app: &App) -> Result<Vec<HeldDate>, Problem> {
        if self.ticket.has_all_dates(&self.season) {
            return Ok(self.ticket.parts().to_vec());
        }
        Box::pin(holds::hold_parts(app, &self.season, self.ticket.lead(), Some(&self.terms))).await
    }

    /// Returns the dates whose places, concessions or prices differ from the terms.
    async fn differing_dates(&self, app: &App) -> Result<Vec<HeldDate>, Problem> {
        let mut dates = self.parts(app).await?;
        dates.insert(0, self.ticket.dates[0].clone());
        dates.retain(|(order, date)| !self.terms.match_places_of(order, date));
        Ok(dates)
    }
}

impl Amendment {
    pub(crate) fn of(season: &Season, lead: BookingId) -> Self {
        let organisation = season.stored_organisation();
        Self { lead: lead.0, organisation, contents: None, until_ms: None }
    }

    pub(crate) fn with_contents(self, old: &RenewalTerms, new: &RenewalTerms) -> Self {
        let (seen, wanted) = (old.contents(), new.contents());
        Self { contents: (seen != wanted).then_some(NewContents { seen, wanted }), ..self }
    }

    pub(crate) fn with_deadline(self, until_ms: Option<u64>) -> Self {
        Self { until_ms, ..self }
    }

    pub(crate) const fn lead(&self) -> BookingId {
        BookingId(self.lead)
    }

    pub(crate) const fn changes_contents(&self) -> bool {
        self.contents.is_some()
    }

    async fn read(&self, app: &App) -> Result<Reading, Problem> {
        let ticket = Box::pin(SeasonTicket::read_by_id(app, self.lead())).await?;
        let season = Box::pin(Season::read(app, &ticket.record.season)).await?.value;
        let terms = Box::pin(RenewalTerms::read(app, &season, ticket.lead())).await?;
        let mut terms = terms.ok_or_else(not_open)?;

        let stored = terms.contents();
        if let Some(contents) = &self.contents {
            terms.set_contents(contents.wanted.clone());
        }
        if let Some(until_ms) = self.until_ms {
            (terms.until_ms, terms.is_extension) = (terms.until_ms.max(until_ms), true);
        }
        Ok(Reading { ticket, season, stored, terms })
    }

    /// Returns the bookings that need a reservation.
    async fn check(&self, app: &App) -> Result<Reserved, Problem> {
        let lead = app.inventory.order(self.lead()).await?;
        if !holds::is_open_renewal(&lead.value) {
            return Err(not_open());
        }
        let mut reserved = Reserved { bookings: Vec::new(), begun_ms: time::now(lead.at).ms() };
        let Some(contents) = &self.contents else { return Ok(reserved) };

        let reading = Box::pin(self.read(app)).await?;
        if reading.stored != contents.seen {
            let detail = "the renewal was changed meanwhile; check it, and try again";
            return Err(Problem::new(ErrorCode::BookingStateConflict, detail));
        }

        // Subscribers choose their concessions at the checkout, also while a shard can't reserve yet.
        for (order, _) in Box::pin(reading.differing_dates(app)).await? {
            if operations::is_available(app, order.id.slot()).await? {
                reserved.bookings.push(order.id.0);
            }
        }
        Ok(reserved)
    }

    async fn reserve(&self, run: &Run, reserved: &Reserved) -> Result<(), Problem> {
        let app = &run.app.without_record();
        let reading = Box::pin(self.read(app)).await?;
        let mut dates = Box::pin(reading.differing_dates(app)).await?;
        dates.retain(|(order, _)| reserved.bookings.contains(&order.id.0));

        let terms = &reading.terms;
        let has_types = terms.types.iter().any(|name| !name.is_empty());
        let mut commands = Vec::new();
        for (order, date) in &dates {
            let wanted = WantedPlaces {
                seats: terms.seats_on(date.id),
                standing: terms.standing.clone(),
                types: if has_types { terms.types.clone() } else { Vec::new() },
                ..WantedPlaces::default()
            };
            let (reservation, key) = (reserved.reservation(run), run.request.step_key());
            commands.push(app.inventory.reserve_places(
                order.id,
                reservation,
                wanted,
                CLUSTER,
                key,
            ));
        }

        let first = reading.ticket.lead().event;
        for (answer, (_, date)) in join_all(commands).await.into_iter().zip(&dates) {
            answer.map_err(|error| holds::on_date(Problem::of_event(error, first), date))?;
        }
        Ok(())
    }

    async fn apply(&self, run: &Run) -> Result<(), Problem> {
        let unrecorded = &run.app.without_record();
        let reading = Box::pin(self.read(unrecorded)).await?;
        let Reading { ticket, season, terms, .. } = &reading;
        let lead = ticket.lead();

        match &self.contents {
            Some(NewContents { seen, wanted }) if seen.exceptions != wanted.exceptions => {
                let origin = (Principal::seller(run.by), run.request.for_part("exceptions").key());
                let store = |stored: &mut _| wanted.exceptions.store_in(stored);
                subscription::update_once(&run.app, season, lead, origin, store).await?;
            }
            None if self.until_ms.is_none() => terms.check_plans()?,
            Some(_) | None => {}
        }

        // The season's record must cover a hold's deadline. It can be lowered until a lead has that, so it is raised twice.
        self.cover_deadline(unrecorded, season).await?;

        // Only new contents could undo a later change, so a whole season's new prices or deadline don't fill the journal.
        let app = if self.changes_contents() { &run.app } else { unrecorded };
        let parts = Box::pin(reading.parts(unrecorded)).await?;
        let key = run.request.for_part("amendment").key();
        Box::pin(holds::link(app, season, (lead, parts), Some(terms), key)).await?;
        self.cover_deadline(unrecorded, season).await
    }

    async fn cover_deadline(&self, app: &App, season: &Season) -> Result<(), Problem> {
        if let Some(until_ms) = self.until_ms {
            Box::pin(deadline::cover(app, &season.id, until_ms)).await?;
        }
        Ok(())
    }

    /// Like [`Self::apply`], but outlasts a date that is cancelled meanwhile.
    async fn apply_to_remaining_dates(&self, run: &Run) -> Result<(), Problem> {
        if unless_refused(Box::pin(self.apply(run)).await)?.is_some() {
            return Ok(());
        }

        // A new reading leaves out a further date that is cancelled.
        let Err(problem) = Box::pin(self.apply(run)).await else { return Ok(()) };
        if problem.status().is_server_error() {
            return Err(problem);
        }

        let first = run.app.inventory.booking(self.lead()).await?.value.event;
        let is_moving = run.app.inventory.event(first).await?.value.state == EventState::Cancelled;
        if is_moving { Ok(()) } else { Err(problem) }
    }

    async fn step(&self, phase: &mut Phase, run: &Run) -> Result<Next<()>, Problem> {
        let (next, done) = match std::mem::take(phase) {
            Phase::New => match Box::pin(self.check(&run.app.without_record())).await {
                Ok(reserved) if reserved.bookings.is_empty() => (Phase::Decided(reserved), 2),
                Ok(reserved) => (Phase::Reserving(reserved), 1),
                Err(problem) => return Next::refused_unless_outage(problem),
            },

            // Giving up is stored before any reservation ends, or a paused runner could end those of a decided change.
            Phase::Reserving(reserved) => match Box::pin(self.reserve(run, &reserved)).await {
                Ok(()) => (Phase::Decided(reserved), 2),
                Err(problem) if problem.status().is_server_error() => return Err(problem),
                Err(problem) => (Phase::Abandoned(reserved, StoredRefusal::from(&problem)), 2),
            },
            Phase::Abandoned(reserved, refusal) => {
                reserved.end(run).await?;
                return Ok(Next::Refused(refusal.into()));
            }

            Phase::Decided(reserved) => {
                let applied = Box::pin(self.apply_to_remaining_dates(run)).await;

                // A waitlist is served within moments, and the places stay reserved, so the step is tried again.
                if applied.as_ref().is_err_and(|problem| problem.code() == ErrorCode::WaitlistFirst)
                {
                    return applied.map(Next::Finished);
                }
                let next = applied.map(Next::Finished).or_else(Next::refused_unless_outage)?;
                reserved.end(run).await?;
                return Ok(next);
            }
            Phase::Applied => return Ok(Next::Finished(())),
        };

        *phase = next;
        Ok(Next::Continue { done, total: 3 })
    }
}

impl Goal for Amendment {
    const KIND: &'static str = "amend-renewal";
    type State = Phase;
    type Outcome = ();

    fn subject(&self) -> Subject {
        self.lead().into()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    /// A payment may need it first.
    fn waits_for_upgrade(&self) -> bool {
        false
    }

    /// Each attempt has its own key, and a whole season's new prices cause one amendment for each renewal.
    fn answers_repeats(&self) -> bool {
        false
    }

    fn advance<'a>(
        &'a self,
        phase: &'a mut Phase,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        self.step(phase, run).boxed()
    }
}

/// Gives all dates of an open renewal its stored terms.
pub(crate) async fn repair(app: &App, season: &Season, lead: BookingId) -> Result<(), Problem> {
    // The request that notices the need may be a read, or be refused, so this is no effect of it.
    let key = Request::of_season(&season.id, lead.to_string()).step_key();
    let origin = Origin { key, by: CLUSTER };
    operations::perform(&app.for_attempt(None), origin, Amendment::of(season, lead)).await
}

/// Repairs those of these renewals that are open and lack a date or their prices. Returns the number that have refused.
pub(crate) async fn repair_all(
    app: &App,
    season: &Season,
    leads: &[StoredOrder],
) -> Result<usize, Problem> {
    let plans = Box::pin(Plans::read(app, season)).await?;
    let open = leads.iter().filter(|lead| holds::is_open_renewal(lead));
    let work = Vec::from_iter(open.map(|it| Box::pin(repair_if_needed(app, season, &plans, it))));

    let outcomes: Vec<bool> =
        stream::iter(work).buffered(CONCURRENT_RENEWALS_MAX).try_collect().await?;
    Ok(outcomes.into_iter().filter(|is_whole| !is_whole).count())
}

impl App {
    /// Holds a date for the open renewals that hold only their first one, so that the cluster protects their places there.
    /// Call it before a change that takes places away. A renewal that can't get its places stops nothing.
    pub(crate) fn hold_renewals_on(&self, date: EventId) -> BoxFuture<'_, Result<(), Problem>> {
        let holding = async move {
            if self.is_replay() {
                return Ok(());
            }

            // The holds are no effect of the request, which may be a preview, or be refused.
            let app = &self.for_attempt(None);
            for (id, leads) in incomplete_renewals::of_date(&app.inventory, date).await? {
                if let Some(season) = Season::read_if_exists(app, &id).await? {
                    Box::pin(repair_all(app, &season, &leads)).await?;
                }
            }
            Ok(())
        };
        holding.boxed()
    }
}

/// Returns false if the repair was refused. A lead is amended last, so its other dates need not be read.
async fn repair_if_needed(
    app: &App,
    season: &Season,
    plans: &Plans,
    lead: &StoredOrder,
) -> Result<bool, Problem> {
    let meets_terms = |exceptions: Exceptions| {
        let terms = RenewalTerms::of(season, plans.clone(), exceptions, lead);
        let date = season.dates.iter().find(|date| date.id == lead.event);
        terms.zip(date).is_none_or(|(terms, date)| terms.are_met_by(lead, date))
    };

    if holds::is_incomplete(lead) {
        unless_refused(holds::list_under_address(app, lead).await)?;
    } else if meets_terms(Exceptions::default())
        || meets_terms(subscription::read(app, season, lead).await?.into())
    {
        return Ok(true);
    }
    Ok(unless_refused(Box::pin(repair(app, season, lead.id)).await)?.is_some())
}

/// Returns an open renewal once no operation changes it, and all its remaining dates meet its terms.
pub(super) async fn settled(app: &App, mut ticket: SeasonTicket) -> Result<SeasonTicket, Problem> {
    let lead = ticket.lead().id;
    if operations::settle(app, lead.into()).await? {
        ticket = Box::pin(SeasonTicket::read_by_id(app, lead)).await?;
    }
    if ticket.lead().state != BookingState::Held {
        return Ok(ticket);
    }

    let season = Box::pin(Season::read(app, &ticket.record.season)).await?.value;
    season.check_not_being_deleted()?;
    let terms = Box::pin(RenewalTerms::read(app, &season, ticket.lead())).await?;
    let terms = terms.ok_or_else(not_open)?;
    let meets_terms = ticket.dates.iter().all(|(order, date)| terms.are_met_by(order, date));
    if meets_terms && ticket.has_all_dates(&season) {
        return Ok(ticket);
    }

    Box::pin(repair(app, &season, lead)).await?;
    Box::pin(SeasonTicket::read_by_id(app, lead)).await
}

/// Gives the places of an open renewal the concessions that its subscriber has chosen at the checkout.
pub(super) async fn set_types(
    call: &Call,
    season: &Season,
    ticket: SeasonTicket,
    types: Vec<String>,
) -> Result<SeasonTicket, Problem> {
    let Call { app, caller, request } = call;
    let old =
        Box::pin(RenewalTerms::read(app, season, ticket.lead())).await?.ok_or_else(not_open)?;
    if types == old.types {
        return Ok(ticket);
    }
    if types.len() != old.types.len() {
        return Err(Problem::invalid("each place of a renewal must have one ticket type"));
    }

    let mut new = old.clone();
    new.types = types;
    Box::pin(new.check_type_limits(app, &old)).await?;

    // A checkout's form is sent again with other choices, so each attempt has an operation of its own.
    let (lead, origin) = (ticket.lead().id, Origin { key: request.step_key(), by: caller.user });
    operations::perform(app, origin, Amendment::of(season, lead).with_contents(&old, &new)).await?;
    Box::pin(SeasonTicket::read_by_id(app, lead)).await
}
