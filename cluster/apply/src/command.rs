//! The command `rowctl cluster apply`, and its result.

use std::mem;
use std::time::Duration;

use rowlock_cluster_admin::diagnosis::facts::quoted;
use rowlock_cluster_admin::upgrade::{Stage, Survey};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::causes;
use serde::Serialize;
use tokio::time::{Instant, sleep};

use crate::args::Args;
use crate::difference::Difference;
use crate::package::Release;
use crate::plan::{Plan, Step};
use crate::workspace::Workspace;
use crate::{reconcile, stores};

/// The nodes list an API server of the earlier release until its connections have closed.
const UPGRADE_WAIT_MAX: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_millis(500);

#[derive(Debug, Serialize)]
pub struct Applied {
    pub dry_run: bool,
    /// The differences before the first step.
    pub differences: Vec<Difference>,
    /// The steps that were taken, or that a dry run has planned.
    pub steps: Vec<ShownStep>,
    /// The consequences that need consent.
    pub questions: Vec<String>,
    pub warnings: Vec<String>,
    /// Things that are left to the operator.
    pub advice: Vec<String>,
    pub summary: String,
}

#[derive(Debug, Serialize)]
pub struct ShownStep {
    pub kind: &'static str,
    pub machine: Option<String>,
    pub service: Option<&'static str>,
    pub text: String,
}

fn shown(steps: &[Step]) -> Vec<ShownStep> {
    let has_major = steps.iter().any(|it| !it.is_minor());
    let show = |step: &Step| {
        let (machine, service) = step.subject();
        ShownStep {
            kind: step.kind(),
            machine: machine.map(str::to_owned),
            service: service.map(|it| it.name()),
            text: step.to_string(),
        }
    };
    steps.iter().filter(|it| !has_major || !it.is_minor()).map(show).collect()
}

pub async fn apply(args: &Args, context: &Context) -> anyhow::Result<Applied> {
    let mut workspace = Box::pin(Workspace::open(args, context)).await?;
    let mut plan = Box::pin(reconcile::first_plan(&mut workspace, args.dry_run)).await?;

    if !args.no_store_check {
        let checked = Box::pin(stores::check(&workspace)).await;
        match checked {
            Ok(warnings) => plan.warnings.extend(warnings),
            Err(error) => {
                let refusal = reconcile::refuse(&mut workspace, causes(&error), args.dry_run);
                return Err(Box::pin(refusal).await);
            }
        }
    }
    add_warnings(&workspace, &mut plan)?;

    let mut applied = Applied {
        dry_run: args.dry_run,
        differences: workspace.differences.clone(),
        steps: shown(&plan.steps),
        questions: plan.questions.iter().map(ToString::to_string).collect(),
        warnings: plan.warnings.clone(),
        advice: Vec::new(),
        summary: String::new(),
    };

    if !args.dry_run {
        applied.steps =
            shown(&Box::pin(reconcile::carry_out(&mut workspace, plan, args.yes)).await?);
        applied.advice = take_advice(&mut workspace, &applied.differences)?;
    }

    applied.summary = summary(&workspace, &applied)?;
    if !args.dry_run && Box::pin(can_finalise(&workspace)).await {
        applied.summary += &format!(
            " Once you trust this release, run: rowctl upgrade finalize{}",
            workspace.facts.cluster_flags
        );
    }
    Ok(applied)
}

fn add_warnings(workspace: &Workspace, plan: &mut Plan) -> anyhow::Result<()> {
    // Warnings about the cluster file are repeated only when it has changed.
    if !workspace.facts.is_folder_current {
        plan.warnings.extend(workspace.rendered()?.warnings.iter().cloned());
    }

    for site in &workspace.sites {
        let id = workspace.members.ids.get(&site.name).copied();
        if let Some(given) =
            site.node.filter(|_| id.is_some() && id != site.node && id == site.recorded_node)
        {
            plan.warnings.push(format!(
                "node {given} was replaced: remove `node` from machine {}",
                site.name
            ));
        }
    }

    if workspace.facts.pending.rotation.is_some() {
        plan.warnings
            .push("a rotation of keys is not finished: repeat `rowctl keys rotate`".to_owned());
    }
    Ok(())
}

/// Returns the tasks that are left to the operator, also those of interrupted runs, and drops them from the folder.
fn take_advice(
    workspace: &mut Workspace,
    differences: &[Difference],
) -> anyhow::Result<Vec<String>> {
    let mut advice = Vec::new();
    if differences.iter().any(|it| it.file == "node.conf" && it.setting.as_deref() == Some("zone"))
    {
        advice.push(
            "To spread the replicas over the new zones, run `rowctl cluster rebalance`.".to_owned(),
        );
    }

    let facts = &mut workspace.facts;
    if facts.pending.proxied_urls.take().is_some() && !facts.api_urls.is_empty() {
        advice.push(format!("Point your proxy at these API servers: {}", facts.api_urls.join(" ")));
    }
    if mem::take(&mut facts.pending.has_new_monitoring) {
        let folder = workspace.dir.join("prometheus");
        advice
            .push(format!("Copy {} to your Prometheus again.", quoted(&folder.to_string_lossy())));
    }

    let lost_pictures = mem::take(&mut workspace.facts.pending.lost_pictures);
    for machine in workspace.facts.machines.iter().filter(|it| lost_pictures.contains(&it.name)) {
        let folder = workspace.site(&machine.name)?.folder.join("pictures");
        advice.push(format!(
            "To bring back the posters, run: rowctl backup unpack --pictures-to {}{} && {}",
            quoted(&folder.to_string_lossy()),
            workspace.facts.cluster_flags,
            machine.install_command
        ));
    }

    workspace.save_pending()?;
    Ok(advice)
}

fn summary(workspace: &Workspace, applied: &Applied) -> anyhow::Result<String> {
    let (name, file) = (&workspace.rendered()?.inventory.name, workspace.file.display());
    let steps = match applied.steps.len() {
        0 => return Ok(format!("The cluster {name} matches {file}: there is nothing to do.")),
        1 => "1 step".to_owned(),
        count => format!("{count} steps"),
    };

    Ok(match applied.dry_run {
        true => format!("{steps} would make the cluster {name} match {file}. Nothing was changed."),
        false => format!("The cluster {name} matches {file} after {steps}."),
    })
}

/// Returns true if a package has brought a cluster version that is not in force yet.
async fn can_finalise(workspace: &Workspace) -> bool {
    let newest = Release::own().cluster_version_max();
    let package = workspace.facts.request.package.as_ref();
    if package.is_none_or(|it| it.release.cluster_version_max() < newest) {
        return false;
    }

    let (endpoints, began) = (workspace.live_context().endpoints, Instant::now());
    loop {
        match Box::pin(Survey::take(&endpoints)).await.map(|it| it.stage) {
            Ok(Stage::Finalized) => return false,
            Ok(Stage::Ready | Stage::Finalizing) => return true,
            Ok(Stage::Upgrading | Stage::Unknown) | Err(_)
                if began.elapsed() > UPGRADE_WAIT_MAX =>
            {
                return true;
            }
            Ok(Stage::Upgrading | Stage::Unknown) | Err(_) => sleep(PAUSE).await,
        }
    }
}
