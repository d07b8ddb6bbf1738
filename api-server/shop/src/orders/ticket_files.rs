//! Downloads of an order's tickets and receipts.

use api_app::access::holding::Holding;
use api_app::app::App;
use api_app::money::receipts;
use api_app::tickets::downloads::{self, Document, WalletPass};
use api_app::tickets::links::LinkedTickets;
use api_base::problem::Problem;
use api_base::query::Query;
use api_domain::owner::StoredOrder;
use api_domain::ticket::Ticket;
use api_http::{Path, reply};
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::Booking;

use crate::session::redirects::redirect;

pub(crate) async fn pdf(app: App, holding: Holding, query: Query) -> Result<Response, Problem> {
    downloads::of_order(&app, &holding, Document::pdf(&query)?).await.map(reply::download)
}

pub(crate) async fn calendar_entry(app: App, holding: Holding) -> Result<Response, Problem> {
    downloads::of_order(&app, &holding, Document::Calendar).await.map(reply::download)
}

pub(crate) async fn receipt(
    app: App,
    found: Answered<StoredOrder>,
    query: Query,
) -> Result<Response, Problem> {
    receipts::download(&app, &found, &query).await.map(reply::download)
}

pub(crate) async fn statement(app: App, found: Answered<StoredOrder>) -> Result<Response, Problem> {
    receipts::statement::download(&app, &found).await.map(reply::download)
}

pub(crate) async fn pass_of_order(
    app: App,
    Holding { order, holder, .. }: Holding,
    Path((_, wallet)): Path<(String, String)>,
    query: Query,
) -> Result<Response, Problem> {
    let held: Vec<_> = order.tickets_of(holder).collect();
    pass(&app, &order, &held, &wallet, &query).await
}

pub(crate) async fn pass_of_link(
    app: App,
    found: Answered<LinkedTickets>,
    Path((_, wallet)): Path<(String, String)>,
    query: Query,
) -> Result<Response, Problem> {
    pass(&app, &found.value.order, &found.value.valid(), &wallet, &query).await
}

async fn pass(
    app: &App,
    booking: &Booking,
    held: &[Ticket<'_>],
    wallet: &str,
    query: &Query,
) -> Result<Response, Problem> {
    let id = query.get("ticket").unwrap_or("");
    Ok(match downloads::wallet_pass(app, booking, held, id, wallet).await? {
        WalletPass::File(file) => reply::download(file),
        WalletPass::Link(url) => reply::private(redirect(&url)),
    })
}
