//! The table of all subscribers of a season: those who have paid, and those who were offered a renewal.
//!
//! Each row is a lead with its subscription. A lead may be on any date, so all dates are asked for theirs.
//!
//! The code handles these failures:
//! - A date is archived, or not in memory: the cluster reads it by its id, and never collects a booking that was sold.
//! - A restore has lost a lead or its sale, but not its other dates: the last of those stands in for it.
//! - A lead has no stored subscription yet: its attributes are read instead.

use std::collections::{BTreeMap, BTreeSet};

use api_base::words::{SearchWords, fold};
use api_domain::owner::StoredOrder;
use futures_util::future::try_join_all;
use rowlock_client::Error;
use rowlock_client::seasons::{SeasonBooking, SeasonHoldFilter};
use rowlock_client::types::{BookingId, Buyer, Event, EventId, EventState};
use rowlock_client::user_lists::LISTINGS_MAX;
use rowlock_proto::backup::restores;

use super::Season;
use super::holds::was_taken_back;
use super::labels::Labels;
use super::renewal_fate::may_be_same_name;
use super::subscriptions::{
    LastDate, SubscriberRow, SubscriptionDoubt, SubscriptionStatus, describe,
};
use crate::app::App;
use crate::layout::SeatLabel;

const PAGE_BOOKINGS: u32 = 1_000;
const CONCURRENT_READS_MAX: usize = 64;

/// Returns all subscriptions of a season, by their first date and then in the order of their sale.
pub async fn read(app: &App, season: &Season) -> Result<Vec<SubscriberRow>, Error> {
    let labels = Box::pin(Labels::read(app, season)).await?;

    let mut found = Found::default();
    Box::pin(found.read_leads(app, season)).await?;
    for date in latest_dates(app, season, found.was_restored) {
        Box::pin(found.read_parts(app, season, date)).await?;
    }
    Box::pin(found.read_other_last_dates(app, season)).await?;
    found.drop_moved_leads(season);

    let leads = Vec::from_iter(&found.leads);
    let mut rows = Vec::with_capacity(leads.len());
    for batch in leads.chunks(CONCURRENT_READS_MAX) {
        let mut reads = Vec::new();
        for &(id, lead) in batch {
            reads.push(Box::pin(describe(app, (season, &labels), lead, found.last.get(id))));
        }
        rows.extend(try_join_all(reads).await?);
    }

    rows.sort_by_key(|row| row.position);
    drop_replaced_offers(&mut rows);
    flag_double_claims(&mut rows);
    Ok(rows)
}

/// Returns those of the bookings that exist. A query may name only bookings of one event, and events can share a slot.
pub(super) async fn orders_by_id(
    app: &App,
    ids: BTreeSet<BookingId>,
) -> Result<BTreeMap<BookingId, StoredOrder>, Error> {
    let mut by_event = BTreeMap::<_, Vec<BookingId>>::new();
    for id in ids {
        by_event.entry((id.slot(), id.locator().event_no())).or_default().push(id);
    }

    let mut orders = BTreeMap::new();
    for ids in by_event.values() {
        for batch in ids.chunks(LISTINGS_MAX) {
            for order in app.inventory.orders_by_id(batch).await?.value {
                orders.insert(order.id, order);
            }
        }
    }
    Ok(orders)
}

/// Returns the latest date that is not cancelled, which nearly every season ticket has.
///
/// A restore may have ended each shard at another moment, so that only one of them knows of a sale. After one, this returns
/// the latest date of each shard.
fn latest_dates<'a>(app: &App, season: &'a Season, was_restored: bool) -> Vec<&'a Event> {
    let mut played = Vec::from_iter(season.dates.iter().map(AsRef::<Event>::as_ref));
    played.retain(|date| date.state != EventState::Cancelled);
    played.sort_by_key(|date| std::cmp::Reverse(date.spec.date_ms));

    let mut shards = BTreeSet::new();
    played.retain(|date| shards.insert(app.inventory.shard_of(date.id.slot())));
    if !was_restored {
        played.truncate(1);
    }
    played
}

/// Returns the date that a booking is for.
fn date_of(season: &Season, booking: BookingId) -> Option<&Event> {
    let wanted = (booking.slot(), booking.locator().event_no());
    season.dates.iter().find(|date| (date.id.slot(), date.event_no) == wanted).map(AsRef::as_ref)
}

/// Returns the bookings of a date that `filter` selects, and true if its shard was ever restored.
async fn read_holds(
    app: &App,
    date: EventId,
    filter: &SeasonHoldFilter,
) -> Result<(Vec<SeasonBooking>, bool), Error> {
    let (mut all, mut after) = (Vec::new(), 0);
    loop {
        let page = app.inventory.season_holds(date, filter, after, PAGE_BOOKINGS).await?;
        let (bookings, next) = page.value;
        all.extend(bookings);

        let Some(next) = next else { return Ok((all, restores(page.at.revision) > 0)) };
        after = next;
    }
}

/// The bookings that were found so far, by the id of their lead.
#[derive(Debug, Default)]
struct Found {
    leads: BTreeMap<BookingId, SeasonBooking>,
    last: BTreeMap<BookingId, LastDate>,
    was_restored: bool,
}

impl Found {
    async fn read_leads(&mut self, app: &App, season: &Season) -> Result<(), Error> {
        let filter = SeasonHoldFilter {
            season: season.id.clone(),
            only_leads: true,
            ..SeasonHoldFilter::default()
        };
        let reads = Vec::from_iter(season.dates.iter().map(|it| read_holds(app, it.id, &filter)));

        for (date, (leads, was_restored)) in season.dates.iter().zip(try_join_all(reads).await?) {
            self.was_restored |= was_restored;
            for lead in leads {
                let order = &lead.order;
                let is_renewal = order.ledger.season.as_deref().is_some_and(|it| it.renewal);
                if order.state.was_sold() || (is_renewal && !was_taken_back(order)) {
                    self.note_date(order, date);
                    self.leads.insert(order.id, lead);
                }
            }
        }
        Ok(())
    }

    /// Keeps the booking as the last date of its season ticket, unless a later one is known.
    fn note_date(&mut self, order: &StoredOrder, date: &Event) {
        let lead = lead_of(order);
        if let Some(last) = LastDate::of(order, date)
            && self.last.get(&lead).is_none_or(|known| known.date_ms < last.date_ms)
        {
            self.last.insert(lead, last);
        }
    }

    /// Reads the season tickets of one date. The first that is found stands in for a lead that a restore has lost.
    async fn read_parts(&mut self, app: &App, season: &Season, date: &Event) -> Result<(), Error> {
        let filter = SeasonHoldFilter { season: season.id.clone(), ..SeasonHoldFilter::default() };
        let (mut parts, _) = read_holds(app, date.id, &filter).await?;
        parts.retain(|part| part.order.state.was_sold());

        let mut orphans = BTreeMap::new();
        for part in parts {
            self.note_date(&part.order, date);
            let lead = lead_of(&part.order);
            if self.leads.get(&lead).is_none_or(|known| !known.order.state.was_sold()) {
                orphans.insert(lead, part);
            }
        }

        // A lead that was paid while the table was being read is not lost.
        let mut current = Box::pin(orders_by_id(app, orphans.keys().copied().collect())).await?;
        for (lead, part) in orphans {
            let sold = current.remove(&lead).filter(|order| order.state.was_sold());
            let root = sold.map_or(part, |order| SeasonBooking { order, subscription: None });
            self.leads.insert(lead, root);
        }
        Ok(())
    }

    /// Reads the last date of those who lack the latest, because it had passed at their sale and was postponed since.
    async fn read_other_last_dates(&mut self, app: &App, season: &Season) -> Result<(), Error> {
        let mut missing = BTreeSet::new();
        for (id, lead) in self.leads.iter().filter(|(_, lead)| lead.order.state.was_sold()) {
            let known_ms = self.last.get(id).map(|last| last.date_ms);
            let parts = lead.order.ledger.season.iter().flat_map(|record| &record.parts);
            let later = parts.filter_map(|&part| {
                let date = date_of(season, part).filter(|it| it.state != EventState::Cancelled)?;
                (Some(date.spec.date_ms) > known_ms).then_some((date.spec.date_ms, part))
            });
            missing.extend(later.max().map(|(_, part)| part));
        }

        for (id, order) in Box::pin(orders_by_id(app, missing)).await? {
            if let Some(date) = date_of(season, id) {
                self.note_date(&order, date);
            }
        }
        Ok(())
    }

    /// Drops the lead that a renewal has left on a cancelled date. Its new lead has the same user, but by now perhaps
    /// another address and other seats.
    fn drop_moved_leads(&mut self, season: &Season) {
        let position = |root: &StoredOrder| season.dates.iter().position(|it| it.id == root.event);
        let mut latest = BTreeMap::new();
        for SeasonBooking { order, .. } in self.leads.values() {
            let known = latest.entry(order.user).or_insert(None);
            *known = position(order).max(*known);
        }
        self.leads.retain(|_, SeasonBooking { order, .. }| {
            order.state.was_sold()
                || order.state.owns_seats()
                || latest.get(&order.user) == Some(&position(order))
        });
    }
}

/// Returns the id of the lead of a season ticket's booking.
pub(super) fn lead_of(order: &StoredOrder) -> BookingId {
    order.ledger.season.as_deref().and_then(|record| record.lead).unwrap_or(order.id)
}

fn names_of(place: &SeatLabel) -> [&str; 3] {
    [place.section.as_str(), place.row.as_str(), place.seat_number.as_str()]
}

/// Identifies a person as an offer of renewals does.
fn person_of(holder: &Buyer) -> &str {
    if holder.email.is_empty() { &holder.name } else { &holder.email }
}

const fn has_ended_unpaid(row: &SubscriberRow) -> bool {
    matches!(row.status, SubscriptionStatus::Declined | SubscriptionStatus::Lapsed)
}

/// True if the subscriber of an ended renewal has one of its seats again, or has got as many places since it ended. One
/// list may offer a person several season tickets, which have one deadline and different places.
fn replaces(new: &SubscriberRow, old: &SubscriberRow) -> bool {
    let is_shared =
        |place: &SeatLabel| old.places.iter().any(|other| names_of(other) == names_of(place));
    let shares_seat = new.places.iter().any(|it| !it.seat_number.is_empty() && is_shared(it));
    let is_instead = new.created_ms >= old.earliest_end_ms
        && new.places.len() >= old.places.len()
        && may_be_same_name(&new.holder.name, &old.holder.name)
        && (new.expires_ms != old.expires_ms || new.places.iter().any(is_shared));
    (new.created_ms, new.position) > (old.created_ms, old.position) && (shares_seat || is_instead)
}

/// Drops the declined and lapsed renewals that were replaced, and those whose buyer is erased, which may have been.
fn drop_replaced_offers(rows: &mut Vec<SubscriberRow>) {
    rows.retain(|row| !has_ended_unpaid(row) || row.holder != Buyer::default());

    let mut by_person = BTreeMap::<&str, Vec<&SubscriberRow>>::new();
    for row in rows.iter().filter(|row| !person_of(&row.holder).is_empty()) {
        by_person.entry(person_of(&row.holder)).or_default().push(row);
    }

    let mut replaced = BTreeSet::new();
    for own in by_person.values() {
        for old in own {
            if has_ended_unpaid(old) && own.iter().any(|new| replaces(new, old)) {
                replaced.insert(old.root);
            }
        }
    }
    rows.retain(|row| !replaced.contains(&row.root));
}

/// Returns those of a subscriber's `offers` that `root` has replaced, directly or through another of them.
pub(crate) async fn replaced_by(
    app: &App,
    season: &Season,
    root: &StoredOrder,
    offers: &[StoredOrder],
) -> Result<BTreeSet<BookingId>, Error> {
    let labels = Box::pin(Labels::read(app, season)).await?;
    let mut ended = Vec::new();
    for offer in offers {
        let lead = SeasonBooking { order: offer.clone(), subscription: None };
        ended.push(Box::pin(describe(app, (season, &labels), &lead, None)).await?);
    }
    ended.retain(has_ended_unpaid);

    let mut replaced = BTreeSet::new();
    let root = SeasonBooking { order: root.clone(), subscription: None };
    let mut to_visit = vec![Box::pin(describe(app, (season, &labels), &root, None)).await?];
    while let Some(new) = to_visit.pop() {
        for old in &ended {
            if replaces(&new, old) && replaced.insert(old.root) {
                to_visit.push(old.clone());
            }
        }
    }
    Ok(replaced)
}

fn flag_double_claims(rows: &mut [SubscriberRow]) {
    let mut first_claims = BTreeMap::new();
    let mut double = BTreeSet::new();
    for row in rows.iter().filter(|row| row.status == SubscriptionStatus::Paid) {
        for seat in row.places.iter().filter(|place| !place.seat_number.is_empty()) {
            let first = *first_claims.entry(names_of(seat)).or_insert(row.root);
            if first != row.root {
                double.extend([first, row.root]);
            }
        }
    }

    for row in rows.iter_mut().filter(|row| double.contains(&row.root)) {
        row.doubts.push(SubscriptionDoubt::DoubleClaim);
    }
}

#[derive(Debug)]
pub struct Filter<'a> {
    pub status: Option<SubscriptionStatus>,
    pub only_doubtful: bool,
    /// Words of the holder's details, or a booking's reference.
    pub words: Option<&'a str>,
}

impl Filter<'_> {
    /// Returns the matching rows, ordered by their holders' names.
    pub fn apply<'r>(&self, rows: &'r [SubscriberRow]) -> Vec<&'r SubscriberRow> {
        let words = self.words.map(SearchWords::new);
        let has_words = |row: &SubscriberRow| {
            words.as_ref().is_none_or(|words| {
                let Buyer { name, email, phone, address } = &row.holder;
                let reference = row.root.reference().to_string();
                let texts = [name, email, phone, address].map(String::as_str);
                words.matches(&texts, &[reference.as_str()])
            })
        };

        let mut found: Vec<_> = rows
            .iter()
            .filter(|row| self.status.is_none_or(|status| status == row.status))
            .filter(|row| !self.only_doubtful || !row.doubts.is_empty())
            .filter(|row| has_words(row))
            .collect();
        found.sort_by_cached_key(|row| {
            let Buyer { name, email, .. } = &row.holder;
            fold(if name.is_empty() { email } else { name })
        });
        found
    }
}
