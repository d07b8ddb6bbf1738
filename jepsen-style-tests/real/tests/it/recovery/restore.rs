//! Tests of `src/recovery/restore.rs`.

use rowlock_jepsen_real::recovery::restore::has_only_divided_moves;
use serde_json::{Value, json};

#[test]
fn failed_verification_is_excused_only_by_unmatched_shares() {
    assert!(has_only_divided_moves(&json!({"ok": false, "unmatched_shares": 1})));
    assert!(!has_only_divided_moves(&json!({"ok": false, "unmatched_shares": 0})));
    assert!(!has_only_divided_moves(&Value::Null));
}
