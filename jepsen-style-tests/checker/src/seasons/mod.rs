//! P11: no order is sold in part, no seat twice, and the shares of an order add up to its charge.
//! An offered seat stays with its renewal until the deadline, and is on no other booking.

use std::collections::BTreeSet;

use rowlock_jepsen_base::history::faults::FaultLog;
use serde::{Deserialize, Serialize};

use super::Violation;
use super::cases::Cases;
use super::record::{Call, End};

const CHECK: &str = "seasons";

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Ask {
    /// Its method and path.
    Request(String),
    /// The sale of one season. Its answer has all orders, once they have settled.
    Sale,
}

/// A season ticket or a single one, as the cluster and the provider have it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ObservedOrder {
    pub lead: String,
    /// The number of dates that it is for.
    pub size: usize,
    /// True if its buyer was told that it is paid.
    pub is_acknowledged: bool,
    /// The provider's charges less its refunds.
    pub balance: i64,
    pub dates: Vec<Date>,
    /// The seats that its subscriber was promised, if it is a renewal whose deadline is still to come.
    #[serde(default)]
    pub offered_seats: Vec<u32>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Date {
    pub event: String,
    pub seats: Vec<u32>,
    pub was_sold: bool,
    pub is_paying: bool,
    /// True if it holds its seats, or has bought them.
    #[serde(default)]
    pub owns_seats: bool,
    /// Its price, if it was sold and its event is not cancelled.
    pub share: i64,
}

/// Returns what is wrong with the orders of one season.
pub fn faults_of(orders: &[ObservedOrder]) -> Vec<String> {
    let (mut found, mut taken) = (Vec::new(), BTreeSet::new());
    for ObservedOrder { lead, size, is_acknowledged, balance, dates, .. } in orders {
        let sold = Vec::from_iter(dates.iter().filter(|it| it.was_sold));
        if sold.len() != *size && (*is_acknowledged || !sold.is_empty()) {
            found.push(format!("P11: {} of the {size} dates of {lead} are sold", sold.len()));
        }
        if dates.iter().any(|it| it.is_paying) {
            found.push(format!("P6: the payment of {lead} never ends"));
        }
        let shares: i64 = dates.iter().map(|it| it.share).sum();
        if shares != *balance {
            found.push(format!(
                "P11: the shares of {lead} add up to {shares}, and its charge is {balance}"
            ));
        }
        for (event, seat) in
            sold.iter().flat_map(|it| it.seats.iter().map(|seat| (&it.event, seat)))
        {
            if !taken.insert((event, seat)) {
                found.push(format!("P1: seat {seat} of {event} is sold twice"));
            }
        }
    }
    for offer in orders.iter().filter(|order| !order.offered_seats.is_empty()) {
        found.extend(faults_of_offer(offer, orders));
    }
    found
}

fn faults_of_offer(offer: &ObservedOrder, orders: &[ObservedOrder]) -> Vec<String> {
    let ObservedOrder { lead, size, dates, offered_seats, .. } = offer;
    let mut found = Vec::new();

    let kept = dates.iter().filter(|date| date.owns_seats && date.seats == *offered_seats).count();
    if kept != *size {
        found.push(format!("P5: {lead} has its offered seats on {kept} of {size} dates"));
    }

    let takes_offered_seat =
        |date: &Date| date.owns_seats && date.seats.iter().any(|seat| offered_seats.contains(seat));
    for other in orders.iter().filter(|other| other.lead != *lead) {
        if other.dates.iter().any(takes_offered_seat) {
            found.push(format!("P1: {} has a seat that is offered to {lead}", other.lead));
        }
    }
    found
}

pub fn check(
    calls: &[Call<Ask, Vec<ObservedOrder>>],
    _: &FaultLog,
    cases: &mut Cases,
) -> Vec<Violation> {
    let mut found = Vec::new();
    for call in calls.iter().filter(|it| matches!(it.ask, Ask::Sale)) {
        let faults = match &call.end {
            End::Done(orders) => {
                cases.count(CHECK, "orders", orders.len());
                faults_of(orders)
            }
            end => vec![format!("a sale ended as {end:?}")],
        };
        found.extend(faults.into_iter().map(|it| Violation::new(CHECK, it).at(call.end_ns)));
    }
    found
}
