//! The seasons of a date, and the subscriptions of its leads. The commands are in `sales/season_records.rs`.
//!
//! Invariants:
//! - A date lists each of its seasons once.
//! - Each subscription belongs to the lead of a season ticket that has not been garbage-collected. A sold date may stand in
//!   for a lead that a restore has lost.
//! - A subscription has a reference only while its lead has a buyer, so every way of erasing a buyer erases both.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::error_code::ErrorCode;
use rowlock_types::Refusal;
use rowlock_types::money::season_records::Subscription;

use super::buyers::{block, bookings_of_block};
use super::context::Context;
use super::event::Event;
use super::eviction::ENTRY_BYTES;
use crate::record_key::RecordKey;
use crate::seats::booking::Booking;

/// Memory for a subscription with a short reference. Few have substitutes or prices of their own.
const SUBSCRIPTION_BYTES: usize = size_of::<Subscription>() + 3 * ENTRY_BYTES;

/// Subscriptions by the number of their lead.
#[derive(Clone, Debug, Default)]
pub(crate) struct Subscriptions(BTreeMap<u32, Subscription>);

impl Subscriptions {
    pub(crate) fn get(&self, seq: u32) -> Option<&Subscription> {
        self.0.get(&seq)
    }

    /// Estimates the memory that eviction frees.
    pub(crate) fn bytes(&self) -> usize {
        self.0.len() * SUBSCRIPTION_BYTES
    }

    /// Returns the block of each lead that has a subscription.
    pub(crate) fn blocks(&self) -> impl Iterator<Item = u32> {
        self.0.keys().copied().map(block)
    }

    pub(crate) fn of_block(&self, block: u32) -> Vec<(u32, &Subscription)> {
        self.0.range(bookings_of_block(block)).map(|(&seq, it)| (seq, it)).collect()
    }

    pub(crate) fn load(&mut self, block: Vec<(u32, Subscription)>) {
        self.0.extend(block);
    }
}

impl Event {
    /// Refuses a hold or a payment of a season that this date has closed. No date lists a season before version 5, so
    /// older logs replay as they did.
    pub(crate) fn check_season_open(&self, season: &str) -> Result<(), Refusal> {
        if self.seasons.iter().any(|known| known.is_closed && known.season == season) {
            let detail = "the season is being deleted".to_owned();
            return Err(Refusal { detail, ..Refusal::of(ErrorCode::SalePaused) });
        }
        Ok(())
    }

    /// Returns the subscription as this lead stores it. A writer may have read the reference before the buyer's erasure,
    /// and must not bring it back.
    pub(crate) fn storable_subscription(&self, seq: u32, mut wanted: Subscription) -> Subscription {
        if self.buyers.get(seq).is_none() {
            wanted.reference = String::new();
        }
        wanted
    }
}

impl Context<'_> {
    /// Stores a lead's subscription, without any check. The lead must have its buyer by now.
    pub(crate) fn store_subscription(&mut self, seq: u32, subscription: Subscription) {
        let subscription = self.event.storable_subscription(seq, subscription);
        self.event.subscriptions.0.insert(seq, subscription);
        self.touch_subscription(seq);
    }

    pub(super) fn erase_reference(&mut self, seq: u32) {
        let stored = self.event.subscriptions.0.get_mut(&seq);
        if let Some(subscription) = stored.filter(|it| !it.reference.is_empty()) {
            subscription.reference = String::new();
            self.touch_subscription(seq);
        }
    }

    pub(super) fn drop_subscription(&mut self, seq: u32) {
        if self.event.subscriptions.0.remove(&seq).is_some() {
            self.touch_subscription(seq);
        }
    }

    fn touch_subscription(&mut self, seq: u32) {
        self.outbox.touch(RecordKey::Subscriptions(self.event.no(), block(seq)));
    }
}

pub(crate) fn audit(event: &Event, found: &mut Vec<String>) {
    let id = event.id;
    let seasons: BTreeSet<&str> = event.seasons.iter().map(|it| it.season.as_str()).collect();
    if seasons.len() < event.seasons.len() {
        found.push(format!("{id}: it lists a season twice"));
    }

    for (&seq, subscription) in &event.subscriptions.0 {
        let may_have_one = |booking: &Booking| {
            booking.season().is_some_and(|date| date.lead.is_none() || booking.state().was_sold())
        };
        if !event.booking(seq).is_some_and(may_have_one) {
            found.push(format!("{id}: a subscription is stored for {seq}, which is no lead"));
        }
        if !subscription.reference.is_empty() && event.buyers.get(seq).is_none() {
            found.push(format!("{id}: booking {seq} has a subscriber's reference, but no buyer"));
        }
    }
}
