//! A user's bookings over all events, and tickets that came from others.
//!
//! ```text
//! events in memory   asked in every shard: holds and new purchases, as they are now
//! all other events   a row for each booking that was paid, in the user's own shard, written by a consumer
//! ```
//!
//! Owns: the calls of the lists ([`Client::user_list`]), merging both parts into one list (`merge`, pure), the
//! listings of a booking for its users (`listing`, pure), and the consumer that writes the rows ([`UserLists`]).

mod follow;
mod listing;
mod merge;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::user_list_command::Kind as Ask;
use rowlock_proto::{BookingId, EventId, ShardId, UserId, v1};

pub use self::follow::{CONSUMER, UserLists};
pub use self::listing::{listings, touched};
use crate::model::error::Error;
use crate::model::types::{Answered, Booking, BookingState};
use crate::sales::buyers::Order;
use crate::transport::client::Client;
use crate::transport::wire::{FromWire, IntoWire, case, done};

/// The cluster itself: lists are kept for users, not by them.
const NOBODY: UserId = UserId(0);
/// Largest number of listings in a command, and of bookings in the answer to a query.
pub const LISTINGS_MAX: usize = 256;
/// Page size if the caller names none.
const PAGE_MAX: u32 = 1_000;
/// Time after which a shard that has not answered is left out of a user's list. A new leader is elected sooner.
const ANSWER_WAIT: Duration = Duration::from_secs(3);

/// A booking as listed for one of its users: the buyer, or somebody who has or had tickets of it.
#[derive(Clone, Debug, PartialEq, Eq, FromWire, IntoWire)]
#[wire(message = Listing)]
pub struct Listing {
    pub user: UserId,
    pub booking: BookingId,
    pub event: EventId,
    /// Revision of the booking's shard at which the booking was read.
    pub revision: u64,
    pub created_ms: u64,
    pub state: BookingState,
    pub buyer: bool,
    /// Number of places that the booking still has.
    pub places: u32,
    /// 0 for everybody but the buyer.
    pub total: u64,
    pub currency: String,
    /// Numbers of the places whose tickets the user has.
    pub tickets: Vec<u32>,
}

/// A page of a user's list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UserList {
    /// The newest first.
    pub items: Vec<Listing>,
    /// Number of items in the whole list.
    pub total: u64,
    pub more: bool,
    /// Shards that did not answer in time: holds and new purchases of events there are missing.
    pub silent: Vec<ShardId>,
}

/// Cursor in a user's list: a page begins behind it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, IntoWire)]
#[wire(message = ListingAge)]
pub struct ListingAge {
    pub created_ms: u64,
    pub booking: BookingId,
}

impl Listing {
    /// Returns the position at which the page after this listing starts.
    pub const fn age(&self) -> ListingAge {
        ListingAge { created_ms: self.created_ms, booking: self.booking }
    }
}

/// Key of a row: the user whose list it is in, and the booking.
pub type ListingKey = (UserId, BookingId);

fn bookings_of(orders: Vec<Order>) -> Vec<Booking> {
    orders.into_iter().map(|order| order.booking).collect()
}

#[doc(hidden)]
impl Client {
    /// Returns a user's list, the newest first: items older than `after`, without the first `skip`. Their bookings are
    /// as they are now; a ticket that was passed on shows a moment later.
    pub async fn user_list(
        &self,
        user: UserId,
        after: Option<ListingAge>,
        skip: u32,
        limit: u32,
    ) -> Result<Answered<UserList>, Error> {
        let limit = if limit == 0 { PAGE_MAX } else { limit };
        let (fresh, desk_sales, silent) = self.fresh_listings(user).await;
        let part = merge::Part::of(&fresh, after, skip, limit);
        // Stored rows may show a clerk's sales as purchases, so they are left out too.
        let desk_sales = desk_sales.iter().take(merge::FRESH_MAX - fresh.len());
        let known = fresh.iter().chain(desk_sales).map(|listing| listing.booking);
        let kept = v1::GetUserList {
            user: user.into_wire(),
            after: after.into_wire(),
            skip: part.skip,
            limit: part.limit,
            paid_only: true,
            with_hidden: false,
            known: known.map(IntoWire::into_wire).collect(),
        };
        let found = self.read(user.slot(), Query::GetUserList(kept), case!(Found::UserList));
        Ok(found.await?.map(|kept| UserList { silent, ..part.merge(fresh, kept) }))
    }

    /// Returns up to 1,000 listings older than `after` among which are all of the user's desk sales, the newest first.
    /// A listing does not say whether it is one, nor its amount: read that with [`Self::orders_by_id`]. `total` counts
    /// only these listings.
    pub async fn desk_sale_candidates(
        &self,
        user: UserId,
        after: Option<ListingAge>,
    ) -> Result<Answered<UserList>, Error> {
        let (_, fresh, silent) = self.fresh_listings(user).await;
        let ask = v1::GetUserList {
            user: user.into_wire(),
            after: after.into_wire(),
            limit: PAGE_MAX,
            with_hidden: true,
            ..Default::default()
        };
        let found = self.read(user.slot(), Query::GetUserList(ask), case!(Found::UserList));
        Ok(found.await?.map(|kept: merge::Kept| {
            let mut items = merge::newest(fresh);
            items.retain(|it| !kept.forgotten && after.is_none_or(|after| it.age() < after));
            items.extend(kept.items);
            items.sort_by_key(|listing| Reverse(listing.age()));
            items.dedup_by_key(|listing| listing.booking);
            let more = kept.more || items.len() > PAGE_MAX as usize;
            items.truncate(PAGE_MAX as usize);
            UserList { total: items.len() as u64, items, more, silent }
        }))
    }

    /// Returns the listings of a user that were unpaid when they were written, the newest first. For the user of an
    /// address, these are its renewals. Read each booking to learn its present state.
    pub async fn unpaid_listings(&self, user: UserId) -> Result<Vec<Listing>, Error> {
        let (mut unpaid, mut after) = (Vec::new(), None);
        loop {
            let rows = self.kept_rows(user, after).await?;
            after = rows.items.last().map(Listing::age).filter(|_| rows.more);
            unpaid.extend(rows.items.into_iter().filter(|row| !row.state.was_paid()));
            if after.is_none() {
                return Ok(unpaid);
            }
        }
    }

    /// Returns the bookings of a user, or of the user of an address, that were unpaid when they were listed. They include
    /// all holds whose payment has failed, which no list shows. Read each booking to learn its present state.
    #[doc(hidden)]
    pub async fn unpaid_bookings(&self, user: UserId) -> Result<Vec<BookingId>, Error> {
        let (mut unpaid, mut after) = (Vec::new(), None::<ListingAge>);
        loop {
            let ask = v1::GetUserList {
                user: user.into_wire(),
                after: after.into_wire(),
                limit: PAGE_MAX,
                with_hidden: true,
                ..Default::default()
            };
            let found = self.read(user.slot(), Query::GetUserList(ask), case!(Found::UserList));
            let rows: Answered<merge::Kept> = found.await?;

            let merge::Kept { items, more, .. } = rows.value;
            after = items.last().map(Listing::age).filter(|_| more);
            unpaid.extend(items.iter().filter(|row| !row.state.was_paid()).map(|row| row.booking));
            if after.is_none() {
                return Ok(unpaid);
            }
        }
    }

    /// Returns a page of the rows in the user's own shard.
    async fn kept_rows(
        &self,
        user: UserId,
        after: Option<ListingAge>,
    ) -> Result<merge::Kept, Error> {
        let (after, limit) = (after.into_wire(), PAGE_MAX);
        let ask = v1::GetUserList { user: user.into_wire(), after, limit, ..Default::default() };
        Ok(self.read(user.slot(), Query::GetUserList(ask), case!(Found::UserList)).await?.value)
    }

    /// Returns the user's bookings in events that are in memory, the newest first; apart from them, those that the user
    /// sold at the desk; and the shards that did not answer.
    async fn fresh_listings(&self, user: UserId) -> (Vec<Listing>, Vec<Listing>, Vec<ShardId>) {
        let client = self.with_call_timeout(ANSWER_WAIT);
        let ask = async |shard| (shard, client.user_orders(shard, user).await);
        let asked = (0..self.shard_count()).map(ShardId).map(ask);
        let (mut fresh, mut desk_sales, mut silent) = (Vec::new(), Vec::new(), Vec::new());
        for (shard, found) in join_all(asked).await {
            match found {
                Ok(found) => {
                    for order in &found.value {
                        let all = listings(order, found.at.revision, &BTreeSet::new());
                        let list = if order.desk { &mut desk_sales } else { &mut fresh };
                        list.extend(all.into_iter().filter(|listing| listing.user == user));
                    }
                }
                Err(error) => {
                    tracing::debug!(shard = shard.0, %error, "failed to read a user's bookings");
                    silent.push(shard);
                }
            }
        }
        (merge::newest(fresh), desk_sales, silent)
    }

    /// Returns `user`'s bookings in events of `shard` that are in memory. An event with a place that is held or in
    /// payment always is.
    pub async fn user_bookings(
        &self,
        shard: ShardId,
        user: UserId,
    ) -> Result<Answered<Vec<Booking>>, Error> {
        Ok(self.user_orders(shard, user).await?.map(bookings_of))
    }

    async fn user_orders(
        &self,
        shard: ShardId,
        user: UserId,
    ) -> Result<Answered<Vec<Order>>, Error> {
        let user = user.into_wire();
        let kind = Query::ListUserBookings(v1::ListUserBookings { user, limit: 0 });
        self.read(self.slot_of(shard)?, kind, case!(Found::Bookings(list) => list.bookings)).await
    }

    /// Returns bookings of one event by id, at most [`LISTINGS_MAX`]. Bookings that don't exist are left out.
    pub async fn bookings_by_id(&self, ids: &[BookingId]) -> Result<Answered<Vec<Booking>>, Error> {
        Ok(self.orders_by_id(ids).await?.map(bookings_of))
    }

    /// Like [`Self::bookings_by_id`], and says which are desk sales.
    pub async fn orders_by_id(&self, ids: &[BookingId]) -> Result<Answered<Vec<Order>>, Error> {
        let first =
            ids.first().ok_or_else(|| Error::unavailable("at least one booking id is required"))?;
        let asked = ids.iter().map(|id| id.into_wire()).collect();
        let kind = Query::GetBookings(v1::GetBookings { bookings: asked });
        self.read(first.slot(), kind, case!(Found::Bookings(list) => list.bookings)).await
    }

    /// Sends the listings of bookings of the shard `source` to users of the shard `to`: at most [`LISTINGS_MAX`]. Safe
    /// to repeat, in any order.
    pub async fn apply_listings(
        &self,
        to: ShardId,
        source: ShardId,
        listings: &[Listing],
    ) -> Result<Answered<()>, Error> {
        let listings = listings.to_vec().into_wire();
        let apply = v1::ApplyListings { source: source.0, listings };
        let command = v1::UserListCommand { kind: Some(Ask::Apply(apply)) };
        let (slot, key) = (self.slot_of(to)?, crate::model::key::request_key());
        self.write(slot, NOBODY, key, Kind::UserList(command), done).await
    }

    /// Deletes a user's list for good.
    pub async fn forget_user_list(&self, user: UserId) -> Result<Answered<()>, Error> {
        let command = v1::UserListCommand { kind: Some(Ask::Forget(user.into_wire())) };
        let key = crate::model::key::request_key();
        self.write(user.slot(), NOBODY, key, Kind::UserList(command), done).await
    }

    /// Returns rows in the shard `of` about bookings of `source` that were last read before `revision`, and where to
    /// continue if there may be more.
    pub async fn old_listings(
        &self,
        of: ShardId,
        source: ShardId,
        revision: u64,
        after: Option<ListingKey>,
    ) -> Result<Answered<(Vec<ListingKey>, Option<ListingKey>)>, Error> {
        let after = after.into_wire();
        let limit = u32::try_from(LISTINGS_MAX).unwrap_or(u32::MAX);
        let kind = v1::ListOldListings { source: source.0, revision, after, limit };
        self.read(self.slot_of(of)?, Query::ListOldListings(kind), case!(Found::OldListings)).await
    }
}
