//! Tests of `src/currency.rs`.

use rowlock_cluster_import::currency::Currency;

#[test]
fn code_that_is_not_three_capitals_is_refused() {
    for wrong in ["", "eur", "EURO", "E1R"] {
        wrong.parse::<Currency>().expect_err(wrong);
    }
}
