//! Explains the scan of a genuine code whose order the cluster does not have, as after a restore.
//!
//! The right to admit a ticket usually follows from its order. Without one, it follows from the event in the signed code.
//! Callers without that right get the same refusal whether or not the order exists.

use api_base::problem::Problem;
use api_documents::tickets::Payload;
use rowlock_proto::ErrorCode;
use rowlock_proto::backup::restores;
use serde_json::json;

use crate::access::{self, Permission};
use crate::app::App;
use crate::identity::caller::Caller;

const LOST: &str = "the code is genuine, but its order is missing. The shop was restored from a backup, which lacks the \
                    last sales: ask the organiser, whose operator finds the charge with `rowctl lost-sale list`";

/// Returns the problem for a ticket whose booking was refused with `problem`.
pub(super) async fn explain(
    app: &App,
    caller: &Caller,
    code: &Payload,
    problem: Problem,
) -> Problem {
    if !matches!(problem.code(), ErrorCode::NotAllowed | ErrorCode::TicketNotFound) {
        return problem;
    }

    match access::is_allowed_for_event(app, caller, Permission::Admit, code.event).await {
        Ok(true) => {}
        // The event is lost too, so nobody has rights to it, and there is nothing to reveal.
        Err(missing) if missing.code() == ErrorCode::EventNotFound => {}
        Ok(false) | Err(_) => return problem,
    }

    let stats = app.inventory.stats(app.inventory.shard_of(code.event.slot())).await;
    if stats.is_ok_and(|it| restores(it.at.revision) > 0) {
        Problem::new(ErrorCode::TicketNotFound, LOST).with("reason", json!("LOST_IN_RESTORE"))
    } else {
        Problem::ticket_not_found()
    }
}
