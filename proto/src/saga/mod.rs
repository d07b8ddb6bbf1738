//! State machine of a payment. Pure: the result of a step goes in, the next step comes out.
//!
//! ```text
//! Create --> Attach --> Charge --> Record --> Paid
//!    |         |        | |  |        '--seats gone--> Refund --> Refunded
//!    |         |        | |  '--refused--> Cancel --> Fail --> Declined
//!    |         |        | '--authorised--> Commit --> Capture --> Record
//!    |         |        |                     '--fenced--> Cancel --> Fail
//!    |         |        '--3-D Secure--> Action (the customer's turn; goes on by `resume`,
//!    |         |                           with Charge where the customer only agrees first)
//!    |         '--fenced--> Overtaken (never charged)
//!    '--no response--> Fail (nothing in the log was charged)
//!
//! abandoned before Attach:   Close --> Fail
//!                              '--the server was only slow--> (it is checked again)
//! ```
//!
//! `Attach` and `Close` send the command `AttachIntent`, `Record` sends `ConfirmPayment`, and `Fail` sends `FailPayment`.
//!
//! If the cluster or the provider doesn't respond after the intent is attached, the payment stays *open*: the booking
//! keeps its seats, and the next check resumes from the provider's state.

/// A provider's answer about a planned charge.
pub trait Intent {
    /// Instructions for a customer who has to act. The saga only passes them on.
    type Action;

    /// Returns the id and the state.
    fn into_parts(self) -> (String, IntentState<Self::Action>);
}

impl<A> Intent for (String, IntentState<A>) {
    type Action = A;

    fn into_parts(self) -> Self {
        self
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IntentState<A> {
    RequiresConfirmation,
    /// The customer has to do something first, such as 3-D Secure.
    RequiresAction(A),
    /// The customer has agreed: the intent can be confirmed.
    Approved,
    /// The bank has not answered yet.
    Processing,
    /// Not charged, for the given reason. Not final: until the intent is cancelled, it could be confirmed again.
    Refused(String),
    /// The money is authorised: it can be captured, or released by a cancellation.
    Authorized,
    /// Charged. Final, except for refunds.
    Succeeded,
    /// Not charged and never will be, for the given reason. Final.
    Declined(String),
    /// Not charged and never will be. Final.
    Canceled,
}

/// Next step of a payment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step<A> {
    /// Create an unconfirmed intent at the provider.
    Create,
    /// Record the intent's id in the log.
    Attach {
        intent: String,
    },
    /// Attach a placeholder intent, so that a slow server that later tries to attach a real intent is fenced.
    Close,
    /// Confirm the intent at the provider: from here on money may move.
    Charge {
        intent: String,
    },
    /// Record in the log that the money is authorised, so that the booking keeps its seats while it is captured.
    Commit {
        intent: String,
    },
    /// Capture the authorised money.
    Capture {
        intent: String,
    },
    /// Cancel the intent at the provider; `reason` is why the attempt then fails.
    Cancel {
        intent: String,
        reason: String,
    },
    /// Record in the log that the intent was charged.
    Record {
        intent: String,
    },
    /// Record in the log that the attempt was not charged and never will be.
    Fail {
        reason: String,
    },
    /// Refund the charge in full.
    Refund {
        intent: String,
    },
    End(Outcome<A>),
}

/// Result of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepResult<I> {
    /// The provider's answer about the intent.
    Intent(I),
    /// The intent is in the log.
    Attached,
    /// The log has recorded the authorisation, so the money may be captured.
    Committed,
    /// The cluster refused the command, for example because another attempt has replaced this one.
    Fenced,
    /// The seats are sold to the booking.
    Sold,
    /// The charge arrived too late, and the seats are no longer available.
    SeatsGone,
    /// The attempt is over in the log; the booking is held, or has expired.
    Failed,
    Refunded,
    /// The provider refused the request, for the given reason.
    Refused(String),
    /// The provider did not respond. The request may have been carried out.
    NoProvider,
    /// The cluster did not respond. The command may have been carried out.
    NoCluster,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome<A> {
    Paid,
    Declined {
        reason: String,
    },
    /// The customer has to take an action, such as 3-D Secure.
    Action {
        intent: String,
        action: A,
    },
    /// Another attempt has replaced this one, which was not charged.
    Overtaken,
    /// Charged too late, and refunded.
    Refunded,
    /// The outcome is not known yet. The reconciler resolves the payment later.
    Open,
}

/// Reason to resume a payment that another request began.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResumeReason {
    /// The intent may have changed. An undecided payment is left alone.
    Poll,
    /// No server is working on the attempt any more.
    Stale,
    /// The attempt is stale, and the customer's time to authenticate is over too.
    Overdue,
}

/// Placeholder intent that closes an attempt in the log, so that no real intent can be attached. No provider uses this
/// id.
pub const NO_INTENT: &str = "none";
/// Reference of a refund that needed no payment.
pub const NOTHING_TO_PAY: &str = "nothing to pay";

/// The attempt failed because its server disappeared before the charge.
pub const ABANDONED: &str = "abandoned";
/// The attempt failed because the provider did not respond before the charge.
pub const PROVIDER_DOWN: &str = "provider_down";
/// The attempt failed because its charge was cancelled before it was made.
pub const CANCELED: &str = "canceled";
/// The attempt failed because the customer did not authenticate in time.
pub const NOT_AUTHENTICATED: &str = "authentication_required";
/// The attempt failed because the provider does not know the method.
pub const METHOD_UNKNOWN: &str = "payment_method_unknown";
/// The attempt failed because the provider can't charge the amount.
pub const NOT_CHARGEABLE: &str = "amount_not_chargeable";
/// The attempt failed because it was fenced after its money was authorised.
pub const OVERTAKEN: &str = "overtaken";

/// Returns the step after `step`, which had the given `result`.
pub fn next<I: Intent>(step: Step<I::Action>, result: StepResult<I>) -> Step<I::Action> {
    let open = Step::End(Outcome::Open);
    match (step, result) {
        (Step::Create, StepResult::Intent(created)) => {
            let (intent, state) = created.into_parts();
            match state {
                IntentState::RequiresConfirmation
                | IntentState::RequiresAction(_)
                | IntentState::Approved
                | IntentState::Processing
                | IntentState::Refused(_)
                | IntentState::Authorized
                | IntentState::Succeeded => Step::Attach { intent },
                IntentState::Declined(reason) => Step::Fail { reason },
                IntentState::Canceled => fail_step(CANCELED),
            }
        }
        (Step::Create, StepResult::Refused(reason)) => Step::Fail { reason },
        // An intent may have been created, but its id is not in the log, so it is never confirmed.
        (Step::Create, StepResult::NoProvider) => fail_step(PROVIDER_DOWN),

        // P6: money moves only after the log has the intent, so the reconciler can find every charge.
        (Step::Attach { intent }, StepResult::Attached) => Step::Charge { intent },
        (Step::Attach { .. }, StepResult::Fenced) => Step::End(Outcome::Overtaken),

        (Step::Close, StepResult::Attached) => fail_step(ABANDONED),
        // The attempt's server was only slow, and has attached an intent. The next check asks about that intent.
        (Step::Close, StepResult::Fenced) => open,

        (Step::Charge { .. }, StepResult::Intent(current)) => {
            let (intent, state) = current.into_parts();
            match state {
                // The confirmation was not carried out: a later check cancels the intent.
                IntentState::RequiresConfirmation | IntentState::Approved => open,
                IntentState::RequiresAction(_)
                | IntentState::Processing
                | IntentState::Refused(_)
                | IntentState::Authorized
                | IntentState::Succeeded
                | IntentState::Declined(_)
                | IntentState::Canceled => resume(Some((intent, state)), ResumeReason::Poll),
            }
        }

        (Step::Commit { intent }, StepResult::Committed) => Step::Capture { intent },
        // Another attempt has replaced this one, or the event was cancelled, so the authorisation is released.
        (Step::Commit { intent }, StepResult::Fenced) => {
            Step::Cancel { intent, reason: OVERTAKEN.to_owned() }
        }

        (Step::Capture { intent }, StepResult::Intent(current)) => match current.into_parts().1 {
            IntentState::Succeeded => Step::Record { intent },
            IntentState::Refused(reason) => Step::Cancel { intent, reason },
            IntentState::Declined(reason) => Step::Fail { reason },
            IntentState::Canceled => fail_step(CANCELED),
            IntentState::RequiresConfirmation
            | IntentState::RequiresAction(_)
            | IntentState::Approved
            | IntentState::Processing
            | IntentState::Authorized => open,
        },

        (Step::Cancel { intent, reason }, StepResult::Intent(current)) => {
            match current.into_parts().1 {
                // The charge won the race against the cancellation, so it must be recorded.
                IntentState::Succeeded => Step::Record { intent },
                IntentState::Declined(reason) => Step::Fail { reason },
                IntentState::Canceled => Step::Fail { reason },
                IntentState::RequiresConfirmation
                | IntentState::RequiresAction(_)
                | IntentState::Approved
                | IntentState::Processing
                | IntentState::Refused(_)
                | IntentState::Authorized => open,
            }
        }

        (Step::Record { .. }, StepResult::Sold) => Step::End(Outcome::Paid),
        (Step::Record { intent }, StepResult::SeatsGone | StepResult::Fenced) => {
            Step::Refund { intent }
        }

        (Step::Fail { reason }, StepResult::Failed) => Step::End(Outcome::Declined { reason }),
        (Step::Fail { .. }, StepResult::Fenced) => Step::End(Outcome::Overtaken),

        (Step::Refund { .. }, StepResult::Refunded) => Step::End(Outcome::Refunded),

        (Step::End(outcome), _) => Step::End(outcome),

        // There was no response, or the result doesn't match the step. The outcome is unknown, so the payment stays
        // open.
        (
            Step::Create
            | Step::Attach { .. }
            | Step::Close
            | Step::Charge { .. }
            | Step::Commit { .. }
            | Step::Capture { .. }
            | Step::Cancel { .. }
            | Step::Record { .. }
            | Step::Fail { .. }
            | Step::Refund { .. },
            StepResult::Intent(_)
            | StepResult::Attached
            | StepResult::Committed
            | StepResult::Fenced
            | StepResult::Sold
            | StepResult::SeatsGone
            | StepResult::Failed
            | StepResult::Refunded
            | StepResult::Refused(_)
            | StepResult::NoProvider
            | StepResult::NoCluster,
        ) => open,
    }
}

fn fail_step<A>(reason: &str) -> Step<A> {
    Step::Fail { reason: reason.to_owned() }
}

/// Returns the id in a booking's `intent` field, unless it is empty or the placeholder [`NO_INTENT`].
pub fn attached_intent_id(intent: &str) -> Option<&str> {
    (!intent.is_empty() && intent != NO_INTENT).then_some(intent)
}

/// Returns the step at which to resume an attempt that another request began. `attached` is the provider's state of the
/// intent in the log, if there is one.
pub fn resume<I: Intent>(attached: Option<I>, why: ResumeReason) -> Step<I::Action> {
    let open = Step::End(Outcome::Open);
    let Some((intent, state)) = attached.map(I::into_parts) else {
        return match why {
            ResumeReason::Poll => open,
            // No intent is in the log, so nothing was charged. The attempt is closed first, because its server may
            // still attach an intent.
            ResumeReason::Stale | ResumeReason::Overdue => Step::Close,
        };
    };

    let cancel = |intent, reason: &str| Step::Cancel { intent, reason: reason.to_owned() };
    match (state, why) {
        (IntentState::RequiresConfirmation, ResumeReason::Poll) => open,
        (IntentState::RequiresConfirmation, ResumeReason::Stale | ResumeReason::Overdue) => {
            cancel(intent, CANCELED)
        }
        (IntentState::RequiresAction(action), ResumeReason::Poll | ResumeReason::Stale) => {
            Step::End(Outcome::Action { intent, action })
        }
        (IntentState::RequiresAction(_), ResumeReason::Overdue) => {
            cancel(intent, NOT_AUTHENTICATED)
        }
        // The intent is in the log, and the customer has agreed to it.
        (IntentState::Approved, _) => Step::Charge { intent },
        // The bank has not answered, so the payment stays open.
        (IntentState::Processing, _) => open,
        // The intent is cancelled, because a slow server could otherwise still confirm it.
        (IntentState::Refused(reason), _) => Step::Cancel { intent, reason },
        (IntentState::Authorized, _) => Step::Commit { intent },
        (IntentState::Succeeded, _) => Step::Record { intent },
        (IntentState::Declined(reason), _) => Step::Fail { reason },
        (IntentState::Canceled, _) => fail_step(CANCELED),
    }
}

/// Like [`resume`], for a missing intent of a provider that deletes unapproved intents. Returns `None` if the outcome
/// is still unknown.
///
/// P6: a server that has not committed the seats has not captured the money, and will not once the attempt has failed.
/// If the seats are committed, the money was authorised, and may be charged: a missing intent is then an alarm.
pub fn resume_expired<A>(is_committed: bool, why: ResumeReason) -> Option<Step<A>> {
    match why {
        ResumeReason::Overdue if !is_committed => Some(fail_step(NOT_AUTHENTICATED)),
        ResumeReason::Poll | ResumeReason::Stale | ResumeReason::Overdue => None,
    }
}

#[cfg(test)]
mod tests;
