//! Finds the season tickets that a subscriber has apart from the offers of their entry in a list.
//!
//! An offer is known by its reference, address and places. A subscriber who has bought at the desk, or whose renewal was
//! changed, can be found only by the holder of a ticket.
//!
//! The cluster has no index of holders, so a server reads all bookings of the next date. If they fill more than a page,
//! the following batches continue that scan. The code handles these cases:
//! - Another server offers or sells a ticket: its booking has a higher number than all that were read.
//! - A ticket is paid after the scan has passed it: each batch reads those again that were in a checkout.
//! - A ticket ends or changes, or a restore loses it: each batch reads the tickets of its own subscribers again.
//! - A ticket gets another name or address: it is found under that once the scan has expired. A second offer to a single
//!   subscriber does not wait for that.

use std::collections::{BTreeMap, BTreeSet};

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::Error;
use rowlock_client::key::normal_email;
use rowlock_client::types::{BookingId, BookingState, Buyer, UserId};
use rowlock_client::user_lists::LISTINGS_MAX;
use rowlock_proto::shard::hash64;

use super::{CONCURRENT_RENEWALS_MAX, GENERATIONS_MAX, OfferOptions, Renewal};
use crate::access::booking_pages::read_orders;
use crate::app::App;
use crate::caches::renewal_scans::{HolderScan, SharedScan};
use crate::seasons::Season;
use crate::seasons::renewal_fate::{earliest_end_ms, may_be_same_name};
use crate::seasons::subscribers::PAGE_BOOKINGS;
use crate::seasons::subscriptions::holder_of;

#[derive(Debug)]
struct Ticket {
    /// Its booking on the season's next date.
    id: BookingId,
    lead: BookingId,
    user: UserId,
    created_ms: u64,
    is_renewal: bool,
    name: String,
    seats: Vec<u32>,
    place_count: usize,
}

impl Ticket {
    /// True if it has a seat of the `ended` offer, or was bought with as many places since that ended.
    fn replaces(&self, ended: &StoredOrder, holder: &Buyer) -> bool {
        let Some(offered) = ended.ledger.season.as_deref() else { return false };
        let shares_seat = self.seats.iter().any(|seat| offered.seats.contains(seat));
        let is_bought_instead = !self.is_renewal
            && self.created_ms >= earliest_end_ms(ended)
            && self.place_count >= offered.seats.len() + offered.standing.len()
            && may_be_same_name(&self.name, &holder.name);
        let may_follow = self.is_renewal || self.created_ms >= ended.created_ms;
        (shares_seat && may_follow) || is_bought_instead
    }
}

type TicketsByPerson = BTreeMap<String, Vec<Ticket>>;

/// The open renewals and paid season tickets of the season's next date.
#[derive(Debug)]
pub(super) struct OtherTickets {
    scan: SharedScan,
    /// Has an entry for each subscriber of the batch.
    of_batch: TicketsByPerson,
}

fn person_of(holder: &Buyer) -> String {
    if holder.email.is_empty() { holder.name.clone() } else { normal_email(&holder.email) }
}

async fn read_ticket(
    app: &App,
    season: &Season,
    order: &StoredOrder,
) -> Result<Option<(String, Ticket)>, Error> {
    let record = order.ledger.season.as_deref().filter(|it| it.season == season.id);
    let Some(record) = record else { return Ok(None) };
    let holder = if record.renewal && order.state.owns_seats() {
        order.extras.buyer.as_deref().cloned().unwrap_or_default()
    } else if order.state == BookingState::Confirmed {
        Box::pin(holder_of(app, order)).await?
    } else {
        return Ok(None);
    };

    let ticket = Ticket {
        id: order.id,
        lead: record.lead.unwrap_or(order.id),
        user: order.user,
        created_ms: order.created_ms,
        is_renewal: record.renewal,
        name: holder.name.clone(),
        seats: record.seats.clone(),
        place_count: record.seats.len() + record.standing.len(),
    };
    let person = person_of(&holder);
    Ok((!person.is_empty()).then_some((person, ticket)))
}

async fn read_tickets(
    app: &App,
    season: &Season,
    orders: &[StoredOrder],
) -> Result<Vec<(String, Ticket)>, Error> {
    let reads = Vec::from_iter(orders.iter().map(|order| read_ticket(app, season, order)));
    let found: Vec<_> = stream::iter(reads).buffered(CONCURRENT_RENEWALS_MAX).try_collect().await?;
    Ok(found.into_iter().flatten().collect())
}

/// All bookings must be of one date.
async fn read_by_id(app: &App, ids: &[BookingId]) -> Result<Vec<StoredOrder>, Error> {
    let mut orders = Vec::new();
    for chunk in ids.chunks(LISTINGS_MAX) {
        orders.extend(Box::pin(app.inventory.orders_by_id(chunk)).await?.value);
    }
    Ok(orders)
}

fn is_in_checkout(season: &Season, order: &StoredOrder) -> bool {
    let is_unpaid = order.state.owns_seats() && !order.state.was_sold();
    is_unpaid
        && order.ledger.season.as_ref().is_some_and(|it| it.season == season.id && !it.renewal)
}

/// Adds bookings to a scan, with the `tickets` that are among them.
fn add_to_scan(
    scan: &mut HolderScan,
    season: &Season,
    orders: &[StoredOrder],
    tickets: &[(String, Ticket)],
) {
    for (person, ticket) in tickets {
        scan.by_holder.entry(hash64(person.as_bytes())).or_default().push(ticket.id);
    }
    let unpaid = orders.iter().filter(|order| is_in_checkout(season, order));
    scan.in_checkout.extend(unpaid.map(|order| order.id));
}

/// Brings a scan up to date. Each step changes it only after all its reads, so a failure leaves no gap.
async fn continue_scan(app: &App, season: &Season, scan: &mut HolderScan) -> Result<(), Error> {
    let checkouts = read_by_id(app, &scan.in_checkout).await?;
    let paid = Box::pin(read_tickets(app, season, &checkouts)).await?;
    scan.in_checkout.clear();
    add_to_scan(scan, season, &checkouts, &paid);

    loop {
        let (orders, next) =
            read_orders(app, season.next().id, scan.last_seq, PAGE_BOOKINGS).await?;
        let tickets = Box::pin(read_tickets(app, season, &orders)).await?;

        add_to_scan(scan, season, &orders, &tickets);
        scan.booking_count += orders.len();
        if let Some(last) = orders.last() {
            scan.last_seq = last.id.locator().seq();
        }
        if next.is_none() {
            return Ok(());
        }
    }
}

/// Returns the scan of an earlier batch, unless a new one costs no more than a page.
async fn scan_to_continue(app: &App, season: &Season) -> Option<SharedScan> {
    let scan = app.renewal_scans.holders(&season.id, season.next().id)?;
    let is_long = scan.lock().await.booking_count >= PAGE_BOOKINGS as usize;
    is_long.then_some(scan)
}

/// Returns the tickets of each person, as they are now.
async fn read_for_persons(
    app: &App,
    season: &Season,
    scan: &SharedScan,
    persons: BTreeSet<String>,
) -> Result<TicketsByPerson, Error> {
    let mut ids = Vec::new();
    let scanned = scan.lock().await;
    for person in &persons {
        if let Some(known) = scanned.by_holder.get(&hash64(person.as_bytes())) {
            ids.extend_from_slice(known);
        }
    }
    drop(scanned);

    let orders = read_by_id(app, &ids).await?;
    let tickets = Box::pin(read_tickets(app, season, &orders)).await?;

    let mut by_person: TicketsByPerson =
        persons.into_iter().map(|person| (person, Vec::new())).collect();
    for (person, ticket) in tickets {
        if let Some(own) = by_person.get_mut(&person) {
            own.push(ticket);
        }
    }
    Ok(by_person)
}

impl OtherTickets {
    pub(super) async fn read(
        app: &App,
        season: &Season,
        batch: &[Result<Renewal, Problem>],
        options: OfferOptions,
    ) -> Result<Self, Error> {
        // Staff may have corrected this subscriber's address a moment ago.
        let is_single_second_offer = options.again && batch.len() == 1;
        let earlier = scan_to_continue(app, season).await.filter(|_| !is_single_second_offer);
        let scan = earlier
            .unwrap_or_else(|| app.renewal_scans.begin_holders(&season.id, season.next().id));

        let mut locked = scan.lock().await;
        Box::pin(continue_scan(app, season, &mut locked)).await?;
        drop(locked);

        let persons: BTreeSet<String> =
            batch.iter().flatten().filter_map(|it| it.hold.buyer.as_ref()).map(person_of).collect();
        let of_batch = Box::pin(read_for_persons(app, season, &scan, persons)).await?;
        Ok(Self { scan, of_batch })
    }

    /// Returns the tickets of a subscriber of the batch.
    fn of(&self, holder: Option<&Buyer>) -> &[Ticket] {
        let found = holder.and_then(|holder| self.of_batch.get(&person_of(holder)));
        found.map(Vec::as_slice).unwrap_or_default()
    }

    /// True if the subscriber has a seat of the `ended` offer again, or has bought as many places since it ended.
    pub(super) async fn replace(
        &self,
        app: &App,
        season: &Season,
        renewal: &Renewal,
        ended: &StoredOrder,
    ) -> Result<bool, Error> {
        if let Some(listed) = renewal.hold.buyer.as_ref()
            && self.of(Some(listed)).iter().any(|ticket| ticket.replaces(ended, listed))
        {
            return Ok(true);
        }

        // The offer's address may have been corrected to one that the batch does not name.
        let Some(corrected) = ended.extras.buyer.as_deref() else { return Ok(false) };
        let person = person_of(corrected);
        if let Some(tickets) = self.of_batch.get(&person) {
            return Ok(tickets.iter().any(|ticket| ticket.replaces(ended, corrected)));
        }

        let persons = BTreeSet::from([person]);
        let found = Box::pin(read_for_persons(app, season, &self.scan, persons)).await?;
        Ok(found.values().flatten().any(|ticket| ticket.replaces(ended, corrected)))
    }

    /// Returns for each entry of a batch a ticket of its subscriber that stems from no entry. One person may rightly have
    /// several.
    pub(super) fn unexplained(&self, batch: &[Result<Renewal, Problem>]) -> Vec<Option<BookingId>> {
        let tickets_of = |entry: &Renewal| self.of(entry.hold.buyer.as_ref());
        let mut explained = BTreeSet::new();
        for entry in batch.iter().flatten().filter(|entry| !tickets_of(entry).is_empty()) {
            explained.extend((0..GENERATIONS_MAX).map(|it| entry.lead_hold(it).0.user));
        }

        let other_of = |entry: &Result<Renewal, Problem>| {
            let tickets = tickets_of(entry.as_ref().ok()?);
            tickets.iter().find(|it| !explained.contains(&it.user)).map(|it| it.lead)
        };
        batch.iter().map(other_of).collect()
    }
}
