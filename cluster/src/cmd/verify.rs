//! `rowctl verify`: replicas of each shard brought to one revision, compared, and audited.

use rowlock_cluster_admin::verify::{self, Report};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{or_dash, row, table};

use crate::cmd::output::Output;

pub async fn run(context: &Context, output: Output) -> anyhow::Result<bool> {
    let report = verify::run(context).await?;
    output.show(&report, text)?;
    Ok(report.ok)
}

fn text(report: &Report) -> String {
    let shards = table(
        &["SHARD", "REVISION", "DIGEST", "EVENTS", "BOOKINGS", "HELD", "SOLD"],
        report.shards.iter().map(|shard| {
            let digest = shard.digest.as_deref().unwrap_or("-");
            row![
                shard.id,
                or_dash(shard.revision),
                digest.get(..16).unwrap_or(digest),
                shard.events,
                shard.bookings,
                shard.seats_held,
                shard.seats_sold
            ]
        }),
    );
    let verdict = match report.ok {
        true => "All replicas agree and every invariant holds.".to_owned(),
        false => report.problems.join("\n"),
    };
    format!("{shards}\n\n{verdict}")
}
