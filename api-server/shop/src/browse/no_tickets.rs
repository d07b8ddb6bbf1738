//! The reasons why an event has no tickets online, in words that are true.
//!
//! The status `ENDED` says only that the online sale has ended, and `SOLD_OUT` only that no place is on public sale.
//! Pages must not turn them into "over" and "sold out" without asking here.

use std::time::Duration;

use api_app::app::App;
use api_app::seasons::{self, Season};
use api_base::i18n::t;
use api_base::place_counts::{PlaceCounts, count_places};
use api_base::time;
use rowlock_client::types::Event;
use tokio::time::timeout;

/// A page does without the day of the release rather than wait for another shard.
const SEASONS_TIME_MAX: Duration = Duration::from_millis(250);

/// The stage of an event whose online sale has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    ToCome,
    InProgress,
    /// It has no end time, so it may last for days.
    Begun,
    Over,
}

impl Stage {
    pub(crate) const fn of(event: &Event, now_ms: u64) -> Self {
        let (begins_ms, lasts_ms) = (event.spec.date_ms, event.life.lasts_ms);
        if now_ms < begins_ms {
            Self::ToCome
        } else if lasts_ms == 0 {
            Self::Begun
        } else if now_ms < begins_ms.saturating_add(lasts_ms) {
            Self::InProgress
        } else {
            Self::Over
        }
    }

    pub(crate) fn badge(self) -> &'static str {
        match self {
            Self::ToCome | Self::Begun => t!("Online sales ended"),
            Self::InProgress => t!("Now on"),
            Self::Over => t!("Over"),
        }
    }

    pub(crate) fn sentence(self, event: &Event) -> String {
        match self {
            Self::ToCome | Self::InProgress => {
                t!("Online sales have ended; ask at the box office.").to_owned()
            }
            Self::Begun => {
                let start = time::display_at_venue(event.spec.date_ms, &event.spec.time_zone);
                t!("This event began on {0}. Online sales have ended.", start)
            }
            Self::Over => t!("This event is over.").to_owned(),
        }
    }
}

/// The reason why no place is on public sale.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shortage {
    SoldOut,
    /// Subscribers have the first choice until this time.
    ForSubscribersUntil(u64),
    /// The free places belong to sales channels.
    Allocated,
}

impl Shortage {
    /// Returns the reason for an event that has no place on public sale.
    pub(crate) async fn read(app: &App, event: &Event, now_ms: u64) -> Self {
        Self::of_counts(app, event, count_places(event), now_ms).await
    }

    /// Like [`Self::read`], for a cached event, whose own counts may be old.
    pub(crate) async fn of_counts(
        app: &App,
        event: &Event,
        places: PlaceCounts,
        now_ms: u64,
    ) -> Self {
        if places.free == 0 && places.held == 0 {
            return Self::SoldOut;
        }

        let found = timeout(SEASONS_TIME_MAX, Box::pin(seasons::of_event(app, event.id))).await;
        let seasons = found.ok().and_then(Result::ok).unwrap_or_default();

        // Kept seats count as free, and open renewals as held.
        let release_ms = |season: &Season| {
            let renewals_ms = season.renewal_deadline_ms();
            let has_places = places.free > 0 || renewals_ms.is_some();
            // A subscriber who has more time doesn't delay the other seats.
            let is_kept = places.free > 0 && now_ms < season.kept_until_ms;
            let until_ms = season.kept_until_ms.max(renewals_ms.filter(|_| !is_kept).unwrap_or(0));
            (has_places && now_ms < until_ms && until_ms < event.spec.date_ms).then_some(until_ms)
        };
        match seasons.iter().filter_map(release_ms).min() {
            Some(until_ms) => Self::ForSubscribersUntil(until_ms),
            None if places.free > 0 => Self::Allocated,
            None => Self::SoldOut,
        }
    }

    pub(crate) fn label(self, zone: &str) -> String {
        match self {
            Self::SoldOut => t!("Sold out").to_owned(),
            Self::ForSubscribersUntil(until_ms) => {
                t!("Single tickets from {0}", time::short_day(until_ms, zone))
            }
            Self::Allocated => t!("Not on public sale").to_owned(),
        }
    }
}

/// Returns the word for a category or an area without a place to buy.
pub(crate) fn none_left(event: &Event) -> &'static str {
    if event.kept.is_some_and(|kept| kept > 0) { t!("Unavailable") } else { t!("Sold out") }
}
