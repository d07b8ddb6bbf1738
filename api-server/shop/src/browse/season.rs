//! A season's page, with one map for all its dates, and the form that holds a season ticket.

use api_app::access::sold_by;
use api_app::app::{App, Call};
use api_app::orders::holds::release;
use api_app::orders::season_sales::{self, Sold};
use api_app::pictures::Poster;
use api_app::seasons::{Season, SeasonStatus};
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::query::Query;
use api_base::time;
use api_http::Path;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::EventState;
use rowlock_proto::ErrorCode;

use crate::browse::event::picker_script;
use crate::browse::hold::to_checkout;
use crate::browse::sale::{Sale, Shown};
use crate::browse::season_prices::SeasonPrices;
use crate::browse::{art, season_offers};
use crate::checkout::carry_over;
use crate::layout::template::{self, Notice, Page};
use crate::layout::{collage, feedback, organiser};
use crate::selection::Selection;
use crate::selection::reservation::Reservation;
use crate::session::redirects::{redirect, redirect_to_sign_in};
use crate::session::visitor::{SubmittedForm, Visitor};

pub(crate) async fn show(
    app: App,
    mut visitor: Visitor,
    Path(id): Path<String>,
    query: Query,
) -> Result<Response, Problem> {
    let notice = Notice::of_flash(visitor.flash.take().as_deref());
    let season = Season::visible(&app, &id, visitor.caller.as_ref()).await?.value;
    sold_by::require_page(&app, season.next().id).await?;
    let (spec, status) = (&season.next().spec, season.status());
    let selection = Selection { season: Some(id), ..Selection::of_query(&query) };
    let mut sale = None;
    if status == SeasonStatus::OnSale {
        sale = Some(Box::pin(Sale::of_season(&app, &visitor, &season, &selection)).await?);
    }
    let mut prices = None;
    if status != SeasonStatus::Ended {
        prices = Box::pin(SeasonPrices::read(&app, &season)).await.ok();
    }
    let may_hold = sale.as_ref().is_some_and(Sale::may_hold);
    let (left, all) = (season.remaining().count(), season.dates.len());
    let content = html! {
        @if let Some(sale) = &sale { (sale.own.notice()) }
        (template::optional_notice(notice.as_ref()))
        (render_head(&visitor, &season, prices.as_ref(), may_hold))
        @match status {
            SeasonStatus::OnSale => { @if left < all { p.notice { (t!("You pay only for the {0} dates that remain.", left)) } } }
            SeasonStatus::Upcoming => { p.notice { strong { (t!("The sale opens on {0}.", time::display(season.opens_ms, &spec.time_zone))) } } }
            SeasonStatus::Paused | SeasonStatus::Interrupted => { p.notice.warn { strong { (t!("The sale is paused")) } } }
            SeasonStatus::Draft => { p.notice.warn { (t!("Draft: only organisers see this.")) } }
            SeasonStatus::Ended => { p.notice { (t!("This season ticket is no longer on sale.")) } }
        }
        @if let Some(sale) = &sale { (sale.obstacles(&visitor)) }
        (render_dates(&season))
        div.season-terms {
            @if let Some(prices) = &prices { (prices.table()) }
            section.card.stack.tight {
                h2 { (t!("How it works")) }
                p { (t!("The map shows the seats that are free on all dates. You pay once, and get one card for each seat. If a date is cancelled, its share is refunded.")) }
            }
        }
        @if let Some(sale) = sale.as_ref().filter(|_| may_hold) {
            section.stack.tight #season-seats data-season-dates=(left) {
                h2 { (t!("Your seats for all dates")) }
                (sale.picker(&visitor, Shown::InShop))
            }
            (picker_script())
        }
    };
    let page = Page::new(&season.name)
        .style("shop/home.css")
        .style("shop/event.css")
        .style("shop/season.css");
    Ok(page.render(&visitor, Notice::status_of(notice.as_ref()), &content))
}

/// Renders the name, the period, the price with the saving, and the way to the map.
fn render_head(
    visitor: &Visitor,
    season: &Season,
    prices: Option<&SeasonPrices>,
    may_hold: bool,
) -> Markup {
    let spec = &season.next().spec;
    html! {
        header.season-head {
            @if let Some(poster) = Poster::of(&spec.image_url) { img src=(poster.card()) alt=""; }
            (collage::render(&season_offers::posters(season)))
            div.words {
                p.kind { (t!("Season ticket")) }
                h1 { (season.name) }
                p.strong { (season_offers::period(season)) }
                p { (spec.venue_name) ", " (spec.city) }
                div { (organiser::link(visitor)) }
            }
            div.buy {
                @if let Some(price) = prices.and_then(SeasonPrices::lowest) {
                    p.line {
                        strong { (price) } " "
                        span.small { (t!("including all fees")) } " "
                        @if let Some(saving) = prices.and_then(SeasonPrices::saving) { span.badge.good { (saving) } }
                    }
                }
                @if may_hold { a.button href="#season-seats" { (t!("Choose seats")) } }
            }
        }
    }
}

/// Renders the dates with their posters. Those that a new season ticket leaves out come last.
fn render_dates(season: &Season) -> Markup {
    let mut dates = Vec::from_iter(&season.dates);
    dates.sort_by_key(|date| (!season.includes(date), date.spec.date_ms));
    html! {
        section.stack.tight #dates {
            h2 { (t!("Dates of this season")) }
            ul.plain.plays {
                @for date in dates {
                    @let spec = &date.spec;
                    li {
                        a.show href={ "/events/" (date.id) } {
                            (art::render(Poster::of(&spec.image_url), &spec.name, (spec.date_ms, spec.time_zone.as_str())))
                            h3 { (spec.name) }
                            span.when { (time::display_at_venue(spec.date_ms, &spec.time_zone)) }
                            @if date.state == EventState::Cancelled {
                                span { span.badge.danger { (t!("Cancelled")) } }
                            } @else if !season.includes(date) {
                                span { span.badge { (t!("Not included")) } }
                            }
                        }
                        @if !spec.description.is_empty() { p.small.soft { (spec.description) } }
                    }
                }
            }
        }
    }
}

/// Holds the selection on all dates, and redirects to the checkout.
pub(crate) async fn submit(
    app: App,
    form_data: SubmittedForm,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let season = Season::visible(&app, &id, form_data.visitor.caller.as_ref()).await?.value;
    let event = season.next().id;
    let (selection, checked) = Selection::of_form(&form_data, event);
    let selection = Selection { season: Some(id), ..selection };
    if let Some(section) = form_data.find("to") {
        let section = Some(section.to_owned()).filter(|section| !section.is_empty());
        return Ok(redirect(&Selection { section, ..selection }.path(event)));
    }
    let held = match checked {
        Ok(()) if form_data.find("account").is_some() => {
            Ok(redirect_to_sign_in(&selection.path(event)))
        }
        Ok(()) => Box::pin(hold(&app, &form_data, &season, &selection)).await,
        Err(problem) => Err(problem),
    };
    Ok(held.unwrap_or_else(|problem| match problem.code {
        ErrorCode::NotSignedIn => redirect_to_sign_in(&selection.path(event)),
        _ => feedback::of_change(&problem).flash().at(&selection.path(event)),
    }))
}

/// A season ticket can't be exchanged, so another choice releases the visitor's earlier one.
async fn hold(
    app: &App,
    form_data: &SubmittedForm,
    season: &Season,
    selection: &Selection,
) -> Result<Response, Problem> {
    let (visitor, request) =
        (&form_data.visitor, form_data.request.for_choice(&selection.path(season.next().id)));
    let caller =
        visitor.caller.clone().unwrap_or_else(|| visitor.guest(app, form_data.get("nonce")));
    let call = Call { app: app.clone(), caller, request };
    visitor.require_room_for(season.next().id)?;
    let reservation = Reservation::of_season(app, visitor, season).await;
    if let Some((old, owner)) = reservation.get() {
        let own = Selection::of_booking(old);
        let has_seats = own.seats.len() == selection.seats.len()
            && own.seats.iter().all(|it| selection.seats.contains(it));
        if selection.is_empty() || (has_seats && own.areas == selection.areas) {
            return Ok(to_checkout(app, visitor, old, false, &[]));
        }
        let released = release(&Call { caller: owner.clone(), ..call.clone() }, old).await;
        released.map_err(|error| Problem::of_booking(error, old))?;
    }
    let held =
        Box::pin(season_sales::hold(&call, season, &selection.cart(), None, Sold::Online)).await?;

    let mut lead = held.value.lead().booking.clone();
    let mut changes = Vec::new();
    if let Some(old) = reservation.replaced() {
        changes = Box::pin(carry_over::from_old_hold(&call, old, &mut lead)).await;
    }
    Ok(to_checkout(app, visitor, &lead, true, &changes))
}
