//! An event's waiting room: opening it, its draw and admission, and closing it.

use api_base::problem::Problem;
use rowlock_client::queue::{Admission, Queue, QueuePhase, QueuePlace, QueueRules};
use rowlock_client::types::EventId;
use rowlock_client::{Answered, Error, Position};
use rowlock_proto::ErrorCode;

use crate::access::find;
use crate::access::max_age::{MaxAge, Reads};
use crate::app::{App, Call};
use crate::identity::caller::Caller;

pub async fn read(call: &Call<Option<Caller>>, event: EventId) -> Result<Answered<Queue>, Error> {
    let reads = MaxAge::default_for(call.caller.is_some()).reads(&call.app, event);
    reads.find(|client| async move { client.queue(event).await }).await
}

/// Returns the waiting room with the caller's position in it, or `None` if the event never had one.
pub async fn with_position(
    reads: &Reads<'_>,
    event: EventId,
    caller: Option<&Caller>,
) -> Result<Option<(Answered<Queue>, Option<QueuePlace>)>, Error> {
    let room = reads.read(|client| async move { client.queue(event).await }).await;
    let Some(room) = find::optional(room)? else { return Ok(None) };
    let Some(caller) = caller else { return Ok(Some((room, None))) };
    let place = find::optional(reads.app.inventory.queue_place(event, caller.user, false).await)?;
    Ok(Some((room, place.map(|place| place.value))))
}

/// Derives a draw's secret from the request, so that a retry opens the same waiting room with the same secret.
pub fn draw_secret(call: &Call) -> [u8; 32] {
    call.app.tokens.derive_secret("secret of a draw", &[&call.request.bytes(4)])
}

pub async fn open(
    call: &Call,
    event: EventId,
    rules: QueueRules,
) -> Result<Answered<Queue>, Problem> {
    let Call { app, caller, request } = call;
    let changed = app.inventory.open_queue(event, rules, caller.user, request.key()).await;
    let found = read_after(app, event, changed).await?;
    if found.value.phase == QueuePhase::Closed && !app.was_applied(request.key()) {
        let detail =
            "a closed waiting room can't be reopened; open a new one with different settings";
        return Err(Problem::new(ErrorCode::QueueClosed, detail));
    }
    Ok(found)
}

pub async fn set_admission(
    call: &Call,
    event: EventId,
    new: Admission,
) -> Result<Answered<Queue>, Problem> {
    let Call { app, caller, request } = call;
    let changed = app.inventory.set_queue_admission(event, new, caller.user, request.key()).await;
    read_after(app, event, changed).await
}

pub async fn fix_public_value(
    call: &Call,
    event: EventId,
    value: &[u8],
) -> Result<Answered<Queue>, Problem> {
    let Call { app, caller, request } = call;
    let changed = app.inventory.fix_public_value(event, value, caller.user, request.key()).await;
    read_after(app, event, changed).await
}

pub async fn reveal(
    call: &Call,
    event: EventId,
    secret: [u8; 32],
) -> Result<Answered<Queue>, Problem> {
    let Call { app, caller, request } = call;
    let changed = app.inventory.reveal_secret(event, secret, caller.user, request.key()).await;
    read_after(app, event, changed).await
}

pub async fn close(call: &Call, event: EventId) -> Result<Position, Problem> {
    let closed = call.app.inventory.close_queue(event, call.caller.user, call.request.key()).await;
    Ok(closed.map_err(|error| Problem::of_event(error, event))?.at)
}

/// Reads the waiting room after a change, if that succeeded.
async fn read_after<T>(
    app: &App,
    event: EventId,
    changed: Result<T, Error>,
) -> Result<Answered<Queue>, Problem> {
    changed.map_err(|error| Problem::of_event(error, event))?;
    Ok(app.inventory.queue(event).await?)
}
