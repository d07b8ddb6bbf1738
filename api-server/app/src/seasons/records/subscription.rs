//! Reads and writes a lead's subscription: its typed record, or the attributes that stand in for it.
//!
//! The attributes have two holders. A renewal's terms belong to its guest, so all leads of one renewal share them. The
//! places that staff have set belong to the lead. The code handles these failures:
//! - Two servers write at once: each write requires what was read, and the loser reads again.
//! - The upgrade is finalised during a write of attributes, and the migration has read them before: the writer looks at
//!   the version again, and gives the typed record its change too.
//! - A renewal has moved from a cancelled date, so several leads have a record: its end and the erasure of its reference
//!   reach the earlier leads too.

use api_domain::owner::StoredOrder;
use rowlock_client::key::{normal_email, request_key};
use rowlock_client::seasons::{
    OwnPrices, REFERENCE_BYTES_MAX, SeasonBooking, SeasonHold, SeasonHoldFilter, SubscribedPlaces,
    Subscription, Substitute,
};
use rowlock_client::types::{Booking, BookingId, Event, EventId, RequestKey, UserId};
use rowlock_client::{Answered, CLUSTER, Error, Principal};
use rowlock_facts::attributes::keys::{booking, renewal};
use rowlock_facts::attributes::names::RenewalRecord;
use rowlock_facts::attributes::{AttributesOf, Patch};
use rowlock_proto::ErrorCode;
use rowlock_types::TEXT_BYTES_MAX;

use super::{facts, plain_concessions, typed_concessions};
use crate::app::App;
use crate::operations;
use crate::seasons::{Season, holds};

/// Limit of the writes that other servers may overtake. Each of those has made progress.
const WRITE_TRIES: usize = 16;

type Change<'a> = &'a (dyn Fn(&mut Subscription) + Send + Sync);

/// Returns the subscription of a season ticket or a renewal. `order` may be any of its dates.
pub async fn read(app: &App, season: &Season, order: &StoredOrder) -> Result<Subscription, Error> {
    Box::pin(Lead::of(order, dates_of(season)).read(app)).await
}

/// Like [`read`], without a query if the booking came with its record.
pub async fn of(app: &App, season: &Season, found: &SeasonBooking) -> Result<Subscription, Error> {
    match &found.subscription {
        Some(record) => Ok(record.clone()),
        None => read(app, season, &found.order).await,
    }
}

/// Like [`read`], for a date of an unpaid renewal. `lead` is `None` if that date leads.
pub(crate) async fn of_renewal(
    app: &App,
    season: &Season,
    date: &Booking,
    lead: Option<BookingId>,
) -> Result<Subscription, Error> {
    let id = lead.unwrap_or(date.id);
    let lead = Lead { id, guest: Some(date.user), is_sold: false, dates: dates_of(season) };
    Box::pin(lead.read(app)).await
}

/// Changes a subscription, and returns the result. `change` may be called again, also on its own result.
pub async fn update(
    app: &App,
    season: &Season,
    lead: &StoredOrder,
    by: Principal,
    change: impl Fn(&mut Subscription) + Send + Sync,
) -> Result<Subscription, Error> {
    update_once(app, season, lead, (by, request_key()), change).await
}

/// Like [`update`], under a key that all attempts of a request share. A repeat then undoes no later change.
pub async fn update_once(
    app: &App,
    season: &Season,
    lead: &StoredOrder,
    origin: (Principal, RequestKey),
    change: impl Fn(&mut Subscription) + Send + Sync,
) -> Result<Subscription, Error> {
    Box::pin(Lead::of(lead, dates_of(season)).update(app, origin, &change)).await
}

/// Holds the lead of a renewal together with its subscription. A reference that is too long to be stored is left out.
pub(crate) async fn hold_lead(
    app: &App,
    (season, date): (&Season, &Event),
    (hold, types): (SeasonHold, &[String]),
    subscription: &Subscription,
    principal: Principal,
    key: RequestKey,
) -> Result<Answered<StoredOrder>, Error> {
    let mut subscription = subscription.clone();
    if subscription.reference.len() > REFERENCE_BYTES_MAX {
        subscription.reference.clear();
    }

    if operations::is_available(app, date.id.slot()).await? {
        let options = Box::pin(holds::options_of(app, (season, date), &hold, types)).await?;
        let held =
            app.inventory.hold_subscription(date.id, hold, options, subscription, principal, key);
        return Box::pin(held).await;
    }

    // The attributes come first, since the feed's consumers read them as soon as the lead exists.
    Box::pin(store_for_guest(app, hold.user, &dates_of(season), &subscription)).await?;
    let held =
        Box::pin(holds::hold_date(app, (season, date), (hold, types), principal, key)).await?;

    let is_empty = |it: &Subscription| *it == Subscription::default();
    if !is_empty(&subscription) && operations::is_available(app, date.id.slot()).await? {
        let fill = |stored: &mut Subscription| {
            if is_empty(stored) {
                stored.clone_from(&subscription);
            }
        };
        update(app, season, &held.value, CLUSTER.into(), fill).await?;
    }
    Ok(held)
}

/// Gives a guest the attributes of a renewal whose lead is about to be held.
async fn store_for_guest(
    app: &App,
    guest: UserId,
    dates: &[EventId],
    subscription: &Subscription,
) -> Result<(), Error> {
    let holder = RenewalRecord::of(guest);

    // A move has read these very attributes, so writing them again could only undo an erasure.
    if subscription.next_date.is_some()
        && app.fresh_attributes(holder).await?.get(renewal::NEXT_DATE)? == subscription.next_date
    {
        return Ok(());
    }

    let patch = Patch::between(&AttributesOf::default(), &guest_attributes(subscription, dates));
    app.set_attributes(holder, patch, CLUSTER, request_key()).await
}

/// Records that a renewal was declined, or withdrawn by staff. Its season may be deleted.
pub(crate) async fn mark_declined(
    app: &App,
    lead: &StoredOrder,
    is_withdrawn: bool,
) -> Result<(), Error> {
    let mark = |subscription: &mut Subscription| {
        subscription.is_declined = true;
        subscription.is_withdrawn |= is_withdrawn;
    };
    Box::pin(update_with_earlier_leads(app, lead, &mark)).await
}

/// Returns the reference if the booking leads a renewal, paid or not. Another date may have another buyer.
pub(crate) async fn reference_of(app: &App, booking: &Booking) -> Result<Option<String>, Error> {
    if !holds::may_be_of_season(booking) {
        return Ok(None);
    }
    let order = app.inventory.order(booking.id).await?.value;
    if !holds::leads_renewal(&order) {
        return Ok(None);
    }

    let reference = Box::pin(Lead::of(&order, Vec::new()).read(app)).await?.reference;
    Ok(Some(reference).filter(|it| !it.is_empty()))
}

/// Removes the reference if the order leads a renewal. It must precede the erasure of the buyer, since a repeat finds
/// its bookings by that buyer.
pub(crate) async fn erase_reference(app: &App, order: &StoredOrder) -> Result<(), Error> {
    if !holds::leads_renewal(order) {
        return Ok(());
    }
    let erase = |subscription: &mut Subscription| subscription.reference.clear();
    Box::pin(update_with_earlier_leads(app, order, &erase)).await?;

    // The migration keeps the attributes beside the record.
    let holder = RenewalRecord::of(order.user);
    if !app.fresh_attributes(holder).await?.has(renewal::REFERENCE) {
        return Ok(());
    }
    let patch = Patch::default().remove(renewal::REFERENCE);
    app.set_attributes(holder, patch, CLUSTER, request_key()).await
}

/// Changes the subscription of a renewal's lead, and those of the leads that it has replaced.
async fn update_with_earlier_leads(
    app: &App,
    order: &StoredOrder,
    change: Change<'_>,
) -> Result<(), Error> {
    let Some(record) = order.ledger.season.as_deref() else { return Ok(()) };
    let dates = facts::cached(app, &record.season).await?.map(|it| it.dates).unwrap_or_default();
    let lead = Lead::of(order, dates);

    // This lead comes last, since a repeat finds the earlier ones by its reference.
    let subscription = lead.read(app).await?;
    if subscription.next_date.is_some() {
        let filter = filter_for_holder(&record.season, order, subscription.reference);
        for &date in lead.dates.iter().take_while(|&&date| date != order.event) {
            for earlier in Box::pin(leads_of_guest(app, date, &filter, order.user)).await? {
                let earlier = Lead::of(&earlier, lead.dates.clone());
                earlier.update(app, (CLUSTER.into(), request_key()), change).await?;
            }
        }
    }
    lead.update(app, (CLUSTER.into(), request_key()), change).await.map(drop)
}

/// Returns a filter that selects at least the leads with this reference, or with the buyer of `order`.
fn filter_for_holder(season: &str, order: &StoredOrder, reference: String) -> SeasonHoldFilter {
    let mut persons = vec![reference];
    if let Some(buyer) = order.extras.buyer.as_deref() {
        persons.extend([normal_email(&buyer.email), buyer.name.clone()]);
    }
    persons.retain(|person| !person.is_empty());

    // The filter refuses a long text, and selects all leads without any.
    if persons.iter().any(|person| person.len() > TEXT_BYTES_MAX) {
        persons.clear();
    }
    let season = season.to_owned();
    SeasonHoldFilter { season, only_leads: true, only_open_renewals: false, persons }
}

/// Returns the leads of a guest's renewal on one date. Without typed records, they share the guest's attributes, so none
/// is returned.
async fn leads_of_guest(
    app: &App,
    date: EventId,
    filter: &SeasonHoldFilter,
    guest: UserId,
) -> Result<Vec<StoredOrder>, Error> {
    let mut leads = Vec::new();
    let mut next = operations::is_available(app, date.slot()).await?.then_some(0);
    while let Some(after) = next {
        let found;
        (found, next) = match app.inventory.season_holds(date, filter, after, 0).await {
            Err(error) if error.code() == Some(ErrorCode::EventNotFound) => break,
            page => page?.value,
        };
        leads.extend(found.into_iter().map(|it| it.order).filter(|lead| lead.user == guest));
    }
    Ok(leads)
}

fn dates_of(season: &Season) -> Vec<EventId> {
    season.dates.iter().map(|date| date.id).collect()
}

/// The booking that has a subscription, and the facts that are needed to find and convert its attributes.
struct Lead {
    id: BookingId,
    /// The user of a renewal. Other season tickets have no attributes under theirs.
    guest: Option<UserId>,
    /// Staff can set the places only of a subscription that was paid.
    is_sold: bool,
    /// The season's dates, since the attribute names the date of a substitute by its position.
    dates: Vec<EventId>,
}

/// The attributes that stand in for a subscription.
#[derive(Default)]
struct Attributes {
    of_guest: AttributesOf<RenewalRecord>,
    of_lead: AttributesOf<BookingId>,
}

impl Lead {
    fn of(order: &StoredOrder, dates: Vec<EventId>) -> Self {
        let record = order.ledger.season.as_deref();
        Self {
            id: record.and_then(|it| it.lead).unwrap_or(order.id),
            guest: record.is_some_and(|it| it.renewal).then_some(order.user),
            is_sold: order.state.was_sold(),
            dates,
        }
    }

    async fn read(&self, app: &App) -> Result<Subscription, Error> {
        match app.inventory.subscription(self.id).await?.value {
            Some(record) => Ok(record),
            None => self.read_attributes(app).await?.convert(&self.dates),
        }
    }

    async fn read_attributes(&self, app: &App) -> Result<Attributes, Error> {
        let mut stored = Attributes::default();
        if let Some(guest) = self.guest {
            stored.of_guest = app.fresh_attributes(RenewalRecord::of(guest)).await?;
        }
        if self.is_sold {
            // A restore can keep a further date, and lose its lead.
            stored.of_lead = match app.fresh_attributes(self.id).await {
                Err(error) if is_missing(&error) => AttributesOf::default(),
                found => found?,
            };
        }
        Ok(stored)
    }

    async fn update(
        &self,
        app: &App,
        origin: (Principal, RequestKey),
        change: Change<'_>,
    ) -> Result<Subscription, Error> {
        // The request has succeeded before, and the subscription may have been changed since.
        if app.is_replay() {
            return self.read(app).await;
        }

        for _ in 0..WRITE_TRIES {
            let was_typed = operations::is_available(app, self.id.slot()).await?;
            let written = if was_typed {
                Box::pin(self.change_record(app, origin, change)).await
            } else {
                Box::pin(self.change_attributes(app, origin, change)).await
            };

            match written {
                Err(error) if error.code() == Some(ErrorCode::AlreadyExists) => {}
                Ok(_) if !was_typed && operations::is_available(app, self.id.slot()).await? => {}
                written => return written,
            }
        }
        let reason = "other changes to the subscription keep coming first".to_owned();
        Err(Error::Unavailable { reason })
    }

    async fn change_record(
        &self,
        app: &App,
        (by, key): (Principal, RequestKey),
        change: Change<'_>,
    ) -> Result<Subscription, Error> {
        let seen = app.inventory.subscription(self.id).await?.value;
        let mut new = match &seen {
            Some(record) => record.clone(),
            None => self.read_attributes(app).await?.convert(&self.dates)?,
        };
        change(&mut new);

        // A missing record is written even without a change, or the migration could store an older reading.
        if seen.as_ref() != Some(&new) {
            app.inventory.put_subscription(self.id, seen, new.clone(), by, key).await?;
        }
        Ok(new)
    }

    async fn change_attributes(
        &self,
        app: &App,
        (by, key): (Principal, RequestKey),
        change: Change<'_>,
    ) -> Result<Subscription, Error> {
        let seen = self.read_attributes(app).await?;
        let old = seen.convert(&self.dates)?;
        let mut new = old.clone();
        change(&mut new);

        if let Some(guest) = self.guest {
            let [before, after] = [&old, &new].map(|it| guest_attributes(it, &self.dates));
            let patch = Patch::between(&before, &after)
                .only_if_unchanged(renewal::PRICES, &seen.of_guest)
                .only_if_unchanged(renewal::SUBSTITUTES, &seen.of_guest)
                .only_if_unchanged(renewal::DECLINED, &seen.of_guest);
            if !patch.is_empty() {
                app.set_attributes(RenewalRecord::of(guest), patch, by, key).await?;
            }
        }

        if old.places != new.places {
            let [before, after] = [&old, &new].map(lead_attributes);
            let patch = Patch::between(&before, &after)
                .only_if_unchanged(booking::SUBSCRIPTION_DATE, &seen.of_lead)
                .only_if_unchanged(booking::SUBSCRIPTION_SEATS, &seen.of_lead)
                .only_if_unchanged(booking::SUBSCRIPTION_AREAS, &seen.of_lead)
                .only_if_unchanged(booking::SUBSCRIPTION_TYPES, &seen.of_lead);
            app.set_attributes(self.id, patch, by, key).await?;
        }
        Ok(new)
    }
}

fn is_missing(error: &Error) -> bool {
    matches!(error.code(), Some(ErrorCode::BookingNotFound | ErrorCode::EventNotFound))
}

impl Attributes {
    fn convert(&self, dates: &[EventId]) -> Result<Subscription, Error> {
        let stored = &self.of_guest;

        let numbers = stored.get(renewal::SUBSTITUTES)?.unwrap_or_default();
        let substitutes = numbers.chunks(3).filter_map(|numbers| {
            let &[position, own_seat, seat] = numbers else { return None };
            Some(Substitute { date: *dates.get(position as usize)?, own_seat, seat })
        });

        let concessions = typed_concessions(&stored.get(renewal::CONCESSIONS)?.unwrap_or_default());
        let own_prices = stored.get(renewal::PRICES)?.map(|full| OwnPrices { full, concessions });

        // Earlier releases have marked a withdrawal alone.
        let is_withdrawn = stored.has(renewal::WITHDRAWN);
        Ok(Subscription {
            reference: stored.get(renewal::REFERENCE)?.unwrap_or_default(),
            own_prices,
            substitutes: substitutes.collect(),
            is_declined: is_withdrawn || stored.has(renewal::DECLINED),
            is_withdrawn,
            next_date: stored.get(renewal::NEXT_DATE)?,
            places: self.places()?,
        })
    }

    fn places(&self) -> Result<Option<SubscribedPlaces>, Error> {
        let stored = &self.of_lead;
        let Some(date) = stored.get(booking::SUBSCRIPTION_DATE)? else { return Ok(None) };

        Ok(Some(SubscribedPlaces {
            date,
            seats: stored.get(booking::SUBSCRIPTION_SEATS)?.unwrap_or_default(),
            areas: stored.get(booking::SUBSCRIPTION_AREAS)?.unwrap_or_default(),
            types: stored.get(booking::SUBSCRIPTION_TYPES)?.unwrap_or_default(),
        }))
    }
}

fn guest_attributes(subscription: &Subscription, dates: &[EventId]) -> AttributesOf<RenewalRecord> {
    let mut stored = AttributesOf::default();
    if !subscription.reference.is_empty() {
        stored = stored.with(renewal::REFERENCE, subscription.reference.clone());
    }

    if let Some(own) = &subscription.own_prices {
        stored = stored.with(renewal::PRICES, own.full.clone());
        if !own.concessions.is_empty() {
            stored = stored.with(renewal::CONCESSIONS, plain_concessions(&own.concessions));
        }
    }

    let mut numbers = Vec::new();
    for (position, &date) in (0..).zip(dates) {
        for substitute in subscription.substitutes.iter().filter(|it| it.date == date) {
            numbers.extend([position, substitute.own_seat, substitute.seat]);
        }
    }
    if !numbers.is_empty() {
        stored = stored.with(renewal::SUBSTITUTES, numbers);
    }

    if subscription.is_declined {
        stored = stored.with(renewal::DECLINED, ());
    }
    if subscription.is_withdrawn {
        stored = stored.with(renewal::WITHDRAWN, ());
    }
    if let Some(date) = subscription.next_date {
        stored = stored.with(renewal::NEXT_DATE, date);
    }
    stored
}

fn lead_attributes(subscription: &Subscription) -> AttributesOf<BookingId> {
    let mut stored = AttributesOf::default();
    let Some(places) = &subscription.places else { return stored };

    stored = stored.with(booking::SUBSCRIPTION_DATE, places.date);
    if !places.seats.is_empty() {
        stored = stored.with(booking::SUBSCRIPTION_SEATS, places.seats.clone());
    }
    if !places.areas.is_empty() {
        stored = stored.with(booking::SUBSCRIPTION_AREAS, places.areas.clone());
    }
    if places.types.iter().any(|name| !name.is_empty()) {
        stored = stored.with(booking::SUBSCRIPTION_TYPES, places.types.clone());
    }
    stored
}
