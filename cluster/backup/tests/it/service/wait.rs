//! Tests of `src/service/wait.rs`.

use rowlock_cluster_admin::diagnosis::archive_reports::ArchiveReport;
use rowlock_cluster_backup::service::wait::{Stage, Watch};

fn report(covered: u32, failing: &[&'static str]) -> ArchiveReport<'static> {
    ArchiveReport {
        covered: Some(covered.into()),
        makes_backups: true,
        failing: failing.to_vec(),
        ..ArchiveReport::default()
    }
}

#[test]
fn only_a_new_report_without_open_work_ends_the_wait() {
    let mut watch = Watch::default();
    for covered in [100, 100, 500, 501] {
        assert_eq!(watch.observe(&report(covered, &[])), Stage::Unknown);
    }

    let failing = |task: &str| Stage::Failing(vec![task.to_owned()]);
    let without_backup = ArchiveReport { is_broken: true, ..report(505, &["keys"]) };
    assert_eq!(watch.observe(&without_backup), Stage::BackingUp);
    assert_eq!(
        watch.observe(&ArchiveReport { makes_backups: false, ..without_backup }),
        failing("backup")
    );
    assert_eq!(watch.observe(&report(505, &["recipients"])), Stage::BackingUp);
    assert_eq!(watch.observe(&report(505, &["backup", "recipients"])), failing("backup"));
    assert_eq!(watch.observe(&report(505, &["keys"])), failing("keys"));
    let saving_keys = ArchiveReport { is_saving_keys: true, ..report(505, &[]) };
    assert_eq!(watch.observe(&saving_keys), Stage::BackingUp);
    assert_eq!(watch.observe(&report(505, &["history"])), Stage::Contested);
    assert_eq!(watch.observe(&report(505, &["prune"])), Stage::Protected);
}
