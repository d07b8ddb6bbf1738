//! The money that bookings have given to one another. The two sides of a share may lie in different shards, so each
//! shard only lists its own, and `rowctl verify` compares them.

use rowlock_proto::BookingState;
use rowlock_proto::ids::BookingId;
use rowlock_types::EventState;
use rowlock_types::moves::MoveState;

use super::members::{Member, RenewalDate};
use crate::events::event::Event;
use crate::record_key::EventNo;
use crate::seats::booking::Booking;

/// Money that went from one booking to another, as one of the two records it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Share {
    pub from: BookingId,
    pub to: BookingId,
    pub total: u64,
    /// The part of `total` that a provider has charged, and the booking for which it did.
    pub provider: u64,
    pub charged_for: Option<BookingId>,
    /// The receiver still waits for the money, and knows only its total.
    pub is_pending: bool,
    /// The receiver has refunded all of it.
    pub is_refunded: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Shares {
    pub given: Vec<Share>,
    pub received: Vec<Share>,
    /// Listed in the same pass, so that cold events are read only once.
    pub members: Vec<Member>,
    pub renewals: Vec<RenewalDate>,
    pub cancelled_events: Vec<EventNo>,
}

impl Shares {
    fn add_received(&mut self, event: &Event, booking: &Booking, mut share: Share) {
        // This amount, and not the record of the move or order, limits the booking's refunds.
        share.provider = booking.charged_by_provider(event.total_of(booking));
        share.is_refunded = booking.state() == BookingState::Refunded
            && booking.carried_away().all(|it| it.total() == 0);
        self.received.push(share);
    }

    /// P11: the lead of a sold order gives each part its share.
    fn add_order(&mut self, event: &Event, booking: &Booking) {
        let Some(order) = booking.combined() else { return };
        let is_charged = order.payment.as_ref().is_some_and(|it| it.sale.is_none());
        for part in order.parts() {
            let share = Share {
                from: order.lead,
                to: part.booking,
                total: part.amount,
                provider: if is_charged { part.amount } else { 0 },
                charged_for: is_charged.then_some(order.lead),
                is_pending: order.payment.is_none(),
                is_refunded: false,
            };
            if share.to == booking.id {
                self.add_received(event, booking, share);
            } else if !share.is_pending {
                self.given.push(share);
            }
        }
    }

    /// Adds the shares of an event, which must not be cold.
    pub fn add(&mut self, event: &Event) {
        if event.state == EventState::Cancelled {
            self.cancelled_events.push(event.no());
        }

        for booking in event.bookings().iter() {
            self.members.extend(Member::of(event, booking));
            self.renewals.extend(RenewalDate::of(event, booking));
            self.add_order(event, booking);
            for known in booking.moves().iter().filter(|it| it.plan.carried > 0) {
                let mut share = Share {
                    from: known.plan.old,
                    to: known.plan.new,
                    total: known.funds.total(),
                    provider: known.funds.provider,
                    charged_for: booking.links().and_then(|it| it.charged_for),
                    is_pending: known.state == MoveState::Pending,
                    is_refunded: false,
                };
                if share.is_pending {
                    self.received.push(Share { total: known.plan.carried, ..share });
                } else if share.to == booking.id {
                    self.add_received(event, booking, share);
                } else if known.state == MoveState::Done {
                    let first = share.charged_for.unwrap_or(booking.id);
                    share.charged_for = (share.provider > 0).then_some(first);
                    self.given.push(share);
                }
            }
        }
    }
}
