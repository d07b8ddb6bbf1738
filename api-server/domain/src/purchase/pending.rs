//! Plans a change of the buyer or the codes, and returns the commands that are left of it.
//!
//! An operation stores the [`Plan`], so any server can finish it. A booking's *epoch* is that of the last change which it
//! has followed. Unpaid bookings have none, and get their buyer directly.

use rowlock_client::buyers::Correction;
use rowlock_client::purchases::{
    ChangeAction, ChangePart, ChangeTarget, Departure, NewCard, PendingChange,
};
use rowlock_client::types::{Booking, BookingId, Buyer, RequestKey, UserId};
use rowlock_client::{CLUSTER, Principal, Refusal};
use rowlock_proto::ErrorCode;

use super::buyer::changed_buyer;
use super::{Actor, BuyerChange, Command, Member, Purchase, PurchaseChange, Step};
use crate::owner::{StoredOrder, buyer_email};

/// The request that decides a change.
#[derive(Clone, Copy, Debug)]
pub struct Decision {
    pub key: RequestKey,
    pub now_ms: u64,
}

/// A change, and what it was decided from.
#[derive(Clone, Debug)]
pub struct Plan {
    pub change: PendingChange,
    /// The highest epoch of the purchase before the change.
    pub seen: u32,
    /// False if the named booking was not sold. No booking then takes the change's epoch.
    pub is_sold: bool,
    /// The version of the season cards that the change issues.
    pub card_version: u32,
    /// The bookings whose buyer is removed after a recall to their account.
    pub without_buyer: Vec<BookingId>,
}

impl Plan {
    /// Returns the plan of a decided change of a sold purchase.
    pub const fn of(change: PendingChange) -> Self {
        let epoch = change.epoch;
        Self { change, seen: epoch, is_sold: true, card_version: epoch, without_buyer: Vec::new() }
    }

    /// True if it sends commands to only one booking.
    pub fn is_of_one_booking(&self) -> bool {
        let gets_command =
            |target: &&ChangeTarget| self.is_sold || target.action != ChangeAction::Skip;
        self.change.targets.iter().filter(gets_command).count() <= 1
    }
}

impl Purchase {
    /// Returns the change that a server of release 0.3.0 has stored on the root, and not finished.
    pub fn pending_change(&self) -> Option<&PendingChange> {
        self.root().pending_change.as_deref()
    }

    /// True if a server of release 0.3.0 has begun the change of the request with this key.
    pub fn has_begun(&self, key: RequestKey) -> bool {
        self.root().purchase.change_keys.contains(&key)
    }

    pub(super) fn highest_epoch(&self) -> u32 {
        self.bookings().map(|order| order.purchase.epoch).max().unwrap_or(0)
    }

    pub(super) fn epoch_of_booking(&self, id: BookingId) -> u32 {
        let member = self.members.iter().find(|member| member.order.id == id);
        member.map_or(0, |member| self.epoch_of(member))
    }

    /// True if no other change has reached the purchase since `plan` was made.
    pub fn is_as_planned(&self, plan: &Plan) -> bool {
        let named = self.named();
        self.highest_epoch() == plan.seen
            && self.pending_change().is_none()
            && named.state.was_sold() == plan.is_sold
            && named.extras.buyer.as_deref() == plan.change.old_buyer.as_ref()
    }

    /// Returns the last change that a booking has, also from those that it was moved from.
    fn epoch_of(&self, member: &Member) -> u32 {
        let inherited = member.origin.as_ref().map_or(0, |origin| {
            let old = &self.members[origin.member];
            match self.departure_of(member) {
                Some(departure) if departure.epoch > 0 => departure.epoch,
                // The old booking had followed no change itself, but may have inherited one.
                Some(_) | None => self.departure_of(old).map_or(0, |departure| departure.epoch),
            }
        });
        member.order.purchase.epoch.max(inherited)
    }

    fn departure_of(&self, member: &Member) -> Option<&Departure> {
        let old = &self.members[member.origin.as_ref()?.member];
        old.order.purchase.departure_of(member.order.id)
    }

    /// Decides new codes for the bookings of [`Self::reached_by_new_codes`].
    pub fn plan_new_codes(&self, actor: &Actor, decision: Decision) -> Plan {
        let reached = self.reached_by_new_codes(actor);
        let targets =
            reached.iter().map(|order| ChangeTarget::new(order.id, ChangeAction::NewCodes));
        self.plan((actor.user, actor.by_link), None, targets.collect(), decision)
    }

    /// Decides the `parts` that [`Self::parts_of`] has returned.
    pub fn plan_buyer_change(
        &self,
        actor: &Actor,
        buyer: Option<&Buyer>,
        parts: &[BuyerChange],
        decision: Decision,
    ) -> Result<Plan, Refusal> {
        // Staff would otherwise get the tickets of any account. The cluster does not check this in `FollowChange`.
        let named = self.named();
        let is_first_buyer =
            |buyer: &Buyer| named.extras.buyer.is_none() && !self.had_address(named, &buyer.email);
        let stays_with_account =
            parts.iter().any(|part| part.is_named && part.recalls_to_account());
        if !named.desk
            && named.user != actor.user
            && !stays_with_account
            && buyer.is_some_and(is_first_buyer)
        {
            let (code, seats, detail) = (ErrorCode::NotAllowed, Vec::new(), String::new());
            return Err(Refusal { code, limit: 0, seats, detail, at: None });
        }

        // A booking renews its codes if it knows that it had another address. One that was moved after the address was
        // deleted does not, although the old reader's card has come along. All then renew, so that there is one new card.
        let has_forgotten_address = |part: &BuyerChange| {
            let mut history = self.history_of(part.before.id);
            buyer_email(&part.before).is_none()
                && !part.before.access.address_deleted
                && history.any(|earlier| earlier.access.address_deleted)
        };
        // Nor does a booking know the address of its account.
        let had_other_address = |part: &BuyerChange| {
            has_forgotten_address(part) || part.replaced_account_address().is_some()
        };
        let renews = buyer.is_some_and(|buyer| !buyer.email.is_empty())
            && parts.iter().any(had_other_address);

        let targets = parts.iter().map(|part| target_of(part, renews)).collect();
        let plan = self.plan((actor.user, actor.by_link), buyer.cloned(), targets, decision);

        let without_buyer = parts.iter().filter(|part| part.ends_without_buyer());
        Ok(Plan { without_buyer: without_buyer.map(|part| part.before.id).collect(), ..plan })
    }

    /// Decides an erasure for which nobody has asked directly, and of which nobody is told.
    pub fn plan_erasure(&self, decision: Decision) -> Plan {
        let bookings = self.buyers_bookings();
        let targets = bookings.map(|order| ChangeTarget::new(order.id, ChangeAction::Erase));
        self.plan((CLUSTER, false), None, targets.collect(), decision)
    }

    fn plan(
        &self,
        (by, by_link): (UserId, bool),
        new_buyer: Option<Buyer>,
        mut targets: Vec<ChangeTarget>,
        Decision { key, now_ms }: Decision,
    ) -> Plan {
        for order in self.bookings() {
            if targets.iter().all(|target| target.booking != order.id) {
                targets.push(ChangeTarget::new(order.id, ChangeAction::Skip));
            }
        }

        // A card's code follows from the epoch. With the time in it, a change after a restore gets another epoch than one
        // that the restore has lost, so that the cards of the lost one stay invalid.
        let highest = self.highest_epoch();
        let now_s = u32::try_from(now_ms / 1_000).unwrap_or(0);
        let epoch = highest.saturating_add(1).max(now_s);

        let (root, named) = (self.root(), self.named());
        let mut change = PendingChange::new(root.id, epoch, key, named.id, by);
        change.by_link = by_link;
        change.old_buyer = named.extras.buyer.as_deref().cloned();
        change.new_buyer = new_buyer;
        change.targets = targets;

        Plan { seen: highest, is_sold: named.state.was_sold(), ..Plan::of(change) }
    }

    /// Returns the commands for the bookings that can't take the change's epoch. In an unpaid purchase the named booking is
    /// first, and only its refusal counts: it may be over a limit, and then nothing has changed.
    pub fn change_unpaid(&self, plan: &Plan) -> PurchaseChange {
        let change = &plan.change;
        let unpaid = self.bookings().filter(|order| !(plan.is_sold && order.state.was_paid()));

        let mut steps: Vec<Step> = unpaid.filter_map(|order| direct_step(order, change)).collect();
        steps.sort_by_key(|step| step.booking != change.named);
        let is_required = |step: &Step| step.booking == change.named;
        let steps =
            steps.into_iter().map(|step| if is_required(&step) { step } else { step.optional() });
        PurchaseChange::in_parts(steps.collect())
    }

    /// Returns the commands that complete a change which all bookings have followed.
    pub fn after_recall(&self, plan: &Plan) -> PurchaseChange {
        let orders = plan.without_buyer.iter().filter_map(|&id| self.booking(id));
        let erase =
            |order: &StoredOrder| Step::new(order.id, order.user.into(), Command::SetBuyer(None));
        PurchaseChange::in_parts(orders.map(erase).collect())
    }

    /// Returns what a change does to each booking.
    pub fn actions_of(&self, change: &PendingChange) -> Vec<(&StoredOrder, ChangeAction)> {
        let mut actions: Vec<(&StoredOrder, ChangeAction)> = Vec::new();
        for member in &self.members {
            let action = change.action_for(member.order.id).unwrap_or_else(|| {
                let origin = member.origin.as_ref().map(|origin| actions[origin.member].1);
                self.action_after_move(member, origin.unwrap_or(ChangeAction::Skip), change)
            });
            actions.push((&member.order, action));
        }
        actions
    }

    /// Returns the action for a booking that was moved after the change was decided.
    fn action_after_move(
        &self,
        member: &Member,
        of_origin: ChangeAction,
        change: &PendingChange,
    ) -> ChangeAction {
        let order = &member.order;
        let has_inherited =
            self.departure_of(member).is_some_and(|departure| departure.epoch >= change.epoch);

        // The desk can move its own sales to another buyer.
        let old_address = change.old_buyer.as_ref().map_or("", |buyer| &buyer.email);
        let has_same_buyer = match buyer_email(order) {
            Some(address) => address == old_address,
            None => !order.desk || order.extras.buyer.as_deref() == change.old_buyer.as_ref(),
        };

        // The move may have read the old booking after the change. It then has the new buyer, but no cards yet.
        let new_address = change.new_buyer.as_ref().map(|buyer| buyer.email.as_str());
        let lacks_cards = buyer_email(order).is_some_and(|address| Some(address) == new_address)
            && may_end_cards(of_origin);

        match (has_inherited, has_same_buyer) {
            (false, true) => of_origin,
            (false, false) if lacks_cards => ChangeAction::NewCodes,
            (false, false) | (true, _) => ChangeAction::Skip,
        }
    }

    /// Returns the commands for the bookings that have not followed `change`; `None` if there are none. `card_for` makes
    /// the new card with a number for a booking.
    ///
    /// The named booking is last, so that its link can repeat an interrupted request.
    pub fn follow(
        &self,
        change: &PendingChange,
        card_for: impl Fn(&Booking, u32) -> Option<NewCard>,
    ) -> Option<PurchaseChange> {
        let actions = self.actions_of(change);

        // A change for somebody who was given one date does not reach the date that theirs was moved from.
        let is_subscribers = |order: &StoredOrder| {
            let sold = self.history_of(order.id).last().unwrap_or(order);
            let is_reached = |&(date, action): &(&StoredOrder, _)| {
                date.id == sold.id && action != ChangeAction::Skip
            };
            !order.purchase.cards.is_empty() || actions.iter().any(is_reached)
        };

        let mut steps = Vec::new();
        for (member, &(order, action)) in self.members.iter().zip(&actions) {
            // A hold whose move has just been decided is finished by the next reading.
            if order.purchase.epoch >= change.epoch || !order.state.was_paid() {
                continue;
            }

            let mut part = ChangePart::new(change.epoch, action);
            if let Some(new) = change.new_buyer.as_ref().filter(|_| action.sets_buyer()) {
                part.buyer = Some(changed_buyer(order, change.old_buyer.as_ref(), new));
            }
            if may_end_cards(action) && is_subscribers(order) {
                let numbers = self.card_numbers_of(member).into_iter();
                part.cards = numbers.filter_map(|number| card_for(order, number)).collect();
            }
            steps.push(Step::new(order.id, Principal::seller(change.by), Command::Follow(part)));
        }
        steps.sort_by_key(|step| step.booking == change.named);

        let is_moving = self.bookings().any(|order| order.pending_move().is_some());
        (is_moving || !steps.is_empty()).then(|| PurchaseChange::in_parts(steps))
    }

    /// Returns the number and the version of each card that goes along in the named booking's move onto `hold`.
    pub fn cards_to_carry(&self, hold: &StoredOrder) -> Vec<(u32, u32)> {
        let old = self.named();
        let Some(departure) = old.purchase.departure_of(hold.id) else { return Vec::new() };

        // The desk can move its own sales to another buyer.
        let is_other = |named: &Buyer| match buyer_email(old) {
            Some(address) => named.email != address,
            None => old.extras.buyer.as_deref() != Some(named),
        };
        if old.desk && hold.extras.buyer.as_deref().is_some_and(is_other) {
            return Vec::new();
        }

        // Cards that were issued after the departure go along too. The hold may get the new buyer with its sale, and
        // their change would then replace nothing.
        let valid = old.purchase.cards.iter().filter(|card| !card.ended);
        let moved = |number: &u32| valid.clone().find(|card| card.number == *number);
        departure.cards.iter().filter_map(moved).map(|card| (card.number, card.version)).collect()
    }

    /// Returns the numbers of the season cards that stand for a booking's places.
    fn card_numbers_of(&self, member: &Member) -> Vec<u32> {
        let count = self.root().ledger.season.as_ref().map_or(0, |date| date.place_count());
        let all = (0..).take(count);
        let Some(origin) = &member.origin else { return all.collect() };

        // Stored data has moves that record only places. Those of the sale have the numbers of their cards.
        let moved = match self.departure_of(member) {
            Some(departure) if !departure.cards.is_empty() => &departure.cards,
            Some(_) | None => &origin.link.places,
        };
        let known: Vec<u32> = all.clone().filter(|number| moved.contains(number)).collect();
        if known.is_empty() { all.collect() } else { known }
    }
}

/// Returns the command that applies a change to a booking without an epoch; `None` if there is nothing to do.
fn direct_step(order: &StoredOrder, change: &PendingChange) -> Option<Step> {
    let own = order.extras.buyer.as_deref();
    let changed =
        || Some(changed_buyer(order, change.old_buyer.as_ref(), change.new_buyer.as_ref()?));

    let command = match change.action_for(order.id)? {
        // The cluster refuses a seller if there is nothing to delete.
        ChangeAction::Erase => own.map(|_| Command::SetBuyer(None))?,
        ChangeAction::SetBuyer | ChangeAction::SetBuyerAndRenew => Command::SetBuyer(changed()),
        ChangeAction::SetBuyerKeepingCodes => {
            Command::CorrectBuyer(changed()?, Correction::KeepCodes)
        }
        ChangeAction::SetBuyerAndRecall => {
            Command::CorrectBuyer(changed()?, Correction::RecallTickets)
        }
        // A recall with the same buyer ends the link of an open renewal.
        ChangeAction::NewCodes => Command::CorrectBuyer(own?.clone(), Correction::RecallTickets),
        _ => return None,
    };

    let is_by_owner = change.by_link || [order.user, CLUSTER].contains(&change.by);
    let needs_seller = !is_by_owner || matches!(command, Command::CorrectBuyer(..));
    let by = if needs_seller { Principal::seller(change.by) } else { order.user.into() };
    Some(Step::new(order.id, by, command))
}

const fn may_end_cards(action: ChangeAction) -> bool {
    matches!(
        action,
        ChangeAction::NewCodes
            | ChangeAction::SetBuyer
            | ChangeAction::SetBuyerAndRenew
            | ChangeAction::SetBuyerAndRecall
    )
}

fn target_of(part: &BuyerChange, renews: bool) -> ChangeTarget {
    let action = match part.action() {
        ChangeAction::SetBuyer if renews => ChangeAction::SetBuyerAndRenew,
        action => action,
    };

    let mut target = ChangeTarget::new(part.before.id, action);
    target.recalled = part.holders_to_recall();
    target
}

impl PurchaseChange {
    /// Removes the change of [`Purchase::pending_change`] from the root, once all bookings have followed it.
    pub fn finish(change: &PendingChange) -> Self {
        let finish = Command::Finish { epoch: change.epoch };
        Self::under_one_key(vec![Step::new(change.root, Principal::seller(change.by), finish)])
    }
}
