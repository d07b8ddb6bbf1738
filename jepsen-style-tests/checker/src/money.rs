//! Charges against bookings, by the payment provider's own ledger (P6).
//!
//! When all is settled, a confirmed booking was charged its price, and no money is kept for any other. The answers of
//! servers about a payment hold at the end: money is refunded only if that was requested, and nothing is sold without
//! a payment that can have gone through.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_jepsen_base::history::BookingState;
use serde::{Deserialize, Serialize};

use super::{Violation, record};

const CHECK: &str = "money";

/// Sums of a booking at the provider.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Account {
    pub charges: u32,
    pub charged: u64,
    pub refunded: u64,
    /// Authorised, and neither captured nor released.
    #[serde(default)]
    pub set_aside: u64,
}

/// A booking, as it stands when all is over.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Booking {
    pub id: String,
    pub state: BookingState,
    pub total: u64,
}

/// A request to an API server.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Ask {
    Hold,
    Pay {
        booking: String,
    },
    Release {
        booking: String,
    },
    Refund {
        booking: String,
    },
    /// The ledger, when all is over.
    Books,
}

impl Ask {
    /// Returns true for requests of users, and false for those that only make the record whole.
    pub const fn is_work(&self) -> bool {
        !matches!(self, Self::Books)
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Response {
    Nothing,
    /// The id of the booking.
    Booking(String),
    Books {
        bookings: Vec<Booking>,
        accounts: BTreeMap<String, Account>,
    },
}

pub type Line = record::Line<Ask, Response, ()>;

/// Returns everything that contradicts the provider's ledger, or the answers to shoppers.
pub fn check(lines: &[Line]) -> Vec<Violation> {
    let calls = || {
        lines.iter().filter_map(|line| match line {
            record::Line::Call(call) => Some((&call.ask, call.end.done()?, call.end_ns)),
            record::Line::Seen(_) => None,
        })
    };
    let books = calls().find_map(|(_, response, at_ns)| match response {
        Response::Books { bookings, accounts } => Some((bookings, accounts, at_ns)),
        Response::Nothing | Response::Booking(_) => None,
    });
    // The ledger was not read, which the run itself reports.
    let Some((bookings, accounts, read_ns)) = books else { return Vec::new() };
    let mut found: Vec<Violation> =
        unbalanced(bookings, accounts).into_iter().map(|it| it.at(read_ns)).collect();
    let last: BTreeMap<&str, BookingState> =
        bookings.iter().map(|booking| (booking.id.as_str(), booking.state)).collect();
    let asked = Asked::of(lines);
    for (ask, response, at_ns) in calls() {
        let mut tell = |id: &str, what: String| {
            found.push(violation(id, bookings, accounts, what).at(at_ns));
        };
        let (booking, kept): (_, &[BookingState]) = match (ask, response) {
            (Ask::Pay { booking }, _) if asked.refunds.contains(booking.as_str()) => {
                (booking, &[BookingState::Confirmed, BookingState::Refunded])
            }
            (Ask::Pay { booking }, _) => (booking, &[BookingState::Confirmed]),
            (Ask::Refund { booking }, _) => (booking, &[BookingState::Refunded]),
            (Ask::Release { booking }, _) => (booking, &[BookingState::Released]),
            (Ask::Hold, Response::Booking(booking)) => {
                match last.get(booking.as_str()) {
                    None => tell(booking, format!("acknowledged booking {booking} is missing")),
                    Some(BookingState::Confirmed) if !asked.payments.contains(booking.as_str()) => {
                        tell(booking, format!("booking {booking} is sold without a payment"));
                    }
                    Some(_) => {}
                }
                continue;
            }
            (Ask::Hold | Ask::Books, _) => continue,
        };
        let state = last.get(booking.as_str());
        if !state.is_some_and(|state| kept.contains(state)) {
            tell(
                booking,
                format!("a request succeeded, but the state is {state:?} at the end: {ask:?}"),
            );
        }
    }
    found
}

fn violation(
    id: &str,
    bookings: &[Booking],
    accounts: &BTreeMap<String, Account>,
    what: String,
) -> Violation {
    Violation::new(CHECK, what)
        .with("booking at the end", &bookings.iter().find(|it| it.id == id))
        .with("account at the provider", &accounts.get(id).copied().unwrap_or_default())
}

/// Bookings that somebody may have paid for, and bookings that somebody may have had refunded.
#[derive(Default)]
struct Asked<'a> {
    payments: BTreeSet<&'a str>,
    refunds: BTreeSet<&'a str>,
}

impl<'a> Asked<'a> {
    fn of(lines: &'a [Line]) -> Self {
        let mut asked = Self::default();
        for line in lines {
            let record::Line::Call(call) = line else { continue };
            match &call.ask {
                Ask::Pay { booking } if call.end.may_be_paid() => asked.payments.insert(booking),
                Ask::Refund { booking } if call.end.may_be_done() => asked.refunds.insert(booking),
                Ask::Hold
                | Ask::Pay { .. }
                | Ask::Release { .. }
                | Ask::Refund { .. }
                | Ask::Books => continue,
            };
        }
        asked
    }
}

/// Returns the bookings whose money is not, or not yet, where it belongs.
pub fn unbalanced(bookings: &[Booking], accounts: &BTreeMap<String, Account>) -> Vec<Violation> {
    let mut unmatched = accounts.clone();
    let mut wrong = Vec::new();
    let mut tell = |id: &str, what: String| wrong.push(violation(id, bookings, accounts, what));
    for Booking { id, state, total } in bookings {
        let account = unmatched.remove(id).unwrap_or_default();
        let (expected, settled) = match state {
            BookingState::Confirmed => (*total, true),
            BookingState::Paying | BookingState::Capturing | BookingState::RefundDue => (0, false),
            BookingState::Held
            | BookingState::Released
            | BookingState::Expired
            | BookingState::Refunded => (0, true),
        };
        let kept = account.charged.checked_sub(account.refunded);
        if !settled || kept != Some(expected) || account.set_aside > 0 {
            tell(id, format!("P6: booking {id} is {state:?}, but the provider has {account:?}"));
        }
    }
    for (booking, account) in unmatched {
        if account.charged != account.refunded || account.set_aside > 0 {
            tell(
                &booking,
                format!("P6: the provider has {account:?} for unknown booking {booking}"),
            );
        }
    }
    wrong
}
