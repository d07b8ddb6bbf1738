//! Bugs in the waiting room and the waitlist.

use std::mem::take;

use rowlock_types::waiting_room::Phase;
use rowlock_types::{CommandKind, QueueCommand, WaitlistCommand};

use super::{Call, Entry};
use crate::events::waitlist::WaiterStatus;
use crate::fault_injection::RuleBug;

pub(super) const BUGS: &[Entry] = &[
    (RuleBug::LeaverCountedAhead, count_leavers_as_ahead),
    (RuleBug::RejoinAddsDrawEntry, enter_draw_again),
    (RuleBug::PassKeptAfterPurchase, keep_pass_after_purchase),
    (RuleBug::BuyerOvertakesWaitlist, serve_buyer_first),
    (RuleBug::OfferIgnoresLimits, offer_without_limits),
    (RuleBug::DeclinedOfferKept, keep_declined_offer),
];

fn count_leavers_as_ahead(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::Queue(QueueCommand::Leave { .. }) = call.command.kind else { return None };
    let holes = call.event()?.waiting_room.as_ref()?.holes.clone();
    call.run()?;
    call.event()?.waiting_room.as_mut()?.holes = holes;
    Some(())
}

fn enter_draw_again(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::Queue(QueueCommand::Join { .. }) = call.command.kind else { return None };
    let user = call.command.principal;
    let room = call.event()?.waiting_room.as_mut().filter(|it| it.phase == Phase::Entering)?;
    let first = *room.by_user.get(&user).filter(|latest| room.has_left(latest.entry))?;
    room.by_user.remove(&user);
    call.run();
    let latest = call.event()?.waiting_room.as_mut()?.by_user.entry(user);
    latest.and_modify(|it| it.entries = first.entries.saturating_add(1)).or_insert(first);
    Some(())
}

fn keep_pass_after_purchase(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::ConfirmPayment { .. } = call.command.kind else { return None };
    call.run_with_field_replaced(|event| &mut event.waiting_room, None)
}

/// Hides the waiting users from a request for a hold, so that it gets the places of due holds before them.
fn serve_buyer_first(call: &mut Call<'_>) -> Option<()> {
    super::holds::hold_request(call.command)?;
    let mut context = call.context()?;
    let waiting = take(&mut context.event.waitlist.as_mut()?.waiting);
    context.schedule_waitlist();
    call.run();
    let mut context = call.context()?;
    context.event.waitlist.as_mut()?.waiting = waiting;
    context.mark_waitlist_dirty();
    Some(())
}

fn offer_without_limits(call: &mut Call<'_>) -> Option<()> {
    call.run();
    let mut context = call.context()?;
    context.event.waitlist.as_ref().filter(|list| list.has_waiting_entries())?;
    let seats_max = take(&mut context.event.spec.max_seats_per_user);
    let limits = context.event.terms.as_mut().map(|terms| take(&mut terms.limits));
    context.event.refresh_blocked_users();
    context.mark_waitlist_dirty();
    call.state.serve_waitlists();
    let event = call.event()?;
    event.spec.max_seats_per_user = seats_max;
    if let Some(limits) = limits {
        event.terms_mut().limits = limits;
    }
    event.refresh_blocked_users();
    Some(())
}

fn keep_declined_offer(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::Waitlist(WaitlistCommand::Leave { entry, .. }) = call.command.kind else {
        return None;
    };
    let user = call.command.principal;
    let context = call.context()?;
    let waiter = context.event.waitlist.as_ref()?.entry(entry).filter(|it| it.user == user)?;
    let WaiterStatus::Offered(seq) = waiter.status else { return None };
    context.check_live_hold(context.event.booking(seq)?).ok()?;
    call.answer = Some(context.waiter_answer(entry));
    Some(())
}
