//! Tests of `src/sale.rs`.

use rowlock_cluster_import::sale::{HOUR_MS, SaleRule};

const DAY_MS: u64 = 24 * HOUR_MS;

#[test]
fn rules_name_an_instant() {
    let date_ms = 1_800_000_000_000;
    let check = |rule: &str, expected: Result<u64, &str>| {
        let rule: SaleRule = rule.parse().expect("a rule");
        let start = rule.start_ms(date_ms, "America/New_York", date_ms - DAY_MS);
        assert_eq!(start.as_ref().map_err(String::as_str), expected.as_ref().map_err(|e| *e));
    };
    check("90d-before", Ok(date_ms - 90 * DAY_MS));
    check("2w-before", Ok(date_ms - 14 * DAY_MS));
    check("12h-before", Ok(date_ms - DAY_MS / 2));
    check("now", Ok(date_ms - DAY_MS));
    check("2026-01-02", Ok(1_767_312_000_000 + 5 * HOUR_MS));
    check("2026-01-02T10:00", Ok(1_767_312_000_000 + 15 * HOUR_MS));
    check("2026-01-02T10:00:00+01:00", Ok(1_767_312_000_000 + 9 * HOUR_MS));
    check("2036-01-02", Err("the sale would start after the event"));
}

#[test]
fn invalid_rule_is_refused() {
    for wrong in ["", "90", "d-before", "-1d-before", "9y-before", "1969-01-01", "99999999w-before"]
    {
        wrong.parse::<SaleRule>().expect_err(wrong);
    }
}
