//! Changes of a seating plan, and the history of seats. These types may gain fields and variants.

use std::collections::BTreeSet;

use rowlock_client::plan::change::{PlanChange, Renames};
use rowlock_client::seat_map::SeatMap;
use rowlock_client::{plan_changes, seat_history};

use super::*;

implements! {
    plan_changes::AffectedSeat: [Data, Copy];
    plan_changes::Effect: [Data, Copy];
    plan_changes::PlanPreview: [Data];
    seat_history::SeatEntry: [Data, Copy];
    seat_history::SeatHistory: [Data, Default];
}

constants! {
    plan_changes::ANNOUNCED_MAP: &str;
    plan_changes::COMMAND: &str;
    plan_changes::SEATS_MAX: usize;
}

public_fields! {
    plan_changes::AffectedSeat { seat: u32, effect: plan_changes::Effect, booking: BookingId, state: BookingState }
    plan_changes::PlanPreview {
        event: EventId, from: SeatMapHash, change: PlanChange, restored: Vec<u32>, affected: Vec<plan_changes::AffectedSeat>,
    }
    seat_history::SeatEntry { seat: u32, booking: BookingId, state: BookingState, place: u32, price: u64, gone: bool }
    seat_history::SeatHistory { entries: Vec<seat_history::SeatEntry>, next: Option<u32> }
}

functions! { plan_changes:
    fn renamed_seats(before: &SeatMap, after: &SeatMap) -> BTreeSet<u32>;
}

functions! { plan_changes::Effect:
    fn is_conflict(it: plan_changes::Effect) -> bool;
    fn as_str(it: plan_changes::Effect) -> &'static str;
}

functions! { seat_history::SeatEntry:
    fn is_owned(it: &seat_history::SeatEntry) -> bool;
}

functions! { Renames:
    fn label(it: Renames, from: Vec<String>, to: Vec<String>) -> Option<Renames>;
}

functions! { Client:
    async removed_seats(it: &Client, event: EventId) -> Result<BTreeSet<u32>, Error>;
    async preview_plan(it: &Client, event: &Event, change: PlanChange) -> Result<plan_changes::PlanPreview, Error>;
    async change_plan(it: &Client, preview: &plan_changes::PlanPreview, user: UserId, key: RequestKey) -> Answer<()>;
    async restore_seats(it: &Client, preview: &plan_changes::PlanPreview, user: UserId) -> Result<(), Error>;
    async seat_history(it: &Client, event: EventId, seats: &[u32], after_seq: u32) -> Answer<seat_history::SeatHistory>;
}
