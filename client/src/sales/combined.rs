//! Pays for several holds at once, or for none of them (P11). All calls are safe to repeat.
//!
//! [`Client::begin_order`] and [`Client::join_parts`] reserve all holds. The first, the lead, is then paid like any
//! booking, for [`Order::amount_due`]. Anybody may then call [`Client::settle_parts`], also several callers at once. The
//! caller checks that the holds have one buyer, seller and currency.

use std::time::Duration;

use futures_util::future::join_all;
use rowlock_proto::saga::{CANCELED, NO_INTENT};
use rowlock_proto::v1::money_command::Kind as Deed;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::{BookingId, ErrorCode, v1};
pub use rowlock_types::money::combined::{BOOKINGS_MAX, CombinedOrder, OrderPayment, OrderShare};

use crate::model::error::Error;
use crate::model::key::request_key;
use crate::model::principal::{CLUSTER, Principal};
use crate::model::types::DirectSale;
use crate::sales::buyers::Order;
use crate::sales::money::money;
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, case};

/// Name in the feed of the command that reserves a part.
pub const JOIN_COMMAND: &str = "join-order";

/// The booking that kept an order from being paid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("booking {booking}: {error}")]
#[non_exhaustive]
pub struct JoinError {
    pub booking: BookingId,
    pub error: Error,
}

impl Order {
    /// Returns the order for several dates of which this booking is the lead.
    pub fn as_lead(&self) -> Option<&CombinedOrder> {
        self.ledger.combined.as_deref().filter(|combined| combined.lead == self.id)
    }

    /// Returns the order for several dates of which this booking is a part.
    pub fn as_part(&self) -> Option<&CombinedOrder> {
        self.ledger.combined.as_deref().filter(|combined| combined.lead != self.id)
    }

    /// Like [`Self::as_part`], while the part waits for its lead.
    pub fn as_open_part(&self) -> Option<&CombinedOrder> {
        self.as_part().filter(|combined| combined.payment.is_none())
    }

    /// Returns the amount to charge for this booking's attempt: for a lead, that of all its bookings.
    pub fn amount_due(&self) -> u64 {
        self.as_lead().map_or(self.total, |combined| OrderShare::sum(&combined.shares))
    }
}

#[doc(hidden)]
impl Client {
    commands! {
        principal: impl Into<Principal>;

        /// Begins an attempt to pay for all `shares`, of which the first is that of `lead`. Returns a hold if the attempt
        /// with this key has failed, and a sold booking if the same bookings were paid before.
        ///
        /// Rights: the cluster accepts the booking's user and `CLUSTER`.
        pub async fn begin_order(lead: BookingId, shares: &[OrderShare]) -> Order {
            money(lead, Deed::BeginOrder(v1::BeginOrder { shares: shares.to_vec().into_wire() }))
        } => case!(Reply::Booking);

        /// Reserves a hold for the lead's attempt.
        ///
        /// Rights: the cluster accepts the booking's user and `CLUSTER`.
        pub async fn join_order(part: BookingId, lead: BookingId, attempt: u32, amount: u64) -> Order {
            money(part, Deed::JoinOrder(v1::JoinOrder { lead: lead.into_wire(), attempt, amount }))
        } => case!(Reply::Booking);

        /// Records that all parts have joined.
        ///
        /// Rights: the cluster accepts the booking's user and `CLUSTER`.
        pub async fn prepare_order(lead: BookingId, attempt: u32) -> Order {
            money(lead, Deed::PrepareOrder(attempt))
        } => case!(Reply::Booking);

        /// Commits a prepared order without a provider. The sale is for the exact sum.
        ///
        /// Rights: the cluster accepts `CLUSTER`, and for a free order the booking's user.
        pub async fn sell_order(lead: BookingId, attempt: u32, sale: DirectSale) -> Order {
            money(lead, Deed::SellOrder(v1::SellOrder { attempt, sale: Some(sale.into_wire()) }))
        } => case!(Reply::Booking);

        /// Sells a part with the payment that its lead has recorded. Without one, it is a hold again.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn settle_part(part: BookingId, lead: BookingId, attempt: u32, payment: Option<OrderPayment>) -> Order {
            let (lead, payment) = (lead.into_wire(), payment.map(IntoWire::into_wire));
            money(part, Deed::SettlePart(v1::SettlePart { lead, attempt, payment }))
        } => case!(Reply::Booking);

        /// Makes the lead owe the share of a part that a restore has lost.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn refund_part(lead: BookingId, part: BookingId) -> Order {
            money(lead, Deed::RefundPart(part.into_wire()))
        } => case!(Reply::Booking);
    }

    /// Reserves all parts of a lead's order, prepares it, and returns the parts. After an error it tries to fail the
    /// attempt, so that all bookings are holds again. Otherwise they are recovered like any abandoned payment.
    pub async fn join_parts(&self, order: &CombinedOrder) -> Result<Vec<Order>, JoinError> {
        let CombinedOrder { lead, attempt, .. } = *order;
        let prepared = async {
            let joins =
                Vec::from_iter(order.parts().map(|part| Box::pin(self.join_part(order, part))));
            let parts: Vec<Order> = join_all(joins).await.into_iter().collect::<Result<_, _>>()?;
            Box::pin(self.check_same_places(lead, &parts)).await?;

            let prepared = self.prepare_order(lead, attempt, CLUSTER, request_key()).await;
            prepared.map(|_| parts).map_err(|error| JoinError { booking: lead, error })
        };
        let prepared = Box::pin(prepared).await;

        if prepared.is_err()
            && let Err(error) = Box::pin(self.abort_order(order)).await
        {
            tracing::debug!(%lead, %error, "aborting an order failed");
        }
        prepared
    }

    /// Refuses a renewal whose dates have different places, as a restore can leave them. No shard sees two dates, so they
    /// are compared here, once all have joined and none can change.
    async fn check_same_places(&self, lead: BookingId, parts: &[Order]) -> Result<(), JoinError> {
        fn renewed_places(date: &Order) -> Option<(&[u32], &[u32])> {
            let record = date.ledger.season.as_deref().filter(|record| record.renewal)?;
            Some((&record.seats, &record.standing))
        }

        if parts.iter().all(|part| renewed_places(part).is_none()) {
            return Ok(());
        }

        let read = self.from_replicas(Duration::ZERO).order(lead).await;
        let first = read.map_err(|error| JoinError { booking: lead, error })?.value;
        let differing = parts.iter().find(|part| renewed_places(part) != renewed_places(&first));
        let Some(part) = differing else { return Ok(()) };

        let detail = "the renewal has changed, and nothing was charged; check it, and pay again";
        let error = Error::refused(ErrorCode::BookingStateConflict, detail.to_owned());
        Err(JoinError { booking: part.id, error })
    }

    async fn join_part(&self, order: &CombinedOrder, part: OrderShare) -> Result<Order, JoinError> {
        let OrderShare { booking, amount, .. } = part;
        let join =
            || self.join_order(booking, order.lead, order.attempt, amount, CLUSTER, request_key());
        let mut joined = join().await;

        // The part may not have heard yet that an earlier attempt has failed.
        if joined.as_ref().is_err_and(|error| error.code() == Some(ErrorCode::PaymentInProgress))
            && let Ok(found) = self.order(booking).await
        {
            if let Some(earlier) = found.value.as_open_part() {
                drop(Box::pin(self.settle_parts(earlier)).await);
            }
            joined = join().await;
        }

        joined.map(|answered| answered.value).map_err(|error| JoinError { booking, error })
    }

    /// Fails a lead's attempt and frees its parts. Refused with `payment-fenced` if an intent is attached.
    pub async fn abort_order(&self, order: &CombinedOrder) -> Result<(), Error> {
        let CombinedOrder { lead, attempt, .. } = *order;

        // P6: otherwise another process could attach and charge an intent before the attempt fails.
        let closed = self.attach_intent(lead, attempt, NO_INTENT, CLUSTER, request_key()).await;
        if closed.is_ok() {
            self.fail_payment(lead, attempt, CANCELED, CLUSTER, request_key()).await?;
        }

        self.settle_parts(order).await?;
        closed.map(drop)
    }

    /// Makes the parts that `order` lists follow their lead. Returns false if its attempt is still open.
    ///
    /// If a restore has lost a part of a sold order, its share is refunded.
    pub async fn settle_parts(&self, order: &CombinedOrder) -> Result<bool, Error> {
        // An older read might not show the attempt yet, which would look like its failure.
        let lead = match self.from_replicas(Duration::ZERO).order(order.lead).await {
            Err(error) if error.code() == Some(ErrorCode::BookingNotFound) => None,
            found => Some(found?.value),
        };

        // If the lead is gone or no longer has this attempt, the parts get no payment, which frees them.
        let decided = lead
            .as_ref()
            .and_then(Order::as_lead)
            .filter(|combined| combined.attempt == order.attempt);
        if decided.is_some_and(|combined| combined.payment.is_none()) {
            return Ok(false);
        }

        let settlements = Vec::from_iter(order.parts().map(|part| {
            let payment = decided
                .filter(|combined| combined.shares.contains(&part))
                .and_then(|combined| combined.payment.clone());
            Box::pin(self.follow_lead(order, part.booking, payment))
        }));
        join_all(settlements).await.into_iter().collect::<Result<(), _>>().map(|()| true)
    }

    async fn follow_lead(
        &self,
        order: &CombinedOrder,
        part: BookingId,
        payment: Option<OrderPayment>,
    ) -> Result<(), Error> {
        let CombinedOrder { lead, attempt, .. } = order;
        let is_sold = payment.is_some();
        let clerk = payment
            .as_ref()
            .and_then(|payment| payment.clerk)
            .map_or_else(|| CLUSTER.into(), Principal::seller);

        match self.settle_part(part, *lead, *attempt, payment, clerk, request_key()).await {
            Err(error)
                if matches!(
                    error.code(),
                    Some(ErrorCode::BookingNotFound | ErrorCode::PaymentFenced)
                ) => {}
            settled => return settled.map(drop),
        }

        if is_sold {
            tracing::error!(%lead, %part, "a restore divided an order; refunding the share of its lost date");
            self.refund_part(*lead, part, CLUSTER, request_key()).await?;
        }
        Ok(())
    }
}
