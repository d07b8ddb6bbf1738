//! Repairs a purchase in which a restore has kept a change of the buyer or the codes on only some bookings.
//!
//! The highest epoch wins. The change itself is lost, so it is inferred from a booking that has it. That booking stays as
//! it is, and so do its codes. The code handles these cases:
//! - The lost change kept the codes, as a corrected name does: they stay valid on the other dates too.
//! - A desk sale may have had another buyer all along: nothing is repaired, since its tickets could go to a stranger.
//!   `rowctl verify` goes on reporting the purchase.

use rowlock_client::CLUSTER;
use rowlock_client::buyers::ReplacementCause;
use rowlock_client::purchases::{ChangeAction, ChangeTarget, PendingChange};
use rowlock_client::types::RequestKey;

use super::{Plan, Purchase};
use crate::owner::StoredOrder;

impl Purchase {
    /// Returns the highest epoch if a sold booking lacks it. Either the bookings were read while a change went on, or a
    /// restore has lost a part of it.
    pub fn missed_epoch(&self) -> Option<u32> {
        let highest = self.highest_epoch();
        self.sold().any(|order| self.epoch_of_booking(order.id) < highest).then_some(highest)
    }

    fn sold(&self) -> impl Iterator<Item = &StoredOrder> {
        self.bookings().filter(|order| order.state.was_sold())
    }

    /// Returns the change that the bookings which are behind have missed; `None` if there are none, or it is unknown.
    pub fn plan_repair(&self, key: RequestKey) -> Option<Plan> {
        let epoch = self.missed_epoch()?;
        let (ahead, behind): (Vec<_>, Vec<_>) =
            self.sold().partition(|order| self.epoch_of_booking(order.id) == epoch);

        // A booking with tickets shows best whether the codes were replaced.
        let has_buyer_of_all = |model: &&StoredOrder| {
            behind.iter().all(|order| {
                self.have_same_buyer(order, model) || (is_payers(order) && is_payers(model))
            })
        };
        let models = ahead.into_iter().filter(has_buyer_of_all);
        let model = models.max_by_key(|order| order.state.owns_seats())?;

        let target =
            |order: &&StoredOrder| ChangeTarget::new(order.id, self.missed_action(order, model));
        let mut targets: Vec<_> = behind.iter().map(target).collect();
        let named =
            self.booking(targets.iter().max_by_key(|it| it.action != ChangeAction::Skip)?.booking)?;

        let others = self.bookings().filter(|order| behind.iter().all(|it| it.id != order.id));
        targets.extend(others.map(|order| ChangeTarget::new(order.id, ChangeAction::Skip)));

        let mut change = PendingChange::new(self.root().id, epoch, key, named.id, CLUSTER);
        change.old_buyer = named.extras.buyer.as_deref().cloned();
        change.new_buyer = model.extras.buyer.as_deref().cloned();
        change.targets = targets;

        // The subscriber has the cards of the model already, so the other dates must accept the same ones.
        let card_version = newest_card(model).filter(|&version| version > 0).unwrap_or(epoch);
        Some(Plan { card_version, ..Plan::of(change) })
    }

    /// Returns the action that makes `order` like `model`.
    fn missed_action(&self, order: &StoredOrder, model: &StoredOrder) -> ChangeAction {
        let own_epoch = self.epoch_of_booking(order.id);
        let has_new_codes = if let Some(version) = newest_card(model) {
            version > own_epoch
        } else {
            let mut causes = model.access.replacements.iter().map(|code| code.cause);
            model.access.link_version > order.access.link_version
                && (model.access.link_key.is_some()
                    || causes.any(|cause| cause != ReplacementCause::Transferred))
        };

        let (own, wanted) = (&order.extras.buyer, &model.extras.buyer);
        if own.is_some() && model.purchase.erased_in > own_epoch {
            return ChangeAction::Erase;
        }
        match (wanted.is_some() && own != wanted, has_new_codes) {
            (false, false) => ChangeAction::Skip,
            (false, true) => ChangeAction::NewCodes,
            (true, false) if order.desk => ChangeAction::SetBuyerKeepingCodes,
            (true, false) => ChangeAction::SetBuyer,
            (true, true) => ChangeAction::SetBuyerAndRenew,
        }
    }
}

/// True if a booking must be that of the person who paid. The desk can name any buyer for its other sales.
fn is_payers(order: &StoredOrder) -> bool {
    !order.desk || order.ledger.season.is_some()
}

fn newest_card(order: &StoredOrder) -> Option<u32> {
    order.purchase.cards.iter().map(|card| card.version).max()
}
