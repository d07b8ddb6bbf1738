//! A simulated bank's page, for play money: it asks what a real bank would ask.

use api_app::app::App;
use api_app::http::Path;
use api_base::i18n::t;
use api_base::money;
use api_base::problem::Problem;
use api_base::query::Query;
use api_payments::provider::IntentState;
use api_routes::authentications::{answered, not_found};
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use maud::html;

use crate::frame;
use crate::redirects::go_to;
use crate::visitor::{Sent, Visitor};

pub(crate) async fn show(
    State(app): State<App>,
    visitor: Visitor,
    Path(id): Path<String>,
    query: Query,
) -> Result<Response, Problem> {
    // Otherwise anybody could make us ask the provider, and learn which booking a payment belongs to.
    if !app.provider.is_test() {
        return Err(not_found());
    }
    let intent = app.provider.retrieve(&id).await.map_err(|_| not_found())?;
    let IntentState::RequiresAction(action) = &intent.state else {
        return Ok(go_to(&format!("/bookings/{}", intent.booking)));
    };
    let secret = query.get("secret").unwrap_or("");
    if action.client_secret.reveal() != secret {
        return Err(not_found());
    }
    let amount = money::display(intent.amount, &intent.currency);
    let answer = |answer: &str, words: &str, is_main: bool| {
        html! {
            form method="post" action={ "/sandbox/challenges/" (intent.id) } {
                (frame::form_token(&visitor))
                input type="hidden" name="secret" value=(secret);
                input type="hidden" name="answer" value=(answer);
                button.main[is_main] type="submit" { (words) }
            }
        }
    };
    let content = html! {
        p.notice.warn { (t!("This is a test: there is no bank, and no money.")) }
        p { (t!("Do you confirm a payment of {0}?", amount)) }
        div.line {
            (answer("yes", t!("Confirm the payment"), true))
            (answer("no", t!("Refuse it"), false))
        }
    };
    let title = t!("Your bank asks");
    Ok(frame::page(&visitor, StatusCode::OK, title, &frame::card(title, &content)))
}

pub(crate) async fn answer(
    State(app): State<App>,
    Path(id): Path<String>,
    sent: Sent,
) -> Result<Response, Problem> {
    let done = sent.get("answer") == "yes";
    let (_, booking) = answered(&app, &id, sent.get("secret"), done).await?;
    Ok(go_to(&format!("/bookings/{booking}")))
}
