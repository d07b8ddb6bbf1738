//! CPU time of servers on this machine, until they have finished all that a load left them to do.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};
use std::{fs, io};

use serde::Serialize;

/// Unit in which the kernel reports CPU time to programs.
const TICK: Duration = Duration::from_millis(10);
/// Interval at which CPU time is read while servers are waited for.
const STEP: Duration = Duration::from_millis(200);
/// Steps for which servers must be idle before a load. Work that they begin later counts against them.
const STEPS_BEFORE: u32 = 2;
/// Steps for which servers must be idle after a load: a second, so that work which waits for a timer is counted.
const STEPS_AFTER: u32 = 5;
/// Servers are idle if they use at most this CPU time in a step. Heartbeats take a third of it.
const IDLE: Duration = Duration::from_millis(30);
/// Time after which twice as much counts as idle: a busy host makes heartbeats dearer than they were before the load.
const STRICT_FOR: Duration = Duration::from_secs(5);
/// Longest wait for idle servers before a load. Those that still work then are taken to work always.
const SET_UP_MAX: Duration = Duration::from_secs(5);
/// Longest wait for idle servers after a load.
const WORK_MAX: Duration = Duration::from_secs(60);

/// Cost of a load.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Cost {
    /// CPU time of all servers for each hold, from the beginning of the load until they were idle again.
    pub cpu_us_per_hold: f64,
    /// Time from the end of the load until they were idle. `None`: they still were not after a minute.
    pub worked_on_s: Option<f64>,
    /// CPU time of this process for each hold, during the load.
    pub generator_us_per_hold: f64,
}

/// Servers under a load, with the processes that they start.
#[derive(Clone, Debug)]
pub struct Meter {
    pids: Vec<u32>,
    pub used: Duration,
    used_by_generator: Duration,
    /// Most CPU time that the servers use in a step without requests.
    at_rest: Duration,
}

/// End of a wait for idle servers.
struct Waited {
    /// CPU time of the servers so far.
    used: Duration,
    /// Their mean CPU time in the last steps.
    step: Duration,
    /// Time until they were idle, if they were.
    idle_after: Option<Duration>,
}

/// A process as `/proc` shows it.
#[derive(Debug)]
pub struct Process {
    pub parent: u32,
    pub used: Duration,
}

impl Meter {
    /// Call this before a load. Waits until the servers have finished the work that the set-up left.
    pub async fn start(pids: Vec<u32>) -> io::Result<Self> {
        let waited = until_idle(&pids, STEPS_BEFORE, IDLE, SET_UP_MAX).await?;
        let at_rest = IDLE.max(waited.step * 5 / 4 + TICK);
        let used_by_generator = used_by(&[std::process::id()])?;
        Ok(Self { pids, used: waited.used, used_by_generator, at_rest })
    }

    /// Call this when the load has ended. Waits until the servers are idle.
    pub async fn stop(self, holds: u64) -> io::Result<Cost> {
        let generator = used_by(&[std::process::id()])?.saturating_sub(self.used_by_generator);
        let waited = until_idle(&self.pids, STEPS_AFTER, self.at_rest, WORK_MAX).await?;
        let tenths = |value: f64| (value * 10.0).round() / 10.0;
        #[expect(clippy::cast_precision_loss, reason = "counts far below 2^52")]
        let per_hold = |used: Duration| tenths(used.as_secs_f64() * 1e6 / holds.max(1) as f64);
        Ok(Cost {
            cpu_us_per_hold: per_hold(waited.used.saturating_sub(self.used)),
            worked_on_s: waited.idle_after.map(|time| tenths(time.as_secs_f64())),
            generator_us_per_hold: per_hold(generator),
        })
    }
}

/// Waits until the processes have used at most `idle` a step, on average over the last `steps`.
async fn until_idle(
    pids: &[u32],
    steps: u32,
    idle: Duration,
    wait_max: Duration,
) -> io::Result<Waited> {
    let began = Instant::now();
    let mut readings = VecDeque::new();
    loop {
        let used = used_by(pids)?;
        let is_full = readings.len() == steps as usize;
        if let Some((since, before)) = readings.pop_front_if(|_| is_full) {
            let step = used.saturating_sub(before) / steps;
            let idle = if since > STRICT_FOR { idle * 2 } else { idle };
            if step <= idle || since > wait_max {
                return Ok(Waited { used, step, idle_after: (step <= idle).then_some(since) });
            }
        }
        readings.push_back((began.elapsed(), used));
        tokio::time::sleep(STEP).await;
    }
}

/// Memory that a process has now.
pub(crate) fn memory_kib(pid: u32) -> io::Result<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kib = line.and_then(|line| line.split_whitespace().next()?.parse().ok());
    kib.ok_or_else(|| io::Error::other(format!("the memory of process {pid} can't be read")))
}

/// CPU time of these processes and their descendants so far, those that have ended included.
pub fn used_by(pids: &[u32]) -> io::Result<Duration> {
    let mut all: BTreeMap<u32, Process> = BTreeMap::new();
    for entry in fs::read_dir("/proc")? {
        let Some(pid) = entry?.file_name().to_str().and_then(|name| name.parse().ok()) else {
            continue;
        };
        // It may have ended since the directory was read.
        if let Ok(stat) = fs::read_to_string(format!("/proc/{pid}/stat")) {
            all.extend(process(&stat).map(|process| (pid, process)));
        }
    }
    if let Some(gone) = pids.iter().find(|pid| !all.contains_key(*pid)) {
        return Err(io::Error::other(format!("server process {gone} has ended")));
    }
    let ours = all.iter().filter(|(pid, _)| {
        let parent = |pid: &u32| all.get(pid).map(|process| process.parent);
        std::iter::successors(Some(**pid), parent).any(|pid| pids.contains(&pid))
    });
    Ok(ours.map(|(_, process)| process.used).sum())
}

/// Reads a line of `/proc/PID/stat`.
pub fn process(stat: &str) -> Option<Process> {
    // The name stands in brackets and may hold anything.
    let (_, rest) = stat.rsplit_once(')')?;
    let fields: Vec<&str> = rest.split_ascii_whitespace().collect();
    // CPU time in user and kernel mode, then the same of children that have ended.
    let ticks =
        fields.get(11..15)?.iter().map(|ticks| ticks.parse::<u32>().ok()).sum::<Option<u32>>()?;
    Some(Process { parent: fields.get(1)?.parse().ok()?, used: TICK * ticks })
}
