//! The page of a hold that has expired or was cancelled. It offers the same places again, or the nearest ones.

use api_app::access::find;
use api_app::access::max_age::MaxAge;
use api_app::app::App;
use api_app::events::prices::PriceList;
use api_app::events::seats;
use api_app::seasons::holds::was_withdrawn;
use api_app::seasons::renewal_fate::Fate;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::ticket_days::TicketDays;
use api_base::{place_counts, time};
use api_domain::status::EventStatus;
use axum::http::StatusCode;
use axum::response::Response;
use maud::html;
use rowlock_client::seasons::SeasonDate;
use rowlock_client::types::{Booking, BookingState};

use crate::layout::order_summary::{place_markup, render_heading};
use crate::layout::template::{self, Notice, Page};
use crate::selection::{Selection, alternative};
use crate::session::visitor::Visitor;

pub(crate) async fn render(
    app: &App,
    visitor: &Visitor,
    booking: &Booking,
    season: Option<&SeasonDate>,
    notice: Option<&Notice>,
) -> Result<Response, Problem> {
    let reads = MaxAge::CURRENT.reads(app, booking.event);
    let found = seats::find(&reads, visitor.account.as_ref()).await?;
    let (seats, layout) = (&found.seats.value, find::layout_for(app, booking).await?);
    let (event, now_ms) = (&seats.event, time::now(found.seats.at).ms());
    let prices = PriceList::read(&reads, event).await?;
    let selection =
        Selection { season: season.map(|it| it.season.clone()), ..Selection::of_booking(booking) };
    let sale = EventStatus::of(event, place_counts::places_left(event, now_ms), now_ms);
    // A hold from a presale needs its access code again, which the event's page asks for.
    let can_hold = sale == EventStatus::OnSale && booking.extras.channel.is_empty();
    let gone = alternative::notice(visitor, &selection, (seats, &layout), &prices);
    let is_renewal = season.is_some_and(|date| date.renewal);
    let fate = Box::pin(Fate::for_subscriber(app, booking, season)).await?;
    let has_lost_its_date = fate.is_some_and(Fate::expects_new_link);
    let has_too_few_dates = fate == Some(Fate::TooFewDates);
    let title = match booking.state {
        _ if has_lost_its_date => t!("The first date of your renewal is cancelled"),
        _ if has_too_few_dates => t!("Your renewal has ended"),
        BookingState::Released if is_renewal && fate != Some(Fate::Lapsed) => {
            let id = season.map_or("", |date| date.season.as_str());
            if !was_withdrawn(app, booking, id).await? {
                t!("You have declined this renewal")
            } else if season.is_some_and(|date| date.lead.is_none() && date.parts.is_empty()) {
                // A lead without parts gets the mark whoever has ended it.
                t!("Your renewal has ended")
            } else {
                t!("The box office has withdrawn this renewal")
            }
        }
        _ if is_renewal => t!("Your renewal has expired"),
        BookingState::Released => t!("Your order is cancelled"),
        _ => t!("Your reservation has expired"),
    };
    // The page explains any refusal. Only a payment whose outcome is unknown needs other words.
    let status = Notice::status_of(notice);
    let doubt = notice.filter(|_| status == StatusCode::SERVICE_UNAVAILABLE);
    let content = html! {
        @match doubt {
            Some(doubt) => { (template::notice(&doubt.text)) }
            None => { p { (t!("You haven't been charged.")) } }
        }
        @if has_lost_its_date { p { (t!("If your renewal was still open, we will email you a new link for the other dates.")) } }
        @if has_too_few_dates { p { (t!("After a cancellation, too few dates remain for a season ticket. If a date still takes place, you can buy single tickets for it.")) } }
        @if season.is_some() { h2 { (booking.extras.channel) } } @else { (render_heading(event, &TicketDays::default(), None)) }
        ul.plain.lapsed { @for kind in selection.places() { li { (place_markup(&layout, kind)) } } }
        @if is_renewal && !has_lost_its_date && !has_too_few_dates { p { (t!("If you still want these seats, contact the box office.")) } }
        @if can_hold {
            (gone.unwrap_or_else(|| selection.form(visitor, event.id, t!("Reserve these seats again"))))
        } @else if sale == EventStatus::SoldOut && season.is_none() {
            a.button.main href={ "/events/" (event.id) "/waitlist" } { (t!("Join the waitlist")) }
        }
        a.button href=(selection.page(event.id)) {
            @if can_hold || season.is_some() { (t!("Choose other seats")) } @else { (t!("To the event")) }
        }
    };
    let page = Page::new(title).style("shop/checkout.css");
    Ok(page.render(visitor, status, &template::card(title, &content)))
}
