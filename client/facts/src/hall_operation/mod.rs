//! The operation that gives a hall and its coming dates another seating plan (decision 0095). API servers and `rowctl`
//! both begin it, and either can finish it.
//!
//! ```text
//!   reserving ── every date can take the plan ──> changing each date, and then the hall
//!       └─────── one can't ─────────────────────> releasing
//! ```
//!
//! The code handles these failures:
//! - A seat that the plan removes, or moves to another category, is about to be sold: it is blocked before the decision.
//! - The runner dies within a date's change: the date's old and new map were stored before, so no label is swapped twice.
//! - A date refuses after the decision, because its standing places were sold, or it is cancelled or about to be: it keeps
//!   its plan, and the outcome names it.
//! - An event is created in the hall meanwhile: the events are listed again before and after the hall changes. An event
//!   that is too late for both finds the new plan when its creator calls [`catch_up`].
//! - The hall is edited meanwhile: that is an operation with the same subject, so the two take turns.
//! - A restore has lost the hall or the edited plan: the reserved seats are released.

mod plans;

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use rowlock_client::key::{part_key, request_key};
use rowlock_client::plan::PlanErrors;
use rowlock_client::plan::change::Renames;
use rowlock_client::plan_changes::SEATS_MAX;
use rowlock_client::types::{Event, EventId, EventState, Venue, VenueEntry, VenueId};
use rowlock_client::{Client, Error, Refusal};
use rowlock_proto::seat_map::SeatMap;
use rowlock_proto::shard::hash64;
use rowlock_proto::{BookingId, ErrorCode, OrganisationId, RequestKey, SeatMapHash, UserId};
use serde::{Deserialize, Serialize};
use serde_json::json;

pub use self::plans::{Checked, Plans};
use crate::attributes::values::{Followed, HallChange};
use crate::hall_changes::{self, History};

pub const KIND: &str = "change-hall-plan";
/// The kind of the operation whose goal is an [`Announcement`].
pub const ANNOUNCEMENT_KIND: &str = "announce-hall-change";
/// The reason of the blocks with which the operation reserves seats. A hall has only one such operation at a time.
pub const RESERVED_REASON: &str = "reserved for a change of the hall's plan";

/// These limits keep the stored state small.
const LEFT_OUT_MAX: usize = 250;
const CONFLICT_SEATS_MAX: usize = 20;
const CONFLICT_DETAIL_BYTES_MAX: usize = 500;

#[derive(Debug, Deserialize, Serialize)]
pub struct Goal {
    hall: u128,
    organisation: Option<u128>,
    /// The hashes of the hall's plan and of the edited one. The hall's slot has both.
    before: [u8; 32],
    edited: [u8; 32],
    renames: Renames,
    /// The dates that were found to need the edited plan, or to have it.
    dates: Vec<u128>,
    /// The organisations whose further events may be changed, or `None` for all.
    owners: Option<BTreeSet<Option<u128>>>,
    #[serde(skip)]
    plans: OnceLock<Arc<Plans>>,
}

/// Asks the API servers to tell the holders of the seats that a change has renamed on these dates.
#[derive(Debug, Deserialize, Serialize)]
pub struct Announcement {
    pub hall: u128,
    pub organisation: Option<u128>,
    pub dates: Vec<u128>,
}

/// The events that an operation may change besides those that it names.
#[derive(Clone, Copy, Debug)]
pub enum Reach {
    AllOrganisations,
    /// Only events of the organisations that have the hall or one of the named dates.
    SameOrganisations,
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub struct State {
    phase: Phase,
    /// The position of the next date, first among those of the goal, and then among `further`.
    next: usize,
    /// Dates that were found after the decision.
    further: Vec<u128>,
    /// The hall's new plan in which each place keeps its index. `None` if only its dates change.
    after: Option<[u8; 32]>,
    /// The change of the next date, once it is computed.
    prepared: Option<DateChange>,
    /// True once a date's change was prepared by a program that [`Context::announces`].
    owes_emails: bool,
    outcome: Outcome,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
enum Phase {
    #[default]
    Reserving,
    Releasing,
    Changing,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
struct DateChange {
    from: [u8; 32],
    to: [u8; 32],
    /// True if the date is to be recorded as having followed the hall's change.
    needs_record: bool,
    key: u128,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Outcome {
    /// If there is one, nothing has changed.
    pub refusal: Option<Conflict>,
    /// The dates that have kept their plan, because they refused after the decision.
    pub left_out: Vec<Conflict>,
}

impl Outcome {
    /// Returns the error code of the refusal, or of the first date that was left out.
    pub fn first_reason(&self) -> Option<String> {
        self.refusal.as_ref().or(self.left_out.first()).map(|conflict| conflict.code.clone())
    }
}

/// The refusal of a date, or of the hall.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Conflict {
    pub event_id: Option<String>,
    code: String,
    seats: Vec<u32>,
    limit: u64,
    detail: String,
}

impl Conflict {
    /// Passes an outage on, so that the step is tried again.
    fn of(date: Option<EventId>, error: Error) -> Result<Self, Error> {
        match error {
            Error::Refused(Refusal { code, mut seats, limit, mut detail, .. })
                if code.http_status() < 500 =>
            {
                seats.truncate(CONFLICT_SEATS_MAX);
                detail.truncate(detail.floor_char_boundary(CONFLICT_DETAIL_BYTES_MAX));
                let event_id = date.map(|id| id.to_string());
                Ok(Self { event_id, code: code.as_str().to_owned(), seats, limit, detail })
            }
            outage => Err(outage),
        }
    }

    pub fn error(&self) -> Error {
        let known = ErrorCode::ALL.iter().copied().find(|code| code.as_str() == self.code);
        Error::Refused(Refusal {
            code: known.unwrap_or(ErrorCode::EventStateConflict),
            seats: self.seats.clone(),
            limit: self.limit,
            detail: self.detail.clone(),
            at: None,
        })
    }
}

/// The program that takes a step.
#[derive(Clone, Copy, Debug)]
pub struct Context<'a> {
    pub client: &'a Client,
    pub user: UserId,
    /// The key of the command that gives the hall its plan.
    pub key: RequestKey,
    /// True if the program has the holders of renamed seats told at the end, with one email for all dates. Otherwise the
    /// consumers of the feed tell them of each date.
    pub announces: bool,
    pub now_ms: u64,
}

#[derive(Debug)]
pub enum Step {
    /// The state must be stored before the next step. The numbers count dates.
    Continue {
        done: u32,
        total: u32,
    },
    Finished(Outcome),
}

/// Returns the number of people that a plan has room for.
pub fn capacity_of(map: &SeatMap) -> u32 {
    let seats = u32::try_from(map.seat_count()).unwrap_or(u32::MAX);
    map.areas.iter().fold(seats, |sum, area| sum.saturating_add(area.capacity))
}

/// Returns a hash by which a later request recognises an operation that makes the same change.
pub fn fingerprint(edited: SeatMapHash, renames: &Renames) -> u64 {
    hash64(json!([edited.to_string(), renames]).to_string().as_bytes())
}

/// Returns the events that a change of their hall may reach, in order of time. It reads all events of the cluster.
pub async fn coming_dates(
    client: &Client,
    hall: VenueId,
    now_ms: u64,
) -> Result<Vec<Event>, Error> {
    let mut dates = client.events().await?;
    dates.retain(|date| {
        let is_over = date.state == EventState::Cancelled || date.life.archived_ms != 0;
        date.spec.venue == hall && date.spec.date_ms >= now_ms && !is_over
    });
    dates.sort_by_key(|date| (date.spec.date_ms, date.id));
    Ok(dates)
}

pub(crate) fn refusal(code: ErrorCode, detail: &str) -> Error {
    Error::Refused(Refusal {
        code,
        seats: Vec::new(),
        limit: 0,
        detail: detail.to_owned(),
        at: None,
    })
}

fn unmatched(errors: &PlanErrors) -> Error {
    refusal(ErrorCode::SeatMapInvalid, &errors.to_string())
}

fn changed_separately() -> Error {
    refusal(ErrorCode::SeatMapChanged, "the event's plan was changed separately")
}

fn closed() -> Error {
    let detail = "the event is cancelled or over, so its plan can't change";
    refusal(ErrorCode::EventStateConflict, detail)
}

impl Goal {
    /// The hall's slot must have the map `edited`.
    pub fn new(
        hall: &VenueEntry,
        edited: SeatMapHash,
        renames: Renames,
        dates: &[&Event],
        reach: Reach,
    ) -> Self {
        let organisation = hall.venue.organisation.map(|id| id.0);
        let owners = dates.iter().map(|date| date.spec.organisation.map(|id| id.0));
        let owners = match reach {
            Reach::AllOrganisations => None,
            Reach::SameOrganisations => Some(owners.chain([organisation]).collect()),
        };

        Self {
            hall: hall.id.0,
            organisation,
            before: hall.venue.map.0,
            edited: edited.0,
            renames,
            dates: dates.iter().map(|date| date.id.0).collect(),
            owners,
            plans: OnceLock::new(),
        }
    }

    pub const fn hall(&self) -> VenueId {
        VenueId(self.hall)
    }

    pub fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    pub fn fingerprint(&self) -> u64 {
        fingerprint(SeatMapHash(self.edited), &self.renames)
    }

    /// Returns the date that the next step concerns.
    pub fn next_date(&self, state: &State) -> Option<EventId> {
        self.dates(state).nth(state.next)
    }

    pub fn dates<'a>(&'a self, state: &'a State) -> impl Iterator<Item = EventId> + 'a {
        self.dates.iter().chain(&state.further).copied().map(EventId)
    }

    /// Returns the emails that a finished change owes, if any.
    pub fn announcement(&self, state: &State) -> Option<Announcement> {
        let dates = self.dates(state).map(|date| date.0).collect();
        let (hall, organisation) = (self.hall, self.organisation);
        state.owes_emails.then_some(Announcement { hall, organisation, dates })
    }

    /// Takes the next step. After an error, discard `state`, and try again with the stored one.
    pub async fn advance(&self, state: &mut State, context: Context<'_>) -> Result<Step, Error> {
        match Box::pin(self.take_step(state, context)).await {
            Ok(true) => return Ok(Step::Finished(state.outcome.clone())),
            Ok(false) => {}
            Err(error) if state.phase == Phase::Releasing => return Err(error),
            Err(error) => state.give_up(Some(Conflict::of(None, error)?)),
        }

        let count = |dates: usize| u32::try_from(dates).unwrap_or(u32::MAX);
        let done = if state.phase == Phase::Changing { count(state.next) } else { 0 };
        Ok(Step::Continue { done, total: count(self.dates.len() + state.further.len()) })
    }

    /// Returns true at the end. It deals with the refusals of dates, so any that it returns is the hall's.
    async fn take_step(&self, state: &mut State, context: Context<'_>) -> Result<bool, Error> {
        if state.phase == Phase::Reserving && state.next == 0 && !self.is_current(context).await? {
            state.give_up(None);
            return Ok(false);
        }

        match (state.phase, self.next_date(state)) {
            (Phase::Reserving, Some(date)) => {
                let plans = self.plans(context.client).await?;
                match Box::pin(reserve(&plans, date, context)).await {
                    Ok(()) => state.next += 1,
                    Err(error) => state.give_up(Some(Conflict::of(Some(date), error)?)),
                }
            }
            (Phase::Reserving, None) => {
                state.after = Box::pin(self.put_after(context)).await?;
                (state.phase, state.next) = (Phase::Changing, 0);
            }
            (Phase::Releasing, Some(date)) => {
                release(date, context).await?;
                state.next += 1;
            }
            (Phase::Releasing, None) => return Ok(true),
            (Phase::Changing, Some(date)) => Box::pin(self.visit(date, state, context)).await?,
            (Phase::Changing, None) => return Box::pin(self.change_hall(state, context)).await,
        }
        Ok(false)
    }

    /// The operation may have waited for another one. Returns false if that has made the same change.
    async fn is_current(&self, context: Context<'_>) -> Result<bool, Error> {
        let map = context.client.venue(self.hall()).await?.value.venue.map.0;
        if map != self.before && map != self.edited {
            let detail = "the hall's plan has changed meanwhile; read it, and edit it again";
            return Err(refusal(ErrorCode::SeatMapChanged, detail));
        }
        Ok(map == self.before)
    }

    async fn plans(&self, client: &Client) -> Result<Arc<Plans>, Error> {
        if let Some(known) = self.plans.get() {
            return Ok(Arc::clone(known));
        }

        let hall = read_map(client, self.hall(), SeatMapHash(self.before)).await?;
        let edited = read_map(client, self.hall(), SeatMapHash(self.edited)).await?;
        Ok(Arc::clone(self.plans.get_or_init(|| Plans::new(hall, edited, self.renames.clone()))))
    }

    /// Stores the map of [`State::after`].
    async fn put_after(&self, context: Context<'_>) -> Result<Option<[u8; 32]>, Error> {
        let plans = self.plans(context.client).await?;
        if plans.hall == plans.edited {
            return Ok(None);
        }

        let change = plans.of_hall().await?.map_err(|errors| unmatched(&errors))?;
        let bytes = encode(&change.map)?;
        Ok(Some(context.client.put_seat_map(self.hall().slot(), &bytes, context.user).await?.0))
    }

    /// Prepares the change of a date, or makes the one that is prepared.
    async fn visit(
        &self,
        id: EventId,
        state: &mut State,
        context: Context<'_>,
    ) -> Result<(), Error> {
        let date = Date {
            id,
            context,
            plans: self.plans(context.client).await?,
            history: History::read(context.client, self.hall()).await?,
            after: state.after.map(SeatMapHash),
            is_named: state.next < self.dates.len(),
        };
        let visited = match state.prepared.take() {
            None => Box::pin(date.prepare()).await,
            Some(change) => Box::pin(date.change(change)).await.map(|()| None),
        };

        match visited {
            Ok(prepared) => {
                state.prepared = prepared;
                state.owes_emails |= prepared.is_some() && context.announces;
            }
            Err(error) => {
                state.outcome.left_out.push(Conflict::of(Some(id), error)?);
                state.outcome.left_out.truncate(LEFT_OUT_MAX);
            }
        }

        if state.prepared.is_none() {
            release(id, context).await?;
            state.next += 1;
        }
        Ok(())
    }

    /// Gives the hall its plan, unless it finds further dates. Returns true in the step after that.
    async fn change_hall(&self, state: &mut State, context: Context<'_>) -> Result<bool, Error> {
        let Context { client, user, key, now_ms, .. } = context;
        let (hall, map) = (self.hall(), SeatMapHash(self.edited));
        let Some(after) = state.after.map(SeatMapHash) else { return Ok(true) };

        // The last list must be younger than the hall's change, so the hall is read first.
        let has_changed = client.venue(hall).await?.value.venue.map == map;
        let further = Box::pin(self.further_dates(state, context)).await?;
        if has_changed {
            for date in further {
                Box::pin(catch_up(client, (date.id, hall, date.spec.map), user)).await?;
            }
            return Ok(true);
        }
        if !further.is_empty() {
            state.further.extend(further.iter().map(|date| date.id.0));
            return Ok(false);
        }

        // The record lets the lists of subscribers follow the change also for the dates that it has left out.
        let before = SeatMapHash(self.before);
        let change = HallChange { at_ms: now_ms, request: key, before, after };
        hall_changes::record(client, hall, change, user.into(), request_key()).await?;

        // The hall gets the plan as it was edited, without the removed seats that the maps of its dates keep.
        let capacity = capacity_of(&self.plans(client).await?.edited);
        let venue = Venue { map, capacity, ..client.venue(hall).await?.value.venue };
        client.put_venue(hall, venue, user, key).await?;
        Ok(false)
    }

    /// Returns the coming dates that the operation may change, and does not know yet.
    async fn further_dates(
        &self,
        state: &State,
        context: Context<'_>,
    ) -> Result<Vec<Event>, Error> {
        let known = BTreeSet::from_iter(self.dates(state));
        let mut further = coming_dates(context.client, self.hall(), context.now_ms).await?;
        further.retain(|date| {
            let owner = date.spec.organisation.map(|id| id.0);
            !known.contains(&date.id) && self.owners.as_ref().is_none_or(|all| all.contains(&owner))
        });
        Ok(further)
    }
}

impl State {
    fn give_up(&mut self, refusal: Option<Conflict>) {
        (self.phase, self.next, self.prepared) = (Phase::Releasing, 0, None);
        self.outcome.refusal = refusal;
    }
}

pub(crate) fn encode(map: &SeatMap) -> Result<Vec<u8>, Error> {
    map.encode().map_err(|error| refusal(ErrorCode::SeatMapInvalid, &error.to_string()))
}

/// Gives a new event, which was created with `map`, the plan that its hall has got in the same moments. Safe to repeat.
pub async fn catch_up(
    client: &Client,
    (id, hall, map): (EventId, VenueId, SeatMapHash),
    user: UserId,
) -> Result<(), Error> {
    let history = History::read(client, hall).await?;
    let missed = history.changes.last().filter(|change| change.before == map);
    let Some((change, plan)) = missed.zip(history.plan) else { return Ok(()) };

    let following = async {
        let date = client.event(id).await?.value;
        if date.spec.map != map {
            return Ok(());
        }

        // That map has the new labels at the event's indexes, so only the removed seats are left to find.
        let after = read_map(client, hall, change.after).await?;
        let plans = Plans::new(after, read_map(client, hall, plan).await?, Renames::default());
        let rest = plans.of_hall().await?.map_err(|errors| unmatched(&errors))?;
        let preview = Box::pin(client.preview_plan(&date, rest)).await?;
        Box::pin(client.change_plan(&preview, user, request_key())).await?;

        let next = history.with_next(client.event(id).await?.value.spec.map, change.after);
        let followed = Followed { count: next.count - 1, ..next };
        hall_changes::record_followed(client, id, followed, user.into(), request_key()).await
    };

    // The event refuses only if another program has changed or sold it since its creation.
    Box::pin(following).await.or_else(|error| Conflict::of(Some(id), error).map(drop))
}

async fn read_map(client: &Client, hall: VenueId, map: SeatMapHash) -> Result<SeatMap, Error> {
    let bytes = client.seat_map(hall.slot(), map).await?;
    SeatMap::decode(&bytes).map_err(|error| refusal(ErrorCode::SeatMapInvalid, &error.to_string()))
}

/// Checks that a date can take the plan, and blocks the seats whose sale would prevent that.
async fn reserve(plans: &Arc<Plans>, id: EventId, context: Context<'_>) -> Result<(), Error> {
    let Context { client, user, .. } = context;
    let date = client.event(id).await?.value;
    let preview = match plans.check(client, &date).await? {
        Checked::Done | Checked::Closed => return Ok(()),
        Checked::OwnPlan => return Err(changed_separately()),
        Checked::Unmatched(errors) => return Err(unmatched(&errors)),
        Checked::Previewed(_, preview) => preview,
    };
    preview.check()?;

    // Seats that are blocked already keep their reason, so that releasing leaves them blocked.
    let blocked = client.blocked(id).await?.value.seats;
    let blocked = BTreeSet::from_iter(blocked.into_iter().flat_map(|group| group.seats));
    let needed = BTreeSet::from_iter(
        preview.change.removed.iter().chain(&preview.change.recategorised).copied(),
    );

    let seats = Vec::from_iter(needed.difference(&blocked).copied());
    for seats in seats.chunks(SEATS_MAX) {
        client.block_seats(id, seats, RESERVED_REASON, user, request_key()).await?;
    }
    Ok(())
}

/// Puts a date's reserved seats back on sale. Seats that its change has removed have another reason by now.
async fn release(id: EventId, Context { client, user, .. }: Context<'_>) -> Result<(), Error> {
    let blocked = match client.blocked(id).await {
        Err(error) if error.code() == Some(ErrorCode::EventNotFound) => return Ok(()),
        found => found?.value.seats,
    };

    for group in blocked.iter().filter(|group| group.reason == RESERVED_REASON) {
        for seats in group.seats.chunks(SEATS_MAX) {
            // Somebody may have unblocked and sold one since the reading, so a refusal only calls for another try.
            let unblocked = client.unblock_seats(id, seats, user, request_key()).await;
            unblocked.map_err(|error| Error::Unavailable { reason: error.to_string() })?;
        }
    }
    Ok(())
}

/// A date after the decision.
struct Date<'a> {
    id: EventId,
    context: Context<'a>,
    plans: Arc<Plans>,
    history: History,
    after: Option<SeatMapHash>,
    /// True if the goal names the date, so that the caller expects it to have the edited plan.
    is_named: bool,
}

impl Date<'_> {
    async fn prepare(&self) -> Result<Option<DateChange>, Error> {
        let Context { client, user, .. } = self.context;
        let date = client.event(self.id).await?.value;
        let preview = match self.plans.check(client, &date).await? {
            Checked::Done => {
                let change = self.after.map(|after| (&self.plans.hall, after));
                if Box::pin(self.history.has_change(client, &date, change)).await? {
                    self.record(date.spec.map).await?;
                }
                return Ok(None);
            }
            Checked::OwnPlan if self.is_named => return Err(changed_separately()),
            Checked::Closed if self.is_named => return Err(closed()),
            Checked::OwnPlan | Checked::Closed => return Ok(None),
            Checked::Unmatched(errors) => return Err(unmatched(&errors)),
            Checked::Previewed(_, preview) => preview,
        };
        preview.check()?;

        let to = client.put_seat_map(self.id.slot(), &encode(&preview.change.map)?, user).await?;
        let needs_record = self.after.is_some()
            && Box::pin(self.history.prepare_date(client, &date, user.into(), request_key()))
                .await?;

        // The consumers of the feed skip a command that has the key of a part.
        let key = match self.context.announces {
            true => part_key(request_key(), BookingId(self.id.0)),
            false => request_key(),
        };
        Ok(Some(DateChange { from: date.spec.map.0, to: to.0, needs_record, key: key.0 }))
    }

    async fn change(&self, change: DateChange) -> Result<(), Error> {
        let DateChange { from, to, needs_record, key } = change;
        let Context { client, user, .. } = self.context;
        let date = client.event(self.id).await?.value;

        if date.spec.map.0 == to {
            // The date has its new labels, so only seats can be left to remove, or to put back on sale.
            let change = self.plans.without_renames(client.seat_map_of(&date).await?).await?;
            let change = change.map_err(|errors| unmatched(&errors))?;
            let rest = Box::pin(client.preview_plan(&date, change)).await?;
            if from == to {
                Box::pin(client.change_plan(&rest, user, request_key())).await?;
            } else {
                client.restore_seats(&rest, user).await?;
            }
        } else {
            match self.plans.check(client, &date).await? {
                Checked::Previewed(_, preview) if date.spec.map.0 == from => {
                    Box::pin(client.change_plan(&preview, user, RequestKey(key))).await?;
                }
                Checked::Closed => return Err(closed()),
                Checked::Previewed(..)
                | Checked::Done
                | Checked::OwnPlan
                | Checked::Unmatched(_) => {
                    return Err(changed_separately());
                }
            }
        }

        if needs_record {
            self.record(SeatMapHash(to)).await?;
        }
        Ok(())
    }

    /// Records that the date has followed the hall's change, and has got `map` by it.
    async fn record(&self, map: SeatMapHash) -> Result<(), Error> {
        let Context { client, user, .. } = self.context;
        let Some(after) = self.after else { return Ok(()) };

        let followed = self.history.with_next(map, after);
        hall_changes::record_followed(client, self.id, followed, user.into(), request_key()).await
    }
}
