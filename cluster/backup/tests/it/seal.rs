//! Tests of `src/seal.rs`.

use std::collections::BTreeMap;

use rowlock_cluster_backup::seal::check_no_lags;

#[test]
fn consumer_that_is_behind_at_the_seal_is_named() {
    check_no_lags(&BTreeMap::new()).unwrap();
    let lags = BTreeMap::from([("letters".to_owned(), 2), ("webhooks".to_owned(), 3)]);
    let said = check_no_lags(&lags).unwrap_err().to_string();
    assert!(said.contains("letters lacks 2 changes, webhooks lacks 3 changes"), "{said}");
}
