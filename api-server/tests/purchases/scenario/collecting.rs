//! Lets each person read their emails, follow every link that they ever got, and save all codes and cards.

use std::collections::BTreeSet;

use api_app::auth::orders::booking_of_token;
use api_base::email::Email;
use api_oracle::{Credential, Delivery, Night, Person};
use serde_json::Value;

use super::{Scenario, items, text};
use crate::cell::Channel;
use crate::server::Request;

/// Returns the path segment after each occurrence of `prefix`.
fn segments_after<'a>(text: &'a str, prefix: &'a str) -> impl Iterator<Item = &'a str> {
    text.split(prefix).skip(1).filter_map(|rest| rest.split([' ', '\n', '?', '/', '"', '#']).next())
}

impl Scenario<'_> {
    pub(super) async fn collect(&mut self) {
        let mut emails = self.server.take_emails().await;
        emails.retain(|email| email.to.ends_with(&self.domain));
        if self.report.was_interrupted {
            // A mail program drops an email whose Message-ID it has seen.
            let mut ids = BTreeSet::new();
            emails.retain(|email| email.dedup_key.clone().is_none_or(|id| ids.insert(id)));
        }
        self.emails = emails.iter().map(|email| self.read_email(email)).collect();

        self.open_links.clear();
        for person in [Person::Buyer, Person::Friend, Person::Stranger] {
            self.follow_links(person).await;
        }
        if let Some(token) = self.account_token.clone() {
            self.open_account(&token).await;
        }
        if self.cell.channel == Channel::DeskNoEmail {
            self.print_at_desk().await;
        }

        for email in &emails {
            self.save_pictures(email);
        }
    }

    fn night_of_link(&self, link: &str) -> Option<Night> {
        self.night_of_booking(&booking_of_token(link)?.to_string())
    }

    /// Returns somebody's links to a night's booking, oldest first.
    pub(super) fn links_of(&self, person: Person, night: Night) -> Vec<String> {
        let mut links = Vec::new();
        for credential in self.oracle.people.credentials_of(person) {
            if let Credential::OrderLink(link) = credential
                && self.night_of_link(link) == Some(night)
            {
                links.push(link.clone());
            }
        }
        links
    }

    fn read_email(&mut self, email: &Email) -> Delivery {
        let reader = self.oracle.people.reader_of(&email.to);
        self.report.log.push(format!("  email to {reader:?}: {}", email.subject));

        let mut linked_nights = BTreeSet::new();
        for link in segments_after(&email.text, "/orders/") {
            linked_nights.extend(self.night_of_link(link));
            self.oracle.people.receive(reader, Credential::OrderLink(link.to_owned()));
        }
        for link in segments_after(&email.text, "/t/") {
            self.oracle.people.receive(reader, Credential::TicketLink(link.to_owned()));
        }
        if self.account_token.is_some() {
            linked_nights.extend(
                segments_after(&email.text, "/bookings/")
                    .filter_map(|id| self.night_of_booking(id)),
            );
        }

        Delivery { address: email.to.clone(), subject: email.subject.clone(), linked_nights }
    }

    /// Recognises an email's QR codes among the codes that anybody has seen, which is cheaper than decoding them.
    fn save_pictures(&mut self, email: &Email) {
        let reader = self.oracle.people.reader_of(&email.to);
        for credential in self.oracle.people.all_credentials() {
            let (Credential::Code(_, code) | Credential::Card(code)) = &credential else {
                continue;
            };
            let picture = api_documents::tickets::png(code).unwrap();
            if email.attachments.iter().any(|attachment| attachment.bytes == picture) {
                self.oracle.people.receive(reader, credential);
            }
        }
    }

    async fn follow_links(&mut self, person: Person) {
        let mut has_seen_season = false;

        // The list grows meanwhile, since pages have further links.
        let mut next = 0;
        while let Some(credential) = self.oracle.people.credentials_of(person).get(next).cloned() {
            next += 1;
            match &credential {
                Credential::OrderLink(link) => {
                    let Some(night) = self.night_of_link(link) else { continue };
                    if !self
                        .save_tickets(
                            person,
                            Request::new(link, "GET /bookings/{}", &[&self.bookings[&night]]),
                        )
                        .await
                    {
                        continue;
                    }

                    // The buyer is content with one view of the season. Anybody else tries them all.
                    if person != Person::Buyer || !has_seen_season {
                        has_seen_season = self.save_cards(person, link, night).await;
                        self.save_links_on_page(person, link, night).await;
                    }
                    self.open_links.push((night, credential));
                }
                Credential::TicketLink(link) => {
                    self.save_tickets(person, Request::new("", "GET /ticket-links/{}", &[link]))
                        .await;
                }
                Credential::Code(..) | Credential::Card(_) => {}
            }
        }
    }

    async fn save_links_on_page(&mut self, person: Person, link: &str, night: Night) {
        let has_all = self.bookings.keys().all(|night| !self.links_of(person, *night).is_empty());
        if person == Person::Buyer && has_all {
            return;
        }

        let page = self.server.page(&format!("/bookings/{}", self.bookings[&night]), link).await;
        for found in segments_after(&page.text, "/orders/") {
            self.oracle.people.receive(person, Credential::OrderLink(found.to_owned()));
        }
    }

    async fn open_account(&mut self, token: &str) {
        for booking in self.bookings.clone().values() {
            self.save_tickets(Person::Buyer, Request::new(token, "GET /bookings/{}", &[booking]))
                .await;
        }
        self.save_cards(Person::Buyer, token, 0).await;
    }

    async fn print_at_desk(&mut self) {
        for night in self.oracle.nights() {
            let booking = self.server.require(self.staff_on(night, "GET /bookings/{}")).await;
            for ticket in items(booking.at("/tickets")) {
                if ticket["code"].is_string() {
                    self.save_code(Person::Buyer, ticket);
                } else {
                    // This takes the same right as printing, and gives the code as text.
                    let printed = self
                        .server
                        .send(&self.staff("GET /tickets/{}", &[text(&ticket["ticketId"])]))
                        .await;
                    if printed.status.is_success() {
                        self.save_code(Person::Buyer, &printed.json);
                    }
                }
            }
        }

        let token = self.server.theatre.staff_token.clone();
        self.save_cards(Person::Buyer, &token, 0).await;
    }

    /// Returns false if the request is refused.
    async fn save_tickets(&mut self, person: Person, request: Request) -> bool {
        let reply = self.server.send(&request).await;
        for ticket in items(reply.at("/tickets")) {
            self.save_code(person, ticket);
        }
        reply.status.is_success()
    }

    fn save_code(&mut self, person: Person, ticket: &Value) {
        if let Some(code) = ticket["code"].as_str() {
            let night = self.night_of_event(text(&ticket["eventId"]));
            self.oracle.people.receive(person, Credential::Code(night, code.to_owned()));
        }
    }

    /// Returns false if the booking leads to no season ticket.
    async fn save_cards(&mut self, person: Person, token: &str, night: Night) -> bool {
        if !self.cell.is_season() {
            return false;
        }

        let reply = self
            .server
            .send(&Request::new(token, "GET /bookings/{}/season", &[&self.bookings[&night]]))
            .await;
        for card in items(reply.at("/cards")) {
            self.oracle.people.receive(person, Credential::Card(text(&card["code"]).to_owned()));
        }
        reply.status.is_success()
    }
}
