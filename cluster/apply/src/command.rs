//! The command `rowctl cluster apply`, and its result.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use rowlock_cluster_admin::diagnosis::facts::quoted;
use rowlock_cluster_admin::upgrade::{Stage, Survey};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::context::inventory::Inventory;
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
    /// As they were before the first step.
    pub differences: Vec<Difference>,
    /// Those that were taken, or that would be.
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
        plan.warnings
            .extend(checked.map_err(|it| anyhow!("{}\nNothing was changed.", causes(&it)))?);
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
        let monitoring = read_monitoring(&workspace.dir);
        applied.steps =
            shown(&Box::pin(reconcile::carry_out(&mut workspace, plan, args.yes)).await?);
        applied.advice = advice(&workspace, &applied.differences, &monitoring);
    }

    applied.summary = summary(&workspace, &applied)?;
    if !args.dry_run && Box::pin(can_finalise(&workspace)).await {
        let flag =
            workspace.context.named.as_deref().map(|it| format!(" --context {}", quoted(it)));
        applied.summary += &format!(
            " Once you trust this release, run: rowctl upgrade finalize{}",
            flag.unwrap_or_default()
        );
    }
    Ok(applied)
}

fn add_warnings(workspace: &Workspace, plan: &mut Plan) -> anyhow::Result<()> {
    // Those about the file are repeated only when it has changed.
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

/// Returns the alert rules and the targets of Prometheus.
fn read_monitoring(dir: &Path) -> BTreeMap<String, String> {
    let folder = dir.join("prometheus");
    let targets =
        fs::read_dir(folder.join("targets")).into_iter().flatten().flatten().map(|it| it.path());

    let paths = targets.chain([folder.join("alerts.yml")]);
    paths
        .filter_map(|path| Some((path.display().to_string(), fs::read_to_string(&path).ok()?)))
        .collect()
}

fn advice(
    workspace: &Workspace,
    differences: &[Difference],
    old_monitoring: &BTreeMap<String, String>,
) -> Vec<String> {
    let mut advice = Vec::new();
    if differences.iter().any(|it| it.file == "node.conf" && it.setting.as_deref() == Some("zone"))
    {
        advice.push(
            "To spread the replicas over the new zones, run `rowctl cluster rebalance`.".to_owned(),
        );
    }

    let urls = |inventory: &Inventory| -> Vec<String> {
        inventory.machines.iter().filter_map(|it| Some(it.api.as_ref()?.url.clone())).collect()
    };
    let new_urls = workspace.rendered.as_ref().map(|it| urls(&it.inventory)).unwrap_or_default();
    if !new_urls.is_empty()
        && workspace.old_inventory.as_ref().is_some_and(|it| urls(it) != new_urls)
    {
        advice.push(format!("Point your proxy at these API servers: {}", new_urls.join(" ")));
    }

    if read_monitoring(&workspace.dir) != *old_monitoring {
        let folder = workspace.dir.join("prometheus");
        advice
            .push(format!("Copy {} to your Prometheus again.", quoted(&folder.to_string_lossy())));
    }
    advice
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
