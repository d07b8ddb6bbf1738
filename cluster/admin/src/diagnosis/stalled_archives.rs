//! Warns before replicas are rebuilt or moved while a log archive stands still. A new replica begins with a snapshot,
//! so it lacks the entries that the old one kept for the archive.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_proto::v1;
use tokio::time::{Instant, sleep};

use crate::diagnosis::facts::{ask, quoted};
use crate::diagnosis::metrics::Metrics;

/// A running archiver reports every five seconds.
const REPORT_WAIT_MAX: Duration = Duration::from_secs(8);
const POLL: Duration = Duration::from_millis(500);

/// The time that each archive covers, by location.
pub type Covered = BTreeMap<String, f64>;

/// Returns a warning unless every archive advances.
pub(crate) async fn warning(endpoints: &[String]) -> Option<String> {
    let nodes = crate::map(endpoints).await.ok()?.nodes;
    let location = stalled(async || covered(&nodes).await).await?;
    Some(format!(
        "the log archive in {location} is not advancing, and a rebuilt or moved replica lacks the entries that were \
         kept for it. Once no replica has them, the archive has a gap until the next backup. First start its \
         archiver, or end the archive with `rowctl backup archive --forget {}`",
        quoted(&location)
    ))
}

/// Reports the warning, if there is one.
pub(crate) async fn warn(endpoints: &[String], reporter: Reporter) {
    if let Some(warning) = warning(endpoints).await {
        reporter.note(&format!("warning: {warning}"));
    }
}

pub async fn stalled(read: impl AsyncFn() -> Covered) -> Option<String> {
    let (mut still, began) = (read().await, Instant::now());
    while !still.is_empty() && began.elapsed() < REPORT_WAIT_MAX {
        sleep(POLL).await;
        let now = read().await;
        still.retain(|location, before| now.get(location).is_none_or(|now| *now <= *before));
    }
    still.into_keys().next()
}

async fn covered(nodes: &[v1::NodeEntry]) -> Covered {
    let asked = nodes.iter().map(|node| {
        ask(async move {
            let mut client = crate::diagnosis(&node.addr).await?;
            Ok(Metrics::parse(&client.metrics(v1::MetricsRequest {}).await?.into_inner().text))
        })
    });
    let mut newest = Covered::new();
    for metrics in join_all(asked).await.into_iter().flatten() {
        for series in metrics.series("rowlock_log_archive_covered_timestamp_seconds") {
            let known = newest.entry(series.label("location").to_owned()).or_default();
            *known = known.max(series.value);
        }
    }
    newest
}
