//! Counts a leader's commands by event over the last seconds, for `rowctl top`.
//!
//! An entry costs one uncontended lock, and one look-up for each run of commands about the same event. Counts are exact
//! for up to [`KEYS_MAX`] events in a window. Beyond that they are a Misra-Gries summary: each is too low by at most
//! 1/`KEYS_MAX` of the window's commands, so a busy event is never missed.

use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasherDefault, Hasher};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rowlock_core::State;
use rowlock_proto::{BookingLocator, EventId, Slot};
use rowlock_types::Subject;
use tokio::time::Instant;

use super::Group;
use super::queue::Share;

pub const KEYS_MAX: usize = 1_024;
/// Rates cover the current window and the one before it.
pub const WINDOW: Duration = Duration::from_secs(2);

/// Command counts of one group.
#[derive(Debug)]
pub struct Busiest(Mutex<Windows>);

#[derive(Debug)]
struct Windows {
    /// Start of `current`.
    began: Instant,
    current: Counts,
    previous: Counts,
}

type Counts = HashMap<Share, u32, BuildHasherDefault<WordHasher>>;

/// Hashes with one multiplication a word, since commands for many events need a look-up each. It needs no secret key:
/// a map has at most [`KEYS_MAX`] keys, which bounds the cost of ids that were chosen to collide.
#[derive(Default)]
struct WordHasher(u64);

impl Hasher for WordHasher {
    #[inline]
    fn write(&mut self, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            let product = (self.0 ^ u64::from_le_bytes(word)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            // The low bits choose the bucket, but only the high bits of a product depend on the whole word.
            self.0 = product ^ (product >> 32);
        }
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

impl Busiest {
    pub fn new(now: Instant) -> Self {
        Self(Mutex::new(Windows {
            began: now,
            current: Counts::default(),
            previous: Counts::default(),
        }))
    }

    /// Counts the commands of one entry.
    pub fn record(&self, subjects: impl Iterator<Item = Option<Subject>>, now: Instant) {
        let mut windows = self.at(now);
        let mut shares = subjects.map(Share::from).filter(|it| *it != Share::Other).peekable();
        while let Some(share) = shares.next() {
            let mut run = 1;
            while shares.next_if_eq(&share).is_some() {
                run += 1;
            }
            add(&mut windows.current, share, run);
        }
    }

    /// Returns commands a second. `event_of` finds the event of a share.
    pub fn rates(
        &self,
        now: Instant,
        event_of: impl Fn(Share) -> Option<EventId>,
    ) -> BTreeMap<EventId, f64> {
        let windows = self.at(now);
        let seconds = (WINDOW + now.duration_since(windows.began)).as_secs_f64();
        let counts = windows.previous.iter().chain(&windows.current);
        let counts = counts.filter_map(|(share, count)| Some((event_of(*share)?, *count)));
        counts.fold(BTreeMap::new(), |mut rates, (event, count)| {
            *rates.entry(event).or_default() += f64::from(count) / seconds;
            rates
        })
    }

    /// Returns the windows, moved on so that the current one contains `now`.
    fn at(&self, now: Instant) -> MutexGuard<'_, Windows> {
        let mut windows = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let Windows { began, current, previous } = &mut *windows;
        let age = now.duration_since(*began);
        if age >= 2 * WINDOW {
            (*began, *current, *previous) = (now, Counts::default(), Counts::default());
        } else if age >= WINDOW {
            *began += WINDOW;
            std::mem::swap(current, previous);
            current.clear();
        }
        windows
    }
}

fn add(counts: &mut Counts, share: Share, mut commands: u32) {
    // A pass takes back as many counts as it visits, so its cost is constant for each command counted before.
    while commands > 0 && counts.len() >= KEYS_MAX && !counts.contains_key(&share) {
        commands -= 1;
        counts.retain(|_, count| {
            *count -= 1;
            *count > 0
        });
    }
    if commands > 0 {
        *counts.entry(share).or_default() += commands;
    }
}

/// An event with its recent load.
#[derive(Clone, Debug)]
pub(crate) struct BusyEvent {
    pub(crate) event: EventId,
    /// Empty for an event that does not exist, or is archived.
    pub(crate) name: String,
    pub(crate) commands_per_s: f64,
}

impl Group {
    /// Returns the events for which this replica has proposed the most commands lately, the busiest first.
    pub(crate) fn busiest_events(&self, limit: usize) -> Vec<BusyEvent> {
        let busiest = |state: &State| {
            let event_of = |share| match share {
                Share::Event(event) => Some(event),
                Share::Bookings(slot, event_no) => {
                    state.event_of(BookingLocator::new(Slot::new(slot)?, event_no, 1)?)
                }
                Share::Other => None,
            };
            let mut rates = Vec::from_iter(self.metrics.busiest.rates(Instant::now(), event_of));
            rates.sort_by(|(_, one), (_, other)| other.total_cmp(one));
            let named = rates.into_iter().take(limit).map(|(event, commands_per_s)| {
                let name = state.event(event).map(|view| view.spec.name);
                BusyEvent { event, name: name.unwrap_or_default(), commands_per_s }
            });
            named.collect()
        };
        self.state.read(busiest).unwrap_or_default()
    }
}
