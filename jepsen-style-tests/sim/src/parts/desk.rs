//! Scripts of sellers that could oversell or move money: shared capacities, imports, taxes, tills and refunds.

use futures_util::future::{join, join_all};
use rowlock_client::buyers::Correction;
use rowlock_client::imports::{ImportedOrder, ImportedTicket, Outcome};
use rowlock_client::ledger::ChargebackShift;
use rowlock_client::money::{ChargebackOrder, Paper};
use rowlock_client::moves::MovePlan;
use rowlock_client::refunds::BookingRefund;
use rowlock_client::risk::Reason;
use rowlock_client::shifts::Till;
use rowlock_client::terms::{Capacity, Tax, TicketType, TypePrice};
use rowlock_client::types::{Buyer, Cart, Tender};
use rowlock_client::{CLUSTER, Client, Principal};
use rowlock_jepsen_workload::driver::RunningWorkload;
use rowlock_jepsen_workload::stage::{self, PRICE};
use rowlock_proto::{BookingId, ErrorCode, EventId, OrganisationId, RequestKey, UserId};

use super::people::People;
use super::script::{self, Runner, STAFF, Stop, any_refusal, ask, cash, expect, refusal, refused};
use super::{Part, combined};

const TYPES: [&str; 2] = ["day", "pass"];
/// The seller of events without an organisation.
const SELLER: OrganisationId = OrganisationId(0);

pub(super) fn open(people: People) -> RunningWorkload {
    script::start(
        people,
        Part::Desk,
        0x7469_6c6c_0000_0000,
        &[
            |it, client| Box::pin(capacity(it, client)),
            |it, client| Box::pin(prices(it, client)),
            |it, client| Box::pin(shift(it, client)),
            |it, client| Box::pin(online_order(it, client)),
            |it, client| Box::pin(desk_order(it, client)),
            |it, client| Box::pin(lost_move(it, client)),
            |it, client| Box::pin(reduced_move(it, client)),
            |it, client| Box::pin(shifted_chargeback(it, client)),
            |it, client| Box::pin(released_hold(it, client)),
            |it, client| Box::pin(combined::contested(it, client)),
            |it, client| Box::pin(combined::at_desk(it, client)),
            |it, client| Box::pin(combined::season(it, client)),
            |it, client| Box::pin(late_undo(it, client)),
        ],
    )
}

fn imported(seat: u32, ticket_type: &str) -> Vec<ImportedOrder> {
    let ticket_type = ticket_type.to_owned();
    let ticket =
        ImportedTicket { standing: false, index: seat, price: PRICE, barcode: None, ticket_type };
    vec![ImportedOrder { number: format!("old-{seat}"), buyer: None, tickets: vec![ticket] }]
}

/// Buyers, clerks and imports race for a capacity that two ticket types share, while the organiser lowers it.
async fn capacity(it: &Runner, client: &Client) -> Result<(), Stop> {
    let event = it.event(client).await?;
    let types = TYPES.map(|name| TicketType {
        name: name.to_owned(),
        condition: String::new(),
        price: TypePrice::Fixed(vec![PRICE]),
        per_booking_max: 0,
        companion: false,
    });
    it.replace([1, 2], |count, key| {
        client.set_ticket_types(event, types[..count].to_vec(), STAFF, key)
    })
    .await?;
    let limit = |places, key| {
        let ticket_types = TYPES.map(str::to_owned).to_vec();
        let shared = Capacity { name: "hall".to_owned(), places, ticket_types, day: None };
        client.set_capacities(event, vec![shared], STAFF, key)
    };
    it.replace([9, 6], limit).await?;
    let buyers = join_all((0..9).map(|seat| take(it, client, event, seat)));
    let (lowered, taken) = join(it.send(|key| limit(4, key)), buyers).await;
    let places = if refusal(lowered)?.is_none() { 4 } else { 6 };
    let granted: Vec<u32> =
        taken.into_iter().filter_map(Result::transpose).collect::<Result<_, _>>()?;
    expect("P1: tickets of a shared capacity", granted.len(), places)?;
    let orders = ask(|| client.orders(event, 0, 20)).await?.value.items;
    let mut seats: Vec<u32> = orders.into_iter().flat_map(|order| order.booking.seats).collect();
    seats.sort_unstable();
    expect("seats of all bookings", seats, granted)?;
    refused(
        it.send(|key| client.import_orders(event, imported(9, ""), STAFF, key)).await,
        ErrorCode::NotAllowed,
    )
}

/// Holds a seat online or at the desk, or imports it. Returns it if it is granted.
async fn take(
    it: &Runner,
    client: &Client,
    event: EventId,
    seat: u32,
) -> Result<Option<u32>, Stop> {
    let (name, user) = (TYPES[seat as usize % TYPES.len()], UserId(it.id()));
    let cart = || Cart { seats: vec![seat], types: vec![name.to_owned()], ..Cart::default() };
    let is_granted = match seat % 3 {
        0 => refusal(it.send(|key| client.hold_cart(event, cart(), user, key)).await)?.is_none(),
        1 => refusal(it.send(|key| client.hold_at_desk(event, cart(), "", user, key)).await)?
            .is_none(),
        _ => {
            it.send(|key| client.import_orders(event, imported(seat, name), CLUSTER, key)).await?
                == [Outcome::Repeat]
        }
    };
    Ok(is_granted.then_some(seat))
}

/// A hold costs what the last fees and taxes say, and keeps its taxes when they change.
async fn prices(it: &Runner, client: &Client) -> Result<(), Stop> {
    let event = it.event(client).await?;
    let tax = |percent: u32| Tax {
        name: format!("tax {percent}"),
        rate: percent * 1_000,
        included: false,
        categories: Vec::new(),
        fees: Vec::new(),
    };
    let hold = |key| client.hold_at_desk(event, stage::best(1), "", STAFF, key);
    it.replace([900, 100], |fee, key| {
        client.set_waivable_fees(event, stage::fees(fee), vec![0], STAFF, key)
    })
    .await?;
    it.replace([20, 10], |rate, key| client.set_taxes(event, vec![tax(rate)], STAFF, key)).await?;
    let first = it.send(hold).await?;
    expect("total with a fee and a tax", first.total, (PRICE + 100) * 110 / 100)?;
    it.replace([7, 5], |rate, key| {
        client.set_additional_taxes(event, vec![tax(10), tax(rate)], vec![1], STAFF, key)
    })
    .await?;
    let second = it.send(hold).await?;
    expect("total with two taxes", second.total, (PRICE + 100) * 115 / 100)?;
    let waived = it.send(|key| client.waive_fees(first.id, STAFF, key)).await?;
    expect("total without the fee", waived.total, PRICE * 110 / 100)?;
    it.send(|key| client.confirm_direct(second.id, cash(second.total), CLUSTER, key)).await?;
    refused(
        it.send(|key| client.waive_fees(second.id, STAFF, key)).await,
        ErrorCode::BookingStateConflict,
    )
}

/// A clerk sells for cash, and two refunds race for more than was paid. The till and the event count each amount once.
async fn shift(it: &Runner, client: &Client) -> Result<(), Stop> {
    const PAID: u64 = 2 * PRICE;
    const SMALL: u64 = 100;
    let (event, clerk) = (it.event(client).await?, UserId(it.id()));
    let seller = Principal::seller(clerk);
    it.send(|key| client.open_shift(SELLER, clerk, "EUR", 0, key)).await?;
    let id = it.send(|key| client.hold_at_desk(event, stage::best(2), "", clerk, key)).await?.id;
    it.send(|key| client.confirm_direct(id, cash(PAID), seller, key)).await?;
    let refund = |amount, key| {
        let mut order = BookingRefund::default();
        order.amount = amount;
        client.refund_booking(id, order, seller, key)
    };
    it.send(|key| refund(SMALL, key)).await?;
    let (one, other) =
        join(it.send(|key| refund(PRICE, key)), it.send(|key| refund(PRICE, key))).await;
    let (won, lost) = if one.is_ok() { (one, other) } else { (other, one) };
    refused(lost, ErrorCode::RefundTooMuch)?;
    let number = won?.refund;
    let pay_out =
        |tender, key| client.settle_at_desk(id, number, (tender, "till".to_owned()), seller, key);
    it.send(|key| pay_out(Tender::Cash, key)).await?;
    refused(it.send(|key| pay_out(Tender::Card, key)).await, ErrorCode::BookingStateConflict)?;
    let sums = ask(|| client.event_money(event)).await?.value;
    expect(
        "P6: cash, refunded and owed",
        [sums.cash, sums.refunded, sums.owed],
        [PAID, PRICE + SMALL, SMALL],
    )?;

    let shifts = || client.shifts(SELLER, Some(clerk), 0..u64::MAX);
    for open in ask(shifts).await?.value {
        let reopened = ask(|| client.open_shift(SELLER, clerk, "EUR", 1, open.id)).await;
        refused(reopened, ErrorCode::IdempotencyKeyReused)?;
        let close = |key| client.close_shift(SELLER, &open, PAID - PRICE, key);
        it.send(close).await?;
        refused(it.send(close).await, ErrorCode::ShiftNotOpen)?;
    }
    let tills = ask(shifts).await?.value.iter().map(|shift| Some(shift.end?.after)).collect();
    let till = Till { sales: 1, cash: PAID, cash_refunds: PRICE, ..Till::default() };
    expect("P6: tills of the clerk's shifts", tills, vec![Some(till)])
}

/// An order is flagged, authorised, captured and reviewed. One ticket is used, and the provider refunds the other.
async fn online_order(it: &Runner, client: &Client) -> Result<(), Stop> {
    let (event, user) = (it.event(client).await?, UserId(it.id()));
    let id = it.send(|key| client.hold_cart(event, stage::best(2), user, key)).await?.id;
    let note_address = |_| client.note_account_address(id, "anna@example.com", user);
    it.send(note_address).await?;
    let flag = |_| {
        client.note_risk(id, vec![Reason { rule: "speed".to_owned(), points: 9 }], true, CLUSTER)
    };
    it.send(flag).await?;
    let attempt = it.send(|key| client.begin_payment(id, 2 * PRICE, user, key)).await?.attempt;
    let intent = format!("intent-{id}");
    it.send(|key| client.attach_intent(id, attempt, &intent, user, key)).await?;
    let commit = |attempt, key| client.commit_authorized(id, attempt, &intent, user, key);
    refused(it.send(|key| commit(attempt + 1, key)).await, ErrorCode::PaymentFenced)?;
    it.send(|key| commit(attempt, key)).await?;
    let report = |key| client.report_unresolved_payment(id, attempt, CLUSTER, key);
    it.send(report).await?;
    it.send(|key| client.confirm_payment(id, attempt, &intent, user, key)).await?;
    refused(it.send(report).await, ErrorCode::PaymentFenced)?;
    refused(it.send(note_address).await, ErrorCode::BookingStateConflict)?;
    refused(
        it.send(|key| client.fail_payment(id, attempt, "late", user, key)).await,
        ErrorCode::PaymentFenced,
    )?;

    refused(it.send(|key| client.judge_order(id, true, user, key)).await, ErrorCode::NotAllowed)?;
    it.send(|key| client.judge_order(id, true, CLUSTER, key)).await?;
    refused(it.send(flag).await, ErrorCode::BookingStateConflict)?;
    it.send(|key| client.redeem_ticket(id, 0, 0, "north", STAFF, key)).await?;
    it.send(|key| client.check_out_ticket(id, 0, None, STAFF, key)).await?;
    any_refusal(it.send(|key| client.check_out_ticket(id, 1, None, STAFF, key)).await)?;
    let doors = ask(|| client.attendance(event, 0)).await?.value;
    expect("visitors admitted and inside", [doors.admitted, doors.inside], [1, 0])?;

    let record = |key| client.record_lost_refund(id, &[1], PRICE, "restored", key);
    it.send(record).await?;
    any_refusal(it.send(record).await)?;
    let sums = ask(|| client.event_money(event)).await?.value;
    expect("P6: charged and owed", [sums.provider, sums.owed], [2 * PRICE, PRICE])?;
    fail_settled_refund(it, client, event, id).await
}

/// The booking's first refund is pending, is settled, and fails. It is owed again, and its failure counts once.
async fn fail_settled_refund(
    it: &Runner,
    client: &Client,
    event: EventId,
    id: BookingId,
) -> Result<(), Stop> {
    let report = |is_failed, key| client.report_refund(id, 0, "re_1", is_failed, CLUSTER, key);
    let settle = |key| client.settle_refund(id, 0, "re_1", CLUSTER, key);

    it.send(|key| report(false, key)).await?;
    it.send(settle).await?;
    let order = it.send(|key| report(true, key)).await?;
    expect("failures of a refund", order.ledger.refund_failures(0), 1)?;

    refused(it.send(settle).await, ErrorCode::BookingStateConflict)?;
    any_refusal(it.send(|key| client.report_refund(id, 1, "re_2", false, CLUSTER, key)).await)?;
    expect("P6: owed", ask(|| client.event_money(event)).await?.value.owed, PRICE)
}

/// A door undoes its scan, and the ticket is admitted again. A further undo of the first scan leaves that admission.
async fn late_undo(it: &Runner, client: &Client) -> Result<(), Stop> {
    let event = it.event(client).await?;
    let id = it.send(|key| client.hold_at_desk(event, stage::best(1), "", STAFF, key)).await?.id;
    it.send(|key| client.confirm_direct(id, cash(PRICE), CLUSTER, key)).await?;

    let scan = RequestKey(it.id());
    let undo = |key| client.undo_admission(id, 0, scan, STAFF, key);
    ask(|| client.redeem_ticket(id, 0, 0, "north", STAFF, scan)).await?;
    it.send(undo).await?;

    it.send(|key| client.redeem_ticket(id, 0, 0, "south", STAFF, key)).await?;
    refused(it.send(undo).await, ErrorCode::TicketRedeemed)?;
    expect("visitors inside", ask(|| client.attendance(event, 0)).await?.value.inside, 1)
}

/// A desk sale gets a buyer, a receipt and an owner. The first receipt and the first owner stay.
async fn desk_order(it: &Runner, client: &Client) -> Result<(), Stop> {
    let (event, owner) = (it.event(client).await?, UserId(it.id()));
    let id = it.send(|key| client.hold_at_desk(event, stage::best(1), "", STAFF, key)).await?.id;
    it.send(|key| client.confirm_direct(id, cash(PRICE), CLUSTER, key)).await?;
    let buyer = |number: u32| Buyer {
        name: format!("Buyer {number}"),
        email: format!("{number}@example.com"),
        ..Buyer::default()
    };
    it.replace([1, 2], |number, key| {
        client.correct_buyer(id, buyer(number), Correction::KeepCodes, CLUSTER, key)
    })
    .await?;
    let stored = ask(|| client.booking(id)).await?.value.extras.buyer;
    expect("corrected buyer", stored, Some(Box::new(buyer(2))))?;
    it.send(|_| client.set_buyer(id, Some(buyer(3)), CLUSTER)).await?;
    refused(it.send(|_| client.set_buyer(id, None, UserId(1))).await, ErrorCode::BookingNotFound)?;
    let paper = |content| Paper { place: 0, content: vec![content] };
    for content in [1, 2] {
        it.send(|_| client.keep_paper(id, paper(content))).await?;
    }
    expect("receipts", ask(|| client.papers(id)).await?.value, vec![paper(1)])?;
    let add_friend = || client.add_friend(id.ticket(0), 0, owner, "bert@example.com");
    let friend = ask(add_friend).await?;
    expect(
        "friend's address",
        ask(|| client.person(friend)).await?.value.address(),
        "bert@example.com",
    )?;
    expect("friend of a repeated request", ask(add_friend).await?, friend)?;
    it.send(|key| client.set_owner(id, owner, CLUSTER, key)).await?;
    refused(it.send(|key| client.set_owner(id, STAFF, CLUSTER, key)).await, ErrorCode::NotAllowed)?;
    let sold = ask(|| client.booking(id)).await?.value;
    expect("owner and buyer", (sold.user, sold.extras.buyer), (owner, Some(Box::new(buyer(3)))))
}

/// A move's first attempt is abandoned, and its second is committed but never settled, as if a restore had lost the
/// hold. The carried money is owed once.
async fn lost_move(it: &Runner, client: &Client) -> Result<(), Stop> {
    let (from, to) = (it.event(client).await?, it.event(client).await?);
    let hold = |event, key| client.hold_at_desk(event, stage::best(1), "", STAFF, key);
    let (old, new) =
        (it.send(|key| hold(from, key)).await?.id, it.send(|key| hold(to, key)).await?.id);
    it.send(|key| client.confirm_direct(old, cash(PRICE), CLUSTER, key)).await?;
    let plan = |attempt| {
        let mut plan = MovePlan::new(old, new, attempt, STAFF);
        (plan.value, plan.carried) = (PRICE, PRICE);
        plan
    };
    it.send(|key| client.abandon_move(old, plan(1), CLUSTER, key)).await?;
    any_refusal(it.send(|key| client.move_out(old, plan(1), CLUSTER, key)).await)?;
    any_refusal(it.send(|key| client.begin_move(new, plan(1), STAFF, key)).await)?;
    any_refusal(it.send(|key| client.abandon_move(old, plan(2), STAFF, key)).await)?;
    any_refusal(it.send(|key| client.settle_move(new, 2, None, CLUSTER, key)).await)?;
    it.send(|key| client.move_out(old, plan(2), CLUSTER, key)).await?;
    any_refusal(it.send(|key| client.refund_move(old, plan(2), STAFF, key)).await)?;
    it.send(|key| client.refund_move(old, plan(2), CLUSTER, key)).await?;
    expect("P6: owed", ask(|| client.event_money(from)).await?.value.owed, PRICE)
}

/// A refund of an amount stays with the tickets when they move, so equal ones cost nothing more.
async fn reduced_move(it: &Runner, client: &Client) -> Result<(), Stop> {
    let (from, to) = (it.event(client).await?, it.event(client).await?);
    let hold = |event, key| client.hold_at_desk(event, stage::best(1), "", STAFF, key);
    let old = it.send(|key| hold(from, key)).await?.id;
    it.send(|key| client.confirm_direct(old, cash(PRICE), CLUSTER, key)).await?;

    let mut goodwill = BookingRefund::default();
    goodwill.amount = PRICE / 4;
    it.send(|key| client.refund_booking(old, goodwill.clone(), CLUSTER, key)).await?;
    let quote = ask(|| client.quote_return(old, &[])).await?.value;

    let new = it.send(|key| hold(to, key)).await?.id;
    let mut plan = MovePlan::new(old, new, 1, STAFF);
    (plan.value, plan.carried) = (quote.amount, quote.amount);
    let begin = |by, key| client.begin_reduced_move(new, plan.clone(), quote.reduction, by, key);
    any_refusal(it.send(|key| begin(STAFF, key)).await)?;
    let waiting = it.send(|key| begin(CLUSTER, key)).await?;

    ask(|| client.finish_move(&waiting)).await?;
    let paid = ask(|| client.event_money(to)).await?.value.cash;
    expect("paid for the new date", paid, PRICE - PRICE / 4)
}

/// One booking's refund deducts the chargeback of another, and is owed in full after the reversal.
async fn shifted_chargeback(it: &Runner, client: &Client) -> Result<(), Stop> {
    let events = [it.event(client).await?, it.event(client).await?];
    let mut sold = Vec::new();
    for event in events {
        let id =
            it.send(|key| client.hold_at_desk(event, stage::best(1), "", STAFF, key)).await?.id;
        it.send(|key| client.confirm_direct(id, cash(PRICE), CLUSTER, key)).await?;
        sold.push(id);
    }
    let (from, to) = (sold[0], sold[1]);

    let (reference, reason) = ("dispute".to_owned(), String::new());
    let order = ChargebackOrder { reference, amount: PRICE / 4, reason, void: false };
    it.send(|key| client.mark_chargeback(from, order.clone(), CLUSTER, key)).await?;
    it.send(|key| client.refund_booking(to, BookingRefund::default(), CLUSTER, key)).await?;

    let wanted = ChargebackShift::new("dispute", from, to, PRICE);
    any_refusal(it.send(|key| client.shift_chargeback(from, wanted.clone(), STAFF, key)).await)?;
    it.send(|key| client.shift_chargeback(from, wanted.clone(), CLUSTER, key)).await?;

    for owed in [PRICE - PRICE / 4, PRICE] {
        for given in ask(|| client.order(from)).await?.value.ledger.chargeback_shifts.clone() {
            it.send(|key| client.shift_chargeback(to, given.clone(), CLUSTER, key)).await?;
        }
        expect("P6: owed", ask(|| client.event_money(events[1])).await?.value.owed, owed)?;
        it.send(|key| client.reverse_chargeback(from, "dispute", CLUSTER, key)).await?;
    }
    Ok(())
}

/// A hold that was released can't be sold, changed or used.
async fn released_hold(it: &Runner, client: &Client) -> Result<(), Stop> {
    let (event, user) = (it.event(client).await?, UserId(it.id()));
    let id = it.send(|key| client.hold_cart(event, stage::best(2), user, key)).await?.id;
    it.send(|key| client.release(id, user, key)).await?;
    any_refusal(it.send(|key| client.confirm_direct(id, cash(2 * PRICE), CLUSTER, key)).await)?;
    any_refusal(it.send(|key| client.confirm_payment(id, 1, "intent", STAFF, key)).await)?;
    any_refusal(it.send(|key| client.extend_hold(id, user, key)).await)?;
    any_refusal(it.send(|key| client.release_places(id, &[0], user, key)).await)?;
    any_refusal(it.send(|key| client.transfer_ticket(id, 0, 0, STAFF, user, key)).await)?;
    any_refusal(it.send(|key| client.unredeem_ticket(id, 0, STAFF, key)).await)?;
    any_refusal(it.send(|key| client.reverse_chargeback(id, "case", CLUSTER, key)).await)?;
    any_refusal(it.send(|_| client.keep_paper(id, Paper { place: 0, content: vec![1] })).await)
}
