//! Records and reverses chargebacks. `api_domain::purchase` spreads each over the orders that hold its money.
//!
//! If only one order does, a single command is enough. Otherwise the change is an operation on the purchase's root.
//!
//! The code handles these failures:
//! - The server dies between two orders: another one spreads the rest over the others. Before the upgrade is finalised,
//!   the caller's repeat does so.
//! - A move is under way: it is finished first. If one begins meanwhile, the old order refuses, and all are read again.
//! - The orders lose room after the decision: the rest is listed as unmatched money.
//! - Some of the money was refunded: that part is recorded too, since the bank has taken it all the same.
//! - Another order has taken a part: a reversal reaches it through its shift, after the givers have stopped giving.
//! - A shop has paid a refund, and not settled it: the chargeback is refused. It would cut that refund, and its reversal
//!   would make the shop pay again under a new key.

use api_base::problem::Problem;
use api_domain::movements::chargebacks;
use api_domain::purchase::{Disputable, Purchase, PurchaseChange};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::restores::MoneyKind;
use rowlock_client::types::{Booking, BookingId, ChargebackOrder, OrganisationId};
use rowlock_client::{Answered, Error, Principal};
use rowlock_proto::{ErrorCode, RequestKey};
use serde::{Deserialize, Serialize};

use crate::access::purchases;
use crate::app::{App, Call};
use crate::money::payment::chargeback_shifts::{self, Target};
use crate::money::payment::refunds::{
    owes_refund, pay_owed, possibly_paid_problem, unsettled_foreign_refund,
};
use crate::money::payment::unfinished::settled_purchase;
use crate::money::payment::unmatched::{self, List};
use crate::operations::{self, Goal, Next, Origin, Run, ShortChange, Subject};
use crate::purchase;

/// Limit of the readings from which one chargeback is spread. Only concurrent changes need more than one.
const ATTEMPTS_MAX: usize = 3;

/// With `provider_refused`, the caller states that a shop's provider has paid none of the refunds that are owed.
pub async fn record(
    call: &Call,
    booking: &Booking,
    order: ChargebackOrder,
    provider_refused: bool,
) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, request } = call;
    let mut purchase = read(app, booking.id).await?;

    if let Some(change) = purchase.charge_back_alone(&order, Principal::seller(caller.user)) {
        if !provider_refused {
            require_settled_refunds(app, &purchase, &order.reference)?;
        }
        let error = match apply_alone(app, change, request.key()).await {
            Ok(marked) => return Ok(marked),
            Err(error) => error,
        };

        // A move may just have taken the money to another order.
        if error.code() == Some(ErrorCode::ChargebackTooMuch) {
            purchase = read(app, booking.id).await?;
        }
        if purchase.holding_payment().count() == 1 {
            return Err(Problem::of_booking(error, booking));
        }
    }

    let target = Target::of(app, &purchase).await?;
    let goal = RecordChargeback { target, chargeback: order.into(), provider_refused };
    operations::perform(app, Origin::of(call), goal).await?;
    read_changed(app, booking.id).await
}

fn require_settled_refunds(app: &App, purchase: &Purchase, reference: &str) -> Result<(), Problem> {
    let mut parts = purchase.holding_payment().flat_map(|order| chargebacks(order));
    let is_repeat = parts.any(|part| part.order.reference == reference);
    if is_repeat {
        return Ok(());
    }

    for order in purchase.holding_payment() {
        if let Some(number) = unsettled_foreign_refund(app, order) {
            return Err(possibly_paid_problem(order, number));
        }
    }
    Ok(())
}

pub async fn reverse(
    call: &Call,
    booking: &Booking,
    reference: &str,
) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, request } = call;
    let purchase = read(app, booking.id).await?;

    if purchase.holding_payment().count() == 1 {
        let change = purchase.reverse_chargeback(reference, Principal::seller(caller.user));
        let reversed = apply_alone(app, change, request.key()).await;
        return reversed.map_err(|error| Problem::of_booking(error, booking));
    }

    let target = Target::of(app, &purchase).await?;
    let goal = ReverseChargeback { target, reference: reference.to_owned() };
    operations::perform(app, Origin::of(call), goal).await?;

    let reversed = read_changed(app, booking.id).await?;
    Box::pin(pay_released_refunds(app, &purchase)).await;
    Ok(reversed)
}

/// Pays the refunds that a reversal has released. The reconciler would look at a withheld one only once an hour.
async fn pay_released_refunds(app: &App, purchase: &Purchase) {
    let ids = Vec::from_iter(purchase.holding_payment().map(|order| order.id));
    for id in ids {
        if let Ok(now) = app.inventory.booking(id).await
            && owes_refund(&now.value)
        {
            let _work = app.running_payments.enter(id);
            Box::pin(pay_owed(app, &now.value)).await;
        }
    }
}

pub(crate) async fn read(app: &App, id: BookingId) -> Result<Purchase, Error> {
    Box::pin(settled_purchase(app, app.inventory.order(id).await?.value)).await
}

/// Reads a booking after its operation, which may have been that of an earlier request.
async fn read_changed(app: &App, id: BookingId) -> Result<Answered<Booking>, Problem> {
    app.inventory.booking(id).await.map_err(|error| Problem::from(error).after_side_effect())
}

/// Applies a change of one command, and returns its booking.
async fn apply_alone(
    app: &App,
    change: PurchaseChange,
    key: RequestKey,
) -> Result<Answered<Booking>, Error> {
    let mut applied = purchase::apply(app, change, key).await;
    match applied.failure {
        Some((_, error)) => Err(error),
        None => applied.outcomes.pop().map(|outcome| outcome.booking).ok_or(Error::Unknown),
    }
}

/// Returns the part of a payment that all its orders can record as charged back.
pub(crate) async fn disputable(app: &App, purchase: &Purchase) -> Result<Disputable, Error> {
    let slots = Vec::from_iter(purchase.holding_payment().map(|order| order.id.slot()));
    for slot in slots {
        if !operations::is_available(app, slot).await? {
            return Ok(Disputable::Remainder);
        }
    }
    Ok(Disputable::WholeCharge)
}

/// Records as much of a chargeback as the payment of booking `id` has room for. Returns the sum of its parts, and fails
/// only if the cluster does not answer.
pub(crate) async fn spread(
    app: &App,
    id: BookingId,
    order: &ChargebackOrder,
    by: Principal,
    key: RequestKey,
) -> Result<u64, Error> {
    let mut purchase = read(app, id).await?;
    for _ in 0..ATTEMPTS_MAX {
        let disputable = disputable(app, &purchase).await?;
        let Some(change) = purchase.charge_back(order, disputable, by) else { break };

        match purchase::apply(app, change, key).await.failure {
            None | Some((_, Error::Refused(_))) => purchase = read(app, id).await?,
            Some((_, error)) => return Err(error),
        }
    }
    Ok(purchase.recorded_of(&order.reference))
}

/// A [`ChargebackOrder`] as an operation stores it.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct StoredChargeback {
    reference: String,
    amount: u64,
    reason: String,
    void: bool,
}

impl From<ChargebackOrder> for StoredChargeback {
    fn from(ChargebackOrder { reference, amount, reason, void }: ChargebackOrder) -> Self {
        Self { reference, amount, reason, void }
    }
}

impl From<StoredChargeback> for ChargebackOrder {
    fn from(StoredChargeback { reference, amount, reason, void }: StoredChargeback) -> Self {
        Self { reference, amount, reason, void }
    }
}

/// Records a chargeback that staff report on all orders of its payment.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct RecordChargeback {
    target: Target,
    chargeback: StoredChargeback,
    provider_refused: bool,
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) enum Phase {
    #[default]
    Checking,
    Recording,
}

impl Goal for RecordChargeback {
    const KIND: &'static str = "record-chargeback";
    type State = Phase;
    type Outcome = ();

    fn subject(&self) -> Subject {
        self.target.subject()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.target.organisation()
    }

    fn fingerprint(&self) -> u64 {
        operations::fingerprint(&self.chargeback)
    }

    fn waits_for_upgrade(&self) -> bool {
        false
    }

    fn advance<'a>(
        &'a self,
        phase: &'a mut Phase,
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        let step = async move {
            // An order takes a reference once, so the commands need no journal.
            let app = &run.app.without_record();
            if matches!(phase, Phase::Recording) {
                Box::pin(self.record(app, run)).await?;
                return Ok(Next::Finished(()));
            }

            if let Err(problem) = Box::pin(self.check(app)).await {
                return Next::refused_unless_outage(problem);
            }
            *phase = Phase::Recording;
            Ok(Next::Continue { done: 0, total: 1 })
        };
        step.boxed()
    }
}

impl RecordChargeback {
    async fn check(&self, app: &App) -> Result<(), Problem> {
        let order = ChargebackOrder::from(self.chargeback.clone());
        let purchase = read(app, self.target.booking()).await?;
        if !self.provider_refused {
            require_settled_refunds(app, &purchase, &order.reference)?;
        }

        let checked = purchase.check_chargeback(&order, disputable(app, &purchase).await?);
        checked.map_err(|refusal| Problem::of_booking(Error::Refused(refusal), purchase.named()))
    }

    async fn record(&self, app: &App, run: &Run) -> Result<(), Error> {
        let (id, order) = (self.target.booking(), ChargebackOrder::from(self.chargeback.clone()));
        let recorded = spread(app, id, &order, Principal::seller(run.by), run.key).await?;

        let rest = order.amount.saturating_sub(recorded);
        if rest == 0 {
            return Ok(());
        }
        let booking = app.inventory.booking(id).await?.value;
        let entry = unmatched::entry_of(&booking, rest).about(MoneyKind::Dispute, &order.reference);
        List::default().follow(app, entry, unmatched::NO_ROOM_NOTE).await
    }
}

/// Reverses all parts of a chargeback, and their shifts.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct ReverseChargeback {
    target: Target,
    reference: String,
}

impl ShortChange for ReverseChargeback {
    const NAME: &'static str = "reverse-chargeback";
    const IS_EXCLUSIVE: bool = true;
    /// The feed has the reversal, and so the emails.
    const ANNOUNCES: bool = false;

    fn record(&self) -> Subject {
        self.target.subject()
    }

    fn desk(&self) -> Option<OrganisationId> {
        self.target.organisation()
    }

    fn input(&self) -> u64 {
        operations::fingerprint(&self.reference)
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        let (app, id) = (&run.app.without_record(), self.target.booking());
        let purchase = read(app, id).await?;

        // Only an unknown reference is refused, and so before anything has changed.
        let change = purchase.reverse_chargeback(&self.reference, Principal::seller(run.by));
        if let Some((_, error)) = purchase::apply(app, change, run.key).await.failure {
            return Err(Problem::of_booking(error, purchase.named()));
        }

        // A shift may have begun since the first reading.
        let purchase = purchases::read(app, id).await?;
        Ok(Box::pin(chargeback_shifts::send_all(app, purchase)).await?)
    }
}
