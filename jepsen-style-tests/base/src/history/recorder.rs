//! Writes the history, and the records beside it, while clients run.
//!
//! Invariants:
//! - An invocation is on record before it is sent, and an answer after it came.
//! - Times in the file never fall: they are taken under the lock that orders the lines.

use std::io::Error;
use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use serde::Serialize;
use tokio::time::Instant;

use crate::history::{Entry, Function, Kind, Position, Value, Writer};
use crate::sync::lock;

/// The clock of a run: virtual if the runtime's clock is.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    start: Instant,
}

impl Clock {
    pub fn start() -> Self {
        Self { start: Instant::now() }
    }

    pub fn now_ns(self) -> u64 {
        u64::try_from(self.start.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    pub fn elapsed(self) -> Duration {
        self.start.elapsed()
    }

    pub fn at(self, since: Duration) -> Instant {
        self.start + since
    }
}

#[derive(Debug)]
enum Out<T> {
    File(Writer),
    Memory(Vec<T>),
}

/// A history or a record that is being written. Failed writes are reported when it is closed.
#[derive(Debug)]
pub struct Recorder<T = Entry> {
    clock: Clock,
    out: Mutex<(Out<T>, Option<Error>)>,
}

impl Recorder {
    pub fn record(
        &self,
        process: u64,
        kind: Kind,
        f: Function,
        key: &str,
        value: Value,
        at: Option<Position>,
    ) {
        self.append(|time_ns| Entry { process, kind, f, key: key.to_owned(), value, time_ns, at });
    }
}

impl<T: Serialize + Clone> Recorder<T> {
    pub fn create(path: &Path, clock: Clock) -> Result<Self, Error> {
        Ok(Self { clock, out: Mutex::new((Out::File(Writer::create(path)?), None)) })
    }

    /// Keeps the history in memory.
    pub fn in_memory(clock: Clock) -> Self {
        Self { clock, out: Mutex::new((Out::Memory(Vec::new()), None)) }
    }

    pub fn clock(&self) -> Clock {
        self.clock
    }

    /// Appends the line that `line` makes for the present time.
    pub fn append(&self, line: impl FnOnce(u64) -> T) {
        let mut out = lock(&self.out);
        let entry = line(self.clock.now_ns());
        let written = match &mut out.0 {
            Out::File(writer) => writer.append(&entry),
            Out::Memory(entries) => {
                entries.push(entry);
                Ok(())
            }
        };
        if let Err(error) = written {
            out.1.get_or_insert(error);
        }
    }

    /// Flushes the history. Returns an error if any line was not written.
    pub fn close(&self) -> Result<(), Error> {
        let mut out = lock(&self.out);
        match (out.1.take(), &mut out.0) {
            (Some(error), _) => Err(error),
            (None, Out::File(writer)) => writer.flush(),
            (None, Out::Memory(_)) => Ok(()),
        }
    }

    /// Returns the entries kept in memory so far.
    pub fn entries(&self) -> Vec<T> {
        match &lock(&self.out).0 {
            Out::File(_) => Vec::new(),
            Out::Memory(entries) => entries.clone(),
        }
    }
}
