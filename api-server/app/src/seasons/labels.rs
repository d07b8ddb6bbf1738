//! Names the places of subscriptions, although the dates of a season may have different plans.

use std::collections::BTreeMap;
use std::sync::Arc;

use api_base::problem::Problem;
use api_domain::places::PlaceKind;
use rowlock_client::Error;
use rowlock_client::types::{Event, EventId, EventState};
use rowlock_proto::ErrorCode;

use super::Season;
use super::stock::is_common;
use crate::app::App;
use crate::layout::{Layout, SeatLabel};

#[derive(Debug)]
pub(super) struct Labels {
    /// The date whose plan the next season is expected to have.
    pub(super) date: EventId,
    usual: Arc<Layout>,
    by_date: BTreeMap<EventId, Arc<Layout>>,
    common: (u32, u32),
}

impl Labels {
    pub(super) async fn read(app: &App, season: &Season) -> Result<Self, Error> {
        let mut by_date = BTreeMap::new();
        for date in &season.dates {
            by_date.insert(date.id, app.layout_of(date).await?);
        }

        let date = usual_date(season);
        let usual = app.layout_of(date).await?;
        Ok(Self { date: date.id, usual, by_date, common: season.common })
    }

    /// Returns the label of a place that the plan of `date` numbers.
    pub(super) fn of(&self, date: EventId, place: PlaceKind) -> SeatLabel {
        let own = self.by_date.get(&date).filter(|_| !is_common(self.common, place));
        SeatLabel::of_place(own.unwrap_or(&self.usual), place)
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
        if from == to || is_common(self.common, place) {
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
