//! A restored cluster with an API server sells only free seats, and repairs the orders that the restore has divided.
//!
//! Owns: the record `history.restored-sales.jsonl`. A share that `rowctl verify` still finds unmatched is excused only
//! if the server has logged that it leaves those two bookings to an operator, as the manual says.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::Violation;
use crate::cases::Cases;
use crate::record::End;
use crate::refusals::SEAT_TAKEN;

/// Name of the record.
pub const RECORD: &str = "restored-sales";
/// Names of the two checks. They are counted apart, since not every restore divides an order.
pub const SEATS: &str = "restored-seats";
pub const ORDERS: &str = "restored-orders";
const REPORTED_MAX: usize = 5;

/// One restored cluster.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Line {
    /// Describes the restore.
    pub restore: String,
    pub at_ns: u64,
    pub seats: Seats,
    pub orders: Orders,
}

/// The sold seats of some events, before the API server started and after the purchases.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Seats {
    pub sold_before: BTreeSet<Sale>,
    /// One after the other. Each has a buyer of its own.
    pub purchases: Vec<Purchase>,
    pub sold_after: BTreeSet<Sale>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Sale {
    pub event: String,
    pub seat: u32,
    pub booking: String,
}

/// A hold and its payment over HTTP.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Purchase {
    pub event: String,
    pub seat: u32,
    /// Has the booking, if it was paid.
    pub end: End<String>,
}

/// The shares that `rowctl verify` found unmatched, before the API server started and after a long wait.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Orders {
    pub unmatched_before: Vec<Share>,
    pub unmatched_after: Vec<Share>,
    /// The lines of the server's log that leave an order to an operator.
    pub given_up: Vec<String>,
    pub arranged: Option<Arranged>,
}

/// Money that one booking has given to another.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Share {
    pub from: String,
    pub to: String,
}

/// An order for two dates that was sold so that the restore keeps its lead, and loses its part.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Arranged {
    pub share: Share,
    pub lost_amount: u64,
    /// Sum of the lead's refunds in the end.
    pub refunded: u64,
}

impl Share {
    /// Reads a problem of `rowctl verify`. Returns `None` if it is about something else.
    pub fn of_problem(problem: &str) -> Option<Self> {
        let (from, rest) = problem.strip_prefix("the share from booking ")?.split_once(" to ")?;
        let (to, _) = rest.split_once(' ')?;
        Some(Self { from: from.to_owned(), to: to.to_owned() })
    }
}

impl Orders {
    /// Returns the shares that are neither repaired nor left to an operator.
    pub fn neglected(&self) -> Vec<&Share> {
        let is_given_up = |share: &Share| {
            self.given_up.iter().any(|line| line.contains(&share.from) && line.contains(&share.to))
        };
        self.unmatched_after.iter().filter(|share| !is_given_up(share)).collect()
    }

    fn faults(&self) -> Vec<String> {
        let describe = |Share { from, to }: &Share| {
            format!("the share from {from} to {to} is neither repaired nor left to an operator")
        };
        let mut faults = Vec::from_iter(self.neglected().into_iter().map(describe));

        if let Some(Arranged { share, lost_amount, refunded }) = &self.arranged {
            let lead = &share.from;
            if !self.unmatched_before.contains(share) {
                faults.push(format!("`rowctl verify` did not report that order {lead} is divided"));
            }
            if refunded != lost_amount {
                faults.push(format!(
                    "order {lead} lost a date that cost {lost_amount}, and refunds {refunded}"
                ));
            }
        }
        faults
    }
}

impl Seats {
    fn faults(&self) -> Vec<String> {
        let mut faults = Vec::new();

        // P1: a purchase succeeds if, and only if, its seat is free.
        let mut owed = self.sold_before.clone();
        for Purchase { event, seat, end } in &self.purchases {
            let is_sold = owed.iter().any(|sale| sale.event == *event && sale.seat == *seat);
            match end {
                End::Done(booking) if !is_sold => {
                    owed.insert(Sale {
                        event: event.clone(),
                        seat: *seat,
                        booking: booking.clone(),
                    });
                }
                _ if is_sold && end.is_refused_as(SEAT_TAKEN) => {}
                _ => {
                    let state = if is_sold { "sold" } else { "free" };
                    faults
                        .push(format!("a buyer of the {state} seat {seat} of {event} got {end:?}"));
                }
            }
        }

        for Sale { event, seat, booking } in owed.difference(&self.sold_after) {
            faults.push(format!("booking {booking} has lost seat {seat} of {event}"));
        }

        let mut owners = BTreeMap::new();
        for Sale { event, seat, booking } in &self.sold_after {
            if let Some(other) = owners.insert((event, seat), booking) {
                faults.push(format!("seat {seat} of {event} is sold to {other} and to {booking}"));
            }
        }
        faults
    }
}

pub fn check(lines: &[Line], cases: &mut Cases) -> Vec<Violation> {
    let mut found = Vec::new();
    for Line { restore, at_ns, seats, orders } in lines {
        cases.count(SEATS, "purchases", seats.purchases.len());
        if !orders.unmatched_before.is_empty() {
            cases.count(ORDERS, "shares", orders.unmatched_before.len());
        }

        for (check, faults) in [(SEATS, seats.faults()), (ORDERS, orders.faults())] {
            for fault in faults.iter().take(REPORTED_MAX) {
                found.push(Violation::new(check, format!("{restore}: {fault}")).at(*at_ns));
            }
        }
    }
    found
}
