//! Loads drafts into a cluster: creates what is missing, and keeps existing events.
//!
//! Each step can be repeated, so an import that was interrupted is simply run again. The cluster is behind a small
//! trait, for tests that count the requests.

use std::future::Future;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt as _, stream};
use indicatif::ProgressBar;
use rowlock_client::Error;
use rowlock_client::retry::Retry;
use rowlock_client::types::{EventSpec, EventState, Venue};
use rowlock_proto::{EventId, VenueId};

use super::Refused;
use super::draft::{EventDraft, VenueDraft};

/// Number of drafts that are sent at once. They share log entries, which are the main cost.
const IN_FLIGHT_MAX: usize = 64;
/// Tries of a step with an unknown outcome before the import gives up.
pub const TRIES_MAX: usize = 5;

/// The calls that an import makes to a cluster. Every method may be repeated.
pub trait Target: Sync {
    fn venue(&self, id: VenueId) -> impl Future<Output = Result<Option<Venue>, Error>> + Send;
    fn put_venue(&self, draft: &VenueDraft) -> impl Future<Output = Result<(), Error>> + Send;
    fn event_state(
        &self,
        id: EventId,
    ) -> impl Future<Output = Result<Option<EventState>, Error>> + Send;
    fn create_event(
        &self,
        id: EventId,
        spec: &EventSpec,
        map_bytes: &[u8],
    ) -> impl Future<Output = Result<(), Error>> + Send;
    fn publish_event(&self, id: EventId) -> impl Future<Output = Result<(), Error>> + Send;
}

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

/// Result for one event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct EventLoaded {
    created: bool,
    published: bool,
}

/// Loads the venues and then the events, and publishes the events if `publish` is set. Fails if the cluster does not
/// answer; a draft that it refuses is among the refused.
pub async fn load(
    target: &impl Target,
    venues: impl Iterator<Item = &VenueDraft>,
    events: &[EventDraft],
    publish: bool,
    progress: &ProgressBar,
) -> Result<Loaded, Error> {
    let mut loaded = Loaded::default();
    let venues: Vec<_> = venues.collect();
    progress.set_length((venues.len() + events.len()) as u64);
    let mut answers = stream::iter(venues)
        .map(|draft| async move { (draft, load_venue(target, draft).await) })
        .buffer_unordered(IN_FLIGHT_MAX);
    while let Some((draft, answer)) = answers.next().await {
        progress.inc(1);
        match answer {
            Ok(VenueLoaded::Created) => loaded.venues_created += 1,
            Ok(VenueLoaded::Updated | VenueLoaded::Unchanged) => loaded.venues_there += 1,
            Err(Error::Refused(refusal)) => loaded.refused.push(Refused {
                what: format!("venue '{}'", draft.doc.name),
                reason: refusal.to_string(),
            }),
            Err(error @ (Error::Unknown | Error::Unavailable { .. })) => return Err(error),
        }
    }
    drop(answers);
    let mut answers = stream::iter(events)
        .map(|draft| async move { (draft, load_event(target, draft, publish).await) })
        .buffer_unordered(IN_FLIGHT_MAX);
    while let Some((draft, answer)) = answers.next().await {
        progress.inc(1);
        match answer {
            Ok(event) => {
                loaded.events_created += usize::from(event.created);
                loaded.events_there += usize::from(!event.created);
                loaded.published += usize::from(event.published);
            }
            Err(Error::Refused(refusal)) => loaded.refused.push(Refused {
                what: format!("event '{}'", draft.spec.name),
                reason: refusal.to_string(),
            }),
            Err(error @ (Error::Unknown | Error::Unavailable { .. })) => return Err(error),
        }
    }
    drop(answers);
    // Answers come in any order, but a report has a fixed one.
    loaded.refused.sort_by(|a, b| a.what.cmp(&b.what));
    Ok(loaded)
}

/// Returns, for each draft, true if its event exists. Changes nothing.
pub async fn find_events(target: &impl Target, events: &[EventDraft]) -> Result<Vec<bool>, Error> {
    let ids: Vec<_> = events.iter().map(|draft| draft.id).collect();
    let states = stream::iter(ids).map(|id| repeat(move || target.event_state(id)));
    states.buffered(IN_FLIGHT_MAX).map_ok(|state| state.is_some()).try_collect().await
}

/// Outcome of loading a venue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VenueLoaded {
    Created,
    Updated,
    Unchanged,
}

/// Creates or updates a venue, unless it is up to date.
pub async fn load_venue(target: &impl Target, draft: &VenueDraft) -> Result<VenueLoaded, Error> {
    let loaded = match repeat(|| target.venue(draft.id)).await? {
        Some(venue) if venue == draft.doc => return Ok(VenueLoaded::Unchanged),
        Some(_) => VenueLoaded::Updated,
        None => VenueLoaded::Created,
    };
    repeat(|| target.put_venue(draft)).await?;
    Ok(loaded)
}

async fn load_event(
    target: &impl Target,
    draft: &EventDraft,
    publish: bool,
) -> Result<EventLoaded, Error> {
    let there = repeat(|| target.event_state(draft.id)).await?;
    let created = there.is_none();
    if created {
        repeat(|| target.create_event(draft.id, &draft.spec, &draft.map_bytes)).await?;
    }
    // An import that was cut off may have left a draft.
    let published = publish && matches!(there, None | Some(EventState::Draft));
    if published {
        repeat(|| target.publish_event(draft.id)).await?;
    }
    Ok(EventLoaded { created, published })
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
