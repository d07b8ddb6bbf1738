//! Ticket types, and how many tickets of them an event may sell.

use bincode::{Decode, Encode};
use rowlock_types::terms::{Capacity, Day, TicketType, TypePrice};

#[derive(Encode, Decode)]
pub(super) struct TicketTypeV1 {
    name: String,
    condition: String,
    price: TypePriceV1,
    per_booking_max: u32,
    companion: bool,
}

/// The order of the variants is the format.
#[derive(Encode, Decode)]
enum TypePriceV1 {
    Fixed(Vec<u64>),
    Share(u32),
}

/// Name, places, ticket types (by name in commands, by number in records), and the day on which they let in.
pub(super) type CapacityV1<Type> = (String, u32, Vec<Type>, Option<(u64, u64)>);

pub(super) fn capacity_v1<Type>(capacity: Capacity<Type>) -> CapacityV1<Type> {
    let Capacity { name, places, types, day } = capacity;
    (name, places, types, day.map(|day| (day.from_ms, day.until_ms)))
}

pub(super) fn capacity<Type>((name, places, types, day): CapacityV1<Type>) -> Capacity<Type> {
    let day = day.map(|(from_ms, until_ms)| Day { from_ms, until_ms });
    Capacity { name, places, types, day }
}

impl From<&TicketType> for TicketTypeV1 {
    fn from(of: &TicketType) -> Self {
        let TicketType { name, condition, price, per_booking_max, companion } = of.clone();
        let price = match price {
            TypePrice::Fixed(prices) => TypePriceV1::Fixed(prices),
            TypePrice::Share(hundredths) => TypePriceV1::Share(hundredths),
        };
        Self { name, condition, price, per_booking_max, companion }
    }
}

impl From<TicketTypeV1> for TicketType {
    fn from(stored: TicketTypeV1) -> Self {
        let TicketTypeV1 { name, condition, price, per_booking_max, companion } = stored;
        let price = match price {
            TypePriceV1::Fixed(prices) => TypePrice::Fixed(prices),
            TypePriceV1::Share(hundredths) => TypePrice::Share(hundredths),
        };
        Self { name, condition, price, per_booking_max, companion }
    }
}
