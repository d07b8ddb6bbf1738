//! Entries of the golden file that came with changes of purchases and the records of season cards.

use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_types::moves::MovePlan;
use rowlock_types::purchases::{
    ChangeAction, ChangeTarget, NewCard, PendingChange, PurchaseCommand,
};
use rowlock_types::{Buyer, Command, CommandKind, MoneyCommand};

pub(crate) use super::adjustments::changes;
use super::combined::{apply_all, pay_online};
use super::seasons::{SHARE, hold_both_dates, season_on_sale};
use crate::fixture::World;
use crate::goldens::numbered_commands;

const MANAGER: UserId = UserId(2);
const FRIEND: UserId = UserId(3);

fn buyer(email: &str) -> Buyer {
    Buyer { name: "Bea".to_owned(), email: email.to_owned(), ..Buyer::default() }
}

/// Returns the first steps of a recall: it is decided, and the root has followed.
fn unfinished_recall([root, part]: [BookingId; 2]) -> [CommandKind; 2] {
    let action = ChangeAction::SetBuyerAndRecall;
    let mut change = Box::new(PendingChange::new(root, 7, RequestKey(0xc4), part, MANAGER));
    change.by_link = true;
    change.old_buyer = Some(buyer("old@example.org"));
    change.new_buyer = Some(buyer("new@example.org"));
    change.targets = [root, part].map(|booking| ChangeTarget::new(booking, action)).into();
    change.targets[1].recalled = vec![FRIEND];

    let buyer = change.new_buyer.clone().map(Box::new);
    let cards = vec![NewCard::new(0, 7, [9; 16])];
    [
        PurchaseCommand::BeginChange { booking: root, seen: 0, change },
        PurchaseCommand::FollowChange { booking: root, epoch: 7, action, buyer, cards },
    ]
    .map(CommandKind::Purchase)
}

pub(crate) fn commands() -> Vec<Command> {
    numbered_commands(unfinished_recall([BookingId(1), BookingId(2)]))
}

/// A state with a season ticket whose change is pending. Its root has a replaced card, and a departure.
pub(crate) fn world() -> World {
    let mut world = season_on_sale();
    let dates = hold_both_dates(&mut world, 1);
    apply_all(&mut world, pay_online(dates, SHARE));
    world.done(CommandKind::RaiseVersion { version: 4 });
    apply_all(&mut world, unfinished_recall(dates));

    let mut plan = Box::new(MovePlan::new(dates[0], BookingId(3), 1, MANAGER));
    (plan.value, plan.carried) = (SHARE, SHARE);
    apply_all(&mut world, [CommandKind::Money(MoneyCommand::MoveOut { booking: dates[0], plan })]);
    world
}
