//! A small hall, always nearly full, and users who wait for places that come back.

use rand::RngExt as _;
use rowlock_client::Error;
use rowlock_client::waitlist::{WaitStanding, WaitlistRules, Wish};
use rowlock_jepsen_workload::crowd::hall;
use rowlock_jepsen_workload::retry::insist;
use rowlock_jepsen_workload::stage::MAKE_MAX;
use rowlock_proto::{BookingId, EventId, UserId};
use tokio::time::Instant;

use super::people::{People, PeopleExt as _, Visitor, VisitorExt as _};
use crate::ledger::Rules;

const ROWS: i32 = 2;
const SEATS_PER_ROW: i32 = 4;
const SEATS: usize = 8;
const VISITORS: usize = 9;
/// The shortest time that is allowed.
const OFFER_MS: u64 = 10_000;
const SALT: u64 = 0x7761_6974_0000;

/// Opens the hall and lets them in.
pub(super) async fn open(people: &mut People) -> Result<(EventId, Rules), Error> {
    let event = people.publish(&hall(ROWS, SEATS_PER_ROW, 0), SALT).await?;
    let rules = WaitlistRules { offer_ms: OFFER_MS, closed: false };
    let mut organiser = people.visitor(event, VISITORS);
    let key = organiser.key();
    let set = || organiser.client.set_waitlist(event, rules, UserId(1), key);
    insist(Instant::now() + MAKE_MAX, set).await?;
    people.invite(event, VISITORS, 20..400, |visitor, _| Box::pin(visit(visitor)));
    Ok((event, Rules { seats: SEATS, ..Rules::default() }))
}

async fn visit(visitor: &mut Visitor) {
    let user = UserId(visitor.random.random());
    let quantity = visitor.random.random_range(1..=2);
    match visitor.hold(user, quantity).await {
        Ok(held) => visitor.keep(&held).await,
        Err(Error::Refused(_)) => wait(visitor, user, quantity).await,
        Err(Error::Unavailable { .. } | Error::Unknown) => {}
    }
}

/// Joins the list, with one key for all attempts, and polls until something comes of it.
async fn wait(visitor: &mut Visitor, user: UserId, quantity: u32) {
    let wish = Wish { quantity, ..Wish::default() };
    let key = visitor.key();
    let entry = loop {
        let join = visitor.client.join_waitlist(visitor.event(), wish.clone(), user, key);
        let joined = visitor.ask("join", user, join).await;
        match joined {
            Ok(joined) => break joined.entry,
            Err(Error::Refused(_)) => return,
            Err(_) if visitor.is_over() => return,
            Err(_) => visitor.rest(20..100).await,
        }
    };
    let mut position = u32::MAX;
    while !visitor.is_over() {
        visitor.rest(100..700).await;
        if visitor.random.random_bool(0.03) {
            let key = visitor.key();
            let leave = visitor.client.leave_waitlist(visitor.event(), entry, user, key);
            drop(visitor.ask("leave", user, leave).await);
            return;
        }
        let poll = visitor.client.waiter(visitor.event(), user);
        let Ok(seen) = visitor.ask("poll", user, poll).await else { continue };
        if (seen.user, seen.entry, seen.wish.quantity) != (user, entry, quantity) {
            return visitor.tell(format!("entry {entry} of {user} was replaced by {seen:?}"));
        }
        match seen.standing {
            WaitStanding::Waiting if seen.position > position => {
                return visitor.tell(format!("entry {entry} moved back from {position}: {seen:?}"));
            }
            WaitStanding::Waiting => position = seen.position,
            WaitStanding::Offered => return answer(visitor, user, entry, seen.booking).await,
            WaitStanding::RanOut => return,
            WaitStanding::Bought
            | WaitStanding::Declined
            | WaitStanding::PassedOver
            | WaitStanding::Left
            | WaitStanding::EventOver => {
                return visitor.tell(format!("entry {entry} ended unexpectedly: {seen:?}"));
            }
        }
    }
}

/// Takes an offer, declines it, or lets it run out.
async fn answer(visitor: &mut Visitor, user: UserId, entry: u32, offered: Option<BookingId>) {
    let Some(id) = offered else {
        return visitor.tell(format!("the offer to entry {entry} has no booking"));
    };
    let Ok(held) = visitor.ask("read", id, visitor.client.booking(id)).await else { return };
    if held.user != user || held.extras.waiter != Some(entry) {
        visitor.tell(format!("entry {entry} of {user} was offered another user's hold: {held:?}"));
    }
    let (event, key) = (visitor.event(), visitor.key());
    let choice = visitor.random.random_range(0..10);
    if choice < 5 {
        drop(
            visitor
                .ask("decline", user, visitor.client.leave_waitlist(event, entry, user, key))
                .await,
        );
    } else if choice < 9 {
        let accept = visitor.client.accept_offer(event, entry, user, key);
        if visitor.ask("accept", user, accept).await.is_ok() {
            visitor.keep(&held).await;
        }
    }
}
