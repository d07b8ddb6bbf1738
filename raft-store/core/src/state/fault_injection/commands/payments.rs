//! Bugs in payments, refunds, chargebacks and exchanges.

use std::mem::take;

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::RequestKey;
use rowlock_types::money::ExchangeOrder;
use rowlock_types::terms::{FeeKind, RefundPolicy};
use rowlock_types::{Command, CommandKind, MoneyCommand, Tender};

use super::{Call, Entry};
use crate::events::terms::refund_policy::PolicySet;
use crate::fault_injection::RuleBug;
use crate::seats::booking::{Booking, RequestFingerprint};

pub(super) const BUGS: &[Entry] = &[
    (RuleBug::FenceIgnored, keep_deadline_in_payment),
    (RuleBug::ReleasedPlacesCharged, charge_released_places),
    (RuleBug::ComplimentaryTicketCharged, price_complimentary_tickets),
    (RuleBug::DeskSaleUnfenced, keep_intent_after_direct_sale),
    (RuleBug::RefundRepeated, repeat_refund),
    (RuleBug::DeskRefundSentToProvider, refund_through_provider),
    (RuleBug::RefundOmitsTax, refund_without_taxes),
    (RuleBug::ReturnFeeForgotten, forget_return_fee),
    (RuleBug::RefundedAfterChargeback, keep_refunds_after_chargeback),
    (RuleBug::ExchangeRepeated, repeat_exchange),
    (RuleBug::ExchangeUnfenced, keep_intent_after_exchange),
    (RuleBug::RefusedExchangeLosesPlaces, lose_places_on_refusal),
    (RuleBug::ExchangeSurplusKept, drop_exchange_refund),
    (RuleBug::ExchangeBypassesRefundPolicy, exchange_without_refund_policy),
];

/// Refusals of an exchange that come after its old places were freed.
const LATE_REFUSALS: [ErrorCode; 4] = [
    ErrorCode::SeatTaken,
    ErrorCode::NotEnoughSeats,
    ErrorCode::NotTogether,
    ErrorCode::ExchangeDearer,
];

fn exchange_order(command: &Command) -> Option<&ExchangeOrder> {
    let CommandKind::Money(MoneyCommand::Exchange { order, .. }) = &command.kind else {
        return None;
    };
    Some(order)
}

/// Runs the command. If it succeeds, calls `corrupt` with the booking and a copy from before the command, and then
/// updates the revenue to match.
fn corrupt_booking(
    call: &mut Call<'_>,
    corrupt: impl FnOnce(&mut Booking, Booking) -> Option<()>,
) -> Option<()> {
    let before = call.booking()?.clone();
    let seq = before.seq();
    call.run()?;
    let mut context = call.context()?;
    let revenue = context.revenue_of(seq);
    corrupt(context.event.booking_mut(seq)?, before);
    context.update_revenue(seq, &revenue);
    Some(())
}

fn keep_deadline_in_payment(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::BeginPayment { booking, .. } = call.command.kind else { return None };
    call.run()?;
    let mut context = call.context()?;
    let booking = context.event.find_booking(booking).ok()?;
    if booking.state() == BookingState::Paying {
        let deadline = context.deadline_of(booking);
        context.add_deadline(deadline);
    }
    Some(())
}

fn charge_released_places(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::BeginPayment { .. } = call.command.kind else { return None };
    let gone = take(&mut call.booking()?.extras.as_mut()?.gone);
    call.run();
    call.booking()?.extras_mut().gone = gone;
    call.refresh_answer()
}

fn price_complimentary_tickets(call: &mut Call<'_>) -> Option<()> {
    corrupt_booking(call, |booking, _| {
        booking.is_complimentary().then_some(())?;
        booking.money_mut().receipts.first_mut()?.tender = Tender::Free;
        Some(())
    })
}

fn keep_intent(call: &mut Call<'_>) -> Option<()> {
    corrupt_booking(call, |booking, before| {
        booking.payment.as_mut()?.intent = before.payment?.intent;
        Some(())
    })
}

fn keep_intent_after_direct_sale(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::Money(MoneyCommand::ConfirmDirect { .. }) = call.command.kind else {
        return None;
    };
    keep_intent(call)
}

fn keep_intent_after_exchange(call: &mut Call<'_>) -> Option<()> {
    exchange_order(call.command)?;
    keep_intent(call)
}

fn repeat_refund(call: &mut Call<'_>) -> Option<()> {
    let command = call.command;
    let CommandKind::RefundPlaces { refund, .. } = &command.kind else { return None };
    call.booking()?
        .find_refund_of_request(RequestFingerprint::of_refund(command.key, refund))
        .ok()??;
    let key = RequestKey(command.key.0 ^ (u128::from(call.state.outbox.index) << 64));
    call.run_instead(&Command { key, ..command.clone() })
}

fn refund_through_provider(call: &mut Call<'_>) -> Option<()> {
    corrupt_booking(call, |booking, _| {
        booking.money.as_mut()?.desk_refunds.clear();
        Some(())
    })
}

fn refund_without_taxes(call: &mut Call<'_>) -> Option<()> {
    corrupt_booking(call, |booking, _| {
        booking.extras.as_mut()?.refunds.iter_mut().for_each(|refund| refund.taxes.clear());
        Some(())
    })
}

fn forget_return_fee(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::Money(MoneyCommand::ReturnPlaces { .. }) = call.command.kind else {
        return None;
    };
    corrupt_booking(call, |booking, before| {
        booking.money.as_mut()?.return_fees = before.money.map_or(0, |money| money.return_fees);
        Some(())
    })
}

fn keep_refunds_after_chargeback(call: &mut Call<'_>) -> Option<()> {
    let CommandKind::Money(MoneyCommand::MarkChargeback { .. }) = call.command.kind else {
        return None;
    };
    corrupt_booking(call, |booking, before| {
        booking.extras.as_mut()?.refunds = before.extras?.refunds;
        booking.money.as_mut()?.absorbed = before.money.map_or(0, |money| money.absorbed);
        Some(())
    })
}

fn repeat_exchange(call: &mut Call<'_>) -> Option<()> {
    exchange_order(call.command)?;
    let (key, hidden) = (call.command.key, RequestKey(!call.command.key.0));
    let replace_key = |call: &mut Call<'_>, from, to| {
        let exchanges = call.booking()?.money.as_mut()?.exchanges.iter_mut();
        exchanges.filter(|it| it.key == from).for_each(|it| it.key = to);
        Some(())
    };
    replace_key(call, key, hidden)?;
    call.run();
    replace_key(call, hidden, key)
}

fn lose_places_on_refusal(call: &mut Call<'_>) -> Option<()> {
    let order = exchange_order(call.command)?;
    call.run();
    call.answer.as_ref()?.as_ref().err().filter(|it| LATE_REFUSALS.contains(&it.code))?;
    let booking = call.booking()?.clone();
    let event = call.event()?;
    let given = event.places_to_refund(&booking, &order.give, &order.give_seats).ok()?.numbers;
    event.begin_exchange(booking.seq(), &given);
    Some(())
}

fn drop_exchange_refund(call: &mut Call<'_>) -> Option<()> {
    exchange_order(call.command)?;
    corrupt_booking(call, |booking, before| {
        booking.refunds().get(before.refunds().len())?;
        booking.extras_mut().refunds.truncate(before.refunds().len());
        booking.money_mut().exchanges.last_mut()?.refund = None;
        Some(())
    })
}

fn exchange_without_refund_policy(call: &mut Call<'_>) -> Option<()> {
    exchange_order(call.command)?;
    let policy = Some(RefundPolicy { notice_ms: 0, fee: FeeKind::PerBooking(0) });
    let event = call.event()?;
    let had_terms = event.terms.is_some();
    event.terms_mut().policies.push(PolicySet { index: 0, policy });
    call.run();
    let event = call.event()?;
    event.terms_mut().policies.pop();
    event.terms.take_if(|_| !had_terms);
    call.refresh_answer()
}
