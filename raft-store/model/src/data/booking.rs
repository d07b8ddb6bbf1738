//! A booking, with its payments, refunds and tickets.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Amount, BookingNo, BookingTerms, ChargebackShift, Move, Order, Party, Purchase, SeasonDate,
    TaxLine,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BookingState {
    Held,
    Paying,
    Confirmed,
    Released,
    Expired,
    RefundDue,
    Refunded,
    Capturing,
}

/// A refund: request key, amount, and the provider's reference (empty until it is paid).
pub type Refund = (u64, u64, String);

/// A ticket: holder, version, and the door, time and request key of its scan.
pub type Ticket = (Option<u64>, u32, Option<(String, u64, u64)>);

/// A hold, and its payment, tickets and refunds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Booking {
    pub user: u64,
    pub key: u64,
    pub state: BookingState,
    pub seats: Vec<u32>,
    pub prices: Vec<u64>,
    pub created_ms: u64,
    pub expires_ms: u64,
    pub payment_until_ms: u64,
    pub attempt: u32,
    pub intent: String,
    pub confirmed_ms: u64,
    pub decline_reason: String,
    /// General admission places, as granted: area, count and unit price.
    pub areas: Vec<(u16, u32, u64)>,
    /// Numbers of the places that were released, refunded or exchanged. Seats are numbered before area places.
    pub removed: BTreeSet<u32>,
    /// Deadline before the hold was extended; 0 if it was not extended.
    pub extended_from_ms: u64,
    pub refunds: Vec<Refund>,
    pub tickets: BTreeMap<u32, Ticket>,
    pub check_ins: CheckIns,
    pub ledger: Ledger,
    pub terms: BookingTerms,
    pub exchanges: Exchanges,
    /// The booking ended unpaid and was garbage collected. It reads as if it had never existed.
    pub collected: bool,
    pub cart: Cart,
    pub past_requests: PastRequests,
    /// The buyer's email address.
    pub address: Option<String>,
    /// The address that was deleted, until another is set or the event is archived.
    pub deleted_address: Option<String>,
    /// Number of times that the booking's secret links were ended.
    pub link_version: u32,
    pub purchase: Purchase,
}

/// A booking in a response: event number, booking number (from 1), and the booking.
pub type BookingSnapshot = (usize, u32, Booking);

/// A seat, or one place in a general admission area.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    Seat(u32),
    Area(u16),
}

/// Keys of the requests that were applied to a booking, to recognise retries.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct PastRequests {
    /// Request key of each payment attempt.
    pub payment_keys: Vec<u64>,
    /// Request key of the extension; 0 if there is none.
    pub extension_key: u64,
    /// Key and contents of each request that removed places.
    pub removals: Vec<(u64, Removal)>,
}

/// A request that removes places from a booking, or refunds an amount.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Removal {
    Release { places: Vec<u32> },
    Refund { places: Vec<u32>, reason: &'static str, block: bool },
    Amount(u64),
    LostRefund { places: Vec<u32>, amount: u64 },
}

/// The exchanges of a booking.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Exchanges {
    pub added: Vec<(Place, u64)>,
    /// Request key, contents and refund number of each exchange.
    pub history: Vec<(u64, Exchange, Option<u32>)>,
    /// Place numbers in display order. Only set in bookings that are normalised for comparison.
    pub display_order: Vec<u32>,
}

/// An exchange: the places to give up, the places to take, and any payment at the desk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exchange {
    pub give: Vec<u32>,
    pub give_seats: Vec<u32>,
    pub cart: Cart,
    pub paid: Option<(Tender, u64, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cart {
    /// True if the request is sent as `HoldSeats`, which can only name seats.
    pub seats_only: bool,
    pub seats: Vec<u32>,
    pub party: Option<Party>,
    /// Area and count.
    pub areas: Vec<(u16, u32)>,
    /// Ticket type of each place, or an empty list for the default type.
    pub ticket_types: Vec<String>,
    /// Empty if the request has no access code.
    pub access_code: String,
    /// True if a seller holds the places for a customer at the desk.
    pub desk: bool,
    /// The season and its lead, if the request is for a date of a season ticket.
    pub season: Option<Box<(String, Option<BookingNo>)>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tender {
    Free,
    Complimentary,
    Cash,
    Card,
    Invoice,
}

/// Every payment, refund and chargeback of a booking.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Ledger {
    /// Amount of the last payment attempt, and the total that the provider has charged.
    pub requested: u64,
    pub provider: u64,
    /// Request key, if the booking was confirmed without a payment provider.
    pub direct: Option<u64>,
    /// Payments at the desk: tender, amount and reference.
    pub desk: Vec<(Tender, u64, String)>,
    /// Numbers of the refunds that are paid at the desk.
    pub desk_refunds: BTreeSet<u32>,
    /// Chargebacks: the bank's reference, the amount, whether it voids the tickets, and whether it was reversed.
    pub chargebacks: Vec<(String, u64, bool, bool)>,
    /// The time of each chargeback, and of each of the booking's refunds.
    pub chargeback_times: Vec<u64>,
    pub refund_times: Vec<u64>,
    /// Part of the chargebacks that was deducted from refunds.
    pub chargeback_offset: u64,
    /// Parts of chargebacks that were given to other bookings, and taken from them.
    pub shifts_out: Vec<ChargebackShift>,
    pub shifts_in: Vec<ChargebackShift>,
    /// The name of the attempt that the provider is paying, by the refund's number.
    pub pending_refunds: BTreeMap<u32, String>,
    /// Number of the refund and name of each attempt that has failed.
    pub failed_refunds: Vec<(u32, String)>,
    /// Fees that the organiser kept for returned places.
    pub return_fees: u64,
    /// Sum that refunds of an amount took off the price.
    pub reduction: u64,
    /// Taxes in each refund, by its number.
    pub refund_taxes: BTreeMap<u32, Vec<TaxLine>>,
    /// Number and tender of each refund that the desk has paid with a tender of its choice.
    pub payouts: Vec<(u32, Tender)>,
    /// The move onto this booking, and those away from it.
    pub move_in: Option<Move>,
    pub moves_out: Vec<Move>,
    /// The booking whose charge this one shares.
    pub charged_for: Option<BookingNo>,
    /// The clerk who held the booking, if it was given to a customer since.
    pub held_by: Option<u64>,
    /// The order in which the booking is being paid, or was paid.
    pub order: Option<Order>,
    /// Present if the booking is a date of a season ticket.
    pub season: Option<SeasonDate>,
}

#[derive(Clone, Debug)]
pub enum PaymentRequest {
    ConfirmDirect {
        event_no: usize,
        number: u32,
        user: u64,
        key: u64,
        tender: Tender,
        amount: u64,
        name: String,
    },
    Commit {
        event_no: usize,
        number: u32,
        user: u64,
        attempt: u32,
        intent: String,
    },
    Chargeback {
        event_no: usize,
        number: u32,
        user: u64,
        name: String,
        amount: u64,
        void: bool,
    },
    ReverseChargeback {
        event_no: usize,
        number: u32,
        user: u64,
        key: u64,
        name: String,
    },
    Exchange {
        event_no: usize,
        number: u32,
        user: u64,
        key: u64,
        exchange: Box<Exchange>,
    },
    Return {
        event_no: usize,
        number: u32,
        user: u64,
        key: u64,
        places: Vec<u32>,
    },
    RefundAmount {
        event_no: usize,
        number: u32,
        user: u64,
        key: u64,
        amount: u64,
    },
}

/// The deadline for returns, in milliseconds before the event, and the return fee.
pub type RefundPolicy = (u64, Amount);

/// Check-in history of a booking's tickets, by place.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct CheckIns {
    /// Key of the request that voided the ticket.
    pub voids: BTreeMap<u32, u64>,
    /// Key of the last offline scan that was accepted.
    pub merged: BTreeMap<u32, u64>,
    /// Keys of each undone scan and of the request that undid it.
    pub undone: BTreeMap<u32, Vec<(u64, u64)>>,
    /// Door and time of every admission that ended without being undone, in the order in which they became known.
    pub visits: BTreeMap<u32, Vec<(String, u64)>>,
}

/// Request key, booking number, place, ticket version, door, and the time on the scanner's clock.
pub type OfflineScan = (u64, u32, u32, u32, String, u64);

#[derive(Clone, Debug)]
pub enum DoorRequest {
    Void { event_no: usize, number: u32, key: u64, place: u32 },
    CheckOut { event_no: usize, number: u32, key: u64, place: u32, seen_ms: u64 },
    Merge { event_no: usize, scans: Vec<OfflineScan> },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScanOutcome {
    Accepted,
    Repeat,
    Conflict(String, u64),
    Replaced,
    Void,
    Unknown,
}
