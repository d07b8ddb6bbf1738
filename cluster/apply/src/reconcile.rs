//! The loop: plans, asks, takes the first step, and plans again until no step is left.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{anyhow, bail, ensure};
use rowlock_cluster_admin::certs::{self, Authority, State};
use rowlock_cluster_base::error::causes;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_cluster_init::{Service, note_restored};
use tokio::time::{Instant, sleep};

use crate::plan::{self, Plan, Question, Refusal, Step};
use crate::workspace::Workspace;
use crate::{difference, kill_points, observe, steps};

/// Time for which a temporary refusal is checked again: before the first step, and between two.
const FIRST_PATIENCE: Duration = Duration::from_secs(5);
const LATER_PATIENCE: Duration = Duration::from_secs(30);
/// A busy node may miss some requests, so a node counts as hung only if it answers none for this long.
const SILENCE_MIN: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(500);
/// A step that is planned more often than this is not working.
const REPEATS_MAX: usize = 4;

/// Returns the plan that a run begins with. Unless it `is_dry`, a refusal still lets revocations through.
pub(crate) async fn first_plan(workspace: &mut Workspace, is_dry: bool) -> anyhow::Result<Plan> {
    if !is_dry {
        finish_certificates(workspace)?;
    }

    let looking = workspace.reporter().spinner("examining the cluster");
    let outcome = next_plan(workspace, FIRST_PATIENCE).await;
    drop(looking);

    match outcome {
        Ok(plan) => Ok(plan),
        Err(error) => Err(Box::pin(refuse(workspace, causes(&error), is_dry)).await),
    }
}

/// Returns the error that ends a run before its first step. Unless it `is_dry`, revocations are sent first.
pub(crate) async fn refuse(workspace: &mut Workspace, why: String, is_dry: bool) -> anyhow::Error {
    let Some(step) = plan::urgent_step(&workspace.facts).filter(|_| !is_dry) else {
        return anyhow!("{why}\nNothing was changed.");
    };

    workspace.reporter().note(&step.to_string());
    match Box::pin(steps::take(workspace, &step)).await {
        Ok(()) => anyhow!(
            "{why}\nThe machines that answer have the list of revoked certificates. Nothing else was changed."
        ),
        Err(error) => anyhow!(
            "{why}\nA machine may lack the list of revoked certificates: {}",
            causes(&error)
        ),
    }
}

/// Completes a renewal or a revocation that was interrupted, so that no machine gets half of it.
fn finish_certificates(workspace: &Workspace) -> anyhow::Result<()> {
    let authority = Authority::open(&workspace.certs())?;
    for listed in certs::list(&workspace.certs())? {
        if let (State::Current, Ok(identity)) = (listed.state, &listed.certificate.identity) {
            authority.current(identity)?;
        }
    }
    authority.finish_revocations()
}

async fn next_plan(workspace: &mut Workspace, patience: Duration) -> anyhow::Result<Plan> {
    let began = Instant::now();
    let mut silent_since: Option<Instant> = None;
    loop {
        let looked = Instant::now();
        let outcome = Box::pin(observe::plan(workspace)).await;

        let is_doubtful =
            |plan: &Plan| plan.relies_on_silence() || workspace.facts.are_running_nodes_silent();
        let is_final = if outcome.as_ref().is_ok_and(is_doubtful) {
            let since = *silent_since.get_or_insert(looked);
            looked.duration_since(since) > SILENCE_MIN
        } else {
            silent_since = None;
            let refusal = outcome.as_ref().err().and_then(|it| it.downcast_ref::<Refusal>());
            !refusal.is_some_and(Refusal::may_pass) || began.elapsed() > patience
        };
        if is_final {
            return outcome;
        }
        sleep(PAUSE).await;
    }
}

/// Applies a change that the caller has just made in the folder.
pub(crate) async fn spread(workspace: &mut Workspace, yes: bool) -> anyhow::Result<()> {
    let plan = next_plan(workspace, LATER_PATIENCE).await?;
    Box::pin(carry_out(workspace, plan, yes)).await.map(drop)
}

/// Shows the differences, and takes steps until none is left. Returns those that it took.
pub(crate) async fn carry_out(
    workspace: &mut Workspace,
    plan: Plan,
    yes: bool,
) -> anyhow::Result<Vec<Step>> {
    let reporter = workspace.reporter();
    for line in difference::lines(&workspace.differences) {
        reporter.note(&line);
    }
    for warning in &plan.warnings {
        reporter.note(&format!("warning: {warning}"));
    }

    let mut agreed = BTreeSet::new();
    confirm(reporter, &plan, &mut agreed, yes)
        .map_err(|it| anyhow!("{it}. Nothing was changed"))?;

    let mut taken = Vec::new();
    let Err(error) = Box::pin(take_all(workspace, plan, agreed, yes, &mut taken)).await else {
        return Ok(taken);
    };
    Box::pin(steps::undo_drains(workspace)).await;
    bail!(
        "{}\nThe change is not complete. Correct the cause, and repeat this command.",
        causes(&error)
    )
}

async fn take_all(
    workspace: &mut Workspace,
    mut plan: Plan,
    mut agreed: BTreeSet<Question>,
    yes: bool,
    taken: &mut Vec<Step>,
) -> anyhow::Result<()> {
    let reporter = workspace.reporter();
    if workspace.facts.cluster.as_ref().is_some_and(|it| it.has_begun) {
        note_restored(&workspace.dir)?;
    }

    while let Some(step) = plan.steps.first().cloned() {
        confirm(reporter, &plan, &mut agreed, yes)?;
        if let Err(error) = Box::pin(take_one(workspace, &step, taken)).await {
            if let (Some(machine), Some(Service::Backup)) = step.subject() {
                workspace.facts.pending.failed_backups.insert(machine.to_owned());
                workspace.save_pending()?;
            }
            return Err(error);
        }
        taken.push(step);

        plan = next_plan(workspace, LATER_PATIENCE).await?;
    }
    workspace.save_pending()
}

async fn take_one(workspace: &mut Workspace, step: &Step, taken: &[Step]) -> anyhow::Result<()> {
    check_progress(workspace, step, taken).await?;
    workspace.save_pending()?;

    kill_points::pass(&step.to_string());
    if !step.is_minor() {
        workspace.reporter().note(&format!("* {step}"));
    }
    Box::pin(steps::take(workspace, step)).await
}

/// Fails if a step is needed again because it has not worked. No service is stopped or started a second time.
async fn check_progress(workspace: &Workspace, step: &Step, taken: &[Step]) -> anyhow::Result<()> {
    let earlier =
        |kind: &str| taken.iter().any(|it| it.kind() == kind && it.subject() == step.subject());

    if let Step::Start { machine, service } = step
        && (earlier("start") || earlier("restart"))
    {
        return Err(steps::failure_of(workspace, machine, *service).await);
    }

    let is_second_restart = matches!(step, Step::Restart { .. }) && earlier("restart");
    ensure!(
        !is_second_restart && taken.iter().filter(|it| *it == step).count() < REPEATS_MAX,
        "\"{step}\" was done, and is still needed. A drop-in of the unit, or another tool, may be undoing it"
    );
    Ok(())
}

/// Asks the questions of a plan that were not answered yet.
fn confirm(
    reporter: Reporter,
    plan: &Plan,
    agreed: &mut BTreeSet<Question>,
    yes: bool,
) -> anyhow::Result<()> {
    let new: Vec<Question> = plan.questions.difference(agreed).cloned().collect();
    if new.is_empty() || yes {
        return Ok(());
    }

    let steps = plan.steps.iter().filter(|it| !it.is_minor()).map(|it| format!("  {it}"));
    let mut lines = vec!["The steps are:".to_owned()];
    lines.extend(steps.chain(new.iter().map(ToString::to_string)));

    agree(reporter, &lines.join("\n"))?;
    agreed.extend(new);
    Ok(())
}

/// Shows a consequence, and fails unless a person at a terminal accepts it.
pub(crate) fn agree(reporter: Reporter, consequence: &str) -> anyhow::Result<()> {
    reporter.note(consequence);
    reporter.agree("Go on?")
}
