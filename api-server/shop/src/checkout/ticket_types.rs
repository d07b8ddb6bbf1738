//! The choice of each place's ticket type (adult, child, carer) at the checkout.

use std::collections::BTreeMap;

use api_app::app::Call;
use api_app::events::prices::PriceList;
use api_app::orders::one_date::exchanges::change_hold;
use api_app::seasons::holds::SeasonTicket;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_domain::places::BookedPlace;
use maud::{Markup, html};
use rowlock_client::terms::TicketType;
use rowlock_client::types::{Booking, BookingState};

use crate::selection::{Selection, sorted_places};

/// Up to this many places are all exchanged, which keeps their order. Of more, only the changed ones are, since a
/// booking can have 256 places in its life.
const EXCHANGED_WHOLE_MAX: usize = 8;

/// Gives the places of a hold these ticket types, in the order of [`sorted_places`]. Each place is exchanged for
/// itself, so none can be lost.
pub(crate) async fn set(
    call: &Call,
    booking: &Booking,
    types: &[String],
) -> Result<Booking, Problem> {
    let places = sorted_places(booking);
    if places.iter().map(|place| place.ticket_type).eq(types.iter().map(String::as_str)) {
        return Ok(booking.clone());
    }
    if booking.state != BookingState::Held {
        return Err(Problem::invalid("an order can only be changed before the payment"));
    }
    if types.len() != places.len() {
        return Err(Problem::invalid("your seats have changed: choose the ticket types again"));
    }
    if Box::pin(SeasonTicket::read(&call.app, booking)).await?.is_some() {
        return Box::pin(set_of_season(call, booking, &places, types)).await;
    }
    let is_whole = places.len() <= EXCHANGED_WHOLE_MAX;
    let changed: Vec<_> =
        places.iter().zip(types).filter(|(it, name)| is_whole || it.ticket_type != *name).collect();
    let give = changed.iter().map(|(place, _)| place.number).collect();
    let take = Selection::of_places(changed.iter().map(|(it, name)| (it.kind, name.as_str())));
    change_hold(call, booking, give, take.cart()).await
}

/// Changes the types on all dates of a season ticket, whose places keep their numbers.
async fn set_of_season(
    call: &Call,
    booking: &Booking,
    places: &[BookedPlace<'_>],
    types: &[String],
) -> Result<Booking, Problem> {
    let by_number: BTreeMap<_, _> =
        places.iter().map(|place| place.number).zip(types.iter().cloned()).collect();
    let names = Vec::from_iter(by_number.into_values());
    let ticket = SeasonTicket::set_types(call, booking, &names).await?;

    let own = ticket.dates.into_iter().find(|(order, _)| order.id == booking.id);
    own.map(|(order, _)| order.booking).ok_or_else(Problem::booking_not_found)
}

/// Returns true if a place could have another ticket type than it has.
pub(crate) fn has_choice(prices: &PriceList, booking: &Booking) -> bool {
    booking.state == BookingState::Held
        && booking.extras.types.iter().any(|its| prices.types().iter().any(|it| it.0.name != *its))
}

/// Renders the drop-down of one place. It belongs to the payment's form, so that no choice is lost without scripts.
/// `price` formats the price of a ticket type.
pub(crate) fn select(
    prices: &PriceList,
    place: &BookedPlace<'_>,
    label: &str,
    price: impl Fn(&str) -> String,
) -> Markup {
    let is_on_sale = prices.types().iter().any(|(it, _)| it.name == place.ticket_type);
    html! {
        select name="type" form="pay" aria-label=(t!("Ticket type for {0}", label)) {
            @if !is_on_sale { option value=(place.ticket_type) selected { (place.ticket_type) } }
            @for (it, _) in prices.types() {
                @let is_selected = it.name == place.ticket_type;
                @let is_sold_out = !is_selected && prices.is_sold_out(&it.name);
                option value=(it.name) selected[is_selected] disabled[is_sold_out] {
                    (it.name) " · " (price(&it.name))
                    @if is_sold_out { " · " (t!("Sold out")) }
                }
            }
        }
    }
}

/// Renders who may have which ticket type.
pub(crate) fn conditions(prices: &PriceList) -> Markup {
    let described = prices.types().iter().map(|(it, _)| (&it.name, condition_text(it)));
    let described: Vec<_> = described.filter(|(_, text)| !text.is_empty()).collect();
    html! {
        @if !described.is_empty() {
            ul.plain.small.soft {
                @for (name, text) in described { li { strong { (name) } ": " (text) } }
            }
        }
    }
}

fn condition_text(it: &TicketType) -> String {
    let max = match it.per_booking_max {
        0 => String::new(),
        max => t!("{0} at most", max),
    };
    let companion = if it.companion { t!("one for each wheelchair space") } else { "" };
    let parts = [it.condition.as_str(), &max, companion];
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("; ")
}
