use super::*;

#[test]
fn code_travels_in_the_metadata_under_its_released_name() {
    let names = ["feed-compacted", "unknown-change", "placement-changed", "node-wiped"];
    for (code, name) in FailureCode::ALL.into_iter().zip(names) {
        let status = code.attach(Status::aborted("any words"));
        assert_eq!(status.metadata().get("rowlock-failure").unwrap(), name);

        let failure = Failure::of(&status).unwrap();
        assert!(code.matches(&failure));
        assert_eq!(failure.to_string(), "any words");
    }
}

#[test]
fn status_without_a_known_code_has_none() {
    let mut status = Status::failed_precondition("compacted");
    assert_eq!(FailureCode::of(&status), None);

    status.metadata_mut().insert(CODE_KEY, MetadataValue::from_static("later"));
    assert_eq!(FailureCode::of(&status), None);
}
