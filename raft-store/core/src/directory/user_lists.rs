//! Lists of each user's bookings and tickets, over all events: kept in the user's shard.
//!
//! A booking lives in the shard of its event. A consumer of that shard's feed reads the paid bookings that changed,
//! and sends their state to the shards of their users:
//!
//! ```text
//!   event's shard --feed--> consumer `user-lists` --Apply--> user's shard
//!        '------booking, at a revision------^
//! ```
//!
//! A list is not authoritative: it only says where to look for a booking. The code handles these failures:
//! - A listing arrives twice, out of order, or from a consumer whose lease has expired: each row stores the revision at
//!   which it was read, and only a newer listing replaces it.
//! - A ticket is transferred: its previous holder keeps a hidden row, so that a stale listing can't bring the ticket
//!   back.
//! - A user keeps making and releasing holds: only the newest bookings that ended unpaid are stored. An unpaid booking
//!   that is older than a dropped one is not listed again.
//! - A user's list is deleted: later listings for that user are ignored.
//!
//! A list has no limit, so a listing reads only its own row from disk. The whole list is read for queries, to delete
//! it, and for the listing of a booking that ended unpaid, which may drop another row.
//!
//! Invariants:
//! - `order` has exactly the rows that are shown, `ended` those of bookings that ended unpaid.
//! - A user has at most [`ENDED_MAX`] rows of bookings that ended unpaid. A user who is forgotten has no rows.

use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::ops::Bound;

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_types::user_lists::{ended_unpaid, needs_whole_list};
use rowlock_types::{Answer, ChangeKind, Listing, Reply, SYSTEM, UserListCommand, UserListView};

use super::Directory;
use crate::cached::{Weigh, allocation, tree_bytes};
use crate::outbox::Outbox;
use crate::record_key::RecordKey;
use crate::request::{PAGE_MAX, refuse};

/// Limit of listed bookings of one user that ended unpaid.
pub const ENDED_MAX: usize = 20;

/// Sort key of a list, which is shown in descending order.
pub type Age = (u64, BookingId);
/// Key of a row in a user's list.
pub type RowKey = (UserId, BookingId);

/// Bookings and tickets of one user.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UserList {
    pub rows: BTreeMap<BookingId, Row>,
    /// Sort key of the newest unpaid booking that was dropped from the list.
    pub dropped: Option<Age>,
    pub forgotten: bool,
    order: BTreeSet<Age>,
    ended: BTreeSet<Age>,
    /// If only a part of the list is in memory: the bookings that were looked up, with or without a row.
    part: Option<BTreeSet<BookingId>>,
    /// While a command is checked that did not declare the whole list: the bookings that it declared.
    pub(crate) declared: BTreeSet<BookingId>,
    /// Estimated size of the rows' tickets.
    ticket_bytes: usize,
}

impl Weigh for UserList {
    fn heap_bytes(&self) -> usize {
        tree_bytes::<(BookingId, Row)>(self.rows.len())
            + tree_bytes::<Age>(self.order.len())
            + tree_bytes::<Age>(self.ended.len())
            + tree_bytes::<BookingId>(self.part.as_ref().map_or(0, BTreeSet::len))
            + self.ticket_bytes
    }
}

/// Snapshot of a booking for the user, at a revision of its shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    pub source: u32,
    pub revision: u64,
    pub event: EventId,
    pub created_ms: u64,
    pub state: BookingState,
    pub buyer: bool,
    pub places: u32,
    pub total: u64,
    pub currency: [u8; 3],
    pub tickets: Box<[u32]>,
}

impl Row {
    fn of(source: u32, listing: &Listing) -> Self {
        Self {
            source,
            revision: listing.revision,
            event: listing.event,
            created_ms: listing.created_ms,
            state: listing.state,
            buyer: listing.buyer,
            places: listing.places,
            total: listing.total,
            currency: listing.currency,
            tickets: listing.tickets.as_slice().into(),
        }
    }

    fn is_shown(&self) -> bool {
        self.buyer || !self.tickets.is_empty()
    }

    fn has_ended(&self) -> bool {
        self.buyer && ended_unpaid(self.state)
    }

    fn ticket_bytes(&self) -> usize {
        allocation(size_of_val(&*self.tickets))
    }

    fn listing(&self, user: UserId, booking: BookingId) -> Listing {
        Listing {
            user,
            booking,
            event: self.event,
            revision: self.revision,
            created_ms: self.created_ms,
            state: self.state,
            buyer: self.buyer,
            places: self.places,
            total: self.total,
            currency: self.currency,
            tickets: self.tickets.to_vec(),
        }
    }
}

impl UserList {
    /// Returns the part of a list in which one booking was looked up.
    pub(crate) fn part(booking: BookingId) -> Self {
        Self { part: Some(BTreeSet::from([booking])), ..Self::default() }
    }

    pub(crate) const fn is_whole(&self) -> bool {
        self.part.is_none()
    }

    /// Returns true if the booking's row is in memory, or is known not to exist.
    pub(crate) fn knows(&self, booking: BookingId) -> bool {
        self.part.as_ref().is_none_or(|part| part.contains(&booking))
    }

    fn assert_whole(&self) {
        assert!(
            self.declared.is_empty(),
            "a whole list is used, but the command did not declare it"
        );
        assert!(self.is_whole(), "a whole list is used, but was not read from disk");
    }

    /// Returns the row of a booking. Panics if it is not in memory.
    pub(crate) fn row(&self, booking: BookingId) -> Option<&Row> {
        let is_declared = self.declared.is_empty() || self.declared.contains(&booking);
        assert!(is_declared, "the row of {booking} is used, but the command did not declare it");
        assert!(self.knows(booking), "the row of {booking} is used, but was not read from disk");
        self.rows.get(&booking)
    }

    /// Adds what was `read` from disk to the part in memory, which is never older. The work is proportional to the part.
    pub(crate) fn merge(&mut self, mut read: Self) {
        let Some(part) = &mut self.part else { return };
        match read.part.take() {
            Some(bookings) => {
                let new: Vec<BookingId> = bookings.difference(part).copied().collect();
                part.extend(&new);
                for (booking, row) in new.iter().filter_map(|it| read.rows.remove_entry(it)) {
                    self.put(booking, row);
                }
            }
            None => {
                // A part changes nothing but its rows, and removes none.
                for (booking, row) in std::mem::replace(self, read).rows {
                    self.put(booking, row);
                }
            }
        }
    }

    /// Inserts a row, replacing the booking's previous one.
    pub(crate) fn put(&mut self, booking: BookingId, row: Row) {
        self.remove_row(booking);
        let age = (row.created_ms, booking);
        if row.is_shown() {
            self.order.insert(age);
        }
        if row.has_ended() {
            self.ended.insert(age);
        }
        self.ticket_bytes += row.ticket_bytes();
        self.rows.insert(booking, row);
    }

    fn remove_row(&mut self, booking: BookingId) {
        if let Some(before) = self.rows.remove(&booking) {
            let age = (before.created_ms, booking);
            self.order.remove(&age);
            self.ended.remove(&age);
            self.ticket_bytes -= before.ticket_bytes();
        }
    }

    /// Returns true if `listing` is newer than the stored data about its booking, and so should be applied.
    fn is_newer(&self, source: u32, listing: &Listing) -> bool {
        if self.forgotten {
            return false;
        }
        match self.row(listing.booking) {
            // A booking never changes its shard, and revisions of two shards can't be compared.
            Some(row) if row.source != source => false,
            Some(row) => listing.revision > row.revision,
            None => {
                let age = (listing.created_ms, listing.booking);
                let open = listing.buyer && !listing.state.was_paid();
                let dropped = self.dropped.is_some_and(|dropped| age <= dropped);
                !(open && dropped)
            }
        }
    }

    /// Drops the oldest booking that ended unpaid, if there are too many.
    fn drop_oldest_unpaid(&mut self) -> Option<BookingId> {
        if self.ended.len() <= ENDED_MAX {
            return None;
        }
        let (created_ms, booking) = *self.ended.first()?;
        self.remove_row(booking);
        self.dropped = self.dropped.max(Some((created_ms, booking)));
        Some(booking)
    }

    /// Checks the invariants, of the rows that are in memory.
    pub(crate) fn audit(&self, user: UserId, found: &mut Vec<String>) {
        let ages = |wanted: fn(&Row) -> bool| -> BTreeSet<Age> {
            let rows = self.rows.iter().filter(|(_, row)| wanted(row));
            rows.map(|(&booking, row)| (row.created_ms, booking)).collect()
        };
        if ages(Row::is_shown) != self.order || ages(Row::has_ended) != self.ended {
            found.push(format!("the list of {user}: its sort index does not match its rows"));
        }
        if self.ended.len() > ENDED_MAX {
            found.push(format!("the list of {user} has too many expired or released bookings"));
        }
        if self.forgotten && !self.rows.is_empty() {
            found.push(format!("the list of {user} is deleted but still has rows"));
        }
    }
}

impl Directory {
    pub(crate) fn apply_user_list_command(
        &mut self,
        outbox: &mut Outbox,
        principal: UserId,
        command: &UserListCommand,
    ) -> Answer {
        if principal != SYSTEM {
            return refuse(ErrorCode::NotAllowed);
        }
        match command {
            UserListCommand::Apply { source, listings } => {
                listings.iter().for_each(|listing| self.apply_listing(outbox, *source, listing));
            }
            UserListCommand::Forget { user } => self.forget_list(outbox, *user),
        }
        Ok(Reply::Done)
    }

    /// Adds a listing. Adds no change to the feed, since the consumer that sends listings would then read its own
    /// output.
    fn apply_listing(&mut self, outbox: &mut Outbox, source: u32, listing: &Listing) {
        let (user, booking) = (listing.user, listing.booking);
        let list = self.user_lists.or_default(user);
        if needs_whole_list(listing) {
            list.assert_whole();
        }
        if !list.is_newer(source, listing) {
            return;
        }
        list.put(booking, Row::of(source, listing));
        outbox.touch(RecordKey::UserList(user, Some(booking)));
        if let Some(dropped) = list.drop_oldest_unpaid() {
            outbox.touch(RecordKey::UserList(user, Some(dropped)));
            outbox.touch(RecordKey::UserList(user, None));
        }
    }

    fn forget_list(&mut self, outbox: &mut Outbox, user: UserId) {
        let list = self.user_lists.or_default(user);
        list.assert_whole();
        if list.forgotten {
            return;
        }
        let rows = std::mem::take(list).rows;
        list.forgotten = true;
        for booking in rows.into_keys() {
            outbox.touch(RecordKey::UserList(user, Some(booking)));
        }
        outbox.touch(RecordKey::UserList(user, None));
        outbox.note(ChangeKind::UserChanged { user });
    }

    /// Returns a page of a user's list, newest first: rows older than `after`, without the first `skip`.
    pub(crate) fn user_list(
        &self,
        user: UserId,
        after: Option<Age>,
        skip: usize,
        limit: usize,
    ) -> UserListView {
        let Some(list) = self.user_lists.get(&user) else { return UserListView::default() };
        list.assert_whole();
        let end = after.map_or(Bound::Unbounded, Bound::Excluded);
        let mut rest = list.order.range((Bound::Unbounded, end)).rev().skip(skip);
        let shown = |(_, booking): &Age| Some(list.rows.get(booking)?.listing(user, *booking));
        let listings = rest.by_ref().take(limit.min(PAGE_MAX)).filter_map(shown).collect();
        UserListView {
            listings,
            total: list.order.len() as u64,
            more: rest.next().is_some(),
            forgotten: list.forgotten,
        }
    }

    /// Returns a page of all rows of a user's list, including the hidden ones, newest first.
    pub(crate) fn all_listings(
        &self,
        user: UserId,
        after: Option<Age>,
        limit: usize,
    ) -> UserListView {
        let Some(list) = self.user_lists.get(&user) else { return UserListView::default() };
        list.assert_whole();
        let ages = list.rows.iter().map(|(&booking, row)| (row.created_ms, booking));
        let mut rest: BinaryHeap<Age> =
            ages.filter(|age| after.is_none_or(|after| *age < after)).collect();
        let listing = |(_, booking): Age| Some(list.rows.get(&booking)?.listing(user, booking));
        let newest = std::iter::from_fn(|| rest.pop()).take(limit.min(PAGE_MAX));
        UserListView {
            listings: newest.filter_map(listing).collect(),
            total: list.rows.len() as u64,
            more: !rest.is_empty(),
            forgotten: list.forgotten,
        }
    }

    /// Returns a page of the user's paid bookings and tickets, except those in `known`, which the caller has read from
    /// their own shards.
    pub(crate) fn paid_list(
        &self,
        user: UserId,
        after: Option<Age>,
        skip: usize,
        limit: usize,
        known: &BTreeSet<BookingId>,
    ) -> UserListView {
        let Some(list) = self.user_lists.get(&user) else { return UserListView::default() };
        list.assert_whole();
        let rows = list.order.iter().rev();
        let rows = rows.filter_map(|age| Some((age, list.rows.get(&age.1)?)));
        let rows = rows.filter(|((_, booking), row)| {
            (row.state.was_paid() || !row.tickets.is_empty()) && !known.contains(booking)
        });
        let is_behind = |age: &Age| after.is_none_or(|after| *age < after);
        let mut view = UserListView { forgotten: list.forgotten, ..UserListView::default() };
        let mut skipped = 0;
        for (age, row) in rows {
            view.total += 1;
            if !is_behind(age) {
                continue;
            }
            if skipped < skip {
                skipped += 1;
            } else if view.listings.len() < limit.min(PAGE_MAX) {
                view.listings.push(row.listing(user, age.1));
            } else {
                view.more = true;
            }
        }
        view
    }

    pub(crate) fn user_list_keys(&self) -> impl Iterator<Item = RecordKey> {
        self.user_lists.all().flat_map(|(&user, list)| {
            let rows = list.rows.keys().map(move |&booking| Some(booking));
            std::iter::once(None).chain(rows).map(move |row| RecordKey::UserList(user, row))
        })
    }
}
