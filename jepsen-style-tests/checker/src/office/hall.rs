//! An event according to its change feed, revision by revision.
//!
//! - A seat belongs to one booking, or is blocked, or free (P1). Nothing is held unless the event is on sale.
//! - A void ticket is not admitted, nor is one whose holder is already inside (P7).
//! - An answer is true at its own revision or, if it was given before, at that of the request's effect.

use std::collections::{BTreeMap, BTreeSet};

use super::{Ask, Change, Claim, Event, Held, Last, Lifecycle, Response, Sent, What, end};
use crate::record::Call;
use crate::{Fields, Findings};

/// See the module. Names are borrowed from the record.
pub(super) struct Hall<'a> {
    pub(super) life: Lifecycle,
    pub(super) prices: &'a [u64],
    pub(super) owners: BTreeMap<u32, &'a str>,
    pub(super) blocked: BTreeMap<u32, &'a str>,
    /// Places of an area, by the reason why they are blocked.
    pub(super) places: BTreeMap<(u32, &'a str), u32>,
    pub(super) void: BTreeSet<(&'a str, u32)>,
    pub(super) inside: BTreeSet<(&'a str, u32)>,
    /// New prices by request: the feed says only that something changed.
    asked: BTreeMap<&'a str, &'a [u64]>,
}

/// Goes through changes and answers in the order of their revisions.
pub(super) fn verify(event: &Event<'_>, sent: &[Sent<'_>], findings: &mut Findings) {
    let opened = event.calls.iter().find_map(|call| match &call.ask {
        Ask::Open { prices } => Some(prices),
        Ask::Do(_) | Ask::Last => None,
    });
    // An account, an organisation, or an event that was never sold.
    let Some(prices) = opened else { return };
    let asked = sent.iter().filter_map(|one| {
        let Claim::Prices(prices) = &one.request.claim else { return None };
        Some((one.request.key.as_str(), prices.as_slice()))
    });
    let mut hall = Hall {
        life: Lifecycle::Draft,
        prices,
        owners: BTreeMap::new(),
        blocked: BTreeMap::new(),
        places: BTreeMap::new(),
        void: BTreeSet::new(),
        inside: BTreeSet::new(),
        asked: asked.collect(),
    };
    let done = event.calls.iter().filter(|call| call.end.done().is_some());
    let mut answers: Vec<(u64, &Call<Ask, Response>)> =
        done.filter_map(|&call| Some((checked_at(event, call)?, call))).collect();
    answers.sort_by_key(|(revision, _)| *revision);
    let mut changes = event.seen.iter().map(|seen| &seen.change).peekable();
    for (revision, call) in answers {
        while let Some(change) = changes.next_if(|change| change.revision <= revision) {
            hall.enter(change, &mut findings.tell());
            findings.explain(None, || hall.fields());
        }
        hall.compare(call, sent, &mut findings.tell());
        findings.explain(Some(call.end_ns), || hall.fields());
    }
    for change in changes {
        hall.enter(change, &mut findings.tell());
        findings.explain(None, || hall.fields());
    }
}

/// Returns the revision at which the answer must be true. `None`: it was true already, without an effect of this
/// request, and nobody knows since when.
fn checked_at(event: &Event<'_>, call: &Call<Ask, Response>) -> Option<u64> {
    let (Ask::Do(request), Some(Response::Again)) = (&call.ask, call.end.done()) else {
        return call.at.map(|at| at.revision);
    };
    let own = event.seen.iter().filter(|seen| seen.change.key.as_ref() == Some(&request.key));
    own.map(|seen| seen.change.revision).max()
}

impl<'a> Hall<'a> {
    fn fields(&self) -> Fields<'_> {
        vec![
            ("lifecycle", &self.life),
            ("prices", &self.prices),
            ("owners", &self.owners),
            ("blocked seats", &self.blocked),
            ("blocked places", &self.places),
            ("void", &self.void),
            ("admitted", &self.inside),
        ]
    }

    fn enter(&mut self, change: &'a Change, tell: &mut impl FnMut(String)) {
        let mut tell = |what: String| tell(format!("{what}: {change:?}"));
        match &change.what {
            What::Is(life) => {
                self.life = *life;
                if let Some(prices) = change.key.as_deref().and_then(|key| self.asked.get(key)) {
                    self.prices = prices;
                }
            }
            What::Held { booking, seats } => {
                if self.life != Lifecycle::Published {
                    tell(format!("held while the event is {:?}", self.life));
                }
                self.take(booking, seats, &mut tell);
            }
            What::Sold { booking, seats } => self.take(booking, seats, &mut tell),
            What::Back { booking, seats } => {
                self.owners.retain(|seat, owner| *owner != booking || !seats.contains(seat));
            }
            What::Blocked { seats, reason } => {
                if seats.iter().any(|seat| self.owners.contains_key(seat)) {
                    tell("P1: a booked seat was blocked".to_owned());
                }
                self.blocked.extend(seats.iter().map(|&seat| (seat, reason.as_str())));
            }
            What::Unblocked { seats } => self.blocked.retain(|seat, _| !seats.contains(seat)),
            What::PlacesBlocked { area, count: 0, reason } => {
                self.places.remove(&(*area, reason.as_str()));
            }
            What::PlacesBlocked { area, count, reason } => {
                self.places.insert((*area, reason), *count);
            }
            What::Void { booking, place } => {
                if self.inside.contains(&(booking.as_str(), *place)) {
                    tell("P7: an admitted ticket was voided".to_owned());
                }
                self.void.insert((booking, *place));
            }
            What::In { booking, place } => {
                if self.void.contains(&(booking.as_str(), *place)) {
                    tell("P7: a void ticket is admitted".to_owned());
                }
                if !self.inside.insert((booking, *place)) {
                    tell("P7: a ticket is admitted again".to_owned());
                }
            }
            What::Out { booking, place } => drop(self.inside.remove(&(booking.as_str(), *place))),
            What::Other => {}
        }
    }

    fn take(&mut self, booking: &'a str, seats: &[u32], tell: &mut impl FnMut(String)) {
        for seat in seats {
            if let Some(reason) = self.blocked.get(seat) {
                tell(format!("P1: seat {seat} is blocked for {reason:?}, but was booked"));
            }
            if let Some(owner) = self.owners.insert(*seat, booking).filter(|it| *it != booking) {
                tell(format!("P1: seat {seat} of {owner} is taken by another booking"));
            }
        }
    }

    /// Compares an answer with the state at its revision.
    fn compare(
        &self,
        call: &Call<Ask, Response>,
        sent: &[Sent<'_>],
        tell: &mut impl FnMut(String),
    ) {
        match (&call.ask, call.end.done()) {
            (Ask::Do(request), response) => {
                if !self.is_so(&request.claim) {
                    tell(format!("P3: an acknowledged change had no effect: {call:?}"));
                }
                if let Some(Response::Booking(held)) = response
                    && !self.has(held)
                {
                    tell(format!("P3: the booking has other seats: {call:?}"));
                }
            }
            (Ask::Last, Some(Response::Last(last))) => {
                end::verify(self, last, tell);
                closed(last, sent, tell);
            }
            (Ask::Last | Ask::Open { .. }, _) => {}
        }
    }

    fn is_so(&self, claim: &Claim) -> bool {
        match claim {
            Claim::Blocked { seats, reason } => {
                seats.iter().all(|seat| self.blocked.get(seat) == Some(&reason.as_str()))
            }
            Claim::Unblocked { seats } => !seats.iter().any(|seat| self.blocked.contains_key(seat)),
            Claim::PlacesBlocked { area, count, reason } => {
                self.places.get(&(*area, reason.as_str())).copied().unwrap_or(0) == *count
            }
            Claim::Is(life) => self.life == *life,
            Claim::Prices(prices) => self.prices == prices,
            Claim::Void { booking, place } => self.void.contains(&(booking.as_str(), *place)),
            // The last reads show this.
            Claim::Nothing | Claim::Closed(_) | Claim::Became { .. } => true,
        }
    }

    fn has(&self, held: &Held) -> bool {
        let Some(seats) = &held.seats else { return true };
        let own = self.owners.iter().filter(|(_, owner)| **owner == held.id).map(|(seat, _)| *seat);
        own.collect::<BTreeSet<u32>>() == seats.iter().copied().collect()
    }
}

/// Checks that everything that was closed is still closed at the end.
fn closed(last: &Last, sent: &[Sent<'_>], tell: &mut impl FnMut(String)) {
    for Sent { call, request } in sent {
        if let Claim::Closed(name) = &request.claim
            && call.end.done().is_some()
            && !last.closed.contains(name)
        {
            tell(format!("P3: a closed code or channel is open at the end: {call:?}"));
        }
    }
}
