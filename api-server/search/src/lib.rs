//! Event search, with an index that may be deleted at any time, since the shards have all of its data.
//!
//! Owns: the documents (tantivy: `schema`, `storage`), beside them the numbers of places left (`availability`) and the
//! dates of each run (`runs`), and the search request (`query`) and its execution (`matcher`, `find`, [`index`]).
//! `api_app::indexer` keeps all of it in step with the shards. Must not: be asked whether a seat is free; only the
//! cluster knows that.
//!
//! Invariants:
//! - Only published events are found, except by a staff search (`staff`).
//! - An event's counts belong to the shard revision that is stored with them. No change is counted twice; after one
//!   that can't be counted, the event is read again.
//! - Pages by cursor neither repeat nor skip an event that was there from the first page to the last and
//!   whose place in the order did not change meanwhile.

mod availability;
mod cards;
mod columns;
mod files;
mod find;
mod geo;
pub mod index;
pub mod lag;
mod matcher;
mod order;
mod query;
mod ranked;
mod runs;
mod schema;
mod staff;
mod storage;
mod view;
mod words;

pub use self::availability::Availability;
pub use self::find::Facets;
pub use self::index::Found;
pub use self::index::Hit;
pub use self::index::Index;
pub use self::index::RunDate;
pub use self::order::Sort;
pub use self::query::SearchQuery;
pub use self::runs::RunHit;
pub use self::staff::EventScope;
pub use self::staff::StaffSearch;
pub use self::storage::Identity;
