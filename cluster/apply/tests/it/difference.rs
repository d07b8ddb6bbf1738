//! Tests of `src/difference.rs`.

use rowlock_cluster_apply::difference::{between, lines};

fn shown(file: &str, old: &str, new: &str) -> Vec<String> {
    lines(&between("a", file, Some(old), Some(new)))
}

#[test]
fn settings_are_shown_with_their_old_and_new_values_and_all_their_machines() {
    let old = "ROWLOCK_NODE_FLAGS=\"\n  --shards 3 --replicas 3\n  --zone a\n\"\nROWLOCK_SETTINGS_HASH=\"1\"\n";
    let new =
        "ROWLOCK_NODE_FLAGS=\"\n  --shards 3 --replicas 3\n  --zone b\n  --feed-changes=9\n\"\n";
    let differences =
        ["a", "b"].map(|machine| between(machine, "node.conf", Some(old), Some(new))).concat();

    assert_eq!(
        lines(&differences),
        ["a, b: node.conf: feed-changes: (none) → 9", "a, b: node.conf: zone: a → b"]
    );
    assert_eq!(
        shown("api.env", "ROWLOCK_SETTINGS_HASH=\"1\"\n", "ROWLOCK_SETTINGS_HASH=\"2\"\n"),
        [""; 0]
    );
}

#[test]
fn secrets_are_hidden() {
    for (file, new, expected) in [
        (
            "backup.conf",
            "AWS_SECRET_ACCESS_KEY=\"hunter2\"",
            "AWS_SECRET_ACCESS_KEY: (none) → (hidden)",
        ),
        ("api.env", "HTTPS_PROXY=\"hunter2\"", "HTTPS_PROXY: (none) → (hidden)"),
        ("api.env", "AWS_ENDPOINT_URL=\"https://u:hunter2@s3\"", "→ https://…@s3"),
        ("api.toml", "smtp-url = 'smtps://u:hun/ter2@mail'", "→ smtps://…@mail"),
        ("api.toml", "otlp-url = 'https://traces/hunter2?key=hunter2'", "→ https://traces/…"),
        ("api.toml", "damaged = hunter2", "a: api.toml is changed"),
        ("ticket.key", "hunter2", "a: ticket.key is changed"),
    ] {
        let text = shown(file, "", new).concat();
        assert!(text.ends_with(expected) && !text.contains("ter2"), "{text}");
    }
}
