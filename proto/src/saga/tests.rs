use super::*;

type IntentState = super::IntentState<()>;
type Intent = (String, IntentState);
type Step = super::Step<()>;
type StepResult = super::StepResult<Intent>;

fn intent(state: IntentState) -> Intent {
    ("pi_1".to_owned(), state)
}

fn run_saga(seen: Vec<StepResult>) -> (Vec<Step>, Step) {
    let mut step = Step::Create;
    let mut steps = Vec::new();
    for seen in seen {
        steps.push(step.clone());
        step = next(step, seen);
    }
    (steps, step)
}

fn every_state() -> Vec<IntentState> {
    vec![
        IntentState::RequiresConfirmation,
        IntentState::RequiresAction(()),
        IntentState::Approved,
        IntentState::Processing,
        IntentState::Refused("x".to_owned()),
        IntentState::Authorized,
        IntentState::Succeeded,
        IntentState::Declined("x".to_owned()),
        IntentState::Canceled,
    ]
}

fn every_result() -> Vec<StepResult> {
    let mut all: Vec<StepResult> =
        every_state().into_iter().map(|state| StepResult::Intent(intent(state))).collect();
    all.extend([
        StepResult::Attached,
        StepResult::Committed,
        StepResult::Fenced,
        StepResult::Sold,
        StepResult::SeatsGone,
        StepResult::Failed,
        StepResult::Refunded,
        StepResult::Refused("x".to_owned()),
        StepResult::NoProvider,
        StepResult::NoCluster,
    ]);
    all
}

const RESUME_REASONS: [ResumeReason; 3] =
    [ResumeReason::Poll, ResumeReason::Stale, ResumeReason::Overdue];

#[test]
fn successful_charge_ends_paid() {
    let (_, end) = run_saga(vec![
        StepResult::Intent(intent(IntentState::RequiresConfirmation)),
        StepResult::Attached,
        StepResult::Intent(intent(IntentState::Succeeded)),
        StepResult::Sold,
    ]);
    assert_eq!(end, Step::End(Outcome::Paid));
}

#[test]
fn authorised_payment_is_captured_after_its_seats_are_committed() {
    let (steps, end) = run_saga(vec![
        StepResult::Intent(intent(IntentState::RequiresConfirmation)),
        StepResult::Attached,
        StepResult::Intent(intent(IntentState::Authorized)),
        StepResult::Committed,
        StepResult::Intent(intent(IntentState::Succeeded)),
        StepResult::Sold,
    ]);
    assert_eq!(steps[3], Step::Commit { intent: "pi_1".to_owned() });
    assert_eq!(steps[4], Step::Capture { intent: "pi_1".to_owned() });
    assert_eq!(end, Step::End(Outcome::Paid));
}

/// Facts that a walk through the saga has seen.
#[derive(Clone, Copy)]
struct Walk {
    attached: bool,
    committed: bool,
    /// Money may have moved, or may still.
    maybe_charged: bool,
}

/// Walks all paths through six answers of every kind, from the beginning and from every resume reason.
#[test]
fn p6_nothing_is_charged_before_it_is_in_the_log_nor_failed_while_it_may_be_charged() {
    fn walk(step: &Step, at: Walk, depth: u32) {
        match step {
            Step::Charge { .. } => assert!(at.attached, "charged without an intent in the log"),
            Step::Capture { .. } => assert!(at.committed, "captured without seats"),
            Step::Fail { .. } => assert!(!at.maybe_charged, "failed while it may be charged"),
            Step::Create
            | Step::Attach { .. }
            | Step::Close
            | Step::Commit { .. }
            | Step::Cancel { .. }
            | Step::Record { .. }
            | Step::Refund { .. }
            | Step::End(_) => {}
        }
        if depth == 0 || matches!(step, Step::End(_)) {
            return;
        }
        for seen in every_result() {
            let mut after = at;
            after.attached |= matches!(step, Step::Attach { .. }) && seen == StepResult::Attached;
            after.committed |= matches!(step, Step::Commit { .. }) && seen == StepResult::Committed;
            after.maybe_charged = match (&step, &seen) {
                (
                    Step::Charge { .. } | Step::Cancel { .. } | Step::Capture { .. },
                    StepResult::Intent(now),
                ) => !matches!(now.1, IntentState::Declined(_) | IntentState::Canceled),
                (Step::Charge { .. }, _) => true,
                _ => at.maybe_charged,
            };
            walk(&next(step.clone(), seen), after, depth - 1);
        }
    }
    walk(&Step::Create, Walk { attached: false, committed: false, maybe_charged: false }, 6);
    for why in RESUME_REASONS {
        for state in every_state() {
            let final_word = matches!(state, IntentState::Declined(_) | IntentState::Canceled);
            let at = Walk { attached: true, committed: false, maybe_charged: !final_word };
            walk(&resume(Some(intent(state)), why), at, 5);
        }
    }
}

#[test]
fn p6_unanswered_charge_leaves_the_payment_open() {
    let (_, end) = run_saga(vec![
        StepResult::Intent(intent(IntentState::RequiresConfirmation)),
        StepResult::Attached,
        StepResult::NoProvider,
    ]);
    assert_eq!(end, Step::End(Outcome::Open));
}

#[test]
fn p6_charge_without_seats_is_refunded() {
    let step = Step::Record { intent: "pi_1".to_owned() };
    assert_eq!(next(step, StepResult::SeatsGone), Step::Refund { intent: "pi_1".to_owned() });
}

#[test]
fn p6_fenced_authorisation_is_cancelled() {
    let step = next(Step::Commit { intent: "pi_1".to_owned() }, StepResult::Fenced);
    let id = "pi_1".to_owned();
    assert_eq!(step, Step::Cancel { intent: id, reason: OVERTAKEN.to_owned() });
    let over = next(step, StepResult::Intent(intent(IntentState::Canceled)));
    assert_eq!(next(over, StepResult::Fenced), Step::End(Outcome::Overtaken));
}

#[test]
fn stale_payment_resumes_from_the_intent_state() {
    assert_eq!(resume(None::<Intent>, ResumeReason::Stale), Step::Close);
    let at = |state| resume(Some(intent(state)), ResumeReason::Stale);
    let id = || "pi_1".to_owned();
    let cancel = |reason: &str| Step::Cancel { intent: id(), reason: reason.to_owned() };
    assert_eq!(at(IntentState::RequiresConfirmation), cancel(CANCELED));
    assert_eq!(at(IntentState::Succeeded), Step::Record { intent: id() });
    assert_eq!(at(IntentState::Declined("no".to_owned())), fail_step("no"));
    assert_eq!(at(IntentState::Refused("no".to_owned())), cancel("no"));
    assert_eq!(at(IntentState::Authorized), Step::Commit { intent: id() });
    assert_eq!(at(IntentState::Processing), Step::End(Outcome::Open));
}

#[test]
fn authentication_is_cancelled_only_when_overdue() {
    let asked = || Some(intent(IntentState::RequiresAction(())));
    for why in [ResumeReason::Poll, ResumeReason::Stale] {
        assert!(matches!(resume(asked(), why), Step::End(Outcome::Action { .. })));
    }
    assert!(matches!(resume(asked(), ResumeReason::Overdue), Step::Cancel { .. }));
}

#[test]
fn p6_expired_intent_fails_only_when_overdue_and_not_committed() {
    for why in RESUME_REASONS {
        assert_eq!(resume_expired::<()>(true, why), None);
        let over = (why == ResumeReason::Overdue).then(|| fail_step(NOT_AUTHENTICATED));
        assert_eq!(resume_expired::<()>(false, why), over);
    }
}

#[test]
fn polling_an_undecided_payment_leaves_it_open() {
    let open = Step::End(Outcome::Open);
    assert_eq!(resume(None::<Intent>, ResumeReason::Poll), open);
    assert_eq!(resume(Some(intent(IntentState::RequiresConfirmation)), ResumeReason::Poll), open);
}

/// Between the check and the failure, the attempt's server may wake up, attach its intent, and charge it.
#[test]
fn p6_an_attempt_is_closed_to_intents_before_it_is_given_up() {
    assert_eq!(
        next(Step::Close, StepResult::Attached),
        Step::Fail { reason: ABANDONED.to_owned() }
    );
    for seen in [StepResult::Fenced, StepResult::NoCluster] {
        assert_eq!(next(Step::Close, seen), Step::End(Outcome::Open));
    }
    assert_eq!(attached_intent_id(NO_INTENT), None);
}
