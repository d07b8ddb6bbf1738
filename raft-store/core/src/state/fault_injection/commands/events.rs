//! Bugs in an event's lifecycle and garbage collection, and in the requests of its organisers.

use rowlock_types::{CommandKind, LifeCommand};

use super::{Call, Entry};
use crate::events::retention::KEPT_MS;
use crate::fault_injection::RuleBug;
use crate::seats::booking::{Booking, is_lapsed};

pub(super) const BUGS: &[Entry] = &[
    (RuleBug::CancellationKeepsHolds, keep_holds_on_cancellation),
    (RuleBug::LateSaleNotRefunded, forget_late_sales),
    (RuleBug::OrganiserRequestRepeated, forget_organiser_request),
    (RuleBug::CollectedEarly, collect_early),
    (RuleBug::PaymentCollected, collect_despite_payment),
    (RuleBug::CollectedKeyKept, keep_collected_keys),
    (RuleBug::ArchivedWithUnpaidRefund, archive_despite_refunds),
];

fn keep_holds_on_cancellation(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::CancelEvent { .. } = call.command.kind else { return None };
    let mut context = call.context()?;
    let hidden: Vec<_> = context.event.held_deadlines().collect();
    hidden.iter().for_each(|&deadline| context.remove_deadline(deadline));
    call.run();
    let mut context = call.context()?;
    hidden.into_iter().for_each(|deadline| context.add_deadline(deadline));
    Some(())
}

fn forget_late_sales(call: &mut Call<'_>) -> Option<()> {
    call.run()?;
    let mut context = call.context()?;
    context.event.lifecycle.late.clear();
    context.schedule_lifecycle();
    Some(())
}

fn forget_organiser_request(call: &mut Call<'_>) -> Option<()> {
    let context = call.context()?;
    let request = (context.outbox.principal, context.outbox.key);
    context.event.requests.retain(|it| (it.user, it.key) != request);
    Some(())
}

fn only_on_collect(call: &Call<'_>) -> Option<()> {
    matches!(call.command.kind, CommandKind::Life(LifeCommand::Collect { .. })).then_some(())
}

/// Applies `change` to each booking that ended unpaid, runs the garbage collection, and restores the bookings that
/// survive it.
fn collect_with_changed_bookings(call: &mut Call<'_>, change: fn(&mut Booking)) -> Option<()> {
    only_on_collect(call)?;
    let mut context = call.context()?;
    let all = context.event.bookings().iter();
    let lapsed: Vec<Booking> =
        all.filter(|it| is_lapsed(it.state()) && !it.is_collected()).cloned().collect();
    for booking in &lapsed {
        change(context.event.booking_mut(booking.seq())?);
    }
    context.rebuild_retention();
    call.run();
    let mut context = call.context()?;
    for original in lapsed {
        if let Some(booking) = context.event.booking_mut(original.seq()) {
            *booking = original;
        }
    }
    context.rebuild_retention();
    Some(())
}

fn collect_early(call: &mut Call<'_>) -> Option<()> {
    collect_with_changed_bookings(call, |booking| {
        booking.expires_ms = booking.expires_ms.saturating_sub(KEPT_MS)
    })
}

fn collect_despite_payment(call: &mut Call<'_>) -> Option<()> {
    collect_with_changed_bookings(call, |booking| booking.payment = None)
}

fn keep_collected_keys(call: &mut Call<'_>) -> Option<()> {
    only_on_collect(call)?;
    let before = call.event()?.by_key.sorted();
    call.run()?;
    for entry in before.into_keys().filter(|entry| entry.booking().is_some()) {
        call.event()?.by_key.insert(entry, ());
    }
    Some(())
}

fn archive_despite_refunds(call: &mut Call<'_>) -> Option<()> {
    only_on_collect(call)?;
    call.run_with_field_replaced(|event| &mut event.revenue.owed, 0)
}
