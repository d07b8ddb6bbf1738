//! Writes a change in its protobuf encoding, for audit chains and watchers.
//!
//! Every replica encodes every change, so the kinds that holds and sales make are written straight from the borrowed
//! change. The other kinds are converted to their generated messages first.
//!
//! The bytes must equal those of the generated message: otherwise, replicas of two releases would compute different
//! audit chains. So fields are written in the order of their numbers, and empty ones are left out. A property test
//! compares the two encodings, and golden files pin both.

use rowlock_proto::wire::IntoWire;
use rowlock_proto::{BookingState, v1};
use rowlock_types::{Change, ChangeKind, SeatsReturned};

/// Protobuf's wire types.
const VARINT: u64 = 0;
const LENGTH_DELIMITED: u64 = 2;

/// Appends a change to `out` as an item of `WatchBatch.changes`. Returns the length of the change's own message, which
/// ends `out`, and which audit chains hash.
pub fn change_bytes(change: &Change, out: &mut Vec<u8>) -> usize {
    let Change { revision, index, time_ms, principal, command, key, kind } = change;
    Writer(out).delimited(1, |out| {
        out.number(1, *revision);
        out.number(2, *index);
        out.number(3, *time_ms);
        out.id(4, principal.0);
        out.text(5, command.name());
        out.id(6, key.0);
        write_kind(kind, out);
    })
}

fn write_kind(kind: &ChangeKind, out: &mut Writer<'_>) {
    match kind {
        ChangeKind::SeatsHeld { event, booking, user, seats, expires_ms } => {
            out.message(11, |out| {
                out.id(1, event.0);
                out.id(2, booking.0);
                out.id(3, user.0);
                out.numbers(4, seats);
                out.number(5, *expires_ms);
            });
        }
        ChangeKind::SeatsReturned(returned) => out.message(12, |out| write_returned(returned, out)),
        ChangeKind::PaymentStarted { booking, attempt, amount } => out.message(13, |out| {
            out.id(1, booking.0);
            out.number(2, *attempt);
            out.number(3, *amount);
        }),
        ChangeKind::SeatsSold { event, booking, user, seats, amount, intent } => {
            out.message(15, |out| {
                out.id(1, event.0);
                out.id(2, booking.0);
                out.id(3, user.0);
                out.numbers(4, seats);
                out.number(5, *amount);
                out.text(6, intent);
            });
        }
        ChangeKind::IntentAttached { booking, attempt, intent } => out.message(20, |out| {
            out.id(1, booking.0);
            out.number(2, *attempt);
            out.text(3, intent);
        }),
        ChangeKind::HoldsExpired { holds } => out.message(21, |out| {
            for hold in holds {
                out.message(1, |out| write_returned(hold, out));
            }
        }),
        ChangeKind::PlacesChanged { event, booking, areas, state } => out.message(22, |out| {
            out.id(1, event.0);
            out.id(2, booking.0);
            for &(area, count) in areas {
                out.message(3, |out| {
                    out.number(1, area);
                    out.number(2, count);
                });
            }
            out.state(4, *state);
        }),
        other => IntoWire::<v1::change::Kind>::into_wire(other.clone()).encode(&mut *out.0),
    }
}

fn write_returned(returned: &SeatsReturned, out: &mut Writer<'_>) {
    let SeatsReturned { event, booking, seats, state } = returned;
    out.id(1, event.0);
    out.id(2, booking.0);
    out.numbers(3, seats);
    out.state(4, *state);
}

/// Appends protobuf fields, given their numbers.
pub(crate) struct Writer<'a>(pub(crate) &'a mut Vec<u8>);

impl Writer<'_> {
    #[inline]
    fn varint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.0.push(value.to_le_bytes()[0] | 0x80);
            value >>= 7;
        }
        self.0.push(value.to_le_bytes()[0]);
    }

    #[inline]
    pub(crate) fn number(&mut self, field: u64, value: impl Into<u64>) {
        let value = value.into();
        if value != 0 {
            self.varint((field << 3) | VARINT);
            self.varint(value);
        }
    }

    /// Writes an `optional` field, in which 0 differs from no value.
    #[inline]
    pub(crate) fn optional(&mut self, field: u64, value: Option<u32>) {
        if let Some(value) = value {
            self.varint((field << 3) | VARINT);
            self.varint(value.into());
        }
    }

    pub(crate) fn state(&mut self, field: u64, state: BookingState) {
        self.number(field, IntoWire::<i32>::into_wire(state).unsigned_abs());
    }

    #[inline]
    fn bytes(&mut self, field: u64, bytes: &[u8]) {
        if !bytes.is_empty() {
            self.varint((field << 3) | LENGTH_DELIMITED);
            self.varint(bytes.len() as u64);
            self.0.extend_from_slice(bytes);
        }
    }

    #[inline]
    pub(crate) fn id(&mut self, field: u64, id: u128) {
        self.bytes(field, &id.to_be_bytes());
    }

    pub(crate) fn text(&mut self, field: u64, text: &str) {
        self.bytes(field, text.as_bytes());
    }

    /// Writes a packed repeated field.
    pub(crate) fn numbers<T: Copy + Into<u64>>(&mut self, field: u64, values: &[T]) {
        if !values.is_empty() {
            self.delimited(field, |out| values.iter().for_each(|&value| out.varint(value.into())));
        }
    }

    pub(crate) fn message(&mut self, field: u64, body: impl FnOnce(&mut Self)) {
        self.delimited(field, body);
    }

    /// Writes a field whose length is known only after its `body` was written. Returns that length.
    fn delimited(&mut self, field: u64, body: impl FnOnce(&mut Self)) -> usize {
        self.varint((field << 3) | LENGTH_DELIMITED);
        // Most lengths fit into this one byte. For a longer one, the body is moved.
        self.0.push(0);
        let start = self.0.len();
        body(self);
        let length = self.0.len() - start;
        let (mut at, mut rest) = (start - 1, length);
        while rest >= 0x80 {
            self.0.insert(at, rest.to_le_bytes()[0] | 0x80);
            (at, rest) = (at + 1, rest >> 7);
        }
        self.0[at] = rest.to_le_bytes()[0];
        length
    }
}
