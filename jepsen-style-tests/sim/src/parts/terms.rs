//! Few users who want more than their limits allow, and a promotion for few bookings.

use rand::RngExt as _;
use rowlock_client::Error;
use rowlock_client::terms::Promotion;
use rowlock_client::types::{Cart, EventPatch};
use rowlock_jepsen_workload::crowd::hall;
use rowlock_jepsen_workload::retry::insist;
use rowlock_jepsen_workload::stage::{self, MAKE_MAX};
use rowlock_proto::{EventId, UserId};
use tokio::time::Instant;

use super::people::{People, PeopleExt as _, Visitor, VisitorExt as _};
use crate::ledger::Rules;

const USERS: usize = 4;
/// Each user has this many browsers open at once.
const BROWSERS: usize = 2;
const PER_USER_MAX: u32 = 5;
const USES_MAX: u32 = 3;
const CODE: &str = "EARLY";
const SALT: u64 = 0x7465_726d_0000;

/// Opens the event with its terms.
pub(super) async fn open(people: &mut People) -> Result<(EventId, Rules), Error> {
    let event = people.publish(&hall(3, 20, 40), SALT).await?;
    let mut organiser = people.visitor(event, USERS * BROWSERS);
    let (limit, promote) = (organiser.key(), organiser.key());
    let patch = EventPatch { max_seats_per_user: Some(PER_USER_MAX), ..EventPatch::default() };
    let client = &organiser.client;
    let update = || client.update_event(event, patch.clone(), UserId(1), limit);
    insist(Instant::now() + MAKE_MAX, update).await?;
    let promotion = Promotion { uses_max: USES_MAX, ..stage::promotion(CODE, 1_000) };
    let add = || client.add_promotion(event, promotion.clone(), UserId(1), promote);
    insist(Instant::now() + MAKE_MAX, add).await?;
    let rules = Rules {
        per_user_max: PER_USER_MAX as usize,
        uses_max: USES_MAX as usize,
        ..Rules::default()
    };
    people.invite(event, USERS * BROWSERS, 20..400, |it, number| Box::pin(visit(it, number)));
    Ok((event, rules))
}

async fn visit(visitor: &mut Visitor, number: usize) {
    let user = UserId(u128::from(visitor.shared.env.seed) + 10 + (number % USERS) as u128);
    let quantity = visitor.random.random_range(1..=4);
    let held = if visitor.random.random_bool(0.5) {
        visitor.hold(user, quantity).await
    } else {
        let cart = Cart { areas: vec![(0, quantity)], ..Cart::default() };
        let key = visitor.key();
        visitor.ask("hold", user, visitor.client.hold_cart(visitor.event(), cart, user, key)).await
    };
    let Ok(mut held) = held else { return };
    if visitor.random.random_bool(0.6) {
        let key = visitor.key();
        let apply = visitor.client.apply_promotion(held.id, CODE, user, key);
        if let Ok(cheaper) = visitor.ask("apply promotion", held.id, apply).await {
            held = cheaper;
        }
    }
    if visitor.random.random_bool(0.05) && visitor.pay(&held).await {
        return;
    }
    visitor.keep(&held).await;
}
