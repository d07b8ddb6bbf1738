//! Finds open payments and owed refunds in the cluster, and finishes them.
//!
//! Time decides only when a payment is given up, and never whether that is safe: an attempt fails only after the
//! provider has cancelled its payment, or the cluster has closed it to payments.

use std::time::SystemTime;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use rowlock_proto::saga::{self, NO_INTENT, ResumeReason};

use super::connect::Engine;
use super::error::Error;
use super::event::time_at;
use super::order::{Order, is_in_payment};
use super::pay::{Paid, SagaStep};
use super::provider::{Provider, ask, check_name};
use crate::model::types::{self, BookingId, EventState, ShardId};
use crate::transport::calls::PAGE_ITEMS;

/// Orders that are worked on at once, so that one slow call of the provider does not hold up the rest.
const CONCURRENT_ORDERS_MAX: usize = 8;

/// The orders that [`Engine::recover`] has worked on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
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
    /// Their payment is undecided, or a refund is still owed. Alert on an order that stays here.
    #[cfg_attr(feature = "serde", serde(serialize_with = "super::text::ids"))]
    pub open: Vec<BookingId>,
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
    /// | another provider's | left alone |
    ///
    /// It reads all orders of each event that has holds or owes money.
    ///
    /// ```no_run
    /// # use rowlock_client::engine::*;
    /// # async fn example(engine: Engine, provider: impl Provider) -> Result<(), BoxError> {
    /// for id in engine.recover(&provider).await?.sold {
    ///     let order = engine.order(Customer::ANY, id).await?;
    ///     println!("{id} has {} seats after all", order.seats.len());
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
        let mut recovered = Recovered::default();
        let mut result = Ok(());
        for shard in (0..self.client.shard_count()).map(ShardId) {
            result =
                result.and(Box::pin(self.recover_shard(shard, provider, &mut recovered)).await);
        }

        result.map(|()| recovered)
    }

    async fn recover_shard(
        &self,
        shard: ShardId,
        provider: &impl Provider,
        recovered: &mut Recovered,
    ) -> Result<(), Error> {
        let mut after = None;
        loop {
            let page = self.read(|| self.client.events_of(shard, after, PAGE_ITEMS)).await?.value;

            let asked: Vec<_> = page.items.iter().map(|event| self.may_have_work(event)).collect();
            for (event, has_work) in page.items.iter().zip(join_all(asked).await) {
                if has_work? {
                    self.recover_event(event, provider, recovered).await?;
                }
            }

            after = page.items.last().map(|event| event.id);
            if !page.more || after.is_none() {
                return Ok(());
            }
        }
    }

    async fn may_have_work(&self, event: &types::Event) -> Result<bool, Error> {
        if event.state == EventState::Draft || event.life.archived_ms != 0 {
            return Ok(false);
        }
        if event.counts.held > 0 || event.areas.iter().any(|area| area.held > 0) {
            return Ok(true);
        }

        Ok(self.read(|| self.client.event_money(event.id)).await?.value.owed > 0)
    }

    async fn recover_event(
        &self,
        event: &types::Event,
        provider: &impl Provider,
        recovered: &mut Recovered,
    ) -> Result<(), Error> {
        let event = self.event(event.id).await?;
        let mut after = None;

        loop {
            let mut page = event.orders(after).await?;
            after = page.items.last().map(|order| order.id);
            page.items.retain(|order| order.needs(provider.name()));

            let work: Vec<_> =
                page.items.iter().map(|order| Box::pin(order.finish(provider))).collect();
            let mut finished =
                futures_util::stream::iter(work).buffer_unordered(CONCURRENT_ORDERS_MAX);
            while let Some(paid) = finished.next().await {
                match paid {
                    // An attempt without a payment has turned out to be another provider's.
                    Paid::Sold(order) if order.payment_at(provider.name()).is_none() => {}
                    Paid::Sold(order) => recovered.sold.push(order.id),
                    Paid::Declined(order) => recovered.failed.push(order.id),
                    Paid::Refunded(order) if order.owed.is_empty() => {
                        recovered.refunded.push(order.id)
                    }
                    Paid::Refunded(order) | Paid::Action(order, _) | Paid::Open(order) => {
                        recovered.open.push(order.id)
                    }
                }
            }

            if !page.more || after.is_none() {
                return Ok(());
            }
        }
    }
}

impl Order {
    /// Returns true if recovery for `provider` has work on this order. An attempt without a payment names no provider,
    /// so any may close it. A pending move to another date looks like such an attempt, but is left alone.
    fn needs(&self, provider: &str) -> bool {
        let is_open = is_in_payment(&self.details) && self.details.pending_move().is_none();
        match self.payment_at(provider) {
            Some(_) => is_open || !self.owed.is_empty(),
            None => is_open && saga::attached_intent_id(&self.details.intent).is_none(),
        }
    }

    async fn finish<P: Provider>(&self, provider: &P) -> Paid {
        // The page may be minutes old by now, and a refund may have been paid in another way since.
        let Ok(order) = self.reload().await else { return Paid::Open(self.clone()) };
        if !self.owed.is_empty() || !order.owed.is_empty() {
            return Paid::Refunded(order.pay_owed(provider).await);
        }
        if !order.needs(provider.name()) {
            return Paid::of(order);
        }

        // A part of a combined order has no payment of its own, and follows its lead.
        if let Some(combined) = order.details.as_open_part() {
            return match Box::pin(order.scope.engine.client.settle_parts(combined)).await {
                Ok(true) => order.reload().await.map_or(Paid::Open(order), Paid::of),
                Ok(false) | Err(_) => Paid::Open(order),
            };
        }

        // The clock of an idle shard stands still, so the local time counts if it is later.
        let now = time_at(order.at.log_time_ms).max(SystemTime::now());
        let why =
            if now.duration_since(order.expires_at).ok().is_none_or(|elapsed| elapsed < P::TIMEOUT)
            {
                ResumeReason::Poll
            } else if now < time_at(order.details.payment_deadline_ms) {
                ResumeReason::Stale
            } else {
                ResumeReason::Overdue
            };

        let attached = match order.payment_at(provider.name()) {
            Some(id) => match ask(provider, order.id, provider.status(id)).await {
                Some(status) => Some(status.of(id)),
                None => return Paid::Open(order),
            },
            None => None,
        };

        // `NO_INTENT` marks an attempt that was closed to payments, but has not been failed yet.
        let step = if order.details.intent == NO_INTENT {
            SagaStep::Close
        } else {
            saga::resume(attached, why)
        };
        order.run_saga(provider, step).await
    }
}
