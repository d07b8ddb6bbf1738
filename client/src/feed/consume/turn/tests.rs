use super::*;

const PACE: Pace = Pace {
    lease: Duration::from_secs(30),
    acknowledge_every: Duration::from_secs(1),
    pause_min: Duration::from_millis(100),
    pause_max: Duration::from_secs(2),
};

/// A turn that has the first lease from the beginning on, everything up to 10 being done.
fn working() -> (Turn, Instant) {
    let start = Instant::now();
    let mut turn = Turn::new(PACE, start);
    assert_eq!(turn.next(start), Step::Lease);
    turn.leased(start, 1, 10);
    (turn, start)
}

const fn s(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

#[test]
fn who_has_no_lease_asks_again_in_a_while() {
    let start = Instant::now();
    let mut turn = Turn::new(PACE, start);
    turn.lost(start);
    assert_eq!(turn.next(start), Step::Wait(start + PACE.lease / 4));
    assert_eq!(turn.next(start + s(8)), Step::Lease);
    assert_eq!((turn.lease(), turn.done()), (None, None));
}

#[test]
fn what_is_handled_is_acknowledged_together() {
    let (mut turn, start) = working();
    assert_eq!(turn.next(start), Step::Work(start + s(10)), "nothing to acknowledge");
    turn.handled(12);
    turn.handled(15);
    assert_eq!(turn.next(start), Step::Work(start + s(1)));
    assert_eq!(turn.next(start + s(1)), Step::Acknowledge(15));
    turn.handled(17);
    turn.acknowledged(15, start + s(1));
    assert_eq!(turn.next(start + s(1)), Step::Work(start + s(2)));
    assert_eq!(turn.next(start + s(2)), Step::Acknowledge(17));
    turn.acknowledged(17, start + s(2));
    assert_eq!(turn.next(start + s(2)), Step::Work(start + s(10)));
}

#[test]
fn a_lease_is_renewed_early_and_counted_from_the_asking() {
    let (mut turn, start) = working();
    assert_eq!(turn.next(start + s(10)), Step::Lease);
    // The answer took two seconds.
    turn.leased(start + s(10), 1, 3);
    assert_eq!(turn.done(), Some(10), "an answer that was held up does not lead back");
    assert_eq!(turn.next(start + s(12)), Step::Work(start + s(20)));
    turn.unanswered(start + s(20));
    let again = start + s(20) + PACE.pause_min;
    assert_eq!(turn.next(start + s(20)), Step::Work(again), "what is left is still ours");
    assert_eq!(turn.next(again), Step::Lease);
}

#[test]
fn renewal_can_be_brought_forward_but_neither_delayed_nor_made_at_once() {
    for (chosen, expected) in [(s(4), s(4)), (s(11), s(10)), (s(0), PACE.pause_min)] {
        let (mut turn, start) = working();
        turn.advance_renewal(start, |_, _| start + chosen);
        assert_eq!(turn.next(start), Step::Work(start + expected));
    }
}

#[test]
fn who_gets_no_answer_gives_up_before_another_begins() {
    let (mut turn, start) = working();
    turn.handled(12);
    let end = start + PACE.lease;
    let mut now = start + s(10);
    while now < end {
        match turn.next(now) {
            Step::Lease | Step::Acknowledge(_) => turn.unanswered(now),
            Step::Work(until) => {
                assert!(until <= end);
                now = until;
            }
            Step::Wait(_) | Step::ReadLease | Step::Yield => panic!("there is work"),
        }
    }
    assert_eq!(turn.next(now), Step::Lease);
    assert_eq!((turn.lease(), turn.done()), (None, None), "its work is over");
    // Another holder had the lease meanwhile, and handled more.
    turn.leased(now, 3, 99);
    assert_eq!((turn.lease(), turn.done()), (Some(3), Some(99)));
}

#[test]
fn a_new_number_begins_where_the_cluster_says() {
    let (mut turn, start) = working();
    turn.handled(50);
    // Nobody took over, but the old lease is over: what was not acknowledged is read again.
    turn.leased(start + s(31), 2, 10);
    assert_eq!((turn.lease(), turn.done()), (Some(2), Some(10)));
}

#[test]
fn handling_that_fails_rests_longer_each_time_and_renews_meanwhile() {
    let (mut turn, start) = working();
    let mut rests = Vec::new();
    for _ in 0..7 {
        turn.failed(start);
        match turn.next(start) {
            Step::Wait(until) => rests.push((until - start).as_millis()),
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(rests, [100, 200, 400, 800, 1_600, 2_000, 2_000]);
    turn.handled(11);
    turn.acknowledged(11, start);
    turn.failed(start + s(9));
    assert_eq!(turn.next(start + s(10)), Step::Lease, "a rest is no reason to lose the lease");
}

/// Returns the next step while the preferred process waits.
fn next_when_awaited(turn: &mut Turn, now: Instant) -> Step {
    let usual = turn.next(now);
    turn.hand_over(usual, now)
}

#[test]
fn handover_acknowledges_before_it_yields() {
    let (mut turn, start) = working();
    turn.began(12);
    turn.handled(12);
    assert_eq!(next_when_awaited(&mut turn, start), Step::Acknowledge(12));

    turn.unanswered(start);
    assert!(matches!(next_when_awaited(&mut turn, start), Step::Work(_)));
    let again = start + PACE.pause_min;
    assert_eq!(next_when_awaited(&mut turn, again), Step::Acknowledge(12));

    turn.acknowledged(12, again);
    assert_eq!(next_when_awaited(&mut turn, again), Step::Yield);
}

#[test]
fn handover_waits_until_a_failed_step_is_finished() {
    let (mut turn, start) = working();
    turn.began(20);
    turn.failed(start);
    assert_eq!(next_when_awaited(&mut turn, start), Step::Wait(start + PACE.pause_min));

    // The changes come again in two steps.
    let now = start + s(2);
    turn.began(15);
    turn.handled(15);
    turn.acknowledged(15, now);
    assert!(matches!(next_when_awaited(&mut turn, now), Step::Work(_)));

    turn.handled(20);
    assert_eq!(next_when_awaited(&mut turn, now), Step::Acknowledge(20));
}

#[test]
fn handover_does_not_delay_a_renewal() {
    let (mut turn, start) = working();
    turn.handled(12);
    assert_eq!(next_when_awaited(&mut turn, start + s(10)), Step::Lease);
}

#[test]
fn preferred_process_reports_waiting_only_while_the_shard_answers() {
    let start = Instant::now();
    let mut turn = Turn::new(PACE, start);
    turn.set_rank(Some(0));
    assert_eq!(turn.status(), LeaseStatus::Idle);

    turn.lost(start);
    assert_eq!(turn.status(), LeaseStatus::Waiting);
    turn.unanswered(start);
    assert_eq!(turn.status(), LeaseStatus::Idle);

    turn.lost(start);
    turn.set_rank(Some(1));
    assert_eq!(turn.status(), LeaseStatus::Idle);
    turn.leased(start, 1, 10);
    assert_eq!(turn.status(), LeaseStatus::Holding);
}
