//! The same crowd through API servers: the best available seats, places in the area, payments, and tickets at doors.
//!
//! Owns: what it asks for, and its record in `history.web-crowd.jsonl`, which has the form of the crowd's. Must
//! not: check answers.
//!
//! Invariant: no request is sent twice, so no promise is older than the start of its line in the record.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use api_app::tokens::Role;
use futures_util::future::join_all;
use hyper::Method;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rowlock_client::Client;
use rowlock_proto::EventId;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::{DOORS, Shared};
use crate::checker::crowd::{Function, Line, Outcome};
use crate::checker::record::End;
use crate::workload::harness::{Events, Failed, WorkloadEnv, rest};
use crate::workload::web::{Answer, Ask, Web, words};

/// Name of the record.
pub(crate) const NAME: &str = "web-crowd";
const CALLERS: usize = 3;
const PACE_MS: Range<u64> = 50..500;
const READ_MAX: Duration = Duration::from_secs(60);
const CARD: &str = "pm_card_visa";

/// The running crowd.
pub(crate) struct Crowd(Arc<Shared>);

impl Crowd {
    /// Opens the first event, and lets the callers in.
    pub(crate) async fn start(
        env: &WorkloadEnv,
        web: &Arc<Web>,
        callers: &mut JoinSet<()>,
    ) -> Result<Self, Failed> {
        let mut random = StdRng::seed_from_u64(env.seed ^ 0x7765_6263_726f_7764);
        let shared = Arc::new(Shared { record: env.record(NAME)?, events: Events::default() });
        let client = env.clients.first();
        let client = client.ok_or_else(|| Failed::Other("there is no node".to_owned()))?;
        shared.open(client, random.random()).await?;
        for client in env.clients.iter().cycle().take(CALLERS) {
            let caller = Caller {
                shared: Arc::clone(&shared),
                web: Arc::clone(web),
                client: client.clone(),
                random: StdRng::seed_from_u64(random.random()),
            };
            callers.spawn(caller.run(env.until));
        }
        Ok(Self(shared))
    }

    pub(crate) fn events(&self) -> Vec<EventId> {
        self.0.events.all()
    }

    /// Reads every booking there is, and closes the record.
    pub(crate) async fn finish(self, client: &Client) -> Result<(), Failed> {
        self.0.read_last(client, Instant::now() + READ_MAX).await?;
        Ok(self.0.record.close()?)
    }
}

struct Caller {
    shared: Arc<Shared>,
    web: Arc<Web>,
    /// Used only to open events, which is never done over HTTP here.
    client: Client,
    random: StdRng,
}

/// A caller's hold, as it was told.
struct Held {
    event: EventId,
    subject: String,
    booking: String,
    total: Value,
}

/// Sends a request, and records its outcome. `shows` copies the answer into the line, and returns false if it is not
/// what was asked for.
async fn call(
    shared: &Shared,
    web: &Web,
    server: usize,
    mut line: Line,
    ask: &Ask<'_>,
    shows: impl FnOnce(&Value, &mut Line) -> bool,
) -> Option<Value> {
    let Answer { end, at, .. } = web.ask(server, ask).await;
    line.at = at;
    let is_sure = end.done().is_some_and(|response| shows(response, &mut line));
    let (outcome, response) = match end {
        End::Done(response) if is_sure => (Outcome::Done, Some(response)),
        End::Done(_) | End::Unknown => (Outcome::Unknown, None),
        End::Undecided => (Outcome::Undecided, None),
        End::Refused(code) => {
            line.refused = Some(code);
            (Outcome::Refused, None)
        }
    };
    line.outcome = outcome;
    shared.write(line);
    response
}

impl Caller {
    async fn run(mut self, until: Duration) {
        while self.shared.record.clock().elapsed() < until {
            self.step().await;
            rest(&mut self.random, PACE_MS).await;
        }
    }

    /// Returns a new key, and the number of a random server.
    fn draw(&mut self) -> (String, usize) {
        (format!("{:032x}", self.random.random::<u128>()), self.random.random_range(0..16))
    }

    async fn step(&mut self) {
        let Some(event) = self.shared.event(&self.client, &mut self.random).await else { return };
        let Some(held) = self.hold(event).await else { return };
        match self.random.random_range(0..100) {
            0..35 => self.buy(held).await,
            35..75 => {
                let (key, server) = self.draw();
                let ask = Ask {
                    method: Method::DELETE,
                    path: format!("/bookings/{}", held.booking),
                    subject: &held.subject,
                    role: Role::Customer,
                    key,
                    body: None,
                };
                let line = self.shared.line(Function::Release, event, Some(held.booking.clone()));
                call(&self.shared, &self.web, server, line, &ask, |_, _| true).await;
            }
            // Left to expire.
            _ => {}
        }
    }

    async fn hold(&mut self, event: EventId) -> Option<Held> {
        let (subject, (key, server)) = (format!("crowd-{}", self.draw().0), self.draw());
        let count = self.random.random_range(1..=4_u32);
        let (seats, places) = if self.random.random_bool(0.6) { (count, 0) } else { (0, count) };
        let ask = Ask {
            method: Method::POST,
            path: "/bookings".to_owned(),
            subject: &subject,
            role: Role::Customer,
            key,
            body: Some(words::order(event, seats, places, None)),
        };
        let shows = |response: &Value, line: &mut Line| {
            line.booking = response["bookingId"].as_str().map(str::to_owned);
            line.seats = words::seats(response, event);
            line.places = words::places(response);
            let all = u32::try_from(line.seats.len()).ok().map(|seats| seats + line.places);
            line.booking.is_some() && all == Some(count)
        };
        let line = self.shared.line(Function::Hold, event, None);
        let response = call(&self.shared, &self.web, server, line, &ask, shows).await;
        // A caller that gets no places may have asked for some that are gone.
        let Some(response) = response else {
            self.shared.events.use_up(1);
            return None;
        };
        self.shared.events.renew();
        let booking = response["bookingId"].as_str()?.to_owned();
        Some(Held { event, subject, booking, total: response["totalAmount"].clone() })
    }

    async fn buy(&mut self, held: Held) {
        let (key, server) = self.draw();
        let Held { event, subject, booking, total } = held;
        let ask = Ask {
            method: Method::POST,
            path: format!("/bookings/{booking}/payment"),
            subject: &subject,
            role: Role::Customer,
            key,
            body: Some(json!({"paymentMethodId": CARD, "amount": total})),
        };
        let line = self.shared.line(Function::Confirm, event, Some(booking.clone()));
        let shows = |response: &Value, _: &mut Line| response["status"] == "CONFIRMED";
        let paid = call(&self.shared, &self.web, server, line, &ask, shows).await;
        if let Some(code) = paid.as_ref().and_then(|paid| paid["tickets"][0]["code"].as_str()) {
            self.come_in(event, &booking, code).await;
        }
    }

    /// Shows the ticket at both doors at once.
    async fn come_in(&mut self, event: EventId, booking: &str, code: &str) {
        let scans = DOORS.map(|door| (door, self.draw()));
        let (shared, web) = (&*self.shared, &*self.web);
        let scans = scans.map(|(door, (key, server))| async move {
            let ask = Ask {
                method: Method::POST,
                path: "/tickets/redeem".to_owned(),
                subject: door,
                role: Role::Door,
                key,
                body: Some(json!({"code": code, "door": door})),
            };
            let line = shared.line(Function::Redeem, event, Some(booking.to_owned()));
            let line = Line { door: Some(door.to_owned()), ..line };
            call(shared, web, server, line, &ask, |_, _| true).await;
        });
        join_all(scans).await;
    }
}
