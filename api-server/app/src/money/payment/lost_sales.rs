//! Works on the list of unmatched money: pays the refunds that operators ask for with `rowctl lost-sale`, and settles the
//! entries that a booking has taken since. `unmatched` writes the list. The server that reconciles the first shard does
//! this work, but any number of servers may do each step at once.
//!
//! The code handles these failures:
//! - The provider's answer is lost, two servers pay, or the list is restored: there is one key for the charge, and the
//!   provider is asked only for what is left of it. The same holds after a refund in its dashboard.
//! - The provider refuses: the entry is open again, with the reason. If it only accepts, the entry stays until it pays.
//! - The server lacks the charge's provider, and others may have it: the entry is left to them.
//! - The backup has the hold, and paying that again takes the old charge: the hold is released before the refund. If the
//!   customer was faster, nothing is refunded.
//! - The lost order was moved to a shard that ends later, and its charge pays for tickets there: the refund is refused.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::time::Duration;

use api_payments::provider::{self, NewRefund, with_timeout};
use api_payments::traffic::Work;
use futures_util::FutureExt as _;
use rowlock_client::key::request_key;
use rowlock_client::restores::LostSaleState::{self, Booked, Open, Refunded, Refunding};
use rowlock_client::restores::{LostSale, MoneyKind};
use rowlock_client::types::{Booking, BookingId, BookingState, ShardId};
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::lost_charge::MOVED_TO;
use rowlock_facts::attributes::names::LostCharge;
use rowlock_proto::ErrorCode;
use tokio_util::sync::CancellationToken;

use super::quota;
use super::reconcile::consumer_with_more_providers;
use super::refunds::{ask_provider, decided_total, whole_refund};
use super::unmatched::{self, read, store};
use crate::app::App;
use crate::app::supervisor::supervise;

const POLL: Duration = Duration::from_secs(1);
/// Pause while nothing is left to settle. A search or a provider's late webhook may still add a charge.
const IDLE_POLL: Duration = Duration::from_secs(10);
/// An entry that has not changed is checked again after this many polls.
const POLLS_PER_RETRY: u32 = 20;

/// Records that `order` has a share of a charge whose own order may be lost.
pub(crate) async fn note_move(app: &App, order: &Booking) -> Result<(), Error> {
    if order.intent.is_empty() {
        return Ok(());
    }
    let patch = Patch::default().set(MOVED_TO, order.id.reference());
    app.set_attributes(LostCharge::of(&order.intent), patch, CLUSTER, request_key()).await
}

/// Runs until `stop`.
pub async fn run(app: App, stop: CancellationToken) {
    supervise(app.clone(), "lost-sales", move |_| {
        let (app, stop) = (app.clone(), stop.clone());
        async move {
            Box::pin(stop.run_until_cancelled(watch(&app))).await;
        }
        .boxed()
    })
    .await;
}

async fn watch(app: &App) {
    let mut worker = Worker::default();
    loop {
        worker.tried.clear();
        for _ in 0..POLLS_PER_RETRY {
            app.reconciled_shards.until_on_duty(ShardId(0)).await;
            let is_complete =
                app.pending_restore.is_known() && app.pending_restore.since_ms().is_none();
            let is_settled = worker.poll(app).await.unwrap_or_else(|error| {
                tracing::debug!(%error, "settling lost sales failed; retrying");
                false
            });
            tokio::time::sleep(if is_complete && is_settled { IDLE_POLL } else { POLL }).await;
        }
    }
}

/// Works on each version of an entry once.
#[derive(Debug, Default)]
pub struct Worker {
    /// Numbers of entries, with the times of their changes.
    tried: BTreeSet<(u32, u64)>,
    /// For the number of a refund's entry, the sum that its bookings had decided when the provider was last read.
    compared: BTreeMap<u32, u64>,
}

impl Worker {
    /// Returns true if it found all charges settled. Nobody waits for its work on other entries.
    pub async fn poll(&mut self, app: &App) -> Result<bool, Error> {
        let mut entries = app.inventory.lost_sales(0).await?;
        entries.retain(|it| !it.state.is_settled());
        let (sales, others): (Vec<_>, Vec<_>) =
            entries.into_iter().partition(|it| it.kind == MoneyKind::Charge);

        // Only that check finds the charges that moved orders have.
        if app.pending_restore.are_moves_checked.load(Ordering::Acquire) {
            for sale in &sales {
                if self.tried.insert((sale.number, sale.changed_ms))
                    && let Some((state, note)) = Box::pin(advance(app, sale)).await?
                {
                    let changed_ms = store(app, sale, state, &note).await?;
                    self.tried.insert((sale.number, changed_ms));
                }
            }
        }

        for entry in &others {
            if entry.kind == MoneyKind::Refund
                && self.tried.insert((entry.number, entry.changed_ms))
            {
                Box::pin(self.compare_refund(app, entry)).await?;
            }
        }
        Ok(sales.is_empty())
    }

    /// Compares a refund with its bookings again, if those may have deducted it. No webhook would report that.
    async fn compare_refund(&mut self, app: &App, entry: &LostSale) -> Result<(), Error> {
        let bookings = unmatched::refunds::bookings_of(app, entry.booking).await?;
        let decided = decided_total(bookings.iter(), true);
        if self.compared.get(&entry.number) == Some(&decided) {
            return Ok(());
        }

        let turn = quota::await_turn(app, Work::LostSale).await;
        if let Ok(charge) = turn.run(with_timeout(app.provider.charge_of(&entry.payment))).await {
            Box::pin(unmatched::refunds::compare(app, entry.booking, &charge)).await?;
            self.compared.insert(entry.number, decided);
        }
        Ok(())
    }
}

pub(super) async fn find_booking(app: &App, id: BookingId) -> Result<Option<Booking>, Error> {
    match app.inventory.booking(id).await {
        Ok(found) => Ok(Some(found.value)),
        Err(Error::Refused(refusal)) if refusal.code == ErrorCode::BookingNotFound => Ok(None),
        Err(error) => Err(error),
    }
}

pub(super) const fn has_charge(booking: &Booking) -> bool {
    matches!(
        booking.state,
        BookingState::Confirmed | BookingState::Refunded | BookingState::RefundDue
    )
}

/// Does what an entry needs now. Returns its next state and note.
async fn advance(app: &App, sale: &LostSale) -> Result<Option<(LostSaleState, String)>, Error> {
    let booking = find_booking(app, sale.booking).await?;
    if booking.as_ref().is_some_and(|it| it.intent == sale.payment && has_charge(it)) {
        return Ok(Some((Booked, String::new())));
    }
    if let Some(order) = app.fresh_attributes(LostCharge::of(&sale.payment)).await?.get(MOVED_TO)? {
        let note = format!(
            "the charge also pays for order {order}: settle the rest at the provider, and resolve this"
        );
        return Ok(Some((Open, note)));
    }
    if sale.state != Refunding {
        return Ok(None);
    }
    if !app.provider.owns(&sale.payment) && consumer_with_more_providers(app).await?.is_some() {
        return Ok(None);
    }
    let turn = quota::await_turn(app, Work::LostSale).await;
    // A long list takes minutes, in which another server may have dealt with this entry.
    if read(app, sale.number).await?.as_ref() != Some(sale) {
        return Ok(None);
    }
    if booking.is_some_and(|it| !has_charge(&it)) {
        match app.inventory.release(sale.booking, CLUSTER, request_key()).await {
            Err(Error::Refused(it)) if it.code == ErrorCode::BookingStateConflict => {
                return Ok(Some((
                    Refunding,
                    "the customer is paying the booking again".to_owned(),
                )));
            }
            Err(Error::Refused(it)) if it.code == ErrorCode::BookingExpired => {}
            Ok(_) => {}
            Err(error) => return Err(error),
        }
    }
    // A provider's webhook makes the saga refund such a charge, under the same key.
    let refund = whole_refund(sale.booking, &sale.payment);
    Ok(Some(turn.run(pay(app, refund)).await))
}

async fn pay(app: &App, refund: NewRefund) -> (LostSaleState, String) {
    use provider::Error::{
        Down, NoIntent, NoResponse, Pending, Postponed, Refused, RefusedForGood,
    };
    match Box::pin(ask_provider(app, refund)).await {
        Ok(reference) => (Refunded, reference),
        Err(error @ (Refused(_) | RefusedForGood(_) | NoIntent(_))) => (Open, error.to_string()),
        Err(error @ Pending(_)) => (Refunding, error.to_string()),
        Err(NoResponse(_) | Down(_) | Postponed(_)) => {
            (Refunding, "the payment provider does not answer; retrying".to_owned())
        }
    }
}
