//! Measures the servers' cost of purchases. It reads CPU time from the kernel, and counts of calls from the nodes' metrics.

use std::ops::Add;

use anyhow::Context as _;
use serde::Serialize;

use crate::workload::cpu::{Meter, used_by};

/// Sums over all servers, or their share for one purchase.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct Cost {
    /// CPU time of all servers, and of the API servers alone.
    pub cpu_us: f64,
    pub api_cpu_us: f64,
    pub commands: f64,
    /// Log entries, which commands share.
    pub entries: f64,
    pub queries: f64,
    /// Bodies of answers, and emails.
    pub bytes: f64,
}

impl Cost {
    fn combine(self, other: Self, both: impl Fn(f64, f64) -> f64) -> Self {
        Self {
            cpu_us: both(self.cpu_us, other.cpu_us),
            api_cpu_us: both(self.api_cpu_us, other.api_cpu_us),
            commands: both(self.commands, other.commands),
            entries: both(self.entries, other.entries),
            queries: both(self.queries, other.queries),
            bytes: both(self.bytes, other.bytes),
        }
    }

    /// Returns the share of one of `count` purchases, to one decimal.
    pub(super) fn for_one_of(self, count: usize) -> Self {
        self.combine(self, |sum, _| (sum * 10.0 / count.max(1) as f64).round() / 10.0)
    }
}

impl Add for Cost {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        self.combine(other, f64::add)
    }
}

#[derive(Debug)]
pub(super) struct Servers {
    pub(super) http: reqwest::Client,
    pub(super) nodes: Vec<u32>,
    pub(super) apis: Vec<u32>,
    /// Addresses of the nodes' metrics.
    pub(super) metrics: Vec<String>,
}

impl Servers {
    /// Returns what `work` costs, from idle servers until they are idle again. It counts no bytes.
    pub(super) async fn cost_of(
        &self,
        work: impl Future<Output = anyhow::Result<()>>,
    ) -> anyhow::Result<Cost> {
        let all = [self.nodes.as_slice(), &self.apis].concat();
        let meter = Meter::start(all).await.context("wait for idle servers")?;
        let before = self.totals().await?;
        work.await?;
        let idle = meter.stop(1).await.context("wait for idle servers")?;
        anyhow::ensure!(idle.worked_on_s.is_some(), "the servers were still busy after a minute");
        Ok(self.totals().await?.combine(before, |after, before| after - before))
    }

    async fn totals(&self) -> anyhow::Result<Cost> {
        let micros = |pids| used_by(pids).map(|used| used.as_secs_f64() * 1e6);
        let api_cpu_us = micros(&self.apis)?;
        let mut totals =
            Cost { cpu_us: api_cpu_us + micros(&self.nodes)?, api_cpu_us, ..Cost::default() };
        for address in &self.metrics {
            let read = async {
                self.http
                    .get(format!("http://{address}/metrics"))
                    .send()
                    .await?
                    .error_for_status()?
                    .text()
                    .await
            };
            let text = read.await.with_context(|| format!("read the metrics at {address}"))?;
            totals.commands += sum_of(&text, "rowlock_commands_total");
            totals.entries += sum_of(&text, "rowlock_shard_entries_total");
            totals.queries += sum_of(&text, "rowlock_queries_total");
        }
        Ok(totals)
    }
}

/// Adds up a metric over all its labels.
pub fn sum_of(metrics: &str, name: &str) -> f64 {
    let series = metrics.lines().filter_map(|line| line.strip_prefix(name)?.strip_prefix('{'));
    series.filter_map(|rest| rest.rsplit_once(' ')?.1.parse::<f64>().ok()).sum()
}
