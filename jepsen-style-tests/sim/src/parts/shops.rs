//! Two shops that sell one event through the client's engine, each with its own provider. Their calls are dropped at any
//! step, providers lose answers, and `recover` runs beside the payments.
//!
//! In the end each order's charges less its refunds must equal the price of the seats that it has (P6).

use std::collections::BTreeMap;
use std::fmt::{Debug, Display};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rowlock_client::engine::{
    BoxError, Customer, Engine, Error, Paid, Payment, Provider, Recovered, Refund, Status,
};
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_checker::record::End;
use rowlock_jepsen_workload::crowd::hall;
use rowlock_jepsen_workload::driver::{Pace, RunningWorkload};
use rowlock_jepsen_workload::retry::insist;
use rowlock_jepsen_workload::stage::PRICE;
use rowlock_proto::{BookingId, BookingState, EventId};

use super::calls::{OpenCall, shown};
use super::people::{People, PeopleExt as _, Visitor, VisitorExt as _};
use crate::world::finding;

const VISITORS: usize = 6;
const SALT: u64 = 0x7368_6f70_0000;

pub(super) async fn open(mut people: People) -> Result<RunningWorkload, rowlock_client::Error> {
    let event = people.publish(&hall(8, 20, 0), SALT).await?;
    let banks = [("north", 1), ("south", 2)].map(|(name, salt)| {
        let random = Mutex::new(people.shared.env.random(SALT + salt));
        Arc::new(Bank { name, random, payments: Mutex::default(), refunds: Mutex::default() })
    });
    for number in 0..VISITORS {
        let (visitor, bank) = (people.visitor(event, number), Arc::clone(&banks[number % 2]));
        people.callers.spawn(visitor.run(Pace::Before(50..600), move |visitor| {
            let bank = Arc::clone(&bank);
            Box::pin(async move {
                let lifetime = Duration::from_millis(20 << visitor.random.random_range(0..10));
                drop(tokio::time::timeout(lifetime, Box::pin(visit(visitor, &bank))).await);
            })
        }));
    }
    Ok(people.ending_with(move |scene, client, deadline| async move {
        let engine = Engine::from(client);
        for found in insist(deadline, || Box::pin(audit(&engine, event, &banks))).await? {
            scene.state.report(found);
        }
        Ok(())
    }))
}

/// The life of one process of a shop.
async fn visit(visitor: &mut Visitor, bank: &Bank) -> Result<(), Error> {
    let engine = Engine::from(visitor.client.clone());
    if visitor.random.random_bool(0.2) {
        return ask(visitor, "recover", bank.name, Box::pin(engine.recover(bank))).await.map(drop);
    }
    let show = engine.event(visitor.event()).await?;
    let (guest, key) = (Customer::new(bank.name, "guest"), visitor.key().into());
    let hold = Box::pin(async { show.hold(guest, key).best(2).await });
    let order = ask(visitor, "hold", bank.name, hold).await?;
    // A double click.
    let pay = || ask(visitor, "pay", order.id, Box::pin(order.pay(bank)));
    let (first, second) = futures_util::join!(pay(), pay());
    if let (Ok(Paid::Sold(order)), _) | (_, Ok(Paid::Sold(order))) = (first, second) {
        if bank.balance(order.id) != i128::from(order.total) {
            visitor.tell(format!("P6: {} is sold, but not charged once", order.id));
        }
        match visitor.random.random_range(0..3) {
            0 => drop(ask(visitor, "refund", order.id, order.refund(bank)).await?),
            1 => {
                let refund = order.refund_seats(bank, visitor.key().into(), &order.seats[..1]);
                ask(visitor, "refund a seat", order.id, refund).await?;
            }
            _ => {}
        }
    }
    Ok(())
}

/// Like [`Visitor::ask`], for a call of the engine.
async fn ask<V: Debug>(
    visitor: &Visitor,
    request: &'static str,
    subject: impl Display,
    answer: impl Future<Output = Result<V, Error>>,
) -> Result<V, Error> {
    let call = OpenCall::begin(&visitor.shared.record, visitor.event(), request, subject);
    let answer = answer.await;
    call.end(match &answer {
        Ok(value) => End::Done(shown(value)),
        Err(Error::NotDone(_)) => End::Undecided,
        Err(Error::InDoubt(_)) => End::Unknown,
        Err(refused) => End::Refused(refused.to_string()),
    });
    answer
}

/// Recovers, and returns the orders whose money is wrong. Fails while any order of `event` is open.
async fn audit(
    engine: &Engine,
    event: EventId,
    banks: &[Arc<Bank>; 2],
) -> Result<Vec<Violation>, rowlock_client::Error> {
    for bank in banks {
        // An attempt without a payment is listed for every provider, and other workloads may leave one open.
        let Recovered { mut open, orders, .. } = engine.recover(&**bank).await?;
        open.retain(|&id| orders.iter().any(|order| order.id == id && order.event == event));

        if let Some(&id) = open.first() {
            // The real clock is of no use here, and only a command advances that of an idle shard.
            drop(engine.order(Customer::ANY, id).await?.release().await);
            return Err(rowlock_client::Error::Unavailable {
                reason: format!("{open:?} stay open"),
            });
        }
    }
    let orders = engine.client().all_bookings(event).await?;
    let wrong = orders.iter().filter_map(|order| {
        let paid: i128 = banks.iter().map(|bank| bank.balance(order.id)).sum();
        let seats =
            if order.state == BookingState::Confirmed { order.seats.len() as u64 } else { 0 };
        (paid != i128::from(seats * PRICE)).then(|| {
            let what = format!("P6: {paid} was paid for {}, which has {seats} seats", order.id);
            finding(what).with("order", order)
        })
    });
    Ok(wrong.collect())
}

struct Bank {
    name: &'static str,
    random: Mutex<StdRng>,
    payments: Mutex<BTreeMap<String, (Payment, Status)>>,
    refunds: Mutex<BTreeMap<String, Refund>>,
}

impl Bank {
    fn balance(&self, order: BookingId) -> i128 {
        let (payments, refunds) = (lock(&self.payments), lock(&self.refunds));
        let charged = payments.values().filter(|it| it.0.order == order && it.1 == Status::Charged);
        let refunded = refunds.values().filter(|it| it.order == order);
        charged
            .map(|it| i128::from(it.0.amount))
            .chain(refunded.map(|it| -i128::from(it.amount)))
            .sum()
    }

    /// Carries a request or an answer, which may be slow or get lost.
    async fn travel(&self) -> Result<(), BoxError> {
        let luck = lock(&self.random).random_range(0..100);
        tokio::time::sleep(Duration::from_millis(if luck == 0 { 1_900 } else { luck })).await;
        if luck < 95 { Ok(()) } else { Err("lost".into()) }
    }

    async fn call<T>(&self, work: impl FnOnce() -> T) -> Result<T, BoxError> {
        self.travel().await?;
        let answer = work();
        self.travel().await.map(|()| answer)
    }

    async fn change(&self, id: &str, from: &[Status], to: Status) -> Result<Status, BoxError> {
        self.call(|| {
            let mut payments = lock(&self.payments);
            let (_, status) = payments.get_mut(id).expect("a payment of this provider");
            if from.contains(status) {
                *status = to;
            }
            status.clone()
        })
        .await
    }
}

impl Provider for Bank {
    const TIMEOUT: Duration = Duration::from_secs(2);

    fn name(&self) -> &str {
        self.name
    }

    async fn create(&self, new: &Payment) -> Result<String, BoxError> {
        self.call(|| {
            lock(&self.payments).entry(new.key.clone()).or_insert((new.clone(), Status::Created));
            new.key.clone()
        })
        .await
    }

    async fn charge(&self, id: &str) -> Result<Status, BoxError> {
        let card = match lock(&self.random).random_range(0..5) {
            0 => Status::Declined("no_funds".to_owned()),
            1 => Status::Authorized,
            _ => Status::Charged,
        };
        self.change(id, &[Status::Created], card).await
    }

    async fn status(&self, id: &str) -> Result<Status, BoxError> {
        self.change(id, &[], Status::Created).await
    }

    async fn cancel(&self, id: &str) -> Result<Status, BoxError> {
        self.change(id, &[Status::Created, Status::Authorized], Status::Canceled).await
    }

    async fn capture(&self, id: &str) -> Result<Status, BoxError> {
        self.change(id, &[Status::Authorized], Status::Charged).await
    }

    async fn refund(&self, refund: &Refund) -> Result<String, BoxError> {
        self.call(|| lock(&self.refunds).insert(refund.key.clone(), refund.clone())).await?;
        Ok(refund.key.clone())
    }
}
