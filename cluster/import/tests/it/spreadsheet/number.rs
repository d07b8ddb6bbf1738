//! Tests of `src/spreadsheet/number.rs`.

use rowlock_cluster_import::spreadsheet::number::shown;

#[test]
fn numbers_are_what_the_spreadsheet_shows() {
    for (number, format, expected) in [
        (19.3, "0.00", "19.30"),
        (19.3, "General", "19.3"),
        (39.0 * 1.1, "General", "42.9"),
        (39.0 * 1.1, "0.00", "42.90"),
        (100.0 / 3.0, "#,##0.00", "33.33"),
        (1.005, "0.00", "1.01"),
        (0.5, "#.##", "0.5"),
        (12.5, "0.000", "12.50"),
        (7.0, "000", "007"),
        (1250.0, r"#,##0.00\ [$€-407];[Red]\-#,##0.00", "1250.00 €"),
        (-5.0, r#"_("$"* #,##0.00_)"#, "-$5.00"),
        (20.0, r#"0.00" Uhr""#, "20.00 Uhr"),
        (0.5, "0%", "50%"),
        (4_006_381_333_931.0, "0.00E+00", "4006381333931"),
        (1.25e17, "0", "1.25E+17"),
    ] {
        assert_eq!(shown(number, format), expected, "{format}");
    }
}
