//! The JSON of a plan in an operation's goal. Names may be added, but never changed.

use api_domain::purchase::Plan;
use rowlock_client::purchases::{ChangeAction, ChangeTarget, PendingChange};
use rowlock_client::types::{BookingId, Buyer, RequestKey, UserId};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

#[derive(Deserialize, Serialize)]
struct StoredPlan {
    root: u128,
    named: u128,
    key: u128,
    by: u128,
    by_link: bool,
    epoch: u32,
    seen: u32,
    card_version: u32,
    is_sold: bool,
    old_buyer: Option<StoredBuyer>,
    new_buyer: Option<StoredBuyer>,
    targets: Vec<StoredTarget>,
    without_buyer: Vec<u128>,
}

#[derive(Deserialize, Serialize)]
struct StoredBuyer {
    name: String,
    email: String,
    phone: String,
    address: String,
}

#[derive(Deserialize, Serialize)]
struct StoredTarget {
    booking: u128,
    action: String,
    recalled: Vec<u128>,
}

const SKIP: &str = "skip";
const ACTIONS: [(ChangeAction, &str); 7] = [
    (ChangeAction::Skip, SKIP),
    (ChangeAction::NewCodes, "new-codes"),
    (ChangeAction::SetBuyer, "set-buyer"),
    (ChangeAction::SetBuyerKeepingCodes, "set-buyer-keeping-codes"),
    (ChangeAction::SetBuyerAndRecall, "set-buyer-and-recall"),
    (ChangeAction::SetBuyerAndRenew, "set-buyer-and-renew"),
    (ChangeAction::Erase, "erase"),
];

pub(super) fn serialize<S: Serializer>(plan: &Plan, serializer: S) -> Result<S::Ok, S::Error> {
    let buyer = |Buyer { name, email, phone, address }| StoredBuyer { name, email, phone, address };
    let target = |target: &ChangeTarget| {
        let named = ACTIONS.iter().find(|(action, _)| *action == target.action);
        StoredTarget {
            booking: target.booking.0,
            action: named.map_or(SKIP, |(_, name)| *name).to_owned(),
            recalled: target.recalled.iter().map(|user| user.0).collect(),
        }
    };

    let change = &plan.change;
    let stored = StoredPlan {
        root: change.root.0,
        named: change.named.0,
        key: change.key.0,
        by: change.by.0,
        by_link: change.by_link,
        epoch: change.epoch,
        seen: plan.seen,
        card_version: plan.card_version,
        is_sold: plan.is_sold,
        old_buyer: change.old_buyer.clone().map(buyer),
        new_buyer: change.new_buyer.clone().map(buyer),
        targets: change.targets.iter().map(target).collect(),
        without_buyer: plan.without_buyer.iter().map(|id| id.0).collect(),
    };
    stored.serialize(serializer)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Plan, D::Error> {
    let stored = StoredPlan::deserialize(deserializer)?;
    let buyer = |StoredBuyer { name, email, phone, address }| Buyer { name, email, phone, address };

    let (root, named) = (BookingId(stored.root), BookingId(stored.named));
    let mut change =
        PendingChange::new(root, stored.epoch, RequestKey(stored.key), named, UserId(stored.by));
    change.by_link = stored.by_link;
    change.old_buyer = stored.old_buyer.map(buyer);
    change.new_buyer = stored.new_buyer.map(buyer);

    for StoredTarget { booking, action, recalled } in stored.targets {
        let known = ACTIONS.iter().find(|(_, name)| *name == action);
        let &(action, _) = known.ok_or_else(|| serde::de::Error::custom("unknown action"))?;

        let mut target = ChangeTarget::new(BookingId(booking), action);
        target.recalled = recalled.into_iter().map(UserId).collect();
        change.targets.push(target);
    }

    Ok(Plan {
        change,
        seen: stored.seen,
        is_sold: stored.is_sold,
        card_version: stored.card_version,
        without_buyer: stored.without_buyer.into_iter().map(BookingId).collect(),
    })
}
