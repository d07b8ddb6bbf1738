//! The waitlist of an event: if too few places are available, visitors request what they need, and are offered places
//! as they become free.
//!
//! An offer is a booking like any other, so accepting it leads to the checkout.

use api_app::app::App;
use api_app::http::Path;
use api_app::layout::Layout;
use api_app::{access, find};
use api_base::i18n::{many, t};
use api_base::problem::Problem;
use api_base::query::encode;
use api_base::{money, time};
use api_routes::waitlist::{self, NewWaitlistEntry, QUANTITY_MAX};
use axum::extract::State;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::{Event, EventId};
use rowlock_client::waitlist::{WaitStanding, Waiter, Wish};
use rowlock_client::{Answered, key};

use crate::redirects::redirect;
use crate::visitor::Visitor;
use crate::waiting_page::{self, PageContent, WaitingForm, leave_form, none_if_not_found};
use crate::{template, ticket_types};

/// Seconds between reloads. The interval is long, because reloads disturb the reader and offers are emailed anyway.
const RELOAD_S: u64 = 300;

fn path_of(event: EventId) -> String {
    format!("/events/{event}/waitlist")
}

/// Renders the current page, with the error of a refused form if there is one.
async fn render_page(
    app: &App,
    visitor: &Visitor,
    id: &str,
    refusal: Option<&Problem>,
) -> Result<Response, Problem> {
    let event = access::visible_event(app, id, visitor.caller.as_ref()).await?.value;
    let content = load_content(app, visitor, &event).await?;
    Ok(waiting_page::page(visitor, &event, &path_of(event.id), &content, refusal))
}

/// Redirects to the page after a successful form, or renders it with the error.
async fn redirect_or_show_error(
    app: &App,
    submitted: &WaitingForm,
    refusal: Option<Problem>,
) -> Result<Response, Problem> {
    let event = submitted.event.id;
    let Some(problem) = refusal else { return Ok(redirect(&path_of(event))) };
    let page =
        render_page(app, &submitted.form_data.visitor, &event.to_string(), Some(&problem)).await;
    // If the page can't be rendered, return the form's own error.
    page.or(Err(problem))
}

pub(crate) async fn show(
    State(app): State<App>,
    visitor: Visitor,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    render_page(&app, &visitor, &id, None).await
}

/// Returns the page's content for the visitor.
async fn load_content(app: &App, visitor: &Visitor, event: &Event) -> Result<PageContent, Problem> {
    let layout = find::layout_of(app, event.id).await?;
    let found = match &visitor.caller {
        Some(caller) => none_if_not_found(app.inventory.waiter(event.id, caller.user).await)?,
        None => None,
    };
    Ok(match &found {
        Some(found) => entry_content(visitor, event, &layout, found),
        None => PageContent {
            title: t!("Waitlist"),
            body: join_form(visitor, event, &layout),
            after_s: None,
        },
    })
}

/// Returns the content for a visitor who has joined: it depends on the state of the latest entry.
fn entry_content(
    visitor: &Visitor,
    event: &Event,
    layout: &Layout,
    found: &Answered<Waiter>,
) -> PageContent {
    let waiter = &found.value;
    let with_join_form =
        |title| PageContent { title, body: join_form(visitor, event, layout), after_s: None };
    match waiter.standing {
        WaitStanding::Waiting => {
            let body = waiting_content(visitor, waiter, layout);
            PageContent { title: t!("You are on the waitlist"), body, after_s: Some(RELOAD_S) }
        }
        WaitStanding::Offered => {
            let now_ms = found.at.log_time_ms.max(time::now_ms());
            let body = offer_content(visitor, waiter, (event, layout), now_ms);
            PageContent { title: t!("There are places for you"), body, after_s: None }
        }
        WaitStanding::Bought => {
            let body = html! {
                @if let Some(booking) = waiter.booking {
                    p { a.button.main href={ "/bookings/" (booking) } { (t!("To your tickets")) } }
                }
                (join_form(visitor, event, layout))
            };
            PageContent { title: t!("You have what you waited for"), body, after_s: None }
        }
        WaitStanding::Declined => with_join_form(t!("You declined the offer")),
        WaitStanding::RanOut => with_join_form(t!("The offer was not paid in time")),
        WaitStanding::PassedOver => {
            with_join_form(t!("There were places, but you have reached your limit"))
        }
        WaitStanding::Left => with_join_form(t!("You left the waitlist")),
        WaitStanding::EventOver => {
            let body = html! { p { (t!("Tickets for this event are no longer sold.")) } };
            PageContent { title: t!("The sale is over"), body, after_s: None }
        }
    }
}

fn request_text(wish: &Wish, layout: &Layout) -> String {
    let mut parts = vec![many!(wish.quantity, "{0} ticket", "{0} tickets")];
    if !wish.categories.is_empty() {
        let names = wish.categories.iter().map(|&category| layout.category_name(category));
        parts.push(names.collect::<Vec<_>>().join(t!(" or ")));
    }
    if wish.adjacent {
        parts.push(t!("side by side").to_owned());
    }
    if wish.accessible {
        parts.push(t!("with a wheelchair place").to_owned());
    }
    parts.join(" · ")
}

fn waiting_content(visitor: &Visitor, waiter: &Waiter, layout: &Layout) -> Markup {
    let leave = format!("{}/leave", path_of(waiter.event));
    let warning = t!("If you come back, you join the end of the list.");
    html! {
        p { (request_text(&waiter.wish, layout)) }
        p {
            (t!("You are number ")) strong { (waiter.position) }
            (t!(" on the list. Returned places go to the first person they suit."))
        }
        p { (t!("We send you an email as soon as there is something for you.")) }
        (leave_form(visitor, &leave, t!("Leave the waitlist"), warning, t!("Leave")))
    }
}

fn offer_content(
    visitor: &Visitor,
    waiter: &Waiter,
    (event, layout): (&Event, &Layout),
    now_ms: u64,
) -> Markup {
    let (path, until_ms) = (path_of(waiter.event), waiter.until_ms);
    let left_s = until_ms.saturating_sub(now_ms).div_ceil(1_000);
    let leave = format!("{path}/leave");
    html! {
        p { (request_text(&waiter.wish, layout)) }
        p.clock {
            (t!("They are held for you for "))
            (template::countdown(until_ms, &event.spec.time_zone, left_s, &path))
            (t!(". Then they go to the next person."))
        }
        form method="post" action={ (path) "/accept" } {
            (template::form_token_field(visitor))
            button.main type="submit" { (t!("Take them, and pay")) }
        }
        (leave_form(
            visitor,
            &leave,
            t!("I don't want them"),
            t!("They go to the next person on the list."),
            t!("Decline"),
        ))
    }
}

/// Renders the form to join the waitlist.
fn join_form(visitor: &Visitor, event: &Event, layout: &Layout) -> Markup {
    let path = path_of(event.id);
    let categories = &layout.map.categories;
    html! {
        p {
            (t!("When tickets are returned or not paid, we offer them to the first person on the list they suit, before \
                 anybody else can buy them."))
        }
        @if visitor.caller.is_none() {
            p { a.button.main href={ "/sign-in?next=" (encode(&path)) } { (t!("Sign in to join")) } }
        } @else {
            form.stack method="post" action={ (path) "/join" } {
                (template::form_token_field(visitor))
                label {
                    (t!("Number of tickets"))
                    input type="number" name="quantity" min="1" max=(QUANTITY_MAX) value="2" required;
                }
                @if categories.len() > 1 {
                    fieldset {
                        legend { (t!("Price categories. Choose none if any will do")) }
                        @for (category, &price) in categories.iter().zip(&event.spec.prices) {
                            label.choice {
                                input type="checkbox" name="category" value=(category.name);
                                (category.name) " · " (money::display(price, &event.spec.currency))
                            }
                        }
                    }
                }
                label.choice { input type="checkbox" name="together" value="yes"; (t!("Only side by side")) }
                label.choice { input type="checkbox" name="accessible" value="yes"; (t!("With a wheelchair place")) }
                button.main type="submit" { (t!("Join the waitlist")) }
            }
        }
    }
}

pub(crate) async fn join(
    State(app): State<App>,
    submitted: WaitingForm,
) -> Result<Response, Problem> {
    let WaitingForm { event, caller, form_data } = &submitted;
    let layout = find::layout_of(&app, event.id).await?;
    let is_set = |name: &str| !form_data.get(name).is_empty();
    let quantity = form_data.get("quantity").parse().ok();
    let (together, accessible) = (is_set("together"), is_set("accessible"));
    let wish =
        NewWaitlistEntry::of_form(quantity, form_data.get_all("category"), together, accessible);
    let refusal = match wish.validate(&layout) {
        Ok(wish) => waitlist::enter(&app, caller, event, wish, key::request_key()).await.err(),
        Err(problem) => Some(problem),
    };
    redirect_or_show_error(&app, &submitted, refusal).await
}

/// Leaves the waitlist, or declines the offer.
pub(crate) async fn leave(
    State(app): State<App>,
    submitted: WaitingForm,
) -> Result<Response, Problem> {
    let left = waitlist::withdraw(&app, &submitted.caller, submitted.event.id).await;
    redirect_or_show_error(&app, &submitted, left.err()).await
}

/// Accepts the offer and redirects to the checkout.
pub(crate) async fn accept(
    State(app): State<App>,
    submitted: WaitingForm,
) -> Result<Response, Problem> {
    let WaitingForm { event, caller, .. } = &submitted;
    match waitlist::accept_offer(&app, caller, event.id, key::request_key()).await {
        Ok(booking) => {
            Ok(redirect(&ticket_types::path_after_offer(&app, event.id, &booking.value).await))
        }
        Err(problem) => redirect_or_show_error(&app, &submitted, Some(problem)).await,
    }
}
