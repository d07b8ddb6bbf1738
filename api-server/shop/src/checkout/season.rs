//! The parts of the checkout that differ for a season ticket.

use api_app::app::App;
use api_app::events::prices::PriceList;
use api_app::layout::Layout;
use api_app::money::bill::included_taxes;
use api_app::orders::checkout::Checkout;
use api_app::pictures::Poster;
use api_app::seasons::holds::{self, SeasonTicket};
use api_app::seasons::{Season, concessions, singles};
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::{money, time};
use api_domain::places::{BookedPlace, PlaceKind, places as booked_places};
use maud::{Markup, html};
use rowlock_client::types::{Booking, BookingState};

use crate::checkout::{bill, ticket_types};
use crate::layout::collage;
use crate::layout::feedback::{Feedback, Part};
use crate::layout::order_summary::{place_label, place_markup};
use crate::selection::sorted_places;

/// A longer list of dates is folded.
const OPEN_DATES_MAX: usize = 6;

/// Returns how much less the season ticket costs than single tickets at the full price, if that is known.
pub(super) async fn saving(app: &App, ticket: &SeasonTicket) -> Option<u64> {
    let dates = Vec::from_iter(ticket.dates.iter().map(|(_, event)| &**event));
    let places = Vec::from_iter(holds::places(&ticket.record));
    let singles = singles::total(app, &dates, &places).await?;
    singles.checked_sub(ticket.total()).filter(|saving| *saving > 0)
}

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

/// Returns each of a renewal's seats that has a substitute on this date, with that substitute.
fn substitutes(ticket: &SeasonTicket, date: &Booking) -> Vec<(PlaceKind, PlaceKind)> {
    let held = booked_places(date).map(|place| place.kind);
    let pairs = holds::places(&ticket.record).zip(held);
    pairs.filter(|(own, held)| ticket.record.renewal && own != held).collect()
}

fn price_on_all_dates(ticket: &SeasonTicket, place: &BookedPlace<'_>) -> u64 {
    let all = ticket.dates.iter().flat_map(|it| booked_places(&it.0));
    all.filter(|it| it.number == place.number).map(|it| it.price).sum()
}

/// Renders the places with their prices for all dates, and the dates.
pub(super) fn order(
    ticket: &SeasonTicket,
    checkout: &Checkout,
    (choices, saving): (Option<&PriceList>, Option<u64>),
    feedback: Feedback<'_>,
) -> Markup {
    let Checkout { layout, seller, .. } = checkout;
    let (lead, event) = &ticket.dates[0];
    let amount = |minor: u64| money::display(minor, &lead.currency);
    let all = Vec::from_iter(ticket.dates.iter().flat_map(|it| booked_places(&it.0)));
    let added_tax = ticket.total().saturating_sub(all.iter().map(|it| it.price).sum());
    let taxes = Vec::from_iter(ticket.dates.iter().flat_map(|it| included_taxes(&it.0)));
    let posters = collage::posters(ticket.dates.iter().map(|(_, date)| &**date));
    let types_path = format!("/bookings/{}/ticket-types", lead.id);

    let replaced = substitutes(ticket, lead);
    let own_place = |held: PlaceKind| {
        replaced.iter().find(|(_, substitute)| *substitute == held).map_or(held, |&(own, _)| own)
    };
    html! {
        section.card.order.stack.of-season #order data-changes data-types=(types_path) aria-label=(t!("Your order")) {
            div.what {
                div.stack.tight {
                    h2 { (ticket.name()) }
                    p.soft { (event.spec.venue_name) ", " (event.spec.city)
                        @if let Some(seller) = seller { " · " (seller.name()) }
                    }
                }
                (collage::render(&posters))
            }
            (feedback.render(Part::Tickets))
            (feedback.render(Part::ChangedOrder))
            table.bill {
                tbody {
                    @for place in &sorted_places(lead) {
                        @let kind = own_place(place.kind);
                        tr {
                            td {
                                (place_markup(layout, kind))
                                @if let Some(prices) = choices {
                                    @let category = layout.category_of(kind).unwrap_or(0) as usize;
                                    (ticket_types::select(prices, place, &place_label(layout, kind), |name| amount(prices.face_value(category, name))))
                                }
                            }
                            td.number { (amount(price_on_all_dates(ticket, place))) }
                        }
                    }
                    @if added_tax > 0 { tr { td { (t!("Tax")) } td.number { (amount(added_tax)) } } }
                }
                tfoot { tr { td colspan="2" {
                    div.total { (t!("Total for {0} dates", ticket.dates.len())) span.number { (amount(ticket.total())) } }
                    (bill::included(taxes, &lead.currency))
                } } }
            }
            @if let Some(saving) = saving {
                p.saving { (t!("You save {0} on full-price single tickets.", money::display_short(saving, &lead.currency))) }
            }
            @for (booking, date) in &ticket.dates {
                @for (own, substitute) in substitutes(ticket, booking) {
                    @let when = time::display_at_venue(date.spec.date_ms, &date.spec.time_zone);
                    p.notice { (t!("On {0}, you have {1} instead of {2}.", when, place_label(layout, substitute), place_label(layout, own))) }
                }
            }
            @if let Some(prices) = choices {
                noscript { button type="submit" form="pay" formnovalidate formaction=(types_path) { (t!("Update the total")) } }
                (ticket_types::conditions(prices))
            }
            @if ticket.record.renewal { (change_seats(ticket, layout, feedback)) (decline()) }
            details open[ticket.dates.len() <= OPEN_DATES_MAX] {
                summary { (t!("Dates of this season")) }
                ul.plain.season-dates {
                    @for (_, date) in &ticket.dates {
                        li {
                            @if let Some(poster) = Poster::of(&date.spec.image_url) { img src=(poster.card()) alt="" loading="lazy"; }
                            span { strong { (date.spec.name) } " " (time::display_at_venue(date.spec.date_ms, &date.spec.time_zone)) }
                        }
                    }
                }
            }
            @if !ticket.record.renewal { (change_seats(ticket, layout, feedback)) }
        }
    }
}

/// Renders the ways to other seats, and to fewer. A renewal has its own map, since the season's would not replace it.
fn change_seats(ticket: &SeasonTicket, layout: &Layout, feedback: Feedback<'_>) -> Markup {
    let lead = ticket.lead();
    let path = format!("/bookings/{}/renewal", lead.id);
    let places = Vec::from_iter(holds::places(&ticket.record));
    let prices = Vec::from_iter(booked_places(lead).map(|it| price_on_all_dates(ticket, &it)));
    let has_added_tax = ticket.total() > prices.iter().sum::<u64>();
    let ticked = feedback.entered("drop").unwrap_or("");
    html! {
        @if !ticket.record.renewal {
            p { a href={ "/seasons/" (ticket.record.season) } { (t!("Change seats")) } }
        } @else if lead.state == BookingState::Held {
            div #change-seats {
                @if places.len() > 1 {
                    details #fewer open[!ticked.is_empty()] data-currency=(lead.currency) data-plus-tax[has_added_tax] {
                        summary.button { (t!("Renew fewer seats")) }
                        // The ticks belong to the payment's form, so that paying can't overlook them.
                        div.stack.tight {
                            fieldset.stack.tight {
                                legend.small { (t!("Tick the seats that you give up. Only the box office can add them again.")) }
                                @for (position, &place) in places.iter().enumerate() {
                                    @let is_ticked = ticked.lines().any(|line| line == position.to_string());
                                    label.check {
                                        input type="checkbox" name="drop" form="pay" value=(position) checked[is_ticked] data-price=[prices.get(position)];
                                        (place_label(layout, place))
                                    }
                                }
                            }
                            p.strong role="status" {}
                            (feedback.render(Part::TickedSeats))
                            button type="submit" form="pay" formnovalidate formaction={ (path) "/hold" } name="dropping" value="1" {
                                (t!("Give up the ticked seats"))
                            }
                        }
                    }
                }
                a.button href=(path) { (t!("Choose other seats")) }
            }
        }
    }
}

/// Renders the button that gives up a renewal. That can't be undone, so it takes two taps.
fn decline() -> Markup {
    html! {
        details #decline {
            summary { (t!("I don't want to renew")) }
            button type="submit" form="cancel" { (t!("Give up my seats")) }
        }
    }
}

/// Renders the content of the form that releases all dates. A renewal has its button in the order.
pub(super) fn cancel(ticket: &SeasonTicket) -> Markup {
    html! {
        @if ticket.record.renewal {
            input type="hidden" name="next" value={ "/bookings/" (ticket.lead().id) };
        } @else {
            input type="hidden" name="next" value={ "/seasons/" (ticket.record.season) };
            button.text type="submit" { (t!("Cancel order")) }
        }
    }
}
