//! Pages on which people download and delete their data: that of an account, or that of one guest or desk booking.

use api_app::access::Permission;
use api_app::access::order::OrderAccess;
use api_app::accounts::export::PersonalData;
use api_app::accounts::{self, Profile};
use api_app::app::{App, Call};
use api_app::auth::emails;
use api_app::orders::buyer_changes;
use api_base::i18n::t;
use api_base::problem::Problem;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Markup, html};

use crate::layout::template::{self, Notice};
use crate::orders::extractors::{BookingForm, OwnOrder};
use crate::session::audience::IdentifiedVisitor;
use crate::session::flash::Flash;
use crate::session::visitor::SubmittedForm;

fn deletion_note() -> Markup {
    html! {
        p { (t!("This can't be undone. Save the tickets that you still need first: they stay valid, but you can't open them here again.")) }
        p.small.soft {
            (t!("Orders stay, without your details. Receipts keep your name, since the organiser has to keep them."))
        }
    }
}

fn download_card(path: &str) -> Markup {
    html! {
        section.card.stack {
            h2 { (t!("Download your data")) }
            p { (t!("Get your details, orders and refunds in one file (JSON).")) }
            div { a.button href=(path) { (t!("Download my data")) } }
        }
    }
}

fn deleted() -> Response {
    Flash::success("").on_own_page(t!("Your data has been deleted"), t!("All events"), "/")
}

pub(crate) async fn account(
    app: App,
    IdentifiedVisitor { visitor, caller }: IdentifiedVisitor,
) -> Result<Response, Problem> {
    let (app, visitor, caller) = (&app, &visitor, &caller);
    let profile = Profile::read(app, caller.user).await?.value;
    let user = profile.entry.user;
    let is_verified = profile.account.verified_ms != 0;
    let has_password = accounts::has_password(&user);
    let can_delete = has_password || accounts::has_signed_in_recently(app, caller).await?;
    let name = format!("{} {}", user.first_name, user.last_name);
    let identities = super::identities::card(app, visitor, caller.user, has_password).await?;
    let title = t!("Your account");
    let content = html! {
        div.narrow.stack {
            h1 { (title) }
            section.card.stack {
                div {
                    @if !name.trim().is_empty() { p.strong { (name.trim()) } }
                    p.line {
                        (user.email)
                        @if is_verified { span.badge.good { (t!("Confirmed")) } } @else { span.badge.warn { (t!("Not confirmed")) } }
                    }
                }
                @if !is_verified {
                    form.stack.tight method="post" action="/account/verify" {
                        (template::form_token_field(visitor))
                        p.soft { (t!("Confirm your address, and this account also covers what you bought with it as a guest.")) }
                        div { button type="submit" { (t!("Send the confirmation link again")) } }
                    }
                }
                form.line method="post" action="/sign-out" {
                    (template::form_token_field(visitor))
                    a href=(visitor.in_shop("/bookings")) { (t!("My tickets")) }
                    a href="/forgotten-password?next=/account" { (t!("Set a new password")) }
                    button.text type="submit" { (t!("Sign out")) }
                }
            }
            (identities)
            (download_card("/account/export.json"))
            form.card.stack method="post" action="/account/delete" {
                (template::form_token_field(visitor))
                h2 { (t!("Delete your account")) }
                (deletion_note())
                @if has_password {
                    label { (t!("Password")) input type="password" name="password" required autocomplete="current-password"; }
                } @else if can_delete {
                    label.check { input type="checkbox" required; (t!("I want to delete my account for good.")) }
                }
                @if can_delete {
                    div { button.danger type="submit" { (t!("Delete my account")) } }
                } @else {
                    div { a.button href="/sign-in?next=/account" { (t!("Sign in again to delete it")) } }
                }
            }
        }
    };
    Ok(template::page(visitor, StatusCode::OK, title, &content))
}

/// Downloads the data of the account, or of the booking if the visitor has its secret link.
pub(crate) async fn download(
    app: App,
    identified: IdentifiedVisitor,
    render: fn(PersonalData) -> Result<Response, Problem>,
) -> Result<Response, Problem> {
    render(PersonalData::collect(&app, &identified.caller).await?)
}

pub(crate) async fn resend_verification(call: Call, _: SubmittedForm) -> Response {
    let flash = match emails::resend_verification(&call).await {
        Ok(()) => Flash::success(t!("The link is on its way.")),
        Err(problem) => Notice::from(&problem).flash(),
    };
    flash.at("/account")
}

pub(crate) async fn delete_account(call: Call, form_data: SubmittedForm) -> Response {
    if let Err(problem) = accounts::delete(&call, form_data.password()).await {
        return Notice::from(&problem).flash().at("/account");
    }
    let (mut response, visitor) = (deleted(), &form_data.visitor);
    visitor.end_session(&mut response);
    visitor.clear_hold_cookie(&mut response);
    visitor.clear_order_tokens(&mut response);
    response
}

pub(crate) async fn booking(_: App, OwnOrder { order, visitor, .. }: OwnOrder) -> Response {
    let booking = order.value.booking;
    let (path, buyer) =
        (format!("/bookings/{}", booking.id), booking.extras.buyer.unwrap_or_default());
    let content = html! {
        div.narrow.stack {
            h1 { (t!("Your data")) }
            section.card.stack {
                div {
                    @for line in [&buyer.name, &buyer.email, &buyer.phone, &buyer.address] {
                        @if !line.is_empty() { p.lines { (line) } }
                    }
                }
                p { a href=(path) { (t!("Back to your order")) } }
            }
            (download_card(&format!("{path}/export.json")))
            form.card.stack method="post" action={ (path) "/forget" } {
                (template::form_token_field(&visitor))
                h2 { (t!("Delete your data")) }
                (deletion_note())
                label.check { input type="checkbox" required; (t!("I want to delete my data for good.")) }
                div { button.danger type="submit" { (t!("Delete my data")) } }
            }
        }
    };
    template::page(&visitor, StatusCode::OK, t!("Your data"), &content)
}

pub(crate) async fn delete_buyer(app: App, order: BookingForm) -> Result<Response, Problem> {
    let access =
        OrderAccess::find(&app, &order.booking.id.to_string(), &order.caller, Permission::Sell)
            .await?;
    buyer_changes::delete(&order.call(&app), access).await?;
    Ok(deleted())
}
