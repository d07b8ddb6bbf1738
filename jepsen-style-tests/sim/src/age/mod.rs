//! An ageing cluster: keys lapse, sessions are collected, and events are archived.
//!
//! Days are skipped once the workloads are checked, since their checkers rely on keys that never lapse. All their
//! events then age, under further faults and under the observer. In an hour-long seed, items age beside the carts.
//!
//! Owns: the callers who watch the items. Must not: judge an answer, which [`check`] does.

pub mod check;
mod items;

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;
use rowlock_client::Error;
use rowlock_jepsen_base::history::workloads::Workload;
use rowlock_jepsen_base::history::{self, Asked};
use rowlock_jepsen_checker::analysis::Analysis;
use rowlock_jepsen_checker::record::{Call, End, by_event, path_of};
use rowlock_jepsen_workload::driver::WorkloadEnv;
use rowlock_jepsen_workload::record::Record;
use rowlock_proto::ShardId;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::liveness::Probe;
use super::nemesis::{self, Done};
use super::parts::script::ask;
use super::parts::{Part, Records};
use super::plan::Plan;
use super::variant::SKIPPING;
use super::world::World;
use check::{CHECK, Sight};
use items::Item;

/// Longest time from the last fault until everything that is due has ended. It includes the spare's joining.
const ENDED_MAX: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// The scale of time on which items age.
#[derive(Clone, Debug)]
struct Scale {
    session_ms: u64,
    /// Between two looks at an item.
    pause_ms: Range<u64>,
}

const MINUTES: Scale = Scale { session_ms: 30 * 60_000, pause_ms: 5_000..60_000 };
const DAYS: Scale = Scale { session_ms: 24 * 3_600_000, pause_ms: 500..4_000 };

/// One caller for each item.
#[derive(Debug)]
pub(super) struct Watchers {
    record: Arc<Record>,
    tasks: JoinSet<()>,
}

impl Watchers {
    pub(super) fn new(env: &WorkloadEnv) -> Self {
        Self { record: Arc::new(Record::in_memory(env.clock)), tasks: JoinSet::new() }
    }

    /// Makes items, and watches them for as long as the workloads run.
    pub(super) async fn watch_minutes(
        &mut self,
        world: &Arc<World>,
        env: &WorkloadEnv,
    ) -> Result<(), Error> {
        let items = make(world, env, &MINUTES).await?;
        self.spawn(world, env, items, &MINUTES, env.end());
        Ok(())
    }

    /// Makes items, and carries out the plan's later steps. Returns them, in the time of the history.
    pub(super) async fn skip_days(
        &mut self,
        world: &Arc<World>,
        env: &WorkloadEnv,
        plan: &Plan,
    ) -> Result<Vec<Done>, Error> {
        self.leave().await;
        let (client, mut items) = (env.client(0), Vec::new());
        for event in ask(|| client.events()).await? {
            items.extend(items::bring_forward(world, client, event.id, false).await?);
        }
        items.extend(make(world, env, &DAYS).await?);
        let probe = Probe::open(client, !env.seed).await?;
        let start = Instant::now();
        self.spawn(world, env, items, &DAYS, start + SKIPPING);
        *world.network_faults() = plan.network_faults.clone();
        let later = Plan { steps: plan.later_steps.clone(), length: SKIPPING, ..plan.clone() };
        let (faults, calm) = nemesis::play(world, None, &later, start).await;
        probe.settle(world, client, calm, nemesis::replace_all(world)).await;
        let since = start - env.clock.at(Duration::ZERO);
        Ok(faults
            .into_iter()
            .map(|it| Done { from: since + it.from, to: since + it.to, ..it })
            .collect())
    }

    fn spawn(
        &mut self,
        world: &Arc<World>,
        env: &WorkloadEnv,
        items: Vec<Item>,
        scale: &Scale,
        until: Instant,
    ) {
        for (number, item) in (0..).zip(items) {
            let (world, env, scale, record) =
                (Arc::clone(world), env.clone(), scale.clone(), Arc::clone(&self.record));
            let mut random = env.random(0x6167_6500 ^ (number << 40));
            self.tasks.spawn(async move {
                let ((name, probe), mut had_ended) = (item.label(), false);
                loop {
                    let pause = Duration::from_millis(random.random_range(scale.pause_ms.clone()));
                    let left = until.saturating_duration_since(Instant::now());
                    tokio::time::sleep(pause.min(left.max(RETRY_PAUSE))).await;
                    let (asked, start_ns, asked_ms) =
                        (Instant::now(), env.clock.now_ns(), world.true_ms());
                    let client = env.any_client(&mut random);
                    let end = match item
                        .has_ended(&world, &client, scale.session_ms, had_ended)
                        .await
                    {
                        Ok(has_ended) => {
                            if let Some(probe) = probe.filter(|_| has_ended && !had_ended) {
                                world.meter().reach(probe, 1);
                            }
                            had_ended = has_ended;
                            End::Done(Sight { has_ended, asked_ms, answered_ms: world.true_ms() })
                        }
                        Err(Error::Refused(refusal)) => {
                            End::Refused(refusal.code.as_str().to_owned())
                        }
                        Err(Error::Unavailable { .. }) => End::Undecided,
                        Err(Error::Unknown) => End::Unknown,
                    };
                    let is_final = end.done().is_some_and(|sight| !sight.outlives(item.lifetime));
                    record.ended(Call { start_ns, ..Call::new(&name, item.lifetime, end) });
                    if asked >= if is_final { until } else { until + ENDED_MAX } {
                        return;
                    }
                }
            });
        }
    }

    async fn leave(&mut self) {
        // The simulation itself reports panics.
        while self.tasks.join_next().await.is_some() {}
    }

    /// Waits for the last looks, and checks the record.
    pub(super) async fn verify(mut self, found: &mut Analysis, records: &mut Records) {
        self.leave().await;
        let lines: Vec<check::Line> = self.record.lines().expect("the record has only looks");
        check_lines(&lines, found);
        records.insert(Part::Standalone(CHECK), self.record.entries());
    }
}

fn check_lines(lines: &[check::Line], found: &mut Analysis) {
    found.cases.count(CHECK, "items", by_event(lines).len());
    found.violations.extend(check::check(lines));
}

/// Checks the record beside the history at `path`, if there is one.
pub fn check_saved(path: &Path, found: &mut Analysis) -> std::io::Result<()> {
    let Some(lines) = history::lines::<check::Line>(&path_of(path, CHECK))? else { return Ok(()) };
    check_lines(&lines, found);
    let mut done = 0;
    for call in by_event(&lines).into_values().flat_map(|item| item.calls) {
        let (start_ns, end_ns, outcome) = (call.start_ns, call.end_ns, call.end.outcome());
        done += usize::from(found.hear(Asked { start_ns, end_ns, outcome }));
    }
    found.answered.insert(Workload::Standalone(CHECK), done);
    Ok(())
}

async fn make(world: &World, env: &WorkloadEnv, scale: &Scale) -> Result<Vec<Item>, Error> {
    let mut items = Vec::new();
    for shard in (0..world.shape().shards).map(ShardId) {
        items.extend(items::make(world, env.client(0), shard, scale.session_ms).await?);
    }
    Ok(items)
}
