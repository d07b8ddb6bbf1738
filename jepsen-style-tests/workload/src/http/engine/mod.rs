//! Shops with their own customers and payment provider, which compete for a few seats over the engine's routes and the
//! client crate.
//!
//! Owns: the steps of `docs/build/own-shop.md`, and `history.engine.jsonl`. Must not: check an answer.
//!
//! Invariants:
//! - Each request is repeated until it is answered. Some go to two servers at once, and some are sent again later.
//! - A shop may stop after any step. Recovery knows only the API's lists, and races with the shops that are still at work.

mod bank;

use std::sync::Arc;
use std::time::Duration;

use api_testing::bodies::seat;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use rowlock_client::Client;
use rowlock_client::engine::{self, Customer, Engine, Key, Paid, Status};
use rowlock_client::types::{Booking, BookingState};
use rowlock_jepsen_checker::deadline::Way;
pub(super) use rowlock_jepsen_checker::engine::check;
use rowlock_jepsen_checker::engine::{
    Ask, Call, HELD, PART, PRICE, Response, SOLD, Settled, Shown, Step,
};
use rowlock_jepsen_checker::record::End;
use rowlock_proto::EventId;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use self::bank::Bank;
use super::Services;
use crate::driver::{self, Driver, Failed, Pace, RunningWorkload, WorkloadEnv};
use crate::retry::insist;
use crate::web::organiser::{
    Organiser, REPEAT_MAX, REPEAT_PAUSE, ROW, Request, SEATS, SECTION, list, text,
};

pub(super) const ABOUT: &str = "shops that take payments themselves, stop at any step, and recover";
const SHOPS: usize = 6;
/// Orders after which the next event is opened.
const ORDERS_MAX: u32 = 30;
/// Most holds outlast one fault, but not two.
const HOLD_SECONDS: u64 = 5;
const PAST_HOLD: Duration = Duration::from_secs(HOLD_SECONDS + 1);
const ATTEMPTS_MAX: usize = 3;

struct Shops {
    organiser: Organiser,
    bank: Bank,
}

type Shared = driver::Shared<Shops>;
type Caller = driver::Caller<Shops>;

pub(super) async fn start(
    env: &WorkloadEnv,
    services: &Services,
) -> Result<RunningWorkload, Failed> {
    let organiser = Organiser::create(&services.web, "engine").await.map_err(Failed::Other)?;
    let shops = Shops { organiser, bank: Bank::new(env.random(0x6261_6e6b)) };
    let mut driver = Driver::new(env, env.record("engine")?, 0x656e_6769_6e65, shops);
    driver.shared.open().await.map_err(Failed::Other)?;
    driver.spawn(SHOPS, &Pace::After(100..700), |shop| Box::pin(shop.step()));
    driver.spawn(1, &Pace::After(500..6_000), |it| Box::pin(it.shared.recover()));
    Ok(driver.ending_with(|shared, client, deadline| async move {
        while shared.recover().await.map_err(Failed::Other)? > 0 {
            if Instant::now() >= deadline {
                return Err(Failed::Other(
                    "finished attempts or refunds are still listed".to_owned(),
                ));
            }
            sleep(REPEAT_PAUSE).await;
        }
        for event in shared.events.all() {
            shared.read_last(&client, event, deadline).await?;
        }
        Ok(())
    }))
}

impl Shared {
    async fn open(&self) -> Result<(), String> {
        let organiser = &self.state.organiser;
        let event = organiser.draft("Aida", HOLD_SECONDS).await?;
        Request::new(&organiser.staff, format!("POST /events/{event}/publish"), Value::Null)
            .done(&organiser.web)
            .await?;
        self.events.add(event.parse().map_err(|_| format!("{event:?} is not an event id"))?);
        Ok(())
    }

    /// Finishes the listed attempts and refunds, and returns their number.
    async fn recover(&self) -> Result<usize, String> {
        let attempts = self.pages("attempts?open=true&limit=3", "attempts").await?;
        for it in &attempts {
            TrackedOrder::listed(self, it)
                .finish(it["attempt"].as_u64().unwrap_or(0), it["intent"].as_str())
                .await;
        }
        let refunds = self.pages("owed-refunds?limit=3", "refunds").await?;
        for it in &refunds {
            TrackedOrder::listed(self, it).settle(it).await;
        }
        Ok(attempts.len() + refunds.len())
    }

    async fn pages(&self, path: &str, field: &str) -> Result<Vec<Value>, String> {
        let Organiser { web, shop, .. } = &self.state.organiser;
        let (mut items, mut cursor) = (Vec::new(), String::new());
        let deadline = Instant::now() + REPEAT_MAX;
        while Instant::now() < deadline {
            let page =
                Request::new(shop, format!("GET /organisations/me/{path}{cursor}"), Value::Null)
                    .done(web)
                    .await?;
            items.extend(list(&page[field]).cloned());
            let Some(next) = page["nextCursor"].as_str() else { return Ok(items) };
            cursor = format!("&cursor={next}");
        }
        Err(format!("the list of {field} has no last page"))
    }

    async fn read_last(
        &self,
        client: &Client,
        event: EventId,
        deadline: Instant,
    ) -> Result<(), Failed> {
        let Organiser { web, staff, .. } = &self.state.organiser;
        let start_ns = self.env.clock.now_ns();
        let settled = |it: &Booking| {
            let (charged, refunded) = self.state.bank.account(&it.id.to_string());
            Settled { booking: shown_by_client(it), user: it.user.to_string(), charged, refunded }
        };
        let bookings =
            insist(deadline, || client.all_bookings(event)).await?.iter().map(settled).collect();
        let map = Request::new(staff, format!("GET /events/{event}/seats"), Value::Null);
        let map = map.done(web).await.map_err(Failed::Other)?;
        let sold = (1..).zip(list(&map["seats"])).filter(|(_, it)| it["status"] == "SOLD");
        let last =
            Response::Last { bookings, sold_seats: sold.map(|(number, _)| number).collect() };
        let ask = Ask { order: String::new(), key: String::new(), step: Step::Last };
        self.record.ended(Call { start_ns, ..Call::new(event, ask, End::Done(last)) });
        Ok(())
    }
}

impl Caller {
    async fn step(&mut self) -> Option<()> {
        let shared = Arc::clone(&self.shared);
        shared.events.use_up(1);
        if shared.events.is_used_up(ORDERS_MAX) {
            shared.open().await.ok()?;
        }
        let (event, name) = (shared.events.last()?, format!("order-{}", self.name()));
        let mut order = TrackedOrder {
            shared: &shared,
            event: event.to_string(),
            name,
            booking: String::new(),
            sent: Vec::new(),
        };
        let seats =
            (self.random.random_range(1..SEATS)..).take(self.random.random_range(1..=2)).collect();
        if self.random.random_bool(0.25) {
            return Box::pin(self.sell_by_client(&order, event, seats)).await;
        }
        self.hold(&mut order, &seats).await?;
        if self.pay(&mut order, PRICE * seats.len() as u64).await.is_some() {
            self.refund(&mut order).await;
        }
        for _ in 0..2 {
            let (step, request) = order.sent.choose(&mut self.random)?;
            order.send(step.clone(), request).await;
        }
        let read =
            order.request(format!("GET /organisations/me/orders/{}", order.name), Value::Null);
        order.send(Step::Read, &read).await.map(drop)
    }

    async fn hold(&mut self, order: &mut TrackedOrder<'_>, seats: &[u32]) -> Option<()> {
        let labels: Value = seats.iter().copied().map(seat).collect();
        let body = json!({"customer": order.name, "reference": order.name, "seats": labels});
        let mut request = order.request(format!("POST /events/{}/holds", order.event), body);
        let step = Step::Hold(seats.to_vec());
        let copies =
            (0..self.random.random_range(1..=2)).map(|_| order.send(step.clone(), &request));
        let held = futures_util::future::join_all(copies).await.into_iter().flatten().next()?;
        order.booking = text(&held["bookingId"]);
        order.sent.push((step, request.clone()));
        request.body["seats"] = json!([seat(SEATS)]);
        order.sent.push((Step::ReuseKey, request));
        match self.random.random_range(0..10) {
            0 => order.call(Step::Release, "DELETE", "", Value::Null).await,
            1 => order.call(Step::Extend, "POST", "/extend", Value::Null).await,
            _ => None,
        };
        Some(())
    }

    /// Stops the shop now and then, or stalls it beyond the hold's end.
    async fn survive(&mut self) -> Option<()> {
        match self.random.random_range(0..20) {
            0 => return None,
            1 => sleep(PAST_HOLD).await,
            _ => {}
        }
        Some(())
    }

    /// Returns `None` unless a charge was confirmed.
    async fn pay(&mut self, order: &mut TrackedOrder<'_>, amount: u64) -> Option<()> {
        let bank = &order.shared.state.bank;
        for _ in 0..ATTEMPTS_MAX {
            let begun = order
                .call(Step::Begin, "POST", "/attempts", json!({"amountMinor": amount}))
                .await?;
            let attempt = shown_by_http(&begun).open_attempt?;
            self.survive().await?;
            let intent = bank.open(order.booking.clone(), amount);
            order
                .call(
                    Step::Attach(attempt),
                    "PUT",
                    &format!("/attempts/{attempt}/intent"),
                    json!({"intent": intent}),
                )
                .await?;
            self.survive().await?;
            if self.random.random_bool(0.1) {
                // The provider charges a payment that it has reported as cancelled.
                order.finish(attempt, Some(&intent)).await;
                sleep(PAST_HOLD).await;
                bank.change(&intent, &[Status::Canceled], Status::Charged);
            } else {
                bank.decide(&intent);
                self.survive().await?;
            }
            if order.finish(attempt, Some(&intent)).await {
                return Some(());
            }
        }
        None
    }

    async fn refund(&mut self, order: &mut TrackedOrder<'_>) {
        let part = (Step::RefundPart, 0.4, json!({"reason": "bad view", "amountMinor": PART}));
        for (step, share, body) in [part, (Step::Refund, 0.7, json!({"reason": "can't come"}))] {
            if self.random.random_bool(share)
                && let Some(booking) = order.call(step, "POST", "/refund", body).await
                && self.random.random()
            {
                for refund in list(&booking["owedRefunds"]) {
                    order.settle(refund).await;
                }
            }
        }
    }

    /// Does not call [`Engine::recover`], which would also close the attempts of other workloads.
    async fn sell_by_client(
        &mut self,
        order: &TrackedOrder<'_>,
        event: EventId,
        seats: Vec<u32>,
    ) -> Option<()> {
        let bank = &order.shared.state.bank;
        let event = Engine::from(self.client.clone()).event(event).await.ok()?;
        let hold = || async {
            let hold = event.hold(Customer::new("shop", &order.name), Key::of(&order.name));
            seats
                .iter()
                .fold(hold, |hold, it| hold.seat(SECTION, ROW, &it.to_string()))
                .await
                .map(Some)
        };
        let held = order.by_client(Step::Hold(seats.clone()), hold).await?;
        // The shop stops at some point of the payment, and begins again.
        drop(timeout(Duration::from_millis(self.random.random_range(0..60)), held.pay(bank)).await);
        let pay = || async {
            Ok(match held.pay(bank).await? {
                Paid::Sold(it) | Paid::Declined(it) | Paid::Refunded(it) => Some(it),
                _ => None,
            })
        };
        let paid = order.by_client(Step::Pay, pay).await?;
        if paid.state == BookingState::Confirmed && self.random.random_bool(0.7) {
            order.by_client(Step::Refund, || async { paid.refund(bank).await.map(Some) }).await;
        }
        order.by_client(Step::Hold(seats.clone()), hold).await.map(drop)
    }
}

/// A shop's knowledge of one order.
struct TrackedOrder<'a> {
    shared: &'a Shared,
    event: String,
    name: String,
    booking: String,
    /// Requests that may be sent again.
    sent: Vec<(Step, Request)>,
}

impl<'a> TrackedOrder<'a> {
    fn listed(shared: &'a Shared, item: &Value) -> Self {
        let [event, name, booking] =
            ["eventId", "reference", "bookingId"].map(|it| text(&item[it]));
        Self { shared, event, name, booking, sent: Vec::new() }
    }

    fn request(&self, line: String, body: Value) -> Request {
        Request::new(&self.shared.state.organiser.shop, line, body)
    }

    async fn send(&self, step: Step, request: &Request) -> Option<Value> {
        let start_ns = self.shared.env.clock.now_ns();
        let (end, _) = request.send(&self.shared.state.organiser.web).await;
        let body = end.done().cloned();
        let ask = Ask { order: self.name.clone(), key: request.key.clone(), step };
        // The answer to a release has no body.
        let released = (ask.step == Step::Release).then(|| json!({"bookingId": self.booking}));
        let end =
            end.and_then(|it| Some(Response::Booking(shown_by_http(&released.unwrap_or(it)))));
        self.shared.record.ended(Call {
            start_ns,
            way: Way::Http,
            ..Call::new(&self.event, ask, end)
        });
        body
    }

    /// Sends a new request to a path below the booking.
    async fn call(&mut self, step: Step, method: &str, path: &str, body: Value) -> Option<Value> {
        let request = self.request(format!("{method} /bookings/{}{path}", self.booking), body);
        let answer = self.send(step.clone(), &request).await?;
        self.sent.push((step, request));
        Some(answer)
    }

    /// Ends an attempt according to its state at the provider. Returns true if it was charged.
    async fn finish(&mut self, attempt: u64, intent: Option<&str>) -> bool {
        let (bank, path) = (&self.shared.state.bank, |step| format!("/attempts/{attempt}/{step}"));
        if let Some(intent) = intent {
            let named = || json!({"intent": intent});
            if bank.state(intent) == Status::Authorized
                && self
                    .call(Step::Authorize(attempt), "POST", &path("authorize"), named())
                    .await
                    .is_some()
            {
                bank.change(intent, &[Status::Authorized], Status::Charged);
            }
            if bank.void(intent) == Status::Charged {
                if self
                    .call(Step::Confirm(attempt), "POST", &path("confirm"), named())
                    .await
                    .is_none()
                {
                    bank.pay_back(intent, "fenced", None);
                }
                return true;
            }
        }
        self.call(
            Step::Fail(attempt),
            "POST",
            &path("fail"),
            json!({"withoutIntent": intent.is_none()}),
        )
        .await;
        false
    }

    async fn settle(&mut self, refund: &Value) {
        let key = text(&refund["key"]);
        self.shared.state.bank.pay_back(
            &text(&refund["intent"]),
            &key,
            refund["amountMinor"].as_u64(),
        );
        self.call(
            Step::Settle,
            "POST",
            &format!("/refunds/{}/settle", refund["number"]),
            json!({"reference": key}),
        )
        .await;
    }

    /// Repeats a call of the client crate until it is refused, or returns an order that is owed nothing.
    async fn by_client<F>(&self, step: Step, call: impl Fn() -> F) -> Option<engine::Order>
    where
        F: Future<Output = Result<Option<engine::Order>, engine::Error>>,
    {
        let (start_ns, deadline) = (self.shared.env.clock.now_ns(), Instant::now() + REPEAT_MAX);
        let end = loop {
            match Box::pin(call()).await {
                Ok(Some(order)) if order.payable.is_empty() => break End::Done(order),
                Err(engine::Error::Ended(order)) => break End::Done(*order),
                Err(engine::Error::Refused(it)) => break End::Refused(it.code.as_str().to_owned()),
                _ if Instant::now() >= deadline => break End::Unknown,
                _ => sleep(REPEAT_PAUSE).await,
            }
        };
        let order = end.done().cloned();
        let ask = Ask { order: self.name.clone(), key: format!("{step:?}"), step };
        let end = end.and_then(|it| Some(Response::Booking(shown_by_client(&it.details))));
        self.shared.record.ended(Call { start_ns, ..Call::new(&self.event, ask, end) });
        order
    }
}

fn shown_by_http(body: &Value) -> Shown {
    let booking = body.get("booking").unwrap_or(body);
    Shown {
        id: text(&booking["bookingId"]),
        status: text(&booking["status"]),
        seats: list(&booking["seats"])
            .filter_map(|it| it["seatNumber"].as_str()?.parse().ok())
            .collect(),
        open_attempt: body["attempt"].as_u64().filter(|_| body["state"] == "OPEN"),
    }
}

fn shown_by_client(booking: &Booking) -> Shown {
    let (status, is_open) = match booking.state {
        BookingState::Held => (HELD, false),
        BookingState::Paying | BookingState::Capturing => (HELD, true),
        BookingState::Confirmed => (SOLD, false),
        BookingState::Released => ("CANCELLED", false),
        BookingState::Expired => ("EXPIRED", false),
        BookingState::RefundDue | BookingState::Refunded => ("REFUNDED", false),
    };
    Shown {
        id: booking.id.to_string(),
        status: status.to_owned(),
        seats: booking.seats.iter().map(|index| index + 1).collect(),
        open_attempt: is_open.then_some(booking.attempt.into()),
    }
}
