//! Bounded buffer of the latest log lines, for debug bundles.
//!
//! A bundle leaves the operator's hands, so the buffer stores only what an allow-list names:
//! - our own messages, which are literals (a test reads the sources), and fields that are numbers or booleans;
//! - the text fields in `TEXT_FIELDS` and [`TEXT_FIELDS_OF_MODULES`]. Any other shows as `<redacted>`;
//! - of a library's warnings and errors, the place in its source. Its messages may quote any data.

use std::collections::VecDeque;
use std::fmt::Debug;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rowlock_proto::log::AUDIT;
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime as _, SystemTime};
use tracing_subscriber::layer::Context;

/// Lines of `info` and above, and as many of lower levels, which would otherwise push the warnings out at once.
pub const LINES_MAX: usize = 2_000;
pub const LINE_BYTES_MAX: usize = 1_000;

/// Fields that describe the cluster, wherever they are logged.
const TEXT_FIELDS: &[&str] = &[
    "alarm", "at", "call", "cluster", "filter", "leader", "node", "nodes", "replica", "retry",
    "shard", "step", "task", "until", "version",
];
/// Fields that are safe in these modules, which never see commands or users. Elsewhere an error may quote a command.
pub const TEXT_FIELDS_OF_MODULES: &[(&str, &[&str])] = &[
    ("rowlock_node::base::clock::saved", &["error"]),
    ("rowlock_node::grpc::members", &["change"]),
    ("rowlock_node::health", &["detail"]),
    ("rowlock_node::health::handover", &["detail", "to"]),
    ("rowlock_node::membership::map_sync", &["error"]),
    ("rowlock_node::membership::moves", &["to"]),
    ("rowlock_node::net::peer", &["reason"]),
    ("rowlock_node::grpc::raft::snapshot", &["from"]),
    ("rowlock_node::run", &["grpc", "metrics"]),
    ("rowlock_process::open_files", &["error"]),
    ("rowlock_raft_store::engine::fault", &["what"]),
];

/// The buffer, as a layer of the log. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Recent(Arc<Mutex<Lines>>);

#[derive(Debug, Default)]
struct Lines {
    count: u64,
    /// Each line has its number, by which the two queues are merged.
    important: VecDeque<(u64, String)>,
    verbose: VecDeque<(u64, String)>,
}

impl Recent {
    /// Returns the lines, the oldest first.
    pub fn lines(&self) -> Vec<String> {
        let mut all: Vec<_> = {
            let lines = self.lock();
            lines.important.iter().chain(&lines.verbose).cloned().collect()
        };
        all.sort_unstable();
        all.into_iter().map(|(_, line)| line).collect()
    }

    fn lock(&self) -> MutexGuard<'_, Lines> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<S: Subscriber> Layer<S> for Recent {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let (level, target) = (*event.metadata().level(), event.metadata().target());
        let is_ours = target.starts_with("rowlock_") || target == AUDIT;
        if !is_ours && level > Level::WARN {
            return;
        }
        let mut line = Line { target, text: String::new() };
        // Writing to a string can't fail.
        SystemTime.format_time(&mut Writer::new(&mut line.text)).ok();
        line.text += &format!(" {level:>5} {target}:");
        if is_ours {
            event.record(&mut line);
        } else {
            line.text += &format!(" <redacted> line={}", event.metadata().line().unwrap_or(0));
        }
        let text = line.text[..line.text.floor_char_boundary(LINE_BYTES_MAX)].to_owned();
        let lines = &mut *self.lock();
        lines.count += 1;
        let queue = if level > Level::INFO { &mut lines.verbose } else { &mut lines.important };
        if queue.len() == LINES_MAX {
            queue.pop_front();
        }
        queue.push_back((lines.count, text));
    }
}

struct Line<'a> {
    target: &'a str,
    text: String,
}

impl Line<'_> {
    fn push(&mut self, field: &Field, value: &dyn Debug) {
        self.text += &format!(" {field}={value:?}");
    }

    fn allows(&self, field: &str) -> bool {
        let mut modules = TEXT_FIELDS_OF_MODULES.iter();
        TEXT_FIELDS.contains(&field)
            || modules.any(|(module, fields)| *module == self.target && fields.contains(&field))
    }
}

impl Visit for Line<'_> {
    fn record_u64(&mut self, field: &Field, value: u64) {
        self.push(field, &value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.push(field, &value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.push(field, &value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.push(field, &value);
    }

    /// Receives all other values, strings and errors among them.
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        match field.name() {
            "message" => self.text += &format!(" {value:?}"),
            name if self.allows(name) => self.push(field, value),
            _ => self.push(field, &format_args!("<redacted>")),
        }
    }
}
