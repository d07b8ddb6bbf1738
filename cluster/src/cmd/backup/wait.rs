//! `rowctl backup wait`.

use std::path::PathBuf;

use rowlock_cluster_backup::defaults::Defaults;
use rowlock_cluster_backup::service::wait::until_protected;
use rowlock_cluster_base::context::Context;
use serde_json::json;

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub(super) struct Args {
    /// The location as the backup service names it [default: the location in the cluster's folder].
    #[arg(env = "ROWLOCK_BACKUP_LOCATION")]
    location: Option<PathBuf>,
}

pub(super) async fn run(
    args: &Args,
    defaults: &Defaults,
    context: &Context,
    output: Output,
) -> anyhow::Result<bool> {
    let location = defaults.location_name(args.location.as_deref())?;
    until_protected(context, &location).await?;

    output.show(&json!({ "protected": location }), |_| {
        format!("{location} has a complete backup, and everything since.")
    })?;
    Ok(true)
}
