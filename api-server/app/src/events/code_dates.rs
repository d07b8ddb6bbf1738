//! Promotions and channels that outlast their event, such as "20 % until the end of March". Their times move with the
//! event's date like any others, but they were probably announced, so the organiser is warned.

use api_base::time;
use rowlock_client::terms::EventTerms;
use rowlock_client::types::Event;
use rowlock_facts::assumed_length;
use serde::Serialize;
use utoipa::ToSchema;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) enum CodeKind {
    Promotion,
    Channel,
}

/// Returns true if a time is so close to the event, or later, that it moves with the date.
pub(crate) const fn follows_date(event: &Event, ms: u64) -> bool {
    ms.saturating_add(DAY_MS) >= event.spec.date_ms && ms > event.spec.sale_start_ms
}

impl CodeKind {
    /// Returns true if a period outlasts the event, and is not about its day alone.
    pub(crate) fn is_announced(self, event: &Event, (begins_ms, ends_ms): (u64, u64)) -> bool {
        let after_ms = match (self, event.life.lasts_ms) {
            (Self::Promotion, _) => 0,
            // A channel may keep seats for latecomers.
            (Self::Channel, 0) => assumed_length::LONGEST_MS,
            (Self::Channel, lasts_ms) => lasts_ms,
        };
        let over_ms = event.spec.date_ms.saturating_add(after_ms).max(event.life.sale_ends_ms);
        let slack_ms = if follows_date(event, begins_ms) { DAY_MS } else { 0 };
        begins_ms > over_ms || ends_ms > over_ms.saturating_add(slack_ms)
    }
}

/// The end of a promotion or channel lay after the event, and has moved with the date.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct MovedEnd {
    kind: CodeKind,
    /// The promotion's code, or the channel's name.
    name: String,
    previous_until: String,
    until: String,
    detail: String,
}

/// Returns the open promotions and channels, each with its beginning and end.
pub(crate) fn periods(terms: &EventTerms) -> impl Iterator<Item = (CodeKind, &str, (u64, u64))> {
    let promotions = terms.promotions.iter().map(|(it, _)| it).filter(|it| !it.closed);
    let promotions =
        promotions.map(|it| (CodeKind::Promotion, &*it.code, (it.from_ms, it.until_ms)));
    let channels = terms.channels.iter().map(|(it, ..)| it);
    let channels = channels.filter(|it| !it.released);
    promotions.chain(channels.map(|it| (CodeKind::Channel, &*it.name, (it.opens_ms, it.closes_ms))))
}

/// Returns a warning for each announced end for which `new_end` returns another.
pub(crate) fn warnings(
    event: &Event,
    terms: &EventTerms,
    new_end: impl Fn(CodeKind, &str, u64) -> Option<u64>,
) -> Vec<MovedEnd> {
    let announced = periods(terms).filter(|&(kind, _, period)| kind.is_announced(event, period));
    let moved = announced.filter_map(|(kind, name, (_, ends_ms))| {
        let new_ms = new_end(kind, name, ends_ms).filter(|&ms| ms != ends_ms)?;
        let [previous_until, until] = [ends_ms, new_ms].map(time::rfc3339);
        let detail =
            format!("the end of {name:?} moves with the date, from {previous_until} to {until}");
        Some(MovedEnd { kind, name: name.to_owned(), previous_until, until, detail })
    });
    moved.collect()
}
