//! The beginning of a history: a run of two dates, and one order for either the first or both.

use rowlock_client::types::BookingId;
use serde_json::{Value, json};

use super::Stop;
use super::history::{History, dollars};
use super::model::{
    Date, FIXED_DISCOUNT, Holder, Kind, ModelOrder, Origin, Promotion, RETURN_FEE, Tax, Terms,
    Ticket,
};
use crate::bodies::{changed, event_body, seat};

pub(super) fn start_time(day: u32) -> String {
    format!("2099-12-{day}T19:00:00Z")
}

pub(super) fn payment(tender: &str, amount: i64) -> Value {
    json!({"tender": tender, "amount": dollars(amount), "reference": "till"})
}

impl ModelOrder {
    pub(super) fn add_ticket(&mut self, kind: Kind, price: i64, holder: Holder) {
        let id: BookingId = self.id.parse().unwrap();
        let id = id.ticket(self.tickets.len().try_into().unwrap()).to_string();
        self.tickets.push(Ticket { id, kind, price, holder, ..Ticket::default() });
    }
}

impl History<'_> {
    pub(super) async fn start(&mut self) -> Result<(), Stop> {
        self.origin = self.pick([
            Origin::Guest,
            Origin::Account,
            Origin::Desk,
            Origin::Imported,
            Origin::Shop,
        ]);
        let has_both_dates = self.seed % 4 == 3;
        if has_both_dates {
            self.origin = Origin::Account;
        }
        self.log.push(format!("{:?}", self.origin));
        self.create_run().await;
        if has_both_dates {
            Box::pin(self.buy_both_dates()).await;
            return Ok(());
        }
        let count = self.pick([2, 3, 3]);
        let kinds = self.kinds(count);
        let address = match self.origin {
            Origin::Account => self.theatre.address("ann"),
            Origin::Guest | Origin::Desk | Origin::Imported | Origin::Shop => {
                self.theatre.address(&format!("buyer{}", self.seed))
            }
        };
        let order = match self.origin {
            Origin::Guest | Origin::Account => self.buy(kinds, &address).await?,
            Origin::Shop => self.sell_in_own_shop(kinds, &address).await,
            Origin::Desk => self.sell(&kinds, &address).await,
            Origin::Imported => self.import(kinds, &address).await,
        };
        self.orders.push(ModelOrder { paid: order.total(), address: Some(address), ..order });
        Ok(())
    }

    async fn create_run(&mut self) {
        let mut event = event_body(&self.theatre.venue);
        if self.origin == Origin::Shop {
            event["venueId"] = json!(self.theatre.shop.venue);
            event["organisationId"] = json!(self.theatre.shop.organisation);
        }
        event["prices"] = json!({"Balcony": 40, "Floor": 24});
        event["maxSeatsPerUser"] = json!(50);
        let id = self.staff("POST /events", "", event).await.id();
        self.dates.push(Date { id: id.clone(), day: 15, seat_price: 4_000, ..Date::default() });
        let types = json!({"ticketTypes": [{"name": "Adult"}, {"name": "Child", "percent": 50}]});
        self.staff("PUT /events/{}/ticket-types", &id, types).await;
        self.set_fee(0).await;
        self.set_tax(0).await;
        self.toggle_returns(0).await;
        self.staff("POST /events/{}/publish", &id, Value::Null).await;
        let second = json!({"dates": [start_time(16)], "publish": true});
        let added = self.staff("POST /events/{}/dates", &id, second).await;
        let id = added.text_at("/dates/0/eventId").to_owned();
        self.dates.push(Date { id, day: 16, ..self.dates[0].clone() });
        for at in 0..2 {
            let hall = self.get(&format!("/events/{}/seats", self.dates[at].id)).await;
            // The first seats are left for an import.
            self.dates[at].seats = hall.texts("/seats/*/id")[3..30].to_vec();
            self.dates[at].area = hall.text_at("/areas/0/id").to_owned();
        }
    }

    pub(super) async fn on_date(&mut self, route: &'static str, date: usize, body: Value) {
        self.staff(route, &self.dates[date].id.clone(), body).await;
    }

    pub(super) async fn set_fee(&mut self, date: usize) {
        let fee = self.pick([0, 200, 400]);
        let fees =
            Vec::from_iter((fee > 0).then(|| json!({"name": "Fee", "perPlace": dollars(fee)})));
        self.on_date("PUT /events/{}/fees", date, json!({"fees": fees})).await;
        self.dates[date].terms.fee = fee;
    }

    pub(super) async fn set_tax(&mut self, date: usize) {
        let tax = self.pick([Tax::None, Tax::Included, Tax::Included, Tax::Added]);
        let rate = json!({"name": "VAT", "percent": 25, "included": tax == Tax::Included});
        let taxes = Vec::from_iter((tax != Tax::None).then_some(rate));
        self.on_date("PUT /events/{}/taxes", date, json!({"taxes": taxes})).await;
        self.dates[date].terms.tax = tax;
    }

    pub(super) async fn toggle_returns(&mut self, date: usize) {
        self.dates[date].terms.allows_returns ^= true;
        if self.dates[date].terms.allows_returns {
            let policy = json!({"hoursBefore": 24, "perPlace": dollars(RETURN_FEE)});
            self.on_date("PUT /events/{}/refund-policy", date, policy).await;
        } else {
            self.on_date("DELETE /events/{}/refund-policy", date, Value::Null).await;
        }
    }

    pub(super) fn kinds(&mut self, count: usize) -> Vec<Kind> {
        let kind = |_| Kind { is_standing: self.one_in(3), is_child: self.one_in(3) };
        let mut kinds = Vec::from_iter((0..count).map(kind));
        kinds.sort_unstable();
        kinds
    }

    /// Returns a request for places that nobody has had.
    pub(super) fn cart(&mut self, date: usize, kinds: &[Kind]) -> Value {
        let [seated, standing] = [false, true].map(|is_standing| {
            Vec::from_iter(
                kinds.iter().filter(|it| it.is_standing == is_standing).map(|it| it.ticket_type()),
            )
        });
        let date = &mut self.dates[date];
        let mut cart = json!({});
        if !seated.is_empty() {
            cart["seatIds"] = date.seats.drain(..seated.len()).collect();
            cart["ticketTypes"] = json!(seated);
        }
        if !standing.is_empty() {
            cart["areas"] =
                json!([{"areaId": date.area, "quantity": standing.len(), "ticketTypes": standing}]);
        }
        cart
    }

    fn order(&self, id: String, date: usize, kinds: &[Kind]) -> ModelOrder {
        let reference = id.parse::<BookingId>().unwrap().reference().to_string();
        let mut order = ModelOrder {
            id,
            reference,
            date,
            terms: self.dates[date].terms,
            ..ModelOrder::default()
        };
        for &kind in kinds {
            order.add_ticket(kind, self.dates[date].price(kind), Holder::Buyer);
        }
        order
    }

    async fn buy(&mut self, kinds: Vec<Kind>, address: &str) -> Result<ModelOrder, Stop> {
        let mut cart = self.cart(0, &kinds);
        cart["eventId"] = json!(self.dates[0].id);
        let mut token = self.theatre.ann.clone();
        if self.origin == Origin::Guest {
            cart["buyer"] = json!({"name": "Gus Berg", "email": address});
            token.clear();
        } else if self.one_in(2) {
            cart["buyer"] = json!({"name": "Ann Ltd", "address": "1 Road"});
        }
        let held = self.ask(&token, "POST /bookings", "", cart).await;
        let id = held.id();
        let mut order = self.order(held.id(), 0, &kinds);
        if self.origin == Origin::Guest {
            held.token().clone_into(&mut token);
            order.link = Some(token.clone());
        }
        if self.one_in(5) {
            self.ask(&token, "POST /bookings/{}/extend", &id, Value::Null).await;
        }
        if self.one_in(5) {
            self.ask(&token, "POST /bookings/{}/release", &id, json!({"places": [0]})).await;
            order.give_up(&[0]);
        }
        if self.one_in(2) {
            let promotion = self.pick([Promotion::Tenth, Promotion::Fixed]);
            let code = promotion.code();
            let body = match promotion {
                Promotion::Tenth => json!({"code": code, "percent": 10}),
                Promotion::Fixed => json!({"code": code, "perBooking": dollars(FIXED_DISCOUNT)}),
            };
            for date in [0, 1] {
                self.on_date("POST /events/{}/promotions", date, body.clone()).await;
            }

            self.ask(&token, "POST /bookings/{}/promotion", &id, json!({"code": code})).await;
            order.promotion = (!self.one_in(4)).then_some(promotion);
            if order.promotion.is_none() {
                self.ask(&token, "DELETE /bookings/{}/promotion", &id, Value::Null).await;
            }
        }
        order.is_under_review = self.one_in(8);
        let mut card = "pm_card_visa";
        if order.is_under_review {
            self.on_date("PUT /events/{}/risk", 0, json!({"lookFrom": 40})).await;
            card = "pm_card_riskLevelElevated";
        }
        order.on_card = order.total();
        let paying = json!({"paymentMethodId": card, "amount": dollars(order.total())});
        let mut paid = self.ask(&token, "POST /bookings/{}/payment", &id, paying.clone()).await;
        // A second tab pays under a key of its own, and is charged nothing.
        if self.seed.is_multiple_of(2) {
            paid = self.ask(&token, "POST /bookings/{}/payment", &id, paying).await;
        }
        // The provider is asked once, after the sale, and the sale stands without its answer.
        if self.theatre.has_faults()
            && order.is_under_review
            && paid.at("/tickets/0/status") == "VALID"
        {
            return Err(Stop::Undecided("the provider's risk score was lost".to_owned()));
        }
        Ok(order)
    }

    /// P11: one charge pays for a season ticket, or for two ordinary holds.
    async fn buy_both_dates(&mut self) {
        let (token, is_season) = (self.theatre.ann.clone(), self.seed % 8 == 7);
        let mut orders = Vec::new();
        if is_season {
            orders = self.hold_season().await;
        } else {
            for date in 0..2 {
                let kinds = self.kinds(2);
                let cart =
                    changed(self.cart(date, &kinds), &json!({"eventId": self.dates[date].id}));
                let id = self.ask(&token, "POST /bookings", "", cart).await.id();
                orders.push(self.order(id, date, &kinds));
            }
        }
        let others = Vec::from_iter((!is_season).then_some(&orders[1].id));
        let amount = dollars(orders.iter().map(ModelOrder::total).sum());
        let paying =
            json!({"paymentMethodId": "pm_card_visa", "amount": amount, "withBookingIds": others});
        self.ask(&token, "POST /bookings/{}/payment", &orders[0].id, paying).await;
        if is_season {
            let cards = http!(self.theatre, bearer(token) GET ("/bookings/{}/season", orders[0].id) => .cards len 2);
            orders.iter_mut().for_each(|it| it.cards = cards.texts("/cards/*/code"));
        }
        let address = Some(self.theatre.address("ann"));
        let sold = |it: ModelOrder| ModelOrder {
            paid: it.total(),
            on_card: it.total(),
            address: address.clone(),
            ..it
        };
        self.orders.extend(orders.into_iter().map(sold));
        self.expect_email(
            0,
            Holder::Buyer,
            if is_season { "Your season ticket" } else { "Your tickets for 2 dates" },
        );
    }

    /// Holds a seat and a standing place, at three quarters of their prices.
    async fn hold_season(&mut self) -> Vec<ModelOrder> {
        let (token, [first, second]) =
            (self.theatre.ann.clone(), [0, 1].map(|it| self.dates[it].id.clone()));
        let season = json!({"name": "Both", "eventIds": [first, second], "prices": {"Balcony": 60, "Floor": 36}});
        let season = self.staff("POST /seasons", "", season).await.id();
        let [seat, _] = [0, 1].map(|it| self.dates[it].seats.remove(0));
        let cart =
            json!({"seatIds": [seat], "areas": [{"areaId": self.dates[0].area, "quantity": 1}]});
        if self.one_in(3) {
            let id =
                self.ask(&token, "POST /seasons/{}/bookings", &season, cart.clone()).await.id();
            self.ask(&token, "DELETE /bookings/{}/season", &id, Value::Null).await;
        }
        let held = self.ask(&token, "POST /seasons/{}/bookings", &season, cart).await;
        // A hold that is no renewal can't be changed like one, so it keeps its places and prices.
        let change = json!({"places": [{"section": "BALCONY", "row": "A", "seatNumber": "1"}]});
        self.attempt(&token, "PATCH /bookings/{}/renewal", &held.id(), change, false).await;

        let kinds = [false, true].map(|is_standing| Kind { is_standing, is_child: false });
        let order = |(date, id)| {
            let mut order = self.order(id, date, &kinds);
            order.terms = Terms { tax: order.terms.tax, ..Terms::default() };
            order.tickets.iter_mut().for_each(|it| it.price = it.price * 3 / 4);
            order
        };
        held.texts("/dates/*/bookingId").into_iter().enumerate().map(order).collect()
    }

    async fn sell_in_own_shop(&mut self, kinds: Vec<Kind>, address: &str) -> ModelOrder {
        let (key, event) = (self.theatre.shop.key.clone(), self.dates[0].id.clone());
        let seats = (1..).zip(&kinds).filter(|it| !it.1.is_standing).map(|(number, kind)| {
            changed(seat(number), &json!({"ticketType": kind.ticket_type()}))
        });
        let cart = json!({"customer": "4711", "reference": event, "seats": Vec::from_iter(seats),
            "areas": self.cart(0, &kinds)["areas"], "buyer": {"name": "Sam Holm", "email": address}});
        let id = self.ask(&key, "POST /events/{}/holds", &event, cart).await.id();
        let order = self.order(id.clone(), 0, &kinds);
        let (repeatable, attempts) = (self.accepted.len(), self.pick([1, 2]));
        for attempt in 1..=attempts {
            let ids = format!("{id} {attempt}");
            self.ask(
                &key,
                "POST /bookings/{}/attempts",
                &id,
                json!({"amountMinor": order.total()}),
            )
            .await;
            self.ask(&key, "PUT /bookings/{}/attempts/{}/intent", &ids, json!({"intent": ids}))
                .await;
            if self.one_in(2) {
                self.ask(&key, "POST /bookings/{}/attempts/{}/authorize", &ids, Value::Null).await;
            }
            if attempt < attempts {
                self.ask(&key, "POST /bookings/{}/attempts/{}/fail", &ids, Value::Null).await;
            }
        }
        // Late repeats of these steps are fenced, since a success would allow another charge.
        self.accepted.truncate(repeatable);
        self.shop_balance = order.total();
        self.ask(
            &key,
            "POST /bookings/{}/attempts/{}/confirm",
            &format!("{id} {attempts}"),
            Value::Null,
        )
        .await;
        ModelOrder { on_card: order.total(), ..order }
    }

    pub(super) async fn hold_at_desk(
        &mut self,
        date: usize,
        kinds: &[Kind],
        buyer: Value,
    ) -> ModelOrder {
        let mut cart = self.cart(date, kinds);
        cart["buyer"] = buyer;
        let held = self.staff("POST /events/{}/bookings", &self.dates[date].id.clone(), cart).await;
        ModelOrder { is_paid_at_desk: true, ..self.order(held.id(), date, kinds) }
    }

    async fn sell(&mut self, kinds: &[Kind], address: &str) -> ModelOrder {
        let order = self.hold_at_desk(0, kinds, json!({"name": "Dee Ek", "email": address})).await;
        let sale = payment(self.pick(["cash", "card", "invoice"]), order.total());
        self.staff("POST /bookings/{}/confirm-direct", &order.id, sale).await;
        order
    }

    async fn import(&mut self, mut kinds: Vec<Kind>, address: &str) -> ModelOrder {
        // An import numbers the places of an area by their price.
        kinds.sort_by_key(|&it| (it.is_standing, self.dates[0].price(it)));
        let mut lines =
            vec!["Order,Section,Row,Seat,Area,Ticket type,Price,Barcode,Name,Email".to_owned()];
        for (seat, &kind) in (1..).zip(&kinds) {
            let place =
                if kind.is_standing { ",,,Pit".to_owned() } else { format!("BALCONY,A,{seat},") };
            let price = self.dates[0].price(kind) / 100;
            lines.push(format!(
                "OLD-1,{place},{},{price}.00,OLD-CODE-{seat},Ida Lund,{address}",
                kind.ticket_type()
            ));
        }
        self.on_date("POST /events/{}/bookings/import", 0, json!({"orderList": lines.join("\n")}))
            .await;
        let found = self.get(&format!("/events/{}/bookings", self.dates[0].id)).await;
        let order = self.order(found.text_at("/bookings/0/bookingId").to_owned(), 0, &kinds);
        // An import sends no email.
        self.staff("POST /bookings/{}/resend", &order.id, Value::Null).await;
        ModelOrder { terms: Terms::default(), is_imported: true, is_paid_at_desk: true, ..order }
    }
}
