//! A subscriber's change of their renewal: the season's map with their seats, and the form that saves the choice.

use api_app::access::Permission;
use api_app::access::order::OrderAccess;
use api_app::app::App;
use api_app::orders::renewals::changes::{self, RenewalChange};
use api_app::seasons::Season;
use api_app::seasons::holds::{self, SeasonTicket};
use api_app::seasons::stock::{self, RenewalSeats};
use api_app::seasons::subscribers::SubscribedPlace;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::query::Query;
use api_domain::places::PlaceKind;
use axum::response::Response;
use maud::html;
use rowlock_client::types::{Booking, BookingState};
use rowlock_proto::ErrorCode;

use crate::browse::event::picker_script;
use crate::browse::sale::{Sale, Shown};
use crate::checkout::shown;
use crate::layout::feedback::{self, Part};
use crate::layout::template::{self, Notice, Page};
use crate::orders::extractors::{BookingForm, OwnOrder};
use crate::selection::Selection;
use crate::selection::reservation::Reservation;
use crate::session::flash::Flash;
use crate::session::redirects::redirect;

/// Returns the booking's renewal and its season, unless the renewal can no longer change.
async fn open_renewal(
    app: &App,
    booking: &Booking,
) -> Result<Option<(SeasonTicket, Season)>, Problem> {
    let ticket = Box::pin(SeasonTicket::read(app, booking)).await?;
    let ticket = ticket.filter(|it| it.record.renewal && it.lead().state == BookingState::Held);
    let Some(ticket) = ticket else { return Ok(None) };

    let season = Season::read(app, &ticket.record.season).await?.value;
    Ok(Some((ticket, season)))
}

pub(crate) async fn show(app: App, own: OwnOrder, query: Query) -> Result<Response, Problem> {
    let OwnOrder { order, caller, mut visitor } = own;
    let checkout = format!("/bookings/{}", order.value.id);
    let Some((ticket, season)) = Box::pin(open_renewal(&app, &order.value)).await? else {
        return Ok(redirect(&checkout));
    };

    let notice = Notice::of_flash(visitor.flash.take().as_deref());
    let selection = Selection {
        season: Some(season.id.clone()),
        renewal: Some(order.value.id),
        ..Selection::of_query(&query)
    };
    let reservation = Reservation::of_renewal(&ticket, caller);
    let RenewalSeats { seats, has_mixed_types } =
        Box::pin(stock::seats_for_renewal(&app, &season, ticket.lead())).await?;
    let sale = Box::pin(Sale::of_season_with(&app, seats, reservation, &selection)).await?;

    let title = t!("Choose other seats");
    let content = html! {
        (template::optional_notice(notice.as_ref()))
        header.renewal-head data-season-dates=(ticket.dates.len()) data-renewal {
            p.small { a href=(checkout) { (t!("← Back to your renewal")) } span.soft { " · " (season.name) } }
            h1 { (title) }
            p.small { (t!("Choose a free seat to swap it for one of yours.")) }
            @if has_mixed_types { p.small.soft { (t!("The map shows full prices. You keep your concessions.")) } }
        }
        (sale.obstacles(&visitor))
        (sale.picker(&visitor, Shown::InShop))
        (picker_script())
    };
    let page = Page::new(title).style("shop/event.css").style("shop/season.css");
    Ok(page.render(&visitor, Notice::status_of(notice.as_ref()), &content))
}

/// Saves the choice of the map, or gives up the places that were ticked at the checkout.
pub(crate) async fn submit(app: App, order: BookingForm) -> Result<Response, Problem> {
    let Some((ticket, season)) = Box::pin(open_renewal(&app, &order.booking)).await? else {
        return Ok(redirect(&order.path()));
    };
    if order.form_data.find("dropping").is_some() {
        return Ok(Box::pin(drop_places(&app, &order, &ticket, &season)).await);
    }

    let event = season.next().id;
    let (selection, checked) = Selection::of_form(&order.form_data, event);
    let selection =
        Selection { season: Some(season.id.clone()), renewal: Some(order.booking.id), ..selection };
    if let Some(section) = order.form_data.find("to") {
        let section = Some(section.to_owned()).filter(|section| !section.is_empty());
        return Ok(redirect(&Selection { section, ..selection }.path(event)));
    }

    // One place too many is enough for the refusal, whatever number the form names.
    let most = holds::places(&ticket.record).count();
    let places = Vec::from_iter(selection.places().take(most + 1));
    let saved = match checked {
        Ok(()) => Box::pin(save(&app, &order, &season, &places)).await,
        Err(problem) => Err(problem),
    };
    Ok(match saved {
        Ok(()) => confirm(&order, &ticket, &places),
        Err(problem) => explain(&problem).flash().at(&selection.path(event)),
    })
}

async fn drop_places(
    app: &App,
    order: &BookingForm,
    ticket: &SeasonTicket,
    season: &Season,
) -> Response {
    if let Some(refusal) = order.refuse_if_stale(&shown::places(ticket.lead())) {
        return refusal;
    }

    let dropped = order.form_data.get_all("drop");
    let all = holds::places(&ticket.record).enumerate();
    let kept = all.filter(|(position, _)| !dropped.contains(&position.to_string()));
    let kept = Vec::from_iter(kept.map(|(_, place)| place));
    match Box::pin(save(app, order, season, &kept)).await {
        Ok(()) => confirm(order, ticket, &kept),
        Err(problem) => order.show(explain(&problem).flash().in_part(Part::Tickets)),
    }
}

/// Leads back to the checkout, which says so if the `old` renewal had places that are given up.
fn confirm(order: &BookingForm, old: &SeasonTicket, places: &[PlaceKind]) -> Response {
    let before = Vec::from_iter(holds::places(&old.record));
    if before.len() == places.len() && before.iter().all(|place| places.contains(place)) {
        return order.show_done(Flash::success(""));
    }
    let text = t!("Your renewal has the seats below. You have given up the others.");
    order.show_done(Flash::success(text).in_part(Part::Tickets))
}

async fn save(
    app: &App,
    order: &BookingForm,
    season: &Season,
    places: &[PlaceKind],
) -> Result<(), Problem> {
    let layout = app.layout_of(season.next()).await?;
    // A place without a ticket type keeps its concession.
    let label = |&place: &PlaceKind| SubscribedPlace::of(&layout, place, String::new());
    let places = Vec::from_iter(places.iter().map(label));

    let (call, id) = (order.call(app), order.booking.id.to_string());
    let access = Box::pin(OrderAccess::find(app, &id, &order.caller, Permission::Sell)).await?;
    Box::pin(changes::change(&call, access, RenewalChange::of_places(places))).await.map(drop)
}

fn explain(problem: &Problem) -> Notice {
    let text = match problem.code {
        ErrorCode::NoSeats => t!("Keep at least one seat, or choose “I don't want to renew”."),
        ErrorCode::SeatTaken => {
            t!("One of these seats is taken. You still have your own, so choose another.")
        }
        ErrorCode::NotAllowed if !problem.extra("soldBy").contains("api") => {
            t!("For more seats than you were offered, ask the box office.")
        }
        ErrorCode::NotAllowed | ErrorCode::SalePaused => {
            t!("Your seats can't be changed online. Ask the box office before you renew.")
        }
        _ => return feedback::of_change(problem),
    };
    Notice { status: problem.status(), text: text.to_owned() }
}
