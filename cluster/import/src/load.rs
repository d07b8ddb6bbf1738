//! Loads drafts into a cluster: creates what is missing, and keeps existing events.
//!
//! An import is stored as operations of [`import_operation`] before it creates anything. Every step can be repeated by any
//! number of programs at once. So this one takes all steps, whatever API servers have done meanwhile.

use std::time::Duration;

use anyhow::{Context as _, bail};
use futures_util::{StreamExt, TryStreamExt as _, stream};
use indicatif::ProgressBar;
use rowlock_client::key::request_key;
use rowlock_client::operations::{Lease, Operation, draft, is_fenced};
use rowlock_client::retry::Retry;
use rowlock_client::types::ErrorCode;
use rowlock_client::{Client, Error, Refusal, subject};
use rowlock_facts::import_operation::{self, Decision, Goal, NewEvent, NewHall, Options};
use rowlock_proto::{EventId, RequestKey, UserId};

use super::Refused;
use super::draft::{EventDraft, VenueDraft, digest};
use crate::operations::{self, UNFINISHED, is_refusal, now_ms};

/// The subject in whose name an import acts.
const AUTHOR: &str = "rowctl";
/// Number of drafts that are sent at once. They share log entries, which are the main cost.
const IN_FLIGHT_MAX: usize = 64;
/// Tries of a step with an unknown outcome before the import gives up.
const TRIES_MAX: usize = 5;
/// An import takes at most half of the room that a shard has for operations. That is about 25,000 events.
const STORED_BYTES_MAX: usize = 16 << 20;

/// Result of an import.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Loaded {
    pub venues_created: usize,
    pub venues_there: usize,
    pub events_created: usize,
    pub events_there: usize,
    pub published: usize,
    pub refused: Vec<Refused>,
}

/// Returns the subject of the operations of all imports, by which one finds those that an earlier one has left open.
pub fn import_subject() -> EventId {
    EventId::from_bytes(digest("rowlock import", &[]))
}

fn author() -> UserId {
    subject::user_id(AUTHOR)
}

/// Loads the venues and then the events, and publishes the events if `publishes` is set. Fails if the cluster does not
/// answer; an event that it refuses is among the refused.
pub async fn load(
    client: &Client,
    venues: impl Iterator<Item = &VenueDraft>,
    events: &[EventDraft],
    publishes: bool,
    progress: &ProgressBar,
) -> anyhow::Result<Loaded> {
    let subject = import_subject();
    let is_stored = operations::are_available(client, subject.slot()).await?;
    if is_stored {
        Box::pin(finish_earlier_imports(client)).await.context("finish an earlier import")?;
    }

    let mut loaded = Loaded::default();
    let mut halls = Vec::new();
    for draft in venues {
        if exists(client.venue(draft.id).await).context("find the venues")? {
            loaded.venues_there += 1;
        } else {
            loaded.venues_created += 1;
            halls.push(NewHall { id: draft.id, venue: draft.doc.clone() });
        }

        // Nobody sees a seat map before a venue has it.
        let put = || client.put_seat_map(draft.id.slot(), &draft.map_bytes, author());
        repeat(put).await.context("store a seat map")?;
    }

    let new = events.iter().map(|draft| NewEvent::new(draft.id, request_key(), draft.spec.clone()));
    let first_key = request_key().0;
    let key_of = |position: usize| RequestKey(first_key.wrapping_add(position as u128));
    let (options, contents) = (Options { publishes, is_table: true }, new.enumerate().collect());
    let goals = Goal::all_of(subject, options, (&halls, contents), key_of, now_ms());

    let leases = if is_stored { store(client, &goals, key_of).await? } else { Vec::new() };
    let advice = if is_stored { UNFINISHED } else { "it is safe to run the import again" };

    progress.set_length(events.len() as u64);
    let mut leases = leases.into_iter();
    for goal in &goals {
        let importing = Box::pin(import(client, goal, &mut loaded, progress));
        match leases.next() {
            Some(lease) => run(client, lease, importing).await.context(advice)?,
            None => importing.await.context(advice)?,
        }
    }

    // Answers come in any order, but a report has a fixed one.
    loaded.refused.sort_by(|a, b| a.what.cmp(&b.what));
    Ok(loaded)
}

async fn store(
    client: &Client,
    goals: &[Goal],
    key_of: impl Fn(usize) -> RequestKey,
) -> anyhow::Result<Vec<Lease>> {
    let stored: Vec<Vec<u8>> = goals.iter().map(serde_json::to_vec).collect::<Result<_, _>>()?;
    if stored.iter().map(Vec::len).sum::<usize>() > STORED_BYTES_MAX {
        bail!("the import is too large, nothing changed; divide it with --from and --to");
    }

    let mut leases = Vec::new();
    for (position, (goal, stored)) in goals.iter().zip(stored).enumerate() {
        let subject = (goal.subject().slot(), goal.subject().0);
        let operation = Operation {
            is_exclusive: false,
            organisation: goal.organisation(),
            ..draft(subject, key_of(position), author(), import_operation::KIND, stored)
        };
        let lease = operations::begin(client, operation).await;
        leases.push(lease.context("begin the import; run the command again")?);
    }
    Ok(leases)
}

/// Awaits all steps of an operation, and then ends it.
async fn run(
    client: &Client,
    mut lease: Lease,
    steps: impl Future<Output = Result<(), Error>>,
) -> Result<(), Error> {
    lease.keep_during(steps).await?;

    // The outcome has a result for each event only if an API server writes it. Nobody asks for it.
    let id = lease.operation().id;
    loop {
        match lease.finish(b"{}".to_vec()).await {
            Err(error) if is_fenced(&error) => {}
            finished => return finished,
        }

        // An API server has taken the operation while it waited for its turn.
        let Some(open) = client.operation(id).await?.value.filter(Operation::is_open) else {
            return Ok(());
        };
        match operations::take(client, open).await {
            Ok(taken) => lease = taken,
            Err(error) if is_fenced(&error) => {}
            Err(error) => return Err(error),
        }
    }
}

async fn finish_earlier_imports(client: &Client) -> anyhow::Result<()> {
    let subject = import_subject();
    for found in operations::open(client, (subject.slot(), subject.0)).await? {
        let goal: Goal = serde_json::from_slice(&found.goal)?;
        let decision = goal.decision(client, now_ms()).await?;
        if decision == Decision::Awaited {
            continue;
        }

        let mut lease = match operations::take(client, found).await {
            // Another program is at work on it.
            Err(error) if is_fenced(&error) => continue,
            taken => taken?,
        };
        if decision == Decision::Abandoned {
            let (code, detail) = (ErrorCode::Unavailable, "the import was interrupted".to_owned());
            let refusal = Refusal { code, seats: Vec::new(), limit: 0, detail, at: None };
            operations::refuse(&mut lease, &Error::Refused(refusal)).await?;
            continue;
        }

        let (mut loaded, progress) = (Loaded::default(), ProgressBar::hidden());
        run(client, lease, Box::pin(import(client, &goal, &mut loaded, &progress))).await?;
    }
    Ok(())
}

/// Takes all steps of one goal, and counts their results.
async fn import(
    client: &Client,
    goal: &Goal,
    loaded: &mut Loaded,
    progress: &ProgressBar,
) -> Result<(), Error> {
    for (name, error) in repeat(|| goal.put_halls(client, author())).await? {
        let Error::Refused(refusal) = error else { continue };
        let refused = Refused { what: format!("venue '{name}'"), reason: refusal.to_string() };
        if !loaded.refused.contains(&refused) {
            loaded.venues_created = loaded.venues_created.saturating_sub(1);
            loaded.refused.push(refused);
        }
    }

    let mut steps = Vec::new();
    for (_, event) in &goal.events {
        steps.push(async move { (event, repeat(|| goal.import(client, event, author())).await) });
    }

    let mut answers = stream::iter(steps).buffer_unordered(IN_FLIGHT_MAX);
    while let Some((event, answer)) = answers.next().await {
        progress.inc(1);
        let refusal = match answer {
            Ok(imported) => {
                loaded.events_created += usize::from(imported.is_new);
                loaded.events_there += usize::from(!imported.is_new);

                // An API server may have published a new event first.
                let is_due = imported.was_due || (imported.is_new && goal.publishes());
                loaded.published += usize::from(is_due && imported.refusal.is_none());
                imported.refusal
            }
            Err(error) if is_refusal(&error) => Some(error),
            Err(error) => return Err(error),
        };

        if let Some(Error::Refused(refusal)) = refusal {
            let what = format!("event '{}'", event.spec.name);
            loaded.refused.push(Refused { what, reason: refusal.to_string() });
        }
    }
    Ok(())
}

/// Returns, for each draft, true if its event exists. Changes nothing.
pub async fn find_events(client: &Client, events: &[EventDraft]) -> Result<Vec<bool>, Error> {
    let ids: Vec<_> = events.iter().map(|draft| draft.id).collect();
    let found =
        stream::iter(ids).map(|id| async move { exists(repeat(|| client.event(id)).await) });
    found.buffered(IN_FLIGHT_MAX).try_collect().await
}

fn exists<T>(read: Result<T, Error>) -> Result<bool, Error> {
    match read {
        Ok(_) => Ok(true),
        Err(error) if is_refusal(&error) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Outcome of loading a venue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VenueLoaded {
    Created,
    Updated,
    Unchanged,
}

/// Creates or updates a venue, unless it is up to date.
pub async fn load_venue(client: &Client, draft: &VenueDraft) -> Result<VenueLoaded, Error> {
    let loaded = match repeat(|| client.venue(draft.id)).await {
        Ok(found) if found.value.venue == draft.doc => return Ok(VenueLoaded::Unchanged),
        Ok(_) => VenueLoaded::Updated,
        Err(error) if error.code() == Some(ErrorCode::VenueNotFound) => VenueLoaded::Created,
        Err(error) => return Err(error),
    };

    let key = request_key();
    repeat(|| client.put_seat_map(draft.id.slot(), &draft.map_bytes, author())).await?;
    repeat(|| client.put_venue(draft.id, draft.doc.clone(), author(), key)).await?;
    Ok(loaded)
}

/// Repeats a step while its outcome is unknown. This is safe, since each step takes effect only once.
pub async fn repeat<T, F: Future<Output = Result<T, Error>>>(
    step: impl Fn() -> F,
) -> Result<T, Error> {
    let (mut retry, mut tries) = (Retry::new(), 1);
    loop {
        match retry.run(Duration::ZERO, &step).await {
            Err(Error::Unknown) if tries < TRIES_MAX => tries += 1,
            answer => return answer,
        }
    }
}
