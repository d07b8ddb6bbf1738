//! Selects the changes that users are told of, and checks that they are still true. Pure.

use std::collections::{BTreeMap, BTreeSet};

use api_base::places::{are_tickets_withheld, places};
use rowlock_client::exchange;
use rowlock_client::terms::TermsChange;
use rowlock_client::types::{
    Booking, BookingId, BookingState, Change, ChangeKind, Event, EventId, EventState, UserId,
};
use rowlock_client::waitlist::WaitlistChange;

/// Reason to tell a user something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Trigger {
    /// They have tickets.
    Sold,
    /// Places became free, and are held for the user.
    Offered,
    /// A ticket was passed on to the user.
    Received { place: u32, version: u32 },
    /// Places were returned, all because of the event or some for another reason, and `amount` is owed.
    Refunded { refund: u32, amount: u64 },
    /// A refund that was owed is paid.
    PaidBack { refund: u32 },
    /// The user paid when the places were gone, and gets the money back.
    TooLate,
    /// The event was moved to another date.
    Rescheduled(Reschedule),
}

/// Move of an event to another date.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Reschedule {
    /// Revision of the change: the same dates may come again.
    pub(super) revision: u64,
    /// Time of the change: later buyers have read of the new date.
    pub(super) at_ms: u64,
    pub(super) from_ms: u64,
    pub(super) to_ms: u64,
}

/// News to tell, each item once.
#[derive(Debug, Default)]
pub(super) struct Batch {
    pub(super) bookings: BTreeSet<(BookingId, Trigger)>,
    /// Moved events, whose ticket holders are all told. Only the last move counts.
    pub(super) reschedules: BTreeMap<EventId, Reschedule>,
    /// Waitlist entries that were passed over.
    pub(super) passed_over: BTreeSet<PassedOver>,
}

/// A user who waited for places, and may not have them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PassedOver {
    pub(super) event: EventId,
    pub(super) entry: u32,
    pub(super) user: UserId,
}

impl PassedOver {
    /// Returns a name that no other turn has.
    pub(super) fn dedup_key(self) -> String {
        format!("turn-{}-{}", self.event, self.entry)
    }
}

impl Batch {
    pub(super) fn of(changes: &[Change]) -> Self {
        let mut news = Self::default();
        // Exchanges sell places and pay back too, but users need not be told of what they have just done here.
        for change in changes.iter().filter(|change| change.command != exchange::COMMAND) {
            if let ChangeKind::Terms { event, change: moved } = &change.kind
                && let TermsChange::DateMoved { from_ms, to_ms } = *moved
            {
                let (revision, at_ms) = (change.revision, change.time_ms);
                news.reschedules.insert(*event, Reschedule { revision, at_ms, from_ms, to_ms });
            }
            if let ChangeKind::Waitlist { event, change } = &change.kind
                && let WaitlistChange::PassedOver { user, entry } = *change
            {
                news.passed_over.insert(PassedOver { event: *event, entry, user });
            }
            news.bookings.extend(booking_trigger(&change.kind));
        }
        news
    }

    pub(super) fn is_empty(&self) -> bool {
        self.bookings.is_empty() && self.reschedules.is_empty() && self.passed_over.is_empty()
    }
}

fn booking_trigger(change: &ChangeKind) -> Option<(BookingId, Trigger)> {
    let (booking, occasion) = match change {
        // Places in areas have a change of their own.
        ChangeKind::SeatsSold { booking, .. }
        | ChangeKind::PlacesChanged { booking, state: BookingState::Confirmed, .. } => {
            (booking, Trigger::Sold)
        }
        ChangeKind::Waitlist { change: WaitlistChange::Offered { booking, .. }, .. } => {
            (booking, Trigger::Offered)
        }
        ChangeKind::TicketTransferred { booking, place, version, .. } => {
            (booking, Trigger::Received { place: *place, version: *version })
        }
        ChangeKind::PlacesRefunded { booking, refund, amount, .. } => {
            (booking, Trigger::Refunded { refund: *refund, amount: *amount })
        }
        ChangeKind::RefundSettled { booking, refund, .. } => {
            (booking, Trigger::PaidBack { refund: *refund })
        }
        ChangeKind::RefundOwed { booking, .. } => (booking, Trigger::TooLate),
        _ => return None,
    };
    Some((*booking, occasion))
}

impl Trigger {
    /// Returns true if it is still so; else nobody is told.
    pub(super) fn still_applies(self, booking: &Booking, event: &Event) -> bool {
        let is_on = event.state != EventState::Cancelled;
        let is_sold = is_on && booking.state == BookingState::Confirmed;
        match self {
            // Tickets that wait for a review are sent once they are good.
            Self::Sold => is_sold && !are_tickets_withheld(booking),
            Self::Offered => booking.state == BookingState::Held,
            Self::Received { place, version } => {
                is_sold && places(booking).any(|it| (it.number, it.version()) == (place, version))
            }
            Self::Refunded { .. } => true,
            Self::PaidBack { refund } => refunded_amount(booking, refund) > 0,
            Self::TooLate => booking.state == BookingState::RefundDue,
            Self::Rescheduled(Reschedule { at_ms, to_ms, .. }) => {
                let is_there = event.spec.date_ms == to_ms;
                is_sold && booking.confirmed_ms <= at_ms && is_there
            }
        }
    }

    /// Returns the users to tell: the new holder of a ticket, else the buyer, and the ticket holders too if they would
    /// stand before a closed door.
    pub(super) fn recipients(self, booking: &Booking, event: &Event) -> Vec<UserId> {
        let mut readers = vec![booking.user];
        match self {
            Self::Received { place, .. } => {
                let ticket = places(booking).find(|it| it.number == place);
                readers = ticket.iter().map(|ticket| ticket.holder(booking)).collect();
            }
            Self::Refunded { .. } if event.state != EventState::Cancelled => {}
            Self::Refunded { .. } | Self::Rescheduled(_) => {
                readers.extend(places(booking).map(|ticket| ticket.holder(booking)));
            }
            Self::Sold | Self::Offered | Self::PaidBack { .. } | Self::TooLate => {}
        }
        readers.sort_unstable();
        readers.dedup();
        readers
    }

    /// Returns a name that no other occasion has, and that stays the same if the occasion comes again.
    pub(super) fn dedup_key(self, booking: &Booking, reader: UserId) -> String {
        let id = booking.id;
        let name = match self {
            Self::Sold => format!("tickets-{id}"),
            Self::Offered => format!("offer-{id}"),
            Self::Received { place, version } => format!("ticket-{id}-{place}-{version}"),
            Self::Refunded { refund, .. } => format!("refund-{id}-{refund}"),
            Self::PaidBack { refund } => format!("paid-back-{id}-{refund}"),
            Self::TooLate => format!("too-late-{id}"),
            Self::Rescheduled(Reschedule { revision, .. }) => format!("moved-{id}-{revision}"),
        };
        if reader == booking.user { name } else { format!("{name}-{reader}") }
    }
}

/// Returns the amount that this refund paid back to the buyer.
pub(super) fn refunded_amount(booking: &Booking, refund: u32) -> u64 {
    let refund = usize::try_from(refund).ok().and_then(|refund| booking.extras.refunds.get(refund));
    refund.filter(|refund| !refund.reference.is_empty()).map_or(0, |refund| refund.amount)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(revision: u64, command: &str, kind: ChangeKind) -> Change {
        Change {
            revision,
            index: revision,
            time_ms: 7,
            principal: None,
            command: command.to_owned(),
            key: None,
            encoded: None,
            kind,
        }
    }

    #[test]
    fn what_comes_twice_is_told_once_and_what_one_did_oneself_is_not() {
        let (booking, event) = (BookingId(5), EventId(9));
        let sold = |user| ChangeKind::SeatsSold {
            event,
            booking,
            user,
            seats: vec![1],
            amount: 1,
            intent: String::new(),
        };
        let areas = vec![(0, 1)];
        let state = BookingState::Confirmed;
        let standing = ChangeKind::PlacesChanged { event, booking, areas, state };
        let news = Batch::of(&[
            change(1, "confirm-payment", standing),
            change(2, "confirm-payment", sold(UserId(3))),
            change(3, exchange::COMMAND, sold(UserId(4))),
        ]);
        let told: Vec<_> = news.bookings.into_iter().collect();
        assert_eq!(told, [(booking, Trigger::Sold)]);
        assert!(news.reschedules.is_empty());
    }

    #[test]
    fn of_an_event_that_moved_twice_the_last_date_counts() {
        let event = EventId(9);
        let moved = |revision, from_ms, to_ms| {
            let moved = TermsChange::DateMoved { from_ms, to_ms };
            change(revision, "update-event", ChangeKind::Terms { event, change: moved })
        };
        let state = EventState::Published;
        let other = change(3, "update-event", ChangeKind::EventChanged { event, state });
        let news = Batch::of(&[moved(1, 10_000, 20_000), moved(2, 20_000, 30_000), other.clone()]);
        let last = Reschedule { revision: 2, at_ms: 7, from_ms: 20_000, to_ms: 30_000 };
        assert_eq!(news.reschedules.into_iter().collect::<Vec<_>>(), [(event, last)]);
        assert!(Batch::of(&[other]).is_empty());
    }
}
