//! Pins the texts in which format 2 stores facts.

use api_domain::stored_texts::{self, RefundCause};
use rowlock_client::people::UserKind;
use rowlock_client::types::{BookingId, TicketId, UserId};

#[test]
fn names_of_guests_and_friends_keep_their_stored_form() {
    assert_eq!(stored_texts::user_kind("guest 0000000000000000000000000000000f"), UserKind::Guest);
    let sender = UserId(7);
    let address = &"a".repeat(stored_texts::FRIEND_ADDRESS_BYTES_MAX);
    let friend = stored_texts::friend_name(TicketId(1), u32::MAX, sender, address);
    assert_eq!(friend, format!("friend {} 4294967295 {sender} {address}", TicketId(1)));
    assert!(friend.len() <= 255, "{}", friend.len());
    assert_eq!(
        stored_texts::user_kind(&friend),
        UserKind::Friend { sender, address: address.clone() }
    );
    for email in ["friend@example.org", "guest@example.org"] {
        assert_eq!(stored_texts::user_kind(email), UserKind::Account);
    }
}

#[test]
fn reasons_of_refunds_keep_their_stored_form() {
    let restored = |ids: &[&'static str]| RefundCause::Restored { provider_ids: ids.to_vec() };
    for (reason, cause) in [
        ("event cancelled", RefundCause::EventCancelled),
        ("given back by the customer", RefundCause::Returned),
        ("exchanged", RefundCause::Exchanged),
        ("chargeback won", RefundCause::ChargebackWon),
        ("The order was not accepted", RefundCause::Rejected),
        ("paid before a restore", restored(&[])),
        ("paid before a restore: re_2, re_1", restored(&["re_2", "re_1"])),
        ("Moved to Spain, sorry", RefundCause::Other),
    ] {
        assert_eq!(RefundCause::of(reason), cause);
    }
    let reason = stored_texts::restored_reason(["re_2", &"x".repeat(240), "re_1"]);
    assert_eq!(reason, "paid before a restore: re_2, re_1");
}

#[test]
fn texts_of_a_move_keep_their_stored_form() {
    let order = BookingId(0x10 << 100).reference();
    for (language, words) in [("en", "Moved to"), ("de", "Umgebucht auf")] {
        let reason = stored_texts::moved_reason(language, "3 Apr, 19:30", order);
        assert_eq!(reason, format!("{words} 3 Apr, 19:30, {order}"));
        assert_eq!(RefundCause::of(&reason), RefundCause::Moved { to: order });
    }
    assert_eq!(RefundCause::of(&format!("see {order}")), RefundCause::Other);
    assert_eq!(stored_texts::credit_reference(order), format!("set against {order}"));
    assert_eq!(stored_texts::credited_order(&format!("set against {order}")), Some(order));
    assert_eq!(stored_texts::credited_order("set against the bar bill"), None);
    assert_eq!(stored_texts::move_origin(None, order), format!("moved from {order}"));
    assert_eq!(stored_texts::move_origin(Some("till"), order), format!("till, moved from {order}"));
    assert_eq!(stored_texts::MOVE_UNDONE_REFERENCE, "move undone");
}
