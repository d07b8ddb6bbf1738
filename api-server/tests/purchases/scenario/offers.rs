//! Changes an open renewal, and says what its subscriber is owed then.

use api_oracle::{Cents, Seat};
use serde_json::{Value, json};

use super::calendar::{LATER_DEADLINE_DAY, RENEWAL_DEADLINE_DAY};
use super::{PRICE, Scenario, Step, dollars, text};
use crate::cell::Operation;
use crate::server::Request;

const REPLACED: Seat = Seat { night: 1, number: 2 };
const SUBSTITUTE: Seat = Seat { night: 1, number: 3 };

pub(super) fn place(number: usize) -> Value {
    json!({"section": "BALCONY", "row": "A", "seatNumber": number.to_string()})
}

impl Scenario<'_> {
    /// Returns the full price of a seat for one night.
    pub(super) fn agreed_price(&self) -> Cents {
        let is_halved =
            [Operation::CorrectPrice, Operation::Reprice].contains(&self.cell.operation);
        if is_halved { PRICE / 2 } else { PRICE }
    }

    pub(super) fn seat_or_substitute(&self, seat: Seat) -> Seat {
        if self.cell.operation == Operation::Substitute && seat == REPLACED {
            SUBSTITUTE
        } else {
            seat
        }
    }

    pub(super) fn deadline_day(&self) -> u64 {
        let later = [Operation::Extend, Operation::ExtendAll, Operation::OfferLate];
        if later.contains(&self.cell.operation) { LATER_DEADLINE_DAY } else { RENEWAL_DEADLINE_DAY }
    }

    fn agreed_season_prices(&self) -> Value {
        json!({"Balcony": dollars(3 * self.agreed_price()), "Floor": 4})
    }

    async fn change_offer(&mut self, request: Request, body: Value) -> Step {
        self.change(request.with(body)).await?;
        self.finish_step().await;
        Ok(())
    }

    pub(super) async fn substitute(&mut self) -> Step {
        let body = json!({"substitutes": [{
            "eventId": self.events[&REPLACED.night].id,
            "seat": place(REPLACED.number),
            "substitute": place(SUBSTITUTE.number),
        }]});
        self.change_offer(self.staff_on(0, "PATCH /bookings/{}/renewal"), body).await
    }

    pub(super) async fn correct_price(&mut self) -> Step {
        let body = json!({"prices": self.agreed_season_prices()});
        self.change_offer(self.staff_on(0, "PATCH /bookings/{}/renewal"), body).await
    }

    pub(super) async fn reprice(&mut self) -> Step {
        let body = json!({"prices": self.agreed_season_prices(), "repriceRenewals": true});
        self.change_offer(self.staff("PATCH /seasons/{}", &[&self.season]), body).await
    }

    pub(super) async fn extend(&mut self, request: Request) -> Step {
        let body = json!({"renewUntil": self.date(LATER_DEADLINE_DAY)});
        self.change_offer(request, body).await
    }

    pub(super) async fn offer_again(&mut self) -> Step {
        self.change(self.staff_on(0, "DELETE /bookings/{}/season")).await?;
        self.finish_step().await;
        self.repeat_offer(false).await
    }

    pub(super) async fn offer_late(&mut self) -> Step {
        self.advance_to(RENEWAL_DEADLINE_DAY + 1);
        self.deliver().await;
        self.repeat_offer(true).await
    }

    async fn repeat_offer(&mut self, is_late: bool) -> Step {
        let mut subscriber = self.create_buyer().await;
        subscriber["places"] = self.offered_places();
        let offer = json!({
            "renewUntil": self.date(self.deadline_day()),
            "subscribers": [subscriber],
            "again": true,
            "late": is_late,
        });
        self.change(self.staff("POST /seasons/{}/renewals", &[&self.season]).with(offer)).await?;

        let list = self.staff("GET /events/{}/bookings", &[&self.events[&0].id]);
        let list = self.server.require(list).await;
        let mut ids = list.list("/bookings").iter().map(|booking| text(&booking["bookingId"]));
        let new = ids.find(|id| *id != self.bookings[&0]).expect("the offer has a new booking");
        self.bookings.insert(0, new.to_owned());

        self.finish_step().await;
        Ok(())
    }
}
