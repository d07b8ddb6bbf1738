//! Handlers of a booking's page, of its forms and of its downloads.

use api_app::app::App;
use api_app::http::{IdempotencyKey, Path};
use api_app::payment::refunds::pay_owed;
use api_base::problem::Problem;
use api_base::query::Query;
use api_documents::tickets::pdf::PageSize;
use api_routes::{bookings, promotions, receipts, ticket_downloads};
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use rowlock_client::key;
use rowlock_client::types::Named;
use rowlock_proto::ErrorCode;

use crate::booking_page::render;
use crate::forms::{Known, Order};
use crate::redirects::go_to;

pub(crate) async fn show(
    State(app): State<App>,
    Known { visitor, caller }: Known,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    render(&app, &visitor, &caller, &id, None).await
}

pub(crate) async fn give_back(State(app): State<App>, order: Order) -> Result<Response, Problem> {
    let Order { booking, caller, sent } = &order;
    let named = sent.all("place");
    let places = named.iter().map(|place| place.parse().ok()).collect::<Option<Vec<u32>>>();
    // An empty list would mean all places.
    let returned = match places.filter(|places| !places.is_empty()) {
        None => Err(Problem::invalid("choose the tickets that you want to return")),
        Some(places) => {
            let key = IdempotencyKey(Some(format!("page-{}", sent.get("nonce"))));
            let route = format!("POST /bookings/{}/refund", booking.id);
            let request = key.request(&caller.subject, &route);
            let named = Named { places: &places, seats: &[] };
            let returned =
                app.inventory.return_places(booking.id, named, "", caller.user, request.key());
            returned.await.map_err(|error| Problem::of_booking(error, booking))
        }
    };
    if let Ok(decided) = &returned {
        // A refund that can't be paid now stays owed. The reconciler pays it later.
        let _work = app.running_payments.enter(booking.id);
        pay_owed(&app, &decided.value.booking).await;
    }
    order.answer(&app, returned).await
}

/// Applies the promotion code that the form names, or removes the one that the hold has.
pub(crate) async fn promote(State(app): State<App>, order: Order) -> Result<Response, Problem> {
    let (id, code) = (order.booking.id.to_string(), order.sent.get("code"));
    let set = promotions::set(&app, &order.caller, &id, code, key::request_key()).await;
    order.answer(&app, set).await
}

pub(crate) async fn release(
    State(app): State<App>,
    Order { booking, caller, sent }: Order,
) -> Result<Response, Problem> {
    bookings::give_back(&app, booking.id, caller.user).await?;
    let mut response = go_to(&format!("/events/{}", booking.event));
    sent.visitor.forget_hold(&mut response);
    Ok(response)
}

pub(crate) async fn show_ticket(
    State(app): State<App>,
    Known { visitor, caller }: Known,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    Ok(visitor.remember(ticket_downloads::page(&app, &caller, &id, true).await?.into_response()))
}

pub(crate) async fn paper(
    State(app): State<App>,
    known: Known,
    Path(id): Path<String>,
    query: Query,
) -> Result<Response, Problem> {
    ticket_downloads::whole(&app, &known.caller, &id, "pdf", ticket_downloads::paper_of(&query)?)
        .await
}

pub(crate) async fn receipt(
    State(app): State<App>,
    known: Known,
    Path(id): Path<String>,
    query: Query,
) -> Result<Response, Problem> {
    receipts::pdf(&app, &known.caller, &id, &query).await
}

pub(crate) async fn visit(
    State(app): State<App>,
    known: Known,
    Path(id): Path<String>,
) -> Result<Response, Problem> {
    ticket_downloads::whole(&app, &known.caller, &id, "ics", PageSize::A4).await
}

pub(crate) async fn extend(State(app): State<App>, order: Order) -> Result<Response, Problem> {
    let (booking, user) = (&order.booking, order.caller.user);
    let extended = match app.inventory.extend_hold(booking.id, user, key::request_key()).await {
        Ok(_) => Ok(()),
        // The button was pressed twice.
        Err(error) if error.code() == Some(ErrorCode::HoldAlreadyExtended) => Ok(()),
        Err(error) => Err(Problem::of_booking(error, booking)),
    };
    order.answer(&app, extended).await
}
