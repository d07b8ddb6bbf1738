//! A user's position in a waiting room: entering, following it and leaving.

use api_base::problem::Problem;
use api_base::time;
use futures_util::stream::{self, Stream};
use rowlock_client::queue::QueuePlace;
use rowlock_client::types::{EventId, UserId};
use rowlock_client::{Answered, Error, Position, Refusal};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::access;
use crate::app::{App, Call};
use crate::broadcasters::waiting_room::PositionUpdate;
use crate::events::live::subscribe_to_waiting_room;
use crate::orders::buyers;

/// A user who asks about their position in an event's waiting room.
#[derive(Clone, Copy, Debug)]
pub struct Entrant {
    pub event: EventId,
    pub user: UserId,
}

/// Adds the caller to the waiting room. A caller who is already in it keeps their position.
pub async fn enter(
    call: &Call,
    event: EventId,
    proof: Option<&str>,
) -> Result<Answered<QueuePlace>, Problem> {
    let Call { app, caller, request } = call;
    buyers::require_eligible(app, caller, event).await?;
    // A shop tells its customers from bots itself.
    if caller.shop.is_none() {
        app.proof_of_work.check(&app.tokens, (caller.user, event), proof)?;
    }
    match app.inventory.join_queue(event, caller.user, request.key()).await {
        Ok(joined) => Ok(joined),
        // The default message for this code is about seat limits, so replace it.
        Err(Error::Refused(Refusal { code: ErrorCode::LimitExceeded, limit, .. })) => {
            let detail = format!(
                "you have reached the limit of {limit} entries per user for this waiting room"
            );
            Err(Problem::new(ErrorCode::LimitExceeded, detail).with("maxEntries", json!(limit)))
        }
        Err(error) => Err(access::refusal_problem(app, caller, event, error).await),
    }
}

/// Like [`enter`], and also returns a token that identifies the position.
pub async fn enter_with_token(
    call: &Call,
    event: EventId,
    proof: Option<&str>,
) -> Result<(Answered<QueuePlace>, String), Problem> {
    let token_ms = call.app.inventory.queue(event).await?.value.rules.token_ms;
    let joined = enter(call, event, proof).await?;
    let until_ms = time::now(joined.at).ms().saturating_add(token_ms);
    Ok((joined, call.app.tokens.queue_token(event, call.caller.user, until_ms)))
}

pub async fn leave(call: &Call, event: EventId) -> Result<Position, Problem> {
    let left = call.app.inventory.leave_queue(event, call.caller.user, call.request.key()).await;
    Ok(left.map_err(|error| Problem::of_event(error, event))?.at)
}

impl Entrant {
    pub async fn position(self, app: &App) -> Result<Answered<QueuePlace>, Error> {
        app.replicas.queue_place(self.event, self.user, false).await
    }

    /// Returns the stream of updates, starting with the current position.
    pub async fn follow(self, app: App) -> Result<impl Stream<Item = PositionUpdate>, Problem> {
        if !app.broadcasters.has_waiting_room(self.event) {
            // This read fails if the user has not joined, which avoids starting a broadcaster for nobody.
            self.position(&app).await?;
        }
        let mut waiter = subscribe_to_waiting_room(&app, self.event, self.user)?;
        waiter.load_position(&app.replicas).await?;
        Ok(stream::unfold((app, waiter), |(app, mut waiter)| async move {
            Some((waiter.next(&app.replicas).await?, (app, waiter)))
        }))
    }
}
