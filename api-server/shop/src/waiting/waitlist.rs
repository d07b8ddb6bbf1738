//! The waitlist of an event: if too few places are available, visitors request what they need, and are offered places
//! as they become free.
//!
//! An offer is a booking like any other, so accepting it leads to the checkout.

use api_app::access::find;
use api_app::access::max_age::MaxAge;
use api_app::app::sellable::{self, Categories};
use api_app::app::{App, Call};
use api_app::events::prices::PriceList;
use api_app::layout::Layout;
use api_app::waiting::waitlist::{self, QUANTITY_MAX};
use api_base::i18n::{many, t};
use api_base::problem::Problem;
use api_base::{money, time};
use axum::response::{IntoResponse as _, Response};
use maud::{Markup, html};
use rowlock_client::Answered;
use rowlock_client::types::{Event, EventId};
use rowlock_client::waitlist::{WaitStanding, Waiter, Wish};

use crate::layout::shown::Shown;
use crate::layout::{email_field, template};
use crate::session::redirects::redirect;
use crate::session::visitor::Visitor;
use crate::waiting::guest_account;
use crate::waiting::waiting_page::{self, PageContent, WaitingForm, WaitingVisit, leave_form};

/// Seconds between reloads. The interval is long, because reloads disturb the reader and offers are emailed anyway.
const RELOAD_S: u64 = 300;

fn path_of(event: EventId) -> String {
    format!("/events/{event}/waitlist")
}

fn shown(waiter: &Waiter) -> Shown {
    Shown::of(&(waiter.entry, waiter.standing == WaitStanding::Offered))
}

/// Returns true if the visitor waits with another entry than the form showed, or has got an offer since.
async fn is_stale(call: &Call, submitted: &WaitingForm) -> Result<bool, Problem> {
    let found =
        find::optional(waitlist::entry(&call.app, submitted.event.id, call.caller.user).await)?;
    let open = found
        .filter(|it| matches!(it.value.standing, WaitStanding::Waiting | WaitStanding::Offered));
    Ok(open.is_some_and(|it| shown(&it.value).differs_from(&submitted.form_data)))
}

pub(crate) async fn show(app: App, visit: WaitingVisit) -> Result<Response, Problem> {
    let (app, WaitingVisit { event, visitor }) = (&app, &visit);
    let layout = app.layout_of(event).await?;
    let found = match &visitor.caller {
        Some(caller) => find::optional(waitlist::entry(app, event.id, caller.user).await)?,
        None => None,
    };
    let prices = PriceList::read(&MaxAge::CURRENT.reads(app, event.id), event).await?;
    let categories = sellable::categories(app, event).await;
    let form = join_form(visitor, event, &layout, &prices, categories);
    let content = match &found {
        Some(found) => entry_content(visitor, event, &layout, found, &form),
        None => PageContent { title: t!("Waitlist"), body: form, after_s: None },
    };
    Ok(waiting_page::page(visitor, event, &path_of(event.id), &content))
}

/// Returns the content for a visitor who has joined: it depends on the state of the latest entry.
fn entry_content(
    visitor: &Visitor,
    event: &Event,
    layout: &Layout,
    found: &Answered<Waiter>,
    join_form: &Markup,
) -> PageContent {
    let waiter = &found.value;
    let with_join_form = |title| PageContent { title, body: join_form.clone(), after_s: None };
    match waiter.standing {
        WaitStanding::Waiting => {
            let body = waiting_content(visitor, waiter, layout);
            PageContent { title: t!("You are on the waitlist"), body, after_s: Some(RELOAD_S) }
        }
        WaitStanding::Offered => {
            let now_ms = time::now(found.at).ms();
            let body = offer_content(visitor, waiter, event, layout, now_ms);
            PageContent { title: t!("There are tickets for you"), body, after_s: None }
        }
        WaitStanding::Bought => {
            let body = html! {
                @if let Some(booking) = waiter.booking {
                    p { a.button.main href={ "/bookings/" (booking) } { (t!("To your tickets")) } }
                }
                (join_form)
            };
            PageContent { title: t!("You have what you waited for"), body, after_s: None }
        }
        WaitStanding::Declined => with_join_form(t!("You declined the offer")),
        WaitStanding::RanOut => with_join_form(t!("The offer was not paid in time")),
        WaitStanding::PassedOver => {
            with_join_form(t!("There were tickets, but you have reached your limit"))
        }
        WaitStanding::Left => with_join_form(t!("You left the waitlist")),
        WaitStanding::EventOver => {
            let body = html! { p { (t!("The waitlist is closed, because tickets are no longer sold online.")) } };
            PageContent { title: t!("Online sales ended"), body, after_s: None }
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
        parts.push(t!("with a wheelchair space").to_owned());
    }
    parts.join(" · ")
}

fn waiting_content(visitor: &Visitor, waiter: &Waiter, layout: &Layout) -> Markup {
    let leave = (format!("{}/leave", path_of(waiter.event)), shown(waiter));
    let warning = t!("If you come back, you join the end of the list.");
    html! {
        p { (request_text(&waiter.wish, layout)) }
        p {
            (t!("You are number ")) strong { (waiter.position) }
            (t!(" on the list. Returned tickets go to the first person they suit."))
        }
        p { (t!("We send you an email as soon as there is something for you.")) }
        (leave_form(visitor, &leave, t!("Leave the waitlist"), warning, t!("Leave")))
    }
}

fn offer_content(
    visitor: &Visitor,
    waiter: &Waiter,
    event: &Event,
    layout: &Layout,
    now_ms: u64,
) -> Markup {
    let (path, until_ms) = (path_of(waiter.event), waiter.until_ms);
    let left_s = until_ms.saturating_sub(now_ms).div_ceil(1_000);
    let leave = (format!("{path}/leave"), shown(waiter));
    html! {
        p { (request_text(&waiter.wish, layout)) }
        p.clock {
            (t!("They are reserved for you for "))
            (template::countdown(until_ms, &event.spec.time_zone, left_s, &path))
            (t!(". Then they go to the next person."))
        }
        form method="post" action={ (path) "/accept" } {
            (shown(waiter))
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
fn join_form(
    visitor: &Visitor,
    event: &Event,
    layout: &Layout,
    prices: &PriceList,
    categories: Categories,
) -> Markup {
    let (path, is_guest) = (path_of(event.id), visitor.caller.is_none());
    let text = |name: &str| visitor.entered(name);
    let chosen = text("category").unwrap_or("");
    html! {
        p {
            (t!("When tickets are returned or not paid, we offer them to the first person on the list they suit, before \
                 anybody else can buy them."))
        }
        form.stack method="post" action={ (path) (if is_guest { "/guest" } else { "/join" }) } {
            (template::form_token_field(visitor))
            @if is_guest { (email_field::render(text("email").unwrap_or(""), true)) }
            label {
                (t!("Number of tickets"))
                input type="number" name="quantity" min="1" max=(QUANTITY_MAX) value=(text("quantity").unwrap_or("2")) required;
            }
            @if categories.len() > 1 {
                fieldset {
                    legend { (t!("Categories. Choose none if any will do")) }
                    @for category in categories {
                        @let name = layout.category_name(category.into());
                        label.check {
                            input type="checkbox" name="category" value=(name) checked[chosen.lines().any(|it| it == name)];
                            (name) " · " (money::display(prices.full(category.into()), &event.spec.currency))
                        }
                    }
                }
            }
            fieldset {
                legend { (t!("Seats")) }
                label.check {
                    input type="checkbox" name="together" value="yes" checked[text("together").is_some()];
                    (t!("Only side by side"))
                }
                label.check {
                    input type="checkbox" name="accessible" value="yes" checked[text("accessible").is_some()];
                    (t!("With a wheelchair space"))
                }
            }
            button.main type="submit" { (t!("Join the waitlist")) }
        }
        @if is_guest { (guest_account::small_print(&path)) }
    }
}

/// Signs a visitor in by an email address, and joins the waitlist. One who is on it already just gets to see it.
pub(crate) async fn join_as_guest(
    app: App,
    WaitingForm { event, mut form_data }: WaitingForm,
) -> Result<Response, Problem> {
    let (call, session) = match guest_account::sign_in(&app, &mut form_data).await {
        Ok(signed_in) => signed_in,
        Err(notice) => {
            let path = path_of(event.id);
            return Ok(WaitingForm { event, form_data }.refuse(&path, &notice));
        }
    };
    let waiter = waitlist::entry(&app, event.id, call.caller.user).await;
    let standing = waiter.ok().map(|found| found.value.standing);
    let visitor = form_data.visitor.clone();
    let mut response = if matches!(standing, Some(WaitStanding::Waiting | WaitStanding::Offered)) {
        redirect(&path_of(event.id))
    } else {
        Box::pin(join(call, WaitingForm { event, form_data })).await.into_response()
    };
    visitor.start_session(&mut response, &session);
    Ok(response)
}

pub(crate) async fn join(call: Call, submitted: WaitingForm) -> Result<Response, Problem> {
    let WaitingForm { event, form_data } = &submitted;
    let layout = call.app.layout_of(event).await?;
    let quantity = form_data.get("quantity").parse().unwrap_or(0);
    let adjacent = !form_data.get("together").is_empty();
    let accessible = !form_data.get("accessible").is_empty();
    let joined = match waitlist::wish(&layout, "quantity", quantity, &form_data.get_all("category"))
    {
        Ok(wish) => waitlist::enter(&call, event, Wish { adjacent, accessible, ..wish }).await,
        Err(problem) => Err(problem),
    };
    Ok(submitted.respond(&path_of(event.id), joined))
}

/// Leaves the waitlist, or declines the offer.
pub(crate) async fn leave(call: Call, submitted: WaitingForm) -> Result<Response, Problem> {
    let path = path_of(submitted.event.id);
    if is_stale(&call, &submitted).await? {
        return Ok(Shown::refusal().at(&path));
    }
    let left = waitlist::withdraw(&call, submitted.event.id).await;
    Ok(submitted.respond(&path, left))
}

/// Accepts the offer and redirects to the checkout.
pub(crate) async fn accept(call: Call, submitted: WaitingForm) -> Result<Response, Problem> {
    let path = path_of(submitted.event.id);
    if is_stale(&call, &submitted).await? {
        return Ok(Shown::refusal().at(&path));
    }
    match waitlist::accept_offer(&call, submitted.event.id).await {
        Ok(booking) => Ok(redirect(&format!("/bookings/{}", booking.value.id))),
        refused => Ok(submitted.respond(&path, refused)),
    }
}
