//! Users who come to one event, one after another.

use std::fmt::{Debug, Display};
use std::sync::Arc;

use futures_util::future::BoxFuture;
use rand::RngExt as _;
use rowlock_client::types::{Booking, BookingState, Confirmed};
use rowlock_client::{Answered, Error};
use rowlock_jepsen_workload::driver::{self, Driver, Pace};
use rowlock_jepsen_workload::record::end_of;
use rowlock_jepsen_workload::stage;
use rowlock_proto::seat_map::SeatMap;
use rowlock_proto::{EventId, UserId};

use super::calls::{OpenCall, shown};
use crate::world::World;

pub(super) type People = Driver<Arc<World>>;
pub(super) type Scene = driver::Shared<Arc<World>>;
/// One user of the event at a time, beside one node.
pub(super) type Visitor = driver::Caller<Arc<World>, EventId>;

/// The simulation's additions to a workload's driver.
pub(super) trait PeopleExt {
    /// Opens an event.
    async fn publish(&self, map: &SeatMap, salt: u64) -> Result<EventId, Error>;

    fn visitor(&mut self, event: EventId, number: usize) -> Visitor;

    /// Starts `count` visitors, who repeat `visit`. It is given the visitor's number.
    fn invite(
        &mut self,
        event: EventId,
        count: usize,
        pause_ms: std::ops::Range<u64>,
        visit: impl Fn(&mut Visitor, usize) -> BoxFuture<'_, ()> + Copy + Send + Sync + 'static,
    );
}

impl PeopleExt for People {
    async fn publish(&self, map: &SeatMap, salt: u64) -> Result<EventId, Error> {
        let env = &self.shared.env;
        stage::publish(env.client(0), map, env.random(salt).random()).await
    }

    fn visitor(&mut self, event: EventId, number: usize) -> Visitor {
        let mut visitor = self.caller(number, event);
        let salt = if self.shared.state.has_distinct_visitors { (event.0 >> 64) as u64 } else { 0 };
        visitor.random = self.shared.env.random(salt ^ ((number as u64 + 1) << 40));
        visitor
    }

    fn invite(
        &mut self,
        event: EventId,
        count: usize,
        pause_ms: std::ops::Range<u64>,
        visit: impl Fn(&mut Visitor, usize) -> BoxFuture<'_, ()> + Copy + Send + Sync + 'static,
    ) {
        for number in 0..count {
            let visitor = self.visitor(event, number);
            let pace = Pace::Before(pause_ms.clone());
            self.callers.spawn(visitor.run(pace, move |visitor| visit(visitor, number)));
        }
    }
}

/// The simulation's additions to a workload's caller.
pub(super) trait VisitorExt {
    fn event(&self) -> EventId;

    /// Waits for the answer to a request about a booking or user, and records the call.
    async fn ask<V: Debug>(
        &self,
        request: &'static str,
        subject: impl Display,
        answer: impl Future<Output = Result<Answered<V>, Error>>,
    ) -> Result<V, Error>;

    /// Holds the best seats there are.
    async fn hold(&mut self, user: UserId, quantity: u32) -> Result<Booking, Error>;

    /// Pays for a hold, without retries. Returns true if it is sold.
    async fn pay(&mut self, held: &Booking) -> bool;

    /// Keeps a hold for a while; then gives it back, or forgets it.
    async fn keep(&mut self, held: &Booking);

    /// Reports something impossible that a user saw.
    fn tell(&self, what: String);
}

impl VisitorExt for Visitor {
    fn event(&self) -> EventId {
        self.local
    }

    async fn ask<V: Debug>(
        &self,
        request: &'static str,
        subject: impl Display,
        answer: impl Future<Output = Result<Answered<V>, Error>>,
    ) -> Result<V, Error> {
        let call = OpenCall::begin(&self.shared.record, self.event(), request, subject);
        let answer = answer.await;
        call.end(end_of(&answer, shown));
        answer.map(|answered| answered.value)
    }

    async fn hold(&mut self, user: UserId, quantity: u32) -> Result<Booking, Error> {
        let key = self.key();
        self.ask(
            "hold",
            user,
            self.client.hold_cart(self.event(), stage::best(quantity), user, key),
        )
        .await
    }

    async fn pay(&mut self, held: &Booking) -> bool {
        let (id, user, intent) = (held.id, held.user, format!("intent-{}", held.id));
        let (begin, attach, confirm) = (self.key(), self.key(), self.key());
        let begin = self.client.begin_payment(id, held.total, user, begin);
        let Ok(begun) = self.ask("begin payment", id, begin).await else {
            return false;
        };
        let attempt = begun.attempt;
        let attach = self.client.attach_intent(id, attempt, &intent, user, attach);
        if self.ask("attach intent", id, attach).await.is_err() {
            return false;
        }
        let confirm = self.client.confirm_payment(id, attempt, &intent, user, confirm);
        self.ask("confirm payment", id, confirm).await.is_ok_and(|sold| match sold {
            Confirmed::Sold(booking) => booking.state == BookingState::Confirmed,
            Confirmed::RefundDue(_) => false,
        })
    }

    async fn keep(&mut self, held: &Booking) {
        self.rest(100..2_500).await;
        if self.random.random_bool(0.8) {
            let key = self.key();
            // If the release gets no answer, the hold ends by itself.
            drop(self.ask("release", held.id, self.client.release(held.id, held.user, key)).await);
        }
    }

    fn tell(&self, what: String) {
        self.shared.state.find(format!("event {}: {what}", self.event()));
    }
}
