//! Tests of `admin/src/diagnosis/findings/backup_service.rs`.

use rowlock_cluster_admin::diagnosis::facts::Facts;
use rowlock_cluster_admin::diagnosis::findings::{Report, Severity, StepKind};

use crate::diagnosis::commands::{expect_backup_service, first_steps, with_folder};
use crate::diagnosis::findings::{NOW_S, all, healthy, metrics};

const LOCATION: &str = "s3://backups/my shop";

/// Gives a cluster that has run for an hour an expected backup service, and node 1 these metrics.
fn expect(facts: &mut Facts, text: &str) {
    with_folder(facts);
    expect_backup_service(facts);
    all(facts, |node| node.status.uptime_ms = 3_600_000);
    metrics(facts, 1, &format!("rowlock_last_backup_timestamp_seconds {NOW_S}\n{text}"));
}

fn report(location: &str, archive_age_s: u32, report_age_s: Option<u32>) -> String {
    let label = format!("{{location=\"{location}\"}}");
    let age =
        report_age_s.map(|age_s| format!("rowlock_log_archive_report_age_seconds{label} {age_s}"));
    let covered_s = NOW_S - archive_age_s;
    format!(
        "rowlock_log_archive_covered_timestamp_seconds{label} {covered_s}\n{}",
        age.unwrap_or_default()
    )
}

fn severity(change: impl FnOnce(&mut Facts)) -> Option<Severity> {
    let mut facts = healthy();
    change(&mut facts);
    let mut findings = Report::of(&facts).findings.into_iter();
    findings.find(|finding| finding.kind == "backup-service-down").map(|finding| finding.severity)
}

#[test]
fn expected_service_that_does_not_report_is_a_fault() {
    for (text, expected) in [
        (report(LOCATION, 2, Some(2)), None),
        // The store is slow, which other findings report.
        (report(LOCATION, 600, Some(2)), None),
        (report(LOCATION, 40, Some(40)), Some(Severity::Fault)),
        (report("s3://backups/old", 2, Some(2)), Some(Severity::Fault)),
        (String::new(), Some(Severity::Fault)),
        // Nodes of 0.2.0 do not know the age of a report.
        (report(LOCATION, 40, None), None),
        (report(LOCATION, 600, None), Some(Severity::Fault)),
    ] {
        assert_eq!(severity(|facts| expect(facts, &text)), expected, "{text}");
    }

    let cures = first_steps(|facts| expect(facts, ""), StepKind::Cure);
    assert_eq!(cures, ["rowctl cluster apply --restart c --context shop"]);

    let mut facts = healthy();
    expect(&mut facts, "");
    assert!(Report::of(&facts).text().contains("the backup service of machine c is down"));
}

#[test]
fn service_of_a_new_cluster_has_time_for_its_first_report() {
    let new = |facts: &mut Facts| {
        expect(facts, "");
        metrics(facts, 1, "rowlock_last_backup_timestamp_seconds 0");
        all(facts, |node| node.status.uptime_ms = 3_000);
    };
    assert_eq!(severity(new), Some(Severity::Advice));
}
