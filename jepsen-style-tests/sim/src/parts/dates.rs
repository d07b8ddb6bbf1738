//! Paid bookings that clerks move from date to date, while tickets are refunded and callers give up halfway.
//!
//! In the end both bookings of each move must agree about it, and the shares of each charge must add up.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use rowlock_client::buyers::Order;
use rowlock_client::moves::{MovePlan, MoveState};
use rowlock_client::types::{Booking, BookingState, DirectSale, Named, Tender};
use rowlock_client::{CLUSTER, Client, Error};
use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_workload::crowd::hall;
use rowlock_jepsen_workload::driver::RunningWorkload;
use rowlock_jepsen_workload::retry::insist;
use rowlock_jepsen_workload::stage;
use rowlock_proto::{EventId, UserId};

use super::people::{People, PeopleExt as _, Visitor, VisitorExt as _};
use crate::world::finding;

const DATES: usize = 3;
const CLERK: UserId = UserId(7);
const PAGE: u32 = 500;
const SALT: u64 = 0x6461_7465_0000;

pub(super) async fn open(mut people: People) -> Result<RunningWorkload, Error> {
    let mut dates = [EventId(0); DATES];
    for (salt, date) in (SALT..).zip(&mut dates) {
        *date = people.publish(&hall(6, 20, 0), salt).await?;
    }
    // A visit that meets a fault just ends.
    people.invite(dates[0], 5, 50..600, move |visitor, _| {
        Box::pin(async move { drop(visit(visitor, dates).await) })
    });
    Ok(people.ending_with(move |scene, client, deadline| async move {
        let read = || async {
            for hold in orders(&client, &dates).await? {
                client.finish_move(&hold).await?;
            }
            orders(&client, &dates).await
        };
        differences(&insist(deadline, read).await?)
            .into_iter()
            .for_each(|found| scene.state.report(found));
        Ok(())
    }))
}

async fn orders(client: &Client, dates: &[EventId]) -> Result<Vec<Order>, Error> {
    let mut all = Vec::new();
    for &date in dates {
        let mut after = Some(0);
        while let Some(seq) = after {
            let page = client.orders(date, seq, PAGE).await?.value;
            after = page.items.last().filter(|_| page.more).map(|it| it.id.locator().seq());
            all.extend(page.items);
        }
    }
    Ok(all)
}

async fn visit(visitor: &mut Visitor, dates: [EventId; DATES]) -> Result<(), Error> {
    let at = visitor.random.random_range(0..DATES);
    let all = orders(&visitor.client, &dates[at..=at]).await?;
    for hold in &all {
        visitor.client.finish_move(hold).await?;
    }
    // Few bookings are chosen from, so that callers meet at one.
    let sold: Vec<_> =
        all.iter().rev().filter(|it| it.state == BookingState::Confirmed).take(2).collect();
    match (sold.choose(&mut visitor.random), visitor.random.random_range(0..8)) {
        (None, _) | (_, 0) => {
            let user = UserId(visitor.random.random());
            let held = visitor.hold(user, 2).await?;
            visitor.pay(&held).await;
        }
        (Some(old), 1) => {
            let (all, key) = (Named { places: &[], seats: &[] }, visitor.key());
            let refund = visitor.client.refund_places(old.id, all, "", false, CLUSTER, key);
            visitor.ask("refund", old.id, refund).await?;
        }
        (Some(old), _) => move_to(visitor, old, dates[(at + 1) % DATES]).await?,
    }
    Ok(())
}

async fn move_to(visitor: &mut Visitor, old: &Booking, date: EventId) -> Result<(), Error> {
    let (client, cart) = (visitor.client.clone(), stage::best(visitor.random.random_range(1..=3)));

    let hold = client.hold_at_desk(date, cart, "", CLERK, visitor.key()).await?.value;
    let mut plan = MovePlan::new(old.id, hold.id, 1, CLERK);
    plan.places.extend(visitor.random.random_bool(0.3).then_some(0));
    plan.value = client.quote_return(old.id, &plan.places).await?.value.amount;
    plan.carried = plan.value.min(hold.total);
    let (amount, reference) = (hold.total - plan.carried, "till".to_owned());
    plan.sale = (amount > 0).then_some(DirectSale {
        tender: Tender::Cash,
        amount,
        reference,
        reason: String::new(),
    });
    let begin = client.begin_move(hold.id, plan, CLUSTER, visitor.key());
    let hold = visitor.ask("begin move", old.id, begin).await?;
    visitor.rest(0..400).await;
    // The caller dies at any step.
    let lifetime = Duration::from_millis(1 << visitor.random.random_range(0..10));
    drop(tokio::time::timeout(lifetime, client.finish_move(&hold)).await);
    Ok(())
}

/// Returns a finding whose state is the money and the moves of `orders`.
fn violation<'a>(what: String, orders: impl IntoIterator<Item = &'a Order>) -> Violation {
    orders.into_iter().fold(finding(what), |found, order| {
        let name = |part: &str| format!("{part} of {}", order.id);
        found
            .with(&name("state"), &order.state)
            .with(&name("share"), &order.extras.charged)
            .with(&name("refunds"), &order.extras.refunds)
            .with(&name("moves"), &order.ledger.moves)
    })
}

fn differences(orders: &[Order]) -> Vec<Violation> {
    let mut wrong = Vec::new();
    // For each intent: its charge, less what its bookings have now.
    let mut unshared: BTreeMap<&str, i128> = BTreeMap::new();
    for order in orders {
        let mut share = i128::from(order.extras.charged);
        for known in order.ledger.moves.iter().filter(|it| it.state != MoveState::Abandoned) {
            let is_old = known.plan.old == order.id;
            let other = orders
                .iter()
                .find(|it| it.id == if is_old { known.plan.new } else { known.plan.old });
            if !other.is_some_and(|it| {
                it.ledger.moves.contains(known) && it.user == order.user && it.state.was_sold()
            }) {
                let what =
                    format!("{} and {} disagree about their move", known.plan.old, known.plan.new);
                wrong.push(violation(what, [order].into_iter().chain(other)));
            }
            share -= if is_old { i128::from(known.funds.provider) } else { 0 };
        }
        let at_desk = order.extras.money.as_ref().map_or(&[][..], |money| &money.desk_refunds);
        let refunds =
            (0..).zip(&order.extras.refunds).filter(|(number, _)| !at_desk.contains(number));
        let refunded: i128 = refunds.map(|(_, it)| i128::from(it.amount)).sum();
        if refunded > share || (order.state == BookingState::Refunded && refunded != share) {
            let what = format!("P6: {} refunds {refunded} of a share of {share}", order.id);
            wrong.push(violation(what, [order]));
        }
        let charge = order.ledger.charged_for.map_or(order.extras.charged, |_| 0);
        *unshared.entry(&order.intent).or_default() += i128::from(charge) - share;
    }
    unshared.retain(|_, rest| *rest != 0);
    wrong.extend(unshared.into_iter().map(|(intent, rest)| {
        let what = format!("P6: the shares of {intent} are off by {rest}");
        violation(what, orders.iter().filter(|it| it.intent == intent))
    }));
    wrong
}
