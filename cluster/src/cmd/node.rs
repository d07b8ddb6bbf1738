//! `rowctl node`: adds, drains, removes, replaces, repairs and compacts nodes.

use std::path::PathBuf;

use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_admin::nodes::departure::{self, Fate};
use rowlock_cluster_admin::nodes::{self, Expected, Node};
use rowlock_cluster_admin::repair::{self, Outcome};
use rowlock_cluster_admin::{accept_loss, maintenance};
use rowlock_cluster_backup::mib;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{or_dash, row, table};
use rowlock_cluster_playground::start;
use serde::Serialize;

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    action: Action,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Action {
    /// Show all nodes, and how many replicas each has. Exit code 1 if a shard has lost its majority.
    List,
    /// Add a node, and print how to start it.
    ///
    /// Its share of all replicas moves there once it runs, as far as its --zone allows. Adding the same address again
    /// changes nothing.
    Add {
        /// Address at which clients and other nodes will reach it: HOST:PORT.
        addr: String,
    },
    /// Create the token file with which a new or replacement node joins the cluster.
    ///
    /// The file has the node's certificate and key, so run this where the cluster's CA is, and let nobody else read
    /// it.
    JoinToken {
        /// The node's id, as `rowctl node list` shows it.
        node: u64,
        /// Folder of the CA, as `rowctl cert` makes it, or a folder with ca.crt, node-N.crt and node-N.key of another
        /// CA [default: certs, or a playground's with --data].
        #[arg(long, value_name = "DIR")]
        certs: Option<PathBuf>,
        /// The file that is written [default: node-N.token].
        #[arg(long, value_name = "FILE")]
        to: Option<PathBuf>,
    },
    /// Move all replicas off a node, or only its leaders, and wait until they are gone.
    ///
    /// The node continues to sell meanwhile. If you interrupt this command, the moves go on; run it again to wait for
    /// the rest.
    Drain {
        /// The node's id, as `rowctl node list` shows it.
        node: u64,
        /// Keep the replicas, and let other nodes lead their shards. This lasts until --undo, also across restarts. The
        /// node still leads a shard that no other healthy node can.
        #[arg(long)]
        leaders_only: bool,
        /// Let the node have replicas and lead again.
        #[arg(long)]
        undo: bool,
        /// Do not wait for the moves.
        #[arg(long)]
        no_wait: bool,
    },
    /// Take a node that was drained out of the cluster. Then stop it, and delete its data.
    ///
    /// A node that never ran needs no drain. The nodes refuse its certificate from now on, and it is revoked if the
    /// cluster's CA is on this machine. The other certificates of its machine stay valid.
    Remove {
        /// The node's id, as `rowctl node list` shows it.
        node: u64,
        /// Folder of the CA [default: certs, or a playground's with --data].
        #[arg(long, value_name = "DIR")]
        certs: Option<PathBuf>,
        /// Do not ask for confirmation. Required without a terminal.
        #[arg(long, short)]
        yes: bool,
    },
    /// Replace a node whose disk is lost, and print how to start the new one.
    ///
    /// The new node has an id of its own, also on the same machine, and gets a copy of everything that the lost one
    /// had. If the old disk comes back, don't start a node on it: the others refuse it. Its certificate is revoked if the
    /// cluster's CA is on this machine.
    ///
    /// In a cluster from `rowctl cluster init`, the machine's other certificates are revoked too, unless the machine or
    /// its API server still answers.
    Replace {
        /// The node's id, as `rowctl node list` shows it.
        node: u64,
        /// HOST:PORT of the new node, if it differs from that of the lost one.
        addr: Option<String>,
        /// Folder of the CA [default: certs, or a playground's with --data].
        #[arg(long, value_name = "DIR")]
        certs: Option<PathBuf>,
        /// Revoke all certificates of the node's machine, even if something answers at its address.
        #[arg(long)]
        machine_lost: bool,
        /// Leave the machine's other certificates valid, even if it does not answer.
        #[arg(long, conflicts_with = "machine_lost")]
        keep_machine: bool,
        /// Do not ask for confirmation. Required without a terminal.
        #[arg(long, short)]
        yes: bool,
    },
    /// Rebuild a damaged node from the other replicas, and wait until that is done.
    ///
    /// The node keeps its id, flags and certificate. It sets its store aside once no shard needs it, and gets a new
    /// copy.
    /// If the node has stopped or refuses to start, run this first, and then start it as usual. Sales go on meanwhile.
    /// If you interrupt this command, the repair goes on; run it again to follow it.
    Repair(repair::Args),
    /// Let a node whose store is in doubt vote again. ACKNOWLEDGED WRITES MAY BE LOST.
    ///
    /// This is the last resort when the nodes that have those writes are gone for good, or there is only one node. It is
    /// refused while the node can be repaired instead. The node keeps a copy of its store as it was.
    AcceptLoss(accept_loss::Args),
    /// Compact a node's store, which frees the disk space of deleted and overwritten data.
    ///
    /// Nodes do this gradually by themselves; run it to get the space back at once. A replica that has moved away is
    /// deleted some seconds later. Sales go on, and no history is lost. It needs free space of the store's size, and keeps
    /// the disk busy, so drain the node's leaders first. If you interrupt this command, the compaction goes on.
    Compact {
        /// The node's id, as `rowctl node list` shows it.
        node: u64,
    },
    /// Show the settings that a node runs with.
    ///
    /// To change one, restart the node with that flag. Only the log level changes while it runs: see `rowctl log-level`.
    Config {
        /// The node's id, as `rowctl node list` shows it.
        node: u64,
    },
    /// Record that a node has a new address.
    SetAddress {
        /// The node's id, as `rowctl node list` shows it.
        node: u64,
        /// The new address: HOST:PORT.
        addr: String,
    },
}

pub async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let say = |node, done| output.show(&Done { node, done }, |it| it.done.clone());
    match args.action.clone() {
        Action::List => {
            let listed = nodes::list(context).await?;
            output.show(&listed.nodes, |nodes| text(nodes))?;
            if let Some(advice) = listed.advice {
                output.note(&advice);
                return Ok(false);
            }
        }
        Action::Add { addr } => output.show(&nodes::add(context, &addr).await?, how_to_start)?,
        Action::Replace { node, addr, certs, machine_lost, keep_machine, yes } => {
            let warning =
                format!("once replaced, node {node} can't return with its id or its data");
            context.reporter.confirm(&warning, &format!("Replace node {node}?"), yes)?;
            output.show(&nodes::replace(context, node, addr).await?, how_to_start)?;

            let fate = match (machine_lost, keep_machine) {
                (true, _) => Fate::Lost,
                (false, true) => Fate::Kept,
                (false, false) => Fate::Unknown,
            };
            Box::pin(departure::revoke(context, certs.as_deref(), node, fate)).await?;
        }
        Action::JoinToken { node, certs, to } => {
            let made = nodes::write_join_token(context, node, certs.as_deref(), to).await?;
            output.show(&made, |made| {
                format!(
                    "wrote {}. Keep it secret: anyone who has it can join as node {node}",
                    made.file.display()
                )
            })?;
        }
        Action::Drain { node, leaders_only: true, undo, no_wait } => {
            maintenance::drain_leaders(context, node, undo, no_wait).await?;
            let back = format!("To undo: rowctl node drain {node} --leaders-only --undo");
            let done = match (undo, no_wait) {
                (true, _) => format!("node {node} may lead shards again"),
                (false, true) => format!("node {node} is handing its shards over. {back}"),
                (false, false) => format!("node {node} leads no shards. {back}"),
            };
            say(node, done)?;
        }
        Action::Drain { node, leaders_only: false, undo, no_wait } => {
            nodes::drain(context, node, undo, no_wait).await?;
            let done = match (undo, no_wait) {
                (true, _) => format!("node {node} may have replicas again"),
                (false, true) => format!("the replicas on node {node} are moving to others"),
                (false, false) => format!("node {node} has no replicas: rowctl node remove {node}"),
            };
            say(node, done)?;
        }
        Action::Remove { node, certs, yes } => {
            let warning = format!("once removed, node {node} can't return with its id or its data");
            context.reporter.confirm(&warning, &format!("Remove node {node}?"), yes)?;
            nodes::remove(context, node).await?;

            let next = match nodes::apply_command(context) {
                Some(apply) => {
                    format!("take it out of the cluster file, run `{apply}`, and delete its data")
                }
                None => "stop it, and delete its data".to_owned(),
            };
            say(node, format!("node {node} is not part of the cluster: {next}"))?;
            Box::pin(departure::revoke(context, certs.as_deref(), node, Fate::Kept)).await?;
        }
        Action::Repair(args) => {
            let start = async || start::restart_own_node(context, args.node).await;
            let outcome = Box::pin(repair::repair(&args, context, start)).await?;
            output.show(&Repaired { node: args.node, outcome }, text_of_repaired)?;
        }
        Action::AcceptLoss(args) => {
            Box::pin(accept_loss::run(&args, context)).await?;
            let node = args.node;
            say(
                node,
                format!(
                    "node {node} takes part again. Look for lost sales: see \"A store in doubt\" in docs/operate/disasters.md"
                ),
            )?;
        }
        Action::Compact { node } => {
            output.show(&maintenance::compact(context, node).await?, |it| {
                let (before, after) = (mib(it.bytes_before), mib(it.bytes_after));
                format!("the store of node {node} is compacted, from {before} to {after}")
            })?;
        }
        Action::Config { node } => {
            output.show(&maintenance::settings(context, node).await?, |settings| {
                let rows = settings.iter().map(|(name, it)| row![printable(name), printable(it)]);
                table(&["SETTING", "VALUE"], rows)
            })?;
        }
        Action::SetAddress { node, addr } => {
            nodes::set_address(context, node, &addr).await?;
            say(node, format!("node {node} is at {addr}"))?;
        }
    }
    Ok(true)
}

#[derive(Debug, Serialize)]
struct Done {
    node: u64,
    done: String,
}

#[derive(Debug, Serialize)]
struct Repaired {
    node: u64,
    outcome: Outcome,
}

fn text_of_repaired(&Repaired { node, outcome }: &Repaired) -> String {
    let again = format!("`rowctl node repair {node}`");
    match outcome {
        Outcome::NotDamaged => format!(
            "Node {node} is not damaged, and no repair of it is under way. To rebuild it anyway, add --force."
        ),
        Outcome::Begun => {
            format!("The repair of node {node} has started. Run {again} to see its progress.")
        }
        Outcome::WaitingForStart => format!(
            "The shards no longer need the store of node {node}. Start the node as usual: it sets the store aside, \
                 and gets a new copy. Then {again} shows the progress."
        ),
        Outcome::Repaired => {
            format!("Node {node} is repaired: all its replicas are rebuilt and voting.")
        }
    }
}

fn how_to_start(expected: &Expected) -> String {
    let Expected { node, addr, token, start, apply, .. } = expected;
    if let Some(apply) = apply {
        let zone = if expected.has_zones { " and a `zone`" } else { "" };
        return format!(
            "Node {node} is expected at {addr}. In the cluster file, give its machine `node = {node}`{zone}. Then \
             install and start it:\n\n  {apply}"
        );
    }

    let zone = if expected.has_zones {
        "\n\nAdd --zone NAME, since the other nodes have zones."
    } else {
        ""
    };
    format!(
        "Node {node} is expected at {addr}. Create its join token on the machine that has the cluster's CA:\n\n \
          {token}\n\nCopy the file \
         to the new machine, and start the node with it:\n\n  {start}{zone}\n\nReplicas move to it \
         automatically. To wait for them: rowctl shard list --wait"
    )
}

pub fn text(nodes: &[Node]) -> String {
    let row = |node: &Node| {
        let state = match (node.up, node.draining) {
            (false, _) if node.dead => "dead",
            (false, _) => "down",
            (true, true) => "draining",
            (true, false) if node.leaders_drained => "leaders-drained",
            (true, false) => "up",
        };
        let zone = or_dash(node.zone.as_ref());
        row![node.id, node.addr, state, node.replicas, node.wanted, node.leads, zone]
    };
    table(
        &["NODE", "ADDRESS", "STATE", "REPLICAS", "WANTED", "LEADS", "ZONE"],
        nodes.iter().map(row),
    )
}
