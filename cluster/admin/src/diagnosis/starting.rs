//! Gives a backup service time for its first report.
//!
//! The service waits until a restore has ended, and the nodes' uptime does not show when that was.

use std::time::Duration;

use rowlock_cluster_base::reporter::Reporter;
use tokio::time::{Instant, sleep};

use super::facts::Facts;
use super::findings::{Report, Severity};

/// The service looks for leaders every five seconds, and then opens its archive.
const WAIT_MAX: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_secs(1);

/// Collects the facts again for as long as a starting service would explain all their faults, up to a limit.
pub async fn settled_facts(
    collect: impl AsyncFn() -> anyhow::Result<Facts>,
    reporter: Reporter,
) -> anyhow::Result<Facts> {
    let (began, mut spinner) = (Instant::now(), None);
    loop {
        let facts = collect().await?;
        if began.elapsed() >= WAIT_MAX || !may_be_starting(&facts) {
            return Ok(facts);
        }

        spinner.get_or_insert_with(|| reporter.spinner("waiting for the backup service"));
        sleep(POLL).await;
    }
}

fn may_be_starting(facts: &Facts) -> bool {
    let mut faults = Report::of(facts).findings;
    faults.retain(|finding| finding.severity == Severity::Fault);
    !faults.is_empty() && faults.iter().all(|fault| fault.may_be_starting)
}
