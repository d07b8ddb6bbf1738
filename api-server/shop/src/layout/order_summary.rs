//! Summary of a booking: the event, its places, and what they cost.

use api_app::brand::seller::Seller;
use api_app::layout::{Layout, SeatLabel};
use api_app::money::bill::Bill;
use api_app::pictures::Poster;
use api_base::i18n::t;
use api_base::money;
use api_base::ticket_days::TicketDays;
use api_domain::places::{PlaceKind, places};
use maud::{Markup, html};
use rowlock_client::types::{Booking, Event};

/// Renders the event's name, venue and seller, and the days of the booking's tickets.
pub(crate) fn render_heading(event: &Event, days: &TicketDays, seller: Option<&Seller>) -> Markup {
    let spec = &event.spec;
    html! {
        div.stack.tight {
            h2 { a.quiet href={ "/events/" (event.id) } { (spec.name) } }
            p.strong { (days.display_at_venue(event)) }
            p.soft { (spec.venue_name) ", " (spec.city)
                @if let Some(seller) = seller { " · " (seller.name()) }
            }
        }
    }
}

/// Renders the heading with the event's poster beside it.
pub(crate) fn render_heading_with_poster(
    event: &Event,
    days: &TicketDays,
    seller: Option<&Seller>,
) -> Markup {
    html! {
        div.what {
            (render_heading(event, days, seller))
            @if let Some(poster) = Poster::of(&event.spec.image_url) { img src=(poster.card()) alt=""; }
        }
    }
}

/// Renders the heading of one of several dates. It names the venue only if the dates differ in that.
pub(crate) fn render_date_heading(event: &Event, days: &TicketDays, names_venue: bool) -> Markup {
    let spec = &event.spec;
    html! {
        div.what {
            div.stack.tight {
                h2 { a.quiet href={ "/events/" (event.id) } { (spec.name) } }
                p.strong { (days.display_at_venue(event)) }
                @if names_venue { p.soft { (spec.venue_name) ", " (spec.city) } }
            }
            @if let Some(poster) = Poster::of(&spec.image_url) { img src=(poster.card()) alt=""; }
        }
    }
}

/// The part of an order that a bill covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Covers {
    WholeOrder,
    /// The bill has no total, which buyers would take for that of the order.
    OneDate,
}

/// Renders a line for each place, fee and discount, and the total of a whole order.
pub(crate) fn render_bill(
    booking: &Booking,
    layout: &Layout,
    bill: &Bill,
    covers: Covers,
) -> Markup {
    let amount = |minor: i128| money::display(minor, &booking.currency);
    html! {
        table.bill {
            tbody {
                @for place in places(booking) {
                    tr {
                        td {
                            (place_markup(layout, place.kind))
                            @if !place.ticket_type.is_empty() { " · " (place.ticket_type) }
                        }
                        td.number { (amount(bill.price_of(layout, place).into())) }
                    }
                }
                @for line in &bill.lines {
                    tr { td { (line.name) } td.number { (amount(line.minor)) } }
                }
            }
            tfoot {
                // One cell spans both columns, or the total's large font would narrow the first
                // column.
                @if covers == Covers::WholeOrder {
                    tr { td colspan="2" { div.total { (t!("Total")) span.number { (amount(booking.total.into())) } } } }
                }
                @for line in &bill.included {
                    tr.small.soft { td { (line.name) } td.number { (amount(line.minor)) } }
                }
            }
        }
    }
}

/// Renders a place's label, so that a seat's name stays on one line.
pub(crate) fn place_markup(layout: &Layout, kind: PlaceKind) -> Markup {
    match kind {
        PlaceKind::Seat(seat) => {
            let label = SeatLabel::of(layout, seat);
            html! { (label.section) " · " span.nowrap { (t!("row {0} · seat {1}", label.row, label.number_with_notes)) } }
        }
        PlaceKind::Area(area) => html! { (layout.area_name(area)) },
    }
}

pub(crate) fn place_label(layout: &Layout, kind: PlaceKind) -> String {
    match kind {
        PlaceKind::Seat(seat) => {
            let label = SeatLabel::of(layout, seat);
            t!("{0} · row {1} · seat {2}", label.section, label.row, label.number_with_notes)
        }
        PlaceKind::Area(area) => layout.area_name(area).to_owned(),
    }
}
