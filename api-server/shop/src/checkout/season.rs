//! The parts of the checkout that differ for a season ticket.

use api_app::app::App;
use api_app::events::prices::PriceList;
use api_app::layout::Layout;
use api_app::seasons::holds::SeasonTicket;
use api_app::seasons::{Season, concessions};
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::{money, time};
use api_domain::places::places as booked_places;
use maud::{Markup, html};

use crate::checkout::ticket_types;
use crate::layout::feedback::{Feedback, Part};
use crate::layout::order_summary::{place_label, place_markup};
use crate::selection::sorted_places;

/// Returns the ticket types that the buyer can choose from, with their prices for all dates.
pub(super) async fn choices(
    app: &App,
    ticket: &SeasonTicket,
) -> Result<Option<PriceList>, Problem> {
    let season = Season::read(app, &ticket.record.season).await?.value;
    let dates = Vec::from_iter(ticket.dates.iter().map(|(_, event)| &**event));
    let prices = concessions::choices(app, &season, ticket.lead(), &dates).await?;
    Ok(prices.filter(|prices| ticket_types::has_choice(prices, ticket.lead())))
}

/// Renders the places with their prices for all dates, and the dates.
pub(super) fn order(
    ticket: &SeasonTicket,
    layout: &Layout,
    choices: Option<&PriceList>,
    feedback: Feedback<'_>,
) -> Markup {
    let (lead, event) = &ticket.dates[0];
    let amount = |minor: u64| money::display(minor, &lead.currency);
    let all = Vec::from_iter(ticket.dates.iter().flat_map(|it| booked_places(&it.0)));
    let added_tax = ticket.total().saturating_sub(all.iter().map(|it| it.price).sum());
    let types_path = format!("/bookings/{}/ticket-types", lead.id);
    html! {
        section.card.order.stack #order data-changes data-types=(types_path) aria-label=(t!("Your order")) {
            div.stack.tight {
                h2 { (ticket.name()) }
                p.soft { (event.spec.venue_name) ", " (event.spec.city) }
            }
            (feedback.render(Part::Tickets))
            (feedback.render(Part::ChangedOrder))
            table.bill {
                tbody {
                    @for place in &sorted_places(lead) {
                        tr {
                            td {
                                (place_markup(layout, place.kind))
                                @if let Some(prices) = choices {
                                    @let category = layout.category_of(place.kind).unwrap_or(0) as usize;
                                    (ticket_types::select(prices, place, &place_label(layout, place.kind), |name| amount(prices.face_value(category, name))))
                                }
                            }
                            td.number { (amount(all.iter().filter(|it| it.number == place.number).map(|it| it.price).sum())) }
                        }
                    }
                    @if added_tax > 0 { tr { td { (t!("Tax")) } td.number { (amount(added_tax)) } } }
                }
                tfoot { tr { td colspan="2" {
                    div.total { (t!("Total for {0} dates", ticket.dates.len())) span.number { (amount(ticket.total())) } }
                } } }
            }
            @if let Some(prices) = choices {
                noscript { button type="submit" form="pay" formnovalidate formaction=(types_path) { (t!("Update the total")) } }
                (ticket_types::conditions(prices))
            }
            details {
                summary { (t!("Dates of this season")) }
                ul.plain.small {
                    @for (_, date) in &ticket.dates {
                        li { (time::display_at_venue(date.spec.date_ms, &date.spec.time_zone)) " · " (date.spec.name) }
                    }
                }
            }
            (change_seats(ticket))
        }
    }
}

/// Renders the way to other seats. Choosing them on the season's map would not replace a renewal.
fn change_seats(ticket: &SeasonTicket) -> Markup {
    html! {
        @if ticket.record.renewal {
            div.about-ticket #change-seats {
                p.strong { (t!("Would you like other seats?")) }
                p.small { (t!("Ask the box office before you renew.")) }
            }
        } @else {
            p { a href={ "/seasons/" (ticket.record.season) } { (t!("Change seats")) } }
        }
    }
}

/// Renders the button that releases all dates. Giving up a renewal can't be undone, so it takes two taps.
pub(super) fn cancel(ticket: &SeasonTicket) -> Markup {
    html! {
        @if ticket.record.renewal {
            input type="hidden" name="next" value={ "/bookings/" (ticket.lead().id) };
            details {
                summary { (t!("I don't want to renew")) }
                button type="submit" { (t!("Give up my seats")) }
            }
        } @else {
            input type="hidden" name="next" value={ "/seasons/" (ticket.record.season) };
            button.text type="submit" { (t!("Cancel order")) }
        }
    }
}
