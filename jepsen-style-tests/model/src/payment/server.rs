//! Payment by an API server: the loop around the saga, without its retries and pauses.

use std::hash::{Hash, Hasher};
use std::mem::discriminant;
use std::sync::Arc;

use api_payments::provider::{Intent, IntentState};
use api_payments::saga::{self, ResumeReason, Step, StepResult};
use rowlock_proto::BookingState;
use rowlock_types::{Answer, CommandKind, MoneyCommand, Reply};

use super::{Hour, Payment, State};
use crate::bank::{Money, Word};

/// A bug in the servers' behaviour, injected by a test.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bug {
    /// The charge is made before its intent is in the log.
    ChargedUnlogged,
    /// A charge without an answer is taken for a refused one.
    SilenceIsNo,
    /// An intent that was refused is not cancelled before its attempt fails.
    RefusalIsFinal,
    /// Authorised money is captured at once.
    CaptureUncommitted,
    /// An attempt without an intent is given up, while its server may still attach one.
    AbandonedOpen,
}

/// Step that a server is about to take.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Work {
    pub(super) attempt: u32,
    pub(super) step: Step,
}

impl Hash for Work {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let (intent, reason) = match &self.step {
            Step::Create | Step::Close | Step::End(_) => ("", ""),
            Step::Attach { intent }
            | Step::Charge { intent }
            | Step::Commit { intent }
            | Step::Capture { intent }
            | Step::Record { intent }
            | Step::Refund { intent } => (intent.as_str(), ""),
            Step::Cancel { intent, reason } => (intent.as_str(), reason.as_str()),
            Step::Fail { reason } => ("", reason.as_str()),
        };
        (self.attempt, discriminant(&self.step), intent, reason).hash(hasher);
    }
}

impl Payment {
    pub(super) fn ask(&self, state: &mut State, key: u8, kind: CommandKind) -> Arc<Answer> {
        self.shard.buyer(&mut state.shard, state.hour.now_ms(), key, kind)
    }

    /// Begins a payment. Returns its attempt.
    pub(super) fn begin(&self, state: &mut State, key: u8) -> Option<u32> {
        let amount = self.shard.look(state.shard).booking.total;
        let begin = CommandKind::BeginPayment { booking: self.shard.booking(), amount };
        match &*self.ask(state, key, begin) {
            Ok(Reply::PaymentBegun { attempt, .. }) => Some(*attempt),
            Ok(_) | Err(_) => None,
        }
    }

    /// Carries out a step, as the loop around the saga does.
    pub(super) fn carry_out(&self, state: &mut State, work: &Work, word: Word) -> StepResult {
        let (booking, attempt) = (self.shard.booking(), work.attempt);
        let ledger = &mut state.ledger;
        let shown =
            |intent: Option<Intent>| intent.map_or(StepResult::NoProvider, StepResult::Intent);
        let kind = match &work.step {
            Step::Create => return shown(ledger.create(attempt)),
            Step::Charge { intent } => {
                ledger.confirm(intent, word, self.apart);
                return shown(ledger.show(intent));
            }
            Step::Capture { intent } => {
                ledger.capture(intent, word);
                return shown(ledger.show(intent));
            }
            Step::Cancel { intent, .. } => {
                ledger.cancel(intent);
                return shown(ledger.show(intent));
            }
            Step::Refund { intent } => {
                let given = ledger.refund(intent);
                return if given {
                    StepResult::Refunded
                } else {
                    StepResult::Refused(String::new())
                };
            }
            Step::Attach { intent } => {
                CommandKind::AttachIntent { booking, attempt, intent: intent.clone() }
            }
            Step::Close => {
                let intent = saga::NO_INTENT.to_owned();
                CommandKind::AttachIntent { booking, attempt, intent }
            }
            Step::Commit { intent } => CommandKind::Money(MoneyCommand::CommitAuthorized {
                booking,
                attempt,
                intent: intent.clone(),
            }),
            Step::Record { intent } => {
                CommandKind::ConfirmPayment { booking, attempt, intent: intent.clone() }
            }
            Step::Fail { reason } => {
                CommandKind::FailPayment { booking, attempt, reason: reason.clone() }
            }
            Step::End(_) => return StepResult::NoCluster,
        };
        let answer = self.ask(state, 0, kind);
        match (&work.step, &*answer) {
            (_, Err(_)) => StepResult::Fenced,
            (Step::Attach { intent }, Ok(_)) => {
                state.ledger.log(intent);
                StepResult::Attached
            }
            (Step::Close, Ok(_)) => StepResult::Attached,
            (Step::Commit { .. }, Ok(_)) => StepResult::Committed,
            (Step::Record { .. }, Ok(Reply::RefundDue(_))) => StepResult::SeatsGone,
            (Step::Record { .. }, Ok(_)) => StepResult::Sold,
            (_, Ok(_)) => StepResult::Failed,
        }
    }

    /// Returns the wrong step of the injected bug, if the saga would take another one here.
    fn buggy_step(&self, step: &Step, seen: &StepResult) -> Option<Step> {
        match (self.bug?, step, seen) {
            (Bug::ChargedUnlogged, Step::Create, StepResult::Intent(made)) => {
                Some(Step::Charge { intent: made.id.clone() })
            }
            (Bug::SilenceIsNo, Step::Charge { .. }, StepResult::NoProvider) => {
                Some(Step::Fail { reason: saga::PROVIDER_DOWN.to_owned() })
            }
            (bug, Step::Charge { .. }, StepResult::Intent(now)) => match (bug, &now.state) {
                (Bug::RefusalIsFinal, IntentState::Refused(reason)) => {
                    Some(Step::Fail { reason: reason.clone() })
                }
                (Bug::CaptureUncommitted, IntentState::Authorized) => {
                    Some(Step::Capture { intent: now.id.clone() })
                }
                _ => None,
            },
            _ => None,
        }
    }

    pub(super) fn go_on(&self, state: &mut State, server: usize, work: Work, seen: StepResult) {
        let Work { attempt, step } = work;
        let next = self.buggy_step(&step, &seen).unwrap_or_else(|| saga::next(step, seen));
        state.servers[server] = unless_ended(attempt, next);
    }

    /// Returns the step with which a server that finds the booking resumes its payment.
    pub(super) fn look(&self, state: &State) -> Option<Work> {
        let look = self.shard.look(state.shard);
        let booking = &look.booking;
        let intent = booking.intent.clone();
        let step = match booking.state {
            BookingState::Paying | BookingState::Capturing => {
                let overdue = state.hour == Hour::Third;
                let look = if overdue { ResumeReason::Overdue } else { ResumeReason::Stale };
                let attached =
                    saga::attached_intent_id(&intent).and_then(|intent| state.ledger.show(intent));
                saga::resume(attached, look)
            }
            // A charge that is refunded already would be refunded again, with the same answer.
            BookingState::RefundDue if state.ledger.money(&intent) == Some(Money::Charged) => {
                Step::Refund { intent }
            }
            BookingState::RefundDue
            | BookingState::Held
            | BookingState::Released
            | BookingState::Expired
            | BookingState::Confirmed
            | BookingState::Refunded => return None,
        };
        let step = match (self.bug, step) {
            (Some(Bug::AbandonedOpen), Step::Close) => {
                Step::Fail { reason: saga::ABANDONED.to_owned() }
            }
            (_, step) => step,
        };
        unless_ended(booking.attempt, step)
    }

    pub(super) fn words(&self, step: &Step) -> &'static [Word] {
        match step {
            Step::Charge { .. } => self.words,
            Step::Capture { .. } => &[Word::Pays, Word::Refuses],
            Step::Create
            | Step::Attach { .. }
            | Step::Close
            | Step::Commit { .. }
            | Step::Cancel { .. }
            | Step::Record { .. }
            | Step::Fail { .. }
            | Step::Refund { .. }
            | Step::End(_) => &[Word::Pays],
        }
    }
}

fn unless_ended(attempt: u32, step: Step) -> Option<Work> {
    (!matches!(step, Step::End(_))).then_some(Work { attempt, step })
}

/// Returns true if the step is a command to the cluster, which is sent again until it is answered.
pub(super) const fn is_command(step: &Step) -> bool {
    matches!(
        step,
        Step::Attach { .. }
            | Step::Close
            | Step::Commit { .. }
            | Step::Record { .. }
            | Step::Fail { .. }
    )
}
