//! The page on which a holder gets new codes for their tickets of a booking.

use api_app::access::holding::Holding;
use api_app::app::{App, Call};
use api_app::orders::new_codes;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_http::Path;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::BookingId;

use crate::layout::template::{self, Notice};
use crate::orders::ticket_audience::With;
use crate::session::audience::IdentifiedVisitor;
use crate::session::flash::Flash;
use crate::session::visitor::{SubmittedForm, Visitor};

fn form_content(visitor: &Visitor, id: BookingId) -> Markup {
    let content = html! {
        p {
            (t!("If you lost your tickets, or others have seen their codes, get new ones. Tickets that you have \
                 printed or saved then stop working."))
        }
        p { (t!("If you bought several dates together, this applies to all of them, and to your season card. You get the replacements by email.")) }
        form method="post" action={ "/bookings/" (id) "/new-codes" } {
            (template::form_token_field(visitor))
            (template::nonce_field())
            button.main type="submit" { (t!("Get new codes")) }
        }
    };
    template::card(t!("New ticket codes"), &content)
}

pub(crate) async fn form(
    _: App,
    IdentifiedVisitor { visitor, .. }: IdentifiedVisitor,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    let content = form_content(&visitor, id.parse().map_err(|_| Problem::booking_not_found())?);
    Ok(template::page(&visitor, StatusCode::OK, t!("New ticket codes"), &content))
}

pub(crate) async fn renew(
    call: Call,
    With(form_data, holding): With<SubmittedForm, Holding>,
) -> Result<Response, Problem> {
    let booking = holding.order.id;
    let title = t!("New ticket codes");
    let renewed = match new_codes::renew(&call, &holding).await {
        Ok(renewed) => renewed,
        Err(problem) => {
            return Ok(Notice::from(&problem)
                .flash()
                .at(&format!("/bookings/{booking}/new-codes")));
        }
    };
    let tickets =
        call.caller.order.map_or_else(|| "/bookings".to_owned(), |id| format!("/bookings/{id}"));
    let text = t!("Your unused tickets have new codes. The old codes no longer work.");
    let mut response = Flash::success(text).on_own_page(title, t!("Your tickets"), &tickets);
    if let Some(token) = renewed.order_token {
        form_data.visitor.store_order_token(&mut response, &token);
    }
    Ok(response)
}
