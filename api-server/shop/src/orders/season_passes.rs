//! The wallet passes of season cards, and the buttons that lead to them.

use api_app::app::App;
use api_app::seasons::cards::Card;
use api_app::tickets::downloads::WalletPass;
use api_app::tickets::season_passes;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::query::Query;
use api_http::reply;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::BookingId;

use crate::orders::extractors::OwnOrder;
use crate::session::redirects::redirect;

/// Renders a button for each wallet that is set up.
pub(super) fn links(app: &App, booking: BookingId, card: &Card) -> Markup {
    let pass = |format: &str| {
        format!("/bookings/{booking}/season-pass?format={format}&card={}", card.number)
    };
    html! {
        @if app.apple_wallet.is_some() { a.button.wallet href=(pass("apple-wallet")) rel="nofollow" { (t!("Add to Apple Wallet")) } }
        @if app.wallet.is_some() { a.button.wallet href=(pass("google-wallet")) rel="nofollow" { (t!("Add to Google Wallet")) } }
    }
}

pub(crate) async fn pass(
    app: App,
    OwnOrder { order, caller, .. }: OwnOrder,
    query: Query,
) -> Result<Response, Problem> {
    let own = &order.value;
    Ok(match Box::pin(season_passes::pass(&app, (own, &own.ledger), &caller, &query)).await? {
        WalletPass::File(file) => reply::download(file),
        WalletPass::Link(url) => reply::private(redirect(&url)),
    })
}
