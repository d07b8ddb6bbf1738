//! Desk sales and the rules for buyers. `Order` may gain fields.

mod purchases;

use rowlock_client::buyers::{
    self, BookingAccess, BuyerRules, Correction, Order, Related, Replacement, ReplacementCause,
};
use rowlock_client::exchange::{ExchangeOrder, Exchanged};
use rowlock_client::money::DirectSale;
use rowlock_client::organisations::{Grant, GrantKind};
use rowlock_client::people::{Person, UserKind};

use super::*;

implements! {
    Order: [Data];
    BuyerRules: [Data, Copy, Default];
}

public_fields! {
    Order { booking: Booking, desk: bool }
    BuyerRules { accounts_only: bool, verified_only: bool }
}

implements! {
    Related: [Data];
}

public_fields! {
    Order { related: Option<Box<Related>> }
    Related { details: life::EventDetails, attributes: rowlock_client::attributes::Attributes }
}

functions! { Client:
    async order(it: &Client, id: BookingId) -> Answer<Order>;
    async order_with_event(it: &Client, id: BookingId) -> Answer<Order>;
    async order_by_locator(it: &Client, locator: BookingLocator) -> Answer<Order>;
    async orders(it: &Client, event: EventId, after_seq: u32, limit: u32) -> Answer<Page<Order>>;
    async buyer_rules(it: &Client, event: EventId) -> Result<BuyerRules, Error>;
    async set_buyer_rules(
        it: &Client, event: EventId, rules: BuyerRules, principal: impl Into<Principal> + Send,
        key: RequestKey,
    ) -> Answer<()>;
    async note_account_address(it: &Client, id: BookingId, email: &str, user: UserId) -> Answer<()>;
}

implements! {
    BookingAccess: [Data, Default];
    Correction: [Data, Copy];
    Replacement: [Data, Copy];
    ReplacementCause: [Data, Copy];
    Grant: [Data, Copy];
    GrantKind: [Data, Copy];
    Person: [Data];
    UserKind: [Data];
}

public_fields! {
    Order { access: Box<BookingAccess> }
    BookingAccess {
        link_version: u32, link_key: Option<RequestKey>, replacements: Vec<Replacement>, address_deleted: bool
    }
    Replacement { place: u32, version: u32, cause: ReplacementCause }
    Grant { kind: GrantKind, id: u128, author: UserId }
    Person { entry: UserEntry, kind: UserKind }
}

functions! { Client:
    async correct_buyer(
        it: &Client, id: BookingId, buyer: Buyer, correction: Correction, principal: impl Into<Principal> + Send,
        key: RequestKey,
    ) -> Answer<()>;
    async confirm_unchanged(it: &Client, hold: &Booking, sale: DirectSale, key: RequestKey) -> Answer<Booking>;
    async exchange_if_held(it: &Client, hold: &Booking, order: ExchangeOrder, key: RequestKey) -> Answer<Exchanged>;
    async set_buyer_if_held(it: &Client, hold: &Booking, buyer: Option<Buyer>) -> Answer<Booking>;
    async list_again_for(it: &Client, id: BookingId, former_holders: &[UserId]) -> Result<(), Error>;
    async unpaid_listings(it: &Client, user: UserId) -> Result<Vec<user_lists::Listing>, Error>;
    async person(it: &Client, user: UserId) -> Answer<Person>;
    async add_friend(it: &Client, ticket: TicketId, version: u32, sender: UserId, address: &str) -> Result<UserId, Error>;
    async grants(it: &Client, organisation: OrganisationId) -> Result<Vec<Grant>, Error>;
}

constants! {
    buyers::CORRECT_COMMAND: &str;
}

functions! { BookingAccess:
    fn cause(it: &BookingAccess, place: u32, version: u32) -> ReplacementCause;
}

functions! { Person:
    fn address(it: &Person) -> &str;
}
