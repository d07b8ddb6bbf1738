//! Steps that use tickets, pass them on, or change their seats.

use api_oracle::{Night, Person, Seat};
use serde_json::{Value, json};

use crate::cell::State;
use crate::scenario::{Scenario, Step, text};
use crate::server::Request;

impl Scenario<'_> {
    pub(crate) async fn admit(&mut self, seats: &[Seat]) -> Step {
        for &seat in seats {
            self.scan_by_name(seat, "POST /tickets/redeem").await?;
            self.oracle.ticket(seat).is_used = true;
        }
        Ok(())
    }

    /// The oracle learns nothing of it, since the ticket must admit its holder as before.
    pub(crate) async fn step_out(&mut self, seat: Seat) -> Step {
        self.scan_by_name(seat, "POST /tickets/redeem").await?;
        self.scan_by_name(seat, "POST /tickets/leave").await
    }

    pub(crate) async fn scan_by_name(&mut self, seat: Seat, route: &'static str) -> Step {
        let scan = json!({"ticketId": self.ticket(seat).await["ticketId"], "door": "North"});
        self.accept(self.staff(route, &[]).with(scan)).await.map(drop)
    }

    /// Checks out the visitor of [`State::Inside`], so that only their new code must admit them again.
    pub(crate) async fn check_out_visitor(&mut self) -> Step {
        if self.cell.state != State::Inside {
            return Ok(());
        }
        let seat = Seat { night: self.cell.changed_night(), number: 2 };
        self.scan_by_name(seat, "POST /tickets/leave").await
    }

    async fn buyer_on_ticket(&self, seat: Seat, route: &'static str) -> Step<Request> {
        let ticket = self.ticket(seat).await;
        Ok(Request::new(&self.buyer_token(seat.night)?, route, &[text(&ticket["ticketId"])]))
    }

    pub(crate) async fn send_to_friend(&mut self, seat: Seat) -> Step {
        let address = self.address("friend");
        let send = self.buyer_on_ticket(seat, "POST /tickets/{}/send").await?;
        self.change(send.with(json!({"email": address}))).await?;

        self.oracle.people.set_reader(&address, Person::Friend);
        self.oracle.ticket(seat).holder = Person::Friend;
        self.finish_step().await;
        Ok(())
    }

    pub(crate) async fn take_back(&mut self, seat: Seat) -> Step {
        self.change(self.buyer_on_ticket(seat, "POST /tickets/{}/take-back").await?).await?;

        self.oracle.ticket(seat).holder = Person::Buyer;
        self.finish_step().await;
        Ok(())
    }

    pub(crate) async fn void(&mut self, seat: Seat) -> Step {
        let ticket = self.ticket(seat).await;
        let void = self.staff("POST /tickets/{}/void", &[text(&ticket["ticketId"])]);
        self.change(void.with(json!({"reason": "stolen"}))).await?;

        self.oracle.revoke(seat);
        self.finish_step().await;
        Ok(())
    }

    async fn request_exchange(&mut self, old: Seat, number: usize, mut body: Value) -> Step {
        body["give"] = json!([self.seat_id(old)]);
        body["seatIds"] = json!([self.seat_id(Seat { number, ..old })]);
        self.change(self.staff_on(old.night, "POST /bookings/{}/exchange").with(body))
            .await
            .map(drop)
    }

    pub(crate) async fn exchange(&mut self, old: Seat, number: usize) -> Step {
        let body = self.with_ticket_types(json!({}), &[old]);
        self.request_exchange(old, number, body).await?;

        self.oracle.reseat(old, Seat { number, ..old });
        self.finish_step_with_payouts().await
    }

    pub(crate) async fn exchange_remaining(&mut self, old: Seat, number: usize) -> Step {
        self.request_exchange(old, number, json!({"dates": "remaining"})).await?;

        for seat in self.oracle.remaining_seats() {
            if seat.number == old.number {
                self.oracle.reseat(seat, Seat { number, ..seat });
            }
        }
        if let Some(subscription) = &mut self.oracle.subscription {
            subscription.remove(&old.number);
            subscription.insert(number);
        }
        self.finish_step_with_links().await;
        Ok(())
    }

    /// Keeps the first `count` seats of the subscription.
    pub(crate) async fn keep_subscribed(&mut self, night: Night, count: usize) -> Step {
        let shown =
            self.server.require(self.staff_on(night, "GET /bookings/{}/subscription")).await;
        let body = json!({"places": &shown.list("/places")[..count]});
        self.change(self.staff_on(night, "PUT /bookings/{}/subscription").with(body)).await?;

        if let Some(subscription) = &mut self.oracle.subscription {
            *subscription = subscription.iter().copied().take(count).collect();
        }
        self.finish_step().await;
        Ok(())
    }

    /// Moves seats of one night to the same seats of a new one. It names no tender, since nothing is to be paid.
    pub(crate) async fn move_seats(&mut self, seats: &[Seat], night: Night) -> Step {
        self.create_night(night).await;
        let targets: Vec<Seat> = seats.iter().map(|seat| Seat { night, ..*seat }).collect();
        let hold = self.staff("POST /events/{}/bookings", &[&self.events[&night].id]);
        let cart = self.with_ticket_types(json!({"seatIds": self.seat_ids(&targets)}), seats);
        let booking = self.accept(hold.with(cart)).await?.id();

        let mut places = Vec::new();
        for &seat in seats {
            places.push(self.ticket(seat).await["place"].take());
        }
        let body = json!({"toBookingId": booking, "places": places, "carryPayment": true});
        self.change(self.staff_on(seats[0].night, "POST /bookings/{}/move").with(body)).await?;
        self.bookings.insert(night, booking);

        for (&old, new) in seats.iter().zip(targets) {
            self.oracle.reseat(old, new);
        }
        self.finish_step_with_payouts().await
    }
}
