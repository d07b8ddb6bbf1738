//! Refunds of an amount, price rules, and the details of a booking's money. These types may gain fields.

use rowlock_client::buyers::Order;
use rowlock_client::combined;
use rowlock_client::restores::{LostSale, LostSaleState};
use rowlock_client::seasons;
use rowlock_client::{ledger, refunds};

use super::*;

implements! {
    ledger::Ledger: [Data, Default];
    ledger::FormerPlace: [Data];
    ledger::Payout: [Data, Copy];
    ledger::Share: [Data];
    refunds::BookingRefund: [Data, Default];
    returns::ReturnQuote: [Data, Copy];
    exchange::ChangeQuote: [Data, Copy];
    terms::PriceRules: [Data, Default];
}

public_fields! {
    ledger::Ledger {
        cash_rounding: i64, reduction: u64, amount_refunds: Vec<u32>, payouts: Vec<ledger::Payout>,
        tax_overlap: u64, shares: Vec<ledger::Share>,
    }
    ledger::Ledger { former_places: Vec<ledger::FormerPlace> }
    ledger::FormerPlace {
        number: u32, is_seat: bool, index: u32, category: u32, ticket_type: String, price: u64, value: u64,
    }
    ledger::Payout { refund: u32, tender: money::Tender, amount: u64 }
    ledger::Share { category: u32, ticket_type: String, kept: u64, returned: u64 }
    ledger::Share { returned_places: u32 }
    refunds::BookingRefund {
        places: Vec<u32>, seats: Vec<u32>, reason: String, block: bool, include_used: bool, amount: u64,
        paid: Option<(money::Tender, String)>,
    }
    returns::ReturnQuote { amount: u64, fee: u64 }
    returns::ReturnQuote { reduction: u64 }
    exchange::ChangeQuote { to_pay: u64, by_provider: u64, at_desk: u64, fee: u64, cash_step: u64 }
    terms::PriceRules { additional_taxes: Vec<u32>, waived_fees: Vec<u32> }
}

functions! { ledger::Ledger:
    fn payout(it: &ledger::Ledger, refund: u32) -> Option<ledger::Payout>;
}

functions! { Client:
    async booking_with_ledger(it: &Client, id: BookingId) -> Answer<(Booking, ledger::Ledger)>;
    async bookings_with_ledgers(
        it: &Client, event: EventId, after_seq: u32, limit: u32,
    ) -> Answer<Page<(Booking, ledger::Ledger)>>;
    async refund_booking(
        it: &Client, id: BookingId, order: refunds::BookingRefund, principal: Principal, key: RequestKey,
    ) -> Answer<RefundDecided>;
    async quote_return(it: &Client, id: BookingId, places: &[u32]) -> Answer<returns::ReturnQuote>;
    async quote_change(
        it: &Client, id: BookingId, order: exchange::ExchangeOrder, by_customer: bool,
    ) -> Answer<exchange::ChangeQuote>;
    async settle_at_desk(
        it: &Client, id: BookingId, refund: u32, paid: (money::Tender, String), principal: Principal,
        key: RequestKey,
    ) -> Answer<Booking>;
    async set_additional_taxes(
        it: &Client, event: EventId, taxes: Vec<terms::Tax>, additional: Vec<u32>, principal: UserId,
        key: RequestKey,
    ) -> Answer<()>;
    async set_waivable_fees(
        it: &Client, event: EventId, fees: Vec<terms::Fee>, waived: Vec<u32>, principal: UserId,
        key: RequestKey,
    ) -> Answer<()>;
    async waive_fees(it: &Client, id: BookingId, seller: UserId, key: RequestKey) -> Answer<Booking>;
    async terms_with_price_rules(
        it: &Client, event: EventId, after_code: u32, limit: u32,
    ) -> Answer<(terms::EventTerms, terms::PriceRules)>;
    async terms_summary(it: &Client, event: EventId) -> Answer<terms::EventTerms>;
    async terms_summary_with_price_rules(
        it: &Client, event: EventId,
    ) -> Answer<(terms::EventTerms, terms::PriceRules)>;
}

public_fields! {
    LostSale {
        number: u32, state: LostSaleState, payment: String, booking: BookingId, amount: u64, currency: String,
        changed_ms: u64, note: String
    }
}

functions! { Client:
    async lost_sales(it: &Client, from: u32) -> Result<Vec<LostSale>, Error>;
    async put_lost_sale(it: &Client, old: Option<&LostSale>, new: &LostSale) -> Result<bool, Error>;
}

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

implements! {
    seasons::SeasonDate: [Data, Default];
    seasons::SeasonHold: [Data];
    seasons::SeasonOptions: [Data, Default];
    seasons::TypedPrice: [Data, Default];
    seasons::SeasonAmendment: [Data, Default];
}

constants! {
    seasons::AMEND_COMMAND: &str;
    seasons::HOLD_COMMAND: &str;
    seasons::HOLD_WITH_COMMAND: &str;
    seasons::RENEWAL_MS_MAX: u64;
}

public_fields! {
    ledger::Ledger { season: Option<Box<seasons::SeasonDate>> }
    seasons::SeasonDate {
        season: String, lead: Option<BookingId>, parts: Vec<BookingId>, renewal: bool, seats: Vec<u32>, standing: Vec<u32>,
        cards: Vec<[u8; 16]>,
    }
    seasons::TypedPrice { ticket_type: String, price: u64 }
    seasons::SeasonOptions { types: Vec<seasons::TypedPrice>, shared_channels: Vec<String> }
    seasons::SeasonAmendment {
        seen_seats: Vec<u32>, seen_standing: Vec<u32>, seats: Vec<u32>, standing: Vec<u32>, held_seats: Vec<u32>,
        prices: Vec<u64>, until_ms: u64, cards: Vec<[u8; 16]>, types: Vec<seasons::TypedPrice>,
    }
    seasons::SeasonHold {
        user: UserId, desk: bool, channel: String, prices: Vec<u64>, until_ms: u64, buyer: Option<Buyer>, date: seasons::SeasonDate,
    }
}

functions! { seasons::TypedPrice:
    fn new(ticket_type: String, price: u64) -> seasons::TypedPrice;
}

functions! { seasons::SeasonDate:
    fn place_count(it: &seasons::SeasonDate) -> usize;
}

functions! { seasons::SeasonHold:
    fn new(user: UserId, channel: String, prices: Vec<u64>, date: seasons::SeasonDate) -> seasons::SeasonHold;
}

functions! { Client:
    async hold_for_season_with(
        it: &Client, event: EventId, hold: seasons::SeasonHold, options: seasons::SeasonOptions, by: Principal, key: RequestKey
    ) -> Answer<Order>;
    async set_season_types(it: &Client, id: BookingId, types: Vec<seasons::TypedPrice>, by: Principal, key: RequestKey) -> Answer<Order>;
    async hold_for_season(it: &Client, event: EventId, hold: seasons::SeasonHold, by: Principal, key: RequestKey) -> Answer<Order>;
    async link_season(
        it: &Client, lead: BookingId, parts: Vec<BookingId>, cards: Vec<[u8; 16]>, by: Principal, key: RequestKey
    ) -> Answer<Order>;
    async amend_season_hold(
        it: &Client, id: BookingId, amendment: seasons::SeasonAmendment, by: Principal, key: RequestKey
    ) -> Answer<Order>;
    async channel_seats(it: &Client, event: EventId, channel: &str) -> Answer<Seats>;
}
