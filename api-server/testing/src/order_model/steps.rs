//! The steps of a history. Each returns `None` if it does not apply, or was refused as the model predicted.

use serde_json::{Value, json};

use super::history::{History, cents, dollars, items};
use super::model::{Chargeback, Holder, ModelOrder, Origin, RETURN_FEE, Sale};
use super::start::{payment, start_time};

const GRACE_SECONDS: u64 = 3_600;
/// A repeat always applies, and is one draw in ten.
const DRAWS_MAX: usize = 1_000;

impl History<'_> {
    /// Draws until a step has sent a request.
    pub(super) async fn step(&mut self) {
        self.before.clone_from(&self.orders);
        let pause_ms = self.pick([1, 1_000, 120_000]);
        self.theatre.servers.advance(pause_ms);
        let logged = self.log.len();
        for _ in 0..DRAWS_MAX {
            let at = self.any(0..self.orders.len()).unwrap();
            let date = if self.one_in(4) { self.pick([0, 1]) } else { self.orders[at].date };
            match self.any(0..100).unwrap() {
                0..10 => self.repeat().await,
                10..21 => Box::pin(self.move_places(at)).await,
                21..27 => self.exchange(at).await,
                27..30 => self.refund_places(at).await,
                30..35 => self.return_places(at).await,
                35..37 => self.refund_amount(at).await,
                37..40 => self.settle_refund(at).await,
                40..45 => self.charge_back().await,
                45..55 => self.reverse_chargeback().await,
                55..63 => self.pass_on(at).await,
                63..66 => self.renew_codes(at).await,
                66..69 => self.change_buyer(at).await,
                69..70 => self.resend(at).await,
                70..71 => self.void(at).await,
                71..77 => self.use_door(at).await,
                77..87 => self.review(at).await,
                _ if self.dates[date].sale == Sale::Cancelled => None,
                87..90 => self.cancel(date).await,
                90..93 => self.reschedule(date).await,
                93..98 => self.change_terms(date).await,
                _ => self.change_other_sales(date).await,
            };
            if self.log.len() > logged {
                return;
            }
        }
        panic!("none of {DRAWS_MAX} steps applies");
    }

    /// P4: repeats an earlier request with its key. The model stays as it is.
    async fn repeat(&mut self) -> Option<()> {
        let reach = self.pick([3, 6, usize::MAX]);
        let at = self.any((0..self.accepted.len()).rev().take(reach))?;
        let request = self.accepted[at].clone();
        let before = self.settings().await;
        let reply = self.send(&request).await;
        let has_ended = self.orders.iter().any(|it| it.ended_links.contains(&request.token));
        let is_right = reply.status.is_success() || (has_ended && reply.status == 401);
        reply.expect_status(is_right, &"2xx for a repeat");
        assert_eq!(self.settings().await, before, "a repeat changed an event");
        self.must_be_silent = true;
        Some(())
    }

    async fn settings(&self) -> Vec<Value> {
        let mut all = Vec::new();
        for date in &self.dates {
            let event = self.get(&format!("/events/{}", date.id)).await;
            all.extend(["/status", "/date"].map(|field| event.at(field).clone()));
            for part in ["terms", "prices", "transfers", "blocked"] {
                all.push(self.get(&format!("/events/{}/{part}", date.id)).await.json);
            }
        }
        all
    }

    /// Returns one of an order's places, or all.
    fn some_places(&mut self, at: usize, all_one_in: u32) -> Option<Vec<usize>> {
        let all = self.orders[at].places();
        let one = self.any(all.clone())?;
        Some(if self.one_in(all_one_in) { all } else { vec![one] })
    }

    async fn move_places(&mut self, at: usize) -> Option<()> {
        let places = self.some_places(at, 2)?;
        let mut old = self.orders[at].clone();
        let date = 1 - old.date;
        (self.dates[date].is_selling() && self.orders.len() < 4).then_some(())?;
        let mut kinds = Vec::from_iter(places.iter().map(|&it| old.tickets[it].kind));
        kinds.sort_unstable();
        if self.one_in(2) {
            kinds = self.kinds(places.len());
        }
        let mut new = self.hold_at_desk(date, &kinds, Value::Null).await;

        // The desk applies the order's code to the hold, unless the code has expired.
        new.promotion = old.promotion.filter(|_| !self.one_in(3));
        if let Some(promotion) = new.promotion {
            let code = json!({"code": promotion.code()});
            self.staff("POST /bookings/{}/promotion", &new.id, code).await;
        }
        new.take_discount(&old, &places);

        let is_allowed = old.chargebacks.is_empty()
            && !old.is_under_review
            && places.iter().all(|&it| old.tickets[it].can_be_given_up());
        let mut price = new.total();
        let mut body = json!({"toBookingId": new.id, "places": places});
        let mut has_tender = true;
        if !self.one_in(3) {
            body["carryPayment"] = json!(true);
            let value = old.give_up(&places);
            if old.places().is_empty() {
                // Goodwill goes with the last tickets, each of which is worth more.
                new.reduction += old.reduction;
                price = new.total();
            }
            has_tender = price > value || self.one_in(3);
            new.carried_in = price.min(value);
            new.on_card = old.on_card.min(new.carried_in);
            new.is_paid_at_desk = new.on_card == 0;
            old.carried_out += new.carried_in;
            old.on_card -= new.on_card;
            old.refund(value - new.carried_in, has_tender);
        } else {
            let is_separate = self.one_in(3);
            body["refundSeparately"] = json!(is_separate);
            let value = old.return_places(&places);
            old.refund(value, !is_separate);
            old.credited += if is_separate { 0 } else { value.min(price) };
        }
        if has_tender {
            body["tender"] = json!(self.pick(["cash", "card"]));
        }
        if self
            .attempt(&self.theatre.staff, "POST /bookings/{}/move", &old.id, body, is_allowed)
            .await
            .is_none()
        {
            self.staff("DELETE /bookings/{}", &new.id, Value::Null).await;
            self.must_be_silent = true;
            return None;
        }
        self.orders.push(ModelOrder {
            paid: price,
            address: old.address.clone(),
            moved_from: Some(at),
            ..new
        });
        self.orders[at] = old;
        self.expect_email(at, Holder::Buyer, "moved");
        Some(())
    }

    async fn exchange(&mut self, at: usize) -> Option<()> {
        let mut order = self.orders[at].clone();
        let place = self.any(order.places())?;
        let old = order.tickets[place].clone();
        (!self.dates[order.date].is_cancelling).then_some(())?;
        let kind = self.kinds(1)[0];
        let price = if kind == old.kind { old.price } else { self.dates[order.date].price(kind) };
        order.give_up(&[place]);
        order.add_ticket(kind, price, old.holder);
        let difference = order.total() - self.orders[at].total();
        let mut body = self.cart(order.date, &[kind]);
        body["givePlaces"] = json!([place]);
        if difference > 0 {
            body["paid"] = payment(self.pick(["cash", "card"]), difference);
            order.paid += difference;
        } else {
            order.refund(-difference, false);
        }
        let is_allowed = order.chargebacks.is_empty() && !old.is_used() && !old.is_void;
        self.attempt(
            &self.theatre.staff,
            "POST /bookings/{}/exchange",
            &order.id,
            body,
            is_allowed,
        )
        .await?;
        self.orders[at] = order;
        Some(())
    }

    async fn refund_places(&mut self, at: usize) -> Option<()> {
        let places = self.some_places(at, 6)?;
        let order = self.orders[at].clone();
        let includes_used = self.one_in(2);
        let tender = self.one_in(3).then_some("cash");
        let body = json!({"places": places, "reason": "ill", "includeUsed": includes_used, "tender": tender});
        let is_allowed = includes_used || !places.iter().any(|&it| order.tickets[it].is_used());
        self.attempt(&self.theatre.staff, "POST /bookings/{}/refund", &order.id, body, is_allowed)
            .await?;
        let value = self.orders[at].return_places(&places);
        self.orders[at].refund(value, tender.is_some());
        Some(())
    }

    async fn return_places(&mut self, at: usize) -> Option<()> {
        let order = self.orders[at].clone();
        let place = self.any(order.places())?;
        let token = self.buyer_token(&order)?;
        let is_own = self.origin == Origin::Account
            || (matches!(self.origin, Origin::Guest | Origin::Shop) && !order.is_paid_at_desk);
        (is_own || self.one_in(5)).then_some(())?;
        let is_allowed = is_own
            && order.terms.allows_returns
            && order.chargebacks.is_empty()
            && !self.dates[order.date].is_cancelling
            && order.tickets[place].can_be_given_up();
        let body = json!({"places": [place], "reason": "away"});
        self.attempt(&token, "POST /bookings/{}/refund", &order.id, body, is_allowed).await?;
        let value = self.orders[at].return_places(&[place]);
        self.orders[at].refund((value - RETURN_FEE).max(0), false);
        Some(())
    }

    async fn refund_amount(&mut self, at: usize) -> Option<()> {
        let order = self.orders[at].clone();
        // Each ticket stays worth more than the reduction and the return fee.
        (order.total() > 0 && order.reduction < 500).then_some(())?;
        let tender = self.one_in(3).then_some("cash");
        let body = json!({"amount": 2.5, "reason": "pillar", "tender": tender});
        let is_allowed = order.chargebacks.is_empty();
        self.attempt(&self.theatre.staff, "POST /bookings/{}/refund", &order.id, body, is_allowed)
            .await?;
        self.orders[at].reduction += 250;
        self.orders[at].refund(250, tender.is_some());
        Some(())
    }

    async fn settle_refund(&mut self, at: usize) -> Option<()> {
        (self.orders[at].owed > 0).then_some(())?;
        let order = self.get(&format!("/bookings/{}", self.orders[at].id)).await;
        let refund = self.any(order.list("/refunds").iter().filter(|it| it["status"] == "OWED"))?;
        let body = json!({"reference": "till", "tender": self.one_in(2).then_some("cash")});
        self.staff(
            "POST /bookings/{}/refunds/{}/settle",
            &format!("{order} {}", refund["number"]),
            body,
        )
        .await;
        self.orders[at].owed -= cents(&refund["amount"]);
        Some(())
    }

    /// The bank knows only the first order, wherever its money is now. The matrix of purchases tests chargebacks that are
    /// spread over several.
    async fn charge_back(&mut self) -> Option<()> {
        let has_money = |order: &&ModelOrder| order.total() + order.owed + order.on_card > 0;
        (self.orders.iter().filter(has_money).count() == 1).then_some(())?;

        let first = &self.orders[0];
        let standing: i64 = self.orders.iter().map(ModelOrder::charged_back).sum();
        let charge = match first.is_paid_at_desk {
            true => first.total() + first.owed,
            false => self.orders.iter().map(|it| it.on_card).sum(),
        };
        let id = first.id.clone();
        let amount = self.pick([charge, charge, 1_000]).min(charge - standing);
        (amount > 0).then_some(())?;
        let reference = format!("case-{}", self.log.len());
        let voids = self.one_in(2);
        let body = json!({"reference": reference, "amount": dollars(amount), "reason": "fraud", "voidTickets": voids});
        self.staff("POST /bookings/{}/chargebacks", &id, body).await;
        let (before, mut recorded) = (self.orders.clone(), 0);
        for at in 0..self.orders.len() {
            let seen = self.get(&format!("/bookings/{}", self.orders[at].id)).await;
            let order = &mut self.orders[at];
            match items(seen.at("/chargebacks")).iter().find(|it| it["reference"] == reference) {
                Some(share) => {
                    let amount = cents(&share["amount"]);
                    order.charge_back(Chargeback { reference: reference.clone(), amount, voids });
                    recorded += amount;
                }
                None => assert!(
                    order.total().min(order.on_card) <= order.charged_back(),
                    "no chargeback on {seen}"
                ),
            }
        }
        assert_eq!(recorded, amount, "the shares of a chargeback");
        self.expect_for_tickets(&before, &self.orders.clone(), "Your tickets are no longer valid");
        Some(())
    }

    async fn reverse_chargeback(&mut self) -> Option<()> {
        let standing = Vec::from_iter(self.orders.iter().flat_map(|it| it.chargebacks.clone()));
        let reference = self.any(standing)?.reference;
        let ids = format!("{} {reference}", self.orders[0].id);
        self.staff("POST /bookings/{}/chargebacks/{}/reverse", &ids, Value::Null).await;
        let before = self.orders.clone();
        self.orders.iter_mut().for_each(|it| it.reverse(&reference));
        self.expect_for_tickets(&self.orders.clone(), &before, "Your tickets are valid again");
        Some(())
    }

    async fn pass_on(&mut self, at: usize) -> Option<()> {
        let order = self.orders[at].clone();
        let place = self.any(order.places())?;
        let ticket = &order.tickets[place];
        let mut token = self.buyer_token(&order)?;
        let has_account = self.origin == Origin::Account;
        let (route, body, to) = match ticket.holder {
            Holder::Buyer if has_account && self.one_in(2) => (
                "POST /tickets/{}/transfer",
                json!({"userId": self.theatre.subject("bob")}),
                Holder::Bob,
            ),
            Holder::Buyer => (
                "POST /tickets/{}/send",
                json!({"email": self.address(&order, Holder::Friend)}),
                Holder::Friend,
            ),
            Holder::Friend => ("POST /tickets/{}/take-back", Value::Null, Holder::Buyer),
            Holder::Bob => {
                token.clone_from(&self.theatre.bob);
                (
                    "POST /tickets/{}/transfer",
                    json!({"userId": self.theatre.subject("ann")}),
                    Holder::Buyer,
                )
            }
        };
        let is_forbidden =
            self.dates[order.date].forbids_transfers && ticket.holder != Holder::Friend;
        self.attempt(&token, route, &ticket.id, body, order.can_be_sent(ticket) && !is_forbidden)
            .await?;
        self.orders[at].tickets[place].give_to(to);
        Some(())
    }

    async fn renew_codes(&mut self, at: usize) -> Option<()> {
        let order = self.orders[at].clone();
        self.any(order.renewable())?;
        self.ask(&self.buyer_token(&order)?, "POST /bookings/{}/new-codes", &order.id, Value::Null)
            .await;
        for order in &mut self.orders {
            order.replace_codes(Some);
            order.end_link();
        }
        self.expect_email(at, Holder::Buyer, "New ticket codes");
        Some(())
    }

    /// Moves link all orders of a history, so they all change.
    async fn change_buyer(&mut self, at: usize) -> Option<()> {
        let order = self.orders[at].clone();
        self.any(order.renewable())?;
        let is_allowed = self.origin != Origin::Account;
        if is_allowed && order.address.is_some() && self.one_in(4) {
            self.staff("DELETE /bookings/{}/buyer", &order.id, Value::Null).await;
            self.orders.iter_mut().for_each(|order| order.address = None);
        } else {
            let address = self.theatre.address(&format!("buyer{}.{}", self.seed, self.log.len()));
            let recalls = self.one_in(3);
            let keeps_codes = !recalls
                && matches!(self.origin, Origin::Desk | Origin::Imported)
                && self.one_in(2);
            let body = json!({"name": "Cy Lund", "email": address, "recallTickets": recalls, "keepCodes": keeps_codes});
            self.attempt(
                &self.theatre.staff,
                "PUT /bookings/{}/buyer",
                &order.id,
                body,
                is_allowed,
            )
            .await?;
            for order in &mut self.orders {
                order.address = Some(address.clone());
                // A visitor may have read the wrong address's email, and must not come back with that code.
                order.replace_codes(|holder| {
                    let is_meant = recalls || (!keeps_codes && holder == Holder::Buyer);
                    is_meant.then_some(Holder::Buyer)
                });
            }
        }
        self.orders.iter_mut().for_each(ModelOrder::end_link);
        Some(())
    }

    async fn resend(&mut self, at: usize) -> Option<()> {
        let order = self.orders[at].clone();
        self.any(order.renewable())?;
        let route = "POST /bookings/{}/resend";
        self.attempt(&self.theatre.staff, route, &order.id, Value::Null, order.address.is_some())
            .await?;
        self.expect_email(at, Holder::Buyer, &order.reference);
        Some(())
    }

    async fn void(&mut self, at: usize) -> Option<()> {
        let place = self.any(self.orders[at].places())?;
        let ticket = self.orders[at].tickets[place].clone();
        self.orders[at].can_be_sent(&ticket).then_some(())?;
        self.staff("POST /tickets/{}/void", &ticket.id, json!({"reason": "stolen"})).await;
        self.orders[at].tickets[place].is_void = true;
        Some(())
    }

    async fn use_door(&mut self, at: usize) -> Option<()> {
        let order = self.orders[at].clone();
        let inside = order.places().into_iter().find(|&it| order.tickets[it].is_inside);
        let place = inside.or_else(|| self.any(order.places()))?;
        let ticket = Some(&order.tickets[place]).filter(|it| order.is_valid(it))?;
        let mut scan = json!({"code": ticket.code.as_ref()?.0, "door": "North"});
        if ticket.is_inside {
            // An offline door sends the exit of an earlier visit.
            let mut late = scan.clone();
            late["door"] = json!("South");
            late["scannedAt"] = json!("2020-01-01T19:00:00Z");
            self.attempt(&self.theatre.staff, "POST /tickets/leave", "", late, false).await;
        }
        match (ticket.is_inside, self.one_in(3)) {
            (false, true) if !ticket.has_left => {
                scan["scanId"] = json!(format!("scan-{}", self.log.len()));
                scan["scannedAt"] = json!(api_base::time::rfc3339(self.theatre.servers.now_ms()));
                self.on_date("POST /events/{}/scans", order.date, json!({"scans": [scan]})).await;
            }
            (false, _) => drop(self.staff("POST /tickets/redeem", "", scan).await),
            (true, false) => {
                drop(self.staff("POST /tickets/{}/unredeem", &ticket.id, Value::Null).await)
            }
            (true, true) => {
                self.staff("POST /tickets/leave", "", scan).await;
                self.orders[at].tickets[place].has_left = true;
            }
        }
        self.orders[at].tickets[place].is_inside ^= true;
        Some(())
    }

    async fn review(&mut self, at: usize) -> Option<()> {
        (self.orders[at].is_under_review && self.orders[at].total() > 0).then_some(())?;
        let is_fine = !self.one_in(4);
        self.staff(
            "POST /bookings/{}/judgement",
            &self.orders[at].id.clone(),
            json!({"fine": is_fine}),
        )
        .await;
        let order = &mut self.orders[at];
        order.is_under_review = false;
        if !is_fine {
            let value = order.return_places(&order.places());
            order.refund(value, false);
        }
        Some(())
    }

    async fn cancel(&mut self, date: usize) -> Option<()> {
        if self.one_in(3) {
            self.dates[date].is_cancelling ^= true;
            match self.dates[date].is_cancelling {
                true => {
                    self.on_date(
                        "POST /events/{}/cancel",
                        date,
                        json!({"graceSeconds": GRACE_SECONDS}),
                    )
                    .await
                }
                false => self.on_date("POST /events/{}/uncancel", date, Value::Null).await,
            }
            return Some(());
        }
        self.on_date("POST /events/{}/cancel", date, Value::Null).await;
        self.dates[date].sale = Sale::Cancelled;
        self.dates[date].is_cancelling = false;
        for order in self.orders.iter_mut().filter(|it| it.date == date) {
            let value = order.return_places(&order.places());
            order.refund(value, false);
        }
        Some(())
    }

    /// Ends grace periods, whose emails would otherwise arrive during a later history.
    pub(super) async fn finish(&mut self) {
        for date in 0..self.dates.len() {
            if self.dates[date].is_cancelling {
                self.on_date("POST /events/{}/uncancel", date, Value::Null).await;
            }
        }
    }

    fn expect_emails_to_holders(&mut self, date: usize, words: &str) {
        for (at, order) in self.orders.clone().iter().enumerate().filter(|it| it.1.date == date) {
            for ticket in order.live().filter(|it| order.is_valid(it)) {
                self.expect_email(at, ticket.holder, words);
            }
        }
    }

    async fn reschedule(&mut self, date: usize) -> Option<()> {
        let own = self.dates[date].clone();
        (own.sale != Sale::Ended && !own.is_cancelling).then_some(())?;
        let day = self.any((15..20).filter(|&day| day != own.day))?;
        let other = &self.dates[1 - date];
        let is_free = other.day != day || other.sale == Sale::Cancelled;
        let body = json!({"date": start_time(day)});
        self.attempt(&self.theatre.staff, "PATCH /events/{}", &own.id, body, is_free).await?;
        self.dates[date].day = day;
        self.expect_emails_to_holders(date, "New date");
        Some(())
    }

    async fn change_terms(&mut self, date: usize) -> Option<()> {
        let own = self.dates[date].clone();
        (own.sale != Sale::Ended && !own.is_cancelling).then_some(())?;
        match self.any(0..11)? {
            _ if own.sale == Sale::Paused => {
                self.on_date("POST /events/{}/resume", date, Value::Null).await;
                self.dates[date].sale = Sale::Open;
            }
            0 => {
                self.on_date("POST /events/{}/pause", date, json!({"reason": "storm"})).await;
                self.dates[date].sale = Sale::Paused;
            }
            1 => {
                self.on_date("POST /events/{}/end", date, Value::Null).await;
                self.dates[date].sale = Sale::Ended;
            }
            2 => self.set_fee(date).await,
            3 => self.set_tax(date).await,
            4 => self.toggle_returns(date).await,
            5 | 6 => {
                self.dates[date].seat_price += 800;
                let prices = json!({"Balcony": dollars(self.dates[date].seat_price), "Floor": 24});
                self.on_date("PUT /events/{}/prices", date, json!({"prices": prices})).await;
            }
            7 if self.dates[1 - date].is_selling() => {
                let other =
                    self.get(&format!("/events/{}/dates/fields", self.dates[1 - date].id)).await;
                let change =
                    json!({"field": "prices.Balcony", "from": other.at("/fields/prices.Balcony")});
                let body = self.pick([json!({"parts": ["prices"]}), json!({"changes": [change]})]);
                self.on_date("POST /events/{}/dates/apply", date, body).await;
                self.dates[1 - date].seat_price = own.seat_price;
            }
            8 => {
                let text = format!("Use entrance {}.", self.log.len());
                self.on_date(
                    "POST /events/{}/messages",
                    date,
                    json!({"subject": "Works", "text": text}),
                )
                .await;
                self.expect_emails_to_holders(date, &text);
            }
            _ => {
                self.on_date(
                    "PUT /events/{}/transfers",
                    date,
                    json!({"allowed": own.forbids_transfers}),
                )
                .await;
                self.dates[date].forbids_transfers ^= true;
            }
        }
        Some(())
    }

    /// Changes what other people can buy. No order may notice.
    async fn change_other_sales(&mut self, date: usize) -> Option<()> {
        let own = Some(self.dates[date].clone()).filter(|it| it.is_selling())?;
        let seats = [own.seats.last()];
        let count = self.log.len();
        let name = format!("friends{count}");
        let hall = super::theatre::hall(self.pick([8, 9, 10]));
        let requests = self.pick([
            vec![
                ("PUT /events/{}/seat-map", json!({"seatMap": hall["seatMap"], "seatMapCompanion": hall["seatMapCompanion"]})),
                ("POST /events/{}/block-seats", json!({"seatIds": seats, "reason": "camera"})),
                ("POST /events/{}/unblock-seats", json!({"seatIds": seats})),
                ("PUT /events/{}/blocked-places", json!({"areaId": own.area, "quantity": 1 + count % 5, "reason": "stage"})),
            ],
            vec![
                ("PUT /events/{}/channels/{}", json!({"maxPlaces": 5})),
                ("POST /events/{}/channels/{}/codes", json!({"codes": [name], "maxUses": 1})),
                ("POST /events/{}/channels/{}/seats", json!({"seatIds": seats})),
                ("POST /events/{}/free-seats", json!({"seatIds": seats})),
                ("POST /events/{}/revoke-codes", json!({"codes": [name]})),
                ("DELETE /events/{}/channels/{}", Value::Null),
            ],
            vec![
                ("POST /events/{}/promotions", json!({"code": name, "percent": 50})),
                ("DELETE /events/{}/promotions/{}", Value::Null),
                ("POST /events/{}/copy", json!({"date": "2099-11-01T19:00:00Z"})),
            ],
            vec![
                ("PUT /events/{}/limits", json!({"maxPlacesPerOrder": count})),
                ("PUT /events/{}/capacities", json!({"capacities": [{"name": "All", "places": 30 + count, "ticketTypes": ["Adult"]}]})),
                ("PUT /events/{}/sale-end", json!({"saleEndDate": start_time(14)})),
                ("PUT /events/{}/times", json!({"doorsDate": start_time(own.day).replace("T19", "T18")})),
            ],
        ]);
        for (route, body) in requests {
            self.staff(route, &format!("{} {name}", own.id), body).await;
        }
        Some(())
    }
}
