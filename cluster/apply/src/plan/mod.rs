//! Turns facts into steps, or into the reason why nothing may be done. Pure.
//!
//! Owns: the checks of the folder and the hosts (`guards`), the check for a successor (`succession`), the matching of
//! machines and nodes (`members`), and the order of the steps (`order`), with the starts and restarts among them
//! (`services`).
//!
//! Invariant: only the first step rests on facts alone. The others assume that those before them have worked, and serve
//! to show the whole change, and to refuse it before it begins.

mod guards;
mod members;
mod order;
mod refusal;
mod services;
mod step;
mod succession;
mod warnings;

use std::collections::BTreeSet;

use rowlock_cluster_init::Service;

pub use self::members::{Joiner, Members};
pub use self::refusal::Refusal;
pub(crate) use self::step::title;
pub use self::step::{Guard, Question, Step};
use crate::facts::{Facts, Machine};

#[derive(Clone, Debug, Default)]
pub struct Plan {
    pub steps: Vec<Step>,
    pub questions: BTreeSet<Question>,
    pub warnings: Vec<String>,
}

impl Plan {
    /// Returns true if it restarts a node without a guard, only because that does not answer.
    pub fn relies_on_silence(&self) -> bool {
        self.steps.iter().any(|it| {
            matches!(it, Step::Restart { service: Service::Node, guard: Guard::None, .. })
        })
    }
}

pub fn plan(facts: &Facts) -> Result<Plan, Refusal> {
    let members = find_members(facts)?;
    succession::check(facts)?;
    guards::check_data(facts, &members)?;
    guards::check_keys(facts)?;
    guards::check_programs(facts)?;

    let mut plan = order::plan(facts, &members)?;
    succession::add_doubt(facts, &mut plan);
    plan.questions.extend(proxy_question(facts, &plan.steps));
    plan.warnings.extend(warnings::all(facts, &members, &plan.steps));
    Ok(plan)
}

/// Asks before the last API server that the proxy knows ends. A new one meets the guard, but gets no buyers.
fn proxy_question(facts: &Facts, steps: &[Step]) -> Option<Question> {
    let old = facts.pending.proxied_urls.as_ref()?;
    let ends_server = |step: &Step| {
        matches!(
            step,
            Step::Stop { service: Service::Api, .. } | Step::Restart { service: Service::Api, .. }
        )
    };

    let has_moved = !facts.api_urls.is_empty() && old.iter().all(|it| !facts.api_urls.contains(it));
    (has_moved && !old.is_empty() && steps.iter().any(ends_server))
        .then(|| Question::MoveShop(facts.api_urls.clone()))
}

/// Makes the part of a plan that needs no rendered files, since those need the nodes' ids.
pub fn find_members(facts: &Facts) -> Result<Members, Refusal> {
    guards::check_folder(facts)?;
    guards::check_hosts(facts)?;
    guards::check_releases(facts)?;
    guards::check_fixed_settings(facts)?;
    guards::check_begun(facts)?;
    members::assign(facts)
}

/// Returns the step that is taken even if the plan is refused. A lost machine is the usual reason both for a refusal and
/// for a revocation.
pub fn urgent_step(facts: &Facts) -> Option<Step> {
    // A revoked machine must not be able to keep its revocation from the others.
    let mut all = facts.machines.iter().filter_map(Machine::with_found);
    if all.any(|(_, found)| found.is_ahead() && !found.is_revoked) {
        return None;
    }
    order::revocations(facts)
}
