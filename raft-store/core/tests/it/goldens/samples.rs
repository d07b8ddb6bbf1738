//! Sample values for the goldens of every command and every kind of change. The node's tests include this module too.
//!
//! A sample gives each of its fields a number, as in `event: f.at(1)`, and [`Fill`] turns the number into a value of
//! the field's type. Numbers are below 64 and differ within a sample, so two swapped fields change the bytes. They are
//! part of the golden: a field keeps its number when it is renamed or moved.

use rowlock_proto::BookingState;
use rowlock_proto::ids::{
    BookingId, EventId, OrganisationId, RequestKey, SeatMapHash, UserId, VenueId,
};
use rowlock_types::Tender;
use rowlock_types::organisations::MemberRole;
use rowlock_types::terms::{FeeKind, Limits, RefundPolicy};
use rowlock_types::waiting_room::{Admission, QueueRules};
use rowlock_types::waitlist::{WaitlistRules, Wish};

/// Samples with their names. A name is part of the golden file, so it stays when Rust names change.
pub(crate) type Named<T> = Vec<(String, T)>;

/// Lists a sample of each variant of an enum, and does not compile if a variant is missing.
///
/// A row is `"name" => Variant { fields }`, where the name is optional. With `for item in samples` behind it, the row
/// gives one sample for each item.
macro_rules! variants {
    ($enum:ident: $(
        $($name:literal =>)? $variant:ident $({ $($named:tt)* })? $(( $($unnamed:tt)* ))?
        $(for $item:ident in $items:expr)?,
    )*) => {{
        let _exhaustive = |value: &$enum| match value { $($enum::$variant { .. } => (),)* };
        let rows = [$(variants!(
            @row concat!($($name)?), $enum::$variant $({ $($named)* })? $(( $($unnamed)* ))?
            $(, $item in $items)?
        ),)*];
        rows.into_iter().flatten().collect::<Vec<(String, $enum)>>()
    }};
    (@row $name:expr, $sample:expr) => { vec![($name.to_owned(), $sample)] };
    (@row $name:expr, $sample:expr, $item:ident in $items:expr) => {
        $items
            .into_iter()
            .map(|(inner, $item)| (format!("{} {inner}", $name).trim().to_owned(), $sample))
            .collect::<Vec<_>>()
    };
}
pub(crate) use variants;

/// The values that the fields of a sample get.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fill {
    /// Every field has a value of its own that uses the full width of its type. Flags are true.
    Distinct,
    /// Options are set and lists have items, but all values are zero, empty or false. Protobuf omits most such values.
    Zero,
    /// Like `Zero`, but options are unset and lists are empty.
    Unset,
}

impl Fill {
    /// Returns the samples in every fill, except for those that an earlier fill gave too.
    pub(crate) fn all<T: PartialEq>(samples: fn(Self) -> Named<T>) -> Named<T> {
        let mut all: Named<T> = Vec::new();
        for (fill, suffix) in
            [(Self::Distinct, ""), (Self::Zero, ", zero"), (Self::Unset, ", unset")]
        {
            for (name, sample) in samples(fill) {
                if all.iter().all(|(_, earlier)| *earlier != sample) {
                    all.push((format!("{name}{suffix}"), sample));
                }
            }
        }
        all
    }

    /// Returns the value of the field with this number.
    pub(crate) fn at<T: Value>(self, number: u8) -> T {
        T::of(self, number)
    }

    pub(crate) fn some<T>(self, value: T) -> Option<T> {
        (self != Self::Unset).then_some(value)
    }

    pub(crate) fn list<T>(self, items: impl IntoIterator<Item = T>) -> Vec<T> {
        self.some(items).into_iter().flatten().collect()
    }
}

pub(crate) trait Value {
    fn of(fill: Fill, number: u8) -> Self;
}

/// The field's number, then `e1 e2 e3 …`: the order of the bytes shows in the golden file.
impl<const N: usize> Value for [u8; N] {
    fn of(fill: Fill, number: u8) -> Self {
        let byte = |at: usize| if at == 0 { number } else { 0xe0 + u8::try_from(at).unwrap() };
        if fill == Fill::Distinct { std::array::from_fn(byte) } else { [0; N] }
    }
}

macro_rules! values {
    ($($type:ty: $from:expr,)*) => {$(
        impl Value for $type {
            fn of(fill: Fill, number: u8) -> Self {
                $from(fill.at(number))
            }
        }
    )*};
}

values! {
    u16: u16::from_be_bytes,
    u32: u32::from_be_bytes,
    u64: u64::from_be_bytes,
    i64: i64::from_be_bytes,
    u128: u128::from_be_bytes,
    BookingId: BookingId,
    EventId: EventId,
    OrganisationId: OrganisationId,
    RequestKey: RequestKey,
    SeatMapHash: SeatMapHash,
    UserId: UserId,
    VenueId: VenueId,
}

/// The first item of a list is 255, which has other bytes as a varint.
impl Value for u8 {
    fn of(fill: Fill, number: u8) -> Self {
        let [byte] = fill.at(if number < 64 { number } else { 255 });
        byte
    }
}

impl Value for bool {
    fn of(fill: Fill, _: u8) -> Self {
        fill == Fill::Distinct
    }
}

impl Value for String {
    fn of(fill: Fill, number: u8) -> Self {
        if fill == Fill::Distinct { format!("É{number}.") } else { Self::new() }
    }
}

impl<T: Value> Value for Option<T> {
    fn of(fill: Fill, number: u8) -> Self {
        fill.some(fill.at(number))
    }
}

/// In descending order, so that a codec that sorts is caught.
impl<T: Value> Value for Vec<T> {
    fn of(fill: Fill, number: u8) -> Self {
        fill.list([fill.at(number + 64), fill.at(number)])
    }
}

/// The second half is negative if it has a sign.
impl<A: Value, B: Value> Value for (A, B) {
    fn of(fill: Fill, number: u8) -> Self {
        (fill.at(number), fill.at(number + 128))
    }
}

pub(crate) fn named<T, const N: usize>(samples: [(&str, T); N]) -> Named<T> {
    samples.into_iter().map(|(name, sample)| (name.to_owned(), sample)).collect()
}

// The rest are the types that both commands and changes contain.

pub(crate) fn booking_states() -> Named<BookingState> {
    variants! { BookingState:
        "held" => Held, "paying" => Paying, "confirmed" => Confirmed, "released" => Released,
        "expired" => Expired, "refund-due" => RefundDue, "refunded" => Refunded,
        "capturing" => Capturing,
    }
}

pub(crate) fn tenders() -> Named<Tender> {
    variants! { Tender:
        "free" => Free, "complimentary" => Complimentary, "cash" => Cash, "card" => Card,
        "invoice" => Invoice,
    }
}

pub(crate) fn roles() -> Named<MemberRole> {
    variants! { MemberRole:
        "owner" => Owner, "manager" => Manager, "seller" => Seller, "door" => Door,
    }
}

pub(crate) fn admission(f: Fill) -> Admission {
    Admission {
        rate_per_minute: f.at(20),
        shopping_max: f.at(21),
        pass_ms: f.at(22),
        paused: f.at(23),
    }
}

pub(crate) fn queue_rules(f: Fill) -> Box<QueueRules> {
    Box::new(QueueRules {
        draw_opens_ms: f.at(10),
        opens_ms: f.at(11),
        reveal_by_ms: f.at(12),
        commitment: f.at(13),
        public_source: f.at(14),
        token_ms: f.at(15),
        admission: admission(f),
    })
}

pub(crate) fn waitlist_rules(f: Fill) -> WaitlistRules {
    WaitlistRules { offer_ms: f.at(10), closed: f.at(11) }
}

/// Two flags can be told apart only if they differ.
pub(crate) fn wishes(f: Fill) -> Named<Wish> {
    let wish = |adjacent, accessible| Wish {
        quantity: f.at(10),
        categories: f.at(11),
        adjacent,
        accessible,
    };
    named([("adjacent", wish(f.at(12), false)), ("accessible", wish(false, f.at(13)))])
}

pub(crate) fn limits(f: Fill) -> Limits {
    Limits {
        places_per_order_max: f.at(10),
        held_places_max: f.at(11),
        lapsed_holds_max: f.at(12),
        no_single_seats: f.at(13),
    }
}

pub(crate) fn fee_kinds(f: Fill) -> Named<FeeKind> {
    variants! { FeeKind:
        "per-place" => PerPlace(f.at(20)),
        "per-booking" => PerBooking(f.at(21)),
        "share" => Share(f.at(22)),
        "rounded-share" => RoundedShare(f.at(23)),
    }
}

pub(crate) fn refund_policies(f: Fill) -> Named<Option<RefundPolicy>> {
    let policy = |(name, fee)| (name, Some(RefundPolicy { notice_ms: f.at(10), fee }));
    fee_kinds(f).into_iter().map(policy).chain(named([("none", None)])).collect()
}
