//! `rowctl playground`: start, stop, restart a node.

use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::usage;
use rowlock_cluster_playground::session::{self, Settings, Started};
use rowlock_cluster_playground::{start, stop};
use serde::Serialize;

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Args {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    settings: Settings,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Action {
    /// Stop a playground.
    Stop,
    /// Restart a stopped node with its existing data.
    RestartNode {
        /// The node's id, as `rowctl node list` shows it.
        #[arg(long)]
        node: u64,
    },
}

#[derive(Serialize)]
struct Stopped {
    stopped: bool,
}

pub async fn run(args: Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    if !context.endpoints.is_empty() {
        usage!("rowctl playground does not accept --endpoints: use --data");
    }
    match args.action {
        None => session::run(args.settings, context, |started| output.show(started, text)).await,
        Some(Action::Stop) => {
            let directory = context.directory();
            let stopped = stop::stop(&directory).await?.is_some();
            output.show(&Stopped { stopped }, |_| match stopped {
                true => "stopped".to_owned(),
                false => format!(
                    "nothing was running in {}; --data names another directory",
                    directory.root().display()
                ),
            })?;
            Ok(true)
        }
        Some(Action::RestartNode { node }) => {
            let node = start::restart_node(&context.directory(), node).await?;
            output.show(&node, |node| {
                format!("node {} listens on {} as process {}", node.id, node.grpc, node.pid)
            })?;
            Ok(true)
        }
    }
}

fn text(shown: &Started) -> String {
    let page = shown.page.iter().map(|page| format!(" Page: {page}"));
    let desk = shown.desk.iter().map(|desk| format!("\nThe organisers' desk, signed in: {desk}"));
    std::iter::once("The cluster serves.".to_owned()).chain(page).chain(desk).collect::<String>()
}
