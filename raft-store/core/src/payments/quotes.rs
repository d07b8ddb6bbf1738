//! The money of a refund or an exchange that has not been made yet.
//!
//! A quote changes nothing. It calls the functions with which those commands price places and divide refunds, so that a
//! clerk who reads it hands over what is recorded afterwards.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_types::money::ExchangeOrder;
use rowlock_types::{AreaLine, Cart, Refusal, check_cart};

use super::RefundParts;
use super::exchange::places_not_taken_again;
use crate::events::event::Event;
use crate::replay::Rules;
use crate::request::require;
use crate::sales::terms::ticket_type::days_cutoff_ms;
use crate::seats::booking::{Booking, Place};

/// Amounts in minor units.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChangeQuote {
    pub to_pay: u64,
    /// The parts of the refund, after the fee and the booking's own chargebacks.
    pub by_provider: u64,
    pub at_desk: u64,
    /// The fee of the refund policy.
    pub fee: u64,
    pub cash_step: u64,
}

/// A booking as a change would leave it.
struct Changed {
    total: u64,
    /// Number of places that it has given up for good.
    returned: usize,
}

impl Event {
    /// Quotes an exchange, or with an empty cart the refund of the given places.
    pub(crate) fn quote_change(
        &self,
        booking: &Booking,
        order: &ExchangeOrder,
        by_customer: bool,
        (now_ms, rules): (u64, Rules),
    ) -> Result<ChangeQuote, Refusal> {
        require(booking.state() == BookingState::Confirmed, ErrorCode::BookingStateConflict)?;
        let given = self.places_to_refund(booking, &order.give, &order.give_seats)?;
        let old_total = self.total_of(booking);

        let changed = if order.take.count() == 0 {
            Changed { total: old_total - given.price, returned: given.numbers.len() }
        } else {
            self.exchanged(booking, &given.numbers, &order.take, (now_ms, rules))?
        };

        let surplus = old_total.saturating_sub(changed.total);
        let fee = if by_customer && surplus > 0 {
            let policy = self.refund_policy_of(booking);
            let policy = policy.ok_or_else(|| Refusal::of(ErrorCode::NotReturnable))?;
            self.return_fee(booking, policy, surplus, changed.returned.max(1))
        } else {
            0
        };

        let refund = RefundParts::of(booking, surplus - fee, booking.left_at_provider(old_total));
        Ok(ChangeQuote {
            to_pay: changed.total.saturating_sub(old_total),
            by_provider: refund.by_provider,
            at_desk: refund.by_desk,
            fee,
            cash_step: self.cash_step(),
        })
    }

    fn exchanged(
        &self,
        booking: &Booking,
        given: &[u32],
        take: &Cart,
        (now_ms, rules): (u64, Rules),
    ) -> Result<Changed, Refusal> {
        check_cart(take)?;
        // The price of the best seats depends on which are free when the exchange is applied.
        require(take.best.is_none(), ErrorCode::Invalid)?;
        let is_disputed =
            booking.money.as_ref().is_some_and(|money| money.standing_chargebacks() > 0);
        require(!is_disputed, ErrorCode::BookingDisputed)?;

        let is_known = |place: Place| self.category(place).is_some();
        let has_seats = take.seats.iter().all(|&seat| is_known(Place::Seat(seat)));
        require(has_seats, ErrorCode::SeatUnknown)?;
        let has_areas = take.areas.iter().all(|&(area, _)| is_known(Place::Area(area)));
        require(has_areas, ErrorCode::AreaUnknown)?;

        let line = |&(area, count): &(u16, u32)| AreaLine { area, count, price: 0 };
        let areas: Vec<AreaLine> = take.areas.iter().map(line).collect();
        let cutoff_ms = days_cutoff_ms(now_ms, rules);
        let types = self.resolve_known_type_names(&take.types, take.count(), cutoff_ms)?;

        let mut added = self.at_current_prices(&take.seats, &areas, &types);
        if rules.exchange_keeps_price_paid() {
            let priced_anew = self.keep_prices_paid(booking, given, &mut added, &types);
            self.check_types_on_sale(&priced_anew)?;
        }

        Ok(Changed {
            total: self.total_of(&booking.after_exchange(given, &added, &types)),
            returned: places_not_taken_again(booking, given, &take.seats, &areas).len(),
        })
    }
}
