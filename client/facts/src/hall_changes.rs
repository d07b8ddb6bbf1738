//! The latest changes of a hall's seating plan, and the ones that each date has followed. With them, the seats of any date
//! can be named as the hall names them today.
//!
//! A change is recorded just before the hall gets its plan. If the program fails between the two, the hall still has the
//! plan that the record replaces. Such a record is ignored, and the next one overwrites it.
//!
//! A date gets its record when it follows a change, when it is created or copied after one, and before a change of its own.

use rowlock_client::types::{Event, EventId, VenueId};
use rowlock_client::{Client, Error, Principal};
use rowlock_proto::seat_map::SeatMap;
use rowlock_proto::{RequestKey, SeatMapHash, Slot, UserId};

use crate::attributes::keys::event::HALL_FOLLOWED;
use crate::attributes::keys::hall::CHANGES;
use crate::attributes::names::HallRecord;
use crate::attributes::values::{Followed, HallChange};
use crate::attributes::{self, Patch};
use crate::hall_renames::renamed;

/// Older changes are dropped. Dates that have missed one of those count as unknown.
const CHANGES_MAX: usize = 24;

/// The changes that have led to a hall's plan.
#[derive(Debug, Default)]
pub struct History {
    /// `None` if a restore has lost the hall.
    pub plan: Option<SeatMapHash>,
    /// The oldest comes first.
    pub changes: Vec<HallChange>,
    /// The number of the oldest.
    first: u32,
    /// The number that the next change gets.
    next: u32,
}

impl History {
    pub async fn read(client: &Client, hall: VenueId) -> Result<Self, Error> {
        let plan = match client.venue(hall).await {
            Ok(found) => found.value.venue.map,
            Err(Error::Refused(_)) => return Ok(Self::default()),
            Err(error) => return Err(error),
        };

        let mut changes = attributes::read(client, HallRecord::of(hall)).await?.entries(CHANGES)?;
        changes.sort_by_key(|(number, _)| *number);
        let first = changes.first().map_or(0, |(number, _)| *number);
        if changes.last().is_some_and(|(_, change)| change.before == plan) {
            changes.pop();
        }

        let next = changes.last().map_or(first, |(number, _)| number + 1);
        let changes = changes.into_iter().map(|(_, change)| change).collect();
        Ok(Self { plan: Some(plan), changes, first, next })
    }

    fn change(&self, number: u32) -> Option<&HallChange> {
        self.changes.get(number.checked_sub(self.first)? as usize)
    }

    fn up_to(&self, count: u32, map: SeatMapHash) -> Followed {
        let last = count.checked_sub(1).and_then(|number| self.change(number));
        Followed { count, map, last: last.map(|change| change.after) }
    }

    /// Returns the record of a date that has got `map` by the change that is under way, whose plan is `after`.
    pub const fn with_next(&self, map: SeatMapHash, after: SeatMapHash) -> Followed {
        Followed { count: self.next + 1, map, last: Some(after) }
    }

    /// Returns the changes that a date has followed, or `None` if they can't be known.
    pub async fn followed_by(
        &self,
        client: &Client,
        date: &Event,
    ) -> Result<Option<Followed>, Error> {
        let stored = attributes::read(client, date.id).await?.get(HALL_FOLLOWED)?;
        Ok(stored.or_else(|| self.without_record(date)))
    }

    /// True if a date has followed all recorded changes. Otherwise it can have a new plan of the hall only by
    /// coincidence, for example because the hall returns to its old labels.
    pub async fn is_followed_by(&self, client: &Client, date: &Event) -> Result<bool, Error> {
        let followed = self.followed_by(client, date).await?;
        Ok(followed.and_then(|it| self.missed(it)).is_some_and(<[_]>::is_empty))
    }

    /// Prepares a date for the change that is under way. Returns true if it is to be recorded as having followed it.
    ///
    /// Recording a change also marks all earlier changes as followed. So if the date lacks earlier renames, this stores
    /// its present record and returns false.
    pub async fn prepare_date(
        &self,
        client: &Client,
        date: &Event,
        principal: Principal,
        key: RequestKey,
    ) -> Result<bool, Error> {
        let Some(followed) = self.followed_by(client, date).await? else { return Ok(true) };
        if !Box::pin(self.lacks_renames(client, date, followed)).await? {
            return Ok(true);
        }
        Box::pin(record_followed(client, date.id, followed, principal, key)).await?;
        Ok(false)
    }

    /// True if a date may lack renames of the changes that it has missed.
    async fn lacks_renames(
        &self,
        client: &Client,
        date: &Event,
        followed: Followed,
    ) -> Result<bool, Error> {
        let mut renaming = None;
        for change in self.missed(followed).unwrap_or_default() {
            let Some([before, after]) = plans_of(client, date.spec.venue, change).await? else {
                return Ok(true);
            };
            if renamed(&before, &after).is_empty() {
                continue;
            }
            if renaming.is_some() {
                return Ok(true);
            }
            renaming = Some([before, after]);
        }
        let Some([before, after]) = renaming else { return Ok(false) };

        // Staff may have given the date the same renames by hand.
        let own = client.seat_map_of(date).await?;
        let start = read_map(client, date.id.slot(), followed.map).await?;
        let has_renames = own == after
            || start.is_some_and(|start| renamed(&start, &own) == renamed(&before, &after));
        Ok(!has_renames)
    }

    /// A date without a record has followed no change since it was created. So it is either older than all changes, or
    /// another program has created it, and it must still have one of the hall's plans.
    fn without_record(&self, date: &Event) -> Option<Followed> {
        let map = date.spec.map;
        if self.first == 0 && self.changes.first().is_none_or(|it| date.created_ms <= it.at_ms) {
            return Some(self.up_to(0, map));
        }

        let plans = self.changes.iter().map(|change| change.before).chain(self.plan);
        let mut same = (self.first..).zip(plans).filter(|(_, plan)| *plan == map);
        let (count, _) = same.next()?;
        same.next().is_none().then(|| self.up_to(count, map))
    }

    /// Returns the changes after those that a date has followed, or `None` if they can't be known.
    pub fn missed(&self, followed: Followed) -> Option<&[HallChange]> {
        let recorded = self.up_to(followed.count, followed.map).last;
        if recorded.zip(followed.last).is_some_and(|(recorded, last)| recorded != last) {
            return None;
        }

        // The date is ahead while a change is under way.
        let known = followed.count.checked_sub(self.first)? as usize;
        Some(self.changes.get(known..).unwrap_or_default())
    }
}

/// Returns `None` if a restore has left the map behind.
async fn read_map(client: &Client, slot: Slot, map: SeatMapHash) -> Result<Option<SeatMap>, Error> {
    let bytes = match client.seat_map(slot, map).await {
        Ok(bytes) => bytes,
        Err(Error::Refused(_)) => return Ok(None),
        Err(error) => return Err(error),
    };
    SeatMap::decode(&bytes)
        .map(Some)
        .map_err(|error| Error::Unavailable { reason: format!("read the seat map: {error}") })
}

async fn plans_of(
    client: &Client,
    hall: VenueId,
    change: &HallChange,
) -> Result<Option<[SeatMap; 2]>, Error> {
    let before = read_map(client, hall.slot(), change.before).await?;
    let after = read_map(client, hall.slot(), change.after).await?;
    Ok(before.zip(after).map(|(before, after)| [before, after]))
}

/// Returns the plans before and after the hall's latest change, if they are known.
pub async fn latest_plans(client: &Client, hall: VenueId) -> Result<Option<[SeatMap; 2]>, Error> {
    let history = History::read(client, hall).await?;
    let Some(change) = history.changes.last() else { return Ok(None) };
    Box::pin(plans_of(client, hall, change)).await
}

/// Records a change. The hall must get its new plan afterwards.
pub async fn record(
    client: &Client,
    hall: VenueId,
    change: HallChange,
    principal: Principal,
    key: RequestKey,
) -> Result<(), Error> {
    let History { first, next, .. } = History::read(client, hall).await?;
    let mut patch = Patch::default().set(CHANGES.of(&next), change);
    for dropped in (first..next).rev().skip(CHANGES_MAX - 1) {
        patch = patch.remove(CHANGES.of(&dropped));
    }
    attributes::write(client, HallRecord::of(hall), patch, principal, key).await
}

/// Records the changes that a date has followed, unless its record has them.
pub async fn record_followed(
    client: &Client,
    date: EventId,
    followed: Followed,
    principal: Principal,
    key: RequestKey,
) -> Result<(), Error> {
    let stored = attributes::read(client, date).await?.get(HALL_FOLLOWED)?;
    if stored.is_some_and(|it| (it.count, it.last) == (followed.count, followed.last)) {
        return Ok(());
    }
    let patch = Patch::default().set(HALL_FOLLOWED, followed);
    attributes::write(client, date, patch, principal, key).await
}

/// Records that a new date has followed all changes so far, if `map` is still the plan of its hall.
pub async fn record_new_date(
    client: &Client,
    (date, hall, map): (EventId, VenueId, SeatMapHash),
    principal: Principal,
    key: RequestKey,
) -> Result<(), Error> {
    let history = History::read(client, hall).await?;
    if history.next == 0
        || history.plan != Some(map)
        || attributes::read(client, date).await?.has(HALL_FOLLOWED)
    {
        return Ok(());
    }
    record_followed(client, date, history.up_to(history.next, map), principal, key).await
}

/// Gives a copy the record of its original, whose labels it has.
pub async fn record_copy(
    client: &Client,
    (original, copy): (&Event, EventId),
    user: UserId,
    key: RequestKey,
) -> Result<(), Error> {
    let history = History::read(client, original.spec.venue).await?;
    let Some(followed) = history.followed_by(client, original).await? else { return Ok(()) };
    let is_needless = history.next == 0 && followed == history.up_to(0, original.spec.map);
    if is_needless || attributes::read(client, copy).await?.has(HALL_FOLLOWED) {
        return Ok(());
    }

    if followed.map != original.spec.map {
        match client.seat_map(original.id.slot(), followed.map).await {
            Ok(bytes) => _ = client.put_seat_map(copy.slot(), &bytes, user).await?,
            // A restore has left the map behind. The copy is then as unknown as its original.
            Err(Error::Refused(_)) => {}
            Err(error) => return Err(error),
        }
    }
    record_followed(client, copy, followed, user.into(), key).await
}

/// Gives a date its record before its plan changes without that of its hall.
pub async fn record_before_own_change(
    client: &Client,
    date: &Event,
    has_renames: bool,
    principal: Principal,
    key: RequestKey,
) -> Result<(), Error> {
    let history = History::read(client, date.spec.venue).await?;
    match history.followed_by(client, date).await? {
        Some(followed) if has_renames || history.next > 0 => {
            record_followed(client, date.id, followed, principal, key).await
        }
        Some(_) | None => Ok(()),
    }
}
