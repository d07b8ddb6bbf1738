//! `rowctl crowd`: a crowd goes through a waiting room, and the room is measured and checked.

use anyhow::Context as _;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_load::crowd::Part;
use rowlock_cluster_load::crowd::check::Wrong;
use rowlock_cluster_load::crowd::run::{self, Args, Summary};

use crate::cmd::output::Output;

pub async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    if let Some(part) = &args.part {
        let part: Part = serde_json::from_str(part).context("read --part")?;
        output.line(&serde_json::to_string(&run::people(&part, context).await?)?)?;
        return Ok(true);
    }
    run::run(args, context, |summary| output.show(summary, text)).await
}

fn text(it: &Summary) -> String {
    let Wrong { out_of_order, without_turn, double_sales } = it.wrong;
    format!(
        "{} of {} people entered within p50 {} ms, p99 {} ms; {} were admitted and notified within p50 {} ms, p99 {} ms\n\
         {} bought, {} gave seats back, {} gave up, {} are on the waitlist, {} still wait, {} failed\n\
         {} KiB of memory per open page on {} API servers; cores used during arrival and admission: \
         nodes {} and {}, API servers {} and {}\n\
         {} tried to buy before their turn and were refused; {without_turn} bought without a turn, \
         {out_of_order} were admitted out of order, {double_sales} seats were sold twice",
        it.entered,
        it.people,
        it.enter_p50_ms,
        it.enter_p99_ms,
        it.admitted,
        it.heard_p50_ms,
        it.heard_p99_ms,
        it.bought,
        it.gave_back,
        it.gave_up,
        it.on_waitlist,
        it.waiting,
        it.failed,
        it.page_kib,
        it.api_servers,
        it.nodes_cpu[0],
        it.nodes_cpu[1],
        it.apis_cpu[0],
        it.apis_cpu[1],
        it.stopped,
    )
}
