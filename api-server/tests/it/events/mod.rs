//! Venues and events: their seats, terms and dates, and search.

mod blocked;
mod cancellations;
mod catalogue;
mod interruptions;
pub(crate) mod live;
mod minimum_grace;
mod multi_day;
pub(crate) mod plan_changes;
mod plan_previews;
pub(crate) mod run_changes;
mod runs;
pub(crate) mod search;
mod search_words;
mod season_imports;
mod seating_plans;
mod sellable;
mod sold_by;
mod staff_events;
mod terms;
mod times;
mod typed_texts;
