//! `rowctl backup run`: archives the log, and makes, verifies and prunes backups.
//!
//! Owns: when each task runs (`schedule`, `tasks`), the regular verification (`checks`), and waiting for a service
//! from outside ([`wait`]). Must not: keep state outside the location, or need the secret key.
//!
//! The code handles these failures:
//! - The cluster is down, or waits for a restore: the service waits, and writes nothing.
//! - Another cluster answers at the endpoints: all tasks end, and begin again only if the archiver accepts it. So an
//!   empty cluster with the old id is neither backed up nor a reason to prune.
//! - The service can't start: the nodes are told, so that `doctor` does not take the cluster for a new one.
//! - The cluster lacks archived entries: the nodes are told at once (`lineage/member.rs`), and nothing is written.
//! - This process restarts: the schedule follows from the newest backup, so none is skipped or repeated.
//! - A task fails or hangs: the others go on. It is retried, and the nodes are told.
//! - A backup or a segment is deleted or damaged, or the log has a gap: a new backup is made.
//! - The recipients change, so that no single key restores the latest state: a new backup is made.
//! - The location has an unrelated history: backups go on, and the nodes are told.
//! - New backups are damaged too: the pauses between them grow, and the newest verified one is never pruned.
//! - Two services run: each sees the other's backups. At worst both make one.

mod checks;
pub mod schedule;
pub mod tasks;
pub mod wait;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::ensure;
use rowlock_cluster_admin as admin;
use rowlock_cluster_admin::diagnosis::archive_reports::task;
use rowlock_cluster_admin::diagnosis::facts::{self, Round, ask};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::usage;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_cluster_base::signals::Signals;
use rowlock_location::{Location, Retry};
use rowlock_proto::v1;
use tokio::time::{sleep, timeout};

use self::schedule::Schedule;
use self::tasks::Tasks;
use super::api_files::{self, Follower};
use super::catalog::Catalog;
use super::keys::{Identities, RecipientArgs, Recipients};
use super::log_archive::follow::Archiver;

const START_PAUSE_MAX: Duration = Duration::from_secs(5);
const WARN_INTERVAL: Duration = Duration::from_secs(60);
/// Time after which the service counts as started, although the location has not answered.
const OPEN_WAIT_MAX: Duration = Duration::from_secs(10);
/// Time for the last entries after a signal.
const STOP_WAIT_MAX: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, clap::Args)]
#[group(id = "service")]
pub struct Args {
    /// The location of the backups: a directory or s3://bucket/prefix.
    #[arg(env = "ROWLOCK_BACKUP_LOCATION")]
    location: PathBuf,
    #[command(flatten)]
    recipients: RecipientArgs,
    #[command(flatten)]
    api_files: api_files::Args,
    #[command(flatten)]
    schedule: Schedule,
    /// Keep the backups of the last N days [default: 14, unless --keep-last is given].
    #[arg(long, env = "ROWLOCK_BACKUP_KEEP_DAYS", value_name = "N")]
    keep_days: Option<u16>,
    /// Keep the newest N backups, however old they are.
    #[arg(long, env = "ROWLOCK_BACKUP_KEEP_LAST", value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    keep_last: Option<u32>,
    /// Time after which all files are downloaded and verified again. A new backup is verified at once.
    #[arg(long, env = "ROWLOCK_BACKUP_VERIFY_EVERY", value_name = "DURATION", default_value = "24h", value_parser = schedule::interval)]
    verify_every: Duration,
    /// File with the age secret key. With it, or without encryption, verification also builds the latest state and
    /// checks its invariants. Otherwise it compares checksums.
    #[arg(long, env = "ROWLOCK_BACKUP_IDENTITY", value_name = "FILE")]
    identity: Option<PathBuf>,
    /// Only compare checksums, even if the state could be read.
    #[arg(long, env = "ROWLOCK_BACKUP_FILES_ONLY")]
    files_only: bool,
    /// Directory in which verification builds the state [default: the directory for temporary files].
    #[arg(long, value_name = "DIR")]
    scratch: Option<PathBuf>,
    /// Interval at which a busy shard writes a file of the log archive, in seconds.
    #[arg(long, env = "ROWLOCK_BACKUP_ARCHIVE_SECONDS", value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=120))]
    archive_seconds: u64,
    /// Maximum rate at which a backup reads the cluster, in MiB per second.
    #[arg(long, env = "ROWLOCK_BACKUP_MIB_PER_SECOND", value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    mib_per_second: Option<u32>,
}

impl Args {
    /// Refuses flags that contradict each other.
    pub fn check(&self) -> anyhow::Result<()> {
        if !self.schedule.fits_days() {
            usage!("with --backup-at, --backup-every must divide a day, or be a number of days");
        }
        Ok(())
    }
}

/// Runs until a signal, and returns the name of the location. Fails only at the start, for settings that can't work.
/// Calls `on_started`, at least once, when it has accepted the settings.
pub async fn run(args: &Args, context: &Context, on_started: fn()) -> anyhow::Result<String> {
    args.check()?;
    let reporter = Reporter { on_note: context.reporter.on_note, ..Reporter::SILENT };
    let context = &Context { reporter, ..context.clone() };
    let (endpoints, name) = (context.endpoints()?, rowlock_location::name_of(&args.location)?);
    let mut signals = Signals::catch()?;
    let opening = async {
        let mut opening = Box::pin(open(args, &endpoints));
        if let Ok(opened) = timeout(OPEN_WAIT_MAX, &mut opening).await {
            return opened;
        }
        on_started();
        opening.await
    };
    let (location, recipients) = match signals.cancel(opening).await {
        Some(Ok(opened)) => opened,
        Some(Err(error)) => {
            report_failed_start(&endpoints, &name).await;
            return Err(error);
        }
        None => return Ok(name),
    };
    on_started();
    if recipients.is_empty() {
        reporter.note("warning: without --recipient, backups are not encrypted, and lack the API servers' keys");
    }
    let follower = Follower::new(context, location.clone(), recipients.clone(), &args.api_files);
    let interval = Duration::from_secs(args.archive_seconds);
    while let Some(archiver) =
        signals.cancel(await_archiver(&location, &recipients, &endpoints)).await
    {
        reporter.note(&format!("backing up cluster {} to {location}", archiver.history()));
        let reads_state = !args.files_only && (args.identity.is_some() || recipients.is_empty());
        let tasks = Tasks::new(args, context, &location, &archiver, reads_state);
        let work = async {
            tokio::select! {
                ended = Box::pin(archiver.follow(interval)) => ended,
                never = follower.follow(interval, |name, is_failing| archiver.set_or_end_task(name, is_failing)) => match never {},
                never = tasks.run() => match never {},
            }
        };
        let Some(ended) = signals.cancel(work).await else {
            if !matches!(timeout(STOP_WAIT_MAX, Box::pin(archiver.catch_up())).await, Ok(Ok(()))) {
                tracing::warn!("could not archive the last log entries");
            }
            timeout(STOP_WAIT_MAX, follower.catch_up()).await.ok();
            break;
        };
        if let Err(error) = ended {
            tracing::error!(error = format!("{error:#}"), "backups have stopped; starting again");
        }
        if signals.cancel(sleep(START_PAUSE_MAX)).await.is_none() {
            break;
        }
    }
    Ok(location.to_string())
}

/// Reads the keys, and tries the location.
async fn open(args: &Args, endpoints: &[String]) -> anyhow::Result<(Location, Recipients)> {
    let recipients = Recipients::read(&args.recipients)?;
    Identities::read(args.identity.as_deref())?;
    let location = Location::create(&args.location)?;
    match Catalog::of_backups(&Location::open_with(&args.location, Retry::BRIEF)?).await {
        Ok(catalog) => catalog.check_encryption(&recipients)?,
        Err(error) if rowlock_location::is_refusal(&error) => return Err(error),
        // The store may come back.
        Err(_) => report_failed_start(endpoints, &location.to_string()).await,
    }
    Ok((location, recipients))
}

/// Tells the nodes that know nothing of the location. An archiver's report stays, since it pins their logs, and becomes
/// a fault as it ages.
async fn report_failed_start(endpoints: &[String], location: &str) {
    let Ok(map) = facts::map(endpoints).await else { return };
    let report = v1::ArchiveReport {
        location: location.to_owned(),
        is_broken: true,
        tasks: vec![v1::BackupTask { name: task::START.to_owned(), is_failing: true }],
        ..v1::ArchiveReport::default()
    };
    let round = Box::pin(Round::ask(&map)).await;
    for node in map.nodes.iter().filter(|it| round.lacks_archive(it.node, location)) {
        ask(async { Ok(admin::log_archive(&node.addr).await?.report(report.clone()).await?) })
            .await
            .ok();
    }
}

/// Waits until the cluster has data, and the location takes it.
async fn await_archiver(
    location: &Location,
    recipients: &Recipients,
    endpoints: &[String],
) -> Archiver {
    let (mut failures, mut warned) = (0, None::<(String, Instant)>);
    loop {
        let opened = Box::pin(async {
            let statuses = admin::statuses(&admin::map(endpoints).await?).await;
            let mut replicas = statuses.values().flatten().flat_map(|it| &it.replicas);
            ensure!(
                replicas.any(|it| it.role == "leader"),
                "no shard has a leader: the cluster is starting, waits for a restore, or needs `rowctl doctor`"
            );
            let opened =
                Archiver::open(location.clone(), recipients.clone(), endpoints.to_vec()).await;
            if opened.is_err() {
                report_failed_start(endpoints, &location.to_string()).await;
            }
            opened
        });
        let error = match opened.await {
            Ok(archiver) => return archiver,
            Err(error) => format!("{error:#}"),
        };
        if warned.as_ref().is_none_or(|(last, at)| *last != error || at.elapsed() > WARN_INTERVAL) {
            tracing::warn!(error, "backups can't start yet; waiting");
            warned = Some((error, Instant::now()));
        }
        failures += 1;
        sleep(schedule::backoff(failures / 4, START_PAUSE_MAX)).await;
    }
}
