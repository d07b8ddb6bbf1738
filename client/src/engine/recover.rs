//! Finds open payments and owed refunds in the cluster, and finishes them.
//!
//! Time decides only when a payment is given up, and never whether that is safe: an attempt fails only after the
//! provider has cancelled its payment, or the cluster has closed it to payments.

use std::collections::BTreeMap;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::time::{Duration, SystemTime};

use futures_util::StreamExt as _;
use rowlock_proto::saga::ResumeReason;

use super::checkout::{Checkout, Goal, LateCharges};
use super::connect::Engine;
use super::error::Error;
use super::event::time_at;
use super::identity::Customer;
use super::order::Order;
use super::pay::Paid;
use super::provider::{Provider, check_name};
use crate::model::types::{BookingId, BookingState, EventId, ShardId};
use crate::sales::money::UnfinishedMoney;

/// Orders that are worked on at once, so that one slow call of the provider does not hold up the rest.
const CONCURRENT_ORDERS_MAX: usize = 8;

/// The orders that [`Engine::recover`] has worked on. Two processes can both list an order, so deliver tickets from
/// [`Engine::consume`], or make the delivery safe to repeat.
#[derive(Clone, Debug, Default)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub struct Recovered {
    /// They were charged, and are sold now.
    #[cfg_attr(feature = "serde", serde(serialize_with = "super::text::ids"))]
    pub sold: Vec<BookingId>,
    /// Their attempts have ended without a charge.
    #[cfg_attr(feature = "serde", serde(serialize_with = "super::text::ids"))]
    pub failed: Vec<BookingId>,
    /// Their refunds are paid now.
    #[cfg_attr(feature = "serde", serde(serialize_with = "super::text::ids"))]
    pub refunded: Vec<BookingId>,
    /// Their payment is undecided, or a refund is still owed. Alert on an order that stays here. An undecided payment
    /// for several dates is listed once, by the order on which it began.
    #[cfg_attr(feature = "serde", serde(serialize_with = "super::text::ids"))]
    pub open: Vec<BookingId>,
    /// The orders of all four lists, as they were last seen. Comparisons leave them out.
    pub orders: Vec<Order>,
}

impl PartialEq for Recovered {
    fn eq(&self, other: &Self) -> bool {
        let Self { sold, failed, refunded, open, orders: _ } = self;
        (sold, failed, refunded, open) == (&other.sold, &other.failed, &other.refunded, &other.open)
    }
}

impl Eq for Recovered {}

// An order shares only its engine, whose state stays valid after a panic.
impl UnwindSafe for Recovered {}
impl RefUnwindSafe for Recovered {}

/// The outcome of each order that one recovery has worked on.
#[derive(Default)]
struct Outcomes {
    all: Vec<Paid>,
    positions: BTreeMap<BookingId, usize>,
}

impl Outcomes {
    /// An order can be found by itself, through its lead, and by a late charge. Its first outcome counts, unless a later
    /// one needs another call.
    fn add(&mut self, paid: Paid) {
        let position = *self.positions.entry(paid.order().id).or_insert(self.all.len());
        match self.all.get_mut(position) {
            None => self.all.push(paid),
            Some(earlier) if matches!(paid, Paid::Open(_)) => *earlier = paid,
            Some(_) => {}
        }
    }

    fn into_recovered(self) -> Recovered {
        let mut recovered = Recovered::default();
        for paid in self.all {
            let list = match &paid {
                Paid::Sold(_) => &mut recovered.sold,
                Paid::Declined(_) => &mut recovered.failed,
                Paid::Refunded(order) | Paid::Moved(order) if order.payable.is_empty() => {
                    &mut recovered.refunded
                }
                Paid::Refunded(_)
                | Paid::Moved(_)
                | Paid::Cancelled(_)
                | Paid::Action(..)
                | Paid::Open(_) => &mut recovered.open,
            };
            list.push(paid.order().id);
            recovered.orders.push(paid.order().clone());
        }
        recovered
    }
}

impl Engine {
    /// Finishes this provider's open payments, and pays the refunds that it owes, also those of cancelled events. Call
    /// it at the start and then about once a minute: nothing else ends an abandoned payment. It needs no records of
    /// yours, and is safe beside [`Order::pay`] and in several processes at once.
    ///
    /// | payment | what happens |
    /// |---|---|
    /// | `Charged`, `Authorized` | the order is sold |
    /// | `Declined`, `Canceled` | the attempt fails, and the hold goes on for the rest of its time |
    /// | `Created`, or none attached yet | left to `pay` until [`Provider::TIMEOUT`] after the hold's end, then cancelled |
    /// | `Action` | left until five minutes after the hold's end, then cancelled |
    /// | `Processing`, or no answer | stays open, and keeps its seats |
    /// | a late charge whose refund is not paid yet | the refund is looked up, and repeated if it has failed |
    /// | another provider's | left alone |
    ///
    /// It asks each shard for its events with an open payment or an owed refund, and reads the orders of those alone.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(engine: Engine, provider: impl Provider) -> Result<(), BoxError> {
    /// for order in engine.recover(&provider).await?.orders {
    ///     println!("{} is {:?} now", order.id, order.state);
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`Error::NotDone`] if a shard can't be read. Orders of the other shards are finished all the same, so use
    /// [`Self::consume`] to hear of every sale. A provider's error only leaves its order open.
    pub async fn recover(&self, provider: &impl Provider) -> Result<Recovered, Error> {
        check_name(provider.name())?;

        // A shard that can't be read does not stop the others. The first error is returned at the end.
        let mut outcomes = Outcomes::default();
        let mut result = Ok(());
        for shard in (0..self.client.shard_count()).map(ShardId) {
            result = result.and(Box::pin(self.recover_shard(shard, provider, &mut outcomes)).await);
        }

        result = result.and(Box::pin(self.recover_late_charges(provider, &mut outcomes)).await);
        result.map(|()| outcomes.into_recovered())
    }

    async fn recover_late_charges(
        &self,
        provider: &impl Provider,
        outcomes: &mut Outcomes,
    ) -> Result<(), Error> {
        for charge in LateCharges::of_provider(provider.name()).read(self).await? {
            let order = match self.order(Customer::ANY, charge.order).await {
                Err(error) if error.code().is_some() => {
                    tracing::error!(?charge, %error, "a restore has lost the order of a late charge; refund it by hand");
                    continue;
                }
                found => found?,
            };

            let mut checkout = Checkout::new(order, provider, Goal::RecoverLate(charge.payment));
            let is_paid_back = matches!(checkout.run(provider).await, Ok(Paid::Refunded(_)));
            let outcome = if is_paid_back { Paid::Refunded } else { Paid::Open };
            outcomes.add(outcome(checkout.order));
        }
        Ok(())
    }

    async fn recover_shard(
        &self,
        shard: ShardId,
        provider: &impl Provider,
        outcomes: &mut Outcomes,
    ) -> Result<(), Error> {
        let mut after = None;
        loop {
            let money = UnfinishedMoney::Any;
            let list = || self.client.events_with_unfinished_money(shard, money, None, after);
            let page = self.read(list).await?.value;

            for event in &page.items {
                self.recover_event(event.id, provider, outcomes).await?;
            }

            after = page.items.last().map(|event| event.id);
            if !page.more || after.is_none() {
                return Ok(());
            }
        }
    }

    async fn recover_event(
        &self,
        event: EventId,
        provider: &impl Provider,
        outcomes: &mut Outcomes,
    ) -> Result<(), Error> {
        let event = self.event(event).await?;
        let mut after = None;

        loop {
            let mut page = event.orders(after).await?;
            after = page.items.last().map(|order| order.id);
            page.items.retain(|order| order.needs_recovery(provider.name()));

            let work: Vec<_> =
                page.items.iter().map(|order| Box::pin(order.finish(provider))).collect();
            let mut finished =
                futures_util::stream::iter(work).buffer_unordered(CONCURRENT_ORDERS_MAX);
            while let Some(paid) = finished.next().await {
                let parts = match &paid {
                    // An attempt without a payment has turned out to be another provider's.
                    Paid::Sold(order) if order.payment_at(provider.name()).is_none() => continue,
                    // Its lead may be in an event that comes later, and stands for the whole payment.
                    Paid::Open(order) if order.details.as_open_part().is_some() => continue,
                    Paid::Sold(order) => Box::pin(order.sold_parts()).await,
                    _ => Vec::new(),
                };

                outcomes.add(paid);
                for part in parts {
                    outcomes.add(Paid::Sold(part));
                }
            }

            if !page.more || after.is_none() {
                return Ok(());
            }
        }
    }
}

impl Order {
    async fn finish<P: Provider>(&self, provider: &P) -> Paid {
        // The page may be minutes old by now, and a refund may have been paid in another way since.
        let Ok(order) = self.reload().await else { return Paid::Open(self.clone()) };
        if !self.payable.is_empty() && order.payable.is_empty() {
            return Paid::Refunded(order);
        }

        let goal = Goal::Recover(order.resume_reason(P::TIMEOUT));
        let mut checkout = Checkout::new(order, provider, goal);
        checkout.run(provider).await.unwrap_or_else(|error| {
            tracing::warn!(order = %self.id, %error, "recovering an order failed");
            Paid::Open(checkout.order)
        })
    }

    /// Says whether an uncharged payment is given up. A call to the provider may last for `timeout`.
    fn resume_reason(&self, timeout: Duration) -> ResumeReason {
        // The clock of an idle shard stands still, so the local time counts if it is later.
        let now = time_at(self.at.log_time_ms).max(SystemTime::now());

        if now.duration_since(self.expires_at).ok().is_none_or(|elapsed| elapsed < timeout) {
            ResumeReason::Poll
        } else if now < time_at(self.details.payment_deadline_ms) {
            ResumeReason::Stale
        } else {
            ResumeReason::Overdue
        }
    }

    /// Returns the other dates that were sold with this lead. After an error they are missing only from the report.
    async fn sold_parts(&self) -> Vec<Self> {
        if self.details.as_lead().is_none() {
            return Vec::new();
        }

        let mut parts = self.others().await.unwrap_or_default();
        parts.retain(|part| part.state == BookingState::Confirmed);
        parts
    }
}
