//! Bounded buffer of the latest log lines, for debug bundles.
//!
//! A bundle leaves the operator's hands, so the buffer stores only what an allow-list names:
//! - our own messages, which are literals (a test reads the sources), and fields that are numbers or booleans;
//! - the text fields in [`TEXT_FIELDS`] and [`TEXT_FIELDS_OF_MODULES`]. Any other shows as `<redacted>`;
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
const LINES_MAX: usize = 2_000;
const LINE_BYTES_MAX: usize = 1_000;

/// Fields that describe the cluster, wherever they are logged.
const TEXT_FIELDS: &[&str] = &[
    "alarm", "at", "call", "cluster", "filter", "leader", "node", "nodes", "replica", "retry",
    "shard", "step", "task", "until", "version",
];
/// Fields that are safe in these modules, which never see commands or users. Elsewhere an error may quote a command.
const TEXT_FIELDS_OF_MODULES: &[(&str, &[&str])] = &[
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
pub(super) struct Recent(Arc<Mutex<Lines>>);

#[derive(Debug, Default)]
struct Lines {
    count: u64,
    /// Each line has its number, by which the two queues are merged.
    important: VecDeque<(u64, String)>,
    verbose: VecDeque<(u64, String)>,
}

impl Recent {
    /// Returns the lines, the oldest first.
    pub(super) fn lines(&self) -> Vec<String> {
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

#[cfg(test)]
mod tests {
    use std::path::Path;

    use tracing_subscriber::layer::SubscriberExt as _;

    use super::*;

    /// Returns the buffer's lines after `log`, without their times.
    fn recorded(log: impl FnOnce()) -> Vec<String> {
        let recent = Recent::default();
        tracing::subscriber::with_default(tracing_subscriber::registry().with(recent.clone()), log);
        recent.lines().iter().map(|line| line.split_once(' ').unwrap().1.trim().into()).collect()
    }

    #[test]
    fn only_allowed_fields_are_stored() {
        let secret = "ann@example.org";
        let lines = recorded(|| {
            let _span = tracing::info_span!("call", secret).entered();
            tracing::warn!(target: "rowlock_node::a", shard = %3, commands = 7, error = secret, "lost");
            tracing::debug!(target: "rowlock_node::a", request = ?secret, user = 1_u128 << 90, "answers");
            tracing::info!(target: "rowlock_node::net::peer", reason = "reset", "down");
            tracing::info!(target: "rowlock_node::net::peers", reason = secret, "down");
            tracing::info!(target: AUDIT, who = %secret, call = "Cluster/Stop", "called");
            tracing::debug!(target: "h2::codec", secret);
            tracing::error!(target: "openraft::core", node = secret, "failed");
        });
        let expected = [
            "WARN rowlock_node::a: lost shard=3 commands=7 error=<redacted>",
            "DEBUG rowlock_node::a: answers request=<redacted> user=<redacted>",
            "INFO rowlock_node::net::peer: down reason=\"reset\"",
            "INFO rowlock_node::net::peers: down reason=<redacted>",
            "INFO audit: called who=<redacted> call=\"Cluster/Stop\"",
        ];
        assert_eq!((&lines[..5], lines.len()), (&expected.map(str::to_owned)[..], 6));
        let number = lines[5].strip_prefix("ERROR openraft::core: <redacted> line=").unwrap();
        assert!(number.parse::<u32>().is_ok(), "{number}");
    }

    #[test]
    fn buffer_is_bounded_and_debug_lines_do_not_evict_warnings() {
        let lines = recorded(|| {
            tracing::warn!(step = "é".repeat(LINE_BYTES_MAX), "first");
            (0..2 * LINES_MAX).for_each(|number| tracing::debug!(number, "more"));
        });
        assert_eq!(lines.len(), LINES_MAX + 1);
        assert!(lines[0].contains("first") && lines[0].len() <= LINE_BYTES_MAX);
        assert!(lines[1].ends_with(&format!("number={LINES_MAX}")), "{}", lines[1]);
    }

    /// A module that has moved would lose its fields in debug bundles unnoticed.
    #[test]
    fn modules_with_safe_fields_exist() {
        let modules = TEXT_FIELDS_OF_MODULES.iter().map(|(module, _)| module);
        for module in modules.filter_map(|it| it.strip_prefix("rowlock_node::")) {
            let path = Path::new("src").join(module.replace("::", "/"));
            assert!(path.is_dir() || path.with_extension("rs").is_file(), "{module}");
        }
    }

    /// Returns true if a literal among a macro's own arguments has a placeholder. `call` begins after its parenthesis.
    fn is_formatted(call: &str) -> bool {
        let (mut depth, mut in_literal, mut characters) = (0, false, call.chars());
        while let Some(character) = characters.next() {
            match (character, in_literal) {
                ('\\', true) => _ = characters.next(),
                ('"', _) => in_literal = !in_literal,
                ('{', true) if depth == 0 => return true,
                ('(', false) => depth += 1,
                (')', false) if depth == 0 => break,
                (')', false) => depth -= 1,
                _ => {}
            }
        }
        false
    }

    /// Checks the log calls below `path`, and returns their number.
    fn check_sources(path: &Path) -> usize {
        if path.is_dir() {
            return path.read_dir().unwrap().map(|it| check_sources(&it.unwrap().path())).sum();
        }
        let source = String::from_utf8_lossy(&std::fs::read(path).unwrap()).into_owned();
        let macros = ["error", "warn", "info", "debug", "trace"].map(|name| format!("{name}!("));
        let calls: Vec<_> = macros.iter().flat_map(|name| source.split(name).skip(1)).collect();
        for call in &calls {
            let start: String = call.chars().take(120).collect();
            assert!(!is_formatted(call), "{}: put values into fields: {start}", path.display());
        }
        calls.len()
    }

    #[test]
    fn log_messages_of_a_node_are_literals() {
        assert!(is_formatted(r#"shard, "no \"user\" {name}");"#));
        assert!(!is_formatted(r#"error = format!("{error:#}"), "failed"); f("{x}")"#));
        let crates = [".", "../raft-store", "../cluster/shared/tls", "../cluster/shared/process"];
        let calls: usize = crates.iter().map(|it| check_sources(&Path::new(it).join("src"))).sum();
        assert!(calls > 50, "only {calls} calls were found");
    }
}
