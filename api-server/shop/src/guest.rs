//! Pages for buyers without an account. They ask for name and address once the places are held, open a booking by its
//! secret link, and send that link again if it was lost.

use api_app::app::App;
use api_app::auth::person::check_email;
use api_app::auth::{emails, orders};
use api_app::http::Path;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_routes::buyers;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::key;

use crate::forms::Order;
use crate::frame::{self, Notice};
use crate::redirects::go_to;
use crate::visitor::{Sent, Visitor};

/// Records who buys. From then on the browser uses the link that belongs to this address.
pub(crate) async fn introduce(State(app): State<App>, order: Order) -> Result<Response, Problem> {
    let Order { booking, sent, .. } = &order;
    let introduced = async {
        let buyer = buyers::guest(sent.get("email"), sent.get("name"))?;
        buyers::introduce(&app, booking, buyer).await
    };
    let introduced = introduced.await;
    let email = introduced.as_ref().ok().and_then(|known| orders::buyer_email(&known.value));
    let token = email.map(|email| orders::token(&app, booking.id, email));
    let mut response = order.answer(&app, introduced).await?;
    if let Some(token) = token {
        sent.visitor.remember_order(&mut response, &token);
    }
    Ok(response)
}

/// The page behind the link in an email.
pub(crate) async fn open(
    State(app): State<App>,
    visitor: Visitor,
    Path(token): Path<String>,
) -> Result<Response, Problem> {
    let visit = orders::authenticate(&app, &token).await?;
    let Some(booking) = visit.and_then(|visit| visit.caller.order) else {
        let content = html! {
            (frame::notice(t!("This link does not work any more.")))
            (find_content(&visitor))
        };
        return Ok(frame::page(&visitor, StatusCode::NOT_FOUND, t!("Your booking"), &content));
    };
    let mut response = go_to(&format!("/bookings/{booking}"));
    visitor.remember_order(&mut response, &token);
    Ok(response)
}

fn find_content(visitor: &Visitor) -> Markup {
    let content = html! {
        p { (t!("If you bought without an account, we send you the links to your tickets again.")) }
        form.stack method="post" action="/find-booking" {
            (frame::form_token(visitor))
            label { (t!("Email")) input type="email" name="email" required autocomplete="email"; }
            button.main type="submit" { (t!("Send me the links")) }
        }
    };
    frame::card(t!("Find your booking"), &content)
}

pub(crate) async fn find_form(visitor: Visitor) -> Response {
    frame::page(&visitor, StatusCode::OK, t!("Find your booking"), &find_content(&visitor))
}

pub(crate) async fn find(State(app): State<App>, sent: Sent) -> Response {
    let email = key::normal_email(sent.get("email"));
    let asked = check_email(&email).and_then(|()| emails::send_booking_links(&app, &email));
    let (status, content) = match asked {
        Ok(()) => {
            let words =
                t!("If tickets were bought with this address, the links are on their way there.");
            (StatusCode::OK, frame::card(t!("Find your booking"), &html! { p { (words) } }))
        }
        Err(problem) => {
            let notice = Notice::from(&problem);
            let form = find_content(&sent.visitor);
            (notice.status, html! { (frame::notice(&notice.words)) (form) })
        }
    };
    frame::page(&sent.visitor, status, t!("Find your booking"), &content)
}
