//! Dry runs of a refund or an exchange: the sums that the same request would record.

use api_base::problem::Problem;
use rowlock_client::Answered;
use rowlock_client::exchange::ChangeQuote;
use rowlock_client::refunds::BookingRefund;
use rowlock_client::types::{Booking, ExchangeOrder};
use rowlock_proto::ErrorCode;

use super::exchange_types;
use super::exchanges::acts_as_staff;
use crate::access::order::OrderAccess;
use crate::app::{App, Call};
use crate::orders::buyers::cart_size;

/// A booking as it is, and the money of a change.
#[derive(Debug)]
pub struct Quoted {
    pub booking: Answered<Booking>,
    pub quote: ChangeQuote,
}

pub async fn exchange(
    call: &Call,
    access: OrderAccess,
    mut order: ExchangeOrder,
) -> Result<Quoted, Problem> {
    if order.take.best.is_some() {
        return Err(Problem::field(
            "dryRun",
            "can't be combined with bestAvailable; name the seats",
        ));
    }
    // The cluster would quote a refund for an empty cart.
    if cart_size(&order.take) == 0 {
        return Err(Problem::new(ErrorCode::NoSeats, "an exchange needs at least one new place"));
    }

    let (found, is_seller) = access.resolve(false)?;
    let booking = found.map(|order| order.booking);
    let is_staff = acts_as_staff(call, &booking.value, &order, is_seller).await?;
    order.take.types =
        Box::pin(exchange_types::of_new_places(&call.app, &booking.value, &order)).await?;

    let quote = read_quote(&call.app, &booking.value, order, is_staff).await?;
    Ok(Quoted { booking, quote })
}

pub async fn refund(
    call: &Call,
    access: OrderAccess,
    refund: BookingRefund,
) -> Result<Quoted, Problem> {
    if refund.amount != 0 {
        return Err(Problem::field("dryRun", "can't be combined with amount"));
    }

    let (found, is_staff) = access.resolve(false)?;
    let booking = found.map(|order| order.booking);
    let order =
        ExchangeOrder { give: refund.places, give_seats: refund.seats, ..ExchangeOrder::default() };
    let mut quote = read_quote(&call.app, &booking.value, order, is_staff).await?;

    // With a tender, the desk pays everything, however the booking was paid.
    if refund.paid.is_some() {
        quote.at_desk += std::mem::take(&mut quote.by_provider);
    }
    Ok(Quoted { booking, quote })
}

async fn read_quote(
    app: &App,
    booking: &Booking,
    order: ExchangeOrder,
    is_staff: bool,
) -> Result<ChangeQuote, Problem> {
    let error = match app.inventory.quote_change(booking.id, order, !is_staff).await {
        Ok(quote) => return Ok(quote.value),
        Err(error) => error,
    };

    // A query's refusal has only a code, so the usual texts would name place 0.
    Err(match error.code() {
        Some(
            code @ (ErrorCode::PlaceUnknown | ErrorCode::SeatUnknown | ErrorCode::AreaUnknown),
        ) => {
            Problem::new(code, "the booking or its event lacks one of these places; read it again")
        }
        Some(_) | None => Problem::of_booking(error, booking),
    })
}
