//! Searches and views of events, which are not in the feed: API servers count them by hour.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use rowlock_client::{Client, Error};
use serde::Deserialize;

use super::{ExportSettings, Row, copy, file, table};

/// Increase of a count, as an API server writes it.
#[derive(Debug, Deserialize)]
struct Line {
    hour_ms: u64,
    what: String,
    #[serde(default)]
    event: String,
    #[serde(default)]
    campaign: String,
    count: i64,
}

/// Writes and copies a file for each day that has newer counts. Returns their number.
///
/// A file's modification time says up to when its counts have reached the bucket, so that the next export repeats a
/// copy that failed or was interrupted.
pub(super) async fn write(
    client: &Client,
    settings: &ExportSettings,
    visits: &Path,
) -> anyhow::Result<usize> {
    let mut files = 0;
    let read = || format!("read {}", visits.display());
    for entry in fs::read_dir(visits).with_context(read)? {
        let entry = entry?;
        let (day, to) = (entry.file_name().to_string_lossy().into_owned(), entry.path());
        let to_file = file(&settings.dir, &day, "visits");
        let written = fs::metadata(&to_file).and_then(|it| it.modified()).ok();
        let sources: Vec<_> = fs::read_dir(&to).with_context(read)?.collect::<Result<_, _>>()?;
        let mut is_new = false;
        for source in &sources {
            is_new |= written.is_none_or(|written| {
                source.metadata().and_then(|it| it.modified()).is_ok_and(|it| it >= written)
            });
        }
        if !is_new {
            continue;
        }
        // File systems take times from a coarser clock.
        let began = SystemTime::now() - Duration::from_secs(1);
        let mut counts: BTreeMap<(u64, String, String, String), i64> = BTreeMap::new();
        for source in sources {
            let text = fs::read_to_string(source.path()).with_context(read)?;
            // A line without a line break is still being written.
            for line in text.split_inclusive('\n').filter(|line| line.ends_with('\n')) {
                let line: Line = serde_json::from_str(line)
                    .with_context(|| format!("read {}", source.path().display()))?;
                let key = (line.hour_ms, line.what, line.event, line.campaign);
                *counts.entry(key).or_default() += line.count;
            }
        }
        let rows = rows(client, counts).await?;
        table::write(&to_file, rows.into_iter().map(Ok))?;
        let set_time = |time| fs::File::open(&to_file)?.set_modified(time);
        set_time(UNIX_EPOCH)?;
        copy(settings, &to_file).await?;
        set_time(began)?;
        files += 1;
    }
    Ok(files)
}

async fn rows(
    client: &Client,
    counts: BTreeMap<(u64, String, String, String), i64>,
) -> anyhow::Result<Vec<Row>> {
    let mut names: BTreeMap<String, (String, String)> = BTreeMap::new();
    let mut rows = Vec::new();
    for ((time_ms, step, event_id, campaign), count) in counts {
        if !names.contains_key(&event_id) {
            let found = match event_id.parse() {
                Ok(id) => match client.event(id).await {
                    Ok(found) => (found.value.spec.name, found.value.spec.category),
                    Err(Error::Refused(_)) => Default::default(),
                    Err(error) => return Err(error.into()),
                },
                Err(_) => Default::default(),
            };
            names.insert(event_id.clone(), found);
        }
        let (event_name, event_category) = names.get(&event_id).cloned().unwrap_or_default();
        let row = Row {
            time_ms,
            step,
            event_id,
            event_name,
            event_category,
            campaign,
            count,
            ..Row::default()
        };
        rows.push(row);
    }
    Ok(rows)
}
