//! Turns facts into steps, or into the reason why nothing may be done. Pure.
//!
//! Owns: the checks of the folder and the hosts (`guards`), the matching of machines and nodes (`members`), and the
//! order of the steps (`order`), with the starts and restarts among them (`services`).
//!
//! Invariant: only the first step rests on facts alone. The others assume that those before them have worked, and serve
//! to show the whole change, and to refuse it before it begins.

mod guards;
mod members;
mod order;
mod refusal;
mod services;
mod step;
mod warnings;

use std::collections::BTreeSet;

pub use self::members::{Joiner, Members};
pub use self::refusal::Refusal;
pub(crate) use self::step::title;
pub use self::step::{Guard, Question, Step};
use crate::facts::Facts;

#[derive(Clone, Debug, Default)]
pub struct Plan {
    pub steps: Vec<Step>,
    pub questions: BTreeSet<Question>,
    pub warnings: Vec<String>,
}

pub fn plan(facts: &Facts) -> Result<Plan, Refusal> {
    let members = find_members(facts)?;
    guards::check_data(facts, &members)?;
    guards::check_programs(facts)?;

    let mut plan = order::plan(facts, &members)?;
    plan.warnings.extend(warnings::all(facts, &members, &plan.steps));
    Ok(plan)
}

/// Makes the part of a plan that needs no rendered files, since those need the nodes' ids.
pub fn find_members(facts: &Facts) -> Result<Members, Refusal> {
    guards::check_folder(facts)?;
    guards::check_hosts(facts)?;
    guards::check_begun(facts)?;
    members::assign(facts)
}

/// Returns the step that is taken even if the plan is refused. A lost machine is the usual reason both for a refusal and
/// for a revocation.
pub fn urgent_step(facts: &Facts) -> Option<Step> {
    guards::check_folder(facts).ok()?;
    order::revocations(facts)
}
