//! `rowctl workload`: load, measure, read back.

use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{row, table};
use rowlock_cluster_base::units::latency;
use rowlock_cluster_load::workload::measure::{self, Args};
use rowlock_cluster_load::workload::{Kind, Summary, purchase};

use crate::cmd::output::Output;

pub async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    args.check()?;
    if args.kind == Kind::Purchase {
        let show = |summary: &purchase::Summary| output.show(summary, purchase_text);
        return Box::pin(purchase::run(args, context, show)).await;
    }
    let warning = "this may be a production cluster. The load slows its sales down, and leaves events and bookings in \
                   its data";
    let confirm = || context.reporter.caution(warning, "Run the workload?", false);
    measure::run(args, context, confirm, |summary| output.show(summary, text)).await
}

fn purchase_text(summary: &purchase::Summary) -> String {
    let steps = summary.steps.iter().map(|it| (it.step.to_string(), it.cost));
    let rows = steps.chain([("whole purchase".to_owned(), summary.total)]).map(|(name, cost)| {
        let [all, api] = [cost.cpu_us, cost.api_cpu_us].map(|us| latency(us / 1e3));
        let kb = format!("{:.1} kB", cost.bytes / 1e3);
        row![name, all, api, cost.commands, cost.entries, cost.queries, kb]
    });
    let refunds = summary
        .refunds_s
        .map(|it| format!("\nall buyers were refunded {it} s after the cancellation"));
    format!(
        "{}\nEach figure is for one purchase.\n{} purchases, {} a second; {} failed, {} seats sold twice\n\
         p99 of a hold {} ms, of a payment {} ms; emails {} ms late at the median, {} ms at most{}",
        table(&["STEP", "CPU", "OF THAT API", "COMMANDS", "ENTRIES", "QUERIES", "SIZE"], rows),
        summary.purchases,
        summary.purchases_per_s,
        summary.failed,
        summary.double_sales,
        summary.hold_p99_ms,
        summary.payment_p99_ms,
        summary.email_lag_p50_ms,
        summary.email_lag_max_ms,
        refunds.unwrap_or_default(),
    )
}

fn text(summary: &Summary) -> String {
    let ending = summary.ending.as_ref().map_or_else(String::new, |ending| {
        format!(
            "\n{} holds ended within {} ms; longest gap between answers {} ms during that time, {} ms otherwise",
            ending.ending,
            ending.ending_within_ms,
            ending.longest_gap_ending_ms,
            ending.longest_gap_else_ms,
        )
    });
    let open = summary.open.as_ref().map_or_else(String::new, |open| {
            format!(
                "\n{} requests/s were due; {} were sent late, {} not at all, {} rejected as unavailable (p50 {} ms, \
                 p99 {} ms)",
                open.offered_per_s,
                open.late,
                open.not_sent,
                open.unavailable,
                open.unavailable_p50_ms,
                open.unavailable_p99_ms,
            )
        });
    let cost = summary.cost.as_ref().map_or_else(String::new, |cost| {
        let idle = match cost.worked_on_s {
            Some(seconds) => format!("idle {seconds} s after the load"),
            None => "not idle within a minute after the load".to_owned(),
        };
        format!(
            "\n{} us of the servers' CPU time per hold, and {} us of this program's; {idle}",
            cost.cpu_us_per_hold, cost.generator_us_per_hold,
        )
    });
    let raft = summary.raft_cost.as_ref().map_or_else(String::new, |raft| {
        format!(
            "\n{} us of the Raft threads' CPU time per hold with {} feed readers, {} us of it on the busiest node",
            raft.raft_us_per_hold, raft.feed_readers, raft.busiest_raft_us_per_hold,
        )
    });
    format!(
        "{:.0} holds/s  p50 {} ms  p99 {} ms  p99.9 {} ms  worst second {} ms  longest {} ms\n{} held, {} refused, \
             {} unknown, {} sold twice, in {} s{ending}{open}{cost}{raft}",
        summary.holds_per_s,
        summary.p50_ms,
        summary.p99_ms,
        summary.p999_ms,
        summary.worst_second_p99_ms,
        summary.max_ms,
        summary.holds_ok,
        summary.holds_refused,
        summary.unknown,
        summary.double_sales,
        summary.seconds,
    )
}
