//! Offers open renewals again on the season's next date, once the date of their leads is cancelled.
//!
//! The cancellation releases the leads, so only its held parts tell an open renewal from a declined one. The new lead
//! has the old one's user, and a copy of its subscription. The feed sends the new link, as for any offer.
//!
//! Each move is an operation on the old lead, so it overlaps with no change, withdrawal or erasure. The new holds take their
//! places from the old ones, which are never free in between. The code handles these failures:
//! - The server crashes: the operation goes on, and the next round of `upkeep.rs` begins the other moves.
//! - Two servers do the same, or one does it again: the new lead's key follows from its user.
//! - A date refuses: the season stays interrupted, and so sells nothing.
//! - The upgrade is not finalised: the old holds are released first, since a deadline can't wait for it.
//! - The new date is cancelled too before all have moved: the leads of both dates move, each renewal's latest one.
//! - The buyer was erased: the parts are released, and no offer follows.

use std::collections::BTreeMap;

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::seasons::{SeasonDate, SeasonFacts, SeasonHold, Subscription};
use rowlock_client::types::{BookingId, BookingState, Event, EventId, EventState, OrganisationId};
use serde::{Deserialize, Serialize};

use super::{CONCURRENT_RENEWALS_MAX, reminders};
use crate::access::find::optional;
use crate::app::App;
use crate::operations::{self, Goal, Next, Origin, Run, Subject};
use crate::request::Request;
use crate::seasons::holds::{self, SeasonTicket, Unpaid, is_incomplete};
use crate::seasons::records::{facts, subscription};
use crate::seasons::renewal_fate::Fate;
use crate::seasons::renewal_moves::{lead_key, successor};
use crate::seasons::renewal_terms::RenewalTerms;
use crate::seasons::subscribers::PAGE_BOOKINGS;
use crate::seasons::{Season, SeasonStatus, renewals_page, unless_refused};

/// Returns the dates that may have the lead of an open renewal: from the recorded one to the first that remains.
pub(super) fn dates_with_leads(season: &Season) -> Vec<&Event> {
    let recorded = season.renewals.map(|(date, _)| date);
    let mut dates = Vec::new();
    for date in season.dates.iter().skip_while(|date| Some(date.id) != recorded) {
        dates.push(&**date);
        if season.includes(date) {
            break;
        }
    }
    dates
}

/// Returns those of [`dates_with_leads`] that are cancelled, the latest first.
fn cancelled_dates(season: &Season) -> Vec<EventId> {
    let dates = dates_with_leads(season).into_iter().rev();
    dates.filter(|date| date.state == EventState::Cancelled).map(|date| date.id).collect()
}

/// True while the season's renewals have yet to leave a cancelled date.
pub(super) fn is_due(season: &Season) -> bool {
    season.status() == SeasonStatus::Interrupted
}

/// Returns the date that the season is to record with a deadline. A cancelled one stays, since only it starts the move.
pub(super) fn date_to_record(season: &Season) -> EventId {
    season.renewals.filter(|_| is_due(season)).map_or_else(|| season.next().id, |(date, _)| date)
}

pub(super) async fn is_waiting(
    app: &App,
    season: &Season,
    lead: &StoredOrder,
) -> Result<bool, Problem> {
    let Some(record) = lead.ledger.season.as_deref() else { return Ok(false) };
    let fate = Box::pin(Fate::of(app, season, lead, record)).await?;

    // The cancellation has yet to end a lead that owns its seats.
    Ok(fate == Fate::Waiting || (lead.state.owns_seats() && !lead.state.was_sold()))
}

/// True if an open renewal of a cancelled date still holds its other dates.
pub(super) async fn is_any_waiting(app: &App, season: &Season) -> Result<bool, Problem> {
    // The cancellation has yet to end these leads.
    for date in cancelled_dates(season) {
        let mut next = Some(0);
        while let Some(after) = next {
            let leads;
            (leads, next) = unpaid_page(app, season, date, Unpaid::Leads, after).await?;
            if !leads.is_empty() {
                return Ok(true);
            }
        }
    }

    // A move ends the old holds, and its new ones come after all of those. So the first page mostly has the answer.
    let mut next = Some(0);
    while let Some(after) = next {
        let held;
        (held, next) =
            unpaid_page(app, season, season.next().id, Unpaid::LeadsAndParts, after).await?;

        for lead in Vec::from_iter(held.iter().filter_map(lead_of_part)) {
            if let Some(lead) = optional(app.inventory.order(lead).await)?
                && season.is_cancelled(lead.value.event)
                && Box::pin(is_waiting(app, season, &lead.value)).await?
            {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

async fn unpaid_page(
    app: &App,
    season: &Season,
    date: EventId,
    selected: Unpaid,
    after: u32,
) -> Result<(Vec<StoredOrder>, Option<u32>), Problem> {
    Ok(holds::unpaid_page(app, (&season.id, date), selected, (after, PAGE_BOOKINGS)).await?)
}

/// Returns the lead of a further date that is held.
fn lead_of_part(order: &StoredOrder) -> Option<BookingId> {
    order.ledger.season.as_ref().filter(|_| order.state == BookingState::Held)?.lead
}

/// Offers the renewals of the cancelled dates again. The season sells again once none is left.
pub(super) async fn offer_all(app: &App, season: &Season) -> Result<(), Problem> {
    let mut left = 0_usize;
    for date in cancelled_dates(season) {
        let mut next = Some(0);
        while let Some(after) = next {
            let leads;
            (leads, next) = renewals_page(app, &season.id, date, after).await?;

            let work =
                Vec::from_iter(leads.iter().map(|lead| Box::pin(offer_one(app, season, lead))));
            let outcomes: Vec<_> =
                stream::iter(work).buffered(CONCURRENT_RENEWALS_MAX).collect().await;
            left += outcomes.iter().filter(|outcome| !matches!(outcome, Ok(true))).count();
        }
    }

    if left > 0 {
        let season = season.id.as_str();
        tracing::warn!(season, left, "some renewals of a cancelled date were not offered again");
        return Ok(());
    }
    let date = season.next().id;
    let record_date = |facts: &mut SeasonFacts| facts.renewal_date = Some(date);
    Ok(facts::update(app, &season.id, CLUSTER.into(), record_date).await?)
}

/// Returns true if nothing is left to do for this booking.
pub(super) async fn offer_one(
    app: &App,
    season: &Season,
    old: &StoredOrder,
) -> Result<bool, Problem> {
    let Some(record) = old.ledger.season.as_deref() else { return Ok(true) };
    let is_lead = record.season == season.id && record.renewal && record.lead.is_none();
    if !is_lead || old.state.was_sold() || holds::was_taken_back(old) {
        return Ok(true);
    }
    if old.expires_ms <= season.now_ms {
        Box::pin(reminders::announce_lapse_before_move(app, season, old)).await?;
        return Ok(true);
    }
    // The cancellation has yet to end this lead.
    if old.state.owns_seats() {
        return Ok(false);
    }

    match Box::pin(Fate::of(app, season, old, record)).await? {
        Fate::Waiting | Fate::Moved | Fate::Unknown => {}
        Fate::Current | Fate::Declined | Fate::Lapsed | Fate::TooFewDates => return Ok(true),
    }
    // If it has moved to a date that is gone too, its lead there moves on.
    if Box::pin(successor(app, old)).await?.is_some_and(|lead| !is_incomplete(&lead)) {
        return Ok(true);
    }

    // The move is owed whatever becomes of the request that has noticed it.
    let goal = MoveRenewal { lead: old.id.0, organisation: season.stored_organisation() };
    let origin = Origin { key: request_key(), by: CLUSTER };
    operations::perform(&app.for_attempt(None), origin, goal).await?;
    Ok(true)
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct MoveRenewal {
    /// The lead on the cancelled date.
    lead: u128,
    organisation: Option<u128>,
}

impl MoveRenewal {
    async fn carry_out(&self, run: &Run) -> Result<(), Problem> {
        let app = &run.app.without_record();
        let ticket = Box::pin(SeasonTicket::read_by_id(app, BookingId(self.lead))).await?;
        let season = Box::pin(Season::read(app, &ticket.record.season)).await?.value;
        if season.status() == SeasonStatus::Ended {
            return Ok(());
        }

        let lead = match Box::pin(successor(app, ticket.lead())).await? {
            Some(lead) => Some(lead),
            None => Box::pin(hold_lead(app, run, &season, &ticket)).await?,
        };
        if let Some(lead) = &lead {
            // The lead of that date moves on, and takes over the holds that are left.
            if season.is_cancelled(lead.event) {
                return Ok(());
            }
            unless_refused(Box::pin(holds::list_under_address(app, lead)).await)?;
            if is_incomplete(lead) {
                Box::pin(holds::complete(app, &season, lead)).await?;
            }
        }

        let left = Box::pin(held_parts(app, &ticket)).await?;
        let left = Vec::from_iter(left.iter().map(|part| part.id));
        holds::release_parts(app, &run.request, &left).await
    }
}

impl Goal for MoveRenewal {
    const KIND: &'static str = "move-renewal";
    type State = ();
    type Outcome = ();

    fn subject(&self) -> Subject {
        BookingId(self.lead).into()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    fn waits_for_upgrade(&self) -> bool {
        false
    }

    /// Each attempt has its own key, and a cancellation causes one move for each renewal.
    fn answers_repeats(&self) -> bool {
        false
    }

    fn advance<'a>(
        &'a self,
        (): &'a mut (),
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        // The next round begins a refused move again, and that goes on from the holds which this one has made.
        let step = async move {
            let moved = Box::pin(self.carry_out(run)).await;
            moved.map(Next::Finished).or_else(Next::refused_unless_outage)
        };
        step.boxed()
    }
}

/// Returns the further dates that the old lead holds at this moment.
async fn held_parts(app: &App, ticket: &SeasonTicket) -> Result<Vec<StoredOrder>, Problem> {
    let mut parts = Vec::new();
    for id in Box::pin(holds::part_ids(app, ticket)).await? {
        parts.extend(optional(app.inventory.order(id).await)?.map(|found| found.value));
    }
    parts.retain(|part| part.state == BookingState::Held);
    Ok(parts)
}

/// Holds the new lead on the season's next date. Returns `None` if nobody is to get an offer.
async fn hold_lead(
    app: &App,
    run: &Run,
    season: &Season,
    ticket: &SeasonTicket,
) -> Result<Option<StoredOrder>, Problem> {
    let (old, date) = (ticket.lead(), season.next());
    let record_move = |subscription: &mut Subscription| {
        if !subscription.is_declined {
            subscription.next_date = Some(date.id);
        }
    };
    let subscription = subscription::update(app, season, old, CLUSTER.into(), record_move).await?;
    if subscription.is_declined {
        return Ok(None);
    }
    let Some(buyer) = old.extras.buyer.as_deref() else { return Ok(None) };

    // A change that the cancellation has overtaken has reached only the further dates.
    let parts = Box::pin(held_parts(app, ticket)).await?;
    let terms = Box::pin(RenewalTerms::read(app, season, parts.first().unwrap_or(old))).await?;
    let terms = terms.ok_or_else(Problem::internal)?;

    // A hold that can't be taken over would be in the way.
    let mut in_the_way = Vec::new();
    for part in &parts {
        if !terms.are_held_by(part) || !operations::is_available(app, part.id.slot()).await? {
            in_the_way.push(part.id);
        }
    }
    holds::release_parts(app, &run.request, &in_the_way).await?;

    let mut record = SeasonDate::default();
    (record.season, record.renewal) = (season.id.clone(), true);
    (record.seats, record.standing) = (terms.seats_on(date.id), terms.standing.clone());

    let priced = terms.priced_season();
    let mut hold = SeasonHold::new(old.user, season.name.clone(), priced.shares(date), record);
    (hold.until_ms, hold.buyer) = (terms.until_ms.max(old.expires_ms), Some(buyer.clone()));

    let (hold, key) = ((hold, &terms.types[..]), lead_key(season, old.user));
    let held =
        subscription::hold_lead(app, (&priced, date), hold, &subscription, CLUSTER.into(), key);
    Ok(Some(Box::pin(held).await?.value))
}

/// Releases the further dates of unpaid renewals whose first date is gone, so that they can be offered again.
pub(super) async fn release_orphans(
    app: &App,
    request: &Request,
    season: &Season,
) -> Result<(), Problem> {
    // An id names its event only by a number, so one lead is read for each event.
    let event_of = |id: BookingId| (id.slot().number(), id.locator().event_no());
    let mut dates_of_leads = BTreeMap::new();

    for date in Vec::from_iter(season.remaining()) {
        let mut next = Some(0);
        while let Some(after) = next {
            let held;
            (held, next) = unpaid_page(app, season, date.id, Unpaid::LeadsAndParts, after).await?;

            let mut orphans = Vec::new();
            for part in &held {
                let Some(lead) = lead_of_part(part) else { continue };
                if !dates_of_leads.contains_key(&event_of(lead))
                    && let Some(found) = optional(app.inventory.booking(lead).await)?
                {
                    dates_of_leads.insert(event_of(lead), found.value.event);
                }

                // Renewals that have already moved have their lead on the next date.
                if dates_of_leads.get(&event_of(lead)) != Some(&season.next().id) {
                    // A move that is under way takes the hold over.
                    operations::settle(app, lead.into()).await?;
                    orphans.push(part.id);
                }
            }
            holds::release_parts(app, request, &orphans).await?;
        }
    }
    Ok(())
}
