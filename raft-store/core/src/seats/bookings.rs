//! The bookings of an event, in the order of their numbers. They are kept in small chunks, so that adding a booking never moves the
//! others, and an event takes fresh memory only a little at a time.
//!
//! A flush shares the chunks of the blocks that it writes, and releases them as soon as a block is encoded. Only a chunk
//! that changes in between is copied, once.
//!
//! Invariants: every chunk except the last is full. `newest` and `before` form a linked list for each hash of a user,
//! which contains all bookings of the users with that hash that were not garbage-collected.

use std::cmp::Ordering;
use std::num::NonZeroU32;
use std::sync::Arc;

use rowlock_proto::ids::UserId;

use super::booking::Booking;
use crate::record_key::BOOKINGS_PER_BLOCK;
use crate::table::{Key, Table};

const PER_BLOCK: usize = BOOKINGS_PER_BLOCK as usize;
/// This many bookings, and the padding that mimalloc adds to align them, just fit into its size class of 3.5 KiB. A
/// power of two would spill into the next class, and take a fifth more memory.
const PER_CHUNK: usize = 22;

type Chunk = Arc<Vec<Booking>>;

/// The bookings of one state record, as they were when it was taken.
#[derive(Debug)]
pub(crate) struct Block {
    chunks: Vec<Chunk>,
    /// Number of bookings in the first chunk that belong to the previous block.
    skip: usize,
}

impl Block {
    pub(crate) fn bookings(&self) -> Vec<&Booking> {
        let all = self.chunks.iter().flat_map(|chunk| chunk.iter());
        let mut bookings: Vec<&Booking> = Vec::with_capacity(PER_BLOCK);
        bookings.extend(all.skip(self.skip).take(PER_BLOCK));
        bookings
    }
}

/// 32 bits of the hash of a user. An entry with it takes a third of the memory of one with the ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct UserHash(NonZeroU32);

impl UserHash {
    pub(crate) const fn bits(self) -> u32 {
        self.0.get()
    }

    pub(crate) fn of(user: UserId) -> Self {
        let high = u32::try_from(Key::hash(user) >> 32).unwrap_or(0);
        Self(NonZeroU32::new(high).unwrap_or(NonZeroU32::MIN))
    }
}

impl Key for UserHash {
    fn hash(self) -> u64 {
        u64::from(self.0.get()) << 16
    }
}

#[derive(Clone, Debug, Default)]
pub struct Bookings {
    full: Vec<Chunk>,
    /// The chunk of the newest booking. It is not in the list, which saves every hold a cache miss.
    last: Chunk,
    /// Derived: for each hash of a user, the position of the newest booking, from 1.
    newest: Table<UserHash, u32>,
    /// Derived: for each booking, the position of the previous one whose user has the same hash; 0 if there is none.
    before: Vec<u32>,
}

impl Bookings {
    pub const fn len(&self) -> usize {
        self.before.len()
    }
    pub const fn is_empty(&self) -> bool {
        self.before.is_empty()
    }

    /// Returns the bookings of one state record; `None` past the end.
    pub(crate) fn block(&self, block: u32) -> Option<Block> {
        let first = (block as usize).checked_mul(PER_BLOCK).filter(|&first| first < self.len())?;
        let chunks = first / PER_CHUNK..(first + PER_BLOCK).div_ceil(PER_CHUNK);
        let chunks = chunks.map_while(|at| self.chunk_at(at)).cloned().collect();
        Some(Block { chunks, skip: first % PER_CHUNK })
    }
    fn chunk_at(&self, at: usize) -> Option<&Chunk> {
        self.full.get(at).or_else(|| (at == self.full.len()).then_some(&self.last))
    }
    pub fn get(&self, index: usize) -> Option<&Booking> {
        self.chunk_at(index / PER_CHUNK)?.get(index % PER_CHUNK)
    }
    pub fn get_mut(&mut self, index: usize) -> Option<&mut Booking> {
        let at = index / PER_CHUNK;
        let chunk = match at.cmp(&self.full.len()) {
            Ordering::Less => self.full.get_mut(at)?,
            Ordering::Equal => &mut self.last,
            Ordering::Greater => return None,
        };
        Arc::make_mut(chunk).get_mut(index % PER_CHUNK)
    }

    /// Bookings of `user`, the newest first.
    pub fn of_user(&self, user: UserId) -> impl Iterator<Item = &Booking> {
        let index_of = |number: u32| number.checked_sub(1).map(|index| index as usize);
        let first = self.newest.get(UserHash::of(user)).and_then(index_of);
        let before = move |&at: &usize| self.before.get(at).copied().and_then(index_of);
        let all = std::iter::successors(first, before).filter_map(|at| self.get(at));
        all.filter(move |booking| booking.user == user && !booking.is_collected())
    }

    /// Returns true if a user with this hash has or had a booking here.
    pub(crate) fn has_user_hash(&self, user: UserHash) -> bool {
        self.newest.get(user).is_some()
    }

    /// Returns the hashes of all users who have or had a booking here, in an order that differs between replicas.
    pub(crate) fn user_hashes(&self) -> impl Iterator<Item = UserHash> {
        self.newest.unordered_keys()
    }

    /// Changes the user of the `number`th booking, and moves it to its place in that user's chain.
    pub(super) fn set_user(&mut self, number: u32, user: UserId) {
        let index = number as usize - 1;
        let Some(booking) = self.get_mut(index) else { return };
        let former = std::mem::replace(&mut booking.user, user);
        self.relink(former, number, self.before.get(index).copied().unwrap_or(0));
        let older = self.relink(user, number, number);
        if let Some(link) = self.before.get_mut(index) {
            *link = older;
        }
    }

    /// Finds the first link of the user's chain to `number` or an older booking, and points it at `to`. Returns its
    /// former target.
    fn relink(&mut self, user: UserId, number: u32, to: u32) -> u32 {
        let hash = UserHash::of(user);
        let mut at = self.newest.get(hash).unwrap_or(0);
        if at <= number {
            self.newest.insert(hash, to);
            return at;
        }
        loop {
            let link = self.before.get_mut(at as usize - 1).expect("a link names a booking");
            if *link <= number {
                return std::mem::replace(link, to);
            }
            at = *link;
        }
    }

    pub fn push(&mut self, booking: Booking) {
        let number = u32::try_from(self.len() + 1).unwrap_or(u32::MAX);
        self.before.push(self.newest.insert(UserHash::of(booking.user), number).unwrap_or(0));
        if self.last.len() == PER_CHUNK {
            let next = Arc::new(Vec::with_capacity(PER_CHUNK));
            self.full.push(std::mem::replace(&mut self.last, next));
        }
        let last = Arc::make_mut(&mut self.last);
        if last.len() == last.capacity() {
            // The first chunk starts small, since most events have either few bookings or very many. A copied chunk
            // has no spare room either, and must not grow past a chunk's size.
            let capacity = (5 * last.len()).clamp(1, PER_CHUNK);
            last.reserve_exact(capacity - last.len());
        }
        last.push(booking);
    }

    pub fn iter(&self) -> impl Iterator<Item = &Booking> + Clone {
        self.iter_from(0)
    }

    /// Returns the bookings from `index` on, without visiting earlier ones.
    pub fn iter_from(&self, index: usize) -> impl Iterator<Item = &Booking> + Clone {
        let chunks = (index / PER_CHUNK..).map_while(|at| self.chunk_at(at));
        chunks.flat_map(|chunk| chunk.iter()).skip(index % PER_CHUNK)
    }
}

impl Extend<Booking> for Bookings {
    fn extend<I: IntoIterator<Item = Booking>>(&mut self, bookings: I) {
        for booking in bookings {
            self.push(booking);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use rowlock_proto::ids::{BookingId, RequestKey};

    use super::*;
    use crate::seats::booking::Grant;
    use crate::seats::priced_seats::PricedSeats;

    fn booking(index: u64, user: UserId) -> Booking {
        Booking::new(Grant {
            id: BookingId(1),
            user,
            seats: PricedSeats::new(&[0], [0]),
            key: RequestKey(1),
            fingerprint: 0,
            index,
            created_ms: 0,
            expires_ms: 1,
        })
    }

    #[test]
    fn blocks_keep_their_bookings_while_the_list_changes() {
        let (mut bookings, mut taken) = (Bookings::default(), Vec::new());
        // The last blocks begin at the start of a chunk again.
        for (at, index) in (0..13 * PER_BLOCK).zip(0_u64..) {
            bookings.push(booking(index, UserId(1)));
            let block = u32::try_from(at / PER_BLOCK).unwrap();
            assert!(bookings.block(block + 1).is_none());
            taken.push((block, index, bookings.block(block).unwrap()));
        }
        for at in 0..bookings.len() {
            bookings.get_mut(at).unwrap().index = 0;
        }
        for (block, last, taken) in taken {
            let found: Vec<u64> = taken.bookings().iter().map(|it| it.index).collect();
            let expected: Vec<u64> = (u64::from(block * BOOKINGS_PER_BLOCK)..=last).collect();
            assert_eq!(found, expected);
        }
        assert_eq!(bookings.block(1).unwrap().bookings().len(), PER_BLOCK);
    }

    #[test]
    fn users_with_the_same_hash_find_only_their_own_bookings() {
        let mut seen = BTreeMap::new();
        let mut users = (1..10_000_000).map(UserId);
        let same = users.find_map(|user| Some((seen.insert(UserHash::of(user), user)?, user)));
        let (one, other) = same.unwrap();
        let mut bookings = Bookings::default();
        bookings.extend([booking(1, one), booking(2, other), booking(3, one)]);
        let of = |user| bookings.of_user(user).map(|it| it.index).collect::<Vec<u64>>();
        assert_eq!((of(one), of(other)), (vec![3, 1], vec![2]));
    }
}
