//! Follows the stored links from one booking to all others of its purchase. The caller does the reading.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_client::types::{BookingId, BookingReference, EventId};

use super::{MOVED_BOOKINGS_MAX, Member, Origin, Purchase};
use crate::moves::{Link, confirms_move_from, move_onto, moved_from, moved_to};
use crate::owner::StoredOrder;

/// A booking that a walk needs.
#[derive(Clone, Copy, Debug)]
pub enum Wanted {
    Id(BookingId),
    /// Only a text in a booking of `event` names it. It counts if it is for another event of the same organiser.
    Reference {
        reference: BookingReference,
        event: EventId,
    },
}

impl Wanted {
    /// Returns the other booking of a move, as a booking of `event` records it.
    pub fn of_link(link: &Link, event: EventId) -> Self {
        link.id.map_or(Self::Reference { reference: link.order, event }, Self::Id)
    }

    /// Returns the next booking on the way from `order` to its root; `None` if it has no such link.
    pub fn towards_root(order: &StoredOrder) -> Option<Self> {
        match moved_from(order, &order.ledger) {
            Some(link) => Some(Self::of_link(&link, order.event)),
            None => lead_of(order).map(Self::Id),
        }
    }

    /// Ids have a key of their own, because a restore can give a lost booking's reference to a new one.
    fn key(self) -> (u64, Option<BookingId>) {
        match self {
            Self::Id(id) => (id.locator().to_bits(), Some(id)),
            Self::Reference { reference, .. } => (reference.0.to_bits(), None),
        }
    }
}

#[derive(Debug)]
pub enum Progress {
    /// Read these bookings, in any order, and pass each to [`Walk::supply`].
    Needs(Vec<Wanted>),
    Done(Purchase),
}

#[derive(Debug)]
pub struct Walk {
    named: Box<StoredOrder>,
    /// `None` stands for a booking that does not exist.
    read: BTreeMap<(u64, Option<BookingId>), Option<StoredOrder>>,
}

impl Walk {
    pub fn new(named: StoredOrder) -> Self {
        Self { named: Box::new(named), read: BTreeMap::new() }
    }

    /// Pass `None` only if the booking does not exist, as after a restore. If it can't be read, give the walk up.
    pub fn supply(&mut self, wanted: Wanted, order: Option<StoredOrder>) {
        self.read.insert(wanted.key(), order);
    }

    pub fn progress(&self) -> Progress {
        let mut pass = Pass { walk: self, missing: Vec::new() };
        let original = pass.original_of(&self.named);
        let mut found = pass.members_from(original);

        // The way back may fail, if the texts of two old bookings disagree or a limit is reached.
        let is_named = |(order, _): &Found<'_>| order.id == self.named.id;
        if pass.missing.is_empty() && !found.iter().any(is_named) {
            found = pass.members_from(&self.named);
        }

        match found.iter().position(is_named) {
            Some(named) if pass.missing.is_empty() => {
                let member = |(order, origin): Found<'_>| Member { order: order.clone(), origin };
                Progress::Done(Purchase { members: found.into_iter().map(member).collect(), named })
            }
            Some(_) | None => Progress::Needs(pass.missing),
        }
    }
}

type Found<'a> = (&'a StoredOrder, Option<Origin>);

/// One attempt to assemble the purchase from the bookings that were read so far.
struct Pass<'a> {
    walk: &'a Walk,
    missing: Vec<Wanted>,
}

impl<'a> Pass<'a> {
    fn get(&mut self, wanted: Wanted) -> Option<&'a StoredOrder> {
        if matches!(wanted, Wanted::Id(id) if id == self.walk.named.id) {
            return Some(&self.walk.named);
        }

        let known = self.walk.read.get(&wanted.key());
        if known.is_none() {
            self.missing.push(wanted);
        }
        known?.as_ref()
    }

    fn original_of(&mut self, mut order: &'a StoredOrder) -> &'a StoredOrder {
        for _ in 0..MOVED_BOOKINGS_MAX {
            let Some(link) = moved_from(order, &order.ledger) else { break };
            match self.get(Wanted::of_link(&link, order.event)) {
                Some(old) if move_onto(old, order.id).is_some() => order = old,
                Some(_) | None => break,
            }
        }
        order
    }

    fn members_from(&mut self, original: &'a StoredOrder) -> Vec<Found<'a>> {
        let mut found = Vec::new();
        for date in self.dates_of(original) {
            self.add_with_moves(date, &mut found);
        }
        found
    }

    /// Returns the bookings of the order's season ticket or payment, the lead first.
    fn dates_of(&mut self, order: &'a StoredOrder) -> Vec<&'a StoredOrder> {
        let lead = match lead_of(order) {
            Some(id) => self.get(Wanted::Id(id)),
            None => Some(order),
        };
        let Some(lead) = lead else { return vec![order] };

        let mut dates = vec![lead];
        if let Some(season) = &lead.ledger.season {
            dates.extend(season.parts.iter().filter_map(|&id| self.get(Wanted::Id(id))));
        } else if let Some(payment) = lead.as_lead() {
            let parts = payment.parts().filter_map(|share| self.get(Wanted::Id(share.booking)));
            dates.extend(parts.filter(|part| is_paid_with(part, lead)));
        }

        if dates.iter().all(|date| date.id != order.id) {
            // After a restore, the lead may have been paid without this order. A season's hold stays with its lead,
            // which lists it only once all dates are held.
            if order.ledger.season.as_ref().is_none_or(|date| date.lead.is_none()) {
                dates.clear();
            }
            dates.push(order);
        }
        dates
    }

    fn add_with_moves(&mut self, paid: &'a StoredOrder, found: &mut Vec<Found<'a>>) {
        let mut seen = BTreeSet::from([paid.id]);
        let first = found.len();
        found.push((paid, None));

        for member in first..first + MOVED_BOOKINGS_MAX {
            let Some(&(old, _)) = found.get(member) else { break };
            for link in moved_to(old, &old.ledger) {
                if let Some(new) = self.get(Wanted::of_link(&link, old.event))
                    && confirms_move_from(new, (old, &old.ledger), &link)
                    && seen.insert(new.id)
                {
                    found.push((new, Some(Origin { member, link })));
                }
            }
        }
    }
}

/// Returns the lead of the order's season ticket or payment, unless that is the order itself.
fn lead_of(order: &StoredOrder) -> Option<BookingId> {
    let season_lead = order.ledger.season.as_ref().and_then(|date| date.lead);
    season_lead.or(order.as_part().map(|payment| payment.lead))
}

/// True if `part` has joined the payment attempt that `lead` records.
pub(super) fn is_paid_with(part: &StoredOrder, lead: &StoredOrder) -> bool {
    part.as_part().zip(lead.as_lead()).is_some_and(|(joined, payment)| {
        (joined.lead, joined.attempt) == (payment.lead, payment.attempt)
    })
}
