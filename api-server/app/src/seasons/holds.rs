//! Holds all dates of a season ticket, and keeps them together until they are paid.
//!
//! The code handles these failures:
//! - A later date refuses: a new buyer's holds are released. A renewal stays, and is completed when it is opened again.
//! - The server crashes, or two tabs do the same: the further dates have keys that follow from the lead.
//! - A date is cancelled or begins before the payment: the lead is linked again. The payment's amount shows the change.
//! - A change of a renewal stops between two dates: whoever opens or pays it first makes all dates meet its terms.
//! - A renewal is declined while its dates are being held: the server that holds them releases them again.

use std::sync::Arc;

use api_base::problem::Problem;
use api_base::time;
use api_domain::owner::StoredOrder;
use api_domain::places::{PlaceKind, places as booked_places};
use api_domain::purchase::Purchase;
use futures_util::future::{join_all, try_join_all};
use rowlock_client::imports::{BarcodeHash, barcode_hash};
use rowlock_client::seasons::{SeasonDate, SeasonHold, SeasonOptions};
use rowlock_client::types::{Booking, BookingId, BookingState, Event, EventId, RequestKey};
use rowlock_client::{Answered, CLUSTER, Error, Position, Principal};
use rowlock_facts::attributes::names::{RenewalRecord, SeasonRecord};
use rowlock_facts::attributes::{Patch, keys};
use rowlock_proto::ErrorCode;

use super::renewal_terms::RenewalTerms;
use super::stock::{Plans, shared_channels};
use super::{Season, SeasonStatus, concessions, no_season_ticket};
use crate::access::find::{event_with, optional};
use crate::access::purchases;
use crate::app::{App, Call};
use crate::card_codes;
use crate::request::Request;

/// True for every date of a season ticket, and for few other bookings. Only [`StoredOrder::ledger`] can tell them apart.
pub fn may_be_of_season(booking: &Booking) -> bool {
    !booking.extras.channel.is_empty() && booking.extras.money.is_some()
}

/// True for the lead of a renewal that waits for its payment.
pub(crate) fn is_open_renewal(order: &StoredOrder) -> bool {
    order.state == BookingState::Held
        && order.ledger.season.as_ref().is_some_and(|it| it.renewal && it.lead.is_none())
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
    pub dates: Vec<(StoredOrder, Arc<Event>)>,
}

impl SeasonTicket {
    pub fn lead(&self) -> &StoredOrder {
        &self.dates[0].0
    }

    pub fn parts(&self) -> &[(StoredOrder, Arc<Event>)] {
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
        let season = Season::read(app, &ticket.record.season).await?.value;
        let season = season.for_hold(app, lead).await?;
        let is_complete = further_dates(&season, lead)
            .map(|it| it.id)
            .eq(ticket.parts().iter().map(|it| it.1.id));
        let types = concessions::of_order(&season, lead);
        let terms = Box::pin(RenewalTerms::read(app, &season, lead)).await?;
        let meets_terms = terms.as_ref().is_none_or(|terms| {
            ticket.dates.iter().all(|(order, date)| terms.are_met_by(order, date))
        });

        let mut ticket = if is_complete && !ticket.parts().is_empty() && meets_terms {
            ticket
        } else {
            match &terms {
                Some(terms) => terms.check_plans()?,
                None => Plans::read(app, &season).await?.check(&ticket.record)?,
            }
            Box::pin(complete_with(app, &season, lead, terms.as_ref())).await?
        };
        // The terms of a renewal include its types.
        if terms.is_some() {
            return Ok(Some(ticket));
        }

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
        let terms = Box::pin(RenewalTerms::read(app, &season, ticket.lead())).await?;
        let season = terms.as_ref().map_or(season, RenewalTerms::priced_season);
        let known = |name: &String| season.concession(name).map(|it| it.name.clone());
        let types = Vec::from_iter(names.iter().map(|name| known(name).unwrap_or_default()));
        if let Some(old) = &terms {
            let mut new = old.clone();
            new.types.clone_from(&types);
            Box::pin(new.check_type_limits(app, old)).await?;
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

/// Holds one date, with the concession of each place.
pub(crate) async fn hold_date(
    app: &App,
    (season, date): (&Season, &Event),
    (hold, types): (SeasonHold, &[String]),
    principal: Principal,
    key: RequestKey,
) -> Result<Answered<StoredOrder>, Error> {
    let mut options = SeasonOptions::default();
    options.shared_channels = shared_channels(app, season, date).await?;
    if types.iter().any(|name| !name.is_empty()) {
        let layout = app.layout_of(date).await?;
        options.types = concessions::priced(season, (date, &layout), &hold.date, types);
    }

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
    Box::pin(complete_with(app, season, lead, terms.as_ref())).await
}

/// Holds one further date. The date of a renewal is also amended, unless it meets the terms.
async fn hold_part(
    app: &App,
    (season, event): (&Season, &Event),
    (mut hold, key): (SeasonHold, RequestKey),
    types: &[String],
    cards: Vec<BarcodeHash>,
    terms: Option<&RenewalTerms>,
) -> Result<StoredOrder, Error> {
    hold.date.cards.clone_from(&cards);
    let priced = terms.map(RenewalTerms::priced_season);
    let season = priced.as_ref().unwrap_or(season);
    if let Some(terms) = terms {
        hold.date.seats = terms.seats_on(event.id);
        hold.prices = season.shares(event);
    }

    let held = Box::pin(hold_date(app, (season, event), (hold, types), CLUSTER.into(), key));
    let held = held.await?.value;
    match terms {
        Some(terms) => terms.apply(app, (held, event), cards).await,
        None => Ok(held),
    }
}

/// Releases the further dates of a renewal if it was declined meanwhile. Holds that can't be released expire.
async fn release_if_declined(app: &App, request: &Request, lead: BookingId, parts: &[BookingId]) {
    let found = app.inventory.order(lead).await;
    if found.is_ok_and(|it| it.value.state == BookingState::Released) {
        drop(release_all(app, request, lead, parts).await);
    }
}

/// Like [`complete`], with the terms that a renewal is to have. The lead is amended first, which stops any payment.
pub(crate) async fn complete_with(
    app: &App,
    season: &Season,
    lead: &StoredOrder,
    terms: Option<&RenewalTerms>,
) -> Result<SeasonTicket, Problem> {
    let first = season.dates.iter().find(|it| it.id == lead.event).ok_or_else(Problem::internal)?;
    let mut record = lead.ledger.season.as_deref().ok_or_else(Problem::internal)?.clone();
    if let Some(terms) = terms {
        record.seats.clone_from(&terms.seats);
        record.standing.clone_from(&terms.standing);
    }
    let request = Request::of_season(&season.id, lead.id.to_string());
    let codes = card_codes::codes_of_sale(app, lead, &record);
    let cards_of =
        |event: EventId| Vec::from_iter(codes.iter().map(|code| barcode_hash(event, code)));

    let mut lead = lead.clone();
    if let Some(terms) = terms {
        let amended = Box::pin(terms.apply(app, (lead, first.as_ref()), cards_of(first.id))).await;
        lead = amended.map_err(|error| on_date(Problem::of_event(error, first.id), first))?;
    }
    let lead = &lead;

    let types = concessions::of_order(season, lead);
    let dates = Vec::from_iter(further_dates(season, lead));
    let holds = Vec::from_iter(dates.iter().map(|event| {
        let (mut hold, key) = part_hold(season, lead, &record, event);
        if record.renewal {
            // Many renewals are never paid, so their further dates get the buyer with the payment.
            hold.buyer = None;
        }
        Box::pin(hold_part(app, (season, event), (hold, key), &types, cards_of(event.id), terms))
    }));
    let (mut parts, mut failure) = (Vec::new(), dates.is_empty().then(ended));
    for (held, event) in join_all(holds).await.into_iter().zip(dates) {
        match held {
            Ok(held) => parts.push((held, Arc::clone(event))),
            Err(error) => {
                let mut problem = Problem::of_event(error, lead.event);
                if record.renewal && problem.code() == ErrorCode::SeatTaken {
                    "a seat of this renewal is not free; ask the box office"
                        .clone_into(&mut problem.detail);
                }
                failure.get_or_insert_with(|| on_date(problem, event));
            }
        }
    }
    let ids = Vec::from_iter(parts.iter().map(|it| it.0.id));
    if let Some(problem) = failure {
        if record.renewal {
            Box::pin(release_if_declined(app, &request, lead.id, &ids)).await;
        } else if problem.status().is_client_error() {
            // Holds that can't be released expire.
            drop(release_all(app, &request, lead.id, &ids).await);
        }
        return Err(problem.after_side_effect());
    }
    let linked = app
        .inventory
        .link_season(lead.id, ids.clone(), cards_of(lead.event), CLUSTER, request.step_key())
        .await;
    if record.renewal && linked.is_err() {
        Box::pin(release_if_declined(app, &request, lead.id, &ids)).await;
    }
    let lead = linked.map_err(|error| Problem::of_booking(error, lead).after_side_effect())?.value;
    let record = lead.ledger.season.as_deref().cloned().unwrap_or_default();
    parts.insert(0, (lead, Arc::clone(first)));
    Ok(SeasonTicket { record, dates: parts })
}

/// Returns the lead and the terms of a renewal, as they are once all its dates are held. Returns `None` if a date refuses,
/// or if it can't be paid any more.
pub(crate) async fn offered_terms(
    app: &App,
    lead: &StoredOrder,
) -> Result<Option<(StoredOrder, RenewalTerms)>, Problem> {
    let Some(record) = lead.ledger.season.as_deref() else { return Ok(None) };

    // A lead names its parts only once all are held, so the emails of a large offer need not read them.
    let mut lead = lead.clone();
    if record.parts.is_empty() {
        let opened = Box::pin(SeasonTicket::open(app, &lead)).await;
        lead = match opened {
            Ok(Some(_)) => app.inventory.order_with_event(lead.id).await?.value,
            Err(problem) if problem.status().is_server_error() => return Err(problem),
            Ok(None) | Err(_) => return Ok(None),
        };
    }

    let season = Season::read(app, &record.season).await?.value;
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
/// If that amends a renewal, such as to the season's corrected prices, `lead` becomes the amended hold.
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
    let releases = Vec::from_iter(
        parts.iter().map(|&it| app.inventory.release(it, CLUSTER, request.step_key())),
    );
    let is_known =
        join_all(releases).await.into_iter().all(|it| matches!(it, Ok(_) | Err(Error::Refused(_))));
    if is_known { Ok(released.at) } else { Err(Error::Unknown) }
}

/// Releases all dates of an unpaid season ticket. The caller must have the right to one.
pub async fn release(call: &Call, ticket: &SeasonTicket) -> Result<Position, Error> {
    let (Call { app, caller, request }, lead) = (call, ticket.lead());
    let at = Box::pin(release_dates(app, request, ticket)).await?;

    // A renewal whose first date is cancelled holds only its other dates.
    let was_open = ticket.dates.iter().any(|(date, _)| date.state == BookingState::Held);
    if ticket.record.renewal && was_open && caller.order.is_none() {
        // The mark only chooses the words of the renewal's page, so the release stands without it.
        let patch = Patch::default().set_flag(keys::renewal::WITHDRAWN, true);
        let record = RenewalRecord::of(lead.user);
        drop(app.set_attributes(record, patch, CLUSTER, request.step_key()).await);
    }
    Ok(at)
}

/// True if staff have ended a released renewal, or have deleted its season.
pub async fn was_withdrawn(app: &App, renewal: &Booking, season: &str) -> Result<bool, Error> {
    let stored = app.fresh_attributes(RenewalRecord::of(renewal.user)).await?;
    if stored.has(keys::renewal::WITHDRAWN) {
        return Ok(true);
    }
    Ok(app.fresh_attributes(SeasonRecord::of(season)).await?.is_empty())
}

/// Like [`release`], without a caller.
pub(crate) async fn release_dates(
    app: &App,
    request: &Request,
    ticket: &SeasonTicket,
) -> Result<Position, Error> {
    let lead = ticket.lead();
    let mut parts = ticket.record.parts.clone();
    // If one date has refused, the others are held although the lead names none.
    if parts.is_empty()
        && let Some(season) = Box::pin(Season::cached(app, &ticket.record.season)).await?
    {
        let reads = Vec::from_iter(further_dates(&season, lead).map(|date| {
            earlier_booking(app, date.id, part_hold(&season, lead, &ticket.record, date))
        }));
        parts.extend(try_join_all(reads).await?.into_iter().flatten().map(|it| it.id));
    }
    release_all(app, request, lead.id, &parts).await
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
