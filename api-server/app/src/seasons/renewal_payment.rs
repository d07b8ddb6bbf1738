//! Makes sure that a payment buys the same terms of a renewal on all dates.
//!
//! A change amends one date after another, and changes may overlap. So the dates are compared once all have joined the
//! payment, when the cluster refuses to amend them, and before any money moves. The code handles these failures:
//! - A change arrives after the payment has read the renewal: the comparison uses only what was read after the joins.
//! - A slow change links a lead that another has amended, or amends a part again: the dates differ, and the attempt fails.
//! - Substitutes or prices are stored, but have not reached every date: the attempt fails too.
//! - An amendment arrives after its date has joined: the cluster refuses it.
//! - A read fails: the attempt fails. If the server crashes instead, the attempt has no intent, and is abandoned.
//! - The desk finds an attempt whose dates have joined already: it compares them again before it sells.
//!
//! After a failed attempt, the next one first makes all dates meet the terms.

use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use futures_util::future::try_join_all;
use rowlock_client::combined::CombinedOrder;
use rowlock_proto::ErrorCode;

use super::Season;
use super::renewal_terms::RenewalTerms;
use crate::app::App;

/// Refuses the order of a renewal unless all its dates meet the renewal's terms. All must have joined the payment, and
/// `any_date` is one of them. Any other order passes.
pub(crate) async fn check(
    app: &App,
    order: &CombinedOrder,
    any_date: &StoredOrder,
) -> Result<(), Problem> {
    let Some(record) = any_date.ledger.season.as_deref().filter(|it| it.renewal) else {
        return Ok(());
    };

    let reads =
        Vec::from_iter(order.parts().map(|part| Box::pin(app.inventory.order(part.booking))));
    let parts = try_join_all(reads).await?;

    // The lead is read last, since it tells whether a copy of the request has bought the dates meanwhile.
    let lead = app.inventory.order(order.lead).await?.value;
    if lead.state.was_sold() {
        return Ok(());
    }

    let season = Box::pin(Season::read(app, &record.season)).await?.value;
    let terms = Box::pin(RenewalTerms::read(app, &season, &lead)).await?;
    let terms = terms.ok_or_else(Problem::internal)?;
    let meets_terms = |hold: &StoredOrder| {
        let date = season.dates.iter().find(|date| date.id == hold.event);
        date.is_some_and(|date| terms.match_places_of(hold, date))
    };
    if meets_terms(&lead) && parts.iter().all(|part| meets_terms(&part.value)) {
        return Ok(());
    }

    let detail = "the renewal has changed, and nothing was charged; check it, and pay again";
    Err(Problem::new(ErrorCode::BookingStateConflict, detail))
}
