//! Names the places of subscriptions, although the dates of a season may have different plans.
//!
//! Next year's list has the labels that the hall has today, even if no date of the season has got them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use api_base::problem::Problem;
use api_domain::places::PlaceKind;
use rowlock_client::Error;
use rowlock_client::types::{Event, EventId, EventState};
use rowlock_proto::ErrorCode;

use super::Season;
use super::hall_history::HallHistory;
use super::stock::{is_common, is_same_place};
use crate::app::App;
use crate::layout::{Layout, SeatLabel};

#[derive(Debug)]
pub(super) struct Labels {
    /// The date whose plan the next season is expected to have.
    pub(super) date: EventId,
    usual: Arc<Layout>,
    by_date: BTreeMap<EventId, Arc<Layout>>,
    common: (u32, u32),
    /// The plan of the next date, with the labels that it really has.
    next: Arc<Layout>,
    hall: Option<Arc<Layout>>,
    /// The dates whose labels can't be matched with those of the hall.
    outdated: BTreeSet<EventId>,
}

impl Labels {
    pub(super) async fn read(app: &App, season: &Season) -> Result<Self, Error> {
        let usual = usual_date(season);
        let hall = Box::pin(HallHistory::read(app, usual.spec.venue)).await?;

        // Most dates have the same plan, and have missed the same changes.
        let mut known = BTreeMap::<_, Option<Arc<Layout>>>::new();
        let (mut by_date, mut outdated) = (BTreeMap::new(), BTreeSet::new());
        for date in &season.dates {
            let followed =
                if hall.has_changed() { hall.followed_by(app, date).await? } else { None };
            let key = (date.spec.map, followed.map(|it| (it.count, it.map, it.last)));
            let today = match known.get(&key).cloned() {
                Some(today) => today,
                None => Box::pin(hall.layout_today(app, date)).await?,
            };
            known.insert(key, today.clone());

            outdated.extend(today.is_none().then_some(date.id));
            let layout = match today {
                Some(today) => today,
                None => app.layout_of(date).await?,
            };
            by_date.insert(date.id, layout);
        }

        let next = app.layout_of(season.next()).await?;
        Ok(Self {
            date: usual.id,
            usual: Arc::clone(by_date.get(&usual.id).unwrap_or(&next)),
            by_date,
            common: season.common,
            next,
            hall: hall.plan,
            outdated,
        })
    }

    /// Returns the label of a place that the plan of `date` numbers.
    pub(super) fn of(&self, date: EventId, place: PlaceKind) -> SeatLabel {
        let own = self.by_date.get(&date).filter(|_| !is_common(self.common, place));
        let mut label = SeatLabel::of_place(own.unwrap_or(&self.usual), place);

        // A removed seat has its index in its label if another seat has taken its name. The two must still differ.
        if let PlaceKind::Seat(seat) = place
            && let Some(number) = label.seat_number.strip_suffix(&format!(" (#{seat})"))
        {
            label.seat_number = format!("{number} (removed)");
        }
        label
    }

    /// Like [`Self::of`], for an unpaid renewal. Offers and changes name its places as the season's next date does.
    pub(super) fn of_offer(&self, date: EventId, place: PlaceKind) -> SeatLabel {
        match self.next.category_of(place) {
            Some(_) => SeatLabel::of_place(&self.next, place),
            None => self.of(date, place),
        }
    }

    /// True if the usual plan could be matched with that of the hall.
    pub(super) fn are_known(&self) -> bool {
        !self.outdated.contains(&self.date)
    }

    /// True unless the hall is known to have this place under this label.
    pub(super) fn is_doubtful(&self, date: EventId, place: PlaceKind) -> bool {
        let label = self.of(date, place);
        let named_by = if is_common(self.common, place) { self.date } else { date };
        let lacks = |hall: &Arc<Layout>| {
            find(hall, &label.section, &label.row, &label.seat_number).is_none()
        };
        self.outdated.contains(&named_by) || self.hall.as_ref().is_some_and(lacks)
    }

    /// Returns the place of [`Self::date`] that has these labels. An area has no seat number.
    pub(super) fn find(
        &self,
        section: &str,
        row: &str,
        number: &str,
    ) -> Result<PlaceKind, Problem> {
        find(&self.usual, section, row, number).ok_or_else(|| {
            let detail = format!("the seating plan has no {section:.64} {row:.64} {number:.64}");
            Problem::new(ErrorCode::SeatUnknown, detail)
        })
    }

    /// Returns the number that a place of one date has on another. Places that were added later are matched by label.
    pub(super) fn renumber(
        &self,
        place: PlaceKind,
        from: EventId,
        to: EventId,
    ) -> Option<PlaceKind> {
        let plans = self.by_date.get(&from).zip(self.by_date.get(&to));
        let is_same = plans.is_some_and(|(from, to)| is_same_place(from, to, place));
        if from == to || is_common(self.common, place) || is_same {
            return Some(place);
        }
        let label = self.of(from, place);
        find(self.by_date.get(&to)?, &label.section, &label.row, &label.seat_number)
    }
}

fn find(layout: &Layout, section: &str, row: &str, number: &str) -> Option<PlaceKind> {
    if number.is_empty() {
        let area = (0..).zip(&layout.map.areas).find(|(_, area)| area.name == section);
        area.map(|(index, _)| PlaceKind::Area(index))
    } else {
        layout.find(section, row, number).map(PlaceKind::Seat)
    }
}

/// Returns the latest date whose plan another date shares. A plan of one date is an arrangement for that evening.
fn usual_date(season: &Season) -> &Event {
    let played = || season.dates.iter().filter(|date| date.state != EventState::Cancelled);
    let is_shared =
        |date: &Event| played().any(|other| other.id != date.id && other.spec.map == date.spec.map);

    let usual = played().max_by_key(|date| (is_shared(date), date.spec.date_ms));
    usual.map_or_else(|| season.next(), AsRef::as_ref)
}
