//! Tests of `src/cmd/clock.rs`.

use rowlock_cluster::cmd::clock::parse;
use rowlock_cluster_base::error::Usage;

#[test]
fn a_time_is_read_to_the_minute_or_the_second() {
    assert_eq!(parse("1970-01-01T00:01Z").unwrap(), 60_000_000);
    assert_eq!(parse("1970-01-01T01:00:07+01:00").unwrap(), 7_000_000);
    assert!(parse("20:15").unwrap_err().is::<Usage>());
    assert!(parse("1969-12-31T23:59Z").unwrap_err().is::<Usage>());
}
