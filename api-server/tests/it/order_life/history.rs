//! The server, and the state of one history: its model, its random numbers, and the requests so far.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use api_app::money::payment::reconcile::reconcile_booking;
use api_app::notify::{Notifier, Transport};
use api_base::email::{Email, Failure, Mailer};
use futures_util::future::BoxFuture;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_client::consume::Handle as _;
use rowlock_client::types::ShardId;
use serde_json::{Value, json};

use super::model::{Date, Holder, Order, Origin};
use crate::harness::{Reply, Server, until, venue_with_floor};
use crate::support::own_shop::OwnShop;

pub(super) const ANN: &str = "ann@example.com";
const BOB: &str = "bob@example.com";

#[derive(Debug, Default)]
struct Inbox(Mutex<Vec<Email>>);

impl Mailer for Inbox {
    fn send(&self, email: Email) -> BoxFuture<'_, Result<(), Failure>> {
        self.0.lock().unwrap().push(email);
        Box::pin(async { Ok(()) })
    }
}

pub(super) struct Theatre {
    pub(super) server: Server,
    pub(super) venue: String,
    pub(super) shop: OwnShop,
    /// Access tokens.
    pub(super) staff: String,
    pub(super) ann: String,
    pub(super) bob: String,
    inbox: Arc<Inbox>,
    email_permits: u32,
}

impl Theatre {
    pub(super) async fn open() -> Self {
        let inbox = Arc::new(Inbox::default());
        let server = Server::with(|it| it.mailer = Arc::<Inbox>::clone(&inbox)).without_search();
        let email_permits = server.app.email_permits.available_permits().try_into().unwrap();
        for who in ["organiser", "ann", "bob"] {
            server.add_user(who).await;
        }
        let mut hall = venue_with_floor();
        let seat = |it: u32| {
            json!({"seat_number": it.to_string(), "seat_guid": format!("b{it}"),
                "position": {"x": it * 10, "y": 0}, "category": "Balcony"})
        };
        hall["seatMap"]["zones"][0]["rows"][0]["seats"] = (1..=30).map(seat).collect();
        hall["seatMapCompanion"]["areas"][0]["capacity"] = json!(40);
        hall["seatMapCompanion"]["wheelchair"] = json!([]);
        let venue = http!(server, "organiser" POST "/venues" with hall => 201).id();
        let organisation = OwnShop::organisation(&server, "organiser").await;
        http!(server, "organiser" PATCH "/organisations/{organisation}" {"legalName": "Apex Ltd", "address": "1 Road"} => 200);
        let own = http!(server, "organiser" POST "/venues" {..hall, "organisationId": organisation} => 201);
        let shop = OwnShop { organisation, venue: own.id(), ..OwnShop::default() };
        // The owner is told of the new key.
        until("the email about the key", async || inbox.0.lock().unwrap().pop().is_some()).await;
        let [staff, ann, bob] = ["organiser", "ann", "bob"].map(|who| server.token_of(who));
        Self { server, venue, shop, staff, ann, bob, inbox, email_permits }
    }
}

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
    pub(super) theatre: &'a Theatre,
    pub(super) seed: u64,
    random: Xoshiro256PlusPlus,
    pub(super) origin: Origin,
    pub(super) dates: Vec<Date>,
    /// The first order, and those to which its tickets were moved.
    pub(super) orders: Vec<Order>,
    pub(super) accepted: Vec<Request>,
    pub(super) log: Vec<String>,
    /// The orders before the last step.
    pub(super) before: Vec<Order>,
    /// The addresses that must hear of the last step, each with words of its email.
    pub(super) due_emails: Vec<(String, String)>,
    /// True if the last step was a repeat, or was refused.
    pub(super) must_be_silent: bool,
    /// The amount and the tax of each receipt, by its number.
    pub(super) receipts: BTreeMap<String, (i64, i64)>,
    /// The length of the provider's ledger before this history.
    pub(super) ledger_bytes: usize,
    /// Charges less refunds at the shop's own provider.
    pub(super) shop_balance: i64,
    emailed_revision: u64,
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
    pub(super) async fn new(theatre: &'a Theatre, seed: u64) -> Self {
        Self {
            theatre,
            seed,
            random: Xoshiro256PlusPlus::seed_from_u64(seed),
            origin: Origin::default(),
            dates: Vec::new(),
            orders: Vec::new(),
            accepted: Vec::new(),
            log: Vec::new(),
            before: Vec::new(),
            due_emails: Vec::new(),
            must_be_silent: false,
            receipts: BTreeMap::new(),
            ledger_bytes: std::fs::read(theatre.server.ledger()).unwrap().len(),
            shop_balance: 0,
            emailed_revision: theatre.server.cluster.revision().await,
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

    pub(super) fn address(&self, order: &Order, holder: Holder) -> Option<String> {
        match holder {
            Holder::Buyer => order.address.clone(),
            Holder::Friend => Some(format!("friend{}@example.org", self.seed)),
            Holder::Bob => Some(BOB.to_owned()),
        }
    }

    pub(super) fn buyer_token(&self, order: &Order) -> Option<String> {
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
        http!(self.theatre.server, bearer(self.theatre.staff) GET path => 200)
    }

    pub(super) async fn send(&mut self, request: &Request) -> Reply {
        let Request { token, line, key, body, .. } = request;
        let (method, path) = line.split_once(' ').unwrap();
        let json = Some(body.clone()).filter(|it| !it.is_null());
        let sending =
            self.theatre.server.call_with(method.parse().unwrap(), path, token, key, json);
        let reply = Box::pin(sending).await;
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
        self.ask(&self.theatre.staff, route, ids, body).await
    }

    /// Does the server's background work, and returns the emails since the last call.
    pub(super) async fn settle(&mut self) -> Vec<Email> {
        let Theatre { server, inbox, email_permits, .. } = self.theatre;
        if self.origin == Origin::Shop {
            for refund in
                http!(server, "shop" GET "/organisations/me/owed-refunds" => 200).list("/refunds")
            {
                self.shop_balance -= refund["amountMinor"].as_i64().unwrap();
                let (id, number) = (refund["bookingId"].as_str().unwrap(), &refund["number"]);
                http!(server, "shop" POST "/bookings/{id}/refunds/{number}/settle" {"reference": refund["key"]} => 200);
            }
        }
        for order in &self.orders {
            let id = order.id.parse().unwrap();
            assert!(
                Box::pin(reconcile_booking(&server.app, id, |_| panic!("a payment is open"))).await
            );
        }
        let changes = server.cluster.changes(self.emailed_revision).await;
        self.emailed_revision = changes.last().map_or(self.emailed_revision, |it| it.revision);
        let mut notifier = Notifier::new(server.app.clone(), Transport::Email);
        notifier.changes(ShardId(0), &changes).await.unwrap();
        drop(server.app.email_permits.acquire_many(*email_permits).await.unwrap());
        std::mem::take(&mut inbox.0.lock().unwrap())
    }
}
