//! Compares the emails with the model, and takes from them the links that people know.
//!
//! Under faults, the servers promise less:
//! - An email may come late, and more than once. It must then fit some earlier state, and a refusal may seem to cause it.
//! - The tickets may be sent before the provider's risk score withholds them. The door must refuse them all the same.

use api_app::auth::orders::booking_of_token;
use api_base::email::Email;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::Stop;
use super::history::{History, printed_cents};
use super::model::{Holder, ModelOrder, Ticket};
use super::tickets::PICTURE;
use super::wait::Wait;

/// Returns the words that follow `start`.
fn words_after<'a>(text: &'a str, start: &'a str) -> impl Iterator<Item = &'a str> {
    text.split(start).skip(1).filter_map(|rest| rest.split([' ', '\n', '?', '/']).next())
}

/// Returns the refund to the card that the email of a cancellation or a move promises.
fn promised_cents(email: &Email) -> i64 {
    if email.subject.starts_with("Your refund") {
        return 0;
    }
    let promises = email.text.split("You get ").skip(1).filter_map(|rest| rest.split_once(' '));
    let to_card = promises.filter(|(_, rest)| rest.starts_with("back, to the payment method"));
    to_card.map(|(amount, _)| printed_cents(amount)).sum()
}

fn pictures(email: &Email) -> impl Iterator<Item = String> {
    let codes = email.attachments.iter().filter(|it| it.name.starts_with("ticket-"));
    codes.map(|it| format!("{PICTURE}{}", STANDARD.encode(&it.bytes)))
}

fn picture(ticket: &Ticket) -> &str {
    &ticket.code.as_ref().unwrap().1
}

impl History<'_> {
    /// Waits until each holder has a way to see their tickets.
    pub(super) async fn await_links(&mut self) -> Result<(), Stop> {
        self.receive().await;
        let wait = self.theatre.begin_wait();
        while let Some(missing) = self.missing_link().await {
            self.await_email(wait, missing).await?;
        }
        Ok(())
    }

    pub(super) async fn check_emails(&mut self) -> Result<(), Stop> {
        let wait = self.theatre.begin_wait();
        while let Some(missing) = self.missing_email() {
            self.await_email(wait, missing).await?;
        }
        self.emails.iter().for_each(|email| self.check_recipient(email));
        if self.theatre.has_faults() {
            self.earlier.extend_from_slice(&self.orders);
        } else {
            assert!(
                !self.must_be_silent || self.emails.is_empty(),
                "a repeat or a refusal sent an email"
            );
            assert_eq!(self.unreported_refunds(), 0, "refunds to the card in emails");
        }
        self.emails.clear();
        self.due_emails.clear();
        Ok(())
    }

    /// Waits for any further email. `missing` is the message if none comes.
    async fn await_email(&mut self, wait: Wait, missing: String) -> Result<(), Stop> {
        let received = self.emails.len();
        while wait.pause().await {
            self.receive().await;
            if self.emails.len() > received {
                return Ok(());
            }
        }
        Err(Stop::Failed(missing))
    }

    async fn receive(&mut self) {
        for email in self.theatre.servers.take_emails().await {
            // The owner's email about the shop's key may be late too.
            if self.theatre.has_faults() && email.to == self.theatre.address("organiser") {
                continue;
            }
            self.log.push(format!("  email to {}: {}", email.to, email.subject));
            self.follow_links(&email).await;
            self.emails.push(email);
        }
    }

    async fn follow_links(&mut self, email: &Email) {
        let (theatre, may_be_late) = (self.theatre, self.theatre.has_faults());
        for token in words_after(&email.text, "/orders/") {
            let id = booking_of_token(token).expect(token).to_string();
            if may_be_late && http!(theatre, bearer(token) GET "/bookings/{id}").status == 401 {
                continue;
            }
            let order =
                self.orders.iter_mut().find(|it| it.id == id).expect("a link to an own order");
            assert_eq!(order.address.as_ref(), Some(&email.to), "the recipient of an order's link");
            order.link = Some(token.to_owned());
        }
        for token in words_after(&email.text, "/t/").filter(|_| email.to.starts_with("friend")) {
            let seen = http!(theatre, anyone GET "/ticket-links/{token}");
            if may_be_late && seen.status.is_client_error() {
                continue;
            }
            check!(seen => 200);
            let order =
                self.orders.iter_mut().find(|it| it.reference == seen.text_at("/bookingReference"));
            order.expect("a link to an own ticket").friend_links.push(token.to_owned());
        }
    }

    async fn missing_link(&self) -> Option<String> {
        for order in self.orders.iter().filter(|it| it.live().next().is_some()) {
            if order.address.is_some() && self.buyer_token(order).is_none() {
                return Some(format!("the buyer got no link to {}", order.id));
            }
            for ticket in
                order.live().filter(|it| it.holder == Holder::Friend && order.is_valid(it))
            {
                let seen = self.seen_by(order, Holder::Friend).await.unwrap_or_default();
                if !seen.iter().any(|it| it["ticketId"] == ticket.id) {
                    return Some(format!("the friend got no link to {}", ticket.id));
                }
            }
        }
        None
    }

    /// Returns each valid ticket with the address of its holder.
    fn valid_tickets<'a>(&self, orders: &'a [ModelOrder]) -> Vec<(String, &'a Ticket)> {
        let all = orders.iter().flat_map(|order| order.live().map(move |it| (order, it)));
        let valid = all.filter(|(order, it)| order.is_valid(it));
        valid.filter_map(|(order, it)| Some((self.address(order, it.holder)?, it))).collect()
    }

    /// Expects an email with `words` for the holder of each ticket that is valid in `valid`, but not in `void`.
    pub(super) fn expect_for_tickets(
        &mut self,
        valid: &[ModelOrder],
        void: &[ModelOrder],
        words: &str,
    ) {
        let unchanged = self.valid_tickets(void);
        for (address, ticket) in self.valid_tickets(valid) {
            if unchanged.iter().all(|it| it.1.id != ticket.id) {
                self.due_emails.push((address, words.to_owned()));
            }
        }
    }

    fn check_recipient(&self, email: &Email) {
        let orders = self.earlier.iter().chain(&self.before).chain(&self.orders);
        let mut people = orders.flat_map(|order| {
            let holders = order.tickets.iter().map(|it| it.holder).chain([Holder::Buyer]);
            holders.filter_map(|it| self.address(order, it))
        });
        assert!(people.any(|it| it == email.to), "an email to a stranger, {}", email.to);
        let first = self.earlier.first().unwrap_or(&self.orders[0]);
        if self.theatre.has_faults()
            && first.is_under_review
            && first.address.as_ref() == Some(&email.to)
        {
            return;
        }
        let valid = [&self.earlier, &self.orders].into_iter().flat_map(|it| self.valid_tickets(it));
        let held = Vec::from_iter(valid.filter(|it| it.0 == email.to).map(|it| picture(it.1)));
        assert!(
            email.subject.starts_with("Your season ticket")
                || pictures(email).all(|it| held.contains(&&*it)),
            "{} got a code that is not theirs",
            email.to
        );
        let says_valid = email.text.contains("Your tickets stay valid")
            || (email.text.contains("stay valid") && !email.text.contains("sent on"));
        assert!(!held.is_empty() || !says_valid, "{} holds nothing that stays valid", email.to);
    }

    /// Names an email that the last step owes, and that has not come.
    fn missing_email(&self) -> Option<String> {
        let sent_to =
            |address: &str| Vec::from_iter(self.emails.iter().filter(|it| it.to == address));
        for (address, ticket) in self.valid_tickets(&self.orders) {
            let is_new =
                !self.before.iter().flat_map(|it| &it.tickets).any(|it| it.code == ticket.code);
            // The email for several dates shows no ticket codes.
            let has_files_only = |email: &&Email| {
                email.attachments.iter().any(|file| file.name.ends_with(".pdf"))
                    && pictures(email).next().is_none()
            };
            if is_new
                && !sent_to(&address).iter().any(has_files_only)
                && (self.orders.len() == 1 || !self.before.is_empty())
                && !sent_to(&address).into_iter().flat_map(pictures).any(|it| it == picture(ticket))
            {
                return Some(format!("{address} did not get the new code of {}", ticket.id));
            }
        }
        for (address, ticket) in self.valid_tickets(&self.before) {
            let has_it = |order: &ModelOrder| {
                order.live().any(|it| it.id == ticket.id && order.is_valid(it))
            };
            if !self.orders.iter().any(has_it) && sent_to(&address).is_empty() {
                return Some(format!("{address} was not told that {} has ended", ticket.id));
            }
        }
        for (address, words) in &self.due_emails {
            let has_words = |it: &&Email| it.text.contains(words) || it.subject.contains(words);
            if !sent_to(address).iter().any(has_words) {
                return Some(format!("no email to {address} says {words:?}"));
            }
        }
        let cents = self.unreported_refunds();
        (cents > 0).then(|| format!("no email reports {cents} cents that went back to the card"))
    }

    /// Returns the last step's refunds to the card, less those that emails report.
    fn unreported_refunds(&self) -> i64 {
        if self.before.is_empty() || self.orders.iter().any(|it| it.address.is_none()) {
            return 0;
        }
        let on_card = |orders: &[ModelOrder]| orders.iter().map(|it| it.on_card).sum::<i64>();
        let reported = self.emails.iter().flat_map(|it| words_after(&it.text, "We have refunded "));
        let reported: i64 = reported.map(printed_cents).sum();

        // A promised refund is reported again only if a shop pays it.
        let unconfirmed = on_card(&self.before) - on_card(&self.orders) - reported;
        let promised: i64 = self.emails.iter().map(promised_cents).sum();
        if unconfirmed > 0 { unconfirmed - promised } else { unconfirmed }
    }
}
