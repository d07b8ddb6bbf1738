//! The changes of a hall's seating plan, and the ones that each date has followed. With them, the seats of any date
//! can be named as the hall names them today.
//!
//! A change is recorded just before the hall gets its plan. If the program fails between the two, the hall still has the
//! plan that the record replaces. Such a record is ignored, and the next one overwrites it.
//!
//! A date gets its record when it follows a change, when it is created or copied after one, and before a change of its own.

use std::collections::BTreeSet;

use rowlock_client::key::request_key;
use rowlock_client::types::{Event, EventId, VenueId};
use rowlock_client::{Client, Error, Principal};
use rowlock_proto::seat_map::SeatMap;
use rowlock_proto::{RequestKey, SeatMapHash, Slot, UserId};

use crate::attributes::keys::event::{HALL_FOLLOWED, RENAMED_FROM};
use crate::attributes::keys::hall::CHANGES;
use crate::attributes::names::HallRecord;
use crate::attributes::values::{Followed, HallChange};
use crate::attributes::{self, Patch};
use crate::hall_renames::renamed;

/// Number of changes in the hall's own record. Earlier ones move to pages of their own. Earlier releases have dropped them
/// instead, and dates that have missed one of those count as unknown.
const LATEST_CHANGES_MAX: usize = 24;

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
        Box::pin(add_earlier(client, hall, &mut changes)).await?;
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

    /// True if a date that has the hall's new plan already has also got its renames. `change` has the hall's plan and the
    /// `after` of the change that is under way.
    pub async fn has_change(
        &self,
        client: &Client,
        date: &Event,
        change: Option<(&SeatMap, SeatMapHash)>,
    ) -> Result<bool, Error> {
        // After a missed change, it has the plan only by coincidence, for example because the hall returns to old labels.
        let Some(followed) = self.followed_by(client, date).await? else { return Ok(false) };
        if !self.missed(followed).is_some_and(<[_]>::is_empty) {
            return Ok(false);
        }

        // Without a change of its own, it was created with the new plan.
        let change = change.filter(|_| followed.map != date.spec.map);
        let Some((before, after)) = change else { return Ok(true) };
        let Some(after) = read_map(client, date.spec.venue.slot(), after).await? else {
            return Ok(true);
        };
        if renamed(before, &after).is_empty() {
            return Ok(true);
        }
        Box::pin(has_renames(client, (date, followed), before, &after)).await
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
        Ok(!Box::pin(has_renames(client, (date, followed), &before, &after)).await?)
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

/// Puts the changes that have left the hall's own record before those that it has.
async fn add_earlier(
    client: &Client,
    hall: VenueId,
    changes: &mut Vec<(u32, HallChange)>,
) -> Result<(), Error> {
    while let Some(previous) = changes.first().and_then(|(number, _)| number.checked_sub(1)) {
        let page = attributes::read(client, HallRecord::earlier(hall, previous)).await?;
        let mut page = page.entries(CHANGES)?;
        page.sort_by_key(|(number, _)| *number);
        page.retain(|(number, _)| *number <= previous);

        // A restore can lose a page's entries, and a change before a gap is of no use.
        let descending = page.iter().rev().zip((0..=previous).rev());
        let adjacent = descending.take_while(|((number, _), wanted)| number == wanted).count();
        if adjacent == 0 {
            break;
        }

        let mut all = page.split_off(page.len() - adjacent);
        all.append(changes);
        *changes = all;
    }
    Ok(())
}

/// True if staff have given a date the renames of the hall's change by hand.
async fn has_renames(
    client: &Client,
    (date, followed): (&Event, Followed),
    before: &SeatMap,
    after: &SeatMap,
) -> Result<bool, Error> {
    let own = client.seat_map_of(date).await?;
    let start = read_map(client, date.id.slot(), followed.map).await?;
    Ok(own == *after || start.is_some_and(|start| renamed(&start, &own) == renamed(before, after)))
}

/// Returns `None` if a restore has lost the map.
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
    let next = History::read(client, hall).await?.next;
    let mut latest = attributes::read(client, HallRecord::of(hall)).await?.entries(CHANGES)?;
    latest.retain(|(number, _)| *number < next);
    latest.sort_by_key(|(number, _)| *number);
    latest.truncate(latest.len().saturating_sub(LATEST_CHANGES_MAX - 1));

    // A change is on its page before it leaves the hall's record, so a failure in between loses nothing.
    let mut patch = Patch::default().set(CHANGES.of(&next), change);
    for (number, earlier) in latest {
        let kept = Patch::default().set(CHANGES.of(&number), earlier);
        let page = HallRecord::earlier(hall, number);
        attributes::write(client, page, kept, principal, request_key()).await?;
        patch = patch.remove(CHANGES.of(&number));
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

/// Gives a copy the records of its original, whose labels it has.
pub async fn record_copy(
    client: &Client,
    (original, copy): (&Event, EventId),
    user: UserId,
    key: RequestKey,
) -> Result<(), Error> {
    let history = History::read(client, original.spec.venue).await?;
    let stored = attributes::read(client, original.id).await?;
    let renamed_from = stored.get(RENAMED_FROM)?;
    let followed = stored.get(HALL_FOLLOWED)?.or_else(|| history.without_record(original));
    let followed =
        followed.filter(|it| history.next > 0 || *it != history.up_to(0, original.spec.map));
    if followed.is_none() && renamed_from.is_none() {
        return Ok(());
    }

    let present = attributes::read(client, copy).await?;
    if present.has(HALL_FOLLOWED) || present.has(RENAMED_FROM) {
        return Ok(());
    }

    let named = followed.map(|it| it.map).into_iter().chain(renamed_from);
    let mut maps = BTreeSet::from_iter(named);
    maps.remove(&original.spec.map);
    for map in maps {
        match client.seat_map(original.id.slot(), map).await {
            Ok(bytes) => _ = client.put_seat_map(copy.slot(), &bytes, user).await?,
            // A restore has lost the map. The copy is then as unknown as its original.
            Err(Error::Refused(_)) => {}
            Err(error) => return Err(error),
        }
    }

    let patch = Patch::default()
        .set_or_remove(HALL_FOLLOWED, followed)
        .set_or_remove(RENAMED_FROM, renamed_from);
    attributes::write(client, copy, patch, user, key).await
}

/// Gives a date its records before its plan changes without that of its hall. They describe only the plan that it has now,
/// so they are true even if the change never follows.
pub async fn record_before_own_change(
    client: &Client,
    date: &Event,
    has_renames: bool,
    principal: Principal,
    key: RequestKey,
) -> Result<(), Error> {
    let history = History::read(client, date.spec.venue).await?;
    let stored = attributes::read(client, date.id).await?;
    let followed = history.without_record(date).filter(|_| !stored.has(HALL_FOLLOWED));

    // An offer of renewals warns of the labels of this map.
    let is_first_rename = has_renames && !stored.has(RENAMED_FROM);
    if followed.is_none() && !is_first_rename {
        return Ok(());
    }

    let mut patch = Patch::default();
    if let Some(followed) = followed {
        patch = patch.set(HALL_FOLLOWED, followed);
    }
    if is_first_rename {
        patch = patch.set(RENAMED_FROM, date.spec.map);
    }
    attributes::write(client, date.id, patch, principal, key).await
}
