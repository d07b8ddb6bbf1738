//! Changes the seating plan of an event that may have sold tickets.
//!
//! [`Client::preview_plan`] lists the bookings that a [`PlanChange`] affects, and [`Client::change_plan`] makes it.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_plan::change::PlanChange;
use rowlock_proto::seat_map::SeatMap;
use rowlock_proto::{BookingId, BookingState, ErrorCode, EventId, RequestKey, UserId};

use super::buyers::Order;
use super::plan_refusals::{Conflict, Sales, needs_bookings, refusal};
use crate::inventory::shared_attributes;
use crate::model::error::{Error, Refusal};
use crate::model::key::request_key;
use crate::model::types::{Answered, Event, SeatMapHash};
use crate::transport::client::Client;

/// Name in the feed of the command that changes a plan.
pub const COMMAND: &str = "replace-map";
/// The event's attribute with the hash of the map whose labels ticket holders have been told.
pub const ANNOUNCED_MAP: &str = shared_attributes::ANNOUNCED_MAP;
/// Limit of the seats that one change removes.
pub const SEATS_MAX: usize = 10_000;

const PAGE_BOOKINGS: u32 = 500;

/// The effect of a plan change on a seat. If several apply, the first is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Effect {
    Removed,
    Recategorised,
    Renamed,
    Moved,
    /// It gains or loses a mark, such as that of a wheelchair space.
    Remarked,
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
            Self::Remarked => "remarked",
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
    /// True if the booking keeps the seat for a subscriber who has not renewed yet.
    pub is_renewal: bool,
}

/// Removed seats that are withheld from the public sale. Seats that replace them would be on sale.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct WithheldSeats {
    /// True if they are allocated to a channel, and false if they are blocked.
    pub is_channel: bool,
    /// The channel's name, or the reason of the block.
    pub name: String,
    pub seats: Vec<u32>,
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
    pub withheld: Vec<WithheldSeats>,
    /// All reasons that prevent the change. [`Client::change_plan`] answers with the first.
    pub refusals: Vec<Refusal>,
}

impl PlanPreview {
    /// Returns the error that the change would get.
    pub fn check(&self) -> Result<(), Error> {
        self.refusals.first().map_or(Ok(()), |it| Err(Error::Refused(it.clone())))
    }

    /// Counts the booked seats and the other causes, such as standing areas, that prevent the change.
    pub fn conflicts(&self) -> usize {
        let seats = self.affected.iter().filter(|it| it.effect.is_conflict()).count();
        seats + self.refusals.iter().filter(|it| it.seats.is_empty()).count()
    }
}

/// Returns the seats that have another label in `after`.
pub fn renamed_seats(before: &SeatMap, after: &SeatMap) -> BTreeSet<u32> {
    let pairs = before.seats().zip(after.seats());
    let renamed = pairs.filter(|(old, new)| {
        [&old.1.name, &old.2.label, &old.3.label] != [&new.1.name, &new.2.label, &new.3.label]
    });
    renamed.map(|((index, ..), _)| index).collect()
}

fn is_open_renewal(order: &Order) -> bool {
    order.state == BookingState::Held && order.ledger.season.as_ref().is_some_and(|it| it.renewal)
}

impl Client {
    /// Finds the bookings that a change of this event's map affects, and all that prevents it. It changes nothing.
    pub async fn preview_plan(
        &self,
        event: &Event,
        mut change: PlanChange,
    ) -> Result<PlanPreview, Error> {
        let blocked = self.blocked(event.id).await?.value;
        let mut restored = blocked.removed;
        change.removed.retain(|seat| !restored.remove(seat));

        let mut affected = Box::pin(self.affected_seats(event.id, &change)).await?;
        let map = Box::pin(self.seat_map_of(event)).await?;
        let terms = self.terms(event.id, 0, 0).await?.value;
        let current = self.event(event.id).await?.value;

        // Only its booking tells a renewal from another hold.
        let has_holds = affected.iter().any(|it| it.state == BookingState::Held);
        let orders = if has_holds || needs_bookings(&map, &terms, &change) {
            Box::pin(self.all_orders(event.id)).await?
        } else {
            Vec::new()
        };
        let renewals: BTreeSet<BookingId> =
            orders.iter().filter(|it| is_open_renewal(it)).map(|it| it.id).collect();
        for it in &mut affected {
            it.is_renewal = renewals.contains(&it.booking);
        }

        let mut refusals = Vec::new();
        if change.removed.len() > SEATS_MAX {
            let detail = format!(
                "the plan lacks more than {SEATS_MAX} seats; remove them in several changes"
            );
            let limit = SEATS_MAX as u64;
            refusals.push(Refusal { limit, ..refusal(ErrorCode::TooManySeats, detail) });
        }
        let [removed, recategorised] = [Effect::Removed, Effect::Recategorised].map(|effect| {
            let seats = affected.iter().filter(|it| it.effect == effect);
            Vec::from_iter(seats.map(|it| Conflict {
                seat: it.seat,
                booking: it.booking,
                is_renewal: it.is_renewal,
            }))
        });
        let all_blocked =
            BTreeSet::from_iter(blocked.seats.iter().flat_map(|it| &it.seats).copied());
        let sales = Sales {
            event: &current,
            map: &map,
            from: event.spec.map,
            terms: &terms,
            blocked: &all_blocked,
            orders: &orders,
        };
        refusals.extend(sales.refusals(&change, &removed, &recategorised));

        let leaving: BTreeSet<u32> = change.removed.iter().copied().collect();
        let blocks = blocked.seats.iter().map(|it| (false, &it.reason, &it.seats));
        let channels = terms.channels.iter().map(|(it, _, seats)| (true, &it.name, seats));
        let withheld = blocks.chain(channels).filter_map(|(is_channel, name, seats)| {
            let seats = Vec::from_iter(seats.iter().copied().filter(|it| leaving.contains(it)));
            (!seats.is_empty()).then(|| WithheldSeats { is_channel, name: name.clone(), seats })
        });
        let withheld = withheld.collect();

        let (from, restored) = (event.spec.map, Vec::from_iter(restored));
        Ok(PlanPreview { event: event.id, from, change, restored, affected, withheld, refusals })
    }

    /// Makes a change, with the refusals of [`Self::replace_map`]. API servers then email the holders of renamed seats.
    /// If the preview has a refusal, nothing is sent. Safe to repeat with the same preview and key.
    ///
    /// Rights: the cluster checks none; the caller must.
    pub async fn change_plan(
        &self,
        preview: &PlanPreview,
        user: UserId,
        key: RequestKey,
    ) -> Result<Answered<()>, Error> {
        preview.check()?;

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
}

#[doc(hidden)]
impl Client {
    /// Returns the seats that changes of the plan have removed. They are still in the map, and blocked.
    pub async fn removed_seats(&self, event: EventId) -> Result<BTreeSet<u32>, Error> {
        Ok(self.blocked(event).await?.value.removed)
    }

    async fn all_orders(&self, event: EventId) -> Result<Vec<Order>, Error> {
        let mut orders = Vec::<Order>::new();
        loop {
            let after = orders.last().map_or(0, |it| it.id.locator().seq());
            let page = self.orders(event, after, PAGE_BOOKINGS).await?.value;
            let is_last = !page.more || page.items.is_empty();
            orders.extend(page.items);
            if is_last {
                return Ok(orders);
            }
        }
    }

    async fn affected_seats(
        &self,
        event: EventId,
        change: &PlanChange,
    ) -> Result<Vec<AffectedSeat>, Error> {
        let mut effects = BTreeMap::new();
        for (effect, seats) in [
            (Effect::Remarked, &change.remarked),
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
                let page = self.seat_history(event, seats, after_seq).await?.value;
                after = page.next;
                affected.extend(page.entries.into_iter().filter_map(|it| {
                    let (seat, booking, state) = (it.seat, it.booking, it.state);
                    let effect = *effects.get(&seat)?;
                    (it.is_owned() || effect == Effect::Recategorised).then_some(AffectedSeat {
                        seat,
                        effect,
                        booking,
                        state,
                        is_renewal: false,
                    })
                }));
            }
        }
        affected.sort_by_key(|it| (it.effect, it.seat));
        Ok(affected)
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
