//! `rowctl cluster apply`.

use rowlock_cluster_apply::{Applied, Args, apply, difference};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::signals::until_signal;

use crate::cmd::output::Output;

pub(super) async fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let applied =
        until_signal(Box::pin(apply(args, context)), "repeat this command to finish").await?;
    output.show(&applied, text)?;
    Ok(true)
}

fn text(applied: &Applied) -> String {
    let mut lines = Vec::new();

    // A real run has shown these while it worked.
    if applied.dry_run {
        lines.extend(difference::lines(&applied.differences));
        lines.extend(applied.warnings.iter().map(|it| format!("warning: {it}")));
        lines.extend(applied.steps.iter().map(|it| format!("* {}", it.text)));
        lines.extend(applied.questions.iter().cloned());
    }

    lines.extend(applied.advice.iter().cloned());
    lines.push(applied.summary.clone());
    lines.join("\n")
}
