//! Counts searches and views of events by hour: the start of the sales funnel, which the cluster does not see.
//!
//! Nothing is stored about the visitors, and no cookie is set. Requests that a cache answered are not counted.
//! `rowctl feed export --visits` adds the files to its data.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api_base::fault_log::{Fault, FaultLog};
use api_base::query::Query;
use api_base::time;
use http::{StatusCode, Uri};
use rowlock_client::types::EventId;
use serde::Serialize;
use tokio_util::sync::CancellationToken;

const WRITING: Fault = Fault::warning(
    "writing to --visits-dir failed; visit counts are lost",
    "writing to --visits-dir works again",
);

pub const HOUR_MS: u64 = 60 * 60 * 1_000;
/// Interval between writes: a server that dies loses its counts since the last one.
const WRITE_EVERY: Duration = Duration::from_secs(60);
/// Limit of counters, so that invented campaign names can't exhaust memory. Once it is reached, visits with new
/// campaigns are counted without their campaign.
const KEYS_MAX: usize = 20_000;
const CAMPAIGN_CHARS_MAX: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct Visit {
    hour_ms: u64,
    what: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    event: Option<String>,
    /// `utm_campaign` of the link.
    #[serde(skip_serializing_if = "String::is_empty")]
    campaign: String,
}

#[derive(Serialize)]
struct Line<'a> {
    #[serde(flatten)]
    visit: &'a Visit,
    count: u64,
}

/// Counts visits, and writes them to a directory.
#[derive(Debug)]
pub struct Visits {
    dir: PathBuf,
    /// Name of this process's files.
    pub name: String,
    counts: Mutex<BTreeMap<Visit, u64>>,
}

impl Visits {
    pub fn open(dir: PathBuf) -> io::Result<Self> {
        fs::create_dir_all(&dir)?;
        let name = format!("api-{:016x}.jsonl", rand::random::<u64>());
        Ok(Self { dir, name, counts: Mutex::default() })
    }

    /// Classifies a request to `route` as a search or a view of an event; `None` if it is neither.
    pub fn page_view(route: &str, uri: &Uri) -> Option<PageView> {
        let (what, event) = match route {
            "/" | "/api/v1/events/search" => ("searched", None),
            "/events/{eventId}" | "/api/v1/events/{eventId}" => {
                let id: EventId = uri.path().rsplit('/').next()?.parse().ok()?;
                ("looked at", Some(id))
            }
            _ => return None,
        };
        let query = Query::parse(uri.query().unwrap_or("")).unwrap_or_default();
        let campaign = query.get("utm_campaign").unwrap_or("");
        let campaign = campaign.chars().filter(|it| !it.is_control()).take(CAMPAIGN_CHARS_MAX);
        Some(PageView { what, event, campaign: campaign.collect() })
    }

    /// Counts a request that was answered with `status` at `now_ms`.
    pub fn count(&self, view: PageView, status: StatusCode, now_ms: u64) {
        if status != StatusCode::OK && status != StatusCode::NOT_MODIFIED {
            return;
        }
        let PageView { what, event, campaign } = view;
        let (hour_ms, event) = (now_ms - now_ms % HOUR_MS, event.map(|id| id.to_string()));
        let mut visit = Visit { hour_ms, what, event, campaign };
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        if counts.len() >= KEYS_MAX && !counts.contains_key(&visit) {
            visit.campaign.clear();
        }
        *counts.entry(visit).or_default() += 1;
    }

    /// Adds the counts since the last write to the files.
    pub fn write(&self) -> io::Result<()> {
        let counts =
            std::mem::take(&mut *self.counts.lock().unwrap_or_else(PoisonError::into_inner));
        let mut days: BTreeMap<String, Vec<u8>> = BTreeMap::new();
        for (visit, &count) in &counts {
            let lines = days.entry(time::day(visit.hour_ms, "")).or_default();
            serde_json::to_writer(&mut *lines, &Line { visit, count })?;
            lines.push(b'\n');
        }
        for (day, lines) in days {
            let dir = self.dir.join(day);
            fs::create_dir_all(&dir)?;
            let mut file = OpenOptions::new()
                .read(true)
                .append(true)
                .create(true)
                .open(dir.join(&self.name))?;
            cut_partial_line(&file)?;
            file.write_all(&lines)?;
        }
        Ok(())
    }
}

/// Removes the part of a line that a write to a full disk left. Joined to the next line, it would stop every export.
fn cut_partial_line(file: &File) -> io::Result<()> {
    let mut length = file.metadata()?.len();
    while length > 0 {
        let mut last = [0];
        file.read_exact_at(&mut last, length - 1)?;
        if last == *b"\n" {
            break;
        }
        length -= 1;
    }

    file.set_len(length)
}

/// A search, or a page view of an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PageView {
    what: &'static str,
    event: Option<EventId>,
    campaign: String,
}

/// Writes the counts every minute, and once more after `stop`.
pub async fn write_periodically(visits: Arc<Visits>, stop: CancellationToken) {
    let faults = FaultLog::default();
    loop {
        let stopped = tokio::time::timeout(WRITE_EVERY, stop.cancelled()).await.is_ok();

        // Writing nothing would succeed, and end the fault in the log.
        if !visits.counts.lock().unwrap_or_else(PoisonError::into_inner).is_empty() {
            faults.record(WRITING, "", &visits.write());
        }
        if stopped {
            return;
        }
    }
}
