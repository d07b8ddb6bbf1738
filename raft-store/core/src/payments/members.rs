//! How far the bookings of a purchase have followed its changes (`sales/purchase_changes.rs`). They may lie in different
//! shards, so each shard only lists its own, and `rowctl verify` compares them. The same goes for the dates of renewals.

use rowlock_proto::ids::{BookingId, EventId, RequestKey};
use rowlock_types::money::Chargeback;
use rowlock_types::money::seasons::SeasonDate;
use rowlock_types::moves::MoveState;

use crate::events::event::Event;
use crate::seats::booking::Booking;
use crate::seats::ownership::Claim;

/// A paid booking of a purchase that has several.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    pub booking: BookingId,
    pub epoch: u32,
    pub has_pending_change: bool,
    /// The lead of its payment, or the booking from which it was moved.
    pub origin: Option<BookingId>,
    /// The other bookings of its payment, if it is the lead.
    pub parts: Vec<BookingId>,
    /// The bookings to which places were moved, each with the epoch that it took along.
    pub moves: Vec<(BookingId, u32)>,
    pub chargebacks: Vec<Chargeback>,
    /// The amount that was charged, and neither paid back, carried on nor charged back.
    pub kept: u64,
    /// The keys of its refunds and exchanges.
    pub change_keys: Vec<RequestKey>,
}

impl Member {
    pub(super) fn of(event: &Event, booking: &Booking) -> Option<Self> {
        if !booking.state().was_sold() {
            return None;
        }

        let order = booking.combined();
        let lead = order.map(|order| order.lead).filter(|&lead| lead != booking.id);
        let origin = lead.or(booking.incoming_move().map(|known| known.plan.old));
        let own_order = order.filter(|order| order.lead == booking.id);
        let parts: Vec<_> =
            own_order.iter().flat_map(|order| order.parts()).map(|part| part.booking).collect();

        let record = event.purchases.get(booking.seq());
        let epoch_at_move_to =
            |new| record.and_then(|record| record.departure_of(new)).map_or(0, |known| known.epoch);
        let moves: Vec<_> = (booking.moves().iter())
            .filter(|known| known.plan.old == booking.id && known.state == MoveState::Done)
            .map(|known| (known.plan.new, epoch_at_move_to(known.plan.new)))
            .collect();

        let refund_keys = booking.refunds().iter().map(|refund| refund.key);
        let exchanges = booking.money.iter().flat_map(|money| &money.exchanges);

        let is_linked = origin.is_some() || !parts.is_empty() || !moves.is_empty();
        is_linked.then(|| Self {
            booking: booking.id,
            epoch: event.purchases.epoch_of(booking.seq()),
            has_pending_change: event.pending_changes.contains_key(&booking.seq()),
            origin,
            parts,
            moves,
            chargebacks: booking.money.iter().flat_map(|it| &it.chargebacks).cloned().collect(),
            kept: booking.net_charged(event.total_of(booking)),
            change_keys: refund_keys.chain(exchanges.map(|exchange| exchange.key)).collect(),
        })
    }
}

/// A date of an unpaid renewal that holds its places.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RenewalDate {
    pub booking: BookingId,
    pub event: EventId,
    pub date: SeasonDate,
    pub expires_ms: u64,
}

impl RenewalDate {
    pub(super) fn of(event: &Event, booking: &Booking) -> Option<Self> {
        let date = booking.season().filter(|date| date.renewal)?;
        (Claim::of(booking.state()) == Claim::Held).then(|| Self {
            booking: booking.id,
            event: event.id,
            date: date.clone(),
            expires_ms: booking.expires_ms,
        })
    }
}
