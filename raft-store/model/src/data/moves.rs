//! Moves of places to another booking, and changes of a booking's owner and buyer.

use super::{OrderStep, PurchaseStep, SeasonStep, Tender};

/// An event's number, and a booking's number in it.
pub type BookingNo = (usize, u32);

/// An amount by the way it was first paid: through the provider, in cash, by card and on invoice.
pub type Funds = [u64; 4];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MovePlan {
    pub old: BookingNo,
    pub new: BookingNo,
    pub attempt: u32,
    /// None stand for all.
    pub places: Vec<u32>,
    pub value: u64,
    pub carried: u64,
    pub sale: Option<(Tender, u64)>,
    /// True if the refund is paid at once, in cash.
    pub pays_out: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MoveState {
    Pending,
    Done,
    Abandoned,
    Refunded,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    pub plan: MovePlan,
    pub state: MoveState,
    pub funds: Funds,
}

#[derive(Clone, Debug)]
pub struct Handover {
    pub funds: Funds,
    pub intent: String,
    pub charged_for: BookingNo,
    pub owner: Option<u64>,
    pub address: Option<String>,
}

/// The sum of a chargeback that went from one booking to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChargebackShift {
    pub name: String,
    pub from: BookingNo,
    pub to: BookingNo,
    pub amount: u64,
    pub is_reversed: bool,
}

/// A seller's request about one booking.
#[derive(Clone, Debug)]
pub enum SellerAction {
    BeginMove(MovePlan),
    BeginReducedMove(MovePlan, u64),
    GiveChargeback(ChargebackShift),
    TakeChargeback(ChargebackShift),
    /// The booking's user may send this one too.
    ReportRefund {
        refund: u32,
        name: String,
        is_failed: bool,
    },
    /// Records a refund of places for which the provider has paid `amount`.
    RecordRefund {
        key: u64,
        places: Vec<u32>,
        amount: u64,
    },
    /// Records that the desk has paid a refund, whoever owed it.
    SettleAtDesk {
        refund: u32,
        tender: Tender,
        name: String,
    },
    MoveOut(MovePlan),
    AbandonMove(MovePlan),
    RefundMove(MovePlan),
    SettleMove {
        attempt: u32,
        handover: Option<Handover>,
    },
    SetOwner(u64),
    WaiveFees,
    /// Keeps the codes, unless it `recalls` the tickets.
    CorrectBuyer {
        address: String,
        recalls: bool,
    },
    Purchase(PurchaseStep),
    /// The booking's user may send some of these too.
    Order(OrderStep),
    Season(SeasonStep),
}
