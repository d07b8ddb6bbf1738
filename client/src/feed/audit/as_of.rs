//! State of an event at a revision or at a time, folded from its changes.
//!
//! The feed says everything that happened to places and bookings, so what they were at any moment follows
//! from the changes up to there, as far back as the feed reaches. [`EventAsOf::take`] is that computation,
//! without I/O; [`Client::event_as_of`] is the loop around it. A hold counts as held until its end is in
//! the feed.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::{BookingId, EventId, UserId};

use super::{AuditHead, Chain};
use crate::feed::restores::Restores;
use crate::feed::watch::WatchError;
use crate::inventory::life::LATE_REFUND;
use crate::inventory::terms::TermsChange;
use crate::model::error::Error;
use crate::model::types::{BookingState, Change, ChangeKind, EventState, SeatsReturned};
use crate::sales::money::MoneyChange;
use crate::transport::client::Client;

/// End of the changes that count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Until {
    /// All changes up to this revision of the shard.
    Revision(u64),
    /// All changes made up to this time, by the shard's replicated clock, in milliseconds.
    Time(u64),
}

/// Past state of a seat that was not simply free.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SeatAsOf {
    Held(BookingId),
    Sold(BookingId),
    Blocked,
    /// Free, but only for customers with an access code.
    Kept,
}

/// Past state of a booking.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BookingAsOf {
    /// `None`: the booking never had seats, and the feed does not name the user of places in areas.
    pub user: Option<UserId>,
    pub state: BookingState,
    /// Places that it had then.
    pub seats: BTreeSet<u32>,
    pub areas: BTreeMap<u32, u32>,
    /// Tickets to which something had happened, by the numbers of their places.
    pub tickets: BTreeMap<u32, TicketAsOf>,
    /// By their numbers.
    pub refunds: BTreeMap<u32, RefundAsOf>,
}

/// Past state of a ticket that was not simply the buyer's and unused.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TicketAsOf {
    /// The holder, if it had been passed on.
    pub holder: Option<UserId>,
    /// The door that had let it in.
    pub door: Option<String>,
    pub void: bool,
}

/// Money that was to go back to the customer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RefundAsOf {
    /// In minor units.
    pub amount: u64,
    pub paid: bool,
}

impl RefundAsOf {
    /// Returns a refund that was just decided. A refund of 0 counts as paid.
    const fn owed(amount: u64) -> Self {
        Self { amount, paid: amount == 0 }
    }
}

/// An event as it was.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EventAsOf {
    /// Revision of the shard's last change that counts.
    pub revision: u64,
    pub time_ms: u64,
    /// `None`: the event did not exist yet.
    pub state: Option<EventState>,
    pub bookings: BTreeMap<BookingId, BookingAsOf>,
    pub blocked: BTreeSet<u32>,
    /// Number of places of areas that were not for sale, by area and reason.
    pub blocked_places: BTreeMap<(u32, String), u32>,
    /// Seats that are allocated to a channel, and for which.
    pub kept: BTreeMap<u32, String>,
}

/// Reason why the past state of an event can't be computed.
#[derive(Debug, thiserror::Error)]
pub enum AsOfError {
    #[error(
        "the changes up to revision {oldest} are gone, and some of them may be about the event"
    )]
    Compacted { oldest: u64 },
    #[error("the shard is only at revision {newest}")]
    Ahead { newest: u64 },
    #[error("change {0} has an unknown type: upgrade this program")]
    Kind(u64),
    #[error("the stored changes can't be read: {0}")]
    Kept(#[from] std::io::Error),
    #[error(transparent)]
    Feed(WatchError),
    #[error(transparent)]
    Cluster(#[from] Error),
}

impl EventAsOf {
    /// Takes the next change that is about `event`.
    pub fn take(&mut self, event: EventId, kind: &ChangeKind) {
        match kind {
            ChangeKind::EventChanged { state, .. } => self.state = Some(*state),
            ChangeKind::SeatsHeld { booking, user, seats, .. } => {
                let held = self.booking(*booking);
                (held.user, held.state) = (Some(*user), BookingState::Held);
                held.seats.extend(seats);
            }
            ChangeKind::PaymentStarted { booking, .. } => {
                self.booking(*booking).state = BookingState::Paying;
            }
            // If the hold has expired, its places come back by a change of their own.
            ChangeKind::PaymentFailed { booking, .. } => {
                self.booking(*booking).state = BookingState::Held;
            }
            ChangeKind::SeatsSold { booking, user, seats, .. } => {
                let sold = self.booking(*booking);
                (sold.user, sold.state) = (Some(*user), BookingState::Confirmed);
                // Seats that it held; or others, by exchange; or its old ones again, for a payment that came late.
                sold.seats.extend(seats);
            }
            ChangeKind::RefundOwed { booking, amount, .. } => {
                let its = self.booking(*booking);
                its.state = BookingState::RefundDue;
                its.refunds.insert(LATE_REFUND, RefundAsOf::owed(*amount));
            }
            ChangeKind::PlacesRefunded { booking, refund, amount, .. } => {
                let refunds = &mut self.booking(*booking).refunds;
                // The part that the desk pays was in an earlier change, under numbers of its own.
                let at_desk: u64 = refunds.range(refund..).map(|(_, part)| part.amount).sum();
                let rest = RefundAsOf::owed(amount.saturating_sub(at_desk));
                refunds.entry(*refund).or_insert(rest);
            }
            ChangeKind::Money {
                booking,
                change:
                    MoneyChange::DeskRefundOwed { refund, amount }
                    | MoneyChange::RefundCut { refund, amount },
            } => {
                self.booking(*booking).refunds.insert(*refund, RefundAsOf::owed(*amount));
            }
            ChangeKind::RefundSettled { booking, refund, .. } => {
                if let Some(refund) = self.booking(*booking).refunds.get_mut(refund) {
                    refund.paid = true;
                }
            }
            ChangeKind::PlacesChanged { booking, areas, state, .. } => {
                let its = self.booking(*booking);
                if state.owns_seats() {
                    // Sold places replace the held ones; all others are added, by exchange.
                    if its.state != *state {
                        its.areas.clear();
                    }
                    for &(area, count) in areas {
                        *its.areas.entry(area).or_default() += count;
                    }
                    its.state = *state;
                } else {
                    its.give_back_places(areas, *state);
                }
            }
            ChangeKind::SeatsReturned(back) => self.returned(back),
            ChangeKind::HoldsExpired(holds) => {
                holds.iter().filter(|hold| hold.event == event).for_each(|it| self.returned(it));
            }
            ChangeKind::TicketTransferred { booking, place, to, .. } => {
                self.ticket(*booking, *place).holder = Some(*to);
            }
            ChangeKind::TicketRedeemed { booking, place, door } => {
                self.ticket(*booking, *place).door = Some(door.clone());
            }
            ChangeKind::TicketUnredeemed { booking, place } => {
                self.ticket(*booking, *place).door = None;
            }
            ChangeKind::TicketVoided { booking, place, .. } => {
                self.ticket(*booking, *place).void = true;
            }
            ChangeKind::Money { booking, change: MoneyChange::PaymentCommitted { .. } } => {
                self.booking(*booking).state = BookingState::Capturing;
            }
            ChangeKind::SeatsBlocked { seats, .. } => self.blocked.extend(seats),
            ChangeKind::SeatsUnblocked { seats, .. } => {
                self.blocked.retain(|seat| !seats.contains(seat));
            }
            ChangeKind::PlacesBlocked { area, count, reason, .. } => {
                self.blocked_places.insert((*area, reason.clone()), *count);
                self.blocked_places.retain(|_, count| *count > 0);
            }
            ChangeKind::Terms { change: TermsChange::SeatsKept { channel, seats }, .. } => {
                self.kept.extend(seats.iter().map(|&seat| (seat, channel.clone())));
            }
            ChangeKind::Terms { change: TermsChange::SeatsFreed(seats), .. } => {
                self.kept.retain(|seat, _| !seats.contains(seat));
            }
            ChangeKind::Terms { change: TermsChange::ChannelReleased(channel), .. } => {
                self.kept.retain(|_, of| of != channel);
            }
            ChangeKind::IntentAttached { .. }
            | ChangeKind::VenuePut { .. }
            | ChangeKind::UserChanged { .. }
            | ChangeKind::Organisation(_)
            | ChangeKind::SeatMapSealed { .. }
            | ChangeKind::HoldExtended { .. }
            | ChangeKind::ScanConflict { .. }
            | ChangeKind::Money { .. }
            | ChangeKind::Queue { .. }
            | ChangeKind::Consumer { .. }
            | ChangeKind::Waitlist { .. }
            | ChangeKind::Terms { .. }
            | ChangeKind::Other => {}
        }
    }

    fn booking(&mut self, id: BookingId) -> &mut BookingAsOf {
        self.bookings.entry(id).or_insert_with(|| BookingAsOf {
            user: None,
            state: BookingState::Held,
            seats: BTreeSet::new(),
            areas: BTreeMap::new(),
            tickets: BTreeMap::new(),
            refunds: BTreeMap::new(),
        })
    }

    fn ticket(&mut self, id: BookingId, place: u32) -> &mut TicketAsOf {
        self.booking(id).tickets.entry(place).or_default()
    }

    fn returned(&mut self, back: &SeatsReturned) {
        self.booking(back.booking).give_back_seats(&back.seats, back.state);
    }

    /// Every seat that was not simply free.
    pub fn seats(&self) -> BTreeMap<u32, SeatAsOf> {
        let kept = self.kept.keys().map(|&seat| (seat, SeatAsOf::Kept));
        let blocked = self.blocked.iter().map(|&seat| (seat, SeatAsOf::Blocked));
        let owned = self.bookings.iter().filter(|(_, booking)| booking.state.owns_seats());
        let owned = owned.flat_map(|(&id, booking)| {
            let sold = booking.state == BookingState::Confirmed;
            let state = if sold { SeatAsOf::Sold(id) } else { SeatAsOf::Held(id) };
            booking.seats.iter().map(move |&seat| (seat, state))
        });
        // A seat that is kept may be held by a customer with an access code: the last entry counts.
        kept.chain(blocked).chain(owned).collect()
    }
}

impl BookingAsOf {
    fn give_back_seats(&mut self, seats: &[u32], into: BookingState) {
        self.seats.retain(|seat| !seats.contains(seat));
        self.end_if_empty(into);
    }

    fn give_back_places(&mut self, areas: &[(u32, u32)], into: BookingState) {
        for (area, count) in areas {
            if let Some(left) = self.areas.get_mut(area) {
                *left = left.saturating_sub(*count);
            }
        }
        self.areas.retain(|_, left| *left > 0);
        self.end_if_empty(into);
    }

    /// Ends the booking in state `into`, unless it keeps some of its places.
    fn end_if_empty(&mut self, into: BookingState) {
        if self.seats.is_empty() && self.areas.is_empty() {
            self.state = into;
        }
    }
}

/// The changes of a shard, one after the other, folded into one event up to a moment.
struct Fold {
    event: EventId,
    chain: Chain,
    until: Until,
    /// The last revision that can count.
    end: u64,
    was: EventAsOf,
    /// Changes up to this revision are deleted; 0: none are.
    floor: u64,
    restores: Restores,
}

impl Fold {
    fn is_done(&self) -> bool {
        self.position() >= self.end
    }

    /// Returns the revision that the next change follows.
    fn position(&self) -> u64 {
        self.restores.continues_after(self.was.revision)
    }

    /// Takes the shard's next change; `false`: it is past the end, as are all that follow.
    fn take(&mut self, change: &Change) -> Result<bool, AsOfError> {
        if self.restores.is_lost(change.revision) {
            return Ok(true);
        }
        let late = matches!(self.until, Until::Time(at_ms) if change.time_ms > at_ms);
        if late || change.revision > self.end {
            return Ok(false);
        }
        if change.revision > self.position() + 1 {
            self.skip_to(change.revision - 1)?;
        }
        let is_its = self.chain.is_about(&change.kind).ok_or(AsOfError::Kind(change.revision))?;
        if is_its {
            let begins =
                matches!(change.kind, ChangeKind::EventChanged { state: EventState::Draft, .. });
            if self.floor > 0 && self.was.state.is_none() && !begins {
                return Err(AsOfError::Compacted { oldest: self.floor });
            }
            self.was.take(self.event, &change.kind);
        }
        (self.was.revision, self.was.time_ms) = (change.revision, change.time_ms);
        Ok(true)
    }

    /// Skips the changes up to `oldest`, which are deleted. The others may still cover the whole event.
    fn skip_to(&mut self, oldest: u64) -> Result<(), AsOfError> {
        if self.was.state.is_some() || oldest <= self.was.revision {
            return Err(AsOfError::Compacted { oldest });
        }
        (self.was.revision, self.floor) = (oldest, oldest);
        Ok(())
    }

    /// Returns the event. Fails if changes are deleted and the event's creation was not seen, since it may be among
    /// them.
    fn end(self) -> Result<EventAsOf, AsOfError> {
        if self.floor > 0 && self.was.state.is_none() {
            return Err(AsOfError::Compacted { oldest: self.floor });
        }
        Ok(self.was)
    }
}

#[doc(hidden)]
impl Client {
    /// Returns the past state of an event. The feed must reach back to the event's beginning: see
    /// [`AsOfError::Compacted`].
    pub async fn event_as_of(&self, event: EventId, until: Until) -> Result<EventAsOf, AsOfError> {
        self.event_as_of_with(event, until, std::iter::empty()).await
    }

    /// Like [`Self::event_as_of`], with changes of the event's shard that were kept elsewhere, in their order. The
    /// feed need only have those that followed. Changes that a restore lost are skipped.
    pub async fn event_as_of_with(
        &self,
        event: EventId,
        until: Until,
        kept: impl Iterator<Item = std::io::Result<Change>> + Send,
    ) -> Result<EventAsOf, AsOfError> {
        let (AuditHead { revision: newest, .. }, event_no) = self.audit_head(event).await?.value;
        let end = match until {
            Until::Revision(revision) if revision > newest => {
                return Err(AsOfError::Ahead { newest });
            }
            Until::Revision(revision) => revision,
            Until::Time(_) => newest,
        };
        let (shard, chain) = (self.shard_of(event.slot()), Chain::of(event, event_no));
        let (was, restores) = (EventAsOf::default(), self.restores(event).await?.value);
        let mut fold = Fold { event, chain, until, end, was, floor: 0, restores };
        for change in kept {
            if !fold.take(&change?)? {
                return fold.end();
            }
        }
        let mut feed = self.watch(shard, fold.position());
        while !fold.is_done() {
            let batch = match feed.next().await {
                Ok(batch) => batch,
                Err(WatchError::Compacted { oldest: Some(oldest) }) => {
                    fold.skip_to(oldest)?;
                    feed = self.watch(shard, oldest);
                    continue;
                }
                Err(error) => return Err(AsOfError::Feed(error)),
            };
            for change in &batch.changes {
                if !fold.take(change)? {
                    return fold.end();
                }
            }
        }
        fold.end()
    }
}

#[cfg(test)]
mod tests;
