//! The model's histories send exactly the first group of `commands.txt`. The fault suite checks that the file is complete.

use super::histories::Histories;
use super::injected_bugs::{OF_EVENTS, OTHERS};
use super::*;

/// Rounds, each with one history of every kind, after which a command counts as never sent.
const ROUNDS_MAX: usize = 500;

#[test]
fn every_command_is_sent_or_listed_with_a_reason() {
    let list =
        include_str!("../../commands.txt").lines().skip(1).take_while(|line| !line.is_empty());
    let mut unsent: BTreeSet<&str> = list.flat_map(str::split_whitespace).collect();
    let expected = unsent.clone();
    let more: &[fn() -> Histories] = &[
        moves::move_history,
        purchases::purchase_history,
        payments::refund_reports::report_history,
        accounts::guest_history,
        grace_periods::grace_history,
        terms::multi_day_history,
        terms::presale_history,
        email_queue::email_history,
        idempotency::journal_history,
        plan_changes::plan_history,
        orders::order_history,
        orders::seasons::season_history,
        orders::seasons::protection_history,
        payments::desk_refunds::desk_refund_history,
        payments::imports::import_history,
        payments::lost_refunds::lost_refund_history,
        payments::price_rules::price_rule_history,
    ];
    let kinds: Vec<Histories> =
        OF_EVENTS.iter().chain(&OTHERS).chain(more).map(|kind| kind()).collect();
    let mut random = runner(1, 0xc07e);
    for _ in 0..ROUNDS_MAX {
        for kind in &kinds {
            for (_, command) in play(kind.new_tree(&mut random).unwrap().current(), None).log {
                let name = command.kind.code().name();
                assert!(expected.contains(name), "{name} is sent: move it up in commands.txt");
                unsent.remove(name);
            }
        }
        if unsent.is_empty() {
            return;
        }
    }
    panic!("add these commands to the model, or give a reason in commands.txt: {unsent:?}");
}
