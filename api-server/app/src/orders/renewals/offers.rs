//! Holds the places of a batch of new renewals on all dates, as one operation on their season.
//!
//! The first step records the deadline, and each further one offers a page of renewals. The feed reports each lead, and
//! its email is written once the other dates are held. The code handles these failures:
//! - The server crashes: the operation goes on. The goal has each lead's key, so nobody gets a second offer.
//! - Another list offers a renewal to the same subscriber after the batch was checked: the first step refuses this one.
//! - A seat is taken after the batch was checked: that renewal is taken back, and the same list can offer it again.
//! - The next date is cancelled meanwhile: its leads move like all others, and the rest are held on the date after it.

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use api_domain::purchase::PurchaseChange;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::seasons::{SeasonDate, SeasonFacts, SeasonHold, Subscription};
use rowlock_client::types::{
    BookingState, Buyer, Event, EventId, OrganisationId, RequestKey, UserId,
};
use rowlock_client::{Answered, Principal};
use rowlock_facts::attributes::names::SeasonRecord;
use serde::{Deserialize, Serialize};

use super::batch::taken;
use super::other_tickets::{Claimant, OtherTickets, Row, already_offered, person_of};
use super::reminders::EmailSettings;
use super::verdict::{Renewal, lapsed};
use super::{
    CONCURRENT_OFFERS_MAX, Sender, are_seats_on_sale, next_date, progress_at, record_deadline,
};
use crate::app::App;
use crate::operations::{self, Goal, Next, Origin, Run, StoredRefusal, Subject};
use crate::seasons::holds::{self, SeasonTicket};
use crate::seasons::records::{facts, subscription};
use crate::seasons::renewal_terms::Exceptions;
use crate::seasons::{Season, deadline, setup, subject_of, unless_refused};

/// The offers of one step. The end of a step waits for its slowest offer, so smaller pages would slow a long list down.
const PAGE_OFFERS: usize = 250;

/// The new renewal of one subscriber.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct Offer {
    /// Its position in the list.
    row: usize,
    /// The user and the key of its lead.
    guest: u128,
    key: u128,
    reference: String,
    name: String,
    email: String,
    phone: String,
    address: String,
    /// The subscriber's own seats.
    seats: Vec<u32>,
    standing: Vec<u32>,
    types: Vec<String>,
    exceptions: Exceptions,
}

impl Offer {
    pub(super) fn of(renewal: Renewal, row: usize, generation: u32) -> Self {
        let (hold, key) = renewal.lead_hold(generation);
        let Buyer { name, email, phone, address } = hold.buyer.unwrap_or_default();
        let Renewal { seats, types, reference, exceptions, .. } = renewal;
        let (guest, key, standing) = (hold.user.0, key.0, hold.date.standing);
        Self {
            row,
            guest,
            key,
            reference,
            name,
            email,
            phone,
            address,
            seats,
            standing,
            types,
            exceptions,
        }
    }

    fn lead_hold(&self, season: &Season, date: &Event, until_ms: u64) -> (SeasonHold, RequestKey) {
        let mut record = SeasonDate::default();
        (record.season, record.renewal) = (season.id.clone(), true);
        record.seats = self.exceptions.seats_on(date.id, &self.seats);
        record.standing.clone_from(&self.standing);

        let guest = UserId(self.guest);
        let mut hold = SeasonHold::new(guest, season.name.clone(), season.shares(date), record);
        hold.until_ms = until_ms;
        hold.buyer = Some(Buyer {
            name: self.name.clone(),
            email: self.email.clone(),
            phone: self.phone.clone(),
            address: self.address.clone(),
        });
        (hold, RequestKey(self.key))
    }

    fn subscription(&self) -> Subscription {
        Subscription {
            reference: self.reference.clone(),
            substitutes: self.exceptions.substitutes.clone(),
            ..Subscription::default()
        }
    }

    fn claimant(&self) -> Claimant {
        Claimant {
            reference: self.reference.clone(),
            person: person_of(&self.email, &self.name),
            name: self.name.clone(),
            seats: self.seats.clone(),
            standing: self.standing.clone(),
        }
    }
}

/// The seats that the season keeps for the subscribers of a batch.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct KeptSeats {
    pub(super) on_all_dates: Vec<u32>,
    /// The seats among these that another season keeps. They stay in its channel, and can be held all the same.
    pub(super) shared: Vec<u32>,
    /// For each date, the free seats that have a substitute on some date.
    pub(super) substituted: Vec<(u128, Vec<u32>)>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct OfferRenewals {
    pub(super) season: String,
    pub(super) organisation: Option<u128>,
    /// The season's next date when the batch was checked.
    pub(super) date: u128,
    /// The check has seen the subscribers' tickets up to this booking of that date. It is `None` while renewals move to
    /// the date, since their new leads would look like new offers.
    pub(super) checked_seq: Option<u32>,
    pub(super) until_ms: u64,
    pub(super) own_deadline: bool,
    pub(super) emails: EmailSettings,
    pub(super) kept: KeptSeats,
    pub(super) offers: Vec<Offer>,
}

/// The offers that were not made, by their positions in the goal.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct NotOffered {
    /// The fingerprint of that goal.
    goal: u64,
    /// Another request had made these.
    repeated: BTreeSet<usize>,
    refused: BTreeMap<usize, StoredRefusal>,
    /// The rows of all other offers, by their positions in the list.
    offered_rows: BTreeSet<usize>,
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct Progress {
    /// The position of the next offer, once the deadline is recorded.
    next: Option<usize>,
    not_offered: NotOffered,
}

/// Ends a new renewal that one date has refused, and deletes its buyer.
async fn take_back(app: &App, run: &Run, lead: &StoredOrder) -> Result<(), Problem> {
    let ticket = Box::pin(SeasonTicket::read_by_id(app, lead.id)).await?;
    Box::pin(holds::release_dates(app, &run.request, &ticket)).await?;

    Box::pin(subscription::erase_reference(app, lead)).await?;
    let change = PurchaseChange::forget_failed_offer(lead);
    crate::purchase::apply(app, change, run.request.step_key()).await.check()
}

/// Holds the further dates of a lead, or else takes it back.
async fn complete(
    app: &App,
    run: &Run,
    season: &Season,
    lead: &StoredOrder,
) -> Result<(), Problem> {
    let has_parts =
        |it: &StoredOrder| it.ledger.season.as_ref().is_some_and(|it| !it.parts.is_empty());
    if has_parts(lead) {
        return Ok(());
    }

    // An earlier runner may have begun to take it back.
    let completed = match lead.state {
        BookingState::Held => Box::pin(holds::complete(app, season, lead)).await.map(drop),
        _ => Err(lapsed()),
    };
    let problem = match completed {
        Err(problem) if problem.status().is_client_error() => problem,
        other => return other,
    };

    // Staff may have changed or withdrawn it meanwhile, and a lead whose date is cancelled moves to the next.
    operations::settle(app, lead.id.into()).await?;
    let lead = app.inventory.order(lead.id).await?.value;
    let is_cancelled =
        Box::pin(Season::read(app, &season.id)).await?.value.is_cancelled(lead.event);
    let will_move = is_cancelled && !holds::was_taken_back(&lead);
    let is_declined = Box::pin(subscription::read(app, season, &lead)).await?.is_declined;
    if has_parts(&lead) || will_move || (is_declined && lead.extras.buyer.is_some()) {
        return Ok(());
    }

    Box::pin(take_back(app, run, &lead)).await?;
    Err(problem)
}

impl OfferRenewals {
    /// Returns for each offer whether it is new, or its refusal.
    pub(super) async fn perform(
        self,
        Sender { app, request, by }: Sender<'_>,
    ) -> Result<Vec<Result<bool, Problem>>, Problem> {
        let (count, goal) = (self.offers.len(), operations::fingerprint(&self));
        let origin = Origin { key: request.key(), by };
        let mut outcome = operations::perform(app, origin, self.clone()).await?;

        // A repeat has only the offers that are still missing. The first attempt's outcome says nothing about those.
        if outcome.goal != goal && count > 0 {
            let origin = Origin { key: request.for_part(goal).key(), by };
            outcome = operations::perform(app, origin, self).await?;
        }

        let NotOffered { repeated, mut refused, .. } = outcome;
        let outcome_of = |position: usize| match refused.remove(&position) {
            Some(refusal) => Err(Problem::from(refusal)),
            None => Ok(!repeated.contains(&position)),
        };
        Ok((0..count).map(outcome_of).collect())
    }

    /// Finishes the offers that an earlier attempt of a request has begun, and returns the rows that got one.
    pub(super) async fn offered_rows(
        Sender { app, request, .. }: Sender<'_>,
        season: &str,
    ) -> Result<BTreeSet<usize>, Problem> {
        let earlier = operations::earlier::<Self>(app, subject_of(season), request.key(), 0).await;
        Ok(unless_refused(earlier)?.flatten().map(|it| it.offered_rows).unwrap_or_default())
    }

    /// Refuses the offers of subscribers who have got a renewal since the check. No other offer runs beside this one.
    async fn refuse_overtaken(
        &self,
        app: &App,
        season: &Season,
        not_offered: &mut NotOffered,
    ) -> Result<(), Problem> {
        let Some(checked_seq) = self.checked_seq else { return Ok(()) };
        let claimants = Vec::from_iter(self.offers.iter().map(Offer::claimant));
        let starts = [(EventId(self.date), checked_seq)];
        let newer = Box::pin(OtherTickets::read_from(app, season, &claimants, &starts)).await?;

        let mut rows = BTreeMap::new();
        for (position, (offer, claimant)) in self.offers.iter().zip(claimants).enumerate() {
            rows.insert(position, Row { claimant, guests: vec![UserId(offer.guest)] });
        }
        for (position, found) in newer.compare(&rows) {
            if let Some(lead) = found.renewal {
                not_offered.refused.insert(position, StoredRefusal::from(&already_offered(lead)));
            }
        }
        Ok(())
    }

    async fn record_terms(&self, run: &Run, season: &Season) -> Result<(), Problem> {
        // Without a `keepUntil`, the seats that are kept here would never go on sale.
        let raises = !self.own_deadline || season.kept_until_ms == 0;
        let keep_until_ms = if raises { self.until_ms } else { season.kept_until_ms };
        Box::pin(record_deadline(run, season, self.until_ms, keep_until_ms)).await?;

        let (record, by) = (SeasonRecord::of(&season.id), Principal::seller(run.by));
        Ok(run.app.set_attributes(record, self.emails.patch(), by, run.request.step_key()).await?)
    }

    /// Keeps the seats for the season, and refuses the offers of those that were sold meanwhile. A date that refuses to
    /// keep seats stops nothing, since the holds protect them too.
    async fn keep_seats(
        &self,
        run: &Run,
        season: &Season,
        not_offered: &mut NotOffered,
    ) -> Result<(), Problem> {
        if are_seats_on_sale(season) {
            return Ok(());
        }
        for (date, seats) in &self.kept.substituted {
            unless_refused(setup::keep_on(run, EventId(*date), &season.name, seats).await)?;
        }

        let kept = Box::pin(setup::keep(run, season, &self.kept.on_all_dates)).await;
        let mut lost = unless_refused(kept)?.unwrap_or_default();
        lost.retain(|seat| !self.kept.shared.contains(seat));

        let layout = run.app.layout_of(season.next()).await?;
        for (position, offer) in self.offers.iter().enumerate() {
            let Some(&seat) = offer.seats.iter().find(|&seat| lost.contains(seat)) else {
                continue;
            };

            // An overlapping batch may have taken the seat for this very subscriber.
            let (guest, key) = (UserId(offer.guest), RequestKey(offer.key));
            if !run.app.inventory.has_hold(EventId(self.date), guest, key).await?.value {
                not_offered.refused.insert(position, StoredRefusal::from(&taken(&layout, seat)));
            }
        }
        Ok(())
    }

    /// Returns true unless another request has made this offer.
    async fn make(&self, run: &Run, season: &Season, offer: &Offer) -> Result<bool, Problem> {
        let app = &run.app.without_record();

        // An earlier runner's lead may have been changed since, so its subscription must not be written again.
        let first = season.dates.iter().find(|date| date.id.0 == self.date);
        let mut earlier = None;
        if let Some(first) = first.filter(|_| run.is_resumed) {
            let repeat = offer.lead_hold(season, first, self.until_ms);
            earlier = Box::pin(holds::earlier_booking(app, first.id, repeat)).await?;
        }

        let (lead, is_new) = if let Some(lead) = earlier {
            (lead, true)
        } else {
            let (hold, key) = offer.lead_hold(season, season.next(), self.until_ms);
            let (date, hold) = ((season, season.next()), (hold, &offer.types[..]));
            let (terms, by) = (offer.subscription(), Principal::seller(run.by));
            let held = Box::pin(subscription::hold_lead(app, date, hold, &terms, by, key));
            let Answered { value: lead, at } = held.await?;
            (lead, at.first_index == 0)
        };

        Box::pin(complete(app, run, season, &lead)).await?;
        unless_refused(Box::pin(holds::list_under_address(app, &lead)).await)?;
        Ok(is_new)
    }

    /// Returns the outcome of an offer that was not refused by an outage.
    async fn try_offer(
        &self,
        run: &Run,
        season: &Season,
        position: usize,
    ) -> Result<(usize, Result<bool, Problem>), Problem> {
        match Box::pin(self.make(run, season, &self.offers[position])).await {
            Err(problem) if problem.status().is_server_error() => Err(problem),
            outcome => Ok((position, outcome)),
        }
    }

    async fn offer_page(
        &self,
        run: &Run,
        season: &Season,
        page: std::ops::Range<usize>,
        not_offered: &mut NotOffered,
    ) -> Result<(), Problem> {
        let open = page.filter(|position| !not_offered.refused.contains_key(position));
        let work = Vec::from_iter(open.map(|position| self.try_offer(run, season, position)));
        let outcomes: Vec<_> =
            stream::iter(work).buffered(CONCURRENT_OFFERS_MAX).try_collect().await?;

        for (position, outcome) in outcomes {
            match outcome {
                Ok(true) => _ = not_offered.offered_rows.insert(self.offers[position].row),
                Ok(false) => _ = not_offered.repeated.insert(position),
                Err(problem) => {
                    // Its other members can list many seats, and the state has room for 500 short refusals.
                    let short = Problem::new(problem.code(), problem.detail);
                    not_offered.refused.insert(position, StoredRefusal::from(&short));
                }
            }
        }
        Ok(())
    }

    async fn step(&self, progress: &mut Progress, run: &Run) -> Result<Next<NotOffered>, Problem> {
        let Some(season) = Season::read_if_exists(&run.app, &self.season).await? else {
            return Ok(Next::Refused(crate::seasons::not_found()));
        };
        let count = self.offers.len();

        let Some(start) = progress.next else {
            if let Err(problem) = Box::pin(self.record_terms(run, &season)).await {
                return Next::refused_unless_outage(problem);
            }
            Box::pin(self.keep_seats(run, &season, &mut progress.not_offered)).await?;
            Box::pin(self.refuse_overtaken(&run.app, &season, &mut progress.not_offered)).await?;
            progress.next = Some(0);
            return Ok(progress_at(0, count));
        };

        let end = count.min(start + PAGE_OFFERS);
        Box::pin(self.offer_page(run, &season, start..end, &mut progress.not_offered)).await?;
        if end < count {
            progress.next = Some(end);
            return Ok(progress_at(end, count));
        }

        if next_date::is_due(&season) {
            unless_refused(Box::pin(leave_cancelled_date(run, &season.id)).await)?;
        }
        Box::pin(deadline::cover(&run.app.without_record(), &season.id, self.until_ms)).await?;

        progress.not_offered.goal = operations::fingerprint(self);
        Ok(Next::Finished(std::mem::take(&mut progress.not_offered)))
    }
}

/// Ends the interruption after an offer, unless renewals still wait for their move. Later batches may have yet to get
/// their seats back, so the organiser resumes the sale.
async fn leave_cancelled_date(run: &Run, id: &str) -> Result<(), Problem> {
    let app = &run.app.without_record();
    let season = Season::read(app, id).await?.value;
    if !next_date::is_due(&season) || Box::pin(next_date::is_any_waiting(app, &season)).await? {
        return Ok(());
    }

    Box::pin(next_date::release_orphans(app, &run.request, &season)).await?;
    let date = season.next().id;
    let pause =
        |facts: &mut SeasonFacts| (facts.renewal_date, facts.is_paused) = (Some(date), true);
    Ok(Box::pin(facts::update(&run.app, id, Principal::seller(run.by), pause)).await?)
}

impl Goal for OfferRenewals {
    const KIND: &'static str = "offer-renewals";
    type State = Progress;
    type Outcome = NotOffered;

    fn subject(&self) -> Subject {
        subject_of(&self.season)
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    /// The kept seats go on sale at their time, so an offer can't wait. The season's migration completes an
    /// interrupted one.
    fn waits_for_upgrade(&self) -> bool {
        false
    }

    fn advance<'a>(
        &'a self,
        progress: &'a mut Progress,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<NotOffered>, Problem>> {
        self.step(progress, run).boxed()
    }
}
