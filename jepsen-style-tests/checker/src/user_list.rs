//! Each user's own list against the bookings themselves, when all is over.
//!
//! The list is in the user's shard and the bookings are in the shards of their events: consumers copy from one to the
//! other, and die while they do.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_jepsen_base::history::BookingState;
use serde::{Deserialize, Serialize};

use super::{Violation, record};

const CHECK: &str = "user-list";

/// A recorded request.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Ask {
    /// Waits until the buyer's list shows a booking as sold.
    Appear { booking: String },
    /// Reads a booking after a transfer was undone and then repeated.
    Repeat,
    /// All bookings, and the lists of all users.
    Last,
}

impl Ask {
    /// Returns true for requests of users, and false for those that only complete the record.
    pub const fn is_work(&self) -> bool {
        !matches!(self, Self::Last)
    }
}

/// A booking, and who has its tickets.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Booking {
    pub id: String,
    pub user: String,
    pub state: BookingState,
    /// Ticket holders by place, for sold places only.
    pub tickets: BTreeMap<u32, String>,
}

/// A row of somebody's list.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Row {
    pub booking: String,
    pub state: BookingState,
    pub buyer: bool,
    pub tickets: Vec<u32>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Response {
    Nothing,
    Repeated(Booking),
    Last { bookings: Vec<Booking>, lists: BTreeMap<String, Vec<Row>> },
}

pub type Line = record::Line<Ask, Response, ()>;

/// Returns rows that are missing, or contradict the bookings, and transfers that took effect twice.
pub fn check(lines: &[Line]) -> Vec<Violation> {
    let mut found = Vec::new();
    for line in lines {
        let record::Line::Call(call) = line else { continue };
        match call.end.done() {
            Some(Response::Last { bookings, lists }) => {
                found.extend(differences(bookings, lists).into_iter().map(|it| it.at(call.end_ns)));
            }
            Some(Response::Repeated(booking))
                if booking.tickets.values().any(|holder| *holder != booking.user) =>
            {
                let what = format!("a repeated transfer of {} took effect again", booking.id);
                found.push(Violation::new(CHECK, what).at(call.end_ns).with("booking", booking));
            }
            Some(Response::Repeated(_) | Response::Nothing) | None => {}
        }
    }
    found
}

/// Returns the differences between lists and bookings.
pub fn differences(bookings: &[Booking], lists: &BTreeMap<String, Vec<Row>>) -> Vec<Violation> {
    let violation = |id: &str, expected: Option<&Row>, what: String| {
        let booking = bookings.iter().find(|it| it.id == id);
        Violation::new(CHECK, what).with("booking", &booking).with("expected row", &expected)
    };
    let mut wrong = Vec::new();
    let mut expected: BTreeMap<(&str, &str), Row> = BTreeMap::new();
    for booking in bookings {
        let holders: BTreeSet<&String> = booking.tickets.values().chain([&booking.user]).collect();
        for user in holders {
            let own = booking.tickets.iter().filter(|(_, holder)| *holder == user);
            let row = Row {
                booking: booking.id.clone(),
                state: booking.state,
                buyer: *user == booking.user,
                tickets: own.map(|(&place, _)| place).collect(),
            };
            expected.insert((user, &booking.id), row);
        }
    }
    let known: BTreeMap<&str, BookingState> =
        bookings.iter().map(|booking| (booking.id.as_str(), booking.state)).collect();
    for (user, rows) in lists {
        for row in rows {
            let Some(&state) = known.get(row.booking.as_str()) else {
                let what = format!("{user} lists a booking that nobody made: {row:?}");
                wrong.push(violation(&row.booking, None, what));
                continue;
            };
            let right = expected.remove(&(user.as_str(), row.booking.as_str()));
            let fits = match &right {
                Some(right) => right == row,
                // A user who gave a ticket away still sees the booking that it came from.
                None => !row.buyer && row.tickets.is_empty() && row.state == state,
            };
            if !fits {
                let what = format!("{user} lists {row:?}, but the booking is {state:?}");
                wrong.push(violation(&row.booking, right.as_ref(), what));
            }
        }
    }
    // Of unpaid bookings, a list keeps only the newest.
    let missing = expected
        .into_iter()
        .filter(|((user, _), row)| lists.contains_key(*user) && was_paid(row.state));
    for ((user, id), row) in missing {
        wrong.push(violation(id, Some(&row), format!("{user} does not list {row:?}")));
    }
    wrong
}

const fn was_paid(state: BookingState) -> bool {
    match state {
        BookingState::Confirmed | BookingState::RefundDue | BookingState::Refunded => true,
        BookingState::Held
        | BookingState::Paying
        | BookingState::Capturing
        | BookingState::Released
        | BookingState::Expired => false,
    }
}
