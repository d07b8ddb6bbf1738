//! `rowctl backup`: saves a cluster in a directory or a bucket, and restores it into a new cluster.

mod abandon;
mod archive;
mod list;
pub mod lost_sale;
mod merge;
mod prune;
mod seal;
mod wait;

use std::path::{Path, PathBuf};

use rowlock_cluster_backup::api_files::{self, Targets};
use rowlock_cluster_backup::defaults::Defaults;
use rowlock_cluster_backup::recover;
use rowlock_cluster_backup::recover::preview::{self, Preview};
use rowlock_cluster_backup::restore::Restored;
use rowlock_cluster_backup::save::{self, CreateArgs, Created};
use rowlock_cluster_backup::take_over::{self, TakenOver};
use rowlock_cluster_backup::verify::{self, Verified};
use rowlock_cluster_backup::{advice, keys, mib, service, source};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::signals::until_signal;
use rowlock_cluster_base::table::{or_dash, row, table};
use rowlock_cluster_base::units::size;
use serde::Serialize;

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    action: Action,
}

impl Args {
    pub(super) fn is_service(&self) -> bool {
        matches!(&self.action, Action::Run(_))
            || matches!(&self.action, Action::Archive(args) if !args.once && !args.forget)
    }

    /// True if the command can change a location, or the place of the pictures.
    pub(super) fn writes_outside(&self) -> bool {
        match &self.action {
            Action::Run(_)
            | Action::Create(_)
            | Action::Archive(_)
            | Action::Prune(_)
            | Action::Abandon(_)
            | Action::Merge(_)
            | Action::Seal(_) => true,
            Action::Restore { take_over, targets, .. } => *take_over || !targets.is_empty(),
            Action::Unpack { targets, .. } => targets.pictures_to.is_some(),
            Action::Wait(_) | Action::List(_) | Action::Keygen { .. } | Action::Verify { .. } => {
                false
            }
        }
    }

    /// Such a backup includes running nodes only if the command names them.
    pub(super) fn reads_stopped_nodes(&self) -> bool {
        matches!(&self.action, Action::Create(args) if !args.survivor.node_data.is_empty())
    }
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Action {
    /// Run the backup service: archive the log, back up on a schedule, verify and prune.
    ///
    /// Runs until Ctrl-C, and needs only the public key. It makes a backup at once if the location has none, or if files
    /// are lost. It keeps no state, and two may run at once. `rowctl doctor` says how much a restore would lose.
    Run(service::Args),
    /// Save the state of a running cluster.
    ///
    /// Sales continue meanwhile. Everything that was acknowledged before is in the backup. It contains names,
    /// addresses and password hashes: encrypt it, or protect it like the disks of nodes.
    ///
    /// For a bucket, set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and, outside AWS, AWS_ENDPOINT_URL. The
    /// context of a cluster from `rowctl cluster init` has these, the location and the keys.
    Create(CreateArgs),
    /// Copy the cluster's log continuously, so that any time after a backup can be restored.
    ///
    /// Use the location of the backups. Runs until Ctrl-C, and resumes where it stopped. Two may run at once.
    Archive(archive::Args),
    /// Wait until the backup service has saved everything in a location.
    ///
    /// Run it after a change of the location, the recipients or the API servers' keys, once the services are restarted.
    /// It returns when the location has a complete backup, the log after it and the API servers' keys, and each
    /// recipient can restore them. It asks only the nodes. Exits with 1 if the service is silent or keeps failing.
    Wait(wait::Args),
    /// Show the backups in a location, and the times that can be restored. Needs no key.
    List(list::Args),
    /// Delete old backups, and the archived log that only they need. The newest backup of each branch stays.
    Prune(prune::Args),
    /// Give up one history in a location, such as an empty cluster's, or a successor's in order to go back.
    ///
    /// Restores then pass over it, and `prune` lets its last backup expire. A cluster that has sealed itself for it sells
    /// again; one that `rowctl backup seal` has sealed does not.
    Abandon(abandon::Args),
    /// Merge the small files of the log archive into one for each hour. Needs no key.
    ///
    /// An archiver does this by itself. It is safe to interrupt, and beside any other command.
    Merge(merge::Args),
    /// Make a key for encrypting backups: the secret key in FILE, and the public key in FILE.pub.
    Keygen {
        /// File to write the secret key to.
        file: PathBuf,
    },
    /// Check a backup or a whole location, without a cluster: the files, and every invariant of the state in them.
    Verify {
        /// A backup, or a location with many: a directory or s3://bucket/prefix [default: the location in the cluster's
        /// folder].
        #[arg(env = "ROWLOCK_BACKUP_LOCATION")]
        location: Option<PathBuf>,
        #[command(flatten)]
        source: source::Args,
        /// Only compare the files with their hashes, and look for gaps. Needs no key.
        #[arg(long)]
        files_only: bool,
    },
    /// Restore a backup into a new cluster, or restore any point in time that the log archive covers.
    ///
    /// Start its nodes as usual, but without --bootstrap, with a new cluster id (--cluster) and with at least as many
    /// shards as the backup has (--shards). With more, the data is divided among them. Any number of nodes will do.
    ///
    /// It refuses while the old cluster answers. It records itself in the location, so that the old cluster seals itself
    /// if it returns. To try a restore, use `rowctl cluster init --restore --rehearsal` or `rowctl playground --restore`.
    Restore {
        /// A backup, or a location with many: a directory or s3://bucket/prefix [default: the location in the cluster's
        /// folder].
        #[arg(env = "ROWLOCK_BACKUP_LOCATION")]
        location: Option<PathBuf>,
        #[command(flatten)]
        source: source::Args,
        #[command(flatten)]
        targets: Targets,
        /// Replace a cluster that still sells, with a short pause and no loss: follow its log archive, and begin as
        /// soon as `rowctl backup seal` has ended it. Writes to the location. See docs/operate/sizing.md#more-shards.
        #[arg(long, conflicts_with_all = ["at", "allow_partial"])]
        take_over: bool,
        #[command(flatten)]
        recovery: recover::Args,
        /// Restore into empty nodes of a cluster that has served before, and give up the sales that it has made.
        #[arg(long)]
        drop_later_sales: bool,
        /// Only show where each shard would end, and what would be left behind. Needs no cluster, but checks one that
        /// is named. Exits with 1 if the restore would be refused.
        #[arg(long, conflicts_with = "take_over")]
        dry_run: bool,
        /// Do not ask before a doubtful choice of history. Required for that without a terminal.
        #[arg(long, short)]
        yes: bool,
    },
    /// Get the API servers' keys and the uploaded pictures out of a backup, without a cluster.
    ///
    /// Only encrypted backups have keys. Without --keys-to and --pictures-to, shows what there is.
    Unpack {
        /// A backup, or a location with many: a directory or s3://bucket/prefix [default: the location in the cluster's
        /// folder].
        #[arg(env = "ROWLOCK_BACKUP_LOCATION")]
        location: Option<PathBuf>,
        #[command(flatten)]
        source: source::Args,
        #[command(flatten)]
        targets: Targets,
        /// Add an earlier key, such as one that `rowctl doctor` misses, and the others of its file. Repeatable.
        #[arg(long, value_name = "ID")]
        with_key: Vec<String>,
    },
    /// Permanently stop a cluster's writes, so that a new one can take over, such as one with more shards.
    ///
    /// First run `rowctl backup restore --take-over` at the new cluster, until it says that it is ready. Keep the old
    /// API servers running: they send the last emails and webhooks. Then this stops sales, seals every node, and copies
    /// the last entries to the log archive. If it fails, the cluster sells again. See docs/operate/sizing.md#more-shards.
    Seal(seal::Args),
}

pub async fn run(args: Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let defaults = &Defaults::load(context);

    match args.action {
        Action::Run(args) => {
            let on_started = rowlock_process::systemd::report_started;
            let location = Box::pin(service::run(&args, context, on_started)).await?;
            output.show(&serde_json::json!({ "stopped": location }), |_| "stopped".to_owned())?;
            Ok(true)
        }
        Action::Create(args) => {
            let args = args.or_defaults(defaults)?;
            let created = until_signal(save::save(&args, context), "no backup was made").await?;
            output.show(&created, text_of_created)?;
            output.note(&api_files::describe(&created.manifest));
            if let Some(report) = &created.manifest.survivor {
                output.note(&report.to_string());
            }
            Ok(true)
        }
        Action::Archive(args) => Box::pin(archive::run(&args, defaults, context, output)).await,
        Action::Wait(args) => Box::pin(wait::run(&args, defaults, context, output)).await,
        Action::List(args) => Box::pin(list::run(&args, defaults, output)).await,
        Action::Prune(args) => prune::run(&args, defaults, output).await,
        Action::Abandon(args) => abandon::run(&args, defaults, context, output).await,
        Action::Merge(args) => merge::run(&args, defaults, context, output).await,
        Action::Keygen { file } => keygen(&file, output),
        Action::Verify { location, source, files_only } => {
            let (location, source) = defaults.source(location.as_deref(), source)?;
            let verified = verify::verify(&location, &source, files_only, context.reporter).await?;
            output.show(&verified, text_of_verified)?;
            Ok(verified.ok)
        }
        Action::Restore { location, source, recovery, drop_later_sales, dry_run: true, .. } => {
            let (location, source) = defaults.source(location.as_deref(), source)?;
            let source = source::Args { drops_later_sales: drop_later_sales, ..source };
            let preview = preview::dry_run(&location, &source, &recovery, context);
            let preview = until_signal(preview, "nothing was changed").await?;
            output.show(&preview, text_of_preview)?;
            Ok(preview.problems.is_empty())
        }
        Action::Restore {
            location,
            source,
            targets,
            take_over: false,
            recovery,
            drop_later_sales,
            yes,
            ..
        } => {
            let (location, source) = defaults.source(location.as_deref(), source)?;
            let source = source::Args { asks: !yes, drops_later_sales: drop_later_sales, ..source };
            let targets = with_pictures_bucket(targets, defaults);
            let restored = recover::restore(&location, &source, &targets, &recovery, context);
            let restored = until_signal(restored, "run the same command again").await?;
            restored.api_files.iter().for_each(|files| files.note(context));
            output.show(&restored, |restored| text_of_restored(restored, context))?;
            Ok(targets.is_empty() || restored.api_files.is_none_or(|it| it.problems.is_empty()))
        }
        Action::Restore {
            location,
            source,
            targets,
            take_over: true,
            drop_later_sales,
            yes,
            ..
        } => {
            let targets = with_pictures_bucket(targets, defaults);
            targets.check()?;
            let (location, source) = defaults.source(location.as_deref(), source)?;
            let source = source::Args { asks: !yes, drops_later_sales: drop_later_sales, ..source };
            let taken = take_over::run(context, &location, &source);
            let taken = until_signal(taken, "run the same command again").await?;
            output.show(&taken, |taken| text_of_taken_over(taken, context))?;
            if !targets.is_empty() {
                let source = source::Args { from_cluster: Some(taken.old_cluster), ..source };
                let unpacked =
                    api_files::unpack(&location, &source, &[], &targets, context.reporter);
                match Box::pin(unpacked).await {
                    Ok(unpacked) => unpacked.note(context),
                    Err(error) => {
                        output.note(&format!("warning: {error:#}; try `rowctl backup unpack`"))
                    }
                }
            }
            Ok(true)
        }
        Action::Unpack { location, source, targets, with_key } => {
            let (location, source) = defaults.source(location.as_deref(), source)?;
            let unpacked = Box::pin(api_files::unpack(
                &location,
                &source,
                &with_key,
                &targets,
                context.reporter,
            ))
            .await?;
            output.show(&unpacked, ToString::to_string)?;
            Ok(unpacked.problems.is_empty() && unpacked.keys_to == targets.keys_to)
        }
        Action::Seal(args) => {
            let outcome = "sales may be stopped: run the same command again, or with --undo";
            until_signal(seal::run(&args, defaults, context, output), outcome).await
        }
    }
}

fn with_pictures_bucket(targets: Targets, defaults: &Defaults) -> Targets {
    Targets { pictures_to: targets.pictures_to.or_else(|| defaults.pictures_bucket()), ..targets }
}

#[derive(Serialize)]
struct Key<'a> {
    identity_file: &'a Path,
    recipient_file: PathBuf,
    recipient: String,
}

fn keygen(identity_file: &Path, output: Output) -> anyhow::Result<bool> {
    let (recipient_file, recipient) = keys::generate(identity_file)?;
    output.show(&Key { identity_file, recipient_file, recipient }, |key| {
        format!(
            "Encrypt with --recipient {}, and decrypt with --identity {}.\nKeep copies of the secret key away from the \
             cluster: without it, no backup can be restored.",
            key.recipient_file.display(),
            key.identity_file.display()
        )
    })?;
    Ok(true)
}

fn text_of_created(created: &Created) -> String {
    let rows = created.manifest.shards.iter().map(|shard| {
        row![shard.shard, shard.revision, shard.clock.strftime("%FT%TZ"), size(shard.bytes)]
    });
    let what = if created.manifest.is_committed() {
        "was acknowledged before"
    } else {
        "the survivors had at"
    };
    format!(
        "{}\n\n{} holds what {what} {} ({}, {:.1} s).",
        table(&["SHARD", "REVISION", "CLOCK", "SIZE"], rows),
        created.dir.display(),
        created.manifest.began.strftime("%FT%TZ"),
        mib(created.bytes),
        created.seconds,
    )
}

fn text_of_verified(verified: &Verified) -> String {
    let rows = verified.shards.iter().map(|shard| {
        row![
            shard.shard,
            shard.revision,
            or_dash(shard.events),
            or_dash(shard.bookings),
            or_dash(shard.seats_held),
            or_dash(shard.seats_sold)
        ]
    });
    let head = ["SHARD", "REVISION", "EVENTS", "BOOKINGS", "HELD", "SOLD"];
    let mut text = format!("{}\n\n", table(&head, rows));
    for missing in &verified.missing {
        text += &format!("Created after the end of its shard, and not included: {missing}.\n");
    }
    let looked = verified.shards.iter().all(|shard| shard.events.is_some());
    text += &match (verified.ok, looked) {
        (true, true) => "The files are intact and every invariant holds.".to_owned(),
        (true, false) => "The files are intact.".to_owned(),
        (false, _) => verified.problems.join("\n"),
    };
    text
}

fn text_of_preview(preview: &Preview) -> String {
    let Preview { cluster, backup, bytes, ends, target_checked, warnings, problems } = preview;
    let mut lines = vec![format!(
        "{}\n\nA restore of cluster {cluster} would begin with {backup}, and read {}.",
        source::ShardEnd::table(ends),
        mib(*bytes)
    )];
    lines.extend(warnings.iter().map(|warning| format!("Warning: {warning}.")));
    lines.extend(problems.iter().map(|problem| format!("It would be refused: {problem}.")));
    lines.extend(
        (!target_checked).then(|| "No new cluster was named, so none was checked.".to_owned()),
    );
    lines.join("\n") + "\nNothing was changed."
}

fn table_of_shards(restored: &Restored) -> String {
    let rows = restored.shards.iter().map(|shard| {
        let nodes: Vec<_> = shard.nodes.iter().map(u64::to_string).collect();
        row![shard.shard, shard.revision, nodes.join(", ")]
    });
    table(&["SHARD", "REVISION", "NODES"], rows)
}

fn text_of_taken_over(taken: &TakenOver, context: &Context) -> String {
    // `rowctl cluster init` has installed a backup service.
    let services = match context.folder() {
        Ok(Some(_)) => "Start any `rowctl feed` services for this cluster.",
        Ok(None) | Err(_) => {
            "Start `rowctl backup run` and any `rowctl feed` services for this cluster."
        }
    };
    format!(
        "{}\n\nThe cluster is serving, and has every write that cluster {} acknowledged. Sales paused for {:.1} \
         s.\n\nNext:\n\
         1. Send callers to API servers of this cluster, and stop the old ones.\n\
         2. {services}\n\
         3. Run `rowctl verify{}`. Then stop the old nodes and their backup service.",
        table_of_shards(&taken.restored),
        taken.old_cluster,
        taken.pause_seconds,
        advice::flags_of(context, &taken.restored.cluster),
    )
}

fn text_of_restored(restored: &Restored, context: &Context) -> String {
    let (effects, flags) = (restored.effects(), advice::flags_of(context, &restored.cluster));
    match context.rehearsal_dir() {
        Some(_) => {
            format!("{effects}\n\nThe rehearsal serves. {}", Restored::rehearsal_steps(&flags))
        }
        None => format!("{effects}\n\nThe cluster serves. {}", restored.next_steps(&flags)),
    }
}
