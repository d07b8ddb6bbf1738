//! Checks the orders of shops that call their own payment provider.
//!
//! Owns: the record's types, and the rules below. Must not: take an amount from the cluster.
//!
//! - Seats: an order has the seats that it asked for, and no other order has them meanwhile. An attempt that nobody has
//!   failed keeps them (P6). A sale lasts until it is refunded.
//! - Keys: an order has one booking, and a key one attempt. A success stays one, and a key serves no other request (P4).
//! - Money: once the shop has worked off its lists, the provider has the price of each sold order less its refunds.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_jepsen_base::history::faults::FaultLog;
use serde::{Deserialize, Serialize};

use super::Violation;
use super::cases::Cases;
use super::record::{self, End};

const CHECK: &str = "engine";
/// The price of a seat, and the amount of a partial refund, in minor units.
pub const PRICE: u64 = 8_000;
pub const PART: u64 = 100;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    Hold(Vec<u32>),
    /// The key of the hold, with other seats.
    ReuseKey,
    Read,
    Extend,
    Release,
    Begin,
    Attach(u64),
    Authorize(u64),
    Confirm(u64),
    Fail(u64),
    /// All steps of a payment, by the client crate.
    Pay,
    RefundPart,
    Refund,
    Settle,
    /// The final read of an event.
    Last,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Ask {
    /// The shop's reference. Each order has a customer of its own.
    pub order: String,
    pub key: String,
    pub step: Step,
}

/// A booking, as an answer shows it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Shown {
    pub id: String,
    /// As in the HTTP API.
    pub status: String,
    pub seats: Vec<u32>,
    pub open_attempt: Option<u64>,
}

/// A booking at the end, with the provider's figures.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Settled {
    pub booking: Shown,
    pub user: String,
    /// Includes money that is only authorised.
    pub charged: u64,
    pub refunded: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Response {
    Booking(Shown),
    Last { bookings: Vec<Settled>, sold_seats: Vec<u32> },
}

pub type Call = record::Call<Ask, Response>;

pub const HELD: &str = "PENDING";
pub const SOLD: &str = "CONFIRMED";

fn shown(call: &Call) -> Option<&Shown> {
    match call.end.done()? {
        Response::Booking(shown) => Some(shown),
        Response::Last { .. } => None,
    }
}

/// Checks a record, whose calls are in the order of their ends.
pub fn check(calls: &[Call], _: &FaultLog, cases: &mut Cases) -> Vec<Violation> {
    let mut events: BTreeMap<&str, Vec<&Call>> = BTreeMap::new();
    for call in calls {
        events.entry(&call.of).or_default().push(call);
    }
    let mut found = Vec::new();
    for (event, calls) in events {
        let mut orders: BTreeMap<&str, OrderCalls<'_>> = BTreeMap::new();
        for call in calls.iter().filter(|it| it.ask.step != Step::Last) {
            orders.entry(&call.ask.order).or_default().0.push(call);
        }
        cases.count(CHECK, "orders", orders.len());
        let violation = |what: &str| Violation::new(CHECK, format!("event {event}: {what}"));
        let Some(End::Done(Response::Last { bookings, sold_seats })) =
            calls.last().map(|it| &it.end)
        else {
            found.push(violation("it was not read at the end"));
            continue;
        };
        found.extend(check_end(bookings, sold_seats).err().map(|what| {
            violation(&what).with("bookings at the end", bookings).with("sold seats", sold_seats)
        }));
        for (name, order) in &orders {
            let first = order.answers().next();
            let last = bookings
                .iter()
                .find(|it| first.is_some_and(|(_, first)| first.id == it.booking.id));
            let wrong =
                order.0.iter().find_map(|call| Some((*call, order.check_call(call).err()?)));
            let wrong = wrong.or_else(|| Some((first?.0, order.check_end(last).err()?)));
            let wrong = wrong.or_else(|| {
                let (other, _) = orders.range(..*name).find(|(_, it)| it.overlaps(order))?;
                Some((first?.0, format!("had a seat at the same time as {other}")))
            });
            found.extend(wrong.map(|(call, what)| {
                let state = [("booking at the end", format!("{last:?}"))];
                violation(&format!("{name} {what}")).at(call.end_ns).with_state(state)
            }));
        }
    }
    if !calls.iter().filter_map(shown).any(|it| it.status == SOLD) {
        found.push(Violation::new("coverage", "the engine workload sold nothing".to_owned()));
    }
    found
}

/// Also covers bookings of which no caller has heard.
fn check_end(bookings: &[Settled], sold_seats: &[u32]) -> Result<(), String> {
    let (mut users, mut seats) = (BTreeSet::new(), Vec::<u32>::new());
    for Settled { booking, user, charged, .. } in bookings {
        if !users.insert(user) {
            return Err(format!("{} is a second booking for one key", booking.id));
        }
        if booking.open_attempt.is_some() {
            return Err(format!("{} has an open attempt that no list shows", booking.id));
        }
        if booking.status == SOLD {
            if *charged == 0 {
                return Err(format!("{} is sold without a charge", booking.id));
            }
            seats.extend(&booking.seats);
        }
    }
    seats.sort_unstable();
    if seats != sold_seats {
        return Err(format!(
            "sold bookings have the seats {seats:?}, but the map shows {sold_seats:?}"
        ));
    }
    Ok(())
}

#[derive(Default)]
struct OrderCalls<'a>(Vec<&'a Call>);

impl<'a> OrderCalls<'a> {
    fn answers(&self) -> impl Iterator<Item = (&'a Call, &'a Shown)> {
        self.0.iter().filter_map(|&call| Some((call, shown(call)?)))
    }

    /// Returns true if an earlier copy of the request got the same status. During an outage, a repeat gets that stored
    /// response, so it says nothing about the order's state at its own time.
    fn may_be_stored_response(&self, call: &Call, status: &str) -> bool {
        self.answers().any(|(earlier, then)| {
            earlier.end_ns < call.start_ns
                && (&earlier.ask.key, &earlier.ask.step) == (&call.ask.key, &call.ask.step)
                && then.status == status
        })
    }

    fn has_sent(&self, step: &Step, before_ns: u64) -> bool {
        self.0.iter().any(|it| it.ask.step == *step && it.start_ns < before_ns)
    }

    fn check_call(&self, call: &Call) -> Result<(), String> {
        let step = &call.ask.step;
        let earlier = || self.answers().filter(|(it, _)| it.end_ns < call.start_ns);
        let may_be_refunded = self.has_sent(&Step::Refund, call.end_ns);
        if let Step::Confirm(attempt) = *step
            && !self.has_sent(&Step::Fail(attempt), call.end_ns)
            && !may_be_refunded
            && shown(call).is_none_or(|it| it.status != SOLD)
        {
            return Err(format!("lost its seats during the open attempt {attempt}"));
        }
        let Some(now) = shown(call) else {
            // The other steps are refused once their attempt or hold is over.
            let is_final = matches!(
                step,
                Step::Hold(_) | Step::Confirm(_) | Step::RefundPart | Step::Refund | Step::Settle
            );
            let is_repeat = earlier().any(|(it, _)| it.ask.key == call.ask.key);
            return match &call.end {
                End::Refused(code) if (is_final && is_repeat) || *step == Step::Read => {
                    Err(format!("was refused {step:?} with {code} after a success"))
                }
                End::Refused(_) => Ok(()),
                End::Done(_) | End::Undecided | End::Unknown => {
                    Err(format!("never got an answer to {step:?}"))
                }
            };
        };
        if *step == Step::ReuseKey {
            return Err("used one key for two different holds".to_owned());
        }
        if [HELD, SOLD].contains(&&*now.status)
            && !self.has_sent(&Step::Hold(now.seats.clone()), u64::MAX)
        {
            return Err(format!("did not ask for the seats {:?}", now.seats));
        }
        for (other, then) in self.answers() {
            if then.id != now.id {
                return Err(format!("has two bookings, {} and {}", now.id, then.id));
            }
            if let (Step::Begin, Step::Begin, Some(one), Some(two)) =
                (step, &other.ask.step, now.open_attempt, then.open_attempt)
                && (one == two) != (call.ask.key == other.ask.key)
            {
                return Err(format!(
                    "began the attempts {one} and {two} with the keys {} and {}",
                    call.ask.key, other.ask.key
                ));
            }
        }
        if now.status != SOLD
            && !may_be_refunded
            && !self.may_be_stored_response(call, &now.status)
            && earlier().any(|(_, it)| it.status == SOLD)
        {
            return Err(format!("was sold, and is {} after {step:?}", now.status));
        }
        Ok(())
    }

    fn check_end(&self, last: Option<&Settled>) -> Result<(), String> {
        let Settled { booking, charged, refunded, .. } = last.ok_or("has lost its booking")?;
        let done = |step: Step| {
            let calls = self.answers().filter(|(it, _)| it.ask.step == step);
            calls.map(|(it, _)| &it.ask.key).collect::<BTreeSet<_>>().len() as u64
        };
        let is_sold = done(Step::Refund) == 0 && self.answers().any(|(_, it)| it.status == SOLD);
        if is_sold != (booking.status == SOLD) {
            return Err(format!("is {} at the end, against its answers", booking.status));
        }
        let price = PRICE * booking.seats.len() as u64;
        let due = if is_sold { price.saturating_sub(PART * done(Step::RefundPart)) } else { 0 };
        if *charged != refunded + due {
            return Err(format!(
                "should have cost {due}, but {charged} was charged and {refunded} refunded"
            ));
        }
        Ok(())
    }

    /// Returns the seats that the order had from at latest one time until at least another. Hold and sale count
    /// separately, since a late charge can sell a hold that has ended.
    fn spans(&self) -> impl Iterator<Item = (&'a [u32], u64, u64)> {
        [HELD, SOLD].into_iter().filter_map(|status| {
            let answers = || self.answers().filter(|(_, it)| it.status == status);
            let (first, shown) = answers().next()?;
            let refunds = self.0.iter().filter(|it| it.ask.step == Step::Refund);
            let until_ns = match status {
                SOLD => refunds.map(|it| it.start_ns).min().unwrap_or(u64::MAX),
                _ => answers()
                    .filter(|(it, _)| !self.may_be_stored_response(it, status))
                    .map(|(it, _)| it.start_ns)
                    .max()?,
            };
            Some((&shown.seats[..], first.end_ns, until_ns))
        })
    }

    /// True if neither order can have given up a common seat before the other got it.
    fn overlaps(&self, other: &Self) -> bool {
        self.spans().any(|(seats, from_ns, until_ns)| {
            other.spans().any(|(others, other_from_ns, other_until_ns)| {
                from_ns < other_until_ns
                    && other_from_ns < until_ns
                    && seats.iter().any(|it| others.contains(it))
            })
        })
    }
}
