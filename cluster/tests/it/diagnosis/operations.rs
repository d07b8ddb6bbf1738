//! Tests of `admin/src/diagnosis/findings/operations.rs`.

use rowlock_client::CLUSTER;
use rowlock_client::operations::draft;
use rowlock_cluster_admin::diagnosis::facts::Facts;
use rowlock_cluster_admin::operations::{DESCRIBED_MAX, overdue_among};
use rowlock_proto::{EventId, RequestKey};

use crate::diagnosis::findings::{NOW_S, check};

const EVENT: EventId = EventId(7);

/// Adds operations that began an hour ago, and whose last progress is `stuck_s` old.
fn stuck(count: u128, stuck_s: u32, failure: &str) -> impl FnOnce(&mut Facts) {
    let ago = |seconds: u32| u64::from(NOW_S - seconds) * 1_000;
    let operation = move |key| {
        let subject = (EVENT.slot(), EVENT.0);
        let mut operation = draft(subject, RequestKey(key), CLUSTER, "send-message", Vec::new());
        operation.begun_ms = ago(3_600);

        let standing = &mut operation.standing;
        (standing.progressed_ms, standing.failure) = (ago(stuck_s), failure.to_owned());
        (standing.done, standing.total) = (40, 120);
        operation
    };

    move |facts| {
        facts.overdue_operations = overdue_among((0..count).map(operation), ago(0));
        facts.overdue_operations.iter_mut().for_each(|it| it.subject = Some(EVENT.to_string()));
    }
}

#[test]
fn operation_that_makes_progress_is_no_fault_however_old_it_is() {
    check(stuck(1, 60, "unavailable"), &[], "The cluster is healthy.");
}

#[test]
fn overdue_operation_is_named_with_its_reason_and_the_next_step() {
    const FOUND: &[&str] = &["operation-overdue"];
    let what = format!(
        "(send-message of {EVENT}) began 60 minutes ago, and has been stuck at 40 of 120 for 5 minutes"
    );

    check(stuck(1, 300, "unavailable"), FOUND, &what);
    check(stuck(1, 300, "unavailable"), FOUND, "failed with `unavailable`");
    check(stuck(1, 300, ""), FOUND, "Check that an API server runs");
    check(stuck(1, 300, "internal\u{1b}"), FOUND, "rowctl debug bundle");
}

#[test]
fn only_the_oldest_of_many_are_described() {
    check(stuck(25, 300, ""), &["operation-overdue"; DESCRIBED_MAX], "15 later ones");
}
