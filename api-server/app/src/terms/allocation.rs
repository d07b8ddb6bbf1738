//! The terms that decide who can buy which places: limits, capacities, channels with their codes, and blocked places.

use std::collections::BTreeSet;

use api_base::problem::Problem;
use rowlock_client::blocked::Blocked;
use rowlock_client::buyers::BuyerRules;
use rowlock_client::terms::{Capacity, Channel, EventTerms, Limits};
use rowlock_client::types::{Event, EventId};
use rowlock_client::{Answered, Position};
use serde::Deserialize;
use utoipa::ToSchema;

use super::limits::SetLimits;
use super::reading;
use crate::app::{App, Call};
use crate::events::managed::position_of;
use crate::events::season_rules::require_records_for_channel;
use crate::fields::{CODE_BYTES_MAX, check_text, check_unique};
use crate::operations::{self, Origin};
use crate::terms::codes::{self, ExistingCodes};

/// Maximum access codes added or revoked per request; the core has the same limit.
const CODES_MAX: usize = 1_000;

/// Validates an optional limit, which must be at least 1. The cluster stores "no limit" as 0.
pub fn parse_limit(field: &str, given: Option<u32>) -> Result<u32, Problem> {
    match given {
        Some(0) => Err(Problem::field(field, "must be at least 1; omit it for no limit")),
        Some(max) => Ok(max),
        None => Ok(0),
    }
}

pub async fn set_limits(
    call: &Call,
    event: &Event,
    limits: Limits,
    rules: BuyerRules,
) -> Result<Position, Problem> {
    let organisation = event.spec.organisation.map(|id| id.0);
    let goal = SetLimits { event: event.id.0, organisation, limits, rules };
    operations::perform(&call.app, Origin::of(call), goal).await?;

    Ok(call.app.inventory.event(event.id).await?.at)
}

pub async fn set_capacities(
    call: &Call,
    event: EventId,
    new: Vec<Capacity>,
) -> Result<Answered<EventTerms>, Problem> {
    let Call { app, caller, request } = call;
    check_unique(new.iter().map(|it| &it.name), |at| format!("capacities[{at}].name"))?;
    let changed = app.inventory.set_capacities(event, new, caller.user, request.key()).await;
    position_of(event, changed)?;
    reading::after_change(app, event).await
}

pub async fn put_channel(
    call: &Call,
    event: EventId,
    channel: Channel,
) -> Result<Position, Problem> {
    let Call { app, caller, request } = call;
    require_records_for_channel(app, event, &channel.name).await?;
    let changed = app.inventory.put_channel(event, channel, caller.user, request.key());
    position_of(event, changed.await)
}

pub async fn release_channel(call: &Call, event: EventId, name: &str) -> Result<Position, Problem> {
    let Call { app, caller, request } = call;
    require_records_for_channel(app, event, name).await?;
    let changed = app.inventory.release_channel(event, name, caller.user, request.key());
    position_of(event, changed.await)
}

pub async fn allocate_seats(
    call: &Call,
    event: EventId,
    channel: &str,
    seats: &[u32],
) -> Result<Position, Problem> {
    let Call { app, caller, request } = call;
    app.hold_renewals_on(event).await?;
    let changed = app.inventory.keep_seats(event, channel, seats, caller.user, request.key());
    position_of(event, changed.await)
}

pub async fn deallocate_seats(
    call: &Call,
    event: EventId,
    seats: &[u32],
) -> Result<Position, Problem> {
    let Call { app, caller, request } = call;
    app.hold_renewals_on(event).await?;
    let changed = app.inventory.free_seats(event, seats, caller.user, request.key());
    position_of(event, changed.await)
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewAccessCodes {
    /// The codes to add. Either this or `count` is required. Use long codes, because outsiders will guess short ones
    /// and get into the presale.
    #[serde(default)]
    codes: Vec<String>,
    /// Number of unguessable codes for the server to generate.
    #[schema(minimum = 1, maximum = 1000)]
    count: Option<usize>,
    /// Maximum number of bookings that can use each code. If omitted, there is no limit.
    max_uses: Option<u32>,
}

fn check_codes(codes: &[String]) -> Result<(), Problem> {
    if codes.is_empty() || codes.len() > CODES_MAX {
        return Err(Problem::field("codes", format!("must have 1 to {CODES_MAX} items")));
    }
    codes.iter().try_for_each(|code| check_text("codes", code, CODE_BYTES_MAX))
}

/// Adds access codes to a channel. Returns them if the server generated them.
pub async fn add_codes(
    call: &Call,
    event: EventId,
    channel: &str,
    new: NewAccessCodes,
) -> Result<Answered<Option<Vec<String>>>, Problem> {
    let Call { app, caller, request } = call;
    let NewAccessCodes { codes, count, max_uses } = new;
    let codes = match count {
        None => codes,
        Some(count) if codes.is_empty() && (1..=CODES_MAX).contains(&count) => {
            codes::generate(app, request, count)
        }
        Some(_) => {
            let detail = format!("must be 1 to {CODES_MAX}, and can't be combined with codes");
            return Err(Problem::field("count", detail));
        }
    };
    check_codes(&codes)?;
    let uses_max = parse_limit("maxUses", max_uses)?;
    require_records_for_channel(app, event, channel).await?;
    let mut existing = ExistingCodes::access_codes(app, event).await?;
    let codes = codes.iter().map(|code| existing.add(code));
    let mut codes = codes.collect::<Result<Vec<_>, _>>()?;
    let mut seen = BTreeSet::new();
    codes.retain(|code| seen.insert(code.clone()));
    let generated = count.map(|_| codes.clone());
    let changed =
        app.inventory.add_codes(event, channel, uses_max, codes, caller.user, request.key()).await;
    Ok(Answered { at: position_of(event, changed)?, value: generated })
}

pub async fn revoke_codes(
    call: &Call,
    event: EventId,
    typed: Vec<String>,
) -> Result<Position, Problem> {
    let Call { app, caller, request } = call;
    check_codes(&typed)?;
    let codes = codes::canonicalise(app, event, typed).await?;
    let changed = app.inventory.revoke_codes(event, codes, caller.user, request.key());
    position_of(event, changed.await)
}

pub async fn block_seats(
    call: &Call,
    event: EventId,
    seats: &[u32],
    reason: &str,
) -> Result<Position, Problem> {
    let Call { app, caller, request } = call;
    app.hold_renewals_on(event).await?;
    let changed = app.inventory.block_seats(event, seats, reason, caller.user, request.key());
    position_of(event, changed.await)
}

/// Seats that a change of the plan has removed stay blocked unless `includes_removed`, since they may not exist any more.
pub async fn unblock_seats(
    call: &Call,
    event: EventId,
    seats: &[u32],
    includes_removed: bool,
) -> Result<Position, Problem> {
    let Call { app, caller, request } = call;
    let mut seats = seats.to_vec();
    if !includes_removed && !seats.is_empty() {
        let Answered { value: Blocked { removed, .. }, at } = blocked(app, event).await?;
        seats.retain(|seat| !removed.contains(seat));
        if seats.is_empty() {
            return Ok(at);
        }
    }

    let changed = app.inventory.unblock_seats(event, &seats, caller.user, request.key());
    position_of(event, changed.await)
}

pub async fn block_places(
    call: &Call,
    event: EventId,
    area: u32,
    count: u32,
    reason: &str,
) -> Result<Position, Problem> {
    let Call { app, caller, request } = call;
    app.hold_renewals_on(event).await?;
    let changed =
        app.inventory.block_places(event, area, count, reason, caller.user, request.key());
    position_of(event, changed.await)
}

pub async fn blocked(app: &App, event: EventId) -> Result<Answered<Blocked>, Problem> {
    app.inventory.blocked(event).await.map_err(|error| Problem::of_event(error, event))
}
