//! Bugs in holds, their expiry, and the terms of sale.

use std::sync::Arc;

use rowlock_proto::ids::UserId;
use rowlock_types::{Cart, Command, CommandKind, Reply, TermsCommand};

use super::{Call, Entry};
use crate::events::deadlines::Deadline;
use crate::events::keys::KeyOwner;
use crate::fault_injection::RuleBug;
use crate::sales::hold::seats_fingerprint;
use crate::seats::booking::seat_count;
use crate::seats::layout::Layout;
use crate::state::fault_injection::set_expiry;

pub(super) const BUGS: &[Entry] = &[
    (RuleBug::PartialGrant, grant_only_free_seats),
    (RuleBug::IdempotencyKeyForgotten, forget_idempotency_key),
    (RuleBug::ClockBoundIgnored, ignore_clock_bound),
    (RuleBug::LiveHoldSwept, sweep_live_holds),
    (RuleBug::ExtensionIgnored, keep_first_deadline),
    (RuleBug::AreasUncounted, limit_only_named_seats),
    (RuleBug::BlockedSeatSold, sell_blocked_seats),
    (RuleBug::SearchIgnoresDistance, invert_distances),
    (RuleBug::QuotaCountsSoldSeats, count_taken_seats_as_free),
    (RuleBug::DailyAreaCapacityExceeded, ignore_daily_area_capacity),
    (RuleBug::CapacityNotFreed, keep_ticket_counts),
    (RuleBug::PromotionKept, ignore_promotion_minimum),
    (RuleBug::ClosedChannelKeepsPlaces, keep_closed_channels),
];

/// Returns the user and the cart of a command that asks for a new hold.
pub(super) fn hold_request(command: &Command) -> Option<(UserId, Cart)> {
    if let CommandKind::HoldSeats { seats, .. } = &command.kind {
        Some((command.principal, Cart { seats: seats.clone(), ..Cart::default() }))
    } else if let CommandKind::HoldCart { cart, .. }
    | CommandKind::Terms(TermsCommand::Hold { cart, .. }) = &command.kind
    {
        Some((command.principal, Cart::clone(cart)))
    } else if let CommandKind::Terms(TermsCommand::HoldAtDesk { seller, cart, .. }) = &command.kind
    {
        Some((*seller, Cart::clone(cart)))
    } else {
        None
    }
}

fn grant_only_free_seats(call: &mut Call<'_>) -> Option<()> {
    let command = call.command;
    let CommandKind::HoldSeats { event, seats } = &command.kind else { return None };
    let mut context = call.context()?;
    if context.event.key_owner((command.principal, command.key)).is_some() {
        return None;
    }
    context.retire_due_owners(seats);
    let free: Vec<u32> = seats.iter().copied().filter(|&it| context.event.is_free(it)).collect();
    if free.is_empty() || free == *seats {
        return None;
    }
    let kind = CommandKind::HoldSeats { event: *event, seats: free };
    call.run_instead(&Command { kind, ..command.clone() })?;
    // Retries of the original request must find the booking.
    let Some(Ok(Reply::Booking(view))) = &call.answer else { return None };
    let seq = view.booking.locator().seq();
    call.event()?.booking_mut(seq)?.fingerprint = seats_fingerprint(seats);
    Some(())
}

fn forget_idempotency_key(call: &mut Call<'_>) -> Option<()> {
    let key = (hold_request(call.command)?.0, call.command.key);
    let event = call.event()?;
    let owner = event.key_owner(key).filter(|owner| matches!(owner, KeyOwner::Booking(_)))?;
    event.remove_key(key, owner);
    call.run();
    let event = call.event()?;
    event.put_key(key, event.key_owner(key).unwrap_or(owner));
    Some(())
}

fn ignore_clock_bound(call: &mut Call<'_>) -> Option<()> {
    let grace_ms = Some(call.state.outbox.clock.grace_ms()).filter(|&it| it > 0)?;
    call.state.outbox.clock.config.clock_bound_ms = 0;
    // A state that was just loaded has deadlines that include the bound.
    for deadline in call.state.due_holds(u64::MAX).collect::<Vec<_>>() {
        let mut context = call.state.scheduled(deadline.event)?;
        context.remove_deadline(deadline);
        context
            .add_deadline(Deadline { at_ms: deadline.at_ms.saturating_sub(grace_ms), ..deadline });
    }
    Some(())
}

fn sweep_live_holds(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::ExpireDue { max } = call.command.kind else { return None };
    call.answer = Some(Ok(call.state.expire_due(u64::MAX, max)));
    Some(())
}

fn keep_first_deadline(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::ExtendHold { booking } = call.command.kind else { return None };
    let expires_ms = call.booking()?.expires_ms;
    call.run()?;
    if call.booking()?.expires_ms != expires_ms {
        set_expiry(&mut call.context()?, booking.locator().seq(), expires_ms);
    }
    Some(())
}

fn limit_only_named_seats(call: &mut Call<'_>) -> Option<()> {
    let (user, cart) = hold_request(call.command)?;
    let event = call.event()?;
    let owned = event.per_user.get(user).unwrap_or_default().seats;
    if owned.saturating_add(seat_count(&cart.seats)) > event.spec.max_seats_per_user {
        return None;
    }
    call.run_with_field_replaced(|event| &mut event.spec.max_seats_per_user, 0);
    call.event()?.refresh_blocked_users();
    Some(())
}

fn sell_blocked_seats(call: &mut Call<'_>) -> Option<()> {
    let (_, cart) = hold_request(call.command)?;
    let event = call.event()?;
    let mut blocked = event.blocked().seats.clone();
    blocked.retain(|&seat, _| cart.seats.contains(&seat) && event.unblock(seat));
    call.run();
    let event = call.event()?;
    for (seat, reason) in blocked {
        if event.is_free(seat) {
            event.block(seat, reason);
        }
    }
    Some(())
}

/// Runs a request for a hold against a changed copy of the event's layout.
fn hold_with_changed_layout(call: &mut Call<'_>, change: impl FnOnce(&mut Layout)) -> Option<()> {
    hold_request(call.command)?;
    let mut layout = Layout::clone(&call.event()?.layout);
    change(&mut layout);
    call.run_with_field_replaced(|event| &mut event.layout, Arc::new(layout))
}

fn invert_distances(call: &mut Call<'_>) -> Option<()> {
    hold_with_changed_layout(call, |layout| {
        layout.stretches.iter_mut().for_each(|it| it.distance_mm = u32::MAX - it.distance_mm);
    })
}

fn count_taken_seats_as_free(call: &mut Call<'_>) -> Option<()> {
    let taken = call.event()?.seats().taken().to_vec();
    hold_with_changed_layout(call, |layout| {
        layout.seats_of.iter_mut().zip(taken).for_each(|(seats, taken)| *seats += taken);
    })
}

fn ignore_daily_area_capacity(call: &mut Call<'_>) -> Option<()> {
    hold_with_changed_layout(call, |layout| {
        layout.areas.iter_mut().for_each(|area| area.1 = u32::MAX)
    })
}

fn keep_ticket_counts(call: &mut Call<'_>) -> Option<()> {
    let before = call.event()?.terms.as_ref()?.used.tickets.clone();
    call.run();
    let tickets = &mut call.event()?.terms.as_mut()?.used.tickets;
    for (kind, count) in before {
        let kept = tickets.entry(kind).or_default();
        *kept = count.max(*kept);
    }
    Some(())
}

fn ignore_promotion_minimum(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::ReleasePlaces { .. } = call.command.kind else { return None };
    let promotions = &mut call.event()?.terms.as_mut()?.promotions;
    let original = promotions.clone();
    promotions.iter_mut().for_each(|promotion| promotion.places_min = 0);
    call.run();
    call.event()?.terms.as_mut()?.promotions = original;
    Some(())
}

fn keep_closed_channels(call: &mut Call<'_>) -> Option<()> {
    call.event()?.retention.closes_ms.take()?;
    call.run();
    call.context()?.rebuild_retention();
    Some(())
}
