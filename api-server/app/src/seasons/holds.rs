//! Holds all dates of a season ticket, and keeps them together until they are paid.
//!
//! The code handles these failures:
//! - A later date refuses: a new buyer's holds are released. A renewal stays, and its caller decides.
//! - The server crashes, or two tabs do the same: the further dates have keys that follow from the lead.
//! - A date is cancelled or begins before the payment: the lead is linked again. The payment's amount shows the change.
//! - A renewal is declined or expires while its dates are being held: the server that holds them releases them again.

use std::sync::Arc;

use api_base::problem::Problem;
use api_base::time;
use api_domain::owner::{StoredOrder, buyer_email};
use api_domain::places::{PlaceKind, places as booked_places};
use api_domain::purchase::Purchase;
use futures_util::future::{join_all, try_join_all};
use rowlock_client::imports::{BarcodeHash, barcode_hash};
use rowlock_client::seasons::{SeasonDate, SeasonHold, SeasonHoldFilter, SeasonOptions};
use rowlock_client::types::{
    Booking, BookingId, BookingState, Event, EventId, EventState, RequestKey,
};
use rowlock_client::{Answered, CLUSTER, Error, Position, Principal};
use rowlock_proto::ErrorCode;

use super::records::subscription;
pub use super::release::release;
use super::renewal_terms::RenewalTerms;
use super::stock::{Plans, shared_channels};
use super::{
    Season, SeasonStatus, concessions, no_season_ticket, renewal_amendment, subject_of,
    unless_refused,
};
use crate::access::find::{event_with, optional};
use crate::access::purchases;
use crate::app::{App, Call};
use crate::request::Request;
use crate::{card_codes, operations};

/// The booking of one date of a season ticket, with that date.
pub type HeldDate = (StoredOrder, Arc<Event>);

/// True for every date of a season ticket, and for few other bookings. Only [`StoredOrder::ledger`] can tell them apart.
pub fn may_be_of_season(booking: &Booking) -> bool {
    !booking.extras.channel.is_empty() && booking.extras.money.is_some()
}

/// True for the lead of a renewal, in any state.
pub(crate) fn leads_renewal(order: &StoredOrder) -> bool {
    order.ledger.season.as_ref().is_some_and(|it| it.renewal && it.lead.is_none())
}

/// True for the lead of a renewal that waits for its payment.
pub(crate) fn is_open_renewal(order: &StoredOrder) -> bool {
    order.state == BookingState::Held && leads_renewal(order)
}

/// The bookings that [`unpaid_page`] returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unpaid {
    Leads,
    LeadsAndParts,
}

/// Returns one page of a season's renewals that are held or in payment on a date, and the start of the next page.
pub(crate) async fn unpaid_page(
    app: &App,
    (season, date): (&str, EventId),
    selected: Unpaid,
    (after, limit): (u32, u32),
) -> Result<(Vec<StoredOrder>, Option<u32>), Error> {
    let filter = SeasonHoldFilter {
        season: season.to_owned(),
        only_leads: selected == Unpaid::Leads,
        only_open_renewals: true,
        persons: Vec::new(),
    };
    let (found, next) = app.inventory.season_holds(date, &filter, after, limit).await?.value;
    Ok((found.into_iter().map(|it| it.order).collect(), next))
}

/// True for the lead of an open renewal that names no further dates.
pub(crate) fn is_incomplete(lead: &StoredOrder) -> bool {
    is_open_renewal(lead) && lead.ledger.season.as_ref().is_some_and(|it| it.parts.is_empty())
}

/// Lets the subscriber find a renewal by its email address, and lets an export or an erasure reach it.
pub(crate) async fn list_under_address(app: &App, lead: &StoredOrder) -> Result<(), Error> {
    if buyer_email(lead).is_none() {
        return Ok(());
    }
    // Subscribers who share an address may create its list at the same moment.
    match app.inventory.list_again(lead.id).await {
        Err(Error::Refused(_)) => app.inventory.list_again(lead.id).await,
        listed => listed,
    }
}

/// True for the lead of a renewal whose offer failed and was taken back, so that the subscriber never got it.
pub(crate) fn was_taken_back(lead: &StoredOrder) -> bool {
    lead.state == BookingState::Released
        && lead.extras.buyer.is_none()
        && lead.ledger.season.as_ref().is_some_and(|it| it.parts.is_empty())
}

/// Returns the places of a season ticket, by their numbers in each booking.
pub fn places(date: &SeasonDate) -> impl Iterator<Item = PlaceKind> {
    date.seats
        .iter()
        .copied()
        .map(PlaceKind::Seat)
        .chain(date.standing.iter().copied().map(PlaceKind::Area))
}

/// Returns the places that one date of a season ticket still has. A substitute counts as the seat that it stands for.
pub(super) fn own_places(order: &StoredOrder) -> Vec<PlaceKind> {
    let bought = Vec::from_iter(order.ledger.season.as_deref().into_iter().flat_map(places));
    // A place from an exchange has a higher number than all that were bought.
    booked_places(order)
        .map(|place| bought.get(place.number as usize).copied().unwrap_or(place.kind))
        .collect()
}

/// Returns each seat of a renewal that has a substitute on the date of this booking, with that substitute.
pub(crate) fn substitutes_of(order: &StoredOrder) -> Vec<(PlaceKind, PlaceKind)> {
    let held = booked_places(order).map(|place| place.kind);
    own_places(order).into_iter().zip(held).filter(|(own, held)| own != held).collect()
}

pub(crate) fn ended() -> Problem {
    Problem::new(
        ErrorCode::SaleClosed,
        "fewer than two dates of the season remain; buy single tickets",
    )
}

/// The bookings of one season ticket.
#[derive(Debug)]
pub struct SeasonTicket {
    /// As the lead records it.
    pub record: SeasonDate,
    /// The lead comes first.
    pub dates: Vec<HeldDate>,
}

impl SeasonTicket {
    pub fn lead(&self) -> &StoredOrder {
        &self.dates[0].0
    }

    pub fn parts(&self) -> &[HeldDate] {
        &self.dates[1..]
    }

    /// Returns the season's name.
    pub fn name(&self) -> &str {
        &self.lead().extras.channel
    }

    /// Returns the price of the dates that are not refunded.
    pub fn total(&self) -> u64 {
        self.dates
            .iter()
            .filter(|it| it.0.state != BookingState::Refunded)
            .map(|it| it.0.total)
            .sum()
    }

    /// Returns the season ticket that a booking is a date of.
    pub async fn read(app: &App, booking: &Booking) -> Result<Option<Self>, Error> {
        if !may_be_of_season(booking) {
            return Ok(None);
        }
        let named = app.inventory.order_with_event(booking.id).await?.value;
        if named.ledger.season.is_none() {
            return Ok(None);
        }
        Box::pin(Self::of(app, &purchases::of(app, named).await?)).await
    }

    /// Returns the season ticket that a booking is known to be a date of.
    pub(crate) async fn read_by_id(app: &App, id: BookingId) -> Result<Self, Problem> {
        let named = app.inventory.order_with_event(id).await?.value;
        let purchase = Box::pin(purchases::of(app, named)).await?;
        Box::pin(Self::of(app, &purchase)).await?.ok_or_else(no_season_ticket)
    }

    /// True if the lead names a part for each further date that remains, and no others.
    pub(super) fn has_all_dates(&self, season: &Season) -> bool {
        let wanted = further_dates(season, self.lead()).map(|date| date.id);
        !self.parts().is_empty() && wanted.eq(self.parts().iter().map(|(_, date)| date.id))
    }

    /// Returns the season ticket with which a purchase began. If a restore has lost its lead, one date stands alone.
    pub(crate) async fn of(app: &App, purchase: &Purchase) -> Result<Option<Self>, Error> {
        let lead = purchase.root();
        let Some(record) = lead.ledger.season.as_deref().cloned() else { return Ok(None) };
        let mut orders = vec![lead];
        orders.extend(record.parts.iter().filter_map(|&id| purchase.booking(id)));

        let mut dates = Vec::new();
        for order in orders {
            let event = Arc::new(event_with(app, order).await?);
            dates.push((order.clone(), event));
        }
        Ok(Some(Self { record, dates }))
    }

    /// Like [`Self::read`]. An unpaid one first gets a hold on each remaining date, which meets a renewal's terms.
    pub async fn open(app: &App, booking: &Booking) -> Result<Option<Self>, Problem> {
        let Some(ticket) = Box::pin(Self::read(app, booking)).await? else { return Ok(None) };
        let lead = ticket.lead();
        if lead.state != BookingState::Held {
            return Ok(Some(ticket));
        }
        if ticket.record.renewal {
            return Box::pin(renewal_amendment::settled(app, ticket)).await.map(Some);
        }

        let season = Season::read(app, &ticket.record.season).await?.value;
        season.check_not_being_deleted()?;
        let season = season.for_hold(app, lead).await?;
        let types = concessions::of_order(&season, lead);
        let mut ticket = if ticket.has_all_dates(&season) {
            ticket
        } else {
            Plans::read(app, &season).await?.check(&ticket.record)?;
            Box::pin(complete(app, &season, lead)).await?
        };

        // A hold keeps a concession that the season has removed since, as long as all its dates have it.
        let held_with = concessions::as_offered(&season, ticket.lead());
        if ticket
            .dates
            .iter()
            .all(|(order, _)| concessions::as_offered(&season, order) == held_with)
        {
            return Ok(Some(ticket));
        }

        let request = Request::of_season(&season.id, ticket.lead().id.to_string());
        Box::pin(ticket.give_types(app, &season, &types, &request)).await?;
        Ok(Some(ticket))
    }

    /// Gives the places of an unpaid season ticket these concessions, by number. Any other name stands for the full price.
    pub async fn set_types(
        call: &Call,
        booking: &Booking,
        names: &[String],
    ) -> Result<Self, Problem> {
        let Call { app, request, .. } = call;
        let mut ticket = Box::pin(Self::open(app, booking)).await?.ok_or_else(no_season_ticket)?;
        if ticket.lead().state != BookingState::Held {
            return Err(Problem::invalid("an order can only be changed before the payment"));
        }

        let season = Season::read(app, &ticket.record.season).await?.value;
        let known = |name: &String| season.concession(name).map(|it| it.name.clone());
        let types = Vec::from_iter(names.iter().map(|name| known(name).unwrap_or_default()));
        if ticket.record.renewal {
            return Box::pin(renewal_amendment::set_types(call, &season, ticket, types)).await;
        }

        Box::pin(ticket.give_types(app, &season, &types, request)).await?;
        Ok(ticket)
    }

    /// The lead comes last, since its types count: see [`concessions`].
    async fn give_types(
        &mut self,
        app: &App,
        season: &Season,
        types: &[String],
        request: &Request,
    ) -> Result<(), Problem> {
        for (order, date) in self.dates.iter_mut().rev() {
            let date: &Event = date;
            let set =
                concessions::set_on_date(app, season, (order, date), types, request.step_key());
            set.await.map_err(|problem| on_date(problem, date))?;
        }
        Ok(())
    }
}

fn further_dates<'a>(season: &'a Season, lead: &Booking) -> impl Iterator<Item = &'a Arc<Event>> {
    season.remaining().filter(|it| it.id != lead.event)
}

fn part_hold(
    season: &Season,
    lead: &StoredOrder,
    record: &SeasonDate,
    event: &Event,
) -> (SeasonHold, RequestKey) {
    let mut date = record.clone();
    (date.lead, date.parts) = (Some(lead.id), Vec::new());
    let mut hold = SeasonHold::new(lead.user, season.name.clone(), season.shares(event), date);
    (hold.desk, hold.until_ms) = (lead.desk, lead.expires_ms);
    hold.buyer = lead.extras.buyer.as_deref().cloned();
    (hold, Request::of_season(&season.id, format!("{} {}", lead.id, event.id)).key())
}

/// Returns the options of a hold whose places have these concessions.
pub(super) async fn options_of(
    app: &App,
    (season, date): (&Season, &Event),
    hold: &SeasonHold,
    types: &[String],
) -> Result<SeasonOptions, Error> {
    let mut options = SeasonOptions::default();
    options.shared_channels = shared_channels(app, season, date).await?;
    if types.iter().any(|name| !name.is_empty()) {
        let layout = app.layout_of(date).await?;
        options.types = concessions::priced(season, (date, &layout), &hold.date, types);
    }
    Ok(options)
}

/// Holds one date, with the concession of each place.
pub(crate) async fn hold_date(
    app: &App,
    (season, date): (&Season, &Event),
    (hold, types): (SeasonHold, &[String]),
    principal: Principal,
    key: RequestKey,
) -> Result<Answered<StoredOrder>, Error> {
    let options = options_of(app, (season, date), &hold, types).await?;
    if options == SeasonOptions::default() {
        app.inventory.hold_for_season(date.id, hold, principal, key).await
    } else {
        app.inventory.hold_for_season_with(date.id, hold, options, principal, key).await
    }
}

/// Returns the booking that this hold has made before. Only a repeat of the command names it.
pub(crate) async fn earlier_booking(
    app: &App,
    event: EventId,
    (hold, key): (SeasonHold, RequestKey),
) -> Result<Option<StoredOrder>, Error> {
    if !app.inventory.has_hold(event, hold.user, key).await?.value {
        return Ok(None);
    }
    Ok(optional(Box::pin(app.inventory.hold_for_season(event, hold, CLUSTER, key)).await)?
        .map(|it| it.value))
}

/// Holds the further dates of a lead for as long as the lead, and links them to it.
pub(crate) async fn complete(
    app: &App,
    season: &Season,
    lead: &StoredOrder,
) -> Result<SeasonTicket, Problem> {
    let terms = Box::pin(RenewalTerms::read(app, season, lead)).await?;
    let terms = terms.as_ref();
    let parts = Box::pin(hold_parts(app, season, lead, terms)).await?;

    // Only an operation may give a date other places, since this reading may be older than a change.
    if terms.is_some_and(|terms| parts.iter().any(|(part, _)| !terms.are_held_by(part))) {
        return Err(Problem::new(ErrorCode::BookingStateConflict, "the renewal is being changed"));
    }

    let key = request_of(season, lead).step_key();
    Box::pin(link(app, season, (lead, parts), terms, key)).await
}

fn request_of(season: &Season, lead: &Booking) -> Request {
    Request::of_season(&season.id, lead.id.to_string())
}

/// Returns the record of a lead, with the places that a renewal is to have.
fn record_with(lead: &StoredOrder, terms: Option<&RenewalTerms>) -> Result<SeasonDate, Problem> {
    let mut record = lead.ledger.season.as_deref().ok_or_else(Problem::internal)?.clone();
    if let Some(terms) = terms {
        record.seats.clone_from(&terms.seats);
        record.standing.clone_from(&terms.standing);
    }
    Ok(record)
}

fn cards_on(date: EventId, codes: &[String]) -> Vec<BarcodeHash> {
    codes.iter().map(|code| barcode_hash(date, code)).collect()
}

/// Returns the hold of each further date. It makes those that are missing, and leaves the others as they are.
pub(super) async fn hold_parts(
    app: &App,
    season: &Season,
    lead: &StoredOrder,
    terms: Option<&RenewalTerms>,
) -> Result<Vec<HeldDate>, Problem> {
    let record = record_with(lead, terms)?;
    let codes = card_codes::codes_of_sale(app, lead, &record);
    let priced = terms.map(RenewalTerms::priced_season);
    let priced = priced.as_ref().unwrap_or(season);
    let types = terms.map_or_else(|| concessions::of_order(season, lead), |it| it.types.clone());

    let dates = Vec::from_iter(further_dates(season, lead));
    let mut holds = Vec::new();
    for &date in &dates {
        let (mut hold, key) = part_hold(priced, lead, &record, date);
        hold.date.cards = cards_on(date.id, &codes);
        if let Some(terms) = terms {
            // Many renewals are never paid, so their further dates get the buyer with the payment.
            (hold.date.seats, hold.buyer) = (terms.seats_on(date.id), None);
        }
        let held = hold_date(app, (priced, &**date), (hold, &types[..]), CLUSTER.into(), key);
        holds.push(Box::pin(held));
    }

    let mut parts = Vec::new();
    let mut problems = Vec::from_iter(dates.is_empty().then(ended));
    for (held, date) in join_all(holds).await.into_iter().zip(dates) {
        match held {
            Ok(held) => parts.push((held.value, Arc::clone(date))),
            Err(error) => {
                let mut problem = Problem::of_event(error, lead.event);
                if record.renewal && problem.code() == ErrorCode::SeatTaken {
                    "a seat of this renewal is not free; ask the box office"
                        .clone_into(&mut problem.detail);
                }
                problems.push(on_date(problem, date));
            }
        }
    }
    let Some(problem) = problems.into_iter().next() else { return Ok(parts) };

    let (request, ids) = (request_of(season, lead), ids_of(&parts));
    if record.renewal {
        Box::pin(release_if_ended(app, &request, lead.id, &ids)).await?;
    } else if problem.status().is_client_error() {
        // Holds that can't be released expire.
        drop(release_all(app, &request, lead.id, &ids).await);
    }
    Err(problem.after_side_effect())
}

fn ids_of(dates: &[HeldDate]) -> Vec<BookingId> {
    dates.iter().map(|(order, _)| order.id).collect()
}

/// Gives all dates of a renewal its `terms`, with amendments under `key`, and links the parts to their lead.
pub(super) async fn link(
    app: &App,
    season: &Season,
    (lead, parts): (&StoredOrder, Vec<HeldDate>),
    terms: Option<&RenewalTerms>,
    key: RequestKey,
) -> Result<SeasonTicket, Problem> {
    let ids = ids_of(&parts);
    let linked = Box::pin(amend_and_link(app, season, (lead, parts), terms, key)).await;
    if terms.is_some() && linked.is_err() {
        Box::pin(release_if_ended(app, &request_of(season, lead), lead.id, &ids)).await?;
    }
    linked
}

async fn amend_and_link(
    app: &App,
    season: &Season,
    (lead, mut parts): (&StoredOrder, Vec<HeldDate>),
    terms: Option<&RenewalTerms>,
    key: RequestKey,
) -> Result<SeasonTicket, Problem> {
    let first = season.dates.iter().find(|it| it.id == lead.event).ok_or_else(Problem::internal)?;
    let codes = card_codes::codes_of_sale(app, lead, &record_with(lead, terms)?);

    // The lead comes last, so it never has a later deadline than a part, and shows whether all dates were amended.
    if let Some(terms) = terms {
        let mut amendments = Vec::new();
        for (part, date) in &parts {
            let cards = cards_on(date.id, &codes);
            amendments.push(Box::pin(terms.apply(app, (part.clone(), &**date), cards, key)));
        }
        let amended = join_all(amendments).await;
        for ((part, date), amended) in parts.iter_mut().zip(amended) {
            *part = amended.map_err(|error| on_date(Problem::of_event(error, lead.event), date))?;
        }

        let cards = cards_on(first.id, &codes);
        let amended = Box::pin(terms.apply(app, (lead.clone(), &**first), cards, key)).await;
        amended.map_err(|error| on_date(Problem::of_event(error, first.id), first))?;
    }

    let (cards, key) = (cards_on(first.id, &codes), request_of(season, lead).step_key());
    let linked = app.inventory.link_season(lead.id, ids_of(&parts), cards, CLUSTER, key).await;
    let lead = linked.map_err(|error| Problem::of_booking(error, lead).after_side_effect())?.value;

    let record = lead.ledger.season.as_deref().cloned().unwrap_or_default();
    parts.insert(0, (lead, Arc::clone(first)));
    Ok(SeasonTicket { record, dates: parts })
}

/// Releases the further dates of a renewal if it was declined or has expired meanwhile. If its first date was cancelled
/// instead, they stay held for its move.
async fn release_if_ended(
    app: &App,
    request: &Request,
    lead: BookingId,
    parts: &[BookingId],
) -> Result<(), Problem> {
    let lead = app.inventory.order(lead).await?.value;
    let has_ended = lead.state == BookingState::Expired
        || (lead.state == BookingState::Released
            && app.inventory.event(lead.event).await?.value.state != EventState::Cancelled);
    if has_ended {
        release_parts(app, request, parts).await?;
    }
    Ok(())
}

/// Returns the lead and the terms of a renewal, as they are once all its dates are held. Returns `None` if a date refuses,
/// or if it can't be paid any more.
pub(crate) async fn offered_terms(
    app: &App,
    lead: &StoredOrder,
) -> Result<Option<(StoredOrder, RenewalTerms)>, Problem> {
    let Some(record) = lead.ledger.season.as_deref() else { return Ok(None) };

    let Some(season) = Season::read_if_exists(app, &record.season).await? else { return Ok(None) };

    // A lead names its parts only once all are held, so the emails of a large offer need not read them.
    let mut lead = lead.clone();
    if is_incomplete(&lead) {
        // The feed is ahead of the offer. Holding the same dates is faster than waiting for it.
        if unless_refused(Box::pin(complete(app, &season, &lead)).await)?.is_none() {
            // The obstacle may be gone before the offer meets it, and then the email is owed.
            drop(operations::settle(app, subject_of(&season.id)).await);
        }
        lead = app.inventory.order_with_event(lead.id).await?.value;
        if is_incomplete(&lead) {
            return Ok(None);
        }
    }

    if !is_open_renewal(&lead) || season.status() == SeasonStatus::Ended {
        return Ok(None);
    }
    let terms = Box::pin(RenewalTerms::read(app, &season, &lead)).await?;
    Ok(terms.map(|terms| (lead, terms)))
}

pub(crate) fn on_date(mut problem: Problem, event: &Event) -> Problem {
    problem.detail =
        format!("{}: {}", time::display(event.spec.date_ms, &event.spec.time_zone), problem.detail);
    problem
}

/// Returns the holds that must be paid with `lead`, each with its buyer; none unless it leads a season ticket.
/// If a change of a renewal had to be finished first, `lead` becomes the amended hold.
pub(crate) async fn parts_to_pay(app: &App, lead: &mut Booking) -> Result<Vec<Booking>, Problem> {
    let ticket = SeasonTicket::open(app, lead).await?.filter(|it| it.lead().id == lead.id);
    // A renewal that was never completed has no parts, so its amount would look wrong.
    if ticket.is_some() && lead.state == BookingState::Expired {
        return Err(Problem::new(
            ErrorCode::BookingExpired,
            "the season ticket was not paid in time; nothing was charged",
        ));
    }

    if let Some(opened) = ticket.as_ref().map(|it| &it.lead().booking)
        && (lead.state, opened.state) == (BookingState::Held, BookingState::Held)
        && (opened.total, &opened.seats) != (lead.total, &lead.seats)
    {
        lead.clone_from(opened);
    }

    let mut parts =
        Vec::from_iter(ticket.iter().flat_map(SeasonTicket::parts).map(|it| it.0.booking.clone()));
    for part in &mut parts {
        if part.state == BookingState::Held && part.extras.buyer != lead.extras.buyer {
            *part = app
                .inventory
                .set_buyer_if_held(part, lead.extras.buyer.as_deref().cloned())
                .await?
                .value;
        }
    }
    Ok(parts)
}

/// The lead goes first: once it is released, no payment can begin.
async fn release_all(
    app: &App,
    request: &Request,
    lead: BookingId,
    parts: &[BookingId],
) -> Result<Position, Error> {
    let released = app.inventory.release(lead, CLUSTER, request.step_key()).await?;
    release_parts(app, request, parts).await.map_err(|_| Error::Unknown)?;
    Ok(released.at)
}

/// Releases those of these holds that have not ended.
pub(crate) async fn release_parts(
    app: &App,
    request: &Request,
    parts: &[BookingId],
) -> Result<(), Problem> {
    let releases = Vec::from_iter(
        parts.iter().map(|&part| app.inventory.release(part, CLUSTER, request.step_key())),
    );
    for released in join_all(releases).await {
        unless_refused(released)?;
    }
    Ok(())
}

/// True if staff have ended a released renewal, or have deleted its season.
pub async fn was_withdrawn(
    app: &App,
    renewal: &Booking,
    record: &SeasonDate,
) -> Result<bool, Problem> {
    let Some(season) = Season::read_if_exists(app, &record.season).await? else { return Ok(true) };
    Ok(subscription::of_renewal(app, &season, renewal, record.lead).await?.is_withdrawn)
}

/// Releases all dates of an unpaid season ticket. It is for work that is repeated until it has succeeded.
pub(crate) async fn release_dates(
    app: &App,
    request: &Request,
    ticket: &SeasonTicket,
) -> Result<Position, Error> {
    let parts = Box::pin(part_ids(app, ticket)).await?;
    release_all(app, request, ticket.lead().id, &parts).await
}

/// Returns the further holds of a season ticket, also if its lead does not name them.
pub(crate) async fn part_ids(app: &App, ticket: &SeasonTicket) -> Result<Vec<BookingId>, Error> {
    let lead = ticket.lead();
    let mut parts = ticket.record.parts.clone();
    if parts.is_empty()
        && let Some(season) = Box::pin(Season::cached(app, &ticket.record.season)).await?
    {
        let reads = Vec::from_iter(further_dates(&season, lead).map(|date| {
            earlier_booking(app, date.id, part_hold(&season, lead, &ticket.record, date))
        }));
        parts.extend(try_join_all(reads).await?.into_iter().flatten().map(|it| it.id));
    }
    Ok(parts)
}

/// Extends the other dates, if the hold that was just extended is one of a season ticket.
pub(crate) async fn extend_others(
    Call { app, request, .. }: &Call,
    hold: &Booking,
) -> Result<(), Error> {
    let dates = SeasonTicket::read(app, hold).await?.map(|it| it.dates).unwrap_or_default();
    for (date, _) in &dates {
        if !date.extras.extended {
            optional(app.inventory.extend_hold(date.id, CLUSTER, request.step_key()).await)?;
        }
    }
    Ok(())
}
