//! Makes each kind of purchase.

use api_app::tokens::Role;
use api_oracle::{Cents, Credential, Night, Person, Seat};
use api_testing::transcript::Reply;
use serde_json::{Value, json};

use super::calendar::RENEWAL_DEADLINE_DAY;
use super::{BUYER_NAME, PRICE, Scenario, Step, dollars, text};
use crate::cell::{Channel, Product, State};
use crate::server::Request;

pub(super) const SEAT_NUMBERS: [usize; 2] = [1, 2];

impl Scenario<'_> {
    pub(super) async fn buy(&mut self) -> Step {
        // A change of the shared hall would reach the dates of other scenarios.
        if self.cell.changes_plan() {
            self.venue = self.server.create_hall().await;
        }

        let nights = if self.cell.is_single() { 0..1 } else { 0..3 };
        for night in nights.clone() {
            self.create_night(night).await;
        }
        if self.cell.is_season() {
            self.create_season().await?;
        }

        let buyer = self.create_buyer().await;
        match self.cell.product {
            Product::Single | Product::ThreeDates => {
                for night in nights {
                    self.hold(night, &buyer).await?;
                }
            }
            Product::Season | Product::LateSeason => self.hold_season(&buyer).await?,
            Product::PaidRenewal => self.offer_renewal(buyer).await?,
            Product::OpenRenewal => return self.offer_renewal(buyer).await,
            Product::OldRenewal => {
                Box::pin(self.offer_first_date(&buyer)).await;
                return Ok(());
            }
        }
        self.pay(&SEAT_NUMBERS).await
    }

    pub(super) async fn create_buyer(&mut self) -> Value {
        let mut buyer = json!({"name": BUYER_NAME});
        let address = self.address("buyer");
        match self.cell.channel {
            Channel::DeskNoEmail => return buyer,
            Channel::Account => {
                self.account_token = Some(self.server.register(&address, Role::Customer).await)
            }
            Channel::Guest | Channel::Desk | Channel::OwnShop | Channel::Import => {
                buyer["email"] = json!(address)
            }
        }

        self.oracle.people.set_reader(&address, Person::Buyer);
        buyer
    }

    fn cart(&self, night: Night, buyer: &Value) -> Value {
        let seats = SEAT_NUMBERS.map(|number| Seat { night, number });
        self.with_ticket_types(json!({"seatIds": self.seat_ids(&seats), "buyer": buyer}), &seats)
    }

    fn visitor(&self, route: &'static str, ids: &[&str]) -> Request {
        Request::new(self.account_token.as_deref().unwrap_or(""), route, ids)
    }

    pub(super) fn shop(&self, route: &'static str, ids: &[&str]) -> Request {
        Request::new(&self.server.theatre.shop_key, route, ids)
    }

    async fn hold(&mut self, night: Night, buyer: &Value) -> Step {
        let event = &self.events[&night].id;
        let mut cart = self.cart(night, buyer);
        let request = match self.cell.channel {
            Channel::Guest | Channel::Account => {
                cart["eventId"] = json!(event);
                self.visitor("POST /bookings", &[])
            }
            Channel::Desk | Channel::DeskNoEmail => {
                self.staff("POST /events/{}/bookings", &[event])
            }
            Channel::OwnShop => {
                cart["customer"] = json!(self.domain);
                cart["reference"] = json!(event);
                self.shop("POST /events/{}/holds", &[event])
            }
            Channel::Import => return self.import(night).await,
        };

        let held = self.accept(request.with(cart)).await?;
        self.bookings.insert(night, held.id());
        self.keep_link(&held);
        Ok(())
    }

    async fn import(&mut self, night: Night) -> Step {
        let address = self.address("buyer");
        let price = dollars(PRICE);
        let mut lines = vec!["Order,Section,Row,Seat,Price,Barcode,Name,Email".to_owned()];
        for number in SEAT_NUMBERS {
            let barcode = format!("OLD-CODE-{number}");
            lines.push(format!(
                "OLD-1,BALCONY,A,{number},{price:.2},{barcode},{BUYER_NAME},{address}"
            ));
            self.oracle.people.receive(Person::Buyer, Credential::Code(night, barcode));
        }

        let import = self.staff("POST /events/{}/bookings/import", &[&self.events[&night].id]);
        self.accept(import.with(json!({"orderList": lines.join("\n")}))).await?;
        self.find_booking(night).await;
        Ok(())
    }

    /// Looks for a booking that no answer has named.
    pub(super) async fn find_booking(&mut self, night: Night) {
        let list = self
            .server
            .require(self.staff("GET /events/{}/bookings", &[&self.events[&night].id]))
            .await;
        if let Some(booking) = list.list("/bookings").first() {
            self.bookings.insert(night, text(&booking["bookingId"]).to_owned());
        }
    }

    async fn hold_season(&mut self, buyer: &Value) -> Step {
        let request = match self.cell.is_paid_online() {
            true => self.visitor("POST /seasons/{}/bookings", &[&self.season]),
            false => self.staff("POST /seasons/{}/desk-bookings", &[&self.season]),
        };

        let held = self.accept(request.with(self.cart(0, buyer))).await?;
        self.keep_dates(&held);
        self.keep_link(&held);
        Ok(())
    }

    async fn offer_renewal(&mut self, mut subscriber: Value) -> Step {
        subscriber["places"] = self.offered_places();
        let offer =
            json!({"renewUntil": self.date(RENEWAL_DEADLINE_DAY), "subscribers": [subscriber]});
        self.accept(self.staff("POST /seasons/{}/renewals", &[&self.season]).with(offer)).await?;

        self.find_booking(0).await;
        self.finish_step().await;
        Ok(())
    }

    fn keep_dates(&mut self, season_ticket: &Reply) {
        self.bookings.extend(season_ticket.texts("/dates/*/bookingId").into_iter().enumerate());
    }

    fn keep_link(&mut self, held: &Reply) {
        if let Some(link) = held.at("/orderToken").as_str() {
            self.oracle.people.receive(Person::Buyer, Credential::OrderLink(link.to_owned()));
        }
    }

    /// Pays for the seats with these numbers on all nights.
    pub(super) async fn pay(&mut self, numbers: &[usize]) -> Step {
        let mut sum = 0;
        for &night in self.events.keys() {
            for &number in numbers {
                let seat = self.seat_or_substitute(Seat { night, number });
                let price = self.price_of(number);
                self.oracle.buy(seat, price);
                sum += price;
            }
        }
        self.oracle.subscription = self.cell.is_season().then(|| numbers.iter().copied().collect());

        let others: &[Night] = if self.cell.product == Product::ThreeDates { &[1, 2] } else { &[] };
        let other_ids: Vec<&String> = others.iter().map(|night| &self.bookings[night]).collect();
        let payment = json!({"withBookingIds": other_ids});
        match self.cell.channel {
            Channel::Guest | Channel::Account => self.pay_online(payment, sum, others).await?,
            Channel::Desk | Channel::DeskNoEmail => self.pay_at_desk(payment, sum).await?,
            Channel::OwnShop => self.pay_in_own_shop(payment, sum).await?,
            Channel::Import => {
                // The old system took the money, and an import sends no email by itself.
                self.charged = sum;
                self.accept(self.staff_on(0, "POST /bookings/{}/resend")).await?;
            }
        }

        if self.cell.is_renewal() {
            let season_ticket =
                self.server.require(self.staff_on(0, "GET /bookings/{}/season")).await;
            self.keep_dates(&season_ticket);
        }
        self.finish_step().await;
        Ok(())
    }

    async fn pay_online(&mut self, mut payment: Value, sum: Cents, others: &[Night]) -> Step {
        let is_challenged = self.cell.state == State::Challenged;
        let method = if is_challenged { "pm_card_threeDSecure2Required" } else { "pm_card_visa" };
        payment["paymentMethodId"] = json!(method);
        payment["amount"] = json!(dollars(sum));
        if self.cell.channel == Channel::Guest {
            payment["withOrderTokens"] =
                others.iter().map(|night| self.buyer_token(*night)).collect::<Step<Value>>()?;
        }
        let answer =
            self.accept(self.buyer_on(0, "POST /bookings/{}/payment")?.with(payment)).await?;

        if is_challenged {
            let result =
                json!({"clientSecret": answer.at("/action/clientSecret"), "success": true});
            let request = Request::new(
                &self.buyer_token(0)?,
                "POST /payments/{}/authenticate",
                &[answer.text_at("/paymentId")],
            );
            self.accept(request.with(result)).await?;
        }
        Ok(())
    }

    async fn pay_at_desk(&mut self, mut payment: Value, sum: Cents) -> Step {
        payment["amount"] = json!(dollars(sum));
        payment["tender"] = json!("card");
        payment["reference"] = json!("till");
        self.accept(self.staff_on(0, "POST /bookings/{}/confirm-direct").with(payment)).await?;

        self.charged = sum;
        Ok(())
    }

    async fn pay_in_own_shop(&mut self, mut payment: Value, sum: Cents) -> Step {
        let lead = self.bookings[&0].clone();
        payment["amountMinor"] = json!(sum);
        let attempt =
            self.accept(self.shop("POST /bookings/{}/attempts", &[&lead]).with(payment)).await?;

        let attach = self.shop("PUT /bookings/{}/attempts/{}/intent", &[&lead, "1"]);
        self.accept(attach.with(json!({"intent": lead}))).await?;
        self.accept(self.shop("POST /bookings/{}/attempts/{}/confirm", &[&lead, "1"])).await?;

        self.charged = super::cents(attempt.at("/amountMinor"));
        Ok(())
    }
}
