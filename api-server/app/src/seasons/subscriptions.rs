//! A subscription: the holder and the places that next year's list offers.
//!
//! The holder is the buyer of the lead. The places are those that were bought, until staff change them on purpose. They
//! are then in the lead's [`Subscription`]. What happens to single dates changes neither.
//!
//! A chargeback is read from the bookings. It can be reversed, and gRPC can record one, so a copy could be wrong.
//!
//! The code handles these failures:
//! - The server dies after the remaining dates have changed: their operation goes on, and changes the subscription.
//! - A change is applied twice: the second finds none of the old seats, and changes nothing.
//! - Two changes meet: each write requires the record that it has read, and is computed again if that differs.
//! - A restore keeps the change of the dates, and loses that of the subscription: the lead then also lacks the time of
//!   that change, so the repair follows it. An edit by staff records that time too, so the repair leaves it alone.

use std::collections::BTreeMap;

use api_base::problem::Problem;
use api_domain::movements::standing_chargebacks;
use api_domain::moves::moved_to;
use api_domain::owner::{Contact, Owner, StoredOrder};
use api_domain::places::PlaceKind;
use api_domain::purchase::Purchase;
use rowlock_client::key::{is_part_key, request_key};
use rowlock_client::seasons::{SeasonBooking, SubscribedPlaces, Subscription};
use rowlock_client::types::{BookingId, BookingState, Buyer, Event, EventId, EventState, UserId};
use rowlock_client::{Error, Principal};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::booking::{DATES_CHANGE, SUBSCRIPTION_FOLLOWED};
use rowlock_facts::dates_change::{self, Kind, Mark};
use rowlock_proto::{ErrorCode, RequestKey};
use serde::Serialize;
use utoipa::ToSchema;

use super::holds::{own_places, places as bought_places};
use super::labels::Labels;
use super::records::subscription;
use super::renewal_fate::{Fate, earliest_end_ms};
use super::same_seats::SameSeats;
use super::{Season, concessions, no_season_ticket};
use crate::access::find::optional;
use crate::access::purchases;
use crate::app::{App, Call};
use crate::layout::SeatLabel;
use crate::places::SEATS_MAX;

/// `PAID`: it is on next year's list. `OPEN`, `DECLINED` and `LAPSED`: a renewal that is not paid. `ENDED`: it was paid, and
/// then ended by staff, refunded on all dates, or charged back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum SubscriptionStatus {
    Paid,
    Open,
    Declined,
    Lapsed,
    Ended,
}

impl SubscriptionStatus {
    const ALL: [Self; 5] = [Self::Paid, Self::Open, Self::Declined, Self::Lapsed, Self::Ended];
    pub const NAMES: [&str; 5] = ["PAID", "OPEN", "DECLINED", "LAPSED", "ENDED"];

    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|status| status.name() == name)
    }

    pub const fn name(self) -> &'static str {
        Self::NAMES[self as usize]
    }
}

/// A reason for staff to check a subscription. `EXCHANGED` and `REFUNDED`: the last date has other places or fewer, and
/// staff have not set the subscription's. `NO_HOLDER`: it has neither a name nor an email address, as after an erasure.
/// `DOUBLE_CLAIM`: another paid subscription has one of its seats. `HALL_CHANGED`: the hall's plan lacks one of its places,
/// or has changed in a way that can't be matched with its dates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum SubscriptionDoubt {
    Exchanged,
    Refunded,
    NoHolder,
    DoubleClaim,
    HallChanged,
}

impl SubscriptionDoubt {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Exchanged => "EXCHANGED",
            Self::Refunded => "REFUNDED",
            Self::NoHolder => "NO_HOLDER",
            Self::DoubleClaim => "DOUBLE_CLAIM",
            Self::HallChanged => "HALL_CHANGED",
        }
    }
}

/// A paid season ticket, or a renewal in any state.
#[derive(Clone, Debug)]
pub struct SubscriberRow {
    /// The booking of its first date.
    pub root: BookingId,
    pub status: SubscriptionStatus,
    pub holder: Buyer,
    pub places: Vec<SeatLabel>,
    /// The concession of each place, or an empty name for the full price.
    pub ticket_types: Vec<String>,
    pub doubts: Vec<SubscriptionDoubt>,
    /// The deadline of its hold.
    pub expires_ms: u64,
    pub(crate) created_ms: u64,
    /// The earliest time at which it may have ended, if it is a declined or lapsed renewal.
    pub(crate) earliest_end_ms: u64,
    /// Orders a season's subscriptions by their first date, and then by their sale. It is never 0.
    pub(crate) position: u64,
    /// Orders next year's list, and is its cursor.
    pub(crate) cursor: u64,
}

/// The places of a subscription. An ended one has none.
#[derive(Debug)]
struct Places {
    /// The date whose plan numbers them.
    date: EventId,
    kinds: Vec<PlaceKind>,
    /// The concession of each place.
    types: Vec<String>,
    is_set_by_staff: bool,
}

impl Places {
    fn bought(season: &Season, root: &StoredOrder) -> Self {
        let kinds =
            Vec::from_iter(root.ledger.season.as_deref().into_iter().flat_map(bought_places));
        let types = concessions::as_sold(season, root, &kinds);
        Self { date: root.event, kinds, types, is_set_by_staff: false }
    }

    fn of(season: &Season, root: &StoredOrder, record: &Subscription) -> Self {
        let Some(stored) = &record.places else { return Self::bought(season, root) };

        let seats = stored.seats.iter().copied().map(PlaceKind::Seat);
        let kinds = Vec::from_iter(seats.chain(stored.areas.iter().copied().map(PlaceKind::Area)));
        let mut types = stored.types.clone();
        types.resize(kinds.len(), String::new());
        Self { date: stored.date, kinds, types, is_set_by_staff: true }
    }

    async fn read(app: &App, season: &Season, root: &StoredOrder) -> Result<Self, Error> {
        let record = subscription::read(app, season, &as_lead(root)).await?;
        Ok(Self::of(season, root, &record))
    }

    /// Returns each place with its concession, as the plan of `date` numbers it. Places that this plan lacks are left out.
    fn typed_on(&self, labels: &Labels, date: EventId) -> Vec<(PlaceKind, String)> {
        let renumbered = |(&place, name): (&PlaceKind, &String)| {
            Some((labels.renumber(place, self.date, date)?, name.clone()))
        };
        self.kinds.iter().zip(&self.types).filter_map(renumbered).collect()
    }

    /// Returns a concession for each place of `date`: the one that it has here, or else its entry in `otherwise`.
    fn types_for(
        &self,
        labels: &Labels,
        (date, places): (EventId, &[PlaceKind]),
        otherwise: Vec<String>,
    ) -> Vec<String> {
        let renumbered = self.kinds.iter().map(|&place| labels.renumber(place, self.date, date));
        let mut known = Vec::from_iter(renumbered.zip(&self.types));

        let type_of = |(&place, other): (&PlaceKind, String)| {
            let found = known.iter().position(|(kind, _)| *kind == Some(place));
            found.map_or(other, |index| known.remove(index).1.clone())
        };
        places.iter().zip(otherwise).map(type_of).collect()
    }
}

/// Returns a root as the booking that has the subscription. A date that stands in for a lost lead has one of its own.
fn as_lead(root: &StoredOrder) -> StoredOrder {
    let mut lead = root.clone();
    if let Some(record) = &mut lead.ledger.season {
        record.lead = None;
    }
    lead
}

fn to_stored(date: EventId, places: &[PlaceKind], types: Vec<String>) -> SubscribedPlaces {
    let (mut seats, mut areas) = (BTreeMap::new(), Vec::new());
    for (place, name) in places.iter().zip(types) {
        match *place {
            PlaceKind::Seat(seat) => {
                seats.insert(seat, name);
            }
            PlaceKind::Area(area) => areas.push((area, name)),
        }
    }
    areas.sort_unstable();

    let (seats, mut types): (Vec<u32>, Vec<String>) = seats.into_iter().unzip();
    let (areas, standing_types): (Vec<u32>, Vec<String>) = areas.into_iter().unzip();
    types.extend(standing_types);
    if types.iter().all(String::is_empty) {
        types.clear();
    }
    SubscribedPlaces { date, seats, areas, types }
}

/// Returns the concessions that these places have on the last date with tickets.
fn types_on_tickets(season: &Season, purchase: &Purchase, places: &[PlaceKind]) -> Vec<String> {
    let with_tickets = purchase
        .bookings()
        .filter(|order| order.ledger.season.is_some() && order.state == BookingState::Confirmed);
    let last = with_tickets
        .max_by_key(|order| season.dates.iter().position(|date| date.id == order.event));

    let has_concessions = !season.concessions.is_empty() || !season.removed_concessions.is_empty();
    match last.filter(|_| has_concessions) {
        Some(last) => concessions::as_bought(season, last, places),
        None => vec![String::new(); places.len()],
    }
}

/// A season ticket's booking of its latest date that is not cancelled.
#[derive(Debug)]
pub(super) struct LastDate {
    pub(super) booking: BookingId,
    event: EventId,
    pub(super) date_ms: u64,
    /// The places for which it has tickets.
    places: Vec<PlaceKind>,
    was_moved: bool,
    is_disputed: bool,
}

impl LastDate {
    /// Returns `None` if the booking was not sold, or its date is cancelled.
    pub(super) fn of(order: &StoredOrder, date: &Event) -> Option<Self> {
        let has_tickets = order.state == BookingState::Confirmed;
        (order.state.was_sold() && date.state != EventState::Cancelled).then(|| Self {
            booking: order.id,
            event: date.id,
            date_ms: date.spec.date_ms,
            places: if has_tickets { own_places(order) } else { Vec::new() },
            was_moved: !moved_to(order, &order.ledger).is_empty(),
            is_disputed: standing_chargebacks(order).next().is_some(),
        })
    }

    /// Staff may have changed seats for good date by date, which looks like a courtesy on the last one.
    fn doubt_about(&self, places: &Places) -> Option<SubscriptionDoubt> {
        if places.is_set_by_staff {
            None
        } else if self.places.iter().any(|place| !places.kinds.contains(place)) {
            Some(SubscriptionDoubt::Exchanged)
        } else {
            let has_fewer = self.places.len() < places.kinds.len() && !self.was_moved;
            has_fewer.then_some(SubscriptionDoubt::Refunded)
        }
    }
}

/// Returns the row of a lead that was sold or is a renewal. It can't know of double claims.
pub(super) async fn describe(
    app: &App,
    (season, labels): (&Season, &Labels),
    lead: &SeasonBooking,
    last: Option<&LastDate>,
) -> Result<SubscriberRow, Error> {
    let root = &lead.order;
    let date_index = season.dates.iter().position(|date| date.id == root.event).unwrap_or(0);

    let (places, status) = if root.state.was_sold() {
        let places = match &lead.subscription {
            Some(record) => Places::of(season, root, record),
            None => Box::pin(Places::read(app, season, root)).await?,
        };
        let status = match Box::pin(has_ended(app, root, &places, last)).await? {
            true => SubscriptionStatus::Ended,
            false => SubscriptionStatus::Paid,
        };
        (places, status)
    } else {
        (Places::bought(season, root), Box::pin(status_of_renewal(app, season, root)).await?)
    };
    let holder = Box::pin(holder_of(app, root)).await?;

    let label_of = |&place: &PlaceKind| match root.state.was_sold() {
        true => labels.of(places.date, place),
        false => labels.of_offer(places.date, place),
    };
    let named = Vec::from_iter(places.kinds.iter().map(label_of));

    let mut doubts = Vec::new();
    if status == SubscriptionStatus::Paid {
        doubts.extend(last.and_then(|last| last.doubt_about(&places)));
        if holder.name.is_empty() && holder.email.is_empty() {
            doubts.push(SubscriptionDoubt::NoHolder);
        }
        if places.kinds.iter().any(|&place| labels.is_doubtful(places.date, place)) {
            doubts.push(SubscriptionDoubt::HallChanged);
        }
    }

    let position = ((date_index as u64 + 1) << 32) | u64::from(root.id.locator().seq());
    Ok(SubscriberRow {
        root: root.id,
        status,
        holder,
        places: named,
        ticket_types: places.types,
        doubts,
        expires_ms: root.expires_ms,
        created_ms: root.created_ms,
        earliest_end_ms: earliest_end_ms(root),
        position,
        cursor: last.and_then(|last| number_on_last_date(season, last)).unwrap_or(position),
    })
}

/// Returns the number of the booking on the season's last date, which orders next year's list.
///
/// Any API server may serve the next page. One that ordered the list differently would skip subscribers without an error.
fn number_on_last_date(season: &Season, last: &LastDate) -> Option<u64> {
    let date = season.dates.iter().rfind(|date| date.state != EventState::Cancelled)?;
    (date.id == last.event).then(|| u64::from(last.booking.locator().seq()))
}

async fn status_of_renewal(
    app: &App,
    season: &Season,
    lead: &StoredOrder,
) -> Result<SubscriptionStatus, Error> {
    let Some(record) = lead.ledger.season.as_deref() else { return Ok(SubscriptionStatus::Lapsed) };
    Ok(match Fate::of(app, season, lead, record).await? {
        Fate::Current | Fate::Waiting => SubscriptionStatus::Open,
        Fate::Declined => SubscriptionStatus::Declined,
        Fate::Moved | Fate::Unknown | Fate::Lapsed | Fate::TooFewDates => {
            SubscriptionStatus::Lapsed
        }
    })
}

/// Reads the whole purchase only if its first and last dates show that it may have been undone.
async fn has_ended(
    app: &App,
    root: &StoredOrder,
    places: &Places,
    last: Option<&LastDate>,
) -> Result<bool, Error> {
    if places.kinds.is_empty() {
        return Ok(true);
    }

    let is_disputed =
        standing_chargebacks(root).next().is_some() || last.is_some_and(|last| last.is_disputed);
    let lacks_tickets =
        root.state != BookingState::Confirmed && last.is_none_or(|last| last.places.is_empty());
    if !is_disputed && !lacks_tickets {
        return Ok(false);
    }

    let purchase = purchases::of(app, root.clone()).await?;
    let has_tickets = purchase.bookings().any(|order| order.state == BookingState::Confirmed);

    // Staff may keep a subscriber whose dates were all refunded, and so does a season whose dates were all cancelled.
    let is_refunded = !has_tickets && !places.is_set_by_staff && last.is_some();
    Ok(is_refunded || purchase.is_charged_back())
}

pub(crate) async fn holder_of(app: &App, root: &StoredOrder) -> Result<Buyer, Error> {
    let mut buyer = root.extras.buyer.as_deref().cloned().unwrap_or_default();

    // The user of a renewal is no account, so it is not worth a query.
    let is_renewal = root.ledger.season.as_deref().is_some_and(|record| record.renewal);
    if !is_renewal
        && let Contact::User(user) = Owner::of(root).contact(root, root.user)
        && let Some(found) = optional(app.inventory.user(user).await)?
    {
        let user = found.value.user;
        buyer.email = user.email;
        if buyer.name.is_empty() {
            format!("{} {}", user.first_name, user.last_name).trim().clone_into(&mut buyer.name);
        }
    }
    Ok(buyer)
}

/// Returns the purchase of a booking, and its season, if it began with a season ticket that was paid.
async fn paid_purchase(app: &App, booking: BookingId) -> Result<(Purchase, Season), Problem> {
    let purchase = purchases::read(app, booking).await?;
    let record = purchase.root().ledger.season.as_deref().ok_or_else(no_season_ticket)?;
    if !purchase.root().state.was_sold() {
        let detail = "the season ticket is not paid, so it is no subscription yet";
        return Err(Problem::new(ErrorCode::BookingStateConflict, detail));
    }

    let season = Box::pin(Season::read(app, &record.season)).await?.value;
    Ok((purchase, season))
}

/// Returns the places that next year's list has for a paid root.
pub(super) async fn listed_places(
    app: &App,
    (season, labels): (&Season, &Labels),
    root: &StoredOrder,
) -> Result<Vec<SeatLabel>, Error> {
    let places = Box::pin(Places::read(app, season, root)).await?;
    Ok(places.kinds.iter().map(|&place| labels.of(places.date, place)).collect())
}

/// Returns the subscription that a booking belongs to.
pub async fn read(app: &App, booking: BookingId) -> Result<SubscriberRow, Problem> {
    let (purchase, season) = Box::pin(paid_purchase(app, booking)).await?;
    let labels = Box::pin(Labels::read(app, &season)).await?;

    let as_last = |order: &StoredOrder| {
        order.ledger.season.as_ref()?;
        LastDate::of(order, season.dates.iter().find(|date| date.id == order.event)?)
    };
    let last = purchase.bookings().filter_map(as_last).max_by_key(|last| last.date_ms);

    let lead = SeasonBooking { order: purchase.root().clone(), subscription: None };
    Ok(Box::pin(describe(app, (&season, &labels), &lead, last.as_ref())).await?)
}

/// Sets the places of a subscription, each by its section, row, seat number and ticket type. None end it. No ticket changes.
/// A place without a ticket type keeps the one that it has, or gets that of the place which it replaces.
pub async fn set(
    Call { app, caller, request }: &Call,
    booking: BookingId,
    wanted: &[[&str; 4]],
) -> Result<SubscriberRow, Problem> {
    if wanted.len() > SEATS_MAX {
        return Err(Problem::field("places", format!("must have at most {SEATS_MAX} items")));
    }
    let (purchase, season) = Box::pin(paid_purchase(app, booking)).await?;
    let labels = Box::pin(Labels::read(app, &season)).await?;

    let mut places = Vec::new();
    for &[section, row, number, _] in wanted {
        let place = labels.find(section, row, number)?;
        if matches!(place, PlaceKind::Seat(_)) && places.contains(&place) {
            return Err(Problem::field("places", "must name each seat only once"));
        }
        places.push(place);
    }

    let mut named = Vec::from_iter(wanted.iter().map(|&[.., name]| name.to_owned()));
    concessions::clear_full_price(app, labels.date, &mut named).await?;
    let not_removed = named.iter().filter(|name| !season.removed_concessions.contains(name));
    concessions::check(&season, &Vec::from_iter(not_removed.cloned()))?;

    let root = &as_lead(purchase.root());
    let change = |record: &mut Subscription| {
        let current = Places::of(&season, root, record);
        let on_tickets = types_on_tickets(&season, &purchase, &places);
        let mut types = current.types_for(&labels, (labels.date, &places), on_tickets);
        concessions::hand_on(current.typed_on(&labels, labels.date), &places, &mut types);

        for ((kept, name), [.., given]) in types.iter_mut().zip(&named).zip(wanted) {
            if !given.is_empty() {
                kept.clone_from(name);
            }
        }
        record.places = Some(to_stored(labels.date, &places, types));
    };
    let origin = (Principal::seller(caller.user), request.key());
    Box::pin(subscription::update_once(app, &season, root, origin, change)).await?;

    let overruled = Box::pin(overrule_changes(app, &purchase, caller.user)).await;
    overruled.map_err(|error| Problem::from(error).after_side_effect())?;
    Box::pin(read(app, booking)).await.map_err(Problem::after_side_effect)
}

/// Keeps the repair after a restore from applying the purchase's earlier changes to places that staff have set.
async fn overrule_changes(app: &App, purchase: &Purchase, by: UserId) -> Result<(), Error> {
    let orders = Vec::from_iter(purchase.bookings());
    let marks = unfollowed_changes(app, purchase, &orders).await?;
    match marks.last() {
        Some(latest) => record_followed(app, purchase, latest, by).await,
        None => Ok(()),
    }
}

/// Returns the latest change of each of these dates, if it concerns the subscription and that has not followed it. The
/// oldest comes first.
pub(crate) async fn unfollowed_changes(
    app: &App,
    purchase: &Purchase,
    orders: &[&StoredOrder],
) -> Result<Vec<Mark>, Error> {
    if purchase.root().ledger.season.is_none() {
        return Ok(Vec::new());
    }

    let mut marks = Vec::new();
    for &order in orders {
        let ledger = &order.ledger;
        if !ledger.refund_keys.iter().chain(&ledger.exchange_keys).any(|&it| is_part_key(it)) {
            continue;
        }

        // A repair has a derived key, and only completes a change whose own mark another date has.
        let mark = app.fresh_attributes(order.id).await?.get_or_log(DATES_CHANGE);
        marks.extend(mark.filter(|mark| {
            let key = RequestKey(mark.key);
            mark.kind != Kind::Amount && !is_part_key(key) && dates_change::has_part(order, key)
        }));
    }
    if marks.is_empty() {
        return Ok(marks);
    }

    let of_lead = app.fresh_attributes(purchase.root().id).await?;
    let followed_ms = of_lead.get_or_log(SUBSCRIPTION_FOLLOWED);
    marks.retain(|mark| Some(mark.decided_ms) > followed_ms);
    marks.sort_by_key(|mark| (mark.decided_ms, mark.key));
    marks.dedup_by_key(|mark| mark.key);
    Ok(marks)
}

/// Records that the subscription needs neither this change nor an earlier one. It must come after the subscription's own
/// write. Both are in the lead's shard, so a restore that keeps this one keeps both.
pub(crate) async fn record_followed(
    app: &App,
    purchase: &Purchase,
    mark: &Mark,
    by: UserId,
) -> Result<(), Error> {
    let (app, root) = (app.without_record_unless_replay(), purchase.root());
    if root.ledger.season.is_none() || app.is_replay() {
        return Ok(());
    }

    // A write is refused only if another has raised the time, so this ends.
    loop {
        let seen = app.fresh_attributes(root.id).await?;
        if seen.get_or_log(SUBSCRIPTION_FOLLOWED) >= Some(mark.decided_ms) {
            return Ok(());
        }

        let patch = Patch::default()
            .set(SUBSCRIPTION_FOLLOWED, mark.decided_ms)
            .only_if_unchanged(SUBSCRIPTION_FOLLOWED, &seen);
        match app.set_attributes(root.id, patch, Principal::seller(by), request_key()).await {
            Err(error) if error.code() == Some(ErrorCode::AlreadyExists) => {}
            written => return optional(written).map(drop),
        }
    }
}

/// Follows a refund or an exchange of all remaining dates. The seats are those of the named booking's plan. If `given` is
/// empty, all places were given up. `purchase` must have been read after the dates have changed.
pub(crate) async fn follow_remaining_dates(
    app: &App,
    by: UserId,
    purchase: &Purchase,
    given: &[u32],
    taken: &[u32],
) -> Result<(), Problem> {
    // The desk may have moved a date to another person, whose changes don't concern the subscriber.
    let is_subscribers = purchase.buyers_bookings().any(|order| order.ledger.season.is_some());
    let root = &as_lead(purchase.root());
    let Some(record) = root.ledger.season.as_deref().filter(|_| is_subscribers) else {
        return Ok(());
    };

    // A season that was deleted has no list for next year.
    let season = match Box::pin(Season::read(app, &record.season)).await {
        Err(problem) if problem.status().is_client_error() => return Ok(()),
        found => found?.value,
    };
    let labels = Box::pin(Labels::read(app, &season)).await?;
    let next = season.next();
    let same_seats = Box::pin(SameSeats::read(app, purchase)).await?;
    let as_places =
        |seats: Vec<Option<u32>>| Vec::from_iter(seats.into_iter().flatten().map(PlaceKind::Seat));
    let given_places = as_places(Box::pin(same_seats.on(app, next.id, given)).await?);
    let taken_places = as_places(Box::pin(same_seats.on(app, next.id, taken)).await?);

    let change = |record: &mut Subscription| {
        let typed = Places::of(&season, root, record).typed_on(&labels, next.id);
        let old = Vec::from_iter(typed.iter().map(|&(place, _)| place));

        let given_up = if given.is_empty() { &old } else { &given_places };
        let Some(new) = replaced(&old, given_up, &taken_places) else { return };

        let on_tickets = types_on_tickets(&season, purchase, &new);
        let types = concessions::redistribute(typed, &new, &on_tickets);
        record.places = Some(to_stored(next.id, &new, types));
    };
    Box::pin(subscription::update(app, &season, root, Principal::seller(by), change)).await?;
    Ok(())
}

/// Returns `None` if none of the given places is the subscription's. It never grows: a seat that a subscriber had for one
/// evening is not replaced.
fn replaced(old: &[PlaceKind], given: &[PlaceKind], taken: &[PlaceKind]) -> Option<Vec<PlaceKind>> {
    let mut places: Vec<_> = old.iter().copied().filter(|place| !given.contains(place)).collect();
    let freed = old.len() - places.len();

    let new: Vec<_> =
        taken.iter().copied().filter(|place| !places.contains(place)).take(freed).collect();
    places.extend(new);
    (freed > 0).then_some(places)
}
