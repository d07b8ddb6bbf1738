//! The waitlist of an event: visitors who find too few places say what they want, and are offered places that are
//! returned.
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
use api_routes::waitlist::{self, NewWish, QUANTITY_MAX};
use axum::extract::State;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::{Event, EventId};
use rowlock_client::waitlist::{WaitStanding, Waiter, Wish};
use rowlock_client::{Answered, key};

use crate::redirects::go_to;
use crate::visitor::Visitor;
use crate::waiting::{self, Asked, Told, there, way_out};
use crate::{frame, ticket_types};

/// Rarely, since reloading a page disturbs its reader, and waiting users get a letter anyway.
const LOOK_S: u64 = 300;

fn path_of(event: EventId) -> String {
    format!("/events/{event}/waitlist")
}

/// Returns the page as it is now, with the refusal if it answers a form.
async fn page(
    app: &App,
    visitor: &Visitor,
    id: &str,
    refusal: Option<&Problem>,
) -> Result<Response, Problem> {
    let event = access::visible_event(app, id, visitor.caller.as_ref()).await?.value;
    let told = told(app, visitor, &event).await?;
    Ok(waiting::page(visitor, &event, &path_of(event.id), &told, refusal))
}

/// Redirects to the page after a form was carried out, or shows the page with the refusal.
async fn answer(app: &App, asked: &Asked, refusal: Option<Problem>) -> Result<Response, Problem> {
    let event = asked.event.id;
    let Some(problem) = refusal else { return Ok(go_to(&path_of(event))) };
    let page = page(app, &asked.sent.visitor, &event.to_string(), Some(&problem)).await;
    // If the page can't be read now, the refusal of the form is still the right answer.
    page.or(Err(problem))
}

pub(crate) async fn show(
    State(app): State<App>,
    visitor: Visitor,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    page(&app, &visitor, &id, None).await
}

/// Returns the page's content for the visitor.
async fn told(app: &App, visitor: &Visitor, event: &Event) -> Result<Told, Problem> {
    let layout = find::layout_of(app, event.id).await?;
    let found = match &visitor.caller {
        Some(caller) => there(app.inventory.waiter(event.id, caller.user).await)?,
        None => None,
    };
    Ok(match &found {
        Some(found) => outcome(visitor, event, &layout, found),
        None => Told { title: t!("Waitlist"), words: form(visitor, event, &layout), after_s: None },
    })
}

/// Returns the content for a visitor who has joined: it depends on the state of the latest entry.
fn outcome(visitor: &Visitor, event: &Event, layout: &Layout, found: &Answered<Waiter>) -> Told {
    let waiter = &found.value;
    let anew = |title| Told { title, words: form(visitor, event, layout), after_s: None };
    match waiter.standing {
        WaitStanding::Waiting => {
            let words = waiting(visitor, waiter, layout);
            Told { title: t!("You are on the waitlist"), words, after_s: Some(LOOK_S) }
        }
        WaitStanding::Offered => {
            let now_ms = found.at.log_time_ms.max(time::now_ms());
            let words = offer(visitor, waiter, (event, layout), now_ms);
            Told { title: t!("There are places for you"), words, after_s: None }
        }
        WaitStanding::Bought => {
            let words = html! {
                @if let Some(booking) = waiter.booking {
                    p { a.button.main href={ "/bookings/" (booking) } { (t!("To your tickets")) } }
                }
                (form(visitor, event, layout))
            };
            Told { title: t!("You have what you waited for"), words, after_s: None }
        }
        WaitStanding::Declined => anew(t!("You declined the offer")),
        WaitStanding::RanOut => anew(t!("The offer was not paid in time")),
        WaitStanding::PassedOver => anew(t!("There were places, but you have reached your limit")),
        WaitStanding::Left => anew(t!("You left the waitlist")),
        WaitStanding::EventOver => {
            let words = html! { p { (t!("Tickets for this event are no longer sold.")) } };
            Told { title: t!("The sale is over"), words, after_s: None }
        }
    }
}

fn wanted(wish: &Wish, layout: &Layout) -> String {
    let mut words = vec![many!(wish.quantity, "{0} ticket", "{0} tickets")];
    if !wish.categories.is_empty() {
        let names = wish.categories.iter().map(|&category| layout.category_name(category));
        words.push(names.collect::<Vec<_>>().join(t!(" or ")));
    }
    if wish.adjacent {
        words.push(t!("side by side").to_owned());
    }
    if wish.accessible {
        words.push(t!("with a wheelchair place").to_owned());
    }
    words.join(" · ")
}

fn waiting(visitor: &Visitor, waiter: &Waiter, layout: &Layout) -> Markup {
    let leave = format!("{}/leave", path_of(waiter.event));
    let warning = t!("If you come back, you join the end of the list.");
    html! {
        p { (wanted(&waiter.wish, layout)) }
        p {
            (t!("You are number ")) strong { (waiter.position) }
            (t!(" on the list. Returned places go to the first person they suit."))
        }
        p { (t!("We send you an email as soon as there is something for you.")) }
        (way_out(visitor, &leave, t!("Leave the waitlist"), warning, t!("Leave")))
    }
}

fn offer(
    visitor: &Visitor,
    waiter: &Waiter,
    (event, layout): (&Event, &Layout),
    now_ms: u64,
) -> Markup {
    let (path, until_ms) = (path_of(waiter.event), waiter.until_ms);
    let left_s = until_ms.saturating_sub(now_ms).div_ceil(1_000);
    let leave = format!("{path}/leave");
    html! {
        p { (wanted(&waiter.wish, layout)) }
        p.clock {
            (t!("They are held for you for "))
            (frame::countdown(until_ms, &event.spec.time_zone, left_s, &path))
            (t!(". Then they go to the next person."))
        }
        form method="post" action={ (path) "/accept" } {
            (frame::form_token(visitor))
            button.main type="submit" { (t!("Take them, and pay")) }
        }
        (way_out(
            visitor,
            &leave,
            t!("I don't want them"),
            t!("They go to the next person on the list."),
            t!("Decline"),
        ))
    }
}

/// Asks what the visitor wants to wait for.
fn form(visitor: &Visitor, event: &Event, layout: &Layout) -> Markup {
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
                (frame::form_token(visitor))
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

pub(crate) async fn join(State(app): State<App>, asked: Asked) -> Result<Response, Problem> {
    let Asked { event, caller, sent } = &asked;
    let layout = find::layout_of(&app, event.id).await?;
    let is_set = |name: &str| !sent.get(name).is_empty();
    let quantity = sent.get("quantity").parse().ok();
    let (together, accessible) = (is_set("together"), is_set("accessible"));
    let wish = NewWish::of_form(quantity, sent.all("category"), together, accessible);
    let refusal = match wish.read(&layout) {
        Ok(wish) => waitlist::enter(&app, caller, event, wish, key::request_key()).await.err(),
        Err(problem) => Some(problem),
    };
    answer(&app, &asked, refusal).await
}

/// Leaves the list, or declines what was offered.
pub(crate) async fn leave(State(app): State<App>, asked: Asked) -> Result<Response, Problem> {
    let left = waitlist::give_up(&app, &asked.caller, asked.event.id).await;
    answer(&app, &asked, left.err()).await
}

/// Takes what was offered, and goes on to the checkout.
pub(crate) async fn accept(State(app): State<App>, asked: Asked) -> Result<Response, Problem> {
    let Asked { event, caller, .. } = &asked;
    match waitlist::take_up(&app, caller, event.id, key::request_key()).await {
        Ok(booking) => Ok(go_to(&ticket_types::after_offer(&app, event.id, &booking.value).await)),
        Err(problem) => answer(&app, &asked, Some(problem)).await,
    }
}
