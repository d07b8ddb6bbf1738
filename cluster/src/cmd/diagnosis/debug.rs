//! `rowctl debug bundle`: one zip file for whoever helps with a problem.

use std::path::PathBuf;

use rowlock_cluster_admin::diagnosis::bundle;
use rowlock_cluster_base::context::Context;

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    action: Action,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Action {
    /// Save status, findings, versions, settings, members, metrics and recent log lines in one zip file.
    ///
    /// The file has no secrets and no personal data. It does have the nodes' addresses. Nodes that don't answer are
    /// left out and named; the exit code is 1 only if none answers.
    Bundle {
        /// The file to write, which must not exist [default: rowlock-debug-TIME.zip].
        file: Option<PathBuf>,
    },
}

pub async fn run(args: Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let Action::Bundle { file } = args.action;
    let written = bundle::write(context, file).await?;
    output.show(&written, |written| {
        let missing: String = written.missing.iter().map(|it| format!("\nmissing: {it}")).collect();
        format!("wrote {} ({} KiB){missing}", written.file.display(), written.bytes.div_ceil(1024))
    })?;
    Ok(written.has_answers)
}
