//! Tests of `src/seal.rs`.

use std::collections::BTreeMap;

use rowlock_cluster_backup::seal::{check_no_lags, needs_every_change};

#[test]
fn consumer_that_is_behind_at_the_seal_is_named() {
    check_no_lags(&BTreeMap::new()).unwrap();
    let lags = BTreeMap::from([("letters".to_owned(), 2), ("webhooks".to_owned(), 3)]);
    let said = check_no_lags(&lags).unwrap_err().to_string();
    assert!(said.contains("letters lacks 2 changes, webhooks lacks 3 changes"), "{said}");
}

#[test]
fn seal_does_not_wait_for_consumers_that_only_choose_a_server() {
    for name in ["api-reconciler", "api-reconciler.stripe.test", "api-buyer-expiry.30"] {
        assert!(!needs_every_change(name), "{name}");
    }
    for name in ["letters", "webhooks", "api-reconciler-of-ours"] {
        assert!(needs_every_change(name), "{name}");
    }
}
