//! `rowctl status`: every node and every shard's replicas.

use rowlock_cluster_admin::status;
use rowlock_cluster_base::context::Context;

use crate::cmd::output::Output;

pub async fn run(context: &Context, output: Output) -> anyhow::Result<bool> {
    let status = status::read(context).await?;
    output.show(&status, status::text)?;
    Ok(status.problems.is_empty())
}
