//! The bounded queue between the threads that log and the one that writes.

use std::collections::VecDeque;
use std::io::Write;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tracing_subscriber::fmt::format;
use tracing_subscriber::fmt::time::{FormatTime as _, SystemTime};

pub(super) struct Queue {
    bytes_max: usize,
    /// Never locked during a write.
    state: Mutex<State>,
    line_added: Condvar,
    drained: Condvar,
}

struct State {
    lines: VecDeque<Vec<u8>>,
    bytes: usize,
    /// Start of the write that is under way.
    writing_since: Option<Instant>,
    dropped: u64,
    /// The part of `dropped` that the log has named.
    reported: u64,
}

impl State {
    fn pop(&mut self) -> Vec<u8> {
        let line = self.lines.pop_front().unwrap_or_default();
        self.bytes -= line.len();
        line
    }
}

impl Queue {
    pub(super) const fn new(bytes_max: usize) -> Self {
        let state = State {
            lines: VecDeque::new(),
            bytes: 0,
            writing_since: None,
            dropped: 0,
            reported: 0,
        };
        Self {
            bytes_max,
            state: Mutex::new(state),
            line_added: Condvar::new(),
            drained: Condvar::new(),
        }
    }

    /// Adds a line, and drops the oldest ones to make room for it.
    pub(super) fn push(&self, line: Vec<u8>) {
        let mut state = self.lock();
        while state.bytes + line.len() > self.bytes_max && !state.lines.is_empty() {
            state.pop();
            state.dropped += 1;
        }

        state.bytes += line.len();
        state.lines.push_back(line);
        self.line_added.notify_one();
    }

    /// Waits for a line, and writes it. A line that `output` refuses, as on a full disk, counts as dropped.
    pub(super) fn write_next(&self, output: &mut impl Write) {
        let state = self.line_added.wait_while(self.lock(), |state| state.lines.is_empty());
        let mut state = state.unwrap_or_else(PoisonError::into_inner);
        let line = state.pop();
        let missing = state.dropped - state.reported;
        state.writing_since = Some(Instant::now());
        drop(state);

        let is_reported = missing > 0 && output.write_all(gap_warning(missing).as_bytes()).is_ok();
        let is_written = output.write_all(&line).is_ok();

        let mut state = self.lock();
        state.writing_since = None;
        if is_reported {
            state.reported += missing;
        }
        if !is_written {
            state.dropped += 1;
        }
        if state.lines.is_empty() {
            self.drained.notify_all();
        }
    }

    /// Waits until all lines are written. The time that the current write has taken counts towards `wait_max`, so a
    /// stalled reader does not delay one caller after another.
    pub(super) fn flush(&self, wait_max: Duration) {
        let state = self.lock();
        let stalled = state.writing_since.map_or(Duration::ZERO, |since| since.elapsed());

        let is_busy = |state: &mut State| state.writing_since.is_some() || !state.lines.is_empty();
        drop(self.drained.wait_timeout_while(state, wait_max.saturating_sub(stalled), is_busy));
    }

    pub(super) fn dropped_lines(&self) -> u64 {
        self.lock().dropped
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Formats a line as the log does. An event of `tracing` would appear at the queue's end instead of at the gap.
fn gap_warning(lines: u64) -> String {
    let mut time = String::new();
    SystemTime.format_time(&mut format::Writer::new(&mut time)).ok();
    format!("{time}  WARN rowlock_process::stderr: log lines were dropped lines={lines}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Writes `count` lines, and returns the output without the start of its warning.
    fn written(queue: &Queue, count: usize) -> String {
        let mut output = Vec::new();
        (0..count).for_each(|_| queue.write_next(&mut output));
        String::from_utf8(output).unwrap().split_once("stderr: ").unwrap().1.to_owned()
    }

    #[test]
    fn full_queue_keeps_the_newest_lines_and_reports_the_gap_once() {
        let queue = Queue::new(4);
        (1..=5).for_each(|number| queue.push(format!("{number}\n").into_bytes()));

        assert_eq!(written(&queue, 2), "log lines were dropped lines=3\n4\n5\n");
        assert_eq!(queue.dropped_lines(), 3);
    }

    #[test]
    fn lines_that_a_full_disk_refuses_are_reported_later() {
        let queue = Queue::new(100);
        (1..=3).for_each(|number| queue.push(format!("{number}\n").into_bytes()));

        let mut full_disk: &mut [u8] = &mut [];
        queue.write_next(&mut full_disk);
        queue.write_next(&mut full_disk);

        assert_eq!(written(&queue, 1), "log lines were dropped lines=2\n3\n");
    }
}
