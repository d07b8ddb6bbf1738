//! Every command is sent by the model's histories, or is listed here with the reason.

use rowlock_types::CommandCode;

use super::histories::Histories;
use super::injected_bugs::{OF_EVENTS, OTHERS};
use super::*;

/// The commands that are not compared with the model. Only the tests of the core and the API check their rules.
const NOT_SENT: &[(&str, &[&str])] = &[
    (
        "they store a document, and decide no seat or amount",
        &["put-venue", "update-user", "set-attributes", "set-cluster-record", "set-legal-details"],
    ),
    (
        "the model has no limits by a buyer's address",
        &["set-buyer", "set-buyer-rules", "note-account-address"],
    ),
    ("the model has no fraud review", &["set-risk-limits", "note-risk", "judge-order"]),
    ("the model has no receipts", &["keep-paper", "number-paper"]),
    ("the model has no tills", &["open-till", "open-shift", "close-shift", "settle-at-desk"]),
    ("it only adds to the feed, and decides no seat or amount", &["report-unresolved-payment"]),
    ("the model has no daily budgets", &["spend-budget"]),
    (
        "the model's events have no duration, and their times don't follow their date",
        &["set-times", "reschedule-event"],
    ),
    (
        "the model's prices have neither added taxes nor waivable fees",
        &["set-additional-taxes", "set-waivable-fees", "waive-fees"],
    ),
    ("they record sales and refunds from outside the log", &["import-orders", "record-refund"]),
];

/// Rounds, each with one history of every kind, after which a command counts as never sent.
const ROUNDS_MAX: usize = 500;

#[test]
fn every_command_is_sent_or_listed_with_a_reason() {
    let mut unsent: BTreeSet<&str> = CommandCode::ALL.iter().map(|code| code.name()).collect();
    for name in NOT_SENT.iter().flat_map(|(_, names)| *names) {
        assert!(unsent.remove(name), "{name} is not a command, or is listed twice");
    }
    let expected = unsent.clone();
    let more: [fn() -> Histories; 7] = [
        moves::move_history,
        accounts::guest_history,
        grace_periods::grace_history,
        terms::multi_day_history,
        terms::presale_history,
        email_queue::email_history,
        idempotency::journal_history,
    ];
    let kinds: Vec<Histories> =
        OF_EVENTS.iter().chain(&OTHERS).chain(&more).map(|kind| kind()).collect();
    let mut random = runner(1, 0xc07e);
    for _ in 0..ROUNDS_MAX {
        for kind in &kinds {
            for (_, command) in play(kind.new_tree(&mut random).unwrap().current(), None).log {
                let name = command.kind.code().name();
                assert!(expected.contains(name), "{name} is sent: remove it from NOT_SENT");
                unsent.remove(name);
            }
        }
        if unsent.is_empty() {
            return;
        }
    }
    panic!("add these commands to the model, or to NOT_SENT: {unsent:?}");
}
