use super::*;

const LEASE: Duration = Duration::from_secs(20);
const READER: &str = "api-1";

const fn s(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn held_by(holder: &str, until_ms: u64) -> Option<Lease> {
    Some(Lease { number: 7, holder: holder.to_owned(), until_ms })
}

/// Returns the time until a process of this rank requests the lease, if it does so within an hour. `lease_at` gives the
/// lease for each time since the start.
fn time_until_request(rank: u32, lease_at: impl Fn(Duration) -> Option<Lease>) -> Option<Duration> {
    let start = Instant::now();
    let mut waiting = Waiting::new(LEASE, start);
    loop {
        match waiting.next(Some(rank)) {
            (_, due) if due > start + s(3_600) => return None,
            (Call::Request, due) => return Some(due - start),
            (Call::Read, due) => waiting.read(lease_at(due - start).as_ref(), READER, due),
        }
    }
}

#[test]
fn preferred_or_unranked_process_requests_at_once() {
    let start = Instant::now();
    let mut waiting = Waiting::new(LEASE, start);
    assert_eq!(waiting.next(Some(0)), (Call::Request, start));
    assert_eq!(waiting.next(None), (Call::Request, start));

    waiting.refused(start);
    assert_eq!(waiting.next(Some(0)), (Call::Request, start + s(1)));
    assert_eq!(waiting.next(None), (Call::Request, start + s(5)));
}

#[test]
fn standby_never_requests_a_lease_that_is_renewed() {
    let renewed = |time: Duration| held_by("api-2", time.as_secs() / 7);
    for rank in [1, 2, 499] {
        assert_eq!(time_until_request(rank, renewed), None);
    }
}

#[test]
fn standby_leaves_a_free_lease_to_the_preferred_process_at_first() {
    let handed_over = |time: Duration| held_by("api-2", time.as_secs()).filter(|_| time >= s(2));
    assert_eq!(time_until_request(1, handed_over), None);
    assert_eq!(time_until_request(1, |_| None), Some(s(5)));
}

#[test]
fn standby_of_any_rank_requests_the_lease_of_a_dead_holder() {
    let dead = |_| held_by("api-2", 1_000);
    assert_eq!(time_until_request(1, dead), Some(s(25)));
    assert_eq!(time_until_request(2, dead), Some(s(30)));
    assert_eq!(time_until_request(u32::MAX, dead), Some(s(300)));
}

#[test]
fn standby_requests_its_own_lease_at_once() {
    assert_eq!(time_until_request(3, |_| held_by(READER, 1_000)), Some(s(0)));
}

#[test]
fn outage_does_not_count_towards_an_abandoned_lease() {
    let (start, lease) = (Instant::now(), held_by("api-2", 1_000));
    let mut waiting = Waiting::new(LEASE, start);
    waiting.read(lease.as_ref(), READER, start);
    waiting.unread(start + s(60));
    waiting.read(lease.as_ref(), READER, start + s(65));
    assert_eq!(waiting.next(Some(1)), (Call::Read, start + s(70)));
}

#[test]
fn refused_standby_reads_again() {
    let start = Instant::now();
    let mut waiting = Waiting::new(LEASE, start);
    waiting.read(None, READER, start);
    waiting.read(None, READER, start + s(5));
    waiting.refused(start + s(5));
    assert_eq!(waiting.next(Some(1)), (Call::Read, start + s(10)));
}

#[test]
fn standbys_of_500_processes_read_less_than_three_times_a_second() {
    let start = Instant::now();
    let mut waiting = Waiting::new(LEASE, start);
    waiting.refused(start);

    let rate = |rank| (waiting.next(Some(rank)).1 - start).as_secs_f64().recip();
    assert!((1..500).map(rate).sum::<f64>() < 3.0);
}
