//! Tests of `src/time.rs`.

use rowlock_cluster_backup::time::At;

#[test]
fn time_needs_a_zone() {
    let expected = Ok(At::Time("2026-12-21T13:02:00Z".parse().unwrap()));
    for text in
        ["2026-12-21T13:02:00.0009Z", "2026-12-21 14:02+01:00", "2026-12-21T14:02[Europe/Berlin]"]
    {
        assert_eq!(text.parse(), expected, "{text}");
    }
    for text in ["2026-12-21T14:02:00", "2026-12-21"] {
        assert!(text.parse::<At>().unwrap_err().contains("time zone is missing"), "{text}");
    }
    assert!("2026-10-25T02:30[Europe/Berlin]".parse::<At>().unwrap_err().contains("ambiguous"));
    assert!("14:02".parse::<At>().is_err());
    assert_eq!("latest".parse(), Ok(At::Latest));
}
