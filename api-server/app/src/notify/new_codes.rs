//! Holds back the email about new codes of one booking until their request has reached all tickets.
//!
//! Each ticket is renewed by its own command, in the order of the places. An email that is written between two of them has
//! a code that is about to end, and so needs a second one. The code handles these failures:
//! - The request's server dies halfway, or a program renews only the first ticket: the email leaves after a short wait.
//! - The feed is behind: it does not wait for a change that is old already.

use std::time::Duration;

use api_domain::order::Order;
use api_domain::ticket::Action;
use rowlock_client::Error;
use rowlock_client::types::{BookingId, TicketId, UserId};
use rowlock_proto::shard::hash64;

use super::trigger::Cause;
use crate::access::{find, load};
use crate::app::App;

/// Limit of the wait, during which the shard's later personal emails wait too.
const WAIT_MS_MAX: u64 = 2_000;
const POLL_INTERVAL_MS: u64 = 50;

/// `request` is the hash of the key of the request that renews the tickets of `holder`.
pub(super) async fn wait_for_last_ticket(
    app: &App,
    id: BookingId,
    (holder, request): (UserId, u64),
    cause: Cause,
) -> Result<(), Error> {
    let deadline_ms = cause.at_ms.saturating_add(WAIT_MS_MAX);

    // The shard's clock advances only with commands, so the polls are counted too.
    for _ in 0..WAIT_MS_MAX / POLL_INTERVAL_MS {
        let Some(found) = find::optional(app.inventory.order(id).await)? else { break };
        if found.at.log_time_ms >= deadline_ms {
            break;
        }

        let Some(order) = find::optional(Box::pin(load::order(app, found)).await)? else { break };
        if !is_half_renewed(app, &order.value, holder, request).await? {
            break;
        }
        tokio::time::sleep(Duration::from_millis(POLL_INTERVAL_MS)).await;
    }
    Ok(())
}

/// True if the request has renewed the first of the holder's unused tickets, but not the last.
async fn is_half_renewed(
    app: &App,
    order: &Order,
    holder: UserId,
    request: u64,
) -> Result<bool, Error> {
    let unused: Vec<TicketId> = order
        .tickets_of(holder)
        .filter(|ticket| ticket.allows(Action::Send))
        .map(|ticket| ticket.id())
        .collect();
    let &[first, .., last] = unused.as_slice() else { return Ok(false) };

    Ok(!was_renewed_by(app, last, request).await? && was_renewed_by(app, first, request).await?)
}

/// `request` is the hash of the request's key.
async fn was_renewed_by(app: &App, ticket: TicketId, request: u64) -> Result<bool, Error> {
    let last_key = app.inventory.request_key_of(ticket.slot(), ticket.0).await?;
    Ok(last_key.is_some_and(|key| hash64(&key.to_bytes()) == request))
}
