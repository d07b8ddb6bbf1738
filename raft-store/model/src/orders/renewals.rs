//! Renewals of season tickets, and their amendment before they are paid.

use rowlock_proto::error_code::ErrorCode;

use super::seasons::{SEASON_HOLD_MS_MAX, check, priced};
use crate::data::{Amendment, Cart, Event, Response, refuse};
use crate::hold::{PricedPlace, check_availability};
use crate::moves::{Outcome, require};
use crate::terms::count_of;

impl Event {
    /// Returns the ticket types of a renewal's places. They were the buyer's before, so only the room for them counts.
    pub(super) fn check_renewal(
        &self,
        now_ms: u64,
        channel: &str,
        cart: &Cart,
    ) -> Result<Vec<String>, Box<Response>> {
        check(check_availability(self, cart))?;
        check(self.check_allocations(&cart.seats, channel))?;
        check(self.check_channel_limits(channel, "", count_of(cart.quantity())))?;
        check(self.check_quotas(&cart.seats, &cart.areas, channel))?;

        let ticket_types = self.ticket_types_of(cart, now_ms)?;
        let typed =
            Vec::from_iter(cart.places_with(&cart.seats).into_iter().zip(ticket_types.clone()));
        check(self.check_capacities(&typed))?;
        Ok(ticket_types)
    }

    /// Returns the places that a renewal will own, or `None` if it has them already, with their prices and types.
    fn amended_places(
        &self,
        now_ms: u64,
        number: u32,
        amendment: &Amendment,
    ) -> Result<Option<Vec<PricedPlace>>, Box<Response>> {
        let hold = &self.bookings[number as usize - 1];
        let places = amendment.places.with_seats(&amendment.held_seats);
        let cart = Cart::of_places(&places, amendment.prices.ticket_types());

        // A substitute costs as much as the seat that it stands for.
        let with_prices = |ticket_types: Vec<String>| {
            let prices = self.season_prices(&amendment.places, &amendment.prices);
            priced(places.clone(), prices, ticket_types)
        };

        let has_places = hold.all_places().iter().map(|(place, _)| place).eq(&places);
        let is_unchanged = has_places
            && self.ticket_types_of(&cart, now_ms).is_ok_and(|ticket_types| {
                with_prices(ticket_types) == hold.priced_places_with_types()
            });
        if is_unchanged {
            return Ok(None);
        }

        // The renewal may keep the seats that another season has shared with it.
        let mut kept = hold.seats.clone();
        kept.retain(|seat| cart.seats.contains(seat));
        let mut trial = self.without_booking(number);
        trial.lend(&kept, &hold.terms.channel);

        let ticket_types = trial.check_renewal(now_ms, &hold.terms.channel, &cart)?;
        Ok(Some(with_prices(ticket_types)))
    }

    pub(super) fn amend_renewal(
        &mut self,
        now_ms: u64,
        number: u32,
        amendment: &Amendment,
    ) -> Outcome {
        let at = number as usize - 1;
        let hold = &self.bookings[at];
        hold.check_unsold()?;
        let Some(mut date) = hold.ledger.season.clone().filter(|date| date.is_renewal) else {
            return Err(Box::new(refuse(ErrorCode::Invalid)));
        };

        let are_known =
            amendment.places.seats.iter().all(|&seat| (seat as usize) < self.seats.len());
        let is_current = date.places == amendment.seen || date.places == amendment.places;
        require(amendment.until_ms <= now_ms + SEASON_HOLD_MS_MAX, ErrorCode::Invalid, 0)?;
        require(are_known, ErrorCode::SeatUnknown, 0)?;
        require(is_current, ErrorCode::BookingStateConflict, 0)?;

        // A retry changes nothing, and so leaves the lead linked.
        let changes_more = amendment.until_ms > hold.expires_ms || date.places != amendment.places;
        match self.amended_places(now_ms, number, amendment)? {
            Some(places) => self.regrant(number, &places),
            None if changes_more => {}
            None => return Ok(()),
        }

        // Without its parts, the lead can't be paid until all dates are amended.
        date.parts.clear();
        date.places = amendment.places.clone();
        let hold = &mut self.bookings[at];
        hold.ledger.season = Some(date);
        hold.expires_ms = hold.expires_ms.max(amendment.until_ms);
        Ok(())
    }
}
