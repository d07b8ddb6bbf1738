//! One event of a new organisation, from its publication to its end. Each request waits for the previous one's answer.

use std::time::Duration;

use rand::RngExt as _;
use rowlock_jepsen_checker::deadline::Way;
use rowlock_jepsen_checker::delivery::owed::{
    DOOR, EVENT_NAME, MESSAGE, NEW_DATE, Op, TwoSeatOrder,
};
use rowlock_jepsen_checker::delivery::{Call, Entry, SHOP_TYPES};
use rowlock_jepsen_checker::record::End;
use serde_json::{Value, json};

use super::Receivers;
use crate::driver::Caller;
use crate::web::CARD;
use crate::web::mail_server::UNRELIABLE_DOMAIN;
use crate::web::organiser::{Organiser, Request, list, text};

/// Each order takes two seats, and a third in an exchange.
const ORDERS: usize = 4;
/// Longer than any outage.
const HOLD_SECONDS: u64 = 900;
/// An open attempt is reported after 30 seconds, for which the end of a run should not have to wait.
const UNRESOLVED_AFTER: Duration = Duration::from_secs(30);
/// Messages that the second endpoint takes at once.
const CONCURRENCY: u8 = 4;

struct Sale<'a> {
    caller: &'a mut Caller<Receivers>,
    organiser: Organiser,
    event: String,
    /// Ids of the seats that no order has had.
    seats: Vec<String>,
}

pub(super) async fn run(caller: &mut Caller<Receivers>) {
    let (owner, shared) = (caller.name(), std::sync::Arc::clone(&caller.shared));
    let opened = async {
        let organiser = Organiser::create(&shared.state.services.web, &owner).await?;
        Ok((organiser.draft(EVENT_NAME, HOLD_SECONDS).await?, organiser))
    };
    match opened.await {
        Ok((event, organiser)) => {
            _ = Box::pin(Sale { caller, organiser, event, seats: Vec::new() }.run()).await
        }
        Err(why) => {
            let entry = Entry::Op { op: Op::Prepare("a new event".to_owned()), copies: 1 };
            shared.note(Call::new(owner, entry, End::Refused(why)));
        }
    }
    shared.collect_emails();
}

impl Sale<'_> {
    async fn run(mut self) -> Option<()> {
        self.caller.shared.state.services.foreign.add(self.event.parse().ok()?);
        let event = format!("/events/{}", self.event);
        let first = self.subscribe(0, &[], 1).await?;
        self.post(Op::Publish, format!("{event}/publish"), Value::Null).await?;
        let map = self.prepare(self.by_staff(format!("GET {event}/seats"), Value::Null)).await?;
        self.seats = list(&map["seats"]).map(|it| text(&it["id"])).collect();
        if self.caller.random.random_ratio(1, 4) {
            return Box::pin(self.offer(&event)).await.map(drop);
        }
        self.sell().await;
        // The dispatcher knows the organisation by now, and must notice these changes.
        let types = [&SHOP_TYPES[..], &["booking.confirmed", "event.paused"]].concat();
        self.subscribe(1, &types, CONCURRENCY).await?;
        self.post(Op::Rotate { endpoint: 0 }, format!("{first}/rotate-secret"), Value::Null)
            .await?;
        self.post(Op::Pause, format!("{event}/pause"), json!({"reason": "storm"})).await?;
        self.post(Op::Resume, format!("{event}/resume"), Value::Null).await?;
        for _ in 1..ORDERS {
            if !self.caller.is_over() {
                self.sell().await;
            }
        }
        // An upgrade that is not finalised refuses the message, and the operations after it must still work.
        let message = json!({"subject": MESSAGE, "text": "Thank you."});
        self.post(Op::Announce, format!("{event}/messages"), message).await;
        self.open_account().await?;
        self.end(&event).await.map(drop)
    }

    /// These operations come last, since their messages are made later or depend on all orders.
    async fn end(&mut self, event: &str) -> Option<Value> {
        let env = &self.caller.shared.env;
        match self.caller.random.random_range(0..6) {
            0 | 1 => {
                self.post(Op::Cancel, format!("{event}/cancel"), json!({"graceSeconds": 0})).await
            }
            2 if env.clock.elapsed() + UNRESOLVED_AFTER < env.until => {
                let (order, held) = self.hold(true).await?;
                self.attempt(Op::Stall(order), &held).await
            }
            3 => {
                self.prepare(self.by_staff(format!("PATCH {event}"), json!({"holdSeconds": 1})))
                    .await?;
                let reference = "abandoned".to_owned();
                let body = json!({"customer": reference, "reference": reference, "seatIds": [self.seats[0]]});
                self.send(
                    Op::Abandon { reference },
                    self.by_shop(format!("POST {event}/holds"), body),
                )
                .await
            }
            _ => {
                self.send(
                    Op::Move,
                    self.by_staff(format!("PATCH {event}"), json!({"date": NEW_DATE})),
                )
                .await
            }
        }
    }

    /// Returns the path of the new webhook.
    async fn subscribe(
        &mut self,
        endpoint: usize,
        types: &[&str],
        concurrency: u8,
    ) -> Option<String> {
        let path = format!("/organisations/{}/webhooks", self.organiser.id);
        let url = self.caller.shared.state.urls[endpoint].get();
        let body = json!({"url": url, "types": types, "concurrency": concurrency});
        let types = types.iter().map(|&it| it.to_owned()).collect();
        let op = Op::Subscribe { endpoint, types, is_concurrent: concurrency > 1 };
        let made = self.post(op, path.clone(), body).await?;
        Some(format!("{path}/{}", text(&made["id"])))
    }

    /// Frees seats for a user on the waitlist. Nothing is sold afterwards, since the offer may have any seat.
    async fn offer(&mut self, event: &str) -> Option<Value> {
        let (email, token) = self.register().await?;
        let all = json!({"seatIds": self.seats, "reason": "camera"});
        self.prepare(self.by_staff(format!("POST {event}/block-seats"), all)).await?;
        let wish = json!({"quantity": 1, "categories": ["Balcony"]});
        self.prepare(Request::new(&token, format!("POST {event}/waitlist"), wish)).await?;
        let all = json!({"seatIds": self.seats});
        self.post(Op::Offer(email), format!("{event}/unblock-seats"), all).await
    }

    /// Returns the address and the token of a new user.
    async fn register(&mut self) -> Option<(String, String)> {
        let email = self.address();
        let body = json!({"email": email, "password": "correct horse"});
        let made =
            self.post(Op::Register(email.clone()), "/auth/register".to_owned(), body).await?;
        Some((email, text(&made["accessToken"])))
    }

    async fn open_account(&mut self) -> Option<Value> {
        let (email, token) = self.register().await?;
        let again = Request::new(&token, "POST /users/me/verification", Value::Null);
        self.send(Op::Verify(email.clone()), again).await?;
        self.post(
            Op::Reset(email.clone()),
            "/auth/password-reset".to_owned(),
            json!({"email": email}),
        )
        .await?;
        let path = format!("/organisations/{}/invitations", self.organiser.id);
        self.post(Op::Invite(email.clone()), path, json!({"email": email, "role": "door"})).await
    }

    async fn hold(&mut self, by_shop: bool) -> Option<(TwoSeatOrder, Value)> {
        let (buyer, seats) = (self.address(), [self.seats.remove(0), self.seats.remove(0)]);
        let mut body = json!({"seatIds": seats, "buyer": {"email": buyer}});
        let request = if by_shop {
            body["customer"] = json!(format!("customer-{}", self.seats.len()));
            self.by_shop(format!("POST /events/{}/holds", self.event), body)
        } else {
            body["eventId"] = json!(self.event);
            Request::new("", "POST /bookings", body)
        };
        let held = self.prepare(request).await?;
        Some((TwoSeatOrder { booking: text(&held["bookingId"]), buyer, by_shop }, held))
    }

    /// Takes the steps of a shop's payment. [`Op::Stall`] leaves out the confirmation.
    async fn attempt(&mut self, op: Op, held: &Value) -> Option<Value> {
        let path = format!("/bookings/{}/attempts", text(&held["bookingId"]));
        let mut steps = vec![
            self.by_shop(format!("POST {path}"), json!({"amountMinor": held["totalMinor"]})),
            self.by_shop(format!("PUT {path}/1/intent"), json!({"intent": held["bookingId"]})),
        ];
        if matches!(op, Op::Pay(_)) {
            steps.push(self.by_shop(format!("POST {path}/1/confirm"), json!({})));
        }
        self.send_all(op, &steps).await
    }

    /// Sells an order to a guest or a shop's customer, and changes it in one way.
    async fn sell(&mut self) -> Option<Value> {
        let roll = self.caller.random.random_range(0..8);
        let by_shop = roll > 1 && self.caller.random.random_bool(0.6);
        let (order, held) = self.hold(by_shop).await?;
        let (booking, guest) = (format!("/bookings/{}", order.booking), text(&held["orderToken"]));
        let sold = if by_shop {
            self.attempt(Op::Pay(order.clone()), &held).await?["booking"].take()
        } else {
            let body = json!({"paymentMethodId": CARD, "amount": held["totalAmount"]});
            self.send(
                Op::Pay(order.clone()),
                Request::new(&guest, format!("POST {booking}/payment"), body),
            )
            .await?
        };
        let ticket = text(&sold["tickets"][0]["ticketId"]);
        let path = format!("/tickets/{ticket}");
        match roll {
            0 | 1 => {
                let friend = self.address();
                let request =
                    Request::new(&guest, format!("POST {path}/send"), json!({"email": friend}));
                self.send(Op::Transfer { order, ticket, friend }, request).await
            }
            2 => {
                let body = json!({"ticketId": ticket, "eventId": self.event, "door": DOOR});
                self.post(Op::Scan { ticket: ticket.clone() }, "/tickets/redeem".to_owned(), body)
                    .await?;
                self.post(Op::UndoScan { ticket }, format!("{path}/unredeem"), Value::Null).await
            }
            3 => {
                self.post(
                    Op::Void { order, ticket },
                    format!("{path}/void"),
                    json!({"reason": "lost"}),
                )
                .await
            }
            4 => {
                let body = json!({"givePlaces": [0], "seatIds": [self.seats.remove(0)]});
                self.post(Op::Exchange(order), format!("{booking}/exchange"), body).await
            }
            5 => self.post(Op::Resend(order), format!("{booking}/resend"), Value::Null).await,
            _ => {
                self.post(
                    Op::Refund(order.clone()),
                    format!("{booking}/refund"),
                    json!({"reason": "ill"}),
                )
                .await?;
                (by_shop && roll == 7).then_some(())?;
                let settle = self.by_shop(
                    format!("POST {booking}/refunds/0/settle"),
                    json!({"reference": "paid"}),
                );
                self.send(Op::Settle(order), settle).await
            }
        }
    }

    fn address(&mut self) -> String {
        format!("{}.{:x}{UNRELIABLE_DOMAIN}", self.event, self.caller.random.random::<u32>())
    }

    fn by_staff(&self, line: String, body: Value) -> Request {
        Request::new(&self.organiser.staff, line, body)
    }

    fn by_shop(&self, line: String, body: Value) -> Request {
        Request::new(&self.organiser.shop, line, body)
    }

    async fn post(&mut self, op: Op, path: String, body: Value) -> Option<Value> {
        self.send(op, self.by_staff(format!("POST {path}"), body)).await
    }

    async fn prepare(&mut self, request: Request) -> Option<Value> {
        self.send(Op::Prepare(request.line.clone()), request).await
    }

    async fn send(&mut self, op: Op, request: Request) -> Option<Value> {
        self.send_all(op, &[request]).await
    }

    /// Sends the requests of one operation until one fails, and records the last answer.
    async fn send_all(&mut self, op: Op, requests: &[Request]) -> Option<Value> {
        if !self.caller.is_over() {
            self.caller.rest(20..300).await;
        }
        let shared = &self.caller.shared;
        let (start_ns, mut end, mut copies) = (shared.env.clock.now_ns(), End::Undecided, 0);
        for request in requests {
            (end, copies) = Box::pin(request.send(&self.organiser.web)).await;
            if end.done().is_none() {
                break;
            }
        }
        let body = end.done().cloned();
        let call = Call::new(
            &self.event,
            Entry::Op { op, copies },
            end.and_then(|it| Some(text(&it["secret"]))),
        );
        shared.note(Call { start_ns, end_ns: shared.env.clock.now_ns(), way: Way::Http, ..call });
        body
    }
}
