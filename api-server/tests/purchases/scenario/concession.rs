//! The ticket types and prices of a season whose seat 1 has a concession. Other cells name no ticket types.

use api_oracle::{Cents, Night, Seat};
use serde_json::{Value, json};

use super::offers::place;
use super::sale::SEAT_NUMBERS;
use super::{PRICE, Scenario};
use crate::cell::MOVED_NIGHT;

const FULL_PRICE_TYPE: &str = "Adult";
pub(super) const CONCESSION: &str = "Reduced";
/// The price for one night of the season. It is below half of [`PRICE`], so a corrected price leaves it as it is.
pub(super) const CONCESSION_PRICE: Cents = 1_350;
/// On the season's nights a single ticket costs more, so that a sum which uses its price is wrong.
const SINGLE_TICKET_PERCENT: u32 = 50;

impl Scenario<'_> {
    fn is_reduced(&self, number: usize) -> bool {
        self.cell.has_concession() && number == 1
    }

    /// Returns the price that was agreed for one night of the seat with this number.
    pub(super) fn price_of(&self, number: usize) -> Cents {
        if self.is_reduced(number) { CONCESSION_PRICE } else { self.agreed_price() }
    }

    pub(super) async fn offer_concession_on(&self, event: &str, night: Night) {
        if !self.cell.has_concession() {
            return;
        }

        // The target of a move has the subscriber's price, so that nothing is to be paid.
        let percent = if night >= MOVED_NIGHT {
            100 * CONCESSION_PRICE / PRICE
        } else {
            SINGLE_TICKET_PERCENT
        };
        let types = json!({"ticketTypes": [
            {"name": FULL_PRICE_TYPE, "percent": 100},
            {"name": CONCESSION, "percent": percent},
        ]});
        self.server.require(self.staff("PUT /events/{}/ticket-types", &[event]).with(types)).await;
    }

    /// Adds the ticket types of these seats to a request for them, or for the seats that replace them.
    pub(super) fn with_ticket_types(&self, mut body: Value, seats: &[Seat]) -> Value {
        if self.cell.has_concession() {
            let type_of = |seat: &Seat| {
                if self.is_reduced(seat.number) { CONCESSION } else { FULL_PRICE_TYPE }
            };
            body["ticketTypes"] = seats.iter().map(type_of).collect();
        }
        body
    }

    pub(super) fn offered_places(&self) -> Value {
        let typed_place = |number: usize| {
            let mut offered = place(number);
            if self.is_reduced(number) {
                offered["ticketType"] = json!(CONCESSION);
            }
            offered
        };
        json!(SEAT_NUMBERS.map(typed_place))
    }
}
