//! The table of all subscribers of a season: those who have paid, and those who were offered a renewal.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use api_base::words::{SearchWords, fold};
use api_domain::owner::StoredOrder;
use futures_util::future::try_join_all;
use rowlock_client::Error;
use rowlock_client::types::{BookingId, Buyer, Event, EventState};
use rowlock_client::user_lists::LISTINGS_MAX;

use super::holds::was_taken_back;
use super::labels::Labels;
use super::renewal_fate::may_be_same_name;
use super::subscriptions::{LastDate, describe};
use super::{Season, SeasonStatus};
use crate::access::booking_pages::read_orders;
use crate::app::App;
pub use crate::caches::subscriber_tables::{Subscription, SubscriptionDoubt, SubscriptionStatus};
use crate::layout::SeatLabel;

const PAGE_BOOKINGS: u32 = 1_000;
const CONCURRENT_READS_MAX: usize = 64;

#[derive(Clone, Copy, Debug)]
pub enum Freshness<'a> {
    Current,
    /// The table may be the one that this server has read within the last minute, if no row of this page has changed.
    Recent(Page<'a>),
}

/// The rows of a table that one response shows.
#[derive(Clone, Copy, Debug)]
pub enum Page<'a> {
    Filtered {
        filter: &'a Filter<'a>,
        skipped: usize,
        limit: usize,
    },
    /// Paid subscriptions, in the order of next year's list.
    NextYear {
        after: u64,
        limit: usize,
    },
}

impl Page<'_> {
    pub(super) fn of(self, rows: &[Subscription]) -> Vec<&Subscription> {
        match self {
            Self::Filtered { filter, skipped, limit } => {
                filter.apply(rows).into_iter().skip(skipped).take(limit).collect()
            }
            Self::NextYear { after, limit } => {
                let paid = rows.iter().filter(|row| row.status == SubscriptionStatus::Paid);
                let mut listed = Vec::from_iter(paid.filter(|row| row.cursor > after));
                listed.sort_by_key(|row| row.cursor);
                listed.truncate(limit);
                listed
            }
        }
    }
}

/// Returns all subscriptions of a season, by their first date and then in the order of their sale.
pub async fn read(
    app: &App,
    season: &Season,
    freshness: Freshness<'_>,
) -> Result<Arc<[Subscription]>, Error> {
    let labels = Box::pin(Labels::read(app, season)).await?;
    if let Freshness::Recent(page) = freshness
        && let Some(rows) = app.subscriber_tables.get(&season.id)
    {
        let shown = page.of(&rows);
        if Box::pin(are_current(app, (season, &labels), &shown)).await? {
            return Ok(rows);
        }
    }

    let mut found = Found::default();
    for date in dates_to_read(season) {
        Box::pin(found.read_date(app, season, date)).await?;
    }
    Box::pin(found.read_missing_roots(app)).await?;
    found.drop_moved_leads(season);

    let roots: Vec<_> = found.roots.iter().collect();
    let mut rows = Vec::with_capacity(roots.len());
    for batch in roots.chunks(CONCURRENT_READS_MAX) {
        let mut reads = Vec::new();
        for &(lead, root) in batch {
            reads.push(Box::pin(describe(app, (season, &labels), root, found.last.get(lead))));
        }
        rows.extend(try_join_all(reads).await?);
    }

    rows.sort_by_key(|row| row.position);
    drop_replaced_offers(&mut rows);
    flag_double_claims(&mut rows);

    let rows: Arc<[Subscription]> = rows.into();
    app.subscriber_tables.put(&season.id, Arc::clone(&rows));
    Ok(rows)
}

/// Reads these rows again, and returns true if none has changed. Any server may have erased or corrected a holder, so
/// dropping the table on a change would not be enough.
async fn are_current(
    app: &App,
    (season, labels): (&Season, &Labels),
    rows: &[&Subscription],
) -> Result<bool, Error> {
    let mut ids = BTreeSet::new();
    for row in rows {
        ids.insert(row.root);
        ids.extend(row.last_booking);
    }
    let orders = Box::pin(orders_by_id(app, ids)).await?;

    let mut lasts = BTreeMap::new();
    for order in orders.values() {
        let date = season.dates.iter().find(|date| date.id == order.event);
        lasts.extend(date.and_then(|date| LastDate::of(order, date)).map(|last| (order.id, last)));
    }

    for batch in rows.chunks(CONCURRENT_READS_MAX) {
        let mut reads = Vec::new();
        for row in batch {
            let Some(root) = orders.get(&row.root) else { return Ok(false) };
            let last = row.last_booking.and_then(|id| lasts.get(&id));
            reads.push(Box::pin(describe(app, (season, labels), root, last)));
        }

        let current = try_join_all(reads).await?;
        if !batch.iter().zip(&current).all(|(old, new)| is_unchanged(old, new)) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Ignores double claims, which only a whole table shows.
fn is_unchanged(old: &Subscription, new: &Subscription) -> bool {
    let old_doubts = old.doubts.iter().filter(|&&doubt| doubt != SubscriptionDoubt::DoubleClaim);
    (old.status, old.expires_ms) == (new.status, new.expires_ms)
        && old.holder == new.holder
        && old.places.iter().map(names_of).eq(new.places.iter().map(names_of))
        && old.ticket_types == new.ticket_types
        && old_doubts.eq(&new.doubts)
}

/// Returns those of the bookings that exist. A query may name only bookings of one event, and events can share a slot.
async fn orders_by_id(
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

/// Returns a few dates on which all subscribers are found, since reading every date takes as many times longer.
///
/// A season ticket has every date that was still to come at its sale, so it has the latest. The one before that, and the
/// one that was meant to be last, find those who bought before a past date was postponed. Unpaid renewals may have only
/// their first date.
pub(crate) fn dates_to_read(season: &Season) -> Vec<&Event> {
    let all = || season.dates.iter().map(Arc::as_ref);
    let mut played: Vec<&Event> =
        all().filter(|date| date.state != EventState::Cancelled).collect();
    if played.len() < 2 {
        return all().collect();
    }

    let mut wanted = BTreeSet::from_iter(played.last().map(|date| date.id));
    played.sort_by_key(|date| date.spec.date_ms);
    wanted.extend(played.iter().rev().take(2).map(|date| date.id));

    let renewals = season.renewals.and_then(|(id, _)| all().position(|date| date.id == id));
    wanted.extend(all().take(renewals.unwrap_or(0) + 1).map(|date| date.id));
    // Renewals reach the next date before the season records it.
    if season.status() == SeasonStatus::Interrupted {
        let next = all().position(|date| date.id == season.next().id);
        wanted.extend(all().take(next.unwrap_or(0) + 1).map(|date| date.id));
    }
    all().filter(|date| wanted.contains(&date.id)).collect()
}

/// The bookings that were found so far, by the id of their lead.
#[derive(Debug, Default)]
struct Found {
    roots: BTreeMap<BookingId, StoredOrder>,
    last: BTreeMap<BookingId, LastDate>,
    /// The leads of all sold bookings.
    sold: BTreeSet<BookingId>,
}

impl Found {
    async fn read_date(&mut self, app: &App, season: &Season, date: &Event) -> Result<(), Error> {
        let mut next = Some(0);
        while let Some(after) = next {
            let orders;
            (orders, next) = read_orders(app, date.id, after, PAGE_BOOKINGS).await?;
            for order in orders {
                self.add(season, date, order);
            }
        }
        Ok(())
    }

    fn add(&mut self, season: &Season, date: &Event, order: StoredOrder) {
        let record = order.ledger.season.as_deref().filter(|record| record.season == season.id);
        let Some(record) = record else { return };
        let (lead, is_renewal) = (record.lead.unwrap_or(order.id), record.renewal);

        if let Some(last) = LastDate::of(&order, date)
            && self.last.get(&lead).is_none_or(|earlier| earlier.date_ms < last.date_ms)
        {
            self.last.insert(lead, last);
        }
        if order.state.was_sold() {
            self.sold.insert(lead);
        }
        let was_offered = is_renewal && !was_taken_back(&order);
        if lead == order.id && (was_offered || order.state.was_sold()) {
            self.roots.insert(lead, order);
        }
    }

    /// Drops the lead that a renewal has left on a cancelled date. Its new lead has the same user, but by now perhaps
    /// another address and other seats.
    fn drop_moved_leads(&mut self, season: &Season) {
        let position = |root: &StoredOrder| season.dates.iter().position(|it| it.id == root.event);
        let mut latest = BTreeMap::new();
        for root in self.roots.values() {
            let known = latest.entry(root.user).or_insert(None);
            *known = position(root).max(*known);
        }
        self.roots.retain(|_, root| {
            root.state.was_sold()
                || root.state.owns_seats()
                || latest.get(&root.user) == Some(&position(root))
        });
    }

    /// Reads the roots of those who bought in mid-season.
    async fn read_missing_roots(&mut self, app: &App) -> Result<(), Error> {
        let mut missing = self.sold.clone();
        missing.retain(|lead| !self.roots.contains_key(lead));
        let found = Box::pin(orders_by_id(app, missing)).await?;
        self.roots.extend(found.into_iter().filter(|(_, root)| root.state.was_sold()));

        // If a restore has lost a lead or its sale, the last date stands in.
        for (&lead, last) in &self.last {
            if self.roots.get(&lead).is_none_or(|root| !root.state.was_sold()) {
                let stand_in = app.inventory.order(last.booking).await?.value;
                self.roots.insert(lead, stand_in);
            }
        }
        Ok(())
    }
}

fn names_of(place: &SeatLabel) -> [&str; 3] {
    [place.section.as_str(), place.row.as_str(), place.seat_number.as_str()]
}

/// Identifies a person as an offer of renewals does.
fn person_of(holder: &Buyer) -> &str {
    if holder.email.is_empty() { &holder.name } else { &holder.email }
}

const fn has_ended_unpaid(row: &Subscription) -> bool {
    matches!(row.status, SubscriptionStatus::Declined | SubscriptionStatus::Lapsed)
}

/// True if the subscriber of an ended renewal has one of its seats again, or has got as many places since it ended. One
/// list may offer a person several season tickets, which have one deadline and different places.
fn replaces(new: &Subscription, old: &Subscription) -> bool {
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
fn drop_replaced_offers(rows: &mut Vec<Subscription>) {
    rows.retain(|row| !has_ended_unpaid(row) || row.holder != Buyer::default());

    let mut by_person = BTreeMap::<&str, Vec<&Subscription>>::new();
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
    for lead in offers {
        ended.push(Box::pin(describe(app, (season, &labels), lead, None)).await?);
    }
    ended.retain(has_ended_unpaid);

    let mut replaced = BTreeSet::new();
    let mut to_visit = vec![Box::pin(describe(app, (season, &labels), root, None)).await?];
    while let Some(new) = to_visit.pop() {
        for old in &ended {
            if replaces(&new, old) && replaced.insert(old.root) {
                to_visit.push(old.clone());
            }
        }
    }
    Ok(replaced)
}

fn flag_double_claims(rows: &mut [Subscription]) {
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
    pub fn apply<'r>(&self, rows: &'r [Subscription]) -> Vec<&'r Subscription> {
        let words = self.words.map(SearchWords::new);
        let has_words = |row: &Subscription| {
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
