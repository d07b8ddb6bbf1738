//! The same crowd through API servers: the best available seats, places in the area, payments, and tickets at doors.
//!
//! Owns: what it asks for, and its record in `history.web-crowd.jsonl`, which has the form of the crowd's. Must
//! not: check answers.
//!
//! Invariant: no request is sent twice, so no promise is older than the start of its line in the record.

use std::sync::Arc;

use api_app::tokens::Role;
use futures_util::future::join_all;
use rand::RngExt as _;
use rowlock_jepsen_base::history::workloads::WEB_CROWD;
use rowlock_jepsen_checker::crowd::{Function, Line};
use rowlock_proto::EventId;
use serde_json::{Value, json};

use super::{Crowd, DOORS};
use crate::driver::{self, Driver, Failed, Pace, RunningWorkload, WorkloadEnv};
use crate::web::{Answer, Ask, CARD, Held, Web, words};

const CALLERS: usize = 3;
const PACE: Pace = Pace::After(50..500);

type Shared = super::Shared<Arc<Web>>;
type Caller = driver::Caller<Crowd<Arc<Web>>>;

/// Opens the first event, and lets the callers in. Also returns a way to list their events.
pub(crate) async fn start(
    env: &WorkloadEnv,
    web: &Arc<Web>,
) -> Result<(RunningWorkload, impl Fn() -> Vec<EventId> + use<>), Failed> {
    let crowd = Crowd(Arc::clone(web));
    let mut driver = Driver::new(env, env.record(WEB_CROWD)?, 0x7765_6263_726f_7764, crowd);
    let shared = Arc::clone(&driver.shared);
    shared.open(env.client(0), driver.random.random()).await?;
    driver.spawn(CALLERS, &PACE, |caller| Box::pin(caller.step()));
    Ok((driver.ending_with(Shared::read_last), move || shared.events.all()))
}

impl Shared {
    /// Sends a request, and records its outcome. `shows` copies the answer into the line, and returns false if it is not
    /// what was asked for.
    async fn send(
        &self,
        mut line: Line,
        ask: &Ask<'_>,
        shows: impl FnOnce(&Value, &mut Line) -> bool,
    ) -> Option<Value> {
        let Answer { end, at, .. } = self.state.0.ask(ask).await;
        let end = end.and_then(|response| shows(&response, &mut line).then_some(response));
        self.write_end(Line { at, ..line }, &end);
        end.done().cloned()
    }
}

impl Caller {
    async fn step(&mut self) {
        let Some(event) = self.shared.event(&self.client, &mut self.random).await else { return };
        let Some(held) = self.hold(event).await else { return };
        match self.random.random_range(0..100) {
            0..35 => self.buy(held).await,
            35..75 => {
                let ask = held.release(self.name());
                let line = self.shared.line(Function::Release, event, Some(held.booking.clone()));
                self.shared.send(line, &ask, |_, _| true).await;
            }
            // Left to expire.
            _ => {}
        }
    }

    async fn hold(&mut self, event: EventId) -> Option<Held> {
        let subject = format!("crowd-{}", self.name());
        let count = self.random.random_range(1..=4_u32);
        let (seats, places) = if self.random.random_bool(0.6) { (count, 0) } else { (0, count) };
        let ask = Ask::hold(&subject, self.name(), words::order(event, seats, places, None));
        let shows = |response: &Value, line: &mut Line| {
            line.booking = response["bookingId"].as_str().map(str::to_owned);
            line.seats = words::seats(response, event);
            line.places = words::places(response);
            let all = u32::try_from(line.seats.len()).ok().map(|seats| seats + line.places);
            line.booking.is_some() && all == Some(count)
        };
        let line = self.shared.line(Function::Hold, event, None);
        let response = self.shared.send(line, &ask, shows).await;
        // A caller that gets no places may have asked for some that are gone.
        let Some(response) = response else {
            self.shared.events.use_up(1);
            return None;
        };
        self.shared.events.renew();
        Held::of(event, subject, &response)
    }

    async fn buy(&mut self, held: Held) {
        let ask = held.pay(CARD, self.name());
        let line = self.shared.line(Function::Confirm, held.event, Some(held.booking.clone()));
        let shows = |response: &Value, _: &mut Line| response["status"] == "CONFIRMED";
        let paid = self.shared.send(line, &ask, shows).await;
        if let Some(code) = paid.as_ref().and_then(|paid| paid["tickets"][0]["code"].as_str()) {
            self.come_in(held.event, &held.booking, code).await;
        }
    }

    /// Shows the ticket at both doors at once.
    async fn come_in(&mut self, event: EventId, booking: &str, code: &str) {
        let scans = DOORS.map(|door| (door, self.name()));
        let shared = &*self.shared;
        let scans = scans.map(|(door, key)| async move {
            let body = json!({"code": code, "door": door});
            let ask = Ask { role: Role::Door, ..Ask::post("/tickets/redeem", door, key, body) };
            let line = shared.line(Function::Redeem, event, Some(booking.to_owned()));
            let line = Line { door: Some(door.to_owned()), ..line };
            shared.send(line, &ask, |_, _| true).await;
        });
        join_all(scans).await;
    }
}
