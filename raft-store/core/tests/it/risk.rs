//! Fraud review. A flagged order keeps its seats and its payment, but its tickets are not admitted until it is cleared.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_types::ledger::RefundKind;
use rowlock_types::money::DirectSale;
use rowlock_types::risk::{Reason, RiskCommand, RiskLimits};
use rowlock_types::stored_texts::REJECTED_REASON;
use rowlock_types::{CommandKind, MoneyCommand, RefundOrder, SYSTEM, Tender};

use super::fixture::{NEWEST, World, booking};

const GALA: EventId = EventId(0x600d);

fn note(booking: BookingId, needs_review: bool) -> CommandKind {
    let reasons = vec![Reason { rule: "unpaid-holds".to_owned(), points: 50 }];
    CommandKind::Risk(RiskCommand::Note { booking, reasons, look: needs_review })
}

fn review(booking: BookingId, approved: bool) -> CommandKind {
    CommandKind::Risk(RiskCommand::Judge { booking, fine: approved })
}

fn pay(world: &mut World, id: BookingId) {
    let amount = world.state.booking(id).expect("it is held").total;
    let (reference, reason) = ("till 1".to_owned(), String::new());
    let sale = Box::new(DirectSale { tender: Tender::Cash, amount, reference, reason });
    let sale = CommandKind::Money(MoneyCommand::ConfirmDirect { booking: id, sale });
    world.answer(SYSTEM, world.index.into(), sale).expect("it is a live hold");
}

/// Scans a ticket at a door.
fn scan(world: &mut World, booking: BookingId) -> Result<(), ErrorCode> {
    let (place, version, door) = (0, 0, "North".to_owned());
    let redeem = CommandKind::RedeemTicket { booking, place, version, door };
    world.answer(SYSTEM, world.index.into(), redeem).map(drop).map_err(|refusal| refusal.code)
}

#[test]
fn p6_order_under_review_keeps_its_seats_but_is_not_admitted() {
    let mut world = World::on_sale(GALA, 6, |_| ());
    let id = world.held(1, GALA, &[0, 1]);
    let own = world.answer(UserId(1), 1, note(id, false)).unwrap_err();
    assert_eq!(own.code, ErrorCode::NotAllowed, "nobody notes their own order");
    // The last note before the payment counts.
    for needs_review in [false, true] {
        world.answer(SYSTEM, 0, note(id, needs_review)).unwrap();
    }
    let early = world.answer(SYSTEM, 0, review(id, true)).unwrap_err();
    assert_eq!(early.code, ErrorCode::BookingStateConflict, "there is no order yet");
    pay(&mut world, id);
    let sold = world.state.booking(id).unwrap();
    assert_eq!((sold.state, sold.seats), (BookingState::Confirmed, vec![0, 1]));
    assert_eq!(scan(&mut world, id), Err(ErrorCode::OrderUnderReview));

    // A restart forgets nothing, and the feed mentions none of it.
    let changes = world.state.take_changes().len();
    world.state = world.reloaded();
    assert_eq!(scan(&mut world, id), Err(ErrorCode::OrderUnderReview));
    let reviewed = booking(world.answer(SYSTEM, 0, review(id, true))).risk.unwrap();
    assert_eq!(reviewed.judged.map(|(approved, _)| approved), Some(true));
    assert!(changes > 0 && world.state.take_changes().is_empty());
    let late = world.answer(SYSTEM, 0, note(id, true)).unwrap_err();
    assert_eq!(late.code, ErrorCode::BookingStateConflict, "somebody has looked");
    assert_eq!(scan(&mut world, id), Ok(()));
}

#[test]
fn risk_limits_and_notes_are_listed_in_pages() {
    let mut world = World::on_sale(GALA, 6, |_| ());
    let wrong = RiskLimits { look_from: 90, refuse_from: 50 };
    let wrong = CommandKind::Risk(RiskCommand::SetLimits { event: GALA, limits: wrong });
    assert_eq!(wrong.check().unwrap_err().code, ErrorCode::Invalid);
    let limits = RiskLimits { look_from: 50, refuse_from: 0 };
    world.done(CommandKind::Risk(RiskCommand::SetLimits { event: GALA, limits }));
    let noted: Vec<BookingId> = (0..3)
        .map(|seat| {
            let id = world.held(1, GALA, &[seat]);
            world.answer(SYSTEM, 0, note(id, true)).unwrap();
            id
        })
        .collect();
    world.held(2, GALA, &[3]);
    let state = world.reloaded();
    let page = state.risk_of(GALA, 0, 2).unwrap();
    assert_eq!((page.limits, page.next_seq), (limits, 2));
    let rest = state.risk_of(GALA, page.next_seq, 2).unwrap();
    let listed: Vec<BookingId> = page.notes.iter().chain(&rest.notes).map(|(id, _)| *id).collect();
    assert_eq!((listed, rest.next_seq), (noted, 0));
}

#[test]
fn refund_is_a_rejection_by_its_verdict_from_version_4_and_by_its_reason_before() {
    const REFUND_KEY: u128 = 77;

    for (version, reason, verdict, expected) in [
        (3, REJECTED_REASON, None, RefundKind::Rejection),
        (3, "stolen card", Some((REFUND_KEY, false)), RefundKind::Places),
        (NEWEST, REJECTED_REASON, None, RefundKind::Places),
        (NEWEST, REJECTED_REASON, Some((REFUND_KEY, true)), RefundKind::Places),
        (NEWEST, REJECTED_REASON, Some((78, false)), RefundKind::Places),
        (NEWEST, "stolen card", Some((REFUND_KEY, false)), RefundKind::Rejection),
    ] {
        let mut world = World::at_version(version).with_sale(GALA, 6, |_| ());
        let id = world.held(1, GALA, &[0]);
        world.answer(SYSTEM, 0, note(id, true)).unwrap();
        pay(&mut world, id);

        let (places, seats) = (Vec::new(), Vec::new());
        let refund = Box::new(RefundOrder { places, seats, reason: reason.into(), block: false });
        world
            .answer(SYSTEM, REFUND_KEY, CommandKind::RefundPlaces { booking: id, refund })
            .unwrap();
        if let Some((key, is_fine)) = verdict {
            world.answer(SYSTEM, key, review(id, is_fine)).unwrap();
        }

        let ledger = world.reloaded().booking(id).unwrap().ledger.unwrap();
        assert_eq!(ledger.refund_details[0].kind, expected, "{version} {reason} {verdict:?}");
    }
}
