//! Compares what people are shown with the model. They know only the links and codes that were sent to them.

use serde_json::{Value, json};

use super::history::{History, items, printed_cents};
use super::model::{Holder, ModelOrder, Origin};
use crate::transcript::Reply;

pub(super) const PICTURE: &str = "data:image/png;base64,";

/// A scan, with the server's answer and all that an offline door would know.
#[derive(Clone, Debug)]
pub struct DoorCase {
    pub event: String,
    pub list: Value,
    pub now_ms: u64,
    /// Has a `code`, or the `ticketId` of a visitor who was found by name.
    pub shown: Value,
    /// The server's error code. It is empty if the visitor was admitted.
    pub refusal: String,
    /// The server's `cardReason`, or empty.
    pub card_reason: String,
}

impl DoorCase {
    pub fn new(event: &str, list: Value, now_ms: u64, shown: Value, answer: &Reply) -> Self {
        let refusal = if answer.status.is_success() { "" } else { answer.text_at("/code") };
        let card_reason = answer.json["cardReason"].as_str().unwrap_or_default().to_owned();
        let (event, refusal) = (event.to_owned(), refusal.to_owned());
        Self { event, list, now_ms, shown, refusal, card_reason }
    }
}

/// Adds up the amounts that precede `end`.
fn sum_before(text: &str, end: &str) -> i64 {
    text.match_indices(end)
        .map(|(at, _)| printed_cents(text[..at].rsplit('$').next().unwrap()))
        .sum()
}

impl History<'_> {
    pub(super) async fn check_tickets(&mut self) {
        let lists = self.check_door_lists().await;
        for at in 0..self.orders.len() {
            self.check_holders(at).await;
            self.check_page(at).await;

            let order = &self.orders[at];
            let cases = self.check_door(order, &lists[order.date]).await;
            self.door_cases.extend(cases);
        }
    }

    /// Returns the tickets that the API shows to a holder; `None` if they have no way to ask.
    pub(super) async fn seen_by(&self, order: &ModelOrder, holder: Holder) -> Option<Vec<Value>> {
        let server = self.theatre;
        let token = match holder {
            Holder::Buyer => self.buyer_token(order)?,
            Holder::Bob => {
                order.live().any(|it| it.holder == holder).then(|| self.theatre.bob.clone())?
            }
            Holder::Friend => {
                let mut all = Vec::new();
                for link in &order.friend_links {
                    all.extend_from_slice(items(
                        http!(server, anyone GET "/ticket-links/{link}").at("/tickets"),
                    ));
                }
                return Some(all);
            }
        };
        Some(
            items(
                http!(server, bearer(token) GET ("/bookings/{}", order.id) => 200).at("/tickets"),
            )
            .to_vec(),
        )
    }

    async fn check_holders(&mut self, at: usize) {
        let order = self.orders[at].clone();
        // A corrected address gets no link to an order that has no tickets left.
        let has_link = self.buyer_token(&order).is_some();
        assert_eq!(
            has_link,
            order.address.is_some() && (has_link || order.live().next().is_some()),
            "the buyer's link to {}",
            order.id
        );
        for link in &order.ended_links {
            http!(self.theatre, bearer(link) GET ("/bookings/{}", order.id) => 401);
        }
        for holder in [Holder::Buyer, Holder::Friend, Holder::Bob] {
            let Some(seen) = self.seen_by(&order, holder).await else { continue };
            for ticket in &mut self.orders[at].tickets {
                let view =
                    seen.iter().find(|it| it["ticketId"] == ticket.id).unwrap_or(&Value::Null);
                if ticket.is_gone || ticket.holder != holder {
                    check!(view => .code == null);
                } else if order.is_valid(ticket) {
                    check!(view => .status == order.status(ticket), .ticketType == ticket.kind.ticket_type());
                    let code =
                        ["code", "qrCode"].map(|it| view[it].as_str().unwrap().to_owned()).into();
                    let known = ticket.code.get_or_insert(code);
                    assert_eq!(view["code"], known.0, "the code of {} has changed", ticket.id);
                } else if holder != Holder::Friend || !view.is_null() {
                    check!(view => .status == order.status(ticket));
                }
            }
        }
    }

    async fn check_page(&self, at: usize) {
        let order = &self.orders[at];
        let Some(token) = self.buyer_token(order) else { return };
        let name = if self.origin == Origin::Account { "session" } else { "order" };
        // The name has the prefix only if the public URL has TLS.
        let cookie = format!("__Host-rowlock_{name}={token}; rowlock_{name}={token}");
        let page = http!(self.theatre, anyone GET root ("/bookings/{}", order.id) ["cookie": cookie] => 200);
        let shown = order.live().filter(|it| it.holder == Holder::Buyer && order.is_valid(it));
        let shown = Vec::from_iter(shown.map(|it| &it.code.as_ref().unwrap().1));
        assert_eq!(
            page.text.matches(PICTURE).count() - page.text.matches("<h2>Season card").count(),
            shown.len(),
            "codes on the page of {}",
            order.id
        );
        assert!(
            shown.iter().all(|it| page.text.contains(*it)),
            "wrong code on the page of {}",
            order.id
        );
        let refunds = [" was refunded to you", " will be refunded to you"]
            .map(|it| sum_before(&page.text, it));
        // The orders of a history are one purchase, and each of their pages states the refunds of all.
        let paid: i64 = self.orders.iter().map(|it| it.refunded - it.owed - it.credited).sum();
        let owed: i64 = self.orders.iter().map(|it| it.owed).sum();
        assert_eq!(refunds, [paid, owed], "paid and owed refunds on the page of {}", order.id);
        let is_moved = self.orders.iter().any(|it| it.moved_from == Some(at));
        assert_eq!(
            page.text.to_lowercase().contains("moved to"),
            is_moved,
            "a move on the page of {}",
            order.id
        );
    }

    /// Scans every code that was ever shown, and undoes the admissions.
    async fn check_door(&self, order: &ModelOrder, list: &Value) -> Vec<DoorCase> {
        let server = self.theatre;
        let scan = async |body: Value| http!(server, bearer(self.theatre.staff) POST "/tickets/redeem" {..body, "door": "South"});
        let mut cases = Vec::new();
        let mut record = |shown: Value, answer: &Reply| {
            let event = &self.dates[order.date].id;
            cases.push(DoorCase::new(event, list.clone(), server.servers.now_ms(), shown, answer));
        };

        // The purchase matrix checks that a card follows a ticket whose code has changed.
        for (ticket, card) in order.tickets.iter().zip(&order.cards) {
            let answer = scan(json!({"code": card, "eventId": self.dates[order.date].id})).await;
            record(json!({"code": card}), &answer);
            if order.status(ticket) == "VALID" && !ticket.is_used() && ticket.old_codes.is_empty() {
                check!(answer => 200, .ticketId == ticket.id);
            }
            if answer.status.is_success() {
                let admitted = answer.text_at("/ticketId");
                http!(server, bearer(self.theatre.staff) POST "/tickets/{admitted}/unredeem" => 200);
            }
        }
        for ticket in &order.tickets {
            for code in &ticket.old_codes {
                let answer = scan(json!({"code": code})).await;
                record(json!({"code": code}), &answer);
                assert!(answer.status.is_client_error(), "an old code of {} admits", ticket.id);
            }
            let by_name = json!({"ticketId": ticket.id});
            let by_code = ticket.code.as_ref().map(|it| json!({"code": it.0}));
            let answer = scan(by_code.clone().unwrap_or_else(|| by_name.clone())).await;
            by_code.into_iter().chain([by_name]).for_each(|shown| record(shown, &answer));
            match order.status(ticket) {
                _ if ticket.is_gone => {
                    answer.expect_status(answer.status.is_client_error(), &"4xx")
                }
                "VOID" => check!(answer => .code == "ticket-void"),
                "UNDER_REVIEW" => check!(answer => .code == "order-under-review"),
                "REDEEMED" => check!(answer => .code == "ticket-redeemed"),
                _ => {
                    check!(answer => 200);
                    http!(server, bearer(self.theatre.staff) POST ("/tickets/{}/unredeem", ticket.id) => 200);
                }
            }
        }
        cases
    }

    /// Returns the list of each date.
    async fn check_door_lists(&self) -> Vec<Value> {
        let mut lists = Vec::new();
        for (at, date) in self.dates.iter().enumerate() {
            let list = self.get(&format!("/events/{}/door-list", date.id)).await;
            let mut seen = Vec::from_iter(
                list.texts("/tickets/*/ticketId").into_iter().zip(list.texts("/tickets/*/status")),
            );
            let mut expected = Vec::new();
            for order in self.orders.iter().filter(|it| it.date == at) {
                expected
                    .extend(order.live().map(|it| (it.id.clone(), order.status(it).to_owned())));
            }
            seen.sort_unstable();
            expected.sort_unstable();
            assert_eq!(seen, expected, "the door list");

            let orders = self.orders.iter().filter(|order| order.date == at);
            for ticket in orders.flat_map(|order| &order.tickets) {
                let is_ended =
                    items(list.at("/ended")).iter().any(|row| row["ticketId"] == ticket.id);
                assert_eq!(
                    is_ended, ticket.is_gone,
                    "{} among the door list's ended tickets",
                    ticket.id
                );
            }
            lists.push(list.json);
        }
        lists
    }
}
