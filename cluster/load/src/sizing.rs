//! Fills a playground of one node with users, and measures what they cost.

use std::fs::{self, File};
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use futures_util::{StreamExt as _, stream};
use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};
use rowlock_client::accounts::LinkPurpose;
use rowlock_client::types::{ShardId, User};
use rowlock_client::{Client, key};
use rowlock_cluster_admin::diagnosis::facts::Round;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::context::state::{self, NodeProcess};
use rowlock_cluster_base::error::{Usage, usage};
use rowlock_cluster_base::process;
use rowlock_cluster_playground::{start, stop};
use serde::Serialize;

const USERS_MAX: u64 = 1_000_000_000;
/// Users that register at the same time: enough to fill log entries.
const REGISTERING: usize = 2_048;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// Lifetimes of a session and of a link, as API servers set them.
const SESSION_MS: u64 = 30 * DAY_MS;
const LINK_MS: u64 = 3 * DAY_MS;
/// Timeout of a call, and of a restart. A node that is filled at full speed may have to wait for compactions.
const WAIT_MAX: Duration = Duration::from_secs(300);
/// A restarted node is asked again after this time, since the client's own pauses grow.
const PROBE_WAIT: Duration = Duration::from_millis(50);
const NEEDS: &str = "this needs a new playground of one node: rowctl playground --nodes 1 --apis 0 --detach --data DIR";

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// Numbers of users at which the node is measured, in rising order. Each user has a session and a link.
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "500000,5000000",
        value_parser = clap::value_parser!(u64).range(1..=USERS_MAX)
    )]
    users: Vec<u64>,
    /// Users who sign in after each restart, one after the other.
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    sign_ins: u64,
}

#[derive(Debug, Serialize)]
pub struct Report {
    /// Resident memory of the empty node.
    pub empty_mib: u64,
    pub sizes: Vec<Measured>,
}

/// Measurements at one number of users. Memory is resident memory above that of the empty node.
#[derive(Debug, Serialize)]
pub struct Measured {
    pub users: u64,
    pub registered_per_s: u128,
    /// After the last registration, and at most until then.
    pub memory_mib: u64,
    pub memory_peak_mib: u64,
    /// After the restart and the sign-ins.
    pub memory_restarted_mib: u64,
    /// From the start of the process to the first sign-in.
    pub restart_ms: u128,
    pub sign_in_p50_ms: f64,
    pub sign_in_p99_ms: f64,
    /// Tables of the state and its index, without the log and the feed.
    pub disk_bytes_per_user: u64,
}

/// Measures each size. `so_far` gets the results before each further step.
pub async fn measure(
    args: &Args,
    context: &Context,
    so_far: impl Fn(&Report),
) -> anyhow::Result<Report> {
    if !args.users.is_sorted_by(|fewer, more| fewer < more) {
        usage!("--users must be in ascending order, such as 500000,5000000");
    }
    let running =
        if context.endpoints.is_empty() { state::read(&context.directory())? } else { None };
    let Some([mut node]) = running.and_then(|it| <[_; 1]>::try_from(it.nodes).ok()) else {
        return Err(Usage(NEEDS.to_owned()).into());
    };
    let mut client = context.connect().await?.with_call_timeout(WAIT_MAX);
    if count_users(&client).await? > 0 {
        usage!("the playground has users; {NEEDS}");
    }
    let empty_mib = memory_mib(&node, "VmRSS")?;
    let above_empty =
        |node: &NodeProcess, kind| memory_mib(node, kind).map(|it| it.saturating_sub(empty_mib));
    let (mut report, mut registered) = (Report { empty_mib, sizes: Vec::new() }, 0);
    for &users in &args.users {
        if registered > 0 {
            // The next step may take hours, and may be interrupted.
            so_far(&report);
        }
        context.reporter.note(&format!("registering up to {users} users"));
        let began = Instant::now();
        register_all(context, &client, registered..users).await.context("register users")?;
        let registered_per_s =
            u128::from(users - registered) * 1_000 / began.elapsed().as_millis().max(1);
        registered = users;
        let (memory_mib, memory_peak_mib) =
            (above_empty(&node, "VmRSS")?, above_empty(&node, "VmHWM")?);
        context.reporter.note("restarting the node, and signing in");
        let took;
        (node, client, took) = restart(context, &node).await.context("restart the node")?;
        let found = count_users(&client).await?;
        anyhow::ensure!(found == users, "{users} users were registered, but the node has {found}");
        let times = sign_in_all(&client, users, args.sign_ins).await.context("sign in")?;
        report.sizes.push(Measured {
            users,
            registered_per_s,
            memory_mib,
            memory_peak_mib,
            memory_restarted_mib: above_empty(&node, "VmRSS")?,
            restart_ms: took.as_millis(),
            sign_in_p50_ms: percentile_ms(&times, 50),
            sign_in_p99_ms: percentile_ms(&times, 99),
            disk_bytes_per_user: state_bytes(&node).await? / users,
        });
    }
    Ok(report)
}

fn email(number: u64) -> String {
    format!("customer.{number}@sizing.example")
}

/// Returns a text that is as long as a real password hash, and compresses as badly. No password matches it.
fn password_hash() -> String {
    let salt = STANDARD_NO_PAD.encode(rand::random::<[u8; 16]>());
    let hash = STANDARD_NO_PAD.encode(rand::random::<[u8; 32]>());
    format!("$argon2id$v=19$m=19456,t=2,p=1${salt}${hash}")
}

/// Sends the three commands of `POST /auth/register`.
async fn register(client: &Client, number: u64) -> anyhow::Result<()> {
    let email = email(number);
    let id = key::user_id_for_email(&email);
    let user = User {
        email,
        password_hash: password_hash(),
        first_name: "Alexandra".to_owned(),
        last_name: format!("Customer {number}"),
        phone: String::new(),
        created_ms: 0,
    };
    client.register_user(id, user, id, key::request_key()).await?;
    client.start_session(id, rand::random(), rand::random(), SESSION_MS, 0).await?;
    client.issue_link(id, LinkPurpose::Verify, rand::random(), LINK_MS).await?;
    Ok(())
}

async fn register_all(
    context: &Context,
    client: &Client,
    numbers: Range<u64>,
) -> anyhow::Result<()> {
    let progress = context.reporter.progress("users");
    progress.set_length(numbers.end - numbers.start);
    let registrations = stream::iter(numbers).map(|number| register(client, number));
    let mut registrations = registrations.buffer_unordered(REGISTERING);
    while let Some(registered) = registrations.next().await {
        registered?;
        progress.inc(1);
    }
    progress.finish_and_clear();
    Ok(())
}

/// Makes the calls of `POST /auth/login`, without checking a password.
async fn sign_in(client: &Client, number: u64) -> anyhow::Result<()> {
    let id = client.user_by_email(&email(number)).await?.value.id;
    let passwords = client.account(id).await?.value.passwords;
    client.user(id).await?;
    client.start_session(id, rand::random(), rand::random(), SESSION_MS, passwords).await?;
    Ok(())
}

/// Signs different users in, spread from the newest to the oldest. Returns the times in rising order.
async fn sign_in_all(client: &Client, users: u64, count: u64) -> anyhow::Result<Vec<Duration>> {
    let (count, mut times) = (count.min(users), Vec::new());
    for place in 0..count {
        let began = Instant::now();
        sign_in(client, users - 1 - place * users / count).await?;
        times.push(began.elapsed());
    }
    times.sort_unstable();
    Ok(times)
}

fn percentile_ms(sorted: &[Duration], percent: usize) -> f64 {
    let rank = (sorted.len() * percent).div_ceil(100).saturating_sub(1);
    sorted.get(rank).map_or(0.0, |time| (time.as_secs_f64() * 1e5).round() / 100.0)
}

async fn count_users(client: &Client) -> anyhow::Result<u64> {
    let mut users = 0;
    for shard in (0..client.shard_count()).map(ShardId) {
        users += client.stats(shard).await.context("count the users")?.value.users;
    }
    Ok(users)
}

/// Stops the node, and starts it with its files dropped from the page cache. Returns the time until it signs a user in.
async fn restart(
    context: &Context,
    node: &NodeProcess,
) -> anyhow::Result<(NodeProcess, Client, Duration)> {
    let directory = context.directory();
    process::end(&[stop::node_target(&directory, node)]).await?;
    for entry in fs::read_dir(directory.node(node.id).join("store"))? {
        let file = File::open(entry?.path())?;
        // The kernel drops only clean pages.
        file.sync_all()?;
        posix_fadvise(&file, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED)?;
    }
    let began = Instant::now();
    let node = start::restart_node(&directory, node.id).await?;
    let client = context.connect().await?.with_call_timeout(WAIT_MAX);
    while tokio::time::timeout(PROBE_WAIT, client.stats(ShardId(0))).await.is_err() {
        anyhow::ensure!(
            began.elapsed() < WAIT_MAX,
            "timed out waiting for the node to serve requests"
        );
    }
    sign_in(&client, 0).await?;
    Ok((node, client, began.elapsed()))
}

/// Returns a figure of the process's memory, by its name in `/proc`.
fn memory_mib(node: &NodeProcess, name: &str) -> anyhow::Result<u64> {
    let path = format!("/proc/{}/status", node.pid);
    let status = fs::read_to_string(&path).with_context(|| format!("read {path}"))?;
    let line = status.lines().find(|line| line.starts_with(name));
    let kib = line.and_then(|line| line.split_whitespace().nth(1)?.parse::<u64>().ok());
    Ok(kib.with_context(|| format!("{path} lacks {name}"))? >> 10)
}

async fn state_bytes(node: &NodeProcess) -> anyhow::Result<u64> {
    let round =
        Round::ask(&rowlock_cluster_admin::map(std::slice::from_ref(&node.grpc)).await?).await;
    let sizes = round.get(node.id).map(|it| it.metrics.series("rowlock_store_bytes"));
    let sizes =
        sizes.filter(|it| !it.is_empty()).context("the node reports no size of its store")?;
    let sizes = sizes.iter().filter(|it| matches!(it.label("what"), "state" | "meta"));
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a count of bytes")]
    Ok(sizes.map(|it| it.value).sum::<f64>() as u64)
}
