//! Emails from an organiser to all ticket holders of an event, for example about a changed entrance.
//!
//! A request begins the operation in `mailing`, or joins the one that sends the same text. It then waits a few seconds, and
//! reports the progress. Its cursor only asks for further progress: the message is sent whether or not anybody does.
//!
//! Each booking stores a hash of every message that was sent to it, so a later submission skips it. `audience` has those
//! marks, and finds the orders that share one email. A dry run changes nothing, and pages through the bookings itself.

use std::collections::BTreeSet;
use std::time::Duration;

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::Answered;
use rowlock_client::operations::{Operation, OperationFilter, OperationId};
use rowlock_client::types::{Event, EventId, EventState};
use rowlock_facts::attributes::keys::event::RUN;
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};
use utoipa::ToSchema;

use super::mailing::{Counts, Mailing, STEP_BOOKINGS, SendMessage};
use crate::app::{App, Call};
use crate::auth::emails::require_mailer;
use crate::operations::{self, Goal as _, Origin};

const DRY_RUN_BOOKINGS: usize = 500;
/// A request waits this long for the end of its message, and reads the progress at growing intervals.
const WAIT_MAX: Duration = Duration::from_secs(5);
const POLL_MIN: Duration = Duration::from_millis(5);
const POLL_MAX: Duration = Duration::from_millis(250);
const SUBJECT_CHARS_MAX: usize = 200;
const TEXT_CHARS_MAX: usize = 10_000;

#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = Message)]
pub struct NewMessage {
    #[schema(min_length = 1, max_length = 200)]
    subject: String,
    /// Body of the email. A line that names the organiser comes before it. The event's name and date and a link to the
    /// tickets are appended.
    #[schema(min_length = 1, max_length = 10000)]
    text: String,
    /// `nextCursor` of the previous answer.
    cursor: Option<String>,
    /// If true, nothing is sent. The response counts the bookings and has a preview of the email.
    #[serde(default)]
    dry_run: bool,
    /// If true, the message also goes to the ticket holders of the other dates of the run that are to come. Each person
    /// gets one email, which names all their dates.
    #[serde(default)]
    all_dates: bool,
}

#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = MessageProgress)]
pub struct Progress {
    /// Number of bookings whose ticket holders were emailed since `cursor`, or would be in a dry run.
    sent: usize,
    /// Number of bookings that were skipped, because their ticket holders had already received this email, get it for
    /// another booking, or have no address.
    skipped: usize,
    /// The email as recipients will see it.
    #[serde(skip_serializing_if = "Option::is_none")]
    preview: Option<String>,
    /// Address to which replies go: the organisation's `email`, or else that of the caller or of an owner. It comes
    /// with `preview`.
    #[serde(skip_serializing_if = "Option::is_none")]
    reply_to: Option<String>,
    /// Send this value as `cursor` for the further progress, or the next part of a dry run. Missing once all bookings
    /// have been processed, or if the rest is delayed.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
    /// The operation that sends the message. Missing in a dry run, and if there is nobody to write to.
    #[serde(skip_serializing_if = "Option::is_none")]
    operation_id: Option<String>,
    /// True if a daily limit was reached. The rest is sent when the limit allows it, without a further request.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    delayed: bool,
}

impl NewMessage {
    fn validate(&self) -> Result<(), Problem> {
        let parts =
            [("subject", &self.subject, SUBJECT_CHARS_MAX), ("text", &self.text, TEXT_CHARS_MAX)];
        for (name, text, max) in parts {
            if text.trim().is_empty() || text.chars().count() > max {
                return Err(Problem::field(name, format!("must have 1 to {max} characters")));
            }
        }
        if self.subject.chars().any(char::is_control) {
            return Err(Problem::field("subject", "must be one line"));
        }
        Ok(())
    }

    /// Returns the date to continue with, and the sequence number of the booking to continue after. A dry run's cursor is
    /// that number, after the date's id and a dot unless the date is `first`.
    fn parse_cursor(&self, app: &App, first: EventId) -> Result<(EventId, u32), Problem> {
        let cursor = self.cursor.as_deref().unwrap_or("0");
        let is_other = |id: &EventId| {
            self.all_dates && app.index.dates_of_run(first).iter().any(|it| it.id == *id)
        };
        let parsed = match cursor.split_once('.') {
            None => Some(first).zip(cursor.parse().ok()),
            Some((id, after)) => id.parse().ok().filter(is_other).zip(after.parse().ok()),
        };
        parsed.ok_or_else(unknown_cursor_problem)
    }

    /// Returns the operation that the cursor follows, and the counts that its caller has been told.
    fn parse_progress(&self) -> Option<(OperationId, Counts)> {
        let (id, counts) = self.cursor.as_deref()?.split_once('.')?;
        let (sent, skipped) = counts.split_once('.')?;
        Some((
            id.parse().ok()?,
            Counts { sent: sent.parse().ok()?, skipped: skipped.parse().ok()? },
        ))
    }

    /// Returns the cursor after a page of `event`.
    fn next_cursor(
        &self,
        app: &App,
        first: EventId,
        event: EventId,
        next: Option<u32>,
    ) -> Option<String> {
        if let Some(next) = next {
            return Some(if event == first { next.to_string() } else { format!("{event}.{next}") });
        }
        let mut others = self.dates(app, first).into_iter().skip(1);
        others.find(|&id| event == first || id > event).map(|id| format!("{id}.0"))
    }

    /// Returns the dates that the message goes to. The other dates follow `first` in the order of their ids, which stays
    /// the same if one is moved meanwhile.
    fn dates(&self, app: &App, first: EventId) -> Vec<EventId> {
        if !self.all_dates {
            return vec![first];
        }

        let (dates, now_ms) = (app.index.dates_of_run(first).into_iter(), time::now_ms());
        let to_come = dates.filter(|it| it.date_ms > now_ms && it.state != EventState::Cancelled);
        let others: BTreeSet<_> = to_come.map(|it| it.id).filter(|&id| id != first).collect();
        [first].into_iter().chain(others).collect()
    }

    async fn goal(&self, app: &App, first: &Event) -> Result<SendMessage, Problem> {
        let run = app.fresh_attributes(first.id).await?.get(RUN)?.unwrap_or(first.id);
        Ok(SendMessage {
            subject: self.subject.trim().to_owned(),
            text: self.text.trim().to_owned(),
            run: run.0,
            dates: self.dates(app, first.id).into_iter().map(|date| date.0).collect(),
            organisation: first.spec.organisation.map(|id| id.0),
        })
    }
}

fn unknown_cursor_problem() -> Problem {
    Problem::field("cursor", "must be the nextCursor of an earlier answer")
}

/// Sends a message, reports its progress, or counts its recipients.
pub async fn send(
    call: &Call,
    found: Answered<Event>,
    message: &NewMessage,
) -> Result<Progress, Problem> {
    let (app, first) = (&call.app, &found.value);
    message.validate()?;
    require_mailer(app)?;

    let goal = message.goal(app, first).await?;
    if message.dry_run {
        return Box::pin(dry_run(call, first, message, &goal)).await;
    }
    if let Some((id, told)) = message.parse_progress() {
        return Box::pin(follow(app, id, goal.subject().id, told)).await;
    }

    // A cursor that names a booking needs no treatment, since the bookings before it are marked.
    message.parse_cursor(app, first.id)?;
    Box::pin(begin(call, first, goal)).await
}

async fn dry_run(
    Call { app, caller, .. }: &Call,
    first: &Event,
    message: &NewMessage,
    goal: &SendMessage,
) -> Result<Progress, Problem> {
    // All dates of a run have the same organisation, so the caller may read them.
    let (date, after) = message.parse_cursor(app, first.id)?;
    let event =
        if date == first.id { first.clone() } else { app.inventory.event(date).await?.value };

    let mailing = Mailing::new(app, goal, &event, caller.user).await?;
    let page = mailing.read(after, DRY_RUN_BOOKINGS, true).await?;

    let (preview, reply_to) = (date == first.id && after == 0).then(|| mailing.preview()).unzip();
    Ok(Progress {
        sent: page.due(),
        skipped: page.bookings.len() - page.due(),
        preview,
        reply_to: reply_to.flatten(),
        next_cursor: message.next_cursor(app, first.id, date, page.next),
        ..Progress::default()
    })
}

/// Begins or joins the operation that sends a message, and reports its first progress.
async fn begin(call: &Call, first: &Event, goal: SendMessage) -> Result<Progress, Problem> {
    let (app, subject) = (&call.app, goal.subject());

    // Before the upgrade is finalised, `start` refuses the request, which must then cost nothing.
    if operations::is_available(app, subject.slot).await? {
        if let Some(id) = find_operation(call, &goal).await? {
            return follow(app, id, subject.id, Counts::default()).await;
        }

        // The first page is read here, so that a message over a limit is refused instead of delayed.
        let unrecorded = app.without_record();
        let mailing = Mailing::new(&unrecorded, &goal, first, call.caller.user).await?;
        let page = mailing.read(0, STEP_BOOKINGS, false).await?;
        if page.due() == 0 && page.next.is_none() && goal.dates.len() == 1 {
            return Ok(Progress { skipped: page.bookings.len(), ..Progress::default() });
        }
        mailing.charge(&page).await?;
    }

    let id = operations::start(app, Origin::of(call), goal).await?;
    follow(app, id, subject.id, Counts::default()).await
}

/// Returns the operation of this request, or else an open one that sends the same text to all its dates.
async fn find_operation(call: &Call, goal: &SendMessage) -> Result<Option<OperationId>, Problem> {
    let (inventory, subject) = (&call.app.inventory, goal.subject());

    let own = subject.operation_of(call.request.key());
    if call.request.repeatable && inventory.operation(own).await?.value.is_some() {
        return Ok(Some(own));
    }

    let filter = OperationFilter { subject: Some(subject.id), ..OperationFilter::default() };
    let open = inventory.operations(inventory.shard_of(subject.slot), &filter).await?;
    let Some(listed) = open.first() else { return Ok(None) };

    // An operation that has finished meanwhile has no goal.
    let found = inventory.operation(listed.id).await?.value;
    let other = found.and_then(|it| serde_json::from_slice::<SendMessage>(&it.goal).ok());
    let covers = |other: SendMessage| goal.dates.iter().all(|date| other.dates.contains(date));
    Ok(other.is_some_and(covers).then_some(listed.id))
}

/// Waits a while for the end of a message, and returns what it has done beyond the counts that were `told`.
async fn follow(
    app: &App,
    id: OperationId,
    subject: u128,
    told: Counts,
) -> Result<Progress, Problem> {
    let deadline = Instant::now() + WAIT_MAX;
    let mut pause = POLL_MIN;

    loop {
        // No task of this server runs the operation while the claim is held.
        let claim = app.operation_runner.claim(id);
        let found = app.inventory.operation(id).await?.value;
        let is_running_here = claim.is_none();
        drop(claim);

        let operation =
            found.filter(|it| it.subject == subject).ok_or_else(unknown_cursor_problem)?;

        let standing = &operation.standing;
        let was_left = !is_running_here && standing.holder == app.operation_runner.now().holder;
        if operation.is_open() && (was_left || !standing.failure.is_empty()) {
            let detail = "the message is held up, and goes on by itself; send the request again to get its progress";
            let problem = Problem::new(ErrorCode::UnknownOutcome, detail);
            return Err(problem.with("operationId", id.to_string().into()));
        }

        let is_time_up = Instant::now() >= deadline || app.is_stopping();
        if !operation.is_open() || is_delayed(&operation) || is_time_up {
            return Ok(progress_of(&operation, told));
        }
        sleep(pause).await;
        pause = (pause * 2).min(POLL_MAX);
    }
}

/// True if the operation waits on purpose, which it does only for its budget.
fn is_delayed(operation: &Operation) -> bool {
    let standing = &operation.standing;
    operation.is_open() && standing.holder == 0 && standing.due_ms > time::now_ms()
}

fn progress_of(operation: &Operation, told: Counts) -> Progress {
    // The state is empty until the first page is sent.
    let Counts { sent, skipped } =
        serde_json::from_slice(&operation.standing.state).unwrap_or_default();

    let delayed = is_delayed(operation);
    let has_more = operation.is_open() && !delayed;
    Progress {
        sent: sent.saturating_sub(told.sent),
        skipped: skipped.saturating_sub(told.skipped),
        next_cursor: has_more.then(|| format!("{}.{sent}.{skipped}", operation.id)),
        operation_id: Some(operation.id.to_string()),
        delayed,
        ..Progress::default()
    }
}
