//! Tests of `src/service/schedule.rs`.

use jiff::Timestamp;
use rowlock_cluster_backup::service::schedule::{DAY, Schedule, backoff, interval, time_of_day};

fn at(time: &str) -> Timestamp {
    format!("2027-01-{time}:00Z").parse().unwrap()
}

fn schedule(every: &str, from: &str) -> Schedule {
    Schedule { backup_every: interval(every).unwrap(), backup_at: time_of_day(from).ok() }
}

#[test]
fn next_backup_follows_from_the_location_alone() {
    for (every, from, began, unfinished, due) in [
        ("24h", "", &["09T11:00", "10T11:00"][..], None, "11T11:00"),
        ("1d", "03:00", &["10T11:00"], None, "11T03:00"),
        ("1d", "03:00", &["10T03:00"], None, "11T03:00"),
        ("6h", "03:00", &["10T11:00"], None, "10T15:00"),
        // Missed while the service was down.
        ("1d", "03:00", &["02T03:00"], None, "03T03:00"),
        // A wrong clock.
        ("1d", "", &["09T11:00", "29T11:00"], Some("29T12:00"), "10T11:00"),
        // Another service is at work, or attempts keep breaking off.
        ("1d", "", &["09T11:00"], Some("10T11:59"), "10T11:30"),
        ("1d", "", &["09T11:00"], Some("09T12:00"), "10T11:00"),
    ] {
        let began = began.iter().map(|it| at(it));
        assert_eq!(schedule(every, from).next(began, unfinished.map(at), at("10T12:00")), at(due));
    }
}

#[test]
fn unclear_times_are_refused() {
    for text in ["", "24", "0s", "-1h", "10ms", "1mo", "366d", "03:00:00"] {
        assert!(interval(text).is_err(), "{text}");
    }
    for text in ["3", "24:00", "03:00+01:00"] {
        assert!(time_of_day(text).is_err(), "{text}");
    }
    assert!(!schedule("7h", "03:00").fits_days() && schedule("7d", "03:00").fits_days());
}

#[test]
fn pauses_grow_to_their_limit() {
    assert_eq!([1, 2, 3, u32::MAX].map(|it| backoff(it, DAY).as_secs()), [1, 3, 9, 86_400]);
}
