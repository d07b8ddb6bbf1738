//! `rowctl feed export`.

use std::path::PathBuf;
use std::time::Duration;

use rowlock_cluster_base::context::Context;
use rowlock_cluster_feeds::analytics::{self, ExportSettings, Exported};
use rowlock_location::Location;

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub(super) struct Args {
    /// Directory in which the files are written. Each cluster needs its own directory.
    dir: PathBuf,
    /// Consumer name. Shards keep their feeds until the changes are exported. Each directory needs its own.
    #[arg(long, default_value = "analytics")]
    name: String,
    /// Stop once all changes from before the start are exported, instead of running until Ctrl-C.
    #[arg(long)]
    pub(super) once: bool,
    /// Interval at which the files of today are rewritten, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 600, value_parser = clap::value_parser!(u64).range(1..))]
    every: u64,
    /// Copy the files to an object store that speaks S3. Its address and credentials are read from AWS_ACCESS_KEY_ID,
    /// AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL.
    #[arg(long, value_name = "s3://BUCKET/PREFIX")]
    copy_to: Option<String>,
    /// Add searches and views of events, from the directory in which API servers count them (--visits-dir).
    #[arg(long, value_name = "DIR")]
    visits: Option<PathBuf>,
    /// Beside each `let out`, write a row `let in` with a count of -1, so that a visitor who returns counts once in the
    /// sum of `let in`. Rows that were exported before stay as they are.
    #[arg(long)]
    subtract_exits: bool,
}

pub(super) async fn run(args: Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let Args { dir, name, once, every, copy_to, visits, subtract_exits } = args;
    let bucket = copy_to.as_deref().map(Location::bucket).transpose()?;
    let settings = ExportSettings {
        dir,
        name,
        once,
        every: Duration::from_secs(every),
        bucket,
        visits,
        subtract_exits,
    };
    let exported = analytics::run(context, &settings).await?;
    let text = |it: &Exported| format!("{} changes read, {} files written", it.changes, it.files);
    output.show(&exported, text)?;
    Ok(true)
}
