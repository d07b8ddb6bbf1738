//! The consumer `user-lists` of one shard: reads the paid bookings that changed, and sends their state to the shards
//! of their users. It also tells those shards which organisations a user is a member of.
//!
//! Invariants:
//! - A listing has the state of a booking at the revision at which it was read, so it does not matter in which order
//!   listings arrive, or how often: after a failure, everything is simply done again.
//! - While the whole state of a shard is read, its feed is kept. Otherwise, a busy shard would have dropped the
//!   changes that follow by then, and the reading would have to begin again.
//! - A bounded number of changes, bookings and listings is in memory at a time.
//! - It works only for a part of the time: when the cluster is busy and slow to answer, the lists fall behind, and
//!   sales do not.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use rowlock_proto::backup::restores;
use rowlock_proto::{BookingId, BookingState, EventId, ShardId, UserId};
use tokio::time::Instant;

use super::{LISTINGS_MAX, Listing, listings, touched};
use crate::directory::organisations::OrganisationChange;
use crate::feed::consume::{Consumer, Handle};
use crate::model::error::Error;
use crate::model::types::{Answered, Change, ChangeKind};
use crate::sales::buyers::Order;
use crate::transport::client::Client;

/// Name of the consumer, in every shard.
pub const CONSUMER: &str = "user-lists";
/// The consumer for which the feed is kept while the whole state is read.
const READING: &str = "user-lists.reading";
/// Time until others take over from a process that is gone.
const LEASE: Duration = Duration::from_secs(20);
/// Pause after work, as a multiple of the time that the work took, up to a bound.
const REST_FACTOR: u32 = 2;
const REST_MAX: Duration = Duration::from_secs(1);
/// Shortest time for each booking of a batch but the first. Above 50 sales a second, batches thus grow until they take
/// `GATHER_MAX`, and their commands share a few log entries.
const GATHER_EACH: Duration = Duration::from_millis(20);
const GATHER_MAX: Duration = Duration::from_millis(500);
/// Calls that one batch has under way at once.
const WINDOW: usize = 64;
/// Page size when the whole state is read. An archived event is read back from disk for each page of its bookings, so
/// pages are as large as possible.
const PAGE_ITEMS: u32 = 1_000;

/// Keeps the lists of all users in step with the bookings of a shard.
#[derive(Debug)]
pub struct UserLists {
    client: Client,
    /// Revision of the last change that was handled. If the next change does not follow it, the whole state was read
    /// meanwhile.
    followed: Option<u64>,
}

#[doc(hidden)]
impl Client {
    /// Keeps the lists up to date with the bookings of `shard` until `stop`, whenever no other process does. `holder`
    /// must be unique to this run of the caller.
    pub async fn keep_user_lists(
        &self,
        shard: ShardId,
        holder: &str,
        stop: impl Future<Output = ()> + Send,
    ) {
        let (name, holder) = (CONSUMER.to_owned(), holder.to_owned());
        let consumer = Consumer { name, holder, lease: LEASE };
        self.consume(shard, &consumer, &mut UserLists::new(self.clone()), stop).await;
    }

    /// Lists a paid booking again after its buyer was changed, which is not in the feed. It also lists an unpaid renewal
    /// under its address. Safe to repeat.
    pub async fn list_again(&self, id: BookingId) -> Result<(), Error> {
        self.list_again_for(id, &[]).await
    }

    /// Like [`Self::list_again`], also for `former_holders`. The feed does not name those from whom a seller took tickets.
    pub async fn list_again_for(
        &self,
        id: BookingId,
        former_holders: &[UserId],
    ) -> Result<(), Error> {
        let booking = BTreeMap::from([(id, former_holders.iter().copied().collect())]);
        UserLists::new(self.clone()).look(self.shard_of(id.slot()), &booking).await
    }
}

/// Bookings by event, since a query looks into one event.
fn by_event(ids: impl Iterator<Item = BookingId>) -> impl Iterator<Item = Vec<BookingId>> {
    let mut events: BTreeMap<(u16, u32), Vec<BookingId>> = BTreeMap::new();
    for id in ids {
        let event = (id.slot().number(), id.locator().event_no());
        events.entry(event).or_default().push(id);
    }
    let chunks = |ids: Vec<BookingId>| {
        ids.chunks(LISTINGS_MAX).map(<[BookingId]>::to_vec).collect::<Vec<_>>()
    };
    events.into_values().flat_map(chunks)
}

/// Makes calls, a window of them at once, and returns their results in order.
async fn in_window<T>(calls: Vec<BoxFuture<'_, Result<T, Error>>>) -> Result<Vec<T>, Error> {
    stream::iter(calls).buffered(WINDOW).try_collect().await
}

fn buyer_email(order: &Order) -> Option<&str> {
    order.extras.buyer.as_deref().map(|it| it.email.as_str()).filter(|it| !it.is_empty())
}

/// True for a paid booking, and for the lead of a renewal, which belongs to its address from the offer on.
fn is_listed(order: &Order) -> bool {
    order.state.was_paid()
        || order.ledger.season.as_ref().is_some_and(|date| date.renewal && date.lead.is_none())
}

/// True for a customer's hold whose payment has failed. It is never collected, since the money may still arrive, so an
/// erasure must be able to find it. Its rows are hidden, which also exempts them from the limit of unpaid rows.
fn is_kept_hold(order: &Order) -> bool {
    !is_listed(order) && !order.desk && order.attempt > 0
}

/// Returns listings that hide the rows of those `ids` whose sale a restore has lost. Rows can't be deleted.
fn lost_sales(
    ids: &[BookingId],
    found: &Answered<Vec<Order>>,
    users: &BTreeMap<BookingId, BTreeSet<UserId>>,
) -> Vec<Listing> {
    let revision = found.at.revision;
    let stays = |id| found.value.iter().any(|it| it.id == id && is_listed(it));
    let lost = ids.iter().filter(|&&id| restores(revision) > 0 && !stays(id));
    let rows = lost.flat_map(|id| users.get(id).into_iter().flatten().map(|&user| (user, *id)));
    let hidden = |(user, booking)| Listing {
        user,
        booking,
        event: EventId(0),
        revision,
        created_ms: 0,
        state: BookingState::Released,
        buyer: false,
        places: 0,
        total: 0,
        // The code of ISO 4217 for no currency.
        currency: "XXX".to_owned(),
        tickets: Vec::new(),
    };
    rows.map(hidden).collect()
}

impl UserLists {
    /// Makes a handler for the feed of one shard; [`Client::keep_user_lists`] runs one.
    pub const fn new(client: Client) -> Self {
        Self { client, followed: None }
    }

    /// Reads bookings, and sends their state to their users and to those who are named with them.
    async fn look(
        &self,
        source: ShardId,
        bookings: &BTreeMap<BookingId, BTreeSet<UserId>>,
    ) -> Result<(), Error> {
        for ids in by_event(bookings.keys().copied()) {
            let found = self.client.orders_by_id(&ids).await?;
            self.tell(source, found, bookings).await?;
        }
        Ok(())
    }

    async fn tell(
        &self,
        source: ShardId,
        found: Answered<Vec<Order>>,
        others: &BTreeMap<BookingId, BTreeSet<UserId>>,
    ) -> Result<(), Error> {
        let revision = found.at.revision;
        let mut by_shard: BTreeMap<ShardId, Vec<Listing>> = BTreeMap::new();
        let listed =
            Vec::from_iter(found.value.iter().filter(|it| is_listed(it) || is_kept_hold(it)));
        // Guests, and buyers at the desk, find the booking by their email address.
        let addresses: BTreeSet<&str> = listed.iter().copied().filter_map(buyer_email).collect();
        let calls = Vec::from_iter(addresses.iter().map(|it| self.client.guest_or_new(it).boxed()));
        let guests = in_window(calls).await?;
        let guests: BTreeMap<&str, Option<UserId>> = addresses.into_iter().zip(guests).collect();
        for booking in listed {
            let others = others.get(&booking.id).cloned().unwrap_or_default();
            let mut told = listings(booking, revision, &others);
            if let Some(guest) = buyer_email(booking).and_then(|address| *guests.get(address)?) {
                let bought = told.iter().find(|listing| listing.buyer).cloned();
                told.extend(bought.map(|bought| Listing { user: guest, ..bought }));
            }
            if is_kept_hold(booking) {
                for hidden in &mut told {
                    (hidden.buyer, hidden.total) = (false, 0);
                }
            } else if !booking.state.was_paid() {
                // Only the address has a use for the row of an unpaid renewal.
                told.retain(|listing| listing.user != booking.user);
            }
            // A desk sale is not the clerk's purchase. The row is hidden rather than left out, so that it replaces a
            // stored row that shows it as one.
            for clerk in told.iter_mut().filter(|it| booking.desk && it.user == booking.user) {
                (clerk.buyer, clerk.total, clerk.tickets) = (false, 0, Vec::new());
            }
            // Nobody can sign in as the user of imported orders.
            for listing in told.into_iter().filter(|it| it.user != rowlock_types::imports::IMPORTED)
            {
                by_shard
                    .entry(self.client.shard_of(listing.user.slot()))
                    .or_default()
                    .push(listing);
            }
        }
        let mut calls = Vec::new();
        for (&to, listings) in &by_shard {
            for some in listings.chunks(LISTINGS_MAX) {
                calls.push(self.client.apply_listings(to, source, some).boxed());
            }
        }
        in_window(calls).await.map(drop)
    }

    /// Sends the state of every paid booking of the shard to its users, also for archived events.
    async fn tell_all(&self, shard: ShardId) -> Result<u64, Error> {
        let (mut after, mut revision) = (None, None);
        loop {
            let page = self.client.event_ids_of(shard, after, PAGE_ITEMS).await?;
            // Later changes are in the feed behind this revision.
            revision = revision.or(Some(page.at.revision));
            after = page.value.items.last().copied();
            for event in page.value.items {
                self.tell_event(shard, event).await?;
            }
            if !page.value.more || after.is_none() {
                return Ok(revision.unwrap_or(0));
            }
        }
    }

    async fn tell_event(&self, shard: ShardId, event: EventId) -> Result<(), Error> {
        let mut after = 0;
        loop {
            let began = Instant::now();
            let page = self.client.orders(event, after, PAGE_ITEMS).await?;
            let Some(last) = page.value.items.last() else { return Ok(()) };
            after = last.id.locator().seq();
            let more = page.value.more;
            self.tell(shard, page.map(|page| page.items), &BTreeMap::new()).await?;
            rest(began).await;
            if !more {
                return Ok(());
            }
        }
    }

    /// Tells users' shards who joined or left an organisation.
    async fn tell_memberships(&self, changes: &[Change]) -> Result<(), Error> {
        for change in changes {
            let ChangeKind::Organisation(OrganisationChange::MemberSet {
                organisation,
                user,
                role,
            }) = change.kind
            else {
                continue;
            };
            let (revision, member) = (change.revision, role.is_some());
            self.client.note_membership(user, organisation, revision, member).await?;
            if !member {
                self.list_all_again(user).await?;
            }
        }
        Ok(())
    }

    /// Reads all of a user's bookings again. That hides any stored rows that show a clerk's sales as purchases.
    async fn list_all_again(&self, user: UserId) -> Result<(), Error> {
        let mut after = None;
        loop {
            let rows = self.client.kept_rows(user, after).await?;
            for ids in by_event(rows.items.iter().map(|row| row.booking)) {
                let Some(first) = ids.first() else { continue };
                let found = self.client.orders_by_id(&ids).await?;
                self.tell(self.client.shard_of(first.slot()), found, &BTreeMap::new()).await?;
            }
            after = rows.items.last().map(Listing::age);
            if !rows.more || after.is_none() {
                return Ok(());
            }
        }
    }

    /// Sends the memberships of all organisations of the shard. Users who left while no process followed the feed keep
    /// a note of their old organisation, which does no harm: the organisation says that they are not members.
    async fn tell_all_memberships(&self, shard: ShardId) -> Result<(), Error> {
        let mut after = None;
        loop {
            let page = self.client.organisations_of(shard, after, PAGE_ITEMS).await?;
            let revision = page.at.revision;
            for organisation in &page.value.items {
                for (user, _) in &organisation.members {
                    self.client.note_membership(*user, organisation.id, revision, true).await?;
                }
            }
            after = page.value.items.last().map(|organisation| organisation.id);
            if !page.value.more || after.is_none() {
                return Ok(());
            }
        }
    }

    /// Reads the bookings of listings that are older than `revision` again: their users gave a ticket away while no
    /// process followed the feed, or a restore has lost the sale.
    async fn tell_the_rest(&self, source: ShardId, revision: u64) -> Result<(), Error> {
        for of in (0..self.client.shard_count()).map(ShardId) {
            let mut after = None;
            loop {
                let began = Instant::now();
                let (found, next) =
                    self.client.old_listings(of, source, revision, after).await?.value;
                let mut bookings: BTreeMap<BookingId, BTreeSet<UserId>> = BTreeMap::new();
                for (user, booking) in found {
                    bookings.entry(booking).or_default().insert(user);
                }
                for ids in by_event(bookings.keys().copied()) {
                    let found = self.client.orders_by_id(&ids).await?;
                    for some in lost_sales(&ids, &found, &bookings).chunks(LISTINGS_MAX) {
                        self.client.apply_listings(of, source, some).await?;
                    }
                    self.tell(source, found, &bookings).await?;
                }
                rest(began).await;
                if next.is_none() {
                    break;
                }
                after = next;
            }
        }
        Ok(())
    }
}

impl Handle for UserLists {
    type Error = Error;

    const STEP_MAX: usize = 4_096;
    // One sale at a time, with a rest after each, would fall behind, and make a log entry for each.
    const MERGES_BACKLOG: bool = true;
    // Lists may name bookings that the restore has lost, and only reading the whole state finds those.
    const CROSSES_RESTORES: bool = false;

    async fn changes(&mut self, shard: ShardId, changes: &[Change]) -> Result<(), Error> {
        let began = Instant::now();
        if self.followed != changes.first().map(|change| change.revision.saturating_sub(1)) {
            // The state that was read is acknowledged by now, whoever read it.
            self.client.unregister_consumer(shard, READING).await?;
        }
        self.followed = changes.last().map(|change| change.revision);
        self.tell_memberships(changes).await?;
        let mut bookings = BTreeMap::new();
        changes.iter().for_each(|change| touched(change, &mut bookings));
        if bookings.is_empty() {
            return Ok(());
        }
        self.look(shard, &bookings).await?;
        rest(began).await;
        let further = u32::try_from(bookings.len() - 1).unwrap_or(u32::MAX);
        tokio::time::sleep_until(began + GATHER_EACH.saturating_mul(further).min(GATHER_MAX)).await;
        Ok(())
    }

    async fn read_anew(&mut self, shard: ShardId, _oldest: Option<u64>) -> Result<u64, Error> {
        self.followed = None;
        // Registers again, so that the feed is kept from now on, not from when an earlier reader began.
        self.client.unregister_consumer(shard, READING).await?;
        self.client.register_consumer(shard, READING, None).await?;
        let revision = self.tell_all(shard).await?;
        self.tell_the_rest(shard, revision).await?;
        self.tell_all_memberships(shard).await?;
        Ok(revision)
    }
}

async fn rest(began: Instant) {
    tokio::time::sleep((began.elapsed() * REST_FACTOR).min(REST_MAX)).await;
}
