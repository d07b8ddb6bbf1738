//! Taxes: set by organisers, shown by rate with every booking and refund.

use api_app::app::Call;
use api_app::events::managed::ManagedEvent;
use api_app::events::taxes::Taxes;
use api_app::terms::pricing::{self, NewTax, StoredTaxes};
use api_base::money::Amount;
use api_base::problem::Problem;
use api_http::{Json, reply};
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::terms::Tax;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::endpoint::endpoints;

endpoints! {
    set: TermsManager, Scope(EventsEdit), KiB(64), KeyedWithBody;
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewTaxes {
    /// The tax rates. If several match a place or a fee, the first one applies, and so do those that are `additional`.
    #[schema(min_items = 0, max_items = 16)]
    taxes: Vec<NewTax>,
}

#[derive(Serialize, ToSchema)]
#[schema(as = Tax)]
pub(crate) struct TaxView {
    name: String,
    #[schema(value_type = f64)]
    percent: Amount,
    /// True if prices and fees include the tax, and false if it is added to them.
    included: bool,
    /// Price categories that the tax applies to. If both this list and `fees` are empty, it applies to everything.
    categories: Vec<String>,
    fees: Vec<String>,
    /// Present, and true, if the tax is charged besides the first other one that matches.
    #[serde(skip_serializing_if = "Option::is_none")]
    additional: Option<bool>,
    /// Present, and true, if the tax is never charged, since earlier ones take all that it applies to.
    #[serde(skip_serializing_if = "Option::is_none")]
    unreachable: Option<bool>,
}

impl TaxView {
    pub(crate) fn list(taxes: Taxes<'_>, managed: &ManagedEvent) -> Vec<Self> {
        let view = |(at, tax): (u32, &Tax)| Self {
            name: tax.name.clone(),
            percent: Amount::rate(tax.rate),
            included: tax.included,
            categories: managed.category_names(&tax.categories),
            fees: tax.fees.clone(),
            additional: taxes.additional.contains(&at).then_some(true),
            unreachable: taxes.is_unreachable(at).then_some(true),
        };
        (0..).zip(taxes.all).map(view).collect()
    }
}

#[derive(Serialize, ToSchema)]
#[schema(as = Taxes)]
pub(crate) struct TaxesView {
    taxes: Vec<TaxView>,
    /// A sentence for each tax that is never charged. Missing if there is none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

/// Set the taxes of an event.
///
/// Replaces all taxes for new bookings. Existing bookings keep their taxes.
///
/// The tax at each rate is computed once for the whole booking, and rounded half up. The tax of a refund is the
/// difference between the booking's tax with and without the refunded places, so the taxes of partial refunds add up to
/// the booking's tax.
///
/// To charge several taxes on one price, set `additional` on the later ones. A tax that can never be charged is named
/// in `warnings`. If any tax of the request has the field `additional`, it is refused instead.
#[utoipa::path(put, path = "/events/{eventId}/taxes", tag = "terms", request_body = NewTaxes,
    responses((status = 200, description = "The taxes", body = TaxesView),
        (status = 409, description = "event-state-conflict, terms-full")))]
pub(crate) async fn set(
    call: Call,
    managed: ManagedEvent,
    body: Json<NewTaxes>,
) -> Result<Response, Problem> {
    let stored = pricing::set_taxes(&call, &managed, &body.value.taxes).await?;
    let StoredTaxes { taxes, additional, warnings } = stored.value;
    let rules = Taxes { all: &taxes, additional: &additional };
    let view = TaxesView { taxes: TaxView::list(rules, &managed), warnings };
    Ok(reply::json_at(StatusCode::OK, stored.at, &view))
}
