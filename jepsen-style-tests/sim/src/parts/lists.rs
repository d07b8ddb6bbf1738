//! Users' lists over all events, while the processes that keep them die and others go on.
//!
//! A list follows the bookings with a delay: it never goes back, and in the end it must match them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;
use rowlock_client::consume::Consumer;
use rowlock_client::types::{Booking, BookingId, BookingState, ShardId};
use rowlock_client::user_lists::{CONSUMER, Listing, UserLists};
use rowlock_client::{Client, Error};
use rowlock_core::State;
use rowlock_core::rows::Wanted;
use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_workload::crowd::hall;
use rowlock_jepsen_workload::driver::RunningWorkload;
use rowlock_proto::{EventId, UserId};
use rowlock_raft_store::runtime::Machine;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::people::{People, PeopleExt as _, Scene, Visitor, VisitorExt as _};
use crate::world::{World, finding};

const USERS: usize = 5;
const EVENTS: u64 = 2;
const BUYERS: usize = 4;
const UPDATERS: u64 = 2;
/// Short enough for another updater to take over within the run.
const LEASE: Duration = Duration::from_secs(2);
/// A paused updater wakes up after another has taken the lease, and then has this long to do harm.
const SLEEPS_MS: std::ops::Range<u64> = 1_000..6_000;
const AWAKE: Duration = Duration::from_millis(500);
const UPDATER_LIFETIME_MS: std::ops::Range<u64> = 1_000..6_000;
const UPDATER_GONE_MS: std::ops::Range<u64> = 200..2_000;
/// Time limit for the lists: by then the last lease holder is dead for good, and another has looked at everything.
const CAUGHT_UP_MAX: Duration = Duration::from_secs(180);
const LOOK_AGAIN: Duration = Duration::from_secs(2);
/// Pause between two reads of all lists.
const READ_AGAIN: Duration = Duration::from_millis(500);
const PAGE: u32 = 200;
const SALT: u64 = 0x6c69_7374_0000;

/// Starts the buyers, and the processes that keep their lists.
pub(super) async fn open(mut people: People) -> Result<RunningWorkload, Error> {
    // The users' ids decide which shards have their lists.
    let mut random = people.shared.env.random(SALT);
    let users: [UserId; USERS] = std::array::from_fn(|_| UserId(random.random()));
    let mut events = Vec::new();
    for number in 0..EVENTS {
        let event = people.publish(&hall(3, 20, 0), SALT + number).await?;
        events.push(event);
        people.invite(event, BUYERS, 50..800, move |visitor, _| Box::pin(visit(visitor, users)));
    }
    let mut updaters = JoinSet::new();
    for number in 0..UPDATERS {
        updaters.spawn(keep(Arc::clone(&people.shared), number));
    }
    updaters.spawn(read(Arc::clone(&people.shared), users));
    Ok(people.ending_with(move |scene, client, _| async move {
        Lists { events, users }.verify(&scene.state, &client).await;
        // The updaters, and the task that reads all lists, go on until the lists were checked.
        drop(updaters);
        Ok(())
    }))
}

/// Users, and the events that they buy for.
struct Lists {
    events: Vec<EventId>,
    users: [UserId; USERS],
}

impl Lists {
    /// Waits until all lists match the bookings.
    async fn verify(self, world: &World, client: &Client) {
        let deadline = Instant::now() + CAUGHT_UP_MAX;
        loop {
            let wrong = match self.differences(client).await {
                Ok(wrong) if wrong.is_empty() => return,
                Ok(wrong) => wrong,
                Err(error) => vec![finding(format!("lists can't be read: {error}"))],
            };
            if Instant::now() >= deadline {
                return wrong.into_iter().for_each(|found| world.report(found));
            }
            tokio::time::sleep(LOOK_AGAIN).await;
        }
    }

    async fn differences(&self, client: &Client) -> Result<Vec<Violation>, Error> {
        let mut bookings = Vec::new();
        for &event in &self.events {
            bookings.extend(client.all_bookings(event).await?);
        }
        let mut wrong = Vec::new();
        for &user in &self.users {
            let listed = client.user_list(user, None, 0, PAGE).await?.value;
            let mut listed: BTreeMap<BookingId, Listing> =
                listed.items.into_iter().map(|listing| (listing.booking, listing)).collect();
            for booking in &bookings {
                let listing = listed.remove(&booking.id);
                if !agree(user, booking, listing.as_ref()) {
                    let what = format!("the list of {user} does not match booking {}", booking.id);
                    wrong.push(finding(what).with("listing", &listing).with("booking", booking));
                }
            }
            wrong.extend(listed.into_iter().map(|(id, listing)| {
                finding(format!("{user} lists the unknown booking {id}")).with("listing", &listing)
            }));
        }
        Ok(wrong)
    }
}

/// Returns true if a user's list shows a booking as it is. All that was paid for is listed, and of the rest only the
/// newest.
fn agree(user: UserId, booking: &Booking, listing: Option<&Listing>) -> bool {
    let sold = booking.state == BookingState::Confirmed;
    let holder = |place: u32| {
        let ticket = booking.extras.tickets.iter().find(|ticket| ticket.place == place);
        ticket.and_then(|ticket| ticket.holder).unwrap_or(booking.user)
    };
    let tickets = (0..).take(if sold { booking.seats.len() } else { 0 });
    let tickets: BTreeSet<u32> = tickets.filter(|&place| holder(place) == user).collect();
    let buyer = booking.user == user;
    let paid = match booking.state {
        BookingState::Confirmed | BookingState::RefundDue | BookingState::Refunded => true,
        BookingState::Held
        | BookingState::Paying
        | BookingState::Capturing
        | BookingState::Released
        | BookingState::Expired => false,
    };
    match listing {
        None => tickets.is_empty() && (!buyer || !paid),
        Some(listing) => {
            listing.state == booking.state
                && listing.buyer == buyer
                && listing.total == if buyer { booking.total } else { 0 }
                && listing.tickets.iter().copied().collect::<BTreeSet<u32>>() == tickets
        }
    }
}

/// Holds, and sometimes buys and gives a ticket away.
async fn visit(visitor: &mut Visitor, users: [UserId; USERS]) {
    let user = users[visitor.random.random_range(0..users.len())];
    let quantity = visitor.random.random_range(1..=2);
    let Ok(held) = visitor.hold(user, quantity).await else { return };
    if visitor.random.random_bool(0.7) || !visitor.pay(&held).await {
        return visitor.keep(&held).await;
    }
    let to = users[visitor.random.random_range(0..users.len())];
    if visitor.random.random_bool(0.5) && to != user {
        let key = visitor.key();
        let transfer = visitor.client.transfer_ticket(held.id, 0, 0, to, user, key);
        drop(visitor.ask("transfer", held.id, transfer).await);
    }
}

/// Reads the rows of all lists from their replicas, again and again. A late update must not undo a newer one.
async fn read(scene: Arc<Scene>, users: [UserId; USERS]) {
    let mut known: BTreeMap<(UserId, BookingId), u64> = BTreeMap::new();
    let mut applied: BTreeMap<UserId, u64> = BTreeMap::new();
    loop {
        for &user in &users {
            let Some((index, rows)) = rows(&scene, user) else { continue };
            // A replica that lags, or has just restarted, may have old rows.
            if applied.insert(user, index).is_some_and(|before| index < before) {
                known.retain(|(of, _), _| *of != user);
            }
            for (booking, revision) in rows {
                let before = known.insert((user, booking), revision).unwrap_or(0);
                if revision < before {
                    let what = format!(
                        "{booking} in the list of {user} regressed from revision {before} to {revision}"
                    );
                    scene.state.find(what);
                }
            }
        }
        tokio::time::sleep(READ_AGAIN).await;
    }
}

/// Returns the applied index of the replica that is furthest ahead, and its rows of a user's list, each with the
/// revision at which its booking was read.
fn rows(scene: &Scene, user: UserId) -> Option<(u64, Vec<(BookingId, u64)>)> {
    let shard = scene.env.client(0).shard_of(user.slot());
    let nodes = scene.state.nodes().into_iter().filter_map(|id| scene.state.running(id));
    let states = nodes.filter_map(|(_, node)| node.state(shard));
    let furthest = states.filter_map(|state| Some((state.applied_index()?, state)));
    let (index, state) = furthest.max_by_key(|(index, _)| *index)?;
    let missing = |state: &State| Vec::from_iter(state.missing(Wanted::UserList(user)));
    let list =
        state.read_with(None, missing, |it| it.user_list(user, None, 0, PAGE as usize)).ok()?;
    Some((index, list.listings.iter().map(|row| (row.booking, row.revision)).collect()))
}

/// A process that keeps lists, dies, and is started again. Sometimes it is first paused, even between a read and the
/// report of it, and dies later.
async fn keep(scene: Arc<Scene>, number: u64) {
    let mut random = scene.env.random(SALT ^ (number << 48));
    let client = scene.env.client(usize::try_from(number).unwrap_or(0));
    for life in 0_u64.. {
        let machine = Machine::default();
        for shard in (0..scene.state.shape().shards).map(ShardId) {
            let client = client.clone();
            let holder = format!("{number}-{life}");
            drop(tokio::spawn(machine.clone().run(async move {
                let consumer = Consumer { name: CONSUMER.to_owned(), holder, lease: LEASE };
                let (mut lists, never) = (UserLists::new(client.clone()), std::future::pending());
                Box::pin(client.consume(shard, &consumer, &mut lists, never)).await;
            })));
        }
        let lives = Duration::from_millis(random.random_range(UPDATER_LIFETIME_MS));
        if Instant::now() + lives >= scene.env.end() {
            // The tasks of the last process go on.
            return;
        }
        tokio::time::sleep(lives).await;
        if random.random() {
            machine.pause();
            let sleeps = Duration::from_millis(random.random_range(SLEEPS_MS));
            drop(tokio::spawn(async move {
                tokio::time::sleep(sleeps).await;
                machine.resume();
                tokio::time::sleep(AWAKE).await;
                machine.cut_power();
            }));
        } else {
            machine.cut_power();
        }
        tokio::time::sleep(Duration::from_millis(random.random_range(UPDATER_GONE_MS))).await;
    }
}
