//! Lets a node whose store is in doubt take part again, when no majority is left to repair it from.

use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use rowlock_cluster_base::context::Context;
use rowlock_proto::v1;
use tonic::Code;

use crate::majority::{has_begun, named};
use crate::status::Known;

const PAUSE: Duration = Duration::from_millis(250);
/// Time for the node to load its store.
const START_WAIT_MAX: Duration = Duration::from_secs(120);

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The node's id, as `rowctl node list` shows it.
    pub node: u64,
    /// Do not ask for confirmation. Required without a terminal.
    #[arg(long, short)]
    yes: bool,
}

/// Returns once the node runs on its store again.
pub async fn run(args: &Args, context: &Context) -> anyhow::Result<()> {
    let node = args.node;
    let map = crate::map(&context.endpoints()?).await?;
    let entry = map.nodes.iter().find(|entry| entry.node == node);
    let addr =
        &entry.with_context(|| format!("there is no node {node}: see `rowctl node list`"))?.addr;

    let statuses = crate::statuses(&map).await;
    let Some(Some(status)) = statuses.get(&node) else {
        bail!("node {node} does not answer: start it first")
    };
    let Some(suspension) = &status.suspension else {
        bail!("the store of node {node} is not in doubt")
    };

    if let Some(fork) = suspension.fork {
        check_other_history(node, fork, statuses.get(&fork.other_node).and_then(Option::as_ref))?;
    }
    if !suspension.can_be_repaired && suspension.fork.is_none() {
        let _comparing = context.reporter.spinner("comparing the stores");
        check_order(node, &map, &survey_all(&map, &statuses).await?)?;
    }

    let silent: Vec<u64> =
        statuses.iter().filter(|(_, status)| status.is_none()).map(|(&node, _)| node).collect();
    confirm(args, context, suspension, &silent)?;

    let request = v1::AcceptLossRequest { node };
    crate::repair(addr).await?.accept_loss(request).await.map_err(crate::status_error)?;

    let _starting = context.reporter.spinner("opening the store");
    let deadline = Instant::now() + START_WAIT_MAX;
    loop {
        tokio::time::sleep(PAUSE).await;
        match crate::status(addr).await.map(|status| status.suspension) {
            Ok(None) => return Ok(()),
            Ok(Some(again)) => bail!(
                "node {node} has stopped again, because {}. Run `rowctl doctor`",
                again.reason
            ),
            Err(_) => ensure!(
                Instant::now() < deadline,
                "the loss is accepted, but node {node} does not answer yet: check its log"
            ),
        }
    }
}

/// Refuses to reopen one side of a fork while a node runs with the other. One of the two would be suspended again, and
/// since an accepted store does not count as an old copy, that could be the node with the only record of real sales.
pub fn check_other_history(
    node: u64,
    fork: v1::Fork,
    other_status: Option<&v1::StatusReply>,
) -> anyhow::Result<()> {
    let v1::Fork { shard, other_node: other, is_old_copy, .. } = fork;
    let mut replicas = other_status.into_iter().flat_map(|status| &status.replicas);
    if !replicas.any(|replica| replica.shard == shard && has_begun(replica)) {
        return Ok(());
    }

    let old_copy =
        if is_old_copy { format!(", and node {node} is an old copy") } else { String::new() };
    bail!(
        "node {other} runs with the other history of shard {shard}{old_copy}. This would give up the sales that only \
         node {other} has. Nothing was changed. Save them with `rowctl backup create --from-survivor --prefer-node \
         {other} rescue-{other}`, and follow \"Two histories\" in docs/operate/disasters.md"
    )
}

/// Returns the ends of the logs on all nodes that answer. A fork is decided separately, and is left out.
async fn survey_all(
    map: &v1::ClusterMap,
    statuses: &Known,
) -> anyhow::Result<Vec<v1::SurveyReply>> {
    let mut surveys = Vec::new();
    for entry in &map.nodes {
        let Some(Some(status)) = statuses.get(&entry.node) else { continue };
        if status.suspension.as_ref().is_some_and(|suspension| suspension.fork.is_some()) {
            continue;
        }

        match crate::backup(&entry.addr).await?.survey(v1::SurveyRequest::default()).await {
            Ok(survey) => surveys.push(survey.into_inner()),
            // Its store can't be opened.
            Err(status) if status.code() == Code::FailedPrecondition => {}
            Err(status) => {
                return Err(crate::status_error(status)
                    .context(format!("read the store of node {}", entry.node)));
            }
        }
    }
    Ok(surveys)
}

/// Refuses to give a shard its majority back while a node that is still in doubt has more of it than all who would vote.
pub fn check_order(
    node: u64,
    map: &v1::ClusterMap,
    surveys: &[v1::SurveyReply],
) -> anyhow::Result<()> {
    for shard in &map.shards {
        let mut voters = Vec::new();
        let mut in_doubt = Vec::new();
        for survey in surveys {
            let Some(log) = survey.replicas.iter().find(|replica| replica.shard == shard.shard)
            else {
                continue;
            };
            let side = if survey.doubt.is_empty() || survey.node == node {
                &mut voters
            } else {
                &mut in_doubt
            };
            side.push(((log.term, log.leader, log.index), survey.node));
        }

        let completes_majority = voters.len() == shard.replicas.len() / 2 + 1
            && voters.iter().any(|&(_, voter)| voter == node);
        if let Some(&(best_end, best)) = in_doubt.iter().max()
            && completes_majority
            && voters.iter().all(|&(end, _)| end < best_end)
        {
            bail!(
                "node {best} has later writes of shard {}, which this would lose. Nothing was changed. Run `rowctl node \
                 accept-loss {best}` first. If that is refused too, only `rowctl backup create --from-survivor` and a \
                 restore keep the most of each shard",
                shard.shard
            );
        }
    }
    Ok(())
}

/// Unlike most questions, this one stops a script too.
fn confirm(
    args: &Args,
    context: &Context,
    suspension: &v1::Suspension,
    silent: &[u64],
) -> anyhow::Result<()> {
    let node = args.node;
    context.reporter.note(&format!(
        "warning: on node {node}, {}. PAID ORDERS MAY BE GONE, AND THEIR SEATS CAN BE SOLD AGAIN",
        suspension.reason
    ));
    if let Some(fork) = suspension.fork.filter(|fork| fork.other_node != 0) {
        context.reporter.note(&format!(
            "this gives up the sales that only node {} has: save its history first, as `rowctl doctor` says",
            fork.other_node
        ));
    }
    context.reporter.note(
        "if the cluster has a log archive, that probably has those orders. Only a restore brings them back: see `rowctl doctor`",
    );
    if !silent.is_empty() {
        context.reporter.note(&format!(
            "{} may have those orders: start what still has its disk instead",
            named("node", silent)
        ));
    }

    if !args.yes {
        context.reporter.agree(&format!("Accept the loss on node {node}?"))?;
    }
    Ok(())
}
