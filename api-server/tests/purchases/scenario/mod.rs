//! Plays one cell: buys, reaches the earlier state, and carries out the operation.
//!
//! Each step sends its request, tells the oracle what was meant, and lets everybody collect what they can get. Only
//! this module knows bookings. Each scenario has events and addresses of its own, so cells don't affect each other.

mod calendar;
mod collecting;
mod concession;
mod observing;
mod offers;
mod old_offer;
mod sale;
mod script;
mod steps;

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;

use api_oracle::{Cents, Credential, Delivery, Night, Oracle, Person, Rule, Seat, Violation};
use api_testing::transcript::Reply;
use futures_util::FutureExt as _;
use serde_json::Value;

use self::calendar::Event;
use crate::cell::{Cell, State};
use crate::interruption::Interruption;
use crate::outcome::{self, Outcome};
use crate::report::Report;
use crate::server::{Request, Server};

const BUYER_NAME: &str = "Bea Berg";
/// The price of a seat for one night, also in a season.
const PRICE: Cents = 3_000;

/// The reason why a scenario ends early.
pub(crate) enum Stop {
    RefusedAsExpected,
    Failed(Violation),
}

type Step<T = ()> = Result<T, Stop>;

pub(crate) struct Scenario<'a> {
    server: &'a mut Server,
    cell: Cell,
    interruption: Option<Interruption>,
    oracle: Oracle,
    report: Report,
    /// False until the earlier state is reached.
    is_under_test: bool,
    start_ms: u64,
    /// The domain of all its email addresses.
    domain: String,
    venue: String,
    events: BTreeMap<Night, Event>,
    season: String,
    bookings: BTreeMap<Night, String>,
    account_token: Option<String>,
    /// The emails of the last step.
    emails: Vec<Delivery>,
    /// The links that opened after the last step.
    open_links: Vec<(Night, Credential)>,
    /// Money that the provider, the desk or the own shop has taken and paid.
    charged: Cents,
    paid_back: Cents,
}

impl<'a> Scenario<'a> {
    pub(crate) async fn run(
        server: &'a mut Server,
        cell: Cell,
        interruption: Option<Interruption>,
    ) -> Report {
        // An earlier scenario may have stopped before it read its lines.
        server.take_ledger_lines();
        let mut scenario = Self {
            start_ms: server.node.clock_ms(),
            domain: format!("cell{}.example.org", server.unique_number()),
            venue: server.theatre.venue.clone(),
            server,
            cell,
            interruption,
            oracle: Oracle::default(),
            report: Report::new(cell),
            is_under_test: false,
            events: BTreeMap::new(),
            season: String::new(),
            bookings: BTreeMap::new(),
            account_token: None,
            emails: Vec::new(),
            open_links: Vec::new(),
            charged: 0,
            paid_back: 0,
        };

        match AssertUnwindSafe(Box::pin(scenario.play())).catch_unwind().await {
            Ok(Ok(())) => {}
            Ok(Err(Stop::RefusedAsExpected)) => scenario.finish_step().await,
            Ok(Err(Stop::Failed(violation))) => scenario.report.add([violation]),
            Err(panic) => {
                let detail = format!("panic: {:?}", panic.downcast_ref::<String>());
                scenario.report.add([Rule::Answer.broken(detail)]);
            }
        }

        for event in scenario.events.values() {
            scenario.server.old_events.insert(event.id.parse().unwrap());
        }
        scenario.report
    }

    fn address(&self, name: &str) -> String {
        format!("{name}@{}", self.domain)
    }

    fn staff(&self, route: &'static str, ids: &[&str]) -> Request {
        Request::new(&self.server.theatre.staff_token, route, ids)
    }

    fn staff_on(&self, night: Night, route: &'static str) -> Request {
        self.staff(route, &[&self.bookings[&night]])
    }

    fn buyer_on(&self, night: Night, route: &'static str) -> Step<Request> {
        Ok(Request::new(&self.buyer_token(night)?, route, &[&self.bookings[&night]]))
    }

    /// Returns the token of the buyer's account, or else their newest link for a night.
    fn buyer_token(&self, night: Night) -> Step<String> {
        let token =
            self.account_token.clone().or_else(|| self.links_of(Person::Buyer, night).pop());
        token.ok_or_else(|| {
            Stop::Failed(Rule::Admission.broken(format!("Buyer has no link for night {night}")))
        })
    }

    fn night_of_booking(&self, booking: &str) -> Option<Night> {
        self.bookings.iter().find(|(_, id)| *id == booking).map(|(night, _)| *night)
    }

    /// Returns a ticket as staff see it.
    async fn ticket(&self, seat: Seat) -> Value {
        let booking = self.server.require(self.staff_on(seat.night, "GET /bookings/{}")).await;
        let ticket = booking
            .list("/tickets")
            .iter()
            .rfind(|ticket| seat_number(&ticket["seat"]) == seat.number);
        ticket.expect(&booking.text).clone()
    }

    /// Sends a request that must be accepted.
    async fn accept(&mut self, request: Request) -> Step<Reply> {
        let reply = self.server.send(&request).await;
        self.judge(&request, reply, Outcome::Accepted)
    }

    /// Sends the request that makes a step's change. Under test, it may be interrupted, or have to be refused.
    async fn change(&mut self, mut request: Request) -> Step<Reply> {
        request.key = format!("{:032}", self.server.unique_number());
        if !self.is_under_test {
            return self.accept(request).await;
        }

        let reply = match self.interruption {
            Some(interruption) => interruption.send(self.server, &request, &mut self.report).await,
            None => self.server.send(&request).await,
        };
        self.judge(&request, reply, outcome::of(self.cell).unwrap())
    }

    fn judge(&mut self, request: &Request, reply: Reply, expected: Outcome) -> Step<Reply> {
        let status = reply.status.as_u16();
        self.report.log.push(format!("{} => {status}", reply.request));

        match (expected, status) {
            (Outcome::Accepted, 200..300) => {
                self.report.routes.insert(request.route);
                Ok(reply)
            }
            (Outcome::Refused, 403 | 409) => Err(Stop::RefusedAsExpected),
            (Outcome::Accepted | Outcome::Refused, _) => {
                let detail = format!(
                    "{} => {status} {}: {}",
                    request.route,
                    reply.text_at("/code"),
                    reply.text_at("/detail")
                );
                Err(Stop::Failed(Rule::Answer.broken(detail)))
            }
        }
    }

    /// Lets a step take effect, and checks the rules. The steps of an earlier state are judged in the cells that have
    /// them as their operation.
    async fn finish_step(&mut self) {
        self.deliver().await;
        self.check().await;
    }

    async fn deliver(&mut self) {
        Box::pin(self.collect()).await;

        // In a fresh purchase, the only earlier emails are those of the sale.
        let is_judged = self.is_under_test || self.cell.state == State::Fresh;
        if is_judged {
            self.report.add(self.oracle.check_email_count(&self.emails));
        }
    }

    async fn check(&mut self) {
        if self.is_under_test {
            let seen = Box::pin(self.observe()).await;
            self.report.add(self.oracle.check(&seen));
        }
    }
}

fn dollars(amount: Cents) -> f64 {
    f64::from(amount) / 100.0
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("{value} is not a string"))
}

/// Returns the items of a list, which the API leaves out if it is empty.
fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn seat_number(label: &Value) -> usize {
    text(&label["seatNumber"]).parse().unwrap()
}

fn cents(amount: &Value) -> Cents {
    amount.as_u64().unwrap().try_into().unwrap()
}
