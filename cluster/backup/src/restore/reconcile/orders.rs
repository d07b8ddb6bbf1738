//! Reconciles orders with their buyers' accounts, their shops' references, and the orders that they were moved to.

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::buyers::Order;
use rowlock_client::combined::BOOKINGS_MAX;
use rowlock_client::key::request_key;
use rowlock_client::moves::MoveState;
use rowlock_client::types::{BookingId, BookingState, ErrorCode, Event, OrganisationId, UserId};
use rowlock_client::{CLUSTER, Error};
use rowlock_cluster_base::reporter::Reporter;
use rowlock_facts::attributes::keys::booking::{CUSTOMER, REFERENCE};
use rowlock_facts::attributes::keys::shop_reference::{BOOKING, OTHER_DATES};
use rowlock_facts::attributes::names::ShopReference;
use rowlock_facts::attributes::{self, Patch};

use super::{CALLS_IN_FLIGHT, CLOCK_MARGIN_MS, Finding, PAGE, Reconciler, optional};
use crate::time;

/// Returns true if an order in this state keeps its shop's reference from others.
const fn keeps_reference(state: BookingState) -> bool {
    !matches!(state, BookingState::Expired | BookingState::Released | BookingState::RefundDue)
}

impl Reconciler<'_> {
    /// Reads the orders of all events that are not archived, a page at a time.
    pub(super) async fn orders(
        &self,
        events: &[Event],
        reporter: Reporter,
    ) -> Result<Vec<Finding>, Error> {
        let progress = reporter.progress("reconciling orders");
        progress.set_length(events.len() as u64);
        let mut found = Vec::new();
        for event in events {
            let mut after = (event.life.archived_ms == 0).then_some(0);
            while let Some(seq) = after {
                let page = self.client.orders(event.id, seq, PAGE).await?.value;
                after = page.items.last().filter(|_| page.more).map(|it| it.id.locator().seq());
                let checks = page.items.iter().map(|order| self.order(event, order));
                found.extend(
                    stream::iter(checks).buffer_unordered(CALLS_IN_FLIGHT).try_concat().await?,
                );
            }
            progress.inc(1);
        }
        progress.finish_and_clear();
        Ok(found)
    }

    async fn order(&self, event: &Event, order: &Order) -> Result<Vec<Finding>, Error> {
        let mut found = Box::pin(self.moves(order)).await?;
        let (id, user) = (order.id, order.user);
        if order.extras.buyer.is_some()
            && !order.desk
            && self.ends_before(id.slot(), user.slot())
            && self.client.account(user).await?.value.deleted
        {
            self.client.forget_buyer(id, user).await?;
            found.push(Finding::repaired("buyer-deleted", id, user));
        }
        let is_sold = order.state == BookingState::Confirmed;
        for holder in Vec::from_iter(order.extras.tickets.iter().filter_map(|it| it.holder)) {
            if is_sold && holder != user && self.is_lost(holder, id).await? {
                let action =
                    "The ticket still admits. If its holder has no copy, give the order new codes.";
                found.push(Finding::open("ticket-holder-lost", id, holder, action));
            }
        }
        let created = time::from_ms(order.created_ms.saturating_add(CLOCK_MARGIN_MS));
        if self.ends.iter().all(|it| created < it.until) || !keeps_reference(order.state) {
            return Ok(found);
        }
        let attributes = attributes::read(&self.client, id).await?;
        if let Some((seller, reference)) = event.spec.organisation.zip(attributes.text(REFERENCE)) {
            found.extend(Box::pin(self.reference(order, seller, reference)).await?);
        }
        let has_address = order.extras.buyer.as_deref().is_some_and(|it| !it.email.is_empty());
        let needs_account = is_sold && !(order.desk || has_address || attributes.has(CUSTOMER));
        if needs_account
            && self.may_lack(user.slot(), order.created_ms)
            && self.is_lost(user, id).await?
        {
            let action = "The tickets still admit. If the buyer can't sign in, enter their email address in the order, \
                          and send its link. Users of outside tokens never had an account, and are not affected.";
            found.push(Finding::open("account-lost", id, user, action));
        }
        Ok(found)
    }

    async fn is_lost(&self, user: UserId, order: BookingId) -> Result<bool, Error> {
        Ok(self.ends_before(user.slot(), order.slot())
            && optional(self.client.user(user).await)?.is_none()
            && !self.client.account(user).await?.value.deleted)
    }

    async fn reference(
        &self,
        order: &Order,
        seller: OrganisationId,
        reference: &str,
    ) -> Result<Option<Finding>, Error> {
        let (id, holder) = (order.id, ShopReference::of(seller, reference));
        let stored = attributes::read(&self.client, holder).await?;
        // An unreadable claim is repaired like a missing one.
        let mut claimants = Vec::from_iter(stored.get_or_log(BOOKING));
        claimants.extend(stored.get_or_log(OTHER_DATES).unwrap_or_default());
        if claimants.contains(&id) {
            return Ok(None);
        }

        let action = "The reference leads to another order: tell the shop to use this one's id.";
        let taken = Finding::open("reference-taken", id, reference, action);

        // Only one customer's orders for different dates may share a reference.
        let mut ids = Vec::new();
        for claimant in claimants {
            let other = optional(self.client.booking(claimant).await)?;
            let Some(other) = other.filter(|it| keeps_reference(it.state)) else { continue };
            ids.push(claimant);
            if other.user != order.user || other.event == order.event || ids.len() >= BOOKINGS_MAX {
                return Ok(Some(taken));
            }
        }

        ids.push(id);
        let first = ids.remove(0);
        let patch = Patch::default()
            .only_if_unchanged(BOOKING, &stored)
            .only_if_unchanged(OTHER_DATES, &stored)
            .set(BOOKING, first)
            .set(OTHER_DATES, ids);
        match attributes::write(&self.client, holder, patch, CLUSTER, request_key()).await {
            Ok(()) => Ok(Some(Finding::repaired("reference-unclaimed", id, reference))),
            Err(error) if error.code() == Some(ErrorCode::AlreadyExists) => Ok(Some(taken)),
            Err(error) => Err(error),
        }
    }

    async fn moves(&self, order: &Order) -> Result<Vec<Finding>, Error> {
        let mut found = Vec::new();
        for done in &order.ledger.moves {
            let plan = &done.plan;
            // In stored data, attempt 0 may have completed a move, which the new order does not record.
            if done.state != MoveState::Done || plan.attempt == 0 {
                continue;
            }
            let other_id = if order.id == plan.old { plan.new } else { plan.old };
            let other = optional(self.client.order(other_id).await)?;
            if other.as_ref().is_some_and(|it| it.ledger.moves.iter().any(|it| it.plan == *plan)) {
                continue;
            }
            found.push(if order.id == plan.old || other.is_some_and(|it| it.state.was_sold()) {
                let action = "Start an API server, which completes the move or refunds it. Then run `rowctl verify`.";
                Finding::open("move-divided", order.id, other_id, action)
            } else {
                let action = "These tickets are valid, and were paid with the lost order: don't refund that as a lost sale.";
                Finding::open("move-origin-lost", order.id, other_id, action)
            });
        }
        Ok(found)
    }
}
