//! New codes for tickets whose old ones were lost, or seen by others.
//!
//! For the buyer, they are a change of the whole purchase (`pending_changes`). Anybody else gets them for the tickets that
//! they hold of one booking (`held_codes`).

use api_base::problem::Problem;
use api_domain::owner::{StoredOrder, buyer_email};
use api_domain::purchase::{Code, part_key};
use rowlock_client::types::{BookingId, BookingState};

use super::held_codes::{self, no_tickets};
use super::pending_changes::{self, Outcome, Source, decision, purchase_to_change};
use crate::access::holding::Holding;
use crate::access::order::VisibleOrder;
use crate::access::{Permission, purchases};
use crate::app::{App, Call};
use crate::auth::orders;
use crate::limits::rate_limit::{self, Policy};
use crate::seasons::holds::is_open_renewal;

#[derive(Debug)]
pub struct Renewed {
    pub order: VisibleOrder,
    /// The new token, for a caller who came with the order's secret link.
    pub order_token: Option<String>,
}

/// Gives new codes to a friend's tickets of one booking, or to all tickets of the buyer's purchase. The buyer's secret
/// links end too.
pub async fn renew(call: &Call, holding: &Holding) -> Result<Renewed, Problem> {
    let Call { app, caller, .. } = call;
    let order = &holding.order;

    let outcome = if holding.holder == order.user {
        Box::pin(renew_purchase(call, holding)).await?
    } else {
        Box::pin(renew_held_tickets(call, holding)).await?;
        Outcome::default()
    };
    tracing::info!(booking = %order.id, by = %caller.user, "tickets got new codes");

    let read = async {
        let found = app.inventory.order(order.id).await?;
        // Somebody else may have asked for new codes meanwhile, to lock this caller out.
        require_link(call, holding, &found.value, true)?;

        let gets_link = caller.order.is_some() && !outcome.by_outdated_link;
        let order_token = orders::current_token(app, &found.value).filter(|_| gets_link);
        Ok(Renewed { order: VisibleOrder::of(app, found, caller).await?, order_token })
    };
    Box::pin(read).await.map_err(Problem::after_side_effect)
}

/// Refuses a caller whose secret link was ended by another request than this one. The link of a renewal ends without a
/// key, so `has_changed` says whether this attempt has changed the booking.
fn require_link(
    Call { caller, request, .. }: &Call,
    holding: &Holding,
    now: &StoredOrder,
    has_changed: bool,
) -> Result<(), Problem> {
    let own_keys = [request.key(), part_key(request.key(), now.id)];
    let is_valid = match now.access.link_version.wrapping_sub(caller.link_version) {
        0 => buyer_email(now) == buyer_email(&holding.order),
        1 => now.access.link_key.map_or(has_changed, |key| own_keys.contains(&key)),
        _ => false,
    };

    if is_valid || caller.order.is_none() {
        return Ok(());
    }
    Err(orders::link_replaced())
}

async fn renew_purchase(call: &Call, holding: &Holding) -> Result<Outcome, Problem> {
    let Call { app, caller, request } = call;
    let named = app.inventory.order(holding.order.id).await?.value;
    let purchase = Box::pin(purchase_to_change(app, named)).await?;
    let (named, key) = (purchase.named(), request.key());

    // Another change may have ended the caller's link since it was checked.
    require_link(call, holding, named, false)?;
    if let Some(outcome) = Box::pin(pending_changes::earlier(call, &purchase)).await? {
        return Ok(outcome);
    }
    // A link that this request has ended must not end its successor, even once the operation is forgotten.
    if caller.order.is_some() && named.access.link_version != caller.link_version {
        return Ok(Outcome::default());
    }

    // The holding shows that anybody but the buyer is a seller.
    let is_staff = caller.order.is_none() && holding.order.owner.customer() != Some(caller.user);
    let actor = purchases::actor(app, caller, &purchase, (Permission::Sell, is_staff)).await?;

    let has_code_or_link = |order: &StoredOrder| {
        order.state == BookingState::Confirmed || buyer_email(order).is_some()
    };
    let has_something_to_end = if named.state.was_sold() {
        purchase.reached_by_new_codes(&actor).into_iter().any(has_code_or_link)
    } else {
        is_open_renewal(named) && named.extras.buyer.is_some()
    };
    if !has_something_to_end {
        return Err(no_tickets());
    }

    // Whoever has stolen a link or a session must not use up the quota of those who can lock them out.
    let asker = match (is_staff, caller.order.is_some()) {
        (true, _) => "staff",
        (false, true) => "link",
        (false, false) => "account",
    };
    count_email(app, purchase.root().id, asker).await?;

    let source =
        if purchase.is_link_outdated(&actor) { Source::OutdatedLink } else { Source::Request };
    let plan = purchase.plan_new_codes(&actor, decision(key));
    Box::pin(pending_changes::carry_out(app, (plan, source), named.event, key)).await
}

async fn renew_held_tickets(call: &Call, holding: &Holding) -> Result<(), Problem> {
    let &Holding { ref order, holder, .. } = holding;
    if held_codes::was_renewed(call, order.id).await? {
        return Ok(());
    }

    // Without a ticket, the caller must not learn that the order exists.
    let codes: Vec<Code> = order.tickets_of(holder).filter_map(|it| Code::of(&it)).collect();
    if codes.is_empty() {
        return Err(Problem::booking_not_found());
    }

    count_email(&call.app, order.id, &holder.to_string()).await?;
    Box::pin(held_codes::renew(call, order, holder, codes)).await
}

/// Each request sends an email.
async fn count_email(app: &App, booking: BookingId, asker: &str) -> Result<(), Problem> {
    rate_limit::check_account(&app.limiter, Policy::MailAccount, &format!("{booking} {asker}"))
        .await
}
