//! Keeps a cluster that was replaced or abandoned from selling the same seats as the one in its place.

use super::Plan;
use super::refusal::Refusal;
use super::step::{Question, Step};
use crate::cluster::Cluster;
use crate::facts::Facts;

/// Refuses a cluster that its nodes or its backup location know to be sealed, replaced or abandoned.
pub(super) fn check(facts: &Facts) -> Result<(), Refusal> {
    let recorded = facts.succession.clone().and_then(Result::ok).unwrap_or_default();
    let cluster = facts.cluster.as_ref();
    let succession = recorded.with_alarms(
        cluster.is_some_and(|it| it.is_sealed),
        cluster.and_then(|it| it.successor.clone()),
    );

    let flags = facts.cluster_flags.clone();
    if succession.is_sealed {
        return Err(Refusal::Sealed { flags });
    }
    match (succession.successor, succession.abandoned_as) {
        (Some(successor), _) => Err(Refusal::Superseded { successor, flags }),
        (None, Some(history)) => Err(Refusal::Abandoned { history, flags }),
        (None, None) => Ok(()),
    }
}

/// Warns of a plan that starts services although the location can't be read, or was emptied. Asks if a successor is likely.
pub(super) fn add_doubt(facts: &Facts, plan: &mut Plan) {
    let has_data = facts.reached().any(|(_, found)| found.data.is_some());
    let why = match &facts.succession {
        Some(Err(why)) => why.as_str(),
        Some(Ok(read)) if read.is_unknown && has_data => "its backup location has no record of it",
        _ => return,
    };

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
