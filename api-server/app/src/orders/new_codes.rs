//! New codes for tickets whose old ones were lost, or seen by others.
//!
//! A friend's tickets, and those of most orders of one date, are transferred to their own holder, and the feed sends the
//! email. Several dates, and a ticket that no transfer reaches, take the costlier way of a whole purchase.

use std::collections::BTreeSet;

use api_base::problem::Problem;
use api_domain::order::Order;
use api_domain::owner::{StoredOrder, buyer_email};
use api_domain::purchase::{Code, CodeRenewal, Purchase, PurchaseChange, has_links, part_key};
use rowlock_client::types::{Booking, BookingId, BookingState, TicketId, UserId};
use rowlock_proto::ErrorCode;

use super::one_date::transfers::was_sent_by;
use super::pending_changes;
use crate::access::holding::Holding;
use crate::access::order::VisibleOrder;
use crate::access::{Permission, load, purchases};
use crate::app::{App, Call};
use crate::auth::orders;
use crate::limits::rate_limit::{self, Policy};
use crate::seasons::holds::{is_open_renewal, may_be_of_season};
use crate::{notify, purchase};

#[derive(Debug)]
pub struct Renewed {
    pub order: VisibleOrder,
    /// The new token, for a caller who came with the order's secret link.
    pub order_token: Option<String>,
}

/// Gives new codes to the caller's tickets that can still admit: those of one booking for a friend, and those of the whole
/// purchase for its buyer. The buyer's secret links end too.
pub async fn renew(call: &Call, holding: &Holding) -> Result<Renewed, Problem> {
    let Call { app, caller, .. } = call;
    let order = &holding.order;
    if caller.order.is_some() {
        require_link(call, holding, &app.inventory.order(order.id).await?.value, false)?;
    }

    let mut has_changed = false;
    if let Some(renewal) = Box::pin(open_renewal(app, order)).await? {
        Box::pin(replace_renewal_link(call, &renewal)).await?;
        has_changed = true;
    } else if Box::pin(needs_purchase(call, holding)).await? {
        has_changed = Box::pin(renew_purchase(call, holding)).await?;
    } else {
        Box::pin(renew_booking(call, holding)).await?;
    }
    tracing::info!(booking = %order.id, by = %caller.user, "tickets got new codes");

    let read = async {
        let found = app.inventory.order(order.id).await?;
        // Somebody else may have asked for new codes meanwhile, to lock this caller out.
        require_link(call, holding, &found.value, has_changed)?;
        let order_token = caller.order.and_then(|_| orders::current_token(app, &found.value));
        Ok(Renewed { order: VisibleOrder::of(app, found, caller).await?, order_token })
    };
    Box::pin(read).await.map_err(Problem::after_side_effect)
}

async fn open_renewal(app: &App, order: &Booking) -> Result<Option<StoredOrder>, Problem> {
    if order.state != BookingState::Held || !may_be_of_season(order) {
        return Ok(None);
    }
    Ok(Some(app.inventory.order(order.id).await?.value).filter(is_open_renewal))
}

/// Ends the link of an open renewal, and sends the offer again with a new one.
async fn replace_renewal_link(call: &Call, lead: &StoredOrder) -> Result<(), Problem> {
    let Call { app, caller, request } = call;
    let change = PurchaseChange::new_link_of_renewal(lead, caller.user).ok_or_else(no_tickets)?;
    count_email(app, lead.id, lead.user).await?;

    purchase::apply(app, change, request.key()).await.check()?;
    notify::purchases::send_tickets(app, lead.id, request.key()).await
}

/// Refuses a caller whose secret link was ended by another request than this one. A link that was ended without a new code
/// records no key, so `has_changed` says whether this attempt has changed the booking.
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

/// True if transfers within the named booking are not enough. The usual order of one date costs no query.
async fn needs_purchase(
    Call { app, request, .. }: &Call,
    Holding { order, holder, .. }: &Holding,
) -> Result<bool, Problem> {
    if *holder != order.user {
        return Ok(false);
    }
    if has_links(order, &order.ledger) || CodeRenewal::ByRoot.exceeds_transfers(order) {
        return Ok(true);
    }

    // An earlier attempt may have gone through the root, for a visitor who has come back since.
    let may_be_done = request.repeatable && order.tickets().any(|it| it.place.version() > 0);
    if !may_be_done {
        return Ok(false);
    }
    let stored = app.inventory.order(order.id).await?.value;
    Ok(stored.purchase.change_keys.contains(&request.key()))
}

async fn renew_booking(call: &Call, holding: &Holding) -> Result<(), Problem> {
    let Call { app, request, .. } = call;
    let &Holding { ref order, holder, at, .. } = holding;

    let held = holding.valid_tickets()?;
    let mut due = Vec::new();
    for ticket in &held {
        // An earlier attempt of this request may have renewed it.
        let may_be_done = request.repeatable && ticket.place.version() > 0;
        if !may_be_done || was_sent_by(call, ticket.id(), at).await? != Some(true) {
            due.push(Code::of(ticket));
        }
    }
    let is_repeat = due.len() < held.len();
    if !is_repeat {
        count_email(app, order.id, holder).await?;
    }

    let change = PurchaseChange::new_codes_of_holder(order, holder, &due);
    let applied = purchase::apply(app, change, request.key()).await;
    applied.check()?;
    if applied.outcomes.is_empty() && !is_repeat { Err(no_tickets()) } else { Ok(()) }
}

/// Returns true if the named booking was changed.
async fn renew_purchase(call: &Call, holding: &Holding) -> Result<bool, Problem> {
    let Call { app, caller, request } = call;
    let named = app.inventory.order(holding.order.id).await?.value;
    let purchase = Box::pin(pending_changes::current_purchase(app, named)).await?;

    // Another change may have ended the caller's link since it was checked.
    require_link(call, holding, purchase.named(), false)?;
    if purchase.has_begun(request.key()) {
        return Ok(true);
    }

    // The holding shows that anybody but the buyer is a seller.
    let is_staff = caller.order.is_none() && holding.order.owner.customer() != Some(caller.user);
    let actor = purchases::actor(app, caller, &purchase, (Permission::Sell, is_staff)).await?;

    let mut orders = Vec::new();
    for order in purchase.reached_by_new_codes(&actor) {
        let context = Box::pin(load::context(app, std::slice::from_ref(&order.booking))).await?;
        orders.push(Order::new(order.clone(), context));
    }
    let renewed = renewed_earlier(call, &orders).await?;
    let renewal = renewal_for(&purchase, &orders);
    if !Purchase::has_codes_to_replace(&orders, &renewed, renewal) {
        return Err(no_tickets());
    }
    if renewed.is_empty() {
        count_email(app, purchase.root().id, purchase.root().user).await?;
    }

    if renewal == CodeRenewal::ByRoot {
        let begins = purchase.begin_new_codes(&actor, pending_changes::decision(request.key()));
        pending_changes::carry_out(app, purchase.root().id, begins, request.key()).await?;
        return Ok(true);
    }

    let change = Purchase::new_codes(&actor, &orders, &renewed);
    let applied = purchase::apply(app, change, request.key()).await;
    applied.check()?;

    let date = Purchase::date_announcing_new_codes(orders.iter().flat_map(Order::tickets));
    if let Some(date) = date {
        notify::purchases::send_new_codes(app, date, request.key()).await?;
    }
    Ok(applied.booking(holding.order.id).is_some())
}

/// Chooses the commands that replace the codes of `orders`.
fn renewal_for(purchase: &Purchase, orders: &[Order]) -> CodeRenewal {
    // A single booking is its own root. Several have none that decides while one of them is unpaid.
    let is_single = matches!(orders, [only] if !has_links(only, &only.ledger));
    if is_single || purchase.is_decided_by_root() {
        CodeRenewal::ByRoot
    } else {
        CodeRenewal::Recall
    }
}

/// Returns the tickets whose present codes an earlier attempt of this request has made.
async fn renewed_earlier(
    Call { app, request, .. }: &Call,
    orders: &[Order],
) -> Result<BTreeSet<TicketId>, Problem> {
    let changed: Vec<_> = orders
        .iter()
        .flat_map(|order| order.tickets_of(order.user))
        .filter(|ticket| request.repeatable && ticket.place.version() > 0)
        .map(|ticket| (ticket.booking.id, ticket.id()))
        .collect();

    let mut renewed = BTreeSet::new();
    for (booking, ticket) in changed {
        let last_key = app.inventory.request_key_of(ticket.slot(), ticket.0).await?;
        if last_key == Some(part_key(request.key(), booking)) {
            renewed.insert(ticket);
        }
    }
    Ok(renewed)
}

/// Each request sends an email.
async fn count_email(app: &App, booking: BookingId, holder: UserId) -> Result<(), Problem> {
    rate_limit::check_account(&app.limiter, Policy::MailAccount, &format!("{booking} {holder}"))
        .await
}

fn no_tickets() -> Problem {
    Problem::new(
        ErrorCode::BookingStateConflict,
        "you hold no valid, unused ticket of this booking",
    )
}
