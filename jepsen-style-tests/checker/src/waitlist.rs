//! The waitlist, by the change feed and by what callers were told.
//!
//! Users who wait get free places first, in the order of joining, as soon as there are as many as they wished for. So
//! between two log entries, no places are free that somebody waits for, and no buyer has places that fit somebody who
//! waits.
//!
//! Here all places are equally good: a wish fits if enough places are free.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::record::{self, Call, Seen};
use super::{Fields, Findings, Violation};

const CHECK: &str = "waitlist";

/// A recorded request.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Ask {
    /// An event with this number of seats.
    Open {
        seats: usize,
    },
    Join {
        user: String,
        quantity: u32,
    },
    Look {
        user: String,
    },
    /// Gives up an entry, or declines its offer.
    Leave {
        entry: u32,
    },
    /// Pays an offer.
    Pay {
        entry: u32,
    },
    /// All entries, when all is over.
    Last,
}

impl Ask {
    /// Returns true for requests of users, and false for those that only complete the record.
    pub const fn is_work(&self) -> bool {
        !matches!(self, Self::Open { .. } | Self::Last)
    }
}

/// Status of an entry.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Standing {
    Waiting,
    Offered,
    Bought,
    Declined,
    RanOut,
    PassedOver,
    Left,
    EventOver,
}

/// An entry as an answer showed it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Entry {
    pub entry: u32,
    pub user: String,
    pub quantity: u32,
    pub standing: Standing,
    /// Counts from 1. 0: not waiting.
    pub position: u32,
    pub booking: Option<String>,
}

/// Change of the event, as in the feed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Change {
    Joined {
        entry: u32,
        user: String,
        quantity: u32,
    },
    Left {
        entry: u32,
    },
    Offered {
        entry: u32,
        user: String,
        booking: String,
    },
    PassedOver {
        entry: u32,
    },
    /// Seats belong to a booking from now on, held or sold.
    Taken {
        booking: String,
        seats: Vec<u32>,
    },
    Back {
        booking: String,
    },
}

pub type Line = record::Line<Ask, Vec<Entry>, Change>;
type Event<'a> = record::Event<'a, Ask, Vec<Entry>, Change>;

/// Returns everything that contradicts the order of those who wait, or what they were told.
pub fn check(lines: &[Line]) -> Vec<Violation> {
    let mut found = Vec::new();
    for (name, event) in record::by_event(lines) {
        let mut findings = Findings::new(CHECK, format!("event {name}"));
        let list = List::replay(&event, &mut findings);
        for call in &event.calls {
            list.verify(call, &mut findings.tell());
            findings.explain(Some(call.end_ns), Fields::new);
        }
        list.promises(&event, &mut findings.tell());
        findings.explain(None, || list.fields());
        positions(&event, &mut findings.tell());
        found.extend(findings.found);
    }
    found
}

struct Made<'a> {
    /// Index of the log entry that made it.
    index: u64,
    user: &'a str,
    quantity: u32,
    booking: Option<&'a str>,
}

/// The waitlist as reconstructed from the feed.
#[derive(Default)]
struct List<'a> {
    seats: usize,
    entries: BTreeMap<u32, Made<'a>>,
    /// Entries that wait.
    waiting: BTreeSet<u32>,
    owner: BTreeMap<u32, &'a str>,
}

impl<'a> List<'a> {
    fn replay(event: &Event<'a>, findings: &mut Findings) -> Self {
        let mut list = Self::default();
        for call in &event.calls {
            if let Ask::Open { seats } = call.ask {
                list.seats = seats;
            }
        }
        let offers: BTreeSet<&str> = event
            .seen
            .iter()
            .filter_map(|seen| {
                let Change::Offered { booking, .. } = &seen.change else { return None };
                Some(booking.as_str())
            })
            .collect();
        let mut index = 0;
        for seen in &event.seen {
            // Between two log entries, every waiting user that could be served has been.
            if seen.index != index
                && let Some(entry) = list.first_served(list.free())
            {
                findings.tell()(format!(
                    "entry {entry} waits at index {index} with {} places free",
                    list.free()
                ));
            }
            index = seen.index;
            findings.explain(None, || list.fields());
            list.see(seen, &offers, &mut findings.tell());
            findings.explain(None, || list.fields());
        }
        list
    }

    fn fields(&self) -> Fields<'_> {
        vec![("seats", &self.seats), ("owners", &self.owner), ("waiting", &self.waiting)]
    }

    fn free(&self) -> usize {
        self.seats.saturating_sub(self.owner.len())
    }

    /// Returns the waiting entry that is served first if `free` places are free.
    fn first_served(&self, free: usize) -> Option<u32> {
        let fits = |entry: &&u32| {
            self.entries.get(*entry).is_some_and(|made| made.quantity as usize <= free)
        };
        self.waiting.iter().find(fits).copied()
    }

    fn see(
        &mut self,
        seen: &'a Seen<Change>,
        offers: &BTreeSet<&str>,
        tell: &mut impl FnMut(String),
    ) {
        match &seen.change {
            Change::Joined { entry, user, quantity } => {
                let (index, quantity) = (seen.index, *quantity);
                let made = Made { index, user, quantity, booking: None };
                let same =
                    |other: &&u32| self.entries.get(*other).is_some_and(|made| made.user == user);
                if let Some(other) = self.waiting.iter().find(same) {
                    tell(format!("entries {other} and {entry} of {user} wait at once"));
                }
                if self.entries.insert(*entry, made).is_some() {
                    tell(format!("entry {entry} was made twice"));
                }
                self.waiting.insert(*entry);
            }
            Change::Left { entry } | Change::PassedOver { entry } => {
                if !self.waiting.remove(entry) {
                    tell(format!("entry {entry} did not wait: {seen:?}"));
                }
                if matches!(seen.change, Change::PassedOver { .. }) {
                    tell(format!("entry {entry} was skipped although its user is within limits"));
                }
            }
            Change::Offered { entry, user, booking } => {
                self.offered(*entry, user, booking, tell);
            }
            Change::Taken { booking, seats } => {
                let free = self.free();
                let news = seats.iter().any(|seat| self.owner.get(seat) != Some(&booking.as_str()));
                if news
                    && !offers.contains(booking.as_str())
                    && let Some(entry) = self.first_served(free)
                {
                    tell(format!("{booking} came before entry {entry} with {free} places free"));
                }
                for &seat in seats {
                    let other = self.owner.insert(seat, booking);
                    if let Some(other) = other.filter(|other| *other != booking.as_str()) {
                        tell(format!("seat {seat} of {other} was given to {booking}"));
                    }
                }
            }
            Change::Back { booking } => self.owner.retain(|_, owner| *owner != booking.as_str()),
        }
    }

    fn offered(&mut self, entry: u32, user: &str, booking: &'a str, tell: &mut impl FnMut(String)) {
        let places = self.owner.values().filter(|owner| **owner == booking).count();
        // The entry must have been first in line before it got these places.
        let first = self.first_served(self.free() + places);
        if first != Some(entry) {
            tell(format!("entry {entry} was offered {booking}, and the first was {first:?}"));
        }
        let twice = self.entries.values().any(|made| made.booking == Some(booking));
        self.waiting.remove(&entry);
        let Some(made) = self.entries.get_mut(&entry) else { return };
        if twice || made.user != user || made.quantity as usize != places {
            tell(format!("entry {entry} of {} was offered {booking} of {user}", made.user));
        }
        made.booking = Some(booking);
    }

    /// Compares one answer with the feed.
    fn verify(&self, call: &Call<Ask, Vec<Entry>>, tell: &mut impl FnMut(String)) {
        for response in call.end.done().into_iter().flatten() {
            let same = self.entries.get(&response.entry).is_some_and(|made| {
                (made.user, made.quantity) == (response.user.as_str(), response.quantity)
                    && response
                        .booking
                        .as_deref()
                        .is_none_or(|booking| made.booking == Some(booking))
            });
            if !same {
                tell(format!("the feed has another entry than {response:?} of {:?}", call.ask));
            }
        }
    }

    /// Checks acknowledged requests against the final entries.
    fn promises(&self, event: &Event<'_>, tell: &mut impl FnMut(String)) {
        let lists = event.calls.iter().filter(|call| call.ask == Ask::Last);
        let read_at = lists.clone().filter_map(|call| call.at.map(|at| at.index)).max();
        let last: BTreeMap<u32, &Entry> = lists
            .filter_map(|call| call.end.done())
            .flatten()
            .map(|entry| (entry.entry, entry))
            .collect();
        let standing = |entry: u32| last.get(&entry).map(|entry| entry.standing);
        for (&entry, made) in &self.entries {
            // The entry was made after the last read, by a request whose caller got no answer.
            if standing(entry).is_none() && read_at.is_some_and(|read_at| read_at < made.index) {
                continue;
            }
            let fits = match standing(entry) {
                // The last read is missing, which the run itself reports.
                None => last.is_empty(),
                Some(Standing::Waiting) => true,
                Some(Standing::Left | Standing::PassedOver | Standing::EventOver) => {
                    made.booking.is_none()
                }
                Some(
                    Standing::Offered | Standing::Bought | Standing::Declined | Standing::RanOut,
                ) => made.booking.is_some(),
            };
            if !fits
                || (self.waiting.contains(&entry) && standing(entry) != Some(Standing::Waiting))
            {
                tell(format!("entry {entry} of {} is {:?} at the end", made.user, standing(entry)));
            }
        }
        for call in event.calls.iter().filter(|call| call.end.done().is_some()) {
            let (entry, kept) = match call.ask {
                Ask::Pay { entry } => (entry, standing(entry) == Some(Standing::Bought)),
                // Its offer may have been over before.
                Ask::Leave { entry } => {
                    let over = [Standing::Left, Standing::Declined, Standing::RanOut];
                    (entry, standing(entry).is_some_and(|standing| over.contains(&standing)))
                }
                Ask::Open { .. } | Ask::Join { .. } | Ask::Look { .. } | Ask::Last => continue,
            };
            if !kept && !last.is_empty() {
                let standing = standing(entry);
                tell(format!(
                    "a request succeeded, but the state is {standing:?} at the end: {:?}",
                    call.ask
                ));
            }
        }
        let joined: BTreeSet<&str> = self.entries.values().map(|made| made.user).collect();
        let mut asked: BTreeMap<&str, bool> = BTreeMap::new();
        for call in &event.calls {
            if let Ask::Join { user, .. } = &call.ask {
                *asked.entry(user).or_default() |= call.end.may_be_done();
            }
        }
        for user in asked.iter().filter(|(_, may)| !**may).map(|(user, _)| user) {
            if joined.contains(user) {
                tell(format!("{user} was refused, but is on the waitlist"));
            }
        }
    }
}

/// Checks that a waiting entry only moves up, and never waits again after an offer.
fn positions(event: &Event<'_>, tell: &mut impl FnMut(String)) {
    let mut before: BTreeMap<u32, &Entry> = BTreeMap::new();
    let looks =
        event.calls.iter().filter(|call| matches!(call.ask, Ask::Join { .. } | Ask::Look { .. }));
    for response in looks.filter_map(|call| call.end.done()).flatten() {
        let earlier = before.insert(response.entry, response);
        let Some(earlier) = earlier.filter(|_| response.standing == Standing::Waiting) else {
            continue;
        };
        if earlier.standing != Standing::Waiting || earlier.position < response.position {
            tell(format!("a waitlist entry moved back: {earlier:?} became {response:?}"));
        }
    }
}
