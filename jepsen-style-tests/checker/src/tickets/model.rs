//! One event as the HTTP API promises it: seats, bookings, tickets and idempotency keys.
//!
//! Must not: use any other code of this repository, so that it can't share a mistake with the product or with the other
//! checkers. Holds don't expire here, and no card is declined.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

pub const SEATS: usize = 4;
const CONFLICT: &str = "booking-state-conflict";
const NOT_FOUND: &str = "ticket-not-found";
const REDEEMED: &str = "ticket-redeemed";
const REPLACED: &str = "ticket-replaced";
const VOID: &str = "ticket-void";

/// A request. Its copies have the same `key`, and no other request has it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Request {
    pub key: u64,
    pub action: Action,
}

/// A booking is named by the key of its hold, and a ticket by its booking and its place in it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    Hold { user: usize, seats: Vec<usize> },
    Release { booking: u64 },
    Pay { booking: u64 },
    Refund { booking: u64, include_used: bool },
    Transfer { ticket: (u64, usize), from: usize, to: usize },
    Scan { ticket: (u64, usize), code: String },
    ReadSeats,
    ReadBooking { booking: u64 },
    ReadTicket { ticket: (u64, usize), user: usize },
}

/// The content of a successful answer.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Response {
    Nothing,
    Seats(Vec<String>),
    Booking { id: String, status: String },
    Ticket { status: String, code: String },
}

/// The search copies the state at each step, so copies share what has not changed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Event {
    bookings: BTreeMap<u64, Arc<Booking>>,
    done_keys: Arc<BTreeSet<u64>>,
    refused_holds: Arc<BTreeSet<u64>>,
}

impl Hash for Event {
    /// The search also hashes the operations that led here, which leave few states to compare.
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.done_keys.len().hash(hasher);
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct Booking {
    /// The server chooses ids and codes, so the model learns each from the first answer that shows it.
    id: Option<String>,
    status: &'static str,
    seats: Vec<usize>,
    tickets: Vec<Ticket>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Ticket {
    holder: usize,
    sender: Option<usize>,
    code: Option<String>,
    old_codes: Vec<String>,
    is_used: bool,
}

/// Returns the codes whose conditions hold as an error. The API may refuse with any of them.
fn refuse(rules: &[(bool, &'static str)]) -> Result<(), Vec<&'static str>> {
    let codes: Vec<_> = rules.iter().filter(|rule| rule.0).map(|rule| rule.1).collect();
    if codes.is_empty() { Ok(()) } else { Err(codes) }
}

impl Event {
    /// Carries out a request, or returns the codes with which it may be refused.
    pub(super) fn apply(
        &mut self,
        Request { key, action }: &Request,
    ) -> Result<(), Vec<&'static str>> {
        // P4: the repeat of a success succeeds, and has no effect.
        if self.done_keys.contains(key) {
            return Ok(());
        }
        match action {
            Action::Hold { user, seats } => {
                if seats.iter().any(|&seat| self.seat(seat) != "AVAILABLE") {
                    Arc::make_mut(&mut self.refused_holds).insert(*key);
                }
                refuse(&[(self.refused_holds.contains(key), "seat-taken")])?;
                let tickets = vec![Ticket { holder: *user, ..Ticket::default() }; seats.len()];
                let booking =
                    Booking { id: None, status: "PENDING", seats: seats.clone(), tickets };
                self.bookings.insert(*key, Arc::new(booking));
            }
            Action::Release { booking } => self.end_hold(*booking, "CANCELLED")?,
            Action::Pay { booking } => self.end_hold(*booking, "CONFIRMED")?,
            Action::Refund { booking, include_used } => {
                let booking = self.booking(*booking).ok_or_else(Vec::new)?;
                let is_barred = !include_used && booking.tickets.iter().any(|it| it.is_used);
                refuse(&[(booking.status != "CONFIRMED", CONFLICT), (is_barred, REDEEMED)])?;
                booking.status = "REFUNDED";
            }
            Action::Transfer { ticket, from, to } => {
                let (ticket, is_void) = self.ticket(*ticket).ok_or_else(Vec::new)?;
                let is_gone = ticket.holder != *from;
                refuse(&[
                    (is_gone || is_void, NOT_FOUND),
                    (is_gone, REPLACED),
                    (is_void, VOID),
                    (ticket.is_used, REDEEMED),
                ])?;
                (ticket.sender, ticket.holder) = (Some(*from), *to);
                ticket.old_codes.extend(ticket.code.take());
            }
            Action::Scan { ticket, code } => {
                let (ticket, is_void) = self.ticket(*ticket).ok_or_else(Vec::new)?;
                let is_old = ticket.code.as_ref() != Some(code);
                refuse(&[(is_void, VOID), (ticket.is_used, REDEEMED), (is_old, REPLACED)])?;
                ticket.is_used = true;
            }
            Action::ReadTicket { ticket, user } => {
                let (ticket, is_void) = self.ticket(*ticket).ok_or_else(Vec::new)?;
                return refuse(&[(ticket.holder != *user || is_void, NOT_FOUND)]);
            }
            Action::ReadSeats | Action::ReadBooking { .. } => return Ok(()),
        }
        Arc::make_mut(&mut self.done_keys).insert(*key);
        Ok(())
    }

    /// Lets a transfer succeed without effect if the ticket's last transfer was the same, under another key. The API
    /// answers a double click like that.
    pub(super) fn join_transfer(&mut self, Request { key, action }: &Request) -> bool {
        let Action::Transfer { ticket, from, to } = *action else { return false };
        Arc::make_mut(&mut self.done_keys).insert(*key);
        self.ticket(ticket)
            .is_some_and(|(it, is_void)| !is_void && (it.sender, it.holder) == (Some(from), to))
    }

    /// Returns true if the answer to a successful request agrees with the state.
    pub(super) fn shows(&mut self, Request { key, action }: &Request, response: &Response) -> bool {
        match (key, action, response) {
            (_, Action::ReadSeats, Response::Seats(seats)) => {
                (0..SEATS).map(|seat| self.seat(seat)).eq(seats)
            }
            (booking, Action::Hold { .. }, Response::Booking { id, status })
            | (_, Action::ReadBooking { booking }, Response::Booking { id, status }) => {
                let Some(booking) = self.booking(*booking) else { return false };
                // The repeat of a hold gets the first answer.
                let expected =
                    if matches!(action, Action::Hold { .. }) { "PENDING" } else { booking.status };
                expected == status && booking.id.get_or_insert_with(|| id.clone()) == id
            }
            (_, Action::ReadTicket { ticket, .. }, Response::Ticket { status, code }) => {
                let Some((ticket, _)) = self.ticket(*ticket) else { return false };
                status == if ticket.is_used { "REDEEMED" } else { "VALID" }
                    && !ticket.old_codes.contains(code)
                    && ticket.code.get_or_insert_with(|| code.clone()) == code
            }
            (
                _,
                Action::Hold { .. }
                | Action::ReadSeats
                | Action::ReadBooking { .. }
                | Action::ReadTicket { .. },
                _,
            ) => false,
            (_, _, response) => *response == Response::Nothing,
        }
    }

    /// Returns true if a payment in progress would explain this refusal.
    pub(super) fn is_refused_by_payment(&self, booking: u64, code: &str) -> bool {
        code == CONFLICT && self.bookings.get(&booking).is_some_and(|it| it.status == "PENDING")
    }

    fn end_hold(&mut self, booking: u64, status: &'static str) -> Result<(), Vec<&'static str>> {
        let booking = self.booking(booking).ok_or_else(Vec::new)?;
        refuse(&[(!["PENDING", status].contains(&booking.status), CONFLICT)])?;
        booking.status = status;
        Ok(())
    }

    fn seat(&self, seat: usize) -> &'static str {
        let has = |status| {
            self.bookings.values().any(|it| it.status == status && it.seats.contains(&seat))
        };
        if has("CONFIRMED") {
            "SOLD"
        } else if has("PENDING") {
            "RESERVED"
        } else {
            "AVAILABLE"
        }
    }

    fn booking(&mut self, key: u64) -> Option<&mut Booking> {
        self.bookings.get_mut(&key).map(Arc::make_mut)
    }

    /// Returns a ticket, and whether it is void.
    fn ticket(&mut self, (booking, place): (u64, usize)) -> Option<(&mut Ticket, bool)> {
        let booking = self.booking(booking)?;
        Some((booking.tickets.get_mut(place)?, booking.status != "CONFIRMED"))
    }
}
