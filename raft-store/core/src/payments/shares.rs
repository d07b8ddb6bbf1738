//! The money that bookings have given to one another. The two sides of a share may lie in different shards, so each
//! shard only lists its own, and `rowctl verify` compares them.

use rowlock_proto::BookingState;
use rowlock_proto::ids::BookingId;
use rowlock_types::moves::MoveState;

use crate::events::event::Event;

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
}

impl Shares {
    /// Adds the shares of an event, which must not be cold.
    pub fn add(&mut self, event: &Event) {
        for booking in event.bookings().iter() {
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
                    // This amount, and not the move's record, limits the booking's refunds.
                    share.provider = booking.charged_by_provider(event.total_of(booking));
                    share.is_refunded = booking.state() == BookingState::Refunded
                        && booking.carried_away().all(|it| it.total() == 0);
                    self.received.push(share);
                } else if known.state == MoveState::Done {
                    let first = share.charged_for.unwrap_or(booking.id);
                    share.charged_for = (share.provider > 0).then_some(first);
                    self.given.push(share);
                }
            }
        }
    }
}
