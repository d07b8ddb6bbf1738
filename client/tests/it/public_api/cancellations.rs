//! Cancellations with a grace period, and the details of changes. These types may gain fields and variants.

use super::*;

implements! {
    life::PendingCancellation: [Data, Copy];
    life::EventDetails: [Data];
    life::DayMove: [Data, Copy];
    types::ChangeDetail: [Data];
}

public_fields! {
    life::PendingCancellation { requested_by: UserId, requested_ms: u64, deadline_ms: u64 }
    life::EventDetails {
        event: Event, cancellation: Option<life::PendingCancellation>, desk_ends_ms: u64,
        can_reopen: bool
    }
    life::DayMove { before: terms::Day, after: terms::Day }
}

constants! {
    life::CANCELLATION_GRACE_MS_MAX: u64;
}

functions! { Change:
    fn detail(it: &Change) -> Option<types::ChangeDetail>;
}

fn event_of(detail: &types::ChangeDetail) -> Option<EventId> {
    match *detail {
        types::ChangeDetail::CancellationScheduled { event, .. }
        | types::ChangeDetail::CancellationRevoked { event, .. } => Some(event),
        _ => None,
    }
}
