//! New codes for tickets whose old ones were lost, or seen by others.

use api_base::problem::Problem;
use api_domain::owner::{StoredOrder, buyer_email};
use api_domain::ticket::{Action, Ticket};
use rowlock_client::Error;
use rowlock_client::types::{Booking, RequestKey, UserId};
use rowlock_proto::ErrorCode;

use crate::access::holding::Holding;
use crate::access::linked;
use crate::access::order::VisibleOrder;
use crate::app::{App, Call};
use crate::auth::orders;
use crate::limits::rate_limit::{self, Policy};
use crate::seasons::holds::may_be_of_season;
use crate::tickets::transfers::was_sent_by;

#[derive(Debug)]
pub struct Renewed {
    pub order: VisibleOrder,
    /// The new token, for a caller who came with the order's secret link.
    pub order_token: Option<String>,
}

/// Gives new codes to the unused tickets that the caller holds of a booking. For the buyer's, the cluster also ends
/// the order's secret links.
pub async fn renew(call: &Call, holding: &Holding) -> Result<Renewed, Problem> {
    let Call { app, caller, .. } = call;
    let id = holding.order.id;
    if caller.order.is_some() {
        require_link(call, holding, &app.inventory.order(id).await?.value)?;
    }
    Box::pin(replace_codes(call, holding)).await?;
    Box::pin(end_season_cards(call, holding)).await.map_err(Problem::after_side_effect)?;
    let read = async {
        let found = app.inventory.order(id).await?;
        // Somebody else may have asked for new codes meanwhile, to lock this caller out.
        require_link(call, holding, &found.value)?;
        let order_token = caller.order.and_then(|_| orders::current_token(app, &found.value));
        Ok(Renewed { order: VisibleOrder::of(app, found, caller).await?, order_token })
    };
    Box::pin(read).await.map_err(Problem::after_side_effect)
}

/// Refuses a caller whose secret link was ended by another request than this one.
fn require_link(
    Call { caller, request, .. }: &Call,
    holding: &Holding,
    now: &StoredOrder,
) -> Result<(), Problem> {
    let is_valid = match now.access.link_version.wrapping_sub(caller.link_version) {
        0 => buyer_email(now) == buyer_email(&holding.order),
        1 => now.access.link_key == Some(request.key()),
        _ => false,
    };
    if is_valid || caller.order.is_none() {
        return Ok(());
    }
    Err(Problem::new(
        ErrorCode::NotSignedIn,
        "the link to this order was replaced; use the one in the newest email",
    ))
}

async fn replace_codes(call: &Call, holding: &Holding) -> Result<(), Problem> {
    let Call { app, caller, request } = call;
    let &Holding { order: ref booking, holder, at, .. } = holding;
    let id = booking.id;
    let held = holding.valid_tickets()?;
    let mut due = Vec::new();
    for ticket in &held {
        // An earlier attempt of this request may have renewed it.
        let may_be_done = request.repeatable && ticket.place.version() > 0;
        if !may_be_done || was_sent_by(call, ticket.id(), at).await? != Some(true) {
            due.push((ticket.place.number, ticket.place.version()));
        }
    }
    let is_repeat = due.len() < held.len();
    if !is_repeat {
        // Each request sends an email.
        rate_limit::check_account(&app.limiter, Policy::MailAccount, &format!("{id} {holder}"))
            .await?;
    }
    if raise_versions(app, booking, holder, &due, request.key()).await? == 0 && !is_repeat {
        let detail = "you hold no valid, unused ticket of this booking";
        return Err(Problem::new(ErrorCode::BookingStateConflict, detail));
    }
    tracing::info!(booking = %id, by = %caller.user, "tickets got new codes");
    Ok(())
}

/// The lost email of a season ticket also admits on its other dates.
async fn end_season_cards(
    call: &Call,
    Holding { order, holder, .. }: &Holding,
) -> Result<(), Problem> {
    let Call { app, request, .. } = call;
    if *holder != order.user || !may_be_of_season(order) {
        return Ok(());
    }
    for date in linked::season_dates(app, app.inventory.order(order.id).await?.value).await? {
        if date.id != order.id && buyer_email(&date) == buyer_email(order) {
            let mut due = tickets_of(&date, *holder);
            // A card stands only for a first code, so a repeat finds nothing to do.
            due.retain(|it| it.1 == 0);
            raise_versions(app, &date, *holder, &due, request.step_key()).await?;
        }
    }
    Ok(())
}

/// Returns the place and the version of each valid ticket that `holder` has.
pub fn tickets_of(booking: &Booking, holder: UserId) -> Vec<(u32, u32)> {
    let valid =
        Ticket::as_stored(booking).filter(|it| it.holder() == holder && it.allows(Action::Show));
    valid.map(|it| (it.place.number, it.place.version())).collect()
}

/// Transfers tickets to their own holder, which changes their codes. Skips those that the cluster refuses, such as used
/// ones, and returns the number of the others.
pub async fn raise_versions(
    app: &App,
    booking: &Booking,
    holder: UserId,
    tickets: &[(u32, u32)],
    key: RequestKey,
) -> Result<usize, Problem> {
    let mut raised = 0;
    for &(place, version) in tickets {
        match app.inventory.transfer_ticket(booking.id, place, version, holder, holder, key).await {
            Ok(_) => raised += 1,
            Err(Error::Refused(_)) => {}
            Err(error) if raised == 0 => return Err(error.into()),
            Err(error) => return Err(Problem::from(error).after_side_effect()),
        }
    }
    Ok(raised)
}
