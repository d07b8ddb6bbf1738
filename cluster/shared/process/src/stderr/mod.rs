//! Standard error for processes that must keep working while nobody reads it.
//!
//! A write to a full pipe blocks, and a node whose Raft thread blocks stops voting. So after [`start_queue`], lines go
//! into a bounded queue, and only a thread of its own writes them.
//!
//! Invariants:
//! - Logging never waits for the reader. An exit and a panic wait for a bounded time.
//! - Lines keep their order. A full queue drops its oldest, since the last lines explain an exit.
//! - Each dropped line is counted, and the log names their number where they are missing.

mod queue;

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, Write};
use std::panic::{self, PanicHookInfo};
use std::sync::OnceLock;
use std::thread;
use std::time::Duration;

use self::queue::Queue;

/// Room for about 20,000 lines.
const QUEUE_BYTES_MAX: usize = 4 << 20;
const EXIT_WAIT_MAX: Duration = Duration::from_secs(3);
/// Most panics end only a task, and their thread has other work, such as Raft's heartbeats.
const PANIC_WAIT_MAX: Duration = Duration::from_millis(100);

static QUEUE: Queue = Queue::new(QUEUE_BYTES_MAX);
static HAS_THREAD: OnceLock<bool> = OnceLock::new();

/// Calls [`flush`] when it is dropped, also by a panic.
#[derive(Debug)]
#[must_use = "keep it until `main` ends, or the last lines are lost"]
pub struct FlushGuard(());

impl Drop for FlushGuard {
    fn drop(&mut self) {
        flush();
    }
}

/// Sends the lines of [`Writer`] and the messages of panics through the queue from now on.
pub fn start_queue() -> FlushGuard {
    HAS_THREAD.get_or_init(|| {
        let spawned = thread::Builder::new().name("stderr".to_owned()).spawn(|| {
            loop {
                QUEUE.write_next(&mut io::stderr());
            }
        });
        if spawned.is_ok() {
            panic::set_hook(Box::new(report_panic));
        }
        spawned.is_ok()
    });

    FlushGuard(())
}

/// Waits until the queued lines are written, unless the reader has stalled.
pub fn flush() {
    QUEUE.flush(EXIT_WAIT_MAX);
}

/// Writes `text` and a line break.
pub fn write_line(text: &str) {
    // Nobody is left to tell if standard error is closed.
    Writer.write_all(format!("{text}\n").as_bytes()).ok();
}

pub(crate) fn dropped_lines() -> u64 {
    QUEUE.dropped_lines()
}

/// Standard error, through the queue if that was started. Each write must be a whole line.
#[derive(Clone, Copy, Debug)]
pub struct Writer;

impl Write for Writer {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if HAS_THREAD.get() != Some(&true) {
            return io::stderr().write(line);
        }

        QUEUE.push(line.to_vec());
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Replaces the standard hook, which writes on the panicking thread.
fn report_panic(panic: &PanicHookInfo<'_>) {
    let thread = thread::current();
    write_line(&format!("thread '{}' {panic}", thread.name().unwrap_or("<unnamed>")));

    let backtrace = Backtrace::capture();
    if backtrace.status() == BacktraceStatus::Captured {
        write_line(&format!("stack backtrace:\n{backtrace}"));
    }

    // A panic that can't unwind aborts the process without dropping the guard.
    QUEUE.flush(PANIC_WAIT_MAX);
}

#[cfg(test)]
mod tests {
    use std::env;
    use std::process::Command;

    use super::*;

    /// The queue and the hook belong to a whole process, so this test runs itself in another one.
    #[test]
    fn panic_is_written_after_all_earlier_lines() {
        const IS_CHILD: &str = "STDERR_TEST_CHILD";
        let lines: Vec<_> = (0..5_000).map(|number| format!("line {number}")).collect();
        if env::var_os(IS_CHILD).is_some() {
            let _flush = start_queue();
            lines.iter().for_each(|line| write_line(line));
            panic!("the last words");
        }

        let mut child = Command::new(env::current_exe().unwrap());
        child.arg("panic_is_written_after_all_earlier_lines").env(IS_CHILD, "1");
        let stderr = String::from_utf8(child.output().unwrap().stderr).unwrap();

        let rest = stderr.strip_prefix(&lines.join("\n")).unwrap();
        assert!(rest.contains("panicked at") && rest.contains("the last words"), "{rest}");
    }
}
