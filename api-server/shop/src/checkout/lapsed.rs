//! Holds that have expired or were cancelled: their own page, and the notice about them in the checkout of other dates.
//! Both name every such date, and offer the same places again, or the nearest ones.

use api_app::access::find;
use api_app::access::max_age::MaxAge;
use api_app::app::App;
use api_app::events::prices::PriceList;
use api_app::events::seats;
use api_app::seasons::holds::was_withdrawn;
use api_app::seasons::renewal_fate::Fate;
use api_base::i18n::{many, t};
use api_base::problem::Problem;
use api_base::ticket_days::TicketDays;
use api_base::{place_counts, time};
use api_domain::status::EventStatus;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::seasons::SeasonDate;
use rowlock_client::types::{Booking, BookingId, BookingState, Event};

use crate::checkout::cart::{Cart, OtherDate};
use crate::checkout::date_notes::when;
use crate::layout::feedback::{Feedback, Part};
use crate::layout::order_summary::{place_markup, render_heading};
use crate::layout::template::{self, Notice, Page};
use crate::selection::reservation::has_lapsed;
use crate::selection::{Selection, alternative};
use crate::session::visitor::Visitor;

/// Name of the field with each hold that a form asks for again.
pub(crate) const DATE_FIELD: &str = "date";

/// A hold that has lapsed, and what can be done about it now.
struct LapsedDate {
    id: BookingId,
    event: Event,
    /// Its places and its code, or the reason why it can't be held again.
    details: Markup,
    can_hold_again: bool,
    /// The path and the words of the link to the choice of seats.
    link: (String, &'static str),
}

impl LapsedDate {
    async fn read(
        app: &App,
        visitor: &Visitor,
        hold: &Booking,
        season: Option<&SeasonDate>,
    ) -> Result<Self, Problem> {
        let reads = MaxAge::CURRENT.reads(app, hold.event);
        let found = seats::find(&reads, visitor.account.as_ref()).await?;
        let (seats, layout) = (&found.seats.value, find::layout_for(app, hold).await?);
        let (event, now_ms) = (&seats.event, time::now(found.seats.at).ms());
        let prices = PriceList::read(&reads, event).await?;

        let selection =
            Selection { season: season.map(|it| it.season.clone()), ..Selection::of_booking(hold) };
        let sale = EventStatus::of(event, place_counts::places_left(event, now_ms), now_ms);
        // A hold from a presale needs its access code again, which the event's page asks for.
        let needs_code = !hold.extras.channel.is_empty();
        let is_on_sale = sale == EventStatus::OnSale && !needs_code;
        let gone = alternative::notice(visitor, &selection, (seats, &layout), &prices);

        let code = &hold.extras.promotion;
        let details = html! {
            ul.plain.lapsed { @for kind in selection.places() { li { (place_markup(&layout, kind)) } } }
            @if is_on_sale {
                @if let Some(gone) = &gone { (gone) }
                @if !code.is_empty() { p.small { (t!("Your code {0} will be applied again, if it is still valid.", code)) } }
            } @else if season.is_none() {
                p.small {
                    @if needs_code {
                        (t!("Choose your seats again on the event's page. If you had an access code, enter it there."))
                    } @else {
                        (t!("These seats are not on sale now."))
                    }
                }
                @if sale == EventStatus::SoldOut {
                    a.button.main href={ "/events/" (event.id) "/waitlist" } { (t!("Join the waitlist")) }
                }
            }
        };

        let can_choose = is_on_sale || season.is_some();
        let words = if can_choose { t!("Choose other seats") } else { t!("To the event") };
        Ok(Self {
            id: hold.id,
            event: Event::clone(event),
            details,
            can_hold_again: is_on_sale && gone.is_none(),
            link: (selection.page(event.id), words),
        })
    }

    /// Returns those of a checkout's other dates that have lapsed. One whose sale can't be read is named all the same.
    async fn among(app: &App, visitor: &Visitor, others: &[OtherDate]) -> Vec<Self> {
        let mut dates = Vec::new();
        for OtherDate { hold, event, .. } in others {
            if has_lapsed(hold) {
                let read = Box::pin(Self::read(app, visitor, hold, None)).await;
                dates.push(read.unwrap_or_else(|_| Self {
                    id: hold.id,
                    event: event.clone(),
                    details: html! {},
                    can_hold_again: false,
                    link: (format!("/events/{}", event.id), t!("To the event")),
                }));
            }
        }
        dates
    }
}

/// Renders the button that holds those `dates` again whose places are free, for the page of the booking `page`.
fn hold_again_form(visitor: &Visitor, page: BookingId, dates: &[LapsedDate]) -> Markup {
    let free = Vec::from_iter(dates.iter().filter(|date| date.can_hold_again));
    html! {
        @if !free.is_empty() {
            form.stack.tight method="post" action={ "/bookings/" (page) "/hold-again" } {
                (template::form_token_field(visitor))
                (template::nonce_field())
                @for date in &free { input type="hidden" name=(DATE_FIELD) value=(date.id); }
                button.main type="submit" { (t!("Reserve these seats again")) }
                @if free.len() < dates.len() {
                    @let names = Vec::from_iter(free.iter().map(|date| when(&date.event)));
                    p.small.soft { (t!("This reserves the seats for {0}.", names.join("; "))) }
                }
            }
        }
    }
}

/// Renders each date with its places, the earliest first, and one button for all.
fn render_list(visitor: &Visitor, page: BookingId, mut dates: Vec<LapsedDate>) -> Markup {
    dates.sort_by_key(|date| date.event.spec.date_ms);
    let another = dates.iter().map(|date| date.id).find(|&id| id != page).unwrap_or(page);
    html! {
        @for date in &dates {
            @let next = if date.id == page { another } else { page };
            div.stack.tight.lapsed-date {
                p { strong { (date.event.spec.name) } br; (when(&date.event)) }
                (date.details)
                form.line.apart.date-actions method="post" action={ "/bookings/" (date.id) "/release" } {
                    (template::form_token_field(visitor))
                    input type="hidden" name="next" value={ "/bookings/" (next) };
                    a href=(date.link.0) { (date.link.1) }
                    button.text type="submit" { (t!("Remove this date")) }
                }
            }
        }
        (hold_again_form(visitor, page, &dates))
    }
}

/// Renders the dates that the checkout of `lead` has lost; empty if there are none.
pub(super) async fn render_at_checkout(
    app: &App,
    visitor: &Visitor,
    (lead, event): (&Booking, &Event),
) -> Result<Markup, Problem> {
    let others = Cart::remembered(app, visitor, (lead, event)).await?;
    let dates = LapsedDate::among(app, visitor, &others).await;
    let count = dates.len();
    Ok(html! {
        @if count > 0 {
            section.notice.warn #lapsed data-changes aria-labelledby="lapsed-title" {
                h2 #lapsed-title {
                    (many!(count, "Your reservation for {0} date has expired", "Your reservations for {0} dates have expired"))
                }
                p { (t!("These seats are not in the order below, and you don't pay for them.")) }
                (render_list(visitor, lead.id, dates))
            }
        }
    })
}

/// Renders the page of a hold that has lapsed, with the other dates of its checkout.
pub(crate) async fn render(
    app: &App,
    visitor: &Visitor,
    booking: &Booking,
    season: Option<&SeasonDate>,
    feedback: Feedback<'_>,
) -> Result<Response, Problem> {
    let own = Box::pin(LapsedDate::read(app, visitor, booking, season)).await?;
    let others = match season {
        Some(_) => Vec::new(),
        None => Box::pin(Cart::remembered(app, visitor, (booking, &own.event))).await?,
    };
    let mut dates = Box::pin(LapsedDate::among(app, visitor, &others)).await;

    let is_renewal = season.is_some_and(|date| date.renewal);
    let fate = Box::pin(Fate::for_subscriber(app, booking, season)).await?;
    let has_lost_its_date = fate.is_some_and(Fate::expects_new_link);
    let has_too_few_dates = fate == Some(Fate::TooFewDates);
    let title = match booking.state {
        _ if has_lost_its_date => t!("The first date of your renewal is cancelled"),
        _ if has_too_few_dates => t!("Your renewal has ended"),
        BookingState::Released if is_renewal && fate != Some(Fate::Lapsed) => {
            let record = season.ok_or_else(Problem::internal)?;
            if !Box::pin(was_withdrawn(app, booking, record)).await? {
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

    let offer = if dates.is_empty() {
        html! {
            @if season.is_some() { h2 { (booking.extras.channel) } } @else { (render_heading(&own.event, &TicketDays::default(), None)) }
            (own.details)
            @if is_renewal && !has_lost_its_date && !has_too_few_dates { p { (t!("If you still want these seats, contact the box office.")) } }
            (hold_again_form(visitor, booking.id, std::slice::from_ref(&own)))
            a.button href=(own.link.0) { (own.link.1) }
        }
    } else {
        dates.push(own);
        render_list(visitor, booking.id, dates)
    };

    // The page explains any refusal. Only a payment whose outcome is unknown and a new hold need other words.
    let status = Notice::status_of(feedback.notice);
    let is_in_doubt = status == StatusCode::SERVICE_UNAVAILABLE && feedback.part != Part::NewHold;
    let still_held = others.iter().filter(|date| date.hold.state == BookingState::Held);
    let content = html! {
        @match feedback.notice.filter(|_| is_in_doubt) {
            Some(doubt) => { (template::notice(&doubt.text)) }
            None => { p { (t!("You haven't been charged.")) } }
        }
        (feedback.render(Part::NewHold))
        @if has_lost_its_date { p { (t!("If your renewal was still open, we will email you a new link for the other dates.")) } }
        @if has_too_few_dates { p { (t!("After a cancellation, too few dates remain for a season ticket. If a date still takes place, you can buy single tickets for it.")) } }
        (offer)
        @for OtherDate { hold, event, .. } in still_held {
            p.notice {
                span {
                    (t!("Your seats for {0} on {1} are still reserved.", event.spec.name, when(event))) " "
                    a href={ "/bookings/" (hold.id) } { (t!("Continue to checkout")) }
                }
            }
        }
    };
    let page = Page::new(title).style("shop/checkout.css");
    Ok(page.render(visitor, status, &template::card(title, &content)))
}
