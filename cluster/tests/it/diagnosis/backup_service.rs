//! Tests of `admin/src/diagnosis/findings/backup_service.rs`.

use std::time::Duration;

use rowlock_cluster_admin::diagnosis::facts::Facts;
use rowlock_cluster_admin::diagnosis::findings::{Report, Severity, StepKind};
use rowlock_cluster_admin::diagnosis::starting::settled_facts;
use rowlock_cluster_base::reporter::Reporter;
use tokio::time::Instant;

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

fn report(location: &str, archive_age_s: u32, report_age_s: u32) -> String {
    let label = format!("{{location=\"{location}\"}}");
    let covered_s = NOW_S - archive_age_s;
    format!(
        "rowlock_log_archive_covered_timestamp_seconds{label} {covered_s}\n\
         rowlock_log_archive_report_age_seconds{label} {report_age_s}"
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
        (report(LOCATION, 2, 2), None),
        // The store is slow, which other findings report.
        (report(LOCATION, 600, 2), None),
        (report(LOCATION, 40, 40), Some(Severity::Fault)),
        (report("s3://backups/old", 2, 2), Some(Severity::Fault)),
        (String::new(), Some(Severity::Fault)),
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

#[test]
fn second_archive_that_has_stopped_is_a_fault_unless_the_backups_have_moved_from_there() {
    const OTHER: &str = "s3://other";
    let finding = |was_in_file: bool| {
        let mut facts = healthy();
        let makes_backups =
            format!("rowlock_backup_task_failing{{location=\"{LOCATION}\",task=\"backup\"}} 0");
        let lines = [report(LOCATION, 2, 2), makes_backups, report(OTHER, 600, 600)];
        expect(&mut facts, &lines.join("\n"));
        let inventory = facts.target.inventory.as_mut().unwrap();
        inventory.backup_locations.extend(was_in_file.then(|| OTHER.to_owned()));

        let mut findings = Report::of(&facts).findings.into_iter();
        let found = findings.find(|finding| finding.kind.starts_with("archive-")).unwrap();
        assert!(found.steps.iter().all(|step| step.kind != StepKind::Cure));
        (found.kind, found.severity)
    };
    assert_eq!(finding(false), ("archive-lagging".to_owned(), Severity::Fault));
    assert_eq!(finding(true), ("archive-unused".to_owned(), Severity::Advice));
}

/// Returns the verdict on a cluster whose service first reports after so many seconds, and the seconds that it took.
async fn verdict(last_backup_s: u32, first_report_s: u64) -> (bool, u64) {
    let began = Instant::now();
    let collect = async || {
        let has_reported = began.elapsed() >= Duration::from_secs(first_report_s);
        let reported = if has_reported { report(LOCATION, 0, 0) } else { String::new() };

        let mut facts = healthy();
        expect(&mut facts, "");
        let text = format!("rowlock_last_backup_timestamp_seconds {last_backup_s}\n{reported}");
        metrics(&mut facts, 1, &text);
        anyhow::Ok(facts)
    };

    let facts = settled_facts(collect, Reporter::SILENT).await.unwrap();
    (Report::of(&facts).healthy, began.elapsed().as_secs())
}

#[tokio::test(start_paused = true)]
async fn doctor_waits_for_the_first_report_only_in_a_cluster_without_a_backup() {
    assert_eq!(verdict(0, 0).await, (true, 0));
    assert_eq!(verdict(0, 6).await, (true, 6));
    assert_eq!(verdict(0, 600).await, (false, 30));
    assert_eq!(verdict(NOW_S, 6).await, (false, 0));
}
