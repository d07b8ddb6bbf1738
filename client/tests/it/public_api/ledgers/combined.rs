//! Orders for several dates. These types may gain fields.

use rowlock_client::buyers::Order;
use rowlock_client::{combined, ledger};

use super::*;

implements! {
    combined::CombinedOrder: [Data];
    combined::JoinError: [Data];
    combined::OrderPayment: [Data, Default];
    combined::OrderShare: [Data, Copy];
}

constants! {
    combined::BOOKINGS_MAX: usize;
    combined::JOIN_COMMAND: &str;
}

public_fields! {
    ledger::Ledger { combined: Option<Box<combined::CombinedOrder>> }
    combined::CombinedOrder {
        lead: BookingId, attempt: u32, shares: Vec<combined::OrderShare>, prepared: bool,
        payment: Option<combined::OrderPayment>,
    }
    combined::JoinError { booking: BookingId, error: Error }
    combined::OrderPayment { intent: String, sale: Option<money::DirectSale>, clerk: Option<UserId> }
    combined::OrderShare { booking: BookingId, amount: u64 }
}

functions! { combined::OrderShare:
    fn new(booking: BookingId, amount: u64) -> combined::OrderShare;
    fn sum(shares: &[combined::OrderShare]) -> u64;
}

functions! { combined::CombinedOrder:
    fn parts(it: &combined::CombinedOrder) -> impl Iterator<Item = combined::OrderShare>;
    fn has_bookings(it: &combined::CombinedOrder, shares: &[combined::OrderShare]) -> bool;
}

functions! { Order:
    fn as_lead(it: &Order) -> Option<&combined::CombinedOrder>;
    fn as_part(it: &Order) -> Option<&combined::CombinedOrder>;
    fn as_open_part(it: &Order) -> Option<&combined::CombinedOrder>;
    fn amount_due(it: &Order) -> u64;
}

functions! { Client:
    async begin_order(it: &Client, lead: BookingId, shares: &[combined::OrderShare], by: Principal, key: RequestKey) -> Answer<Order>;
    async join_order(
        it: &Client, part: BookingId, lead: BookingId, attempt: u32, amount: u64, by: Principal, key: RequestKey
    ) -> Answer<Order>;
    async prepare_order(it: &Client, lead: BookingId, attempt: u32, by: Principal, key: RequestKey) -> Answer<Order>;
    async sell_order(
        it: &Client, lead: BookingId, attempt: u32, sale: money::DirectSale, by: Principal, key: RequestKey
    ) -> Answer<Order>;
    async settle_part(
        it: &Client, part: BookingId, lead: BookingId, attempt: u32, payment: Option<combined::OrderPayment>, by: Principal,
        key: RequestKey
    ) -> Answer<Order>;
    async refund_part(it: &Client, lead: BookingId, part: BookingId, by: Principal, key: RequestKey) -> Answer<Order>;
    async join_parts(it: &Client, order: &combined::CombinedOrder) -> Result<Vec<Order>, combined::JoinError>;
    async abort_order(it: &Client, order: &combined::CombinedOrder) -> Result<(), Error>;
    async settle_parts(it: &Client, order: &combined::CombinedOrder) -> Result<bool, Error>;
}
