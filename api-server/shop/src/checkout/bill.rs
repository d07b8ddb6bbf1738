//! The bill at the checkout. Each ticket stands there with its fees and taxes, as on the event's page.

use api_app::events::prices::PriceList;
use api_app::layout::Layout;
use api_app::money::bill::{Bill, Line};
use api_base::i18n::t;
use api_base::money;
use api_domain::places::BookedPlace;
use maud::{Markup, html};
use rowlock_client::types::Booking;

use crate::checkout::ticket_types;
use crate::layout::order_summary::{Covers, place_label, place_markup};
use crate::selection::sorted_places;

/// Renders the fees and taxes that a total for several dates includes, with one sum for each name.
pub(super) fn included(lines: Vec<Line>, currency: &str) -> Markup {
    let mut sums: Vec<Line> = Vec::new();
    for line in lines {
        match sums.iter_mut().find(|sum| sum.name == line.name) {
            Some(sum) => sum.minor += line.minor,
            None => sums.push(line),
        }
    }
    html! {
        @if !sums.is_empty() {
            ul.plain.small.soft.included {
                @for sum in &sums { li { (sum.name) " " span.number { (sum.amount(currency)) } } }
            }
        }
    }
}

/// Renders a line for each ticket, with the choice of its type, and the total of a whole order.
pub(crate) fn render(
    booking: &Booking,
    layout: &Layout,
    prices: &PriceList,
    bill: &Bill,
    covers: Covers,
) -> Markup {
    let amount = |minor: i128| money::display(minor, &booking.currency);
    let places = sorted_places(booking);
    let category = |place: &BookedPlace<'_>| layout.category_of(place.kind).unwrap_or(0) as usize;
    let price_as = |place: &BookedPlace<'_>, name: &str| {
        let mut place = *place;
        if name != place.ticket_type {
            place.price = prices.face_value(category(&place), name);
        }
        amount(bill.price_of(layout, place).into())
    };
    let has_choice = ticket_types::has_choice(prices, booking);
    html! {
        table.bill {
            tbody {
                @for place in &places {
                    tr {
                        td {
                            (place_markup(layout, place.kind))
                            @if has_choice {
                                @let label = place_label(layout, place.kind);
                                @if covers == Covers::OneDate { span.chosen-type { " · " (place.ticket_type) } }
                                (ticket_types::select(prices, place, &label, |name| price_as(place, name)))
                            } @else if !place.ticket_type.is_empty() {
                                " · " (place.ticket_type)
                            }
                        }
                        td.number { (price_as(place, place.ticket_type)) }
                    }
                }
                @for line in &bill.lines { tr { td { (line.name) } td.number { (amount(line.minor)) } } }
            }
            tfoot {
                @if covers == Covers::WholeOrder {
                    tr { td colspan="2" { div.total { (t!("Total")) span.number { (amount(booking.total.into())) } } } }
                }
                @for line in &bill.included {
                    tr.small.soft { td { (line.name) } td.number { (amount(line.minor)) } }
                }
            }
        }
        @if has_choice {
            noscript {
                button type="submit" form="pay" formnovalidate formaction={ "/bookings/" (booking.id) "/ticket-types" } {
                    (t!("Update the total"))
                }
            }
            (ticket_types::conditions(prices))
        }
    }
}
