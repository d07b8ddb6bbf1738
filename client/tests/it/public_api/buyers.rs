//! Desk sales and the rules for buyers. `Order` may gain fields.

use rowlock_client::buyers::{BuyerRules, Order};

use super::*;

implements! {
    Order: [Data];
    BuyerRules: [Data, Copy, Default];
}

public_fields! {
    Order { booking: Booking, desk: bool }
    BuyerRules { accounts_only: bool, verified_only: bool }
}

functions! { Client:
    async order(it: &Client, id: BookingId) -> Answer<Order>;
    async order_by_locator(it: &Client, locator: BookingLocator) -> Answer<Order>;
    async orders(it: &Client, event: EventId, after_seq: u32, limit: u32) -> Answer<Page<Order>>;
    async buyer_rules(it: &Client, event: EventId) -> Result<BuyerRules, Error>;
    async set_buyer_rules(
        it: &Client, event: EventId, rules: BuyerRules, principal: impl Into<Principal> + Send,
        key: RequestKey,
    ) -> Answer<()>;
    async note_account_address(it: &Client, id: BookingId, email: &str, user: UserId) -> Answer<()>;
}
