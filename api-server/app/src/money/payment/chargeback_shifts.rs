//! Lets a booking's owed refunds deduct the parts of a chargeback that other dates record.
//!
//! The shifts are an operation on the purchase's root. It is not exclusive, because the refunds of other operations need it.
//!
//! The code handles these failures:
//! - The server dies between two commands: another one finishes the operation. Until then the refund is withheld, and
//!   everybody who pays or shows it comes here first.
//! - A shard stays down: each caller first takes up the open operation, so that retries store no further ones.
//! - Two servers shift at once, or a booking changes meanwhile: the purchase is read again after each round.
//! - The chargeback is reversed meanwhile: the reversal sends the shifts too, once its givers can give no more.

use api_base::problem::Problem;
use api_domain::purchase::Purchase;
use rowlock_client::chargebacks::SHIFT_ROUNDS_MAX;
use rowlock_client::key::request_key;
use rowlock_client::types::{BookingId, OrganisationId};
use rowlock_client::{CLUSTER, Error};
use serde::{Deserialize, Serialize};

use crate::access::{find, purchases};
use crate::app::App;
use crate::operations::{self, Origin, Run, ShortChange, Subject};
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
    let shifted = Box::pin(shift_in_operation(app, target)).await;
    shifted.map_err(|problem| Error::Unavailable { reason: problem.detail })?;

    purchases::read(app, target.booking()).await
}

async fn shift_in_operation(app: &App, target: Target) -> Result<(), Problem> {
    let subject = target.subject();
    let open = operations::open_for(app, subject).await?;

    // It may be that of another date, so this booking can need shifts of its own afterwards.
    if let Some(other) = open.iter().find(|other| other.kind == ShiftChargebacks::NAME) {
        operations::earlier::<ShiftChargebacks>(app, subject, other.key, 0).await?;
        if purchases::read(app, target.booking()).await?.next_shifts().is_empty() {
            return Ok(());
        }
    }

    let origin = Origin { key: request_key(), by: CLUSTER };
    operations::perform(app, origin, ShiftChargebacks { target }).await
}

/// Sends shifts until the purchase needs no more. It is a step of any operation that changes chargebacks, which
/// must not end before that. So it reports a refusal as an outage.
pub(crate) async fn send_all(app: &App, mut purchase: Purchase) -> Result<(), Error> {
    for _ in 0..SHIFT_ROUNDS_MAX {
        let changes = purchase.next_shifts();
        if changes.is_empty() {
            return Ok(());
        }

        for change in changes {
            let applied = purchase::apply(app, change, request_key()).await;
            match applied.failure {
                None => {}
                Some((_, Error::Refused(refusal))) => {
                    return Err(Error::Unavailable { reason: refusal.code.as_str().to_owned() });
                }
                Some((_, error)) => return Err(error),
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

impl ShortChange for ShiftChargebacks {
    const NAME: &'static str = "shift-chargebacks";
    const ANNOUNCES: bool = false;

    fn record(&self) -> Subject {
        self.target.subject()
    }

    fn desk(&self) -> Option<OrganisationId> {
        self.target.organisation()
    }

    async fn change(&self, run: &Run) -> Result<(), Problem> {
        // A shift names its sum, so it needs no journal.
        let app = &run.app.without_record();
        let purchase = purchases::read(app, self.target.booking()).await?;
        Ok(Box::pin(send_all(app, purchase)).await?)
    }
}
