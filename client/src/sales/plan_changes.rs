//! Changes the seating plan of an event that may have sold tickets. Needs cluster version 3.
//!
//! [`Client::preview_plan`] lists the bookings that a [`PlanChange`] affects, and [`Client::change_plan`] makes it.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_plan::change::PlanChange;
use rowlock_proto::seat_map::SeatMap;
use rowlock_proto::{BookingId, BookingState, ErrorCode, EventId, RequestKey, UserId};

use crate::inventory::shared_attributes;
use crate::model::error::Error;
use crate::model::key::request_key;
use crate::model::types::{Answered, Event, SeatMapHash};
use crate::transport::client::Client;

/// Name in the feed of the command that changes a plan.
pub const COMMAND: &str = "replace-map";
/// The event's attribute with the hash of the map whose labels ticket holders have been told.
pub const ANNOUNCED_MAP: &str = shared_attributes::ANNOUNCED_MAP;
/// Limit of the seats that one change removes.
pub const SEATS_MAX: usize = 10_000;

/// The effect of a plan change on a seat. If several apply, the first is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Effect {
    Removed,
    Recategorised,
    Renamed,
    Moved,
}

impl Effect {
    /// True if a booked seat with this effect makes the cluster refuse the change.
    pub const fn is_conflict(self) -> bool {
        matches!(self, Self::Removed | Self::Recategorised)
    }

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Removed => "removed",
            Self::Recategorised => "recategorised",
            Self::Renamed => "renamed",
            Self::Moved => "moved",
        }
    }
}

/// A changed seat that a booking has. For a new category, also one that it had.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct AffectedSeat {
    pub seat: u32,
    pub effect: Effect,
    pub booking: BookingId,
    pub state: BookingState,
}

/// A change, compared with the event's bookings.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PlanPreview {
    pub event: EventId,
    /// The map that the change was computed from.
    pub from: SeatMapHash,
    /// Its lists leave out the seats that an earlier change has removed.
    pub change: PlanChange,
    /// Removed seats that the plan has again.
    pub restored: Vec<u32>,
    /// Conflicts come first.
    pub affected: Vec<AffectedSeat>,
}

/// Returns the seats that have another label in `after`.
pub fn renamed_seats(before: &SeatMap, after: &SeatMap) -> BTreeSet<u32> {
    let pairs = before.seats().zip(after.seats());
    let renamed = pairs.filter(|(old, new)| {
        [&old.1.name, &old.2.label, &old.3.label] != [&new.1.name, &new.2.label, &new.3.label]
    });
    renamed.map(|((index, ..), _)| index).collect()
}

impl Client {
    /// Returns the seats that changes of the plan have removed. They are still in the map, and blocked.
    pub async fn removed_seats(&self, event: EventId) -> Result<BTreeSet<u32>, Error> {
        let (_, removed) = self.blocked_with_removed(event).await?.value;
        Ok(removed)
    }

    /// Finds the bookings that a change of this event's map affects. It changes nothing.
    pub async fn preview_plan(
        &self,
        event: &Event,
        mut change: PlanChange,
    ) -> Result<PlanPreview, Error> {
        let mut restored = self.removed_seats(event.id).await?;
        change.removed.retain(|seat| !restored.remove(seat));

        let mut effects = BTreeMap::new();
        for (effect, seats) in [
            (Effect::Moved, &change.moved),
            (Effect::Renamed, &change.renamed),
            (Effect::Recategorised, &change.recategorised),
            (Effect::Removed, &change.removed),
        ] {
            effects.extend(seats.iter().map(|&seat| (seat, effect)));
        }
        let mut affected = Vec::new();
        for seats in Vec::from_iter(effects.keys().copied()).chunks(SEATS_MAX) {
            let mut after = Some(0);
            while let Some(after_seq) = after {
                let page = self.seat_history(event.id, seats, after_seq).await?.value;
                after = page.next;
                affected.extend(page.entries.into_iter().filter_map(|it| {
                    let (seat, booking, state) = (it.seat, it.booking, it.state);
                    let effect = *effects.get(&seat)?;
                    (it.is_owned() || effect == Effect::Recategorised).then_some(AffectedSeat {
                        seat,
                        effect,
                        booking,
                        state,
                    })
                }));
            }
        }
        affected.sort_by_key(|it| (it.effect, it.seat));
        let (from, restored) = (event.spec.map, Vec::from_iter(restored));
        Ok(PlanPreview { event: event.id, from, change, restored, affected })
    }

    /// Makes a change, with the refusals of [`Self::replace_map`]. API servers then email the holders of renamed seats.
    /// Safe to repeat under the same key.
    ///
    /// Rights: the cluster checks none; the caller must.
    pub async fn change_plan(
        &self,
        preview: &PlanPreview,
        user: UserId,
        key: RequestKey,
    ) -> Result<Answered<()>, Error> {
        let PlanPreview { event, from, ref change, .. } = *preview;
        let bytes = change.map.encode().map_err(|error| Error::unavailable(error.to_string()))?;
        let to = self.put_seat_map(event.slot(), &bytes, user).await?;
        if self.attributes(event.into()).await?.get(ANNOUNCED_MAP).is_none() {
            let first = shared_attributes::set_first_announced_map(from);
            match self.set_attributes(event.into(), first, user, request_key()).await {
                Err(error) if error.code() != Some(ErrorCode::AlreadyExists) => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        let replaced = self.replace_map(event, from, to, &change.removed, user, key).await?;
        // The map has changed, so a failure must not look as if nothing was done.
        self.restore_seats(preview, user).await.map_err(|_| Error::Unknown)?;
        Ok(replaced)
    }

    /// The last step of [`Self::change_plan`]: puts the restored seats back on sale.
    #[doc(hidden)]
    pub async fn restore_seats(&self, preview: &PlanPreview, user: UserId) -> Result<(), Error> {
        if preview.restored.is_empty() {
            return Ok(());
        }
        // After an earlier try, some may be sold.
        let removed = self.removed_seats(preview.event).await?;
        let seats =
            Vec::from_iter(preview.restored.iter().copied().filter(|it| removed.contains(it)));
        for seats in seats.chunks(SEATS_MAX) {
            self.unblock_seats(preview.event, seats, user, request_key()).await?;
        }
        Ok(())
    }
}
