//! Commands of the waitlist, its offers, views and invariants. The data is in `events/waitlist/`.

pub(crate) mod apply;
pub(crate) mod audit;
pub(crate) mod serve;
pub(crate) mod view;
pub(crate) mod wish;
