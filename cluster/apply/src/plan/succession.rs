//! Keeps a cluster that was replaced from selling the same seats as its successor.

use super::Plan;
use super::refusal::Refusal;
use super::step::{Question, Step};
use crate::cluster::Cluster;
use crate::facts::Facts;

/// Refuses a cluster that its nodes or its backup location know to be sealed or replaced.
pub(super) fn check(facts: &Facts) -> Result<(), Refusal> {
    let recorded = facts.succession.as_ref().and_then(|it| it.as_ref().ok());
    let cluster = facts.cluster.as_ref();
    if cluster.is_some_and(|it| it.is_sealed) || recorded.is_some_and(|it| it.is_sealed) {
        return Err(Refusal::Sealed);
    }

    // Nodes keep their alarm until the backup service ends it, and that service may be among those to start.
    let reported = cluster.and_then(|it| it.successor.as_ref());
    let reported = reported.filter(|name| recorded.is_none_or(|it| !it.abandoned.contains(*name)));

    match recorded.and_then(|it| it.successor.as_ref()).or(reported) {
        Some(successor) => Err(Refusal::Superseded { successor: successor.clone() }),
        None => Ok(()),
    }
}

/// Warns of a plan that starts services although the location can't be read. Asks if a successor is likely.
pub(super) fn add_doubt(facts: &Facts, plan: &mut Plan) {
    let Some(Err(why)) = &facts.succession else { return };
    let has_start = plan.steps.iter().any(|it| matches!(it, Step::Start { .. }));
    if !has_start && !plan.relies_on_silence() {
        return;
    }

    let works = facts.cluster.as_ref().is_some_and(Cluster::has_working_majority);
    if !works || facts.has_lost_its_context {
        plan.warnings.push(format!(
            "could not check whether another cluster was restored in place of this one ({why}). If one was, stop this \
             cluster, or both sell the same seats"
        ));
    }
    if facts.has_lost_its_context {
        plan.questions.insert(Question::StartReplaced);
    }
}
