//! The operation that changes or erases a purchase's buyer, or replaces its codes.
//!
//! ```text
//!   Checking ──> Changing ──> Announcing
//!      └─> refused, if another change has come first
//! ```
//!
//! The code handles these failures:
//! - Another change ends the caller's link, or sets another buyer, before this one begins: it is refused, since its rights
//!   were checked on the earlier state.
//! - Places are moved meanwhile: the purchase is read again until no booking is left behind.
//! - A paused runner sends its commands late: a booking ignores a change whose epoch it has reached.
//! - All bookings have followed, but the emails can't be queued: the request succeeds, and the operation stays open. Later
//!   changes may then come first, so the emails describe the purchase as it is when they are written.

use api_base::problem::Problem;
use api_domain::purchase::{Plan, Purchase, PurchaseChange, part_key};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::purchases::ChangeAction;
use rowlock_client::types::{Booking, OrganisationId};
use serde::{Deserialize, Serialize};

use super::notices::Changed;
use super::{READINGS_MAX, busy};
use crate::access::find;
use crate::app::App;
use crate::auth::emails;
use crate::money::payment::unfinished::settled_purchase;
use crate::operations::{Goal, Next, Run, Subject};
use crate::orders::personal_data;
use crate::seasons::renewal_moves;
use crate::{card_codes, purchase};

const PHASES: u32 = 3;

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct ChangePurchase {
    #[serde(with = "super::stored")]
    pub(super) plan: Plan,
    pub(super) source: Source,
    pub(super) organisation: Option<u128>,
}

/// The reason for a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) enum Source {
    Request,
    /// A request with a link that earlier new codes were meant to end.
    OutdatedLink,
    /// A server of release 0.3.0 has decided it, and stored it on the root.
    EarlierRelease,
    /// Other bookings have it, and a restore has lost it for these.
    Restore,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
pub(crate) enum Phase {
    #[default]
    Checking,
    Changing,
    Announcing,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Outcome {
    /// True if the caller must not be given the new link, also in a repeat.
    pub(crate) by_outdated_link: bool,
}

impl Goal for ChangePurchase {
    const KIND: &'static str = "change-purchase";
    type State = Phase;
    type Outcome = Outcome;

    fn subject(&self) -> Subject {
        self.plan.change.root.into()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }

    /// The root stores the change of an earlier release, so that needs no other record.
    fn waits_for_upgrade(&self) -> bool {
        self.source != Source::EarlierRelease && !self.plan.is_of_one_booking()
    }

    fn early_outcome(&self, phase: &Phase) -> Option<Outcome> {
        matches!(phase, Phase::Announcing).then(|| self.outcome())
    }

    fn advance<'a>(
        &'a self,
        phase: &'a mut Phase,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<Outcome>, Problem>> {
        let step = async move {
            let app = &run.app;
            let Some(purchase) = Box::pin(self.read(app)).await? else {
                // An unpaid booking is collected about a day after its end, together with its buyer.
                return Ok(match phase {
                    Phase::Checking => Next::Refused(Problem::booking_not_found()),
                    Phase::Changing | Phase::Announcing => Next::Finished(self.outcome()),
                });
            };

            match *phase {
                Phase::Checking => {
                    *phase = Phase::Changing;
                    Box::pin(self.check(app, &purchase)).await
                }
                Phase::Changing => {
                    *phase = Phase::Announcing;
                    Box::pin(self.change(run, purchase)).await
                }
                Phase::Announcing => {
                    Box::pin(self.announce(app, &purchase)).await?;
                    Ok(Next::Finished(self.outcome()))
                }
            }
        };
        step.boxed()
    }
}

impl ChangePurchase {
    fn outcome(&self) -> Outcome {
        Outcome { by_outdated_link: self.source == Source::OutdatedLink }
    }

    /// Returns `None` if its bookings no longer exist.
    async fn read(&self, app: &App) -> Result<Option<Purchase>, Problem> {
        // A restore may have lost the named booking of a change that the root has kept.
        for id in [self.plan.change.named, self.plan.change.root] {
            if let Some(order) = find::optional(app.inventory.order(id).await)? {
                return Ok(Some(Box::pin(settled_purchase(app, order.value)).await?));
            }
        }
        Ok(None)
    }

    async fn check(&self, app: &App, purchase: &Purchase) -> Result<Next<Outcome>, Problem> {
        let is_due = match self.source {
            Source::Request | Source::OutdatedLink => purchase.is_as_planned(&self.plan),
            Source::EarlierRelease => {
                purchase.pending_change().is_some_and(|it| it.epoch == self.plan.change.epoch)
            }
            Source::Restore => purchase.missed_epoch() == Some(self.plan.seen),
        };

        match (is_due, self.source) {
            (false, Source::Request | Source::OutdatedLink) => return Ok(Next::Refused(busy())),
            // Another server has done the work.
            (false, Source::EarlierRelease | Source::Restore) => {
                return Ok(Next::Finished(self.outcome()));
            }
            // Its request has erased the copies, and some bookings may have the new buyer by now.
            (true, Source::EarlierRelease) => {}
            (true, Source::Request | Source::OutdatedLink | Source::Restore) => {
                Box::pin(self.erase_copies(&app.without_record(), purchase)).await?;
            }
        }
        Ok(Next::Continue { done: 1, total: PHASES })
    }

    /// Erases the copies of the old buyer's details, which can't be found once the bookings have changed.
    async fn erase_copies(&self, app: &App, purchase: &Purchase) -> Result<(), Problem> {
        let change = &self.plan.change;
        for (order, action) in purchase.actions_of(change) {
            if action == ChangeAction::Erase {
                Box::pin(personal_data::erase_copies(app, order)).await?;
            }

            let buyers = order.extras.buyer.as_deref().zip(change.new_buyer.as_ref());
            let is_same =
                buyers.is_some_and(|(old, new)| old.name == new.name && old.email == new.email);
            if action == ChangeAction::Erase || (action.sets_buyer() && !is_same) {
                Box::pin(personal_data::forget_replaced_offers(app, order)).await?;
            }
        }
        Ok(())
    }

    async fn change(&self, run: &Run, purchase: Purchase) -> Result<Next<Outcome>, Problem> {
        let (app, plan) = (&run.app, &self.plan);
        let key = plan.change.key;

        let unpaid = purchase::apply(app, purchase.change_unpaid(plan), key).await;
        match unpaid.check() {
            Err(problem) if unpaid.outcomes.is_empty() => {
                return Next::refused_unless_outage(problem);
            }
            checked => checked?,
        }

        if plan.is_sold {
            let purchase = Box::pin(self.follow(app, purchase)).await?;
            if !run.is_resumed && self.was_overtaken(&purchase) {
                return Ok(Next::Refused(busy()));
            }
            purchase::apply(app, purchase.after_recall(plan), key).await.check()?;
        } else {
            Box::pin(self.erase_successor(&app.without_record(), &purchase)).await?;
        }
        Ok(Next::Continue { done: 2, total: PHASES })
    }

    /// Erases the buyer of the renewal that has taken the place of an erased one, since it has a copy of their details.
    async fn erase_successor(&self, app: &App, purchase: &Purchase) -> Result<(), Problem> {
        let change = &self.plan.change;
        if change.action_for(change.root) != Some(ChangeAction::Erase) {
            return Ok(());
        }

        let Some(lead) = Box::pin(renewal_moves::successor(app, purchase.root())).await? else {
            return Ok(());
        };
        // Somebody has ended the successor's first link, perhaps because a stranger had the caller's.
        if change.by_link && lead.access.link_version != 0 {
            return Ok(());
        }
        Box::pin(personal_data::erase_buyer(app, lead.id, part_key(change.key, lead.id))).await
    }

    /// Returns the purchase once all of its paid bookings have followed the change.
    async fn follow(&self, app: &App, mut purchase: Purchase) -> Result<Purchase, Problem> {
        let Plan { change, card_version, .. } = &self.plan;

        for _ in 0..READINGS_MAX {
            let card_for = |date: &Booking, number| {
                card_codes::card_for(app, &purchase, date.event, (number, *card_version))
            };
            let Some(steps) = purchase.follow(change, card_for) else { return Ok(purchase) };
            purchase::apply(app, steps, change.key).await.check()?;

            purchase = Box::pin(self.read(app)).await?.ok_or_else(Problem::booking_not_found)?;
        }
        Err(busy())
    }

    /// True if the only booking has taken its epoch from another change. Nothing keeps two requests apart until the
    /// upgrade is finalised, and those of one second have the same epoch.
    fn was_overtaken(&self, purchase: &Purchase) -> bool {
        let change = &self.plan.change;
        let is_about_buyer = change.action_for(change.named) != Some(ChangeAction::NewCodes);
        self.source == Source::Request
            && self.plan.is_of_one_booking()
            && is_about_buyer
            && purchase.named().extras.buyer.as_deref() != change.new_buyer.as_ref()
    }

    async fn announce(&self, app: &App, purchase: &Purchase) -> Result<(), Problem> {
        let change = &self.plan.change;
        let changed = Changed::by(purchase, change, self.source == Source::Restore);

        // These steps recognise their own repeats, and must describe the bookings as they are now.
        let unrecorded = &app.without_record();
        Box::pin(changed.update_lists(unrecorded)).await?;
        emails::with_stable_ids(change.key, changed.send_emails(unrecorded)).await?;
        Box::pin(changed.forget_addresses(unrecorded)).await?;

        if self.source == Source::EarlierRelease {
            purchase::apply(app, PurchaseChange::finish(change), change.key).await.check()?;
        }
        Ok(())
    }
}
