//! The alarm of a cluster from whose backups another one was restored, so that both could sell the same seats.
//!
//! `rowctl` finds the successor in a backup location, and reports it. The report is stored, since the next one may come
//! only with the next daily backup. The alarm stops no sale: the restore may have been a rehearsal.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use rowlock_proto::v1;

pub(super) const ALARM: &str = "superseded";
const FILE: &str = "successors.json";
const LOCATIONS_MAX: usize = 16;

/// Successors by location.
#[derive(Debug, Default)]
pub struct Successors(Mutex<BTreeMap<String, String>>);

impl Successors {
    fn known(&self) -> MutexGuard<'_, BTreeMap<String, String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads the stored reports. A damaged file counts as empty: they are repeated.
    pub fn load(&self, data: &Path) {
        let text = std::fs::read(data.join(FILE)).unwrap_or_default();
        *self.known() = serde_json::from_slice(&text).unwrap_or_default();
    }

    pub fn report(&self, data: &Path, report: v1::SuccessorReport) -> io::Result<()> {
        // A lock of its own orders the writes, so that readers of the alarm never wait for the disk.
        static WRITING: Mutex<()> = Mutex::new(());
        let _alone = WRITING.lock().unwrap_or_else(PoisonError::into_inner);
        let v1::SuccessorReport { location, successor } = report;
        let mut known = self.known();
        if known.get(&location).map_or("", String::as_str) == successor {
            return Ok(());
        }
        known.remove(&location);
        if !successor.is_empty() && known.len() < LOCATIONS_MAX {
            tracing::warn!(location, successor, "another cluster was restored from this one");
            known.insert(location, successor);
        }
        let text = serde_json::to_vec(&*known)?;
        drop(known);
        std::fs::write(data.join(FILE), text)
    }

    /// Returns the report that the alarm is about.
    pub fn first(&self) -> Option<v1::SuccessorReport> {
        let known = self.known();
        let (location, successor) = known.first_key_value()?;
        Some(v1::SuccessorReport { location: location.clone(), successor: successor.clone() })
    }

    pub fn alarm(&self) -> Option<v1::Alarm> {
        let v1::SuccessorReport { location, successor } = self.first()?;
        let detail =
            format!("cluster {successor} was restored from this cluster's backups in {location}");
        Some(v1::Alarm { kind: ALARM.to_owned(), detail, shard: None })
    }
}
