//! The payment saga, with the intents of this crate's providers. The client's `engine` runs the same state machine.

use rowlock_proto::saga;
pub use rowlock_proto::saga::{
    ABANDONED, CANCELED, METHOD_UNKNOWN, NO_INTENT, NOT_AUTHENTICATED, NOT_CHARGEABLE, OVERTAKEN,
    PROVIDER_DOWN, ResumeReason, attached_intent_id, next, resume_expired,
};

use crate::provider::{Action, Intent};

pub type Step = saga::Step<Action>;
pub type StepResult = saga::StepResult<Intent>;
pub type Outcome = saga::Outcome<Action>;

/// Calls [`saga::resume`], which can't infer the type of an intent from `None`.
pub fn resume(attached: Option<Intent>, why: ResumeReason) -> Step {
    saga::resume(attached, why)
}
