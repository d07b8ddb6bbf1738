//! Lets a booking's owed refunds deduct the parts of a chargeback that other dates record.
//!
//! The shifts are an operation on the purchase's root. It is not exclusive, because the refunds of other operations need it.
//!
//! The code handles these failures:
//! - The server dies between two commands: another one finishes the operation. Until then the refund is withheld, and
//!   everybody who pays or shows it comes here first.
//! - Two servers shift at once, or a booking changes meanwhile: the purchase is read again after each round.
//! - The chargeback is reversed meanwhile: the reversal sends the shifts too, once its givers can give no more.

use api_base::problem::Problem;
use api_domain::purchase::Purchase;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::chargebacks::SHIFT_ROUNDS_MAX;
use rowlock_client::key::request_key;
use rowlock_client::types::{BookingId, OrganisationId};
use rowlock_client::{CLUSTER, Error};
use serde::{Deserialize, Serialize};

use crate::access::{find, purchases};
use crate::app::App;
use crate::operations::{self, Goal, Next, Origin, Run, Subject};
use crate::purchase;

/// The payment whose chargebacks an operation changes.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(crate) struct Target {
    /// A booking that holds money of the payment.
    booking: u128,
    root: u128,
    organisation: Option<u128>,
}

impl Target {
    pub(crate) async fn of(app: &App, purchase: &Purchase) -> Result<Self, Error> {
        let organisation = find::organiser_of_event(app, purchase.named().event).await?;
        Ok(Self {
            booking: purchase.named().id.0,
            root: purchase.root().id.0,
            organisation: organisation.map(|id| id.0),
        })
    }

    pub(crate) const fn booking(&self) -> BookingId {
        BookingId(self.booking)
    }

    pub(crate) fn subject(&self) -> Subject {
        BookingId(self.root).into()
    }

    pub(crate) fn organisation(&self) -> Option<OrganisationId> {
        self.organisation.map(OrganisationId)
    }
}

/// Returns the purchase once no shift is unfinished, and its named booking has taken all that it can deduct.
pub(crate) async fn shift(app: &App, purchase: Purchase) -> Result<Purchase, Error> {
    if purchase.next_shifts().is_empty() {
        return Ok(purchase);
    }

    // A shift belongs to no request, so the journal must neither skip it nor refuse it as too late.
    let app = &app.for_attempt(None);

    let target = Target::of(app, &purchase).await?;
    let origin = Origin { key: request_key(), by: CLUSTER };
    let shifted = operations::perform(app, origin, ShiftChargebacks { target }).await;
    shifted.map_err(|problem| Error::Unavailable { reason: problem.detail })?;

    purchases::read(app, target.booking()).await
}

/// Sends shifts until the purchase needs no more. It is a step of any operation that changes chargebacks.
pub(crate) async fn send_all(app: &App, mut purchase: Purchase) -> Result<(), Error> {
    for _ in 0..SHIFT_ROUNDS_MAX {
        let changes = purchase.next_shifts();
        if changes.is_empty() {
            return Ok(());
        }

        for change in changes {
            let applied = purchase::apply(app, change, request_key()).await;
            if let Some((_, error)) = applied.failure {
                return Err(error);
            }
        }
        purchase = purchases::read(app, purchase.named().id).await?;
    }
    Err(Error::Unknown)
}

#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct ShiftChargebacks {
    target: Target,
}

impl Goal for ShiftChargebacks {
    const KIND: &'static str = "shift-chargebacks";
    type State = ();
    type Outcome = ();

    fn subject(&self) -> Subject {
        self.target.subject()
    }

    fn organisation(&self) -> Option<OrganisationId> {
        self.target.organisation()
    }

    fn is_exclusive(&self) -> bool {
        false
    }

    fn waits_for_upgrade(&self) -> bool {
        false
    }

    fn advance<'a>(
        &'a self,
        _state: &'a mut (),
        run: &'a Run,
    ) -> BoxFuture<'a, Result<Next<()>, Problem>> {
        let step = async move {
            // A shift names its sum, so it needs no journal.
            let app = &run.app.without_record();
            let purchase = purchases::read(app, self.target.booking()).await?;
            Box::pin(send_all(app, purchase)).await?;
            Ok(Next::Finished(()))
        };
        step.boxed()
    }
}
