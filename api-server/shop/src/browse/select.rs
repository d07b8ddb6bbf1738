//! The seat picker of an organiser's own shop: the server's side of `<rowlock-event mode="select">`.
//!
//! It has no form and no link into Rowlock's shop. It shows only what the API tells anybody, so it is also served for
//! events that have no page here.

use api_app::access::max_age::MaxAge;
use api_app::app::App;
use api_app::broadcasters::message::prices_hash;
use api_base::problem::Problem;
use api_domain::status::EventStatus;
use axum::response::{IntoResponse as _, Response};
use maud::html;
use rowlock_client::types::EventId;

use crate::browse::sale::Sale;
use crate::layout::theme;
use crate::session::visitor::Visitor;

/// Renders the content of the element. The script compares its status and hashes with those of the seats' stream, and
/// loads it again when they differ.
pub(super) async fn show(app: &App, visitor: &Visitor, id: EventId) -> Result<Response, Problem> {
    let reads = MaxAge::default_for(false).reads(app, id);
    let sale = Sale::of_own_shop(&reads).await?;
    let (spec, status) = (&sale.event().spec, sale.status());

    // Seats of a sold-out event come back whenever a hold ends, and can then be selected at once.
    let is_sold_out = status == EventStatus::SoldOut;
    let can_select = status == EventStatus::OnSale || is_sold_out;

    let content = html! {
        section.embed aria-label=(spec.name) data-event=(id) data-colours=(theme::css(&visitor.brand))
            data-mode="select" data-currency=(spec.currency) data-status=(status.as_str())
            data-seat-map-hash=(spec.map) data-prices-hash=(prices_hash(&spec.prices)) {
            @if can_select {
                p.notice.warn.sold-out hidden[!is_sold_out] { strong { (sale.shortage_label()) } }
            } @else {
                (sale.obstacles(visitor))
            }
            @if sale.is_ahead() { (sale.picker_without_checkout(can_select)) }
        }
    };
    Ok(reads.with_age_header(content.into_response()))
}
