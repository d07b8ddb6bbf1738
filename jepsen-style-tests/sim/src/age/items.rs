//! Things that age: the requests that make each, and the look that tells whether it has ended.
//!
//! Must not: take a lifetime from the product's constants, since a wrong one would then pass.

use rowlock_client::transport::requests::Attempt;
use rowlock_client::types::{BookingState, EventPatch, EventState, User};
use rowlock_client::{Client, Error, key};
use rowlock_jepsen_workload::stage;
use rowlock_proto::{BookingId, ErrorCode, EventId, RequestKey, ShardId, UserId};

use super::check::Lifetime;
use crate::coverage::Probe;
use crate::lasting::sell;
use crate::parts::script::{STAFF, ask};
use crate::world::World;

const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 24 * 60 * MINUTE_MS;
const HOLD_MS: u64 = 20 * MINUTE_MS;
const NEVER: u64 = u64::MAX;
/// More than the error of a right clock, and than the time that a hold gets beyond its promise.
const TOLERANCE_MS: u64 = 1_000;
const BUYER: UserId = UserId(79);
const RELEASED_SEAT: &[u32] = &[0];
const REFUSED_SEAT: &[u32] = &[1];
const HELD_SEAT: &[u32] = &[2];
const SPARE_SEAT: &[u32] = &[3];

#[derive(Debug)]
pub(super) enum Subject {
    Hold(BookingId),
    /// The key of a hold that was released.
    HoldKey(RequestKey, BookingId),
    /// The key of a hold that was refused, for a seat that is free by now.
    Refusal(RequestKey),
    OrganiserKey(RequestKey),
    /// A finished request in the journal.
    Request(RequestKey),
    /// A session whose sign-in is repeated all the time.
    Session(UserId),
    /// A session that only the collector can remove, and the log index of its start.
    IdleSession(UserId, u64),
    /// The event ends by being archived.
    Event,
    /// The confirmed bookings of the event.
    Sales(Vec<BookingId>),
}

#[derive(Debug)]
pub(super) struct Item {
    event: EventId,
    subject: Subject,
    pub lifetime: Lifetime,
}

/// Makes one item of each kind.
pub(super) async fn make(
    world: &World,
    client: &Client,
    shard: ShardId,
    session_ms: u64,
) -> Result<Vec<Item>, Error> {
    let (from_ms, map) = (world.true_ms(), stage::plain_map(4));
    let [event, past] = [(); 2].map(|()| stage::id_in(client, shard, || key::request_key().0));
    for id in [event, past] {
        stage::publish_with_ttl(client, &map, HOLD_MS, id.0).await?;
    }
    let [first, release, second, block, refused, unblock, request] =
        [(); 7].map(|()| key::request_key());
    let released = ask(|| client.hold(event, RELEASED_SEAT, BUYER, first)).await?.value.id;
    ask(|| client.release(released, BUYER, release)).await?;
    let held = ask(|| client.hold(event, HELD_SEAT, BUYER, second)).await?.value.id;
    ask(|| client.block_seats(event, REFUSED_SEAT, "camera", STAFF, block)).await?;
    refusal(ask(|| client.hold(event, REFUSED_SEAT, BUYER, refused)).await)?;
    ask(|| client.unblock_seats(event, REFUSED_SEAT, STAFF, unblock)).await?;
    let (user, idle) = (register(client, shard).await?, register(client, shard).await?);
    sign_in(client, user, session_ms).await?;
    // Each has its lifetime, and the delay that is allowed: an event's garbage is collected once a day.
    let mut made = vec![
        (Subject::Hold(held), HOLD_MS, 0),
        (Subject::HoldKey(first, released), DAY_MS, HOLD_MS + DAY_MS),
        (Subject::Refusal(refused), 10 * MINUTE_MS, 0),
        (Subject::OrganiserKey(block), DAY_MS, 0),
        (Subject::Session(user), session_ms, 0),
    ];
    let idle_session = sign_in(client, idle, session_ms).await?;
    made.push((Subject::IdleSession(idle, idle_session), session_ms, 0));

    let attempt = ask(|| Attempt::begin(client, event.slot(), request)).await?;
    ask(|| attempt.finish(client, vec![1])).await?;
    made.push((Subject::Request(request), DAY_MS, 0));

    let to_ms = world.true_ms();
    sell(client, past, 0).await?;
    let mut items = bring_forward(world, client, past, true).await?;
    items.extend(made.into_iter().map(|(subject, lasts_ms, delay_ms)| {
        let kept_until_ms = from_ms + lasts_ms - TOLERANCE_MS;
        let ended_by_ms = to_ms + lasts_ms + delay_ms + TOLERANCE_MS;
        Item { event, subject, lifetime: Lifetime { kept_until_ms, ended_by_ms } }
    }));
    Ok(items)
}

/// Moves an event to today, so that it is archived in thirty days. That is certain only if it `is_settled`.
pub(super) async fn bring_forward(
    world: &World,
    client: &Client,
    event: EventId,
    is_settled: bool,
) -> Result<Vec<Item>, Error> {
    let (date_ms, key) = (world.true_ms() + 30 * MINUTE_MS, key::request_key());
    let patch = EventPatch { date_ms: Some(date_ms), ..EventPatch::default() };
    // A cancelled event keeps its date.
    refusal(ask(|| client.update_event(event, patch.clone(), STAFF, key)).await)?;
    let due_ms = ask(|| client.event(event)).await?.value.spec.date_ms + 30 * DAY_MS;
    let ended_by_ms = if is_settled { date_ms + 31 * DAY_MS } else { NEVER };
    let mut bookings = ask(|| client.all_bookings(event)).await?;
    bookings.retain(|it| it.state == BookingState::Confirmed);
    let sales = Subject::Sales(bookings.iter().map(|it| it.id).collect());
    let item = |subject, kept_until_ms, ended_by_ms| Item {
        event,
        subject,
        lifetime: Lifetime { kept_until_ms, ended_by_ms },
    };
    let mut items = vec![item(Subject::Event, due_ms - TOLERANCE_MS, ended_by_ms)];
    items.extend((!bookings.is_empty()).then(|| item(sales, NEVER, NEVER)));
    Ok(items)
}

async fn register(client: &Client, shard: ShardId) -> Result<UserId, Error> {
    let (email, key) = std::iter::repeat_with(key::request_key)
        .map(|key| (format!("{:032x}@example.com", key.0), key))
        .find(|(email, _)| client.shard_of(key::email_slot(email)) == shard)
        .expect("the keys never run out");
    let user = UserId::new(key::email_slot(&email), key.0);
    let [first_name, last_name, phone] = Default::default();
    let doc = User {
        email,
        password_hash: "hash".to_owned(),
        first_name,
        last_name,
        phone,
        created_ms: 0,
    };
    ask(|| client.register_user(user, doc.clone(), user, key)).await?;
    Ok(user)
}

/// Returns the log index of the answer.
async fn sign_in(client: &Client, user: UserId, ttl_ms: u64) -> Result<u64, Error> {
    Ok(ask(|| client.start_session(user, 1, [1; 32], ttl_ms, 0)).await?.at.index)
}

/// Returns the code of a refusal, or `None` for a success.
fn refusal<T>(answer: Result<T, Error>) -> Result<Option<ErrorCode>, Error> {
    match answer {
        Ok(_) => Ok(None),
        Err(Error::Refused(refusal)) => Ok(Some(refusal.code)),
        Err(error) => Err(error),
    }
}

/// Repeats a sign-in, which must not revive its session, and returns true if the user has none.
async fn is_signed_out(client: &Client, user: UserId, session_ms: u64) -> Result<bool, Error> {
    refusal(sign_in(client, user, session_ms).await)?;
    Ok(client.account(user).await?.value.sessions.is_empty())
}

/// Returns true if a disk that had the user's session has it no more. No query shows that.
fn is_collected(world: &World, shard: ShardId, user: UserId, index: u64) -> bool {
    let states = world.nodes().into_iter().filter_map(|id| world.running(id)?.1.state(shard));
    states.filter(|state| state.persisted_index() >= Some(index)).any(|state| {
        state.account_page(user, NEVER).is_ok_and(|it| !it.with_garbage.contains(&user))
    })
}

impl Item {
    /// Returns its name, and the probe that counts its end.
    pub(super) fn label(&self) -> (String, Option<Probe>) {
        let (name, probe) = match self.subject {
            Subject::Hold(_) => ("a hold", None),
            Subject::HoldKey(..) => ("a hold's key", Some(Probe::KeyLapsed)),
            Subject::Refusal(_) => ("a refusal", None),
            Subject::OrganiserKey(_) => ("an organiser's key", Some(Probe::KeyLapsed)),
            Subject::Request(_) => ("a request's key", Some(Probe::KeyLapsed)),
            Subject::Session(_) => ("a session", None),
            Subject::IdleSession(..) => ("an idle session's row", Some(Probe::SessionCollected)),
            Subject::Event => ("the time before archiving", Some(Probe::EventArchived)),
            Subject::Sales(_) => ("a sale", None),
        };
        (format!("{}: {name}", self.event), probe)
    }

    /// Looks once. `had_ended` is the result of the last look.
    pub(super) async fn has_ended(
        &self,
        world: &World,
        client: &Client,
        session_ms: u64,
        had_ended: bool,
    ) -> Result<bool, Error> {
        let event = self.event;
        Ok(match self.subject {
            Subject::Hold(id) => {
                let found = client.bookings_by_id(&[id]).await?.value;
                found.iter().all(|it| it.state != BookingState::Held)
            }
            Subject::HoldKey(key, id) => {
                client.hold(event, RELEASED_SEAT, BUYER, key).await?.value.id != id
            }
            Subject::Refusal(key) => {
                refusal(client.hold(event, REFUSED_SEAT, BUYER, key).await)?.is_none()
            }
            Subject::OrganiserKey(key) => {
                let reused = client.block_seats(event, SPARE_SEAT, "camera", STAFF, key).await;
                refusal(reused)? != Some(ErrorCode::IdempotencyKeyReused)
            }
            Subject::Request(key) => {
                Attempt::begin(client, event.slot(), key).await?.outcome().is_none()
            }
            Subject::Session(user) => is_signed_out(client, user, session_ms).await?,
            Subject::IdleSession(user, _) if had_ended => {
                is_signed_out(client, user, session_ms).await?
            }
            Subject::IdleSession(user, index) => {
                is_collected(world, client.shard_of(event.slot()), user, index)
            }
            Subject::Event => client.event(event).await?.value.life.archived_ms != 0,
            Subject::Sales(ref sold) => {
                let mut found = client.all_bookings(event).await?;
                found.retain(|it| sold.contains(&it.id));
                // A cancellation that a workload has scheduled may become due.
                found.len() < sold.len()
                    || found.iter().any(|it| it.state != BookingState::Confirmed)
                        && client.event(event).await?.value.state != EventState::Cancelled
            }
        })
    }
}
