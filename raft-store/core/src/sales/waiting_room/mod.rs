//! Commands of the waiting room (P8), its views and its invariants. The data is in `events/waiting_room/`.

pub(crate) mod apply;
pub(crate) mod audit;
pub(crate) mod view;
