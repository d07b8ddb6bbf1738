//! Money apart from normal payments through a provider: sales without a payment provider, payments that are captured
//! separately, chargebacks, and an event's sums.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::money_command::Kind as Deed;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::terms_command::Kind as Ask;
use rowlock_proto::{BookingId, EventId, OrganisationId, RequestKey, ShardId, UserId, v1};
pub use rowlock_types::money::{ChargebackOrder, DirectSale, Paper, Tender};

use crate::inventory::terms::terms_command;
use crate::model::error::Error;
use crate::model::key;
use crate::model::principal::{CLUSTER, Principal};
pub use crate::model::types::money::{BookingMoney, Chargeback, EventMoney, MoneyChange, Receipt};
use crate::model::types::{Answered, Booking, Cart, Event, Page};
use crate::sales::ledger::ChargebackShift;
use crate::transport::calls::{PAGE_ITEMS, commands};
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, booking, case, done};

/// The money by which [`Client::events_with_unfinished_money`] selects events.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnfinishedMoney {
    /// A booking is in payment.
    OpenAttempts,
    OwedRefunds,
    /// Either of the two.
    Any,
}

#[doc(hidden)]
impl Client {
    commands! {
        principal: impl Into<Principal>;

        /// Sells a live hold without a payment provider. The holder may do so if it costs nothing; all else needs the
        /// cluster's own principal, and the caller must have checked that a seller is asking.
        ///
        /// Rights: the cluster accepts only the booking's user and `CLUSTER`, and a payment only from `CLUSTER`.
        pub async fn confirm_direct(id: BookingId, sale: DirectSale) -> Booking {
            money(id, Deed::ConfirmDirect(sale.into_wire()))
        } => booking;

        /// Records that a bank took money back. Needs the cluster's own principal.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn mark_chargeback(id: BookingId, order: ChargebackOrder) -> Booking {
            money(id, Deed::MarkChargeback(order.into_wire()))
        } => booking;

        /// Records that the money of a chargeback came back; refunds that the chargeback had covered are owed now.
        /// Needs the cluster's own principal.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn reverse_chargeback(id: BookingId, reference: &str) -> Booking {
            money(id, Deed::ReverseChargeback(reference.to_owned()))
        } => booking;

        /// Lets the refunds of one booking deduct a chargeback that another one records. Send it to `shift.from`, which
        /// gives what it can. Then send the shift that its ledger lists to `shift.to`, and again after a reversal. It is
        /// safe to repeat.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn shift_chargeback(id: BookingId, shift: ChargebackShift) -> Booking {
            money(id, Deed::ShiftChargeback(shift.into_wire()))
        } => booking;
    }

    commands! {
        principal: UserId;

        /// Records that the provider has authorised an attempt: its seats stay from here on, and it may be captured.
        /// Then `confirm_payment` says that it was, or `fail_payment` that it can't be.
        ///
        /// Rights: the cluster accepts only the booking's user and `CLUSTER`.
        pub async fn commit_authorized(id: BookingId, attempt: u32, intent: &str) -> Booking {
            let commit = v1::CommitAuthorized { attempt, intent: intent.to_owned() };
            money(id, Deed::CommitAuthorized(commit))
        } => booking;

        /// Reports an open attempt that the caller can't finish. The feed has one
        /// [`PaymentUnresolved`](crate::types::ChangeDetail::PaymentUnresolved) for it, whatever the keys. Refused with
        /// `payment-fenced` if the attempt has ended or has no intent.
        ///
        /// Rights: the cluster accepts only `CLUSTER`; the caller checks who is asking.
        pub async fn report_unresolved_payment(id: BookingId, attempt: u32) -> () {
            money(id, Deed::ReportUnresolved(attempt))
        } => done;
    }

    /// Holds places for a customer at the desk, all or none: also while the sale is paused or before it has opened,
    /// without a pass of the waiting room, and without the limits per user. The booking is the seller's, and the
    /// caller must have checked that they may sell. `code` opens a channel; empty: none.
    ///
    /// Rights: acts as `CLUSTER`; the caller checks who is asking.
    pub async fn hold_at_desk(
        &self,
        event: EventId,
        cart: Cart,
        code: &str,
        seller: UserId,
        key: RequestKey,
    ) -> Result<Answered<Booking>, Error> {
        let cart = Some(cart.in_event(event));
        let code = code.to_owned();
        let hold = v1::HoldAtDesk { cart, code, seller: seller.into_wire() };
        let kind = terms_command(Ask::HoldAtDesk(hold));

        self.write(event.slot(), Principal::seller(seller), key, kind, booking).await
    }

    /// Stores a receipt or credit note of a sold booking, unless there is one at its place. It never appears in the
    /// feed.
    pub async fn keep_paper(&self, id: BookingId, paper: Paper) -> Result<Answered<()>, Error> {
        let kind = money(id, Deed::KeepPaper(paper.into_wire()));
        self.write(id.slot(), CLUSTER, key::request_key(), kind, done).await
    }

    /// Returns the receipts and credit notes of a booking, in the order in which they were issued.
    pub async fn papers(&self, id: BookingId) -> Result<Answered<Vec<Paper>>, Error> {
        let query = v1::GetPapers { booking: id.into_wire() };
        self.read(id.slot(), Query::GetPapers(query), case!(Found::Papers(all) => all.papers)).await
    }

    /// Returns an event's sums of money received and refunded.
    pub async fn event_money(&self, event: EventId) -> Result<Answered<EventMoney>, Error> {
        let query = v1::GetEventMoney { event: event.into_wire() };
        self.read(event.slot(), Query::GetEventMoney(query), case!(Found::EventMoney)).await
    }

    /// Events of one shard that have `money`, by id, after `after`. With an `organisation`, only its events.
    ///
    /// A node of 0.3.0 lists all events that are not archived, so the caller must check the organisation too.
    pub async fn events_with_unfinished_money(
        &self,
        shard: ShardId,
        money: UnfinishedMoney,
        organisation: Option<OrganisationId>,
        after: Option<EventId>,
    ) -> Result<Answered<Page<Event>>, Error> {
        let filter = v1::MoneyFilter {
            open_attempts: money != UnfinishedMoney::OwedRefunds,
            owed_refunds: money != UnfinishedMoney::OpenAttempts,
            organisation: organisation.into_wire(),
        };
        let kind = Query::ListEvents(v1::ListEvents {
            after: after.into_wire(),
            limit: PAGE_ITEMS,
            unfinished_money: Some(filter),
        });

        let page = case!(Found::Events(list) => (list.events, list.more));
        self.read(self.slot_of(shard)?, kind, page).await
    }
}

pub(crate) fn money(booking: BookingId, kind: Deed) -> Kind {
    Kind::Money(v1::MoneyCommand { booking: booking.into_wire(), kind: Some(kind) })
}
