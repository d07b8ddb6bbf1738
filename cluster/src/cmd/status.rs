//! `rowctl status`: every node, every shard's replicas and every API server.

use rowlock_cluster_admin::status;
use rowlock_cluster_base::context::Context;

use crate::cmd::output::Output;

pub async fn run(context: &Context, output: Output) -> anyhow::Result<bool> {
    let status = status::read(context).await?;
    output.show(&status, status::text)?;
    Ok(status.problems.is_empty())
}
