//! Requests about payments, sent to both the inventory and the model.

pub(super) mod desk_refunds;
pub(super) mod imports;
pub(super) mod lost_refunds;
pub(super) mod price_rules;
pub(super) mod refund_reports;

use rowlock_core::Revenue;
use rowlock_types::money::{BookingRefund, Chargeback, ChargebackOrder, DirectSale, ReturnOrder};
use rowlock_types::{MoneyCommand, MoneyView, Tender as RealTender};

use super::exchanges::{self, ExchangeOp, random_exchange};
use super::ops::{intent, off_by, seats, with_time_steps};
use super::*;

/// A payment operation whose booking is chosen later.
#[derive(Clone, Debug)]
pub(super) struct PaymentOp {
    event_no: usize,
    pick: u8,
    by: Actor,
    action: PaymentAction,
}

#[derive(Clone, Debug)]
enum PaymentAction {
    ConfirmDirect { key: u64, tender: Tender, off_by: u32 },
    Commit { off_by: u32, intent: String },
    Chargeback { name: u8, amount: u64, void: bool },
    ReverseChargeback { key: u64, name: u8 },
    Exchange(Box<ExchangeOp>),
    Return { key: u64, places: Vec<u32> },
    RefundAmount { key: u64, amount: u64 },
}

pub(super) fn payment_op() -> impl Strategy<Value = PaymentOp> {
    let by =
        prop_oneof![2 => Just(Actor::Owner), 1 => Just(Actor::Stranger), 6 => Just(Actor::Cluster)];
    let tender = prop_oneof![
        1 => Just(Tender::Free), 2 => Just(Tender::Complimentary), 2 => Just(Tender::Cash),
        1 => Just(Tender::Card), 1 => Just(Tender::Invoice)
    ];
    let direct = (0_u64..4, tender, off_by())
        .prop_map(|(key, tender, off_by)| PaymentAction::ConfirmDirect { key, tender, off_by });
    let commit =
        (off_by(), intent()).prop_map(|(off_by, intent)| PaymentAction::Commit { off_by, intent });
    let amount = prop_oneof![2 => 1_u64..30, 1 => Just(10_u64), 1 => Just(20_u64)];
    let chargeback = (0_u8..10, amount, any::<bool>())
        .prop_map(|(name, amount, void)| PaymentAction::Chargeback { name, amount, void });
    let reversal =
        (0_u64..6, 0_u8..10).prop_map(|(key, name)| PaymentAction::ReverseChargeback { key, name });
    let refund_amount =
        (1_u64..8, 1_u64..25).prop_map(|(key, amount)| PaymentAction::RefundAmount { key, amount });
    let action = prop_oneof![
        2 => refund_amount, 3 => direct, 3 => commit, 3 => chargeback, 2 => reversal,
        4 => random_exchange().prop_map(|exchange| PaymentAction::Exchange(Box::new(exchange)))
    ];
    (0_usize..2, any::<u8>(), by, action).prop_map(|(event_no, pick, by, action)| PaymentOp {
        event_no,
        pick,
        by,
        action,
    })
}

/// An exchange of places of the first event, mostly by the owner.
pub(super) fn exchange_op() -> impl Strategy<Value = Op> {
    let by = prop_oneof![5 => Just(Actor::Owner), 2 => Just(Actor::Cluster)];
    (0_u8..4, by, random_exchange()).prop_map(|(pick, by, exchange)| {
        let action = PaymentAction::Exchange(Box::new(exchange));
        Op::Payment(PaymentOp { event_no: 0, pick, by, action })
    })
}

/// A return of places of the first event, mostly by the owner.
pub(super) fn return_op() -> impl Strategy<Value = Op> {
    let by =
        prop_oneof![6 => Just(Actor::Owner), 1 => Just(Actor::Stranger), 1 => Just(Actor::Cluster)];
    let places = prop_oneof![3 => ops::places(), 1 => Just(Vec::new())];
    (0_u8..4, by, 0_u64..6, places).prop_map(|(pick, by, key, places)| {
        let action = PaymentAction::Return { key, places };
        Op::Payment(PaymentOp { event_no: 0, pick, by, action })
    })
}

pub(super) fn resolve(
    model: &Model,
    PaymentOp { event_no, pick, by, action }: PaymentOp,
) -> PaymentRequest {
    let bookings = &model.events[event_no].bookings;
    let back = usize::from(pick % 6);
    let failed = |booking: &Booking| booking.state == BookingState::Held && booking.attempt > 0;
    let place = match action {
        // Prefers a booking whose payment failed, since that payment may still succeed later.
        PaymentAction::ConfirmDirect { .. } if pick >= 64 => bookings.iter().rposition(failed),
        _ => None,
    };
    let place = place.map_or((bookings.len() + 1).saturating_sub(back), |place| place + 1);
    let number = u32::try_from(place).unwrap();
    let booking = (number as usize).checked_sub(1).and_then(|at| bookings.get(at));
    let user = by.user(booking);
    match action {
        PaymentAction::ConfirmDirect { key, tender, off_by } => {
            let free = matches!(tender, Tender::Free | Tender::Complimentary);
            let price = if free { 0 } else { booking.map_or(0, Booking::total) };
            let amount = price + if free { 0 } else { u64::from(off_by) };
            let name = format!("till {}", key / 2);
            PaymentRequest::ConfirmDirect { event_no, number, user, key, tender, amount, name }
        }
        PaymentAction::Commit { off_by, intent } => {
            let attempt = booking.map_or(0, |booking| booking.attempt) + off_by;
            PaymentRequest::Commit { event_no, number, user, attempt, intent }
        }
        PaymentAction::Chargeback { name, amount, void } => PaymentRequest::Chargeback {
            event_no,
            number,
            user,
            name: format!("dp_{name}"),
            amount,
            void,
        },
        PaymentAction::ReverseChargeback { key, name } => {
            // Usually names a chargeback that exists.
            let known =
                booking.and_then(|booking| booking.ledger.chargebacks.get(usize::from(name) / 3));
            let name = known.map_or(format!("dp_{name}"), |known| known.0.clone());
            PaymentRequest::ReverseChargeback { event_no, number, user, key, name }
        }
        PaymentAction::RefundAmount { key, amount } => {
            PaymentRequest::RefundAmount { event_no, number, user, key, amount }
        }
        PaymentAction::Return { key, places } => {
            PaymentRequest::Return { event_no, number, user, key, places }
        }
        PaymentAction::Exchange(exchange) => {
            exchanges::resolve(model, (event_no, number, user), booking, *exchange)
        }
    }
}

pub(super) fn real_tender(tender: Tender) -> RealTender {
    match tender {
        Tender::Free => RealTender::Free,
        Tender::Complimentary => RealTender::Complimentary,
        Tender::Cash => RealTender::Cash,
        Tender::Card => RealTender::Card,
        Tender::Invoice => RealTender::Invoice,
    }
}

pub(super) fn model_tender(tender: RealTender) -> Tender {
    match tender {
        RealTender::Free => Tender::Free,
        RealTender::Complimentary => Tender::Complimentary,
        RealTender::Cash => Tender::Cash,
        RealTender::Card => Tender::Card,
        RealTender::Invoice => Tender::Invoice,
    }
}

pub(super) fn command(harness: &Harness, request: PaymentRequest) -> (UserId, u64, CommandKind) {
    match request {
        PaymentRequest::ConfirmDirect { event_no, number, user, key, tender, amount, name } => {
            let (tender, reason) = (real_tender(tender), "guest".to_owned());
            let sale = Box::new(DirectSale { tender, amount, reference: name, reason });
            let booking = harness.booking_id(event_no, number);
            let command = MoneyCommand::ConfirmDirect { booking, sale };
            (UserId(user.into()), key, CommandKind::Money(command))
        }
        PaymentRequest::Commit { event_no, number, user, attempt, intent } => {
            let booking = harness.booking_id(event_no, number);
            let command = MoneyCommand::CommitAuthorized { booking, attempt, intent };
            (UserId(user.into()), 0, CommandKind::Money(command))
        }
        PaymentRequest::Chargeback { event_no, number, user, name, amount, void } => {
            let (booking, reason) = (harness.booking_id(event_no, number), "fraud".to_owned());
            let order = Box::new(ChargebackOrder { reference: name, amount, reason, void });
            let command = MoneyCommand::MarkChargeback { booking, order };
            (UserId(user.into()), 0, CommandKind::Money(command))
        }
        PaymentRequest::ReverseChargeback { event_no, number, user, key, name } => {
            let booking = harness.booking_id(event_no, number);
            let command = MoneyCommand::ReverseChargeback { booking, reference: name };
            (UserId(user.into()), key, CommandKind::Money(command))
        }
        PaymentRequest::Exchange { event_no, number, user, key, exchange } => {
            let booking = harness.booking_id(event_no, number);
            let order = Box::new(exchanges::real_order(*exchange));
            let command = MoneyCommand::Exchange { booking, order };
            (UserId(user.into()), key, CommandKind::Money(command))
        }
        PaymentRequest::RefundAmount { event_no, number, user, key, amount } => {
            let booking = harness.booking_id(event_no, number);
            let order = Box::new(BookingRefund { amount, ..BookingRefund::default() });
            let command = MoneyCommand::RefundBooking { booking, order };
            (UserId(user.into()), key, CommandKind::Money(command))
        }
        PaymentRequest::Return { event_no, number, user, key, places } => {
            let booking = harness.booking_id(event_no, number);
            let order = Box::new(ReturnOrder { places, ..ReturnOrder::default() });
            let command = MoneyCommand::ReturnPlaces { booking, order };
            (UserId(user.into()), key, CommandKind::Money(command))
        }
    }
}

/// Returns the ledger without the fields that queries don't expose.
pub(super) fn normalise(ledger: &Ledger) -> Ledger {
    let direct = ledger.direct.map(|_| 0);
    let (chargeback_times, refund_times) = (Vec::new(), Vec::new());
    Ledger {
        requested: 0,
        direct,
        chargeback_offset: 0,
        chargeback_times,
        refund_times,
        ..ledger.clone()
    }
}

fn from_chargeback(it: Chargeback) -> (String, u64, bool, bool) {
    (it.reference, it.amount, it.void, it.reversed_ms.is_some())
}

pub(super) fn from_view(view: Option<Box<MoneyView>>, provider: u64) -> Ledger {
    let Some(view) = view else { return Ledger { provider, ..Ledger::default() } };
    let receipts = view.receipts.into_iter();
    Ledger {
        provider,
        direct: view.direct.then_some(0),
        desk: receipts.map(|it| (model_tender(it.tender), it.amount, it.reference)).collect(),
        desk_refunds: view.desk_refunds.into_iter().collect(),
        chargebacks: view.chargebacks.into_iter().map(from_chargeback).collect(),
        return_fees: view.return_fees,
        ..Ledger::default()
    }
}

pub(super) fn compare(state: &State, event_no: usize, event: &Event) {
    for (number, booking) in (1..).zip(&event.bookings) {
        assert!(booking.is_balanced(), "booking {number}: {booking:?}");
    }
    let id = event_id(event_no);
    let found = state.revenue(id).unwrap();
    let Revenue { provider, cash, card, invoice, refunded, owed, charged_back, .. } = found;

    // The model lists the money of imported orders as invoices.
    let imported = event.imports.iter().flat_map(|order| &order.tickets);
    assert_eq!(found.imported, imported.map(|ticket| u128::from(ticket.price)).sum::<u128>());
    let invoice = invoice + found.imported;

    let sums = [provider, cash, card, invoice, refunded, owed, charged_back];
    let sums = sums.map(|sum| u64::try_from(sum).unwrap());
    let counts = [found.sold, found.complimentary, found.chargebacks];
    assert_eq!((sums, counts), event.revenue());
    let lines = state.refunds_of(id, 0, 1_000, false).unwrap().0;
    let at_desk = |booking: &Booking, number: u32| booking.ledger.desk_refunds.contains(&number);
    for line in lines {
        let booking = &event.bookings[line.booking.locator().seq() as usize - 1];
        let by_provider = line.refund.is_none_or(|number| !at_desk(booking, number));
        let intent = if by_provider { booking.intent.as_str() } else { "" };
        assert_eq!(line.intent, intent);
    }
}

/// Histories of a few bookings that are paid by every method, and refunded.
pub(super) fn payment_history() -> BoxedStrategy<Vec<(i64, Op)>> {
    let hold = (1_u64..4, 0_u64..60, seats());
    let action = || (0_u8..8).prop_map(|choice| BookingAction::Next { choice });
    let refund = (0_u64..6, ops::places()).prop_map(|(key, places)| BookingAction::Refund {
        key,
        places,
        block: false,
    });
    let settle =
        (0_u32..2, 0_u8..2).prop_map(|(refund, name)| BookingAction::SettleRefund { refund, name });
    let fail = Just(BookingAction::FailPayment { off_by: 0 });
    let late = Just(BookingAction::ConfirmPayment { off_by: 0, intent: "pi_1".to_owned() });
    let scan = (0_u64..4, 0_u32..2).prop_map(|(key, place)| BookingAction::Scan {
        key,
        place,
        version: 0,
    });
    let transfer = (0_u32..3, 1_u64..4).prop_map(|(place, to)| BookingAction::Transfer {
        place,
        version: 0,
        to,
    });
    let action = prop_oneof![
        6 => action(), 2 => scan, 2 => refund, 1 => settle, 2 => fail, 2 => late, 2 => transfer
    ];
    with_time_steps(prop_oneof![
        1 => Just(Op::Request(Request::Publish { event_no: 0 })),
        3 => hold.prop_map(|(user, key, seats)| {
            Op::Request(Request::Hold { event_no: 0, user, key, cart: seats_only_cart(seats) })
        }),
        8 => (0_u8..3, action)
            .prop_map(|(pick, action)| Op::Booking { event_no: 0, pick, by: Actor::Owner, action }),
        6 => payment_op().prop_map(|op| Op::Payment(PaymentOp { event_no: 0, ..op })),
        3 => exchange_op(),
        1 => terms::refund_policy_op(),
        3 => return_op(),
        // Some events are cancelled while payments run.
        1 => (0_u8..16, 1_u32..3).prop_map(|(choice, max)| Op::Request(match choice {
            0 => Request::Cancel { event_no: 0 },
            _ => Request::ProcessLifecycle { max },
        })),
        1 => Just(Op::Restart),
    ])
}
