//! Advances one booking's payment or refunds, from what the cluster and the provider say about it.

use api_base::fault_log::Fault;
use api_domain::purchase::has_links;
use api_payments::provider::{self, Intent, with_timeout};
use api_payments::saga::{self, Outcome, ResumeReason, Step};
use api_payments::traffic::Work;
use rowlock_client::types::{Booking, BookingId, BookingState};
use rowlock_client::{Answered, Error};

use crate::app::App;
use crate::money::payment::drive::{PaymentAttempt, run_saga};
use crate::money::payment::paid::is_in_payment;
use crate::money::payment::refunds::{self, Unfinished};
use crate::money::payment::{ownership, unfinished};

const CHECKING: Fault =
    Fault::error("checking an open payment failed", "checking an open payment works again");

/// Returns the work for which [`advance`] will probably call a provider.
pub(super) fn work_at_provider(app: &App, booking: &Booking) -> Option<Work> {
    if ownership::is_foreign(app, booking) {
        None
    } else if is_in_payment(booking) {
        saga::attached_intent_id(&booking.intent).map(|_| Work::PaymentCheck)
    } else {
        refunds::owes_refund(booking).then_some(Work::Refund)
    }
}

/// Advances one booking's payment or refunds as far as possible. Returns true if nothing is left to do.
pub async fn reconcile_booking(
    app: &App,
    id: BookingId,
    resume_reason: impl FnOnce(&Answered<Booking>) -> ResumeReason + Send,
) -> bool {
    advance(app, id, resume_reason).await.is_ok()
}

pub(super) async fn advance(
    app: &App,
    id: BookingId,
    resume_reason: impl FnOnce(&Answered<Booking>) -> ResumeReason + Send,
) -> Result<(), Unfinished> {
    let (is_linked, found) = match app.inventory.order(id).await {
        Ok(found) if found.value.pending_move().is_some() => {
            tracing::info!(booking = %id, "finishing an interrupted move");
            return Box::pin(unfinished::finish_move(app, &found.value))
                .await
                .map(drop)
                .map_err(|_| Unfinished::Open);
        }
        Ok(found) => match found.value.as_open_part() {
            Some(order) => {
                let is_settled = Box::pin(app.inventory.settle_parts(order)).await == Ok(true);
                return is_settled.then_some(()).ok_or(Unfinished::Open);
            }
            None => {
                (has_links(&found.value, &found.value.ledger), found.map(|order| order.booking))
            }
        },
        Err(Error::Refused(_)) => return Ok(()),
        Err(_) => return Err(Unfinished::Open),
    };

    let step = match found.value.state {
        BookingState::Held | BookingState::Released | BookingState::Expired => return Ok(()),
        BookingState::Confirmed | BookingState::Refunded => {
            let _work = app.running_payments.enter(id);
            return match is_linked {
                true => refunds::try_pay_owed(app, &found.value).await.map(drop),
                false => refunds::try_pay_unlinked(app, &found.value).await,
            };
        }
        BookingState::RefundDue if !refunds::owes_refund(&found.value) => return Ok(()),
        BookingState::RefundDue => match look_up(app, &found.value).await? {
            Lookup::Own(_) | Lookup::Deleted => Step::Refund { intent: found.value.intent.clone() },
            Lookup::Foreign => return Err(Unfinished::ForeignRefund),
        },
        BookingState::Paying | BookingState::Capturing => {
            resume_step(app, &found.value, resume_reason(&found)).await?.0
        }
    };
    if let Step::End(outcome) = &step {
        let awaits_customer = matches!(outcome, Outcome::Action { .. });
        return Err(if awaits_customer { Unfinished::AwaitsCustomer } else { Unfinished::Open });
    }

    tracing::info!(booking = %id, ?step, "resuming an abandoned payment");
    let _work = app.running_payments.enter(id);
    let ended = run_saga(app, &PaymentAttempt::current(found.value), step).await;
    match ended.outcome {
        Outcome::Open => Err(ended.unfinished),
        Outcome::Action { .. } => Err(Unfinished::AwaitsCustomer),
        Outcome::Paid | Outcome::Declined { .. } | Outcome::Overtaken | Outcome::Refunded => Ok(()),
    }
}

/// A booking's intent, as this server's providers know it.
enum Lookup {
    Own(Box<Intent>),
    /// A server made it, and the provider no longer has it.
    Deleted,
    Foreign,
}

async fn look_up(app: &App, booking: &Booking) -> Result<Lookup, Unfinished> {
    if ownership::is_foreign(app, booking) {
        return Ok(Lookup::Foreign);
    }

    // Without a timeout, one call that never ends would block the reconciliation of all other payments.
    let found = with_timeout(app.provider.retrieve(&booking.intent)).await;
    if found.is_ok() {
        app.log_provider_success(CHECKING, booking.id);
    }

    match found {
        Ok(intent) if intent.booking == booking.id.to_string() => Ok(Lookup::Own(Box::new(intent))),
        // A provider may refuse to look up an id that is not of its form.
        Ok(_) | Err(provider::Error::Refused(_)) => Ok(Lookup::Foreign),
        Err(provider::Error::NoIntent(_)) => match ownership::was_deleted(app, booking).await {
            Ok(true) => Ok(Lookup::Deleted),
            Ok(false) => Ok(Lookup::Foreign),
            Err(_) => Err(Unfinished::Open),
        },
        Err(error) => {
            app.log_provider_failure(CHECKING, booking.id, &error);
            Err(Unfinished::Open)
        }
    }
}

/// Returns the step at which an open payment resumes, and its payment method. Otherwise the booking keeps its seats.
pub(in crate::money::payment) async fn resume_step(
    app: &App,
    booking: &Booking,
    resume_reason: ResumeReason,
) -> Result<(Step, String), Unfinished> {
    if saga::attached_intent_id(&booking.intent).is_none() {
        return Ok((saga::resume(None, resume_reason), String::new()));
    }

    match look_up(app, booking).await? {
        Lookup::Own(intent) => {
            let method = intent.method.clone();
            Ok((saga::resume(Some(*intent), resume_reason), method))
        }
        Lookup::Deleted => {
            let is_committed = booking.state == BookingState::Capturing;
            if is_committed {
                tracing::error!(booking = %booking.id, "the provider does not know an authorised payment");
            }
            let step = saga::resume_expired(is_committed, resume_reason);
            Ok((step.ok_or(Unfinished::Open)?, String::new()))
        }
        Lookup::Foreign => Err(Unfinished::ForeignAttempt(booking.attempt)),
    }
}
