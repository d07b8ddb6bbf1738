//! The state of one history: its model, its random numbers, and the requests so far.

use std::collections::BTreeMap;

use api_base::email::Email;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_client::types::BookingId;
use serde_json::{Value, json};

use super::model::{Date, Holder, ModelOrder, Origin};
use super::theatre::Theatre;
use super::tickets::DoorCase;
use crate::transcript::{Call, Reply};

#[derive(Clone, Debug)]
pub(super) struct Request {
    /// Such as `POST /bookings/{}/refund`.
    pub(super) route: &'static str,
    pub(super) token: String,
    line: String,
    key: String,
    body: Value,
}

pub(super) struct History<'a> {
    pub(super) theatre: &'a Theatre<'a>,
    pub(super) seed: u64,
    random: Xoshiro256PlusPlus,
    pub(super) origin: Origin,
    pub(super) dates: Vec<Date>,
    /// The bookings of the first order, and those to which their tickets were moved.
    pub(super) orders: Vec<ModelOrder>,
    pub(super) accepted: Vec<Request>,
    pub(super) log: Vec<String>,
    pub(super) door_cases: Vec<DoorCase>,
    /// The orders before the last step.
    pub(super) before: Vec<ModelOrder>,
    /// The addresses that must hear of the last step, each with words of its email.
    pub(super) due_emails: Vec<(String, String)>,
    /// True if the last step was a repeat, or was refused.
    pub(super) must_be_silent: bool,
    /// The amount and the tax of each receipt, by its number.
    pub(super) receipts: BTreeMap<String, (i64, i64)>,
    /// The provider's balance before this history.
    pub(super) opening_balance: i64,
    /// Charges less refunds at the shop's own provider.
    pub(super) shop_balance: i64,
    /// The emails since the last step.
    pub(super) emails: Vec<Email>,
    /// Under faults, all earlier states of the orders: a late email may describe any of them.
    pub(super) earlier: Vec<ModelOrder>,
}

pub(super) fn dollars(cents: i64) -> Value {
    json!(f64::from(i32::try_from(cents).unwrap()) / 100.0)
}

/// A missing amount is 0.
pub(super) fn cents(amount: &Value) -> i64 {
    format!("{:.0}", amount.as_f64().unwrap_or(0.0) * 100.0).parse().unwrap()
}

/// Reads an amount such as `-$1,200.50`.
pub(super) fn printed_cents(text: &str) -> i64 {
    text.replace(['$', ',', '.'], "").parse().expect(text)
}

pub(super) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

impl<'a> History<'a> {
    pub(super) async fn new(theatre: &'a Theatre<'a>, seed: u64) -> Self {
        // These are about the theatre, or the end of the previous history.
        theatre.servers.take_emails().await;
        Self {
            theatre,
            seed,
            random: Xoshiro256PlusPlus::seed_from_u64(seed),
            origin: Origin::default(),
            dates: Vec::new(),
            orders: Vec::new(),
            accepted: Vec::new(),
            log: Vec::new(),
            door_cases: Vec::new(),
            before: Vec::new(),
            due_emails: Vec::new(),
            must_be_silent: false,
            receipts: BTreeMap::new(),
            opening_balance: theatre.servers.card_balance(&[]),
            shop_balance: 0,
            emails: Vec::new(),
            earlier: Vec::new(),
        }
    }

    pub(super) fn one_in(&mut self, count: u32) -> bool {
        self.random.random_ratio(1, count)
    }

    pub(super) fn any<T>(&mut self, choices: impl IntoIterator<Item = T>) -> Option<T> {
        let mut choices = Vec::from_iter(choices);
        (!choices.is_empty())
            .then(|| choices.swap_remove(self.random.random_range(0..choices.len())))
    }

    pub(super) fn pick<T, const N: usize>(&mut self, choices: [T; N]) -> T {
        self.any(choices).unwrap()
    }

    pub(super) fn address(&self, order: &ModelOrder, holder: Holder) -> Option<String> {
        match holder {
            Holder::Buyer => order.address.clone(),
            Holder::Friend => Some(self.theatre.address(&format!("friend{}", self.seed))),
            Holder::Bob => Some(self.theatre.address("bob")),
        }
    }

    pub(super) fn buyer_token(&self, order: &ModelOrder) -> Option<String> {
        if self.origin == Origin::Account {
            Some(self.theatre.ann.clone())
        } else {
            order.link.clone()
        }
    }

    pub(super) fn expect_email(&mut self, order: usize, holder: Holder, words: &str) {
        let address = self.address(&self.orders[order], holder);
        self.due_emails.extend(address.map(|it| (it, words.to_owned())));
    }

    pub(super) async fn get(&self, path: &str) -> Reply {
        http!(self.theatre, bearer(self.theatre.staff) GET path => 200)
    }

    pub(super) async fn send(&mut self, request: &Request) -> Reply {
        let Request { token, line, key, body, .. } = request;
        let (method, path) = line.split_once(' ').unwrap();
        let call = Call::new(method.parse().unwrap(), "/api/v1", path, token).key(key);
        let call = if body.is_null() { call } else { call.json(body) };
        let reply = Box::pin(self.theatre.send_call(call)).await;
        let who = if *token == self.theatre.staff { "staff" } else { "customer" };
        let (status, code) = (reply.status.as_u16(), reply.text_at("/detail"));
        self.log.push(format!("{key} {who}: {line} {body} => {status} {code}"));
        reply
    }

    /// Sends a request with a new key, and checks that it is accepted just if the model allows it. The `{}` of the
    /// route stand for the words of `ids`.
    pub(super) async fn attempt(
        &mut self,
        token: &str,
        route: &'static str,
        ids: &str,
        body: Value,
        is_allowed: bool,
    ) -> Option<Reply> {
        let line = ids.split(' ').fold(route.to_owned(), |line, id| line.replacen("{}", id, 1));
        let key = format!("history-{:08}-{:08}", self.seed, self.log.len());
        let request = Request { route, token: token.to_owned(), line, key, body };
        let reply = self.send(&request).await;
        self.must_be_silent = !is_allowed;
        if !is_allowed {
            reply.expect_status(reply.status.is_client_error(), &"4xx");
            return None;
        }
        check!(reply => success);
        self.accepted.push(request);
        Some(reply)
    }

    /// Sends a request that must be accepted.
    pub(super) async fn ask(
        &mut self,
        token: &str,
        route: &'static str,
        ids: &str,
        body: Value,
    ) -> Reply {
        self.attempt(token, route, ids, body, true).await.unwrap()
    }

    pub(super) async fn staff(&mut self, route: &'static str, ids: &str, body: Value) -> Reply {
        let wait = self.theatre.begin_wait();
        loop {
            let reply = self.ask(&self.theatre.staff, route, ids, body.clone()).await;
            // A change of a run answers 200 although a date's shard was unavailable, and its caller sends it again.
            let is_unsettled = |date: &Value| date["problem"]["status"].as_u64() >= Some(500);
            let has_unsettled =
                route.contains("/dates") && reply.list("/dates").iter().any(is_unsettled);
            if !has_unsettled || !wait.pause().await {
                return reply;
            }
        }
    }

    pub(super) fn order_ids(&self) -> Vec<BookingId> {
        self.orders.iter().map(|it| it.id.parse().unwrap()).collect()
    }
}
