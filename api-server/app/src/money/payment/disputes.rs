//! Brings a purchase's chargebacks to the money that its provider's disputes have taken. `api_domain::purchase` decides the
//! commands.
//!
//! The operation reads the provider once it has the purchase to itself, and stores the answer. It gives up if the provider
//! is down, so that it holds up no other change of the purchase.
//!
//! The code handles these failures:
//! - Webhooks are repeated or reordered: only the provider's current amount counts.
//! - One dispute replaces another, and is reported first: all disputes of the charge are read, and those that have
//!   fallen make room.
//! - A dispute changes while a slower server records its old amount: whoever has changed anything reads it again.
//! - A dispute changes while an operation has its old amount: its webhook finishes that operation before it compares.
//! - The server dies between two commands: another one finishes the operation, or before the upgrade is finalised the
//!   repeated webhook does. Until then, `dispute_lookup` withholds a refund that would be too large.
//! - The bookings have no room for all that the bank took: the rest is listed as unmatched money.
//! - No webhook came, so staff have recorded the dispute under a reference of their own: the daily comparison only lists it.

use api_base::problem::Problem;
use api_domain::purchase::{Disputable, Purchase};
use api_payments::provider::Dispute;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::key::request_key;
use rowlock_client::restores::MoneyKind;
use rowlock_client::types::{Booking, BookingId, ChargebackOrder, OrganisationId};
use rowlock_client::{CLUSTER, Error};
use rowlock_proto::ErrorCode;
use serde::{Deserialize, Serialize};

use super::chargeback_shifts::{self, Target};
use super::dispute_lookup;
use super::unmatched::{self, List, Source};
use crate::app::App;
use crate::money::chargebacks::{self, StoredChargeback};
use crate::operations::{self, Goal, Next, Origin, Run, Subject};
use crate::purchase;

/// One round records, and one finds that nothing is left to do. Only concurrent changes need more.
const ROUNDS_MAX: usize = 6;
const RECORDED_BY_STAFF_NOTE: &str = "staff may have recorded it under another reference; if not, record it as a \
    chargeback with this one";

/// Records a dispute about the charge of `booking`. After an error, its webhook must be sent again.
pub(super) async fn record(
    app: &App,
    booking: &Booking,
    reported: &Dispute,
    source: Source,
) -> Result<(), Problem> {
    for _ in 0..ROUNDS_MAX {
        // An open operation may be about to record an earlier amount, which would then stay.
        let purchase = chargebacks::read(app, booking.id).await?;
        if operations::settle(app, purchase.root().id.into()).await? {
            continue;
        }
        let disputes = Box::pin(read_disputes(app, &purchase, &reported.id)).await?;

        if source != Source::Webhook && may_be_recorded_by_staff(&purchase, reported, &disputes) {
            let listing = list_rests(app, &purchase, &disputes, RECORDED_BY_STAFF_NOTE);
            return Ok(Box::pin(listing).await?);
        }

        if !Box::pin(follow(app, &purchase, &reported.id, &disputes)).await? {
            Box::pin(list_rests(app, &purchase, &disputes, unmatched::NO_ROOM_NOTE)).await?;

            // A reversal that was not stored may have yet to reach the dates that deducted its chargeback.
            Box::pin(chargeback_shifts::shift(app, purchase)).await?;
            return Ok(());
        }
    }
    Err(retry_problem("the dispute keeps changing"))
}

fn retry_problem(detail: &str) -> Problem {
    Problem::new(ErrorCode::PaymentProviderDown, format!("{detail}; send the webhook again"))
}

/// Reads the dispute with the id `reported` from the provider, and those that the purchase has recorded.
async fn read_disputes(
    app: &App,
    purchase: &Purchase,
    reported: &str,
) -> Result<Vec<DisputedAmount>, Problem> {
    let booking = purchase.named();
    let mut ids = purchase.dispute_ids();
    ids.insert(reported.to_owned());

    let disputes = dispute_lookup::read(app, &booking.intent, &ids).await.map_err(|error| {
        tracing::warn!(booking = %booking.id, %error, "reading a dispute failed");
        retry_problem("the payment provider is not responding")
    })?;
    Ok(disputes.into_iter().map(DisputedAmount::from).collect())
}

/// True if the purchase lacks the reported dispute, but has a chargeback that the provider does not know.
fn may_be_recorded_by_staff(
    purchase: &Purchase,
    reported: &Dispute,
    disputes: &[DisputedAmount],
) -> bool {
    let recorded = purchase.dispute_ids();
    let mut unknown = recorded.iter().filter(|id| disputes.iter().all(|it| it.id != **id));
    !recorded.contains(&reported.id) && unknown.any(|id| purchase.charged_back_by(id) > 0)
}

/// Lists the money that the disputes have taken beyond their chargebacks.
async fn list_rests(
    app: &App,
    purchase: &Purchase,
    disputes: &[DisputedAmount],
    note: &str,
) -> Result<(), Error> {
    let mut list = List::default();
    for dispute in disputes {
        let rest = dispute.taken.saturating_sub(purchase.charged_back_by(&dispute.id));
        let entry = unmatched::entry_of(purchase.named(), rest);
        list.follow(app, entry.about(MoneyKind::Dispute, &dispute.id), note).await?;
    }
    Ok(())
}

/// Reverses and records chargebacks until they match `disputes`. Returns true if anything has changed.
async fn follow(
    app: &App,
    purchase: &Purchase,
    reported: &str,
    disputes: &[DisputedAmount],
) -> Result<bool, Problem> {
    let disputable = chargebacks::disputable(app, purchase).await?;
    let Some(correction) = next_correction(purchase, disputes, disputable) else {
        return Ok(false);
    };

    if matches!(disputes, [only] if purchase.follows_dispute_at_once(&only.id, only.taken)) {
        return Ok(Box::pin(correct(app, purchase.named().id, correction)).await?);
    }

    let target = Target::of(app, purchase).await?;
    let goal = FollowDisputes { target, reported: reported.to_owned() };
    operations::perform(app, Origin { key: request_key(), by: CLUSTER }, goal).await
}

/// A change of all parts of one chargeback.
#[derive(Debug, Deserialize, Serialize)]
enum Correction {
    Reverse(String),
    Record(StoredChargeback),
}

/// Reversals come first, since they make room.
fn next_correction(
    purchase: &Purchase,
    disputes: &[DisputedAmount],
    disputable: Disputable,
) -> Option<Correction> {
    let excess = disputes.iter().find_map(|it| purchase.excess_chargeback(&it.id, it.taken));
    if let Some(reference) = excess {
        return Some(Correction::Reverse(reference));
    }

    let mut missing =
        disputes.iter().filter_map(|it| purchase.missing_chargeback(&it.id, it.taken, &it.reason));
    let fitting = missing.find(|it| purchase.charge_back(it, disputable, CLUSTER.into()).is_some());
    fitting.map(|order| Correction::Record(order.into()))
}

/// Returns false if the cluster has refused all of a correction.
async fn correct(app: &App, id: BookingId, correction: Correction) -> Result<bool, Error> {
    match correction {
        Correction::Reverse(reference) => {
            let purchase = chargebacks::read(app, id).await?;
            let change = purchase.reverse_chargeback(&reference, CLUSTER.into());
            match purchase::apply(app, change, request_key()).await.failure {
                None => Ok(true),
                Some((_, Error::Refused(_))) => Ok(false),
                Some((_, error)) => Err(error),
            }
        }
        Correction::Record(chargeback) => {
            let order = ChargebackOrder::from(chargeback);
            let spreading = chargebacks::spread(app, id, &order, CLUSTER.into(), request_key());
            let is_recorded = Box::pin(spreading).await? > 0;
            if is_recorded {
                app.metrics.count_payment("charged_back");
            }
            Ok(is_recorded)
        }
    }
}

/// A dispute as its provider has reported it.
#[derive(Clone, Debug, Deserialize, Serialize)]
struct DisputedAmount {
    id: String,
    taken: u64,
    reason: String,
}

impl From<Dispute> for DisputedAmount {
    fn from(Dispute { id, taken, reason, .. }: Dispute) -> Self {
        Self { id, taken, reason }
    }
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct FollowDisputes {
    target: Target,
    /// The id of the dispute that has changed.
    reported: String,
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct Progress {
    /// The provider's answer, which the first step stores together with the first correction.
    disputes: Option<Vec<DisputedAmount>>,
    /// A correction is stored before it begins, so that all its parts get one reference, and cause one email.
    next: Option<Correction>,
    corrections: u32,
}

impl FollowDisputes {
    /// A booking has eight chargebacks, each of which is recorded and reversed once. This also ends an operation whose
    /// correction the cluster keeps refusing in part.
    const CORRECTIONS_MAX: u32 = 16;

    async fn step(&self, app: &App, progress: &mut Progress) -> Result<Next<bool>, Problem> {
        let id = self.target.booking();

        let mut may_go_on = true;
        if let Some(correction) = progress.next.take() {
            let has_changed = Box::pin(correct(app, id, correction)).await?;
            progress.corrections += u32::from(has_changed);
            may_go_on = has_changed && progress.corrections < Self::CORRECTIONS_MAX;
        }

        let purchase = chargebacks::read(app, id).await?;
        if progress.disputes.is_none() {
            match Box::pin(read_disputes(app, &purchase, &self.reported)).await {
                Ok(disputes) => progress.disputes = Some(disputes),
                Err(problem) => return Ok(Next::Refused(problem)),
            }
        }

        if let Some(disputes) = progress.disputes.as_deref().filter(|_| may_go_on) {
            let disputable = chargebacks::disputable(app, &purchase).await?;
            progress.next = next_correction(&purchase, disputes, disputable);
        }
        if progress.next.is_some() {
            let done = progress.corrections;
            return Ok(Next::Continue { done, total: done + 1 });
        }

        // A reversal has yet to reach the dates that deducted its chargeback.
        Box::pin(chargeback_shifts::send_all(app, purchase)).await?;

        // Without a correction, another operation was faster, so the caller's reading is out of date too.
        Ok(Next::Finished(may_go_on || progress.corrections > 0))
    }
}

impl Goal for FollowDisputes {
    const KIND: &'static str = "follow-disputes";
    type State = Progress;
    /// True if the chargebacks have changed since the caller read them.
    type Outcome = bool;

    fn subject(&self) -> Subject {
        self.target.subject()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.target.organisation()
    }

    fn waits_for_upgrade(&self) -> bool {
        false
    }

    fn advance<'a>(
        &'a self,
        progress: &'a mut Progress,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<bool>, Problem>> {
        // An order takes a reference once, so the commands need no journal.
        async move { Box::pin(self.step(&run.app.without_record(), progress)).await }.boxed()
    }
}
