//! Looks at the doors, the money and the staff's views on behalf of the oracle.

use api_oracle::{Credential, Night, Observation, Person, Scan, Seat, Subscription};
use serde_json::{Value, json};

use super::{BUYER_NAME, Scenario, cents, items, seat_number, text};
use crate::offline_door::DoorCase;
use crate::plan;
use crate::server::Request;

impl Scenario<'_> {
    pub(super) async fn observe(&mut self) -> Observation {
        self.read_provider_ledger();
        let mut seen = Observation {
            open_links: self.open_links.clone(),
            charged: self.charged,
            paid_back: self.paid_back,
            subscriptions: self.subscriptions().await,
            ..Observation::default()
        };

        for (&night, booking) in &self.bookings {
            let view = self.server.require(self.staff("GET /bookings/{}", &[booking])).await.text;
            // While an account exists, its address is shown with its orders.
            let shows_address =
                self.account_token.is_none() && view.contains(&self.address("buyer"));
            seen.shows_buyer.insert(night, view.contains(BUYER_NAME) || shows_address);
        }

        for night in self.oracle.nights() {
            if night >= self.oracle.next_night {
                seen.scans.extend(self.scan_all(night).await);
            }
        }

        // This comes last, since a success changes the tickets.
        seen.seized_seats = self.take_back_as_stranger().await;
        seen
    }

    fn read_provider_ledger(&mut self) {
        for line in self.server.take_ledger_lines() {
            match text(&line["op"]) {
                "succeed" => self.charged += cents(&line["amount"]),
                "refund" => self.paid_back += cents(&line["amount"]),
                _ => {}
            }
        }
    }

    async fn subscriptions(&self) -> Vec<Subscription> {
        if !self.cell.is_season() {
            return Vec::new();
        }

        let list =
            self.server.require(self.staff("GET /seasons/{}/subscribers", &[&self.season])).await;
        let seats =
            |subscriber: &Value| items(&subscriber["places"]).iter().map(seat_number).collect();
        list.list("/subscribers").iter().map(seats).collect()
    }

    /// Shows all cards, and all codes of a night, at its door.
    async fn scan_all(&mut self, night: Night) -> Vec<Scan> {
        let event = self.events[&night].id.clone();
        let list =
            self.server.require(self.staff("GET /events/{}/door-list", &[&event])).await.text;
        let now_ms = self.server.node.clock_ms();

        let mut scans = Vec::new();
        for shown in self.oracle.people.all_credentials() {
            if !plan::is_thorough(self.cell) && self.oracle.is_proven_by_cards(&shown, &scans) {
                continue;
            }

            let code = match &shown {
                Credential::Card(code) => code,
                Credential::Code(own_night, code) if *own_night == night => code,
                Credential::Code(..) | Credential::OrderLink(_) | Credential::TicketLink(_) => {
                    continue;
                }
            };

            let admitted_to = self.scan(&event, code).await.map(|number| Seat { night, number });
            self.report.door_cases.push(DoorCase::new(
                &event,
                &list,
                now_ms,
                code,
                admitted_to.is_some(),
            ));
            scans.push(Scan { shown, admitted_to });
        }
        scans
    }

    /// Returns the number of the seat to which a code admits, and undoes the admission.
    async fn scan(&mut self, event: &str, code: &str) -> Option<usize> {
        let scan = json!({"code": code, "eventId": event, "door": "South"});
        let answer = self.server.send(&self.staff("POST /tickets/redeem", &[]).with(scan)).await;
        if answer.status.is_client_error() {
            return None;
        }
        answer.expect_status(answer.status.is_success(), &"2xx or 4xx");

        let undo = self.staff("POST /tickets/{}/unredeem", &[answer.text_at("/ticketId")]);
        self.report.routes.insert(undo.route);
        self.server.require(undo).await;
        Some(seat_number(answer.at("/seat")))
    }

    async fn take_back_as_stranger(&self) -> Vec<Seat> {
        let mut seized = Vec::new();
        for seat in self.oracle.seats_of(Person::Friend) {
            for link in self.links_of(Person::Stranger, seat.night) {
                let ticket = self.ticket(seat).await;
                let take_back =
                    Request::new(&link, "POST /tickets/{}/take-back", &[text(&ticket["ticketId"])]);
                if self.server.send(&take_back).await.status.is_success() {
                    seized.push(seat);
                }
            }
        }
        seized
    }
}
