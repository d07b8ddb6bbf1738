//! Tests of `src/base/log/recent.rs`.

use std::path::Path;

use rowlock_node::base::log::recent::{LINE_BYTES_MAX, LINES_MAX, Recent, TEXT_FIELDS_OF_MODULES};
use rowlock_proto::log::AUDIT;
use tracing_subscriber::layer::SubscriberExt as _;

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
        tracing::warn!(target: "rowlock_node::a", step = "é".repeat(LINE_BYTES_MAX), "first");
        (0..2 * LINES_MAX)
            .for_each(|number| tracing::debug!(target: "rowlock_node::a", number, "more"));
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
        let path = Path::new("../src").join(module.replace("::", "/"));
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
    let crates =
        ["..", "../../raft-store", "../../cluster/shared/tls", "../../cluster/shared/process"];
    let calls: usize = crates.iter().map(|it| check_sources(&Path::new(it).join("src"))).sum();
    assert!(calls > 50, "only {calls} calls were found");
}
