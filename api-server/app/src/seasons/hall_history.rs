//! Names the seats of a date as its hall names them today, although the date has missed changes of the hall's plan.
//!
//! A change misses the dates that are over, closed, or have a plan of their own. Their seats keep their indexes here.

use std::collections::BTreeSet;
use std::sync::Arc;

use api_base::time;
use rowlock_client::Error;
use rowlock_client::plan::change::{PlanChange, Renames};
use rowlock_client::types::{Event, VenueId};
use rowlock_facts::attributes::keys::event::RENAMED_FROM;
use rowlock_facts::attributes::values::{Followed, HallChange};
use rowlock_facts::hall_changes::History;
use rowlock_facts::hall_renames::{Label, labels, renamed};
use rowlock_proto::seat_map::SeatMap;

use crate::access::find::optional;
use crate::app::App;
use crate::layout::Layout;

/// A list of subscribers is taken to be at most this old.
const LIST_AGE_MS_MAX: u64 = 366 * 86_400_000;

#[derive(Debug)]
pub(crate) struct HallHistory {
    hall: VenueId,
    /// The plan that the hall has today, unless a restore has lost the hall.
    pub(crate) plan: Option<Arc<Layout>>,
    history: History,
}

impl HallHistory {
    pub(crate) async fn read(app: &App, hall: VenueId) -> Result<Self, Error> {
        let history = Box::pin(History::read(&app.inventory, hall)).await?;
        let plan = match history.plan {
            Some(map) => optional(app.layout(hall.slot(), map).await)?,
            None => None,
        };
        Ok(Self { hall, plan, history })
    }

    /// Returns `None` if it can't be known which changes the date has followed.
    pub(crate) async fn followed_by(
        &self,
        app: &App,
        date: &Event,
    ) -> Result<Option<Followed>, Error> {
        Box::pin(self.history.followed_by(&app.inventory, date)).await
    }

    /// Returns the date's plan as it would be after the changes that it has missed. Returns `None` if they are not known,
    /// or one of them does not fit.
    pub(crate) async fn layout_today(
        &self,
        app: &App,
        date: &Event,
    ) -> Result<Option<Arc<Layout>>, Error> {
        let own = app.layout_of(date).await?;
        if self.history.changes.is_empty() {
            return Ok(Some(own));
        }
        let Some(followed) = self.followed_by(app, date).await? else { return Ok(None) };
        let Some(mut missed) = self.history.missed(followed) else { return Ok(None) };

        // A change may have been interrupted between the date's new plan and its record.
        if let [first, rest @ ..] = missed
            && first.after == date.spec.map
        {
            return Box::pin(self.apply(app, own, rest)).await;
        }
        if missed.is_empty() {
            return Ok(Some(own));
        }

        let Some(start) = optional(app.layout(date.id.slot(), followed.map).await)? else {
            return Ok(None);
        };
        if renamed(&start.map, &own.map).is_empty() {
            return Box::pin(self.apply(app, own, missed)).await;
        }

        // Staff have renamed seats of this date alone. If they repeated the hall's renames, those must not count twice.
        let (all_missed, mut expected) = (missed, Arc::clone(&start));
        while let [change, rest @ ..] = missed {
            let next = Box::pin(self.apply(app, expected, std::slice::from_ref(change))).await?;
            let Some(next) = next else { return Ok(None) };
            (expected, missed) = (next, rest);

            if renamed(&start.map, &expected.map) == renamed(&start.map, &own.map) {
                return Box::pin(self.apply(app, own, missed)).await;
            }
        }

        // If the hall has other renames than the date, nobody can tell which chair a label means.
        if !renamed(&start.map, &expected.map).is_empty() {
            return Ok(None);
        }
        Box::pin(self.apply(app, own, all_missed)).await
    }

    async fn apply(
        &self,
        app: &App,
        mut layout: Arc<Layout>,
        changes: &[HallChange],
    ) -> Result<Option<Arc<Layout>>, Error> {
        for change in changes {
            let Some([before, after]) = self.plans_of(app, change).await? else { return Ok(None) };
            let current = layout;
            let apply = move || Ok(follow(&current.map, &before.map, &after.map).map(Layout::new));
            let changed = app.parse_import(apply).await;
            match changed.map_err(|problem| Error::Unavailable { reason: problem.detail })? {
                Some(changed) => layout = Arc::new(changed),
                None => return Ok(None),
            }
        }
        Ok(Some(layout))
    }

    /// True if the hall's plan has ever changed.
    pub(crate) const fn has_changed(&self) -> bool {
        !self.history.changes.is_empty()
    }

    /// Returns `None` if a restore has lost one of the maps.
    async fn plans_of(
        &self,
        app: &App,
        change: &HallChange,
    ) -> Result<Option<[Arc<Layout>; 2]>, Error> {
        let before = optional(app.layout(self.hall.slot(), change.before).await)?;
        let after = optional(app.layout(self.hall.slot(), change.after).await)?;
        Ok(before.zip(after).map(|(before, after)| [before, after]))
    }

    /// Warns of the `listed` labels that may mean other seats on this date than they did when the list was made. The
    /// `unchecked` ones are of the rows that could not be compared with a subscription.
    pub(crate) async fn warnings(
        &self,
        app: &App,
        date: &Event,
        listed: &BTreeSet<Label<'_>>,
        unchecked: &BTreeSet<Label<'_>>,
    ) -> Result<Vec<String>, Error> {
        let layout = app.layout_of(date).await?;
        let mut warnings = Vec::new();

        let oldest_ms = time::now_ms().saturating_sub(LIST_AGE_MS_MAX);
        let recent = self.history.changes.iter().filter(|change| change.at_ms >= oldest_ms);
        for change in Vec::from_iter(recent) {
            if let Some([before, after]) = self.plans_of(app, change).await?
                && let Some(seat) = first_listed(&before, &after, unchecked)
            {
                let day = time::display_date(change.at_ms, &date.spec.time_zone);
                warnings.push(format!(
                    "The hall's seats were renamed on {day}, and {seat} was another seat before. \
                     If this list is older, get it again."
                ));
            }
        }

        if let Some(map) = app.fresh_attributes(date.id).await?.get(RENAMED_FROM)?
            && let Some(before) = optional(app.layout(date.id.slot(), map).await)?
            && let Some(seat) = first_listed(&before, &layout, listed)
        {
            warnings.push(format!(
                "Seats of this season's next date were renamed, and {seat} was another seat before. \
                 Check that this list has the new names."
            ));
        }

        match Box::pin(self.layout_today(app, date)).await? {
            Some(today) => warnings.extend(first_listed(&layout, &today, listed).map(|seat| {
                format!(
                    "The hall's seats were renamed, but not those of this season's next date, such as {seat}. \
                     Check that this list has the names of that date."
                )
            })),
            None => warnings.push(
                "The seats of this season's next date may have other names than those of the hall. \
                 Check that this list has the names of that date."
                    .to_owned(),
            ),
        }
        Ok(warnings)
    }
}

/// Returns the first of the `listed` labels whose place has another label in `after`.
fn first_listed(before: &Layout, after: &Layout, listed: &BTreeSet<Label<'_>>) -> Option<String> {
    let mut old = renamed(&before.map, &after.map).into_keys();
    old.find(|label| listed.contains(label)).map(|label| label.join(" ").trim().to_owned())
}

/// Applies a change of the hall to the map of a date.
fn follow(current: &SeatMap, before: &SeatMap, after: &SeatMap) -> Option<SeatMap> {
    let known = BTreeSet::from_iter(labels(current).into_iter().flatten());
    let mut changed = renamed(before, after);

    // The date may have been renamed by itself, before the hall was.
    let lacks_old_labels = changed.keys().any(|old| !known.contains(old));
    if lacks_old_labels && changed.values().all(|new| known.contains(new)) {
        changed.clear();
    }

    let mut renames = Renames::default();
    for (old, new) in changed.into_iter().filter(|(old, _)| known.contains(old)) {
        let is_area = old[2].is_empty();
        renames = if is_area { renames.area(old[0], new[0]) } else { renames.seat(old, new) };
    }
    PlanChange::between(current, after, &renames).ok().map(|change| change.map)
}
