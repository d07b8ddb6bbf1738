//! Lists and shows events, and pauses their sale, also while no API server runs.

use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use jiff::Timestamp;
use rowlock_client::retry::Retry;
use rowlock_client::types::{self, ErrorCode, EventId, EventState, OrganisationId, ShardId};
use rowlock_client::{CLUSTER, Client, Error, key};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::hall_clock::HallClock;
use serde::Serialize;

use crate::bookings::time;

/// Events that one query reads.
const PAGE_EVENTS: u32 = 500;
/// Long enough for an election, and short enough for a person in an incident.
const COMMAND_TIME_MAX: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum State {
    Draft,
    Published,
    Paused,
    Ended,
    Cancelled,
}

impl State {
    const fn of(state: EventState) -> Self {
        match state {
            EventState::Draft => Self::Draft,
            EventState::Published => Self::Published,
            EventState::Paused => Self::Paused,
            EventState::Ended => Self::Ended,
            EventState::Cancelled => Self::Cancelled,
        }
    }

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Draft => "draft",
            Self::Published => "published",
            Self::Paused => "paused",
            Self::Ended => "ended",
            Self::Cancelled => "cancelled",
        }
    }
}

/// Seats and standing places together.
#[derive(Debug, Serialize)]
pub struct Places {
    pub total: u64,
    pub free: u64,
    pub held: u64,
    pub sold: u64,
    pub blocked: u64,
}

impl Places {
    fn of(event: &types::Event) -> Self {
        let seats = event.counts;
        let mut places = Self {
            total: seats.total.into(),
            free: seats.available.into(),
            held: seats.held.into(),
            sold: seats.sold.into(),
            blocked: seats.blocked.into(),
        };

        for area in &event.areas {
            places.total += u64::from(area.capacity);
            places.free += u64::from(area.available());
            places.held += u64::from(area.held);
            places.sold += u64::from(area.sold);
            places.blocked += u64::from(area.blocked);
        }
        places
    }
}

#[derive(Debug, Serialize)]
pub struct Event {
    pub id: String,
    pub name: String,
    pub state: State,
    pub shard: u32,
    pub organisation: Option<String>,
    pub venue: String,
    pub venue_name: String,
    pub starts: Timestamp,
    pub sale_starts: Timestamp,
    pub sale_ends: Option<Timestamp>,
    pub pause_reason: Option<String>,
    /// The end of the grace period, if the event is about to be cancelled.
    pub cancels: Option<Timestamp>,
    pub archived: Option<Timestamp>,
    pub places: Places,
    #[serde(skip)]
    pub clock: HallClock,
}

impl Event {
    fn new(client: &Client, event: types::Event) -> Self {
        let (places, clock) = (Places::of(&event), HallClock::of(&event.spec));
        let types::Event { id, spec, state, life, cancellation, .. } = event;
        let time_if_set = |ms| (ms != 0).then(|| time(ms));

        Self {
            id: id.to_string(),
            name: spec.name,
            state: State::of(state),
            shard: client.shard_of(id.slot()).0,
            organisation: spec.organisation.map(|it| it.to_string()),
            venue: spec.venue.to_string(),
            venue_name: spec.venue_name,
            starts: time(spec.date_ms),
            sale_starts: time(spec.sale_start_ms),
            sale_ends: time_if_set(life.sale_ends_ms),
            pause_reason: Some(life.pause_reason).filter(|reason| !reason.is_empty()),
            cancels: cancellation.map(|it| time(it.deadline_ms)),
            archived: time_if_set(life.archived_ms),
            places,
            clock,
        }
    }
}

#[derive(Clone, Debug, clap::Args)]
pub struct ListArgs {
    /// Only events whose name contains this text, in upper or lower case.
    #[arg(long, value_name = "TEXT")]
    name: Option<String>,
    /// Only events in this state.
    #[arg(long)]
    state: Option<State>,
    /// Only the events of this organisation.
    #[arg(long, value_name = "ID")]
    organisation: Option<OrganisationId>,
    /// Only the events of this shard.
    #[arg(long)]
    shard: Option<u32>,
    /// List at most this number of events.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..=10_000))]
    limit: u16,
    /// Continue an earlier list after this event.
    #[arg(long, value_name = "EVENT")]
    after: Option<EventId>,
}

impl ListArgs {
    fn selects(&self, event: &types::Event) -> bool {
        let has_name =
            |part: &String| event.spec.name.to_lowercase().contains(&part.to_lowercase());

        self.state.is_none_or(|state| state == State::of(event.state))
            && self.organisation.is_none_or(|id| event.spec.organisation == Some(id))
            && self.name.as_ref().is_none_or(has_name)
    }
}

#[derive(Debug, Default, Serialize)]
pub struct Page {
    /// By shard, and then by id.
    pub events: Vec<Event>,
    /// The value of `--after` for the next page; `None` if no further event matches.
    pub next: Option<String>,
    /// Shards whose events are missing, in part or in full.
    pub unavailable_shards: Vec<UnavailableShard>,
}

#[derive(Debug, Serialize)]
pub struct UnavailableShard {
    pub shard: u32,
    pub error: String,
}

/// Returns one page of the events that are not archived. It reads no further than that page needs.
pub async fn list(context: &Context, args: &ListArgs) -> anyhow::Result<Page> {
    let client = context.connect().await?;
    let shard_count = client.shard_count();
    if let Some(shard) = args.shard.filter(|&shard| shard >= shard_count) {
        bail!("there is no shard {shard}; the last one is {}", shard_count - 1);
    }

    let first = args.after.map_or(0, |event| client.shard_of(event.slot()).0);
    let shards = (first..shard_count).filter(|&shard| args.shard.is_none_or(|it| it == shard));

    let mut page = Page::default();
    for shard in shards {
        let after = args.after.filter(|_| shard == first);
        match add_events(&client, args, ShardId(shard), after, &mut page).await {
            Ok(()) if page.next.is_some() => break,
            Ok(()) => {}
            Err(error) if error.is_permanent() => return Err(error).context("list the events"),
            // The list is needed most during an incident, so one shard that is down must not hide the others.
            Err(error) => {
                page.unavailable_shards.push(UnavailableShard { shard, error: error.to_string() });
            }
        }
    }
    Ok(page)
}

/// Adds the matching events of a shard to `page`, and sets its `next` if one of them does not fit.
async fn add_events(
    client: &Client,
    args: &ListArgs,
    shard: ShardId,
    mut after: Option<EventId>,
    page: &mut Page,
) -> Result<(), Error> {
    loop {
        let read = client.events_of(shard, after, PAGE_EVENTS).await?.value;
        after = read.items.last().map(|event| event.id).filter(|_| read.more);

        for event in read.items.into_iter().filter(|event| args.selects(event)) {
            if page.events.len() == usize::from(args.limit) {
                page.next = page.events.last().map(|last| last.id.clone());
                return Ok(());
            }
            page.events.push(Event::new(client, event));
        }
        if after.is_none() {
            return Ok(());
        }
    }
}

pub async fn show(context: &Context, id: EventId) -> anyhow::Result<Event> {
    read(&context.connect().await?, id).await
}

async fn read(client: &Client, id: EventId) -> anyhow::Result<Event> {
    match client.event(id).await {
        Ok(found) => Ok(Event::new(client, found.value)),
        Err(error) if error.code() == Some(ErrorCode::EventNotFound) => {
            bail!("there is no event {id}; find its id with `rowctl event list --name TEXT`")
        }
        Err(error) => Err(error).with_context(|| format!("read the event {id}")),
    }
}

#[derive(Clone, Copy, Debug)]
pub enum SaleChange<'a> {
    Pause { reason: &'a str },
    Resume,
}

/// The result of pausing or resuming a sale.
#[derive(Debug, Serialize)]
pub struct ChangedSale {
    pub id: String,
    pub name: String,
    pub state: State,
    pub state_before: State,
}

/// Pauses or resumes the online sale. It can be repeated; a second pause replaces the reason.
pub async fn change_sale(
    context: &Context,
    id: EventId,
    change: SaleChange<'_>,
) -> anyhow::Result<ChangedSale> {
    let client = context.connect().await?;
    let before = read(&client, id).await?;

    let key = key::request_key();
    let command = || async {
        match change {
            SaleChange::Pause { reason } => client.pause_sales(id, reason, CLUSTER, key).await,
            SaleChange::Resume => client.resume_sales(id, CLUSTER, key).await,
        }
    };
    let (verb, state) = match change {
        SaleChange::Pause { .. } => ("pause", State::Paused),
        SaleChange::Resume => ("resume", State::Published),
    };

    let changed = Box::pin(Retry::new().run(COMMAND_TIME_MAX, command)).await;
    changed
        .map_err(|error| explain(error, before.state))
        .with_context(|| format!("{verb} the sale of {id}"))?;
    Ok(ChangedSale { id: before.id, name: before.name, state, state_before: before.state })
}

/// `state` is the event's state just before the command.
fn explain(error: Error, state: State) -> anyhow::Error {
    if error == Error::Unknown {
        return anyhow!("the outcome is unknown; run the same command again");
    }

    let is_conflict = error.code() == Some(ErrorCode::EventStateConflict);
    match state {
        State::Draft if is_conflict => anyhow!("the event is a draft, which is not on sale"),
        State::Ended if is_conflict => anyhow!("the sale has ended"),
        State::Cancelled if is_conflict => anyhow!("the event is cancelled"),
        State::Draft | State::Published | State::Paused | State::Ended | State::Cancelled => {
            error.into()
        }
    }
}
