//! The price list beside an event's map: the full price of each category and standing area, with
//! those of the other ticket types. A script adds the best seats to each (`web/shop/offers.js`).

use std::cmp::Reverse;

use api_app::app::sellable::Categories;
use api_app::availability::Availability;
use api_app::events::prices::PriceList;
use api_app::layout::Layout;
use api_app::places::SEATS_MAX;
use api_base::i18n::{number, t};
use api_base::money;
use api_domain::places::AreaId;
use maud::{Markup, html};
use rowlock_client::terms::TicketType;
use rowlock_client::types::Event;

use crate::browse::no_tickets::none_left;
use crate::selection::Selection;

/// `event` and `available` have the visitor's own places as available, and `public` has them as others see them.
/// `selection` is `None` if nothing can be chosen now.
pub(crate) fn render(
    (event, public): (&Event, &Event),
    (available, sellable): (&Availability, &Categories),
    layout: &Layout,
    prices: &PriceList,
    selection: Option<&Selection>,
) -> Markup {
    let categories = available.by_category.iter().filter(|(it, _)| sellable.contains(it));
    let mut categories = Vec::from_iter(categories.map(|(&it, &left)| (usize::from(it), left > 0)));
    categories.sort_by_cached_key(|&(category, _)| Reverse(prices.full(category)));
    let areas = (0..).zip(layout.map.areas.iter().zip(event.areas.iter().zip(&public.areas)));
    // An area that a change of the plan has removed stays in the map, without places.
    let areas = areas.filter(|(_, (area, _))| area.capacity > 0);
    let (others, note) = (other_types(prices), prices.note(layout));
    let price = |minor| money::display(minor, &event.spec.currency);
    let other_prices = |category| {
        html! {
            @if !others.is_empty() {
                span.types {
                    @for it in &others { span { (it.name) " " (price(prices.full_of(category, &it.name))) } " " }
                }
            }
        }
    };
    html! {
        h2 { (t!("Tickets")) }
        // The list scrolls if it is long, which a keyboard must be able to do.
        ul.plain tabindex=[selection.is_none().then_some(0)] {
            @for (category, is_left) in categories {
                li.offer data-category=(category) {
                    (swatch(layout, category))
                    span.name { (layout.map.categories.get(category).map_or("", |it| &it.name)) } " "
                    strong.number { (price(prices.full(category))) }
                    @if !is_left { span.left.soft { (none_left(public)) } }
                    (other_prices(category))
                }
            }
            @for (index, (area, (counts, public_counts))) in areas {
                @let (category, left, id) = (usize::from(area.category), counts.available(), AreaId::new(event.id, index));
                li.offer {
                    (swatch(layout, category))
                    span.name { (area.name) } " "
                    strong.number { (price(prices.full(category))) }
                    @if let Some(selection) = selection {
                        @let wanted = selection.areas.iter().find(|it| it.0 == index).map_or(0, |it| it.1);
                        span.step {
                            input type="number" name=(id) aria-label=(t!("{0}: standing places", area.name)) inputmode="numeric"
                                min="0" max=(SEATS_MAX.min(left as usize)) value=(wanted.min(left)) data-area=(index)
                                data-most=(SEATS_MAX) data-own=(left.saturating_sub(public_counts.available()));
                        }
                    }
                    span.left.soft { @if left == 0 { (none_left(public)) } @else { (t!("{0} available", number(left))) } }
                    (other_prices(category))
                }
            }
        }
        @if !note.is_empty() { p #fees.soft { (note) } }
        @if !others.is_empty() {
            p.soft {
                (t!("You choose ticket types at the checkout."))
                @for it in others.iter().filter(|it| !it.condition.is_empty()) { br; (it.name) ": " (it.condition) }
            }
        }
    }
}

/// Returns the ticket types that are on sale besides the usual one.
fn other_types(prices: &PriceList) -> Vec<&TicketType> {
    let usual = prices.usual_types(1);
    let all = prices.types().iter().map(|(it, _)| it);
    all.filter(|it| !usual.contains(&it.name.as_str()) && !prices.is_sold_out(&it.name)).collect()
}

/// The colour is an attribute of SVG, since another website's policy may forbid style attributes.
fn swatch(layout: &Layout, category: usize) -> Markup {
    let colour = layout.map.categories.get(category).map_or(0, |it| it.colour);
    html! {
        svg.swatch viewBox="0,0,2,2" color=(format!("#{colour:06x}")) aria-hidden="true" {
            circle cx="1" cy="1" r="1" fill="currentcolor" {}
        }
    }
}
