//! Steps that return money.

use api_app::money::payment::reconcile::reconcile_booking;
use api_oracle::{Cents, Night, Seat};
use serde_json::{Value, json};

use crate::cell::Channel;
use crate::scenario::{Scenario, Step, cents, dollars, items, text};

const GOODWILL: Cents = 1_500;
const CHARGEBACK_REFERENCE: &str = "fraud-case";

impl Scenario<'_> {
    async fn refund(&mut self, night: Night, mut body: Value) -> Step {
        body["reason"] = json!("illness");
        self.change(self.staff_on(night, "POST /bookings/{}/refund").with(body)).await.map(drop)
    }

    pub(crate) async fn refund_seats(&mut self, seats: &[Seat]) -> Step {
        self.refund(seats[0].night, json!({"seatIds": self.seat_ids(seats)})).await?;

        self.oracle.refund(seats);
        self.finish_step_with_payouts().await
    }

    /// Refunds the seat with this number, or else all seats, on the remaining dates.
    pub(crate) async fn refund_remaining(&mut self, night: Night, number: Option<usize>) -> Step {
        let mut body = json!({"dates": "remaining"});
        let mut seats = self.oracle.remaining_seats();
        if let Some(number) = number {
            body["seatIds"] = json!([self.seat_id(Seat { night, number })]);
            seats.retain(|seat| seat.number == number);
        }
        self.refund(night, body).await?;

        self.oracle.refund(&seats);
        if let Some(subscription) = &mut self.oracle.subscription {
            subscription.retain(|kept| number.is_some_and(|refunded| refunded != *kept));
        }
        self.finish_step_with_payouts().await
    }

    pub(crate) async fn refund_goodwill(&mut self, night: Night) -> Step {
        self.refund(night, json!({"amount": dollars(GOODWILL)})).await?;

        self.oracle.refund_goodwill(&self.oracle.seats_on(night), GOODWILL);
        self.finish_step_with_payouts().await
    }

    pub(crate) async fn refund_goodwill_on_remaining(&mut self, night: Night) -> Step {
        // For several dates, this is more than one of them cost.
        let amount = if self.cell.is_single() { GOODWILL } else { 5 * GOODWILL };
        self.refund(night, json!({"dates": "remaining", "amount": dollars(amount)})).await?;

        self.oracle.refund_goodwill(&self.oracle.remaining_seats(), amount);
        self.finish_step_with_payouts().await
    }

    pub(crate) async fn cancel(&mut self, night: Night) -> Step {
        self.change(self.staff("POST /events/{}/cancel", &[&self.events[&night].id])).await?;

        self.oracle.refund(&self.oracle.seats_on(night));
        self.finish_step_with_payouts().await
    }

    /// Records a chargeback that leaves the tickets valid.
    pub(crate) async fn dispute(&mut self, night: Night, amount: Cents) -> Step {
        self.record_chargeback(
            night,
            amount,
            json!({"reference": "complaint", "voidTickets": false}),
        )
        .await
    }

    /// Charges back all that is left, which voids the tickets. Returns the amount.
    pub(crate) async fn charge_back(&mut self, night: Night) -> Step<Cents> {
        let amount = self.oracle.money.disputable();
        self.oracle.is_void = true;

        let body = json!({"reference": CHARGEBACK_REFERENCE, "voidTickets": true});
        self.record_chargeback(night, amount, body).await?;
        Ok(amount)
    }

    async fn record_chargeback(&mut self, night: Night, amount: Cents, mut body: Value) -> Step {
        body["amount"] = json!(dollars(amount));
        body["reason"] = json!("disputed");
        self.change(self.staff_on(night, "POST /bookings/{}/chargebacks").with(body)).await?;

        self.oracle.money.charge_back(amount);
        self.finish_step_with_payouts().await
    }

    pub(crate) async fn reverse_chargeback(&mut self, night: Night, amount: Cents) -> Step {
        let ids = [&self.bookings[&night], CHARGEBACK_REFERENCE];
        self.change(self.staff("POST /bookings/{}/chargebacks/{}/reverse", &ids)).await?;

        self.oracle.is_void = false;
        self.oracle.money.reverse_chargeback(amount);
        self.finish_step_with_payouts().await
    }

    pub(crate) async fn read_statement(&mut self, night: Night) -> Step {
        let statement = self.accept(self.staff_on(night, "GET /bookings/{}/statement.pdf")).await?;
        self.report.add(self.oracle.check_statement(&api_testing::pdf::text(&statement.text)));
        Ok(())
    }

    /// Finishes a step once the provider, the desk or the own shop has paid what the product lets it pay.
    pub(super) async fn finish_step_with_payouts(&mut self) -> Step {
        for booking in self.bookings.values() {
            let id = booking.parse().unwrap();
            Box::pin(reconcile_booking(&self.server.app, id, |_| panic!("a payment is open")))
                .await;
        }
        self.deliver().await;

        match self.cell.channel {
            Channel::Guest | Channel::Account => {}
            Channel::Desk | Channel::DeskNoEmail | Channel::Import => self.pay_out_at_desk().await,
            Channel::OwnShop => self.pay_out_in_own_shop().await?,
        }
        // Each payout is a change of its own, so its email does not count towards this step's.
        self.server.take_emails().await;

        self.check().await;
        Ok(())
    }

    /// A clerk hands money over only if the product accepts the payout.
    async fn pay_out_at_desk(&mut self) {
        for booking in self.bookings.clone().values() {
            let order = self.server.require(self.staff("GET /bookings/{}", &[booking])).await;
            for refund in
                items(order.at("/refunds")).iter().filter(|refund| refund["status"] == "OWED")
            {
                let settle = self.staff(
                    "POST /bookings/{}/refunds/{}/settle",
                    &[booking, &refund["number"].to_string()],
                );
                if self.accept(settle.with(json!({"reference": "till"}))).await.is_ok() {
                    self.paid_back += cents(&refund["amountMinor"]);
                }
            }
        }
    }

    /// A shop pays whatever its list has, and reports that afterwards.
    async fn pay_out_in_own_shop(&mut self) -> Step {
        let owed = self.server.require(self.shop("GET /organisations/me/owed-refunds", &[])).await;
        for refund in owed.list("/refunds") {
            let booking = text(&refund["bookingId"]);
            if self.night_of_booking(booking).is_none() {
                continue;
            }

            self.paid_back += cents(&refund["amountMinor"]);
            let settle = self.shop(
                "POST /bookings/{}/refunds/{}/settle",
                &[booking, &refund["number"].to_string()],
            );
            self.accept(settle.with(json!({"reference": refund["key"]}))).await?;
        }
        Ok(())
    }
}
