//! `rowctl feed archive` and `rowctl feed check`.

use std::path::{Path, PathBuf};

use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{row, table};
use rowlock_cluster_feeds::archive::{Archive, Checked, Followed, check, keep};

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub(super) struct Args {
    /// Directory in which the changes are kept. Each cluster needs its own directory.
    dir: PathBuf,
    /// Consumer name. Shards keep their feeds until the archive has the changes. Each archive needs its own.
    #[arg(long, default_value = "archive")]
    name: String,
    /// Stop once all changes from before the start are archived, instead of running until Ctrl-C.
    #[arg(long)]
    pub(super) once: bool,
}

pub(super) async fn run(args: Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let followed = keep(context, &args.dir, args.name, args.once).await?;
    output.show(&followed, |followed| written(followed))?;
    Ok(true)
}

pub(super) fn check_dir(dir: &Path, output: Output) -> anyhow::Result<bool> {
    let checked = check(&Archive::open(dir)?)?;
    let clean = checked.iter().all(Checked::is_clean);
    output.show(&checked, |checked| describe(checked))?;
    Ok(clean)
}

fn written(all: &[Followed]) -> String {
    let row = |it: &Followed| row![it.shard, it.written, it.newest];
    table(&["SHARD", "WRITTEN", "NEWEST"], all.iter().map(row))
}

fn describe(all: &[Checked]) -> String {
    let rows = all.iter().map(|it| {
        let missing: u64 = it.gaps.iter().map(|(from, to)| to - from + 1).sum();
        let numbers = [it.from, it.to, it.changes, missing].map(|number| number.to_string());
        [vec![it.shard.clone()], numbers.into()].concat()
    });
    let head = ["SHARD", "FROM", "TO", "CHANGES", "MISSING"];
    let gaps = all.iter().flat_map(|it| {
        let gap = |(from, to)| format!("shard {}: changes {from} to {to} are missing", it.shard);
        it.gaps.iter().copied().map(gap)
    });
    let problems = all
        .iter()
        .flat_map(|it| it.problems.iter().map(|problem| format!("shard {}: {problem}", it.shard)));
    let lines: Vec<_> = gaps.chain(problems).collect();
    let verdict =
        if lines.is_empty() { "Nothing is missing or damaged.".into() } else { lines.join("\n") };
    format!("{}\n\n{verdict}", table(&head, rows))
}
