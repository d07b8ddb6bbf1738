use super::*;

const ASKED: NodeId = NodeId(1);

fn busy() -> Outcome {
    Outcome::Overloaded { after: Duration::ZERO }
}

#[test]
fn a_named_leader_is_gone_to_at_once_and_later_with_a_pause() {
    let mut route = Route::of_command();
    let hint = Outcome::NotLeader { leader: Some(NodeId(3)) };
    assert_eq!(
        route.next(ASKED, &hint, 0),
        Step::Leader { node: NodeId(3), pause: Duration::ZERO }
    );
    route.next(ASKED, &hint, 0);
    let Step::Leader { pause, .. } = route.next(ASKED, &hint, 0) else {
        panic!("a leader was named")
    };
    assert!(pause > Duration::ZERO);
}

#[test]
fn hint_at_a_failed_node_is_not_followed_until_that_answers_again() {
    let hint = Outcome::NotLeader { leader: Some(ASKED) };
    for failure in [Outcome::Down, Outcome::Lost { sent: false }] {
        let mut route = Route::of_command();
        route.next(ASKED, &failure, 0);
        assert!(matches!(route.next(NodeId(2), &hint, 0), Step::NextReplica { .. }));
        route.next(ASKED, &Outcome::FateUnknown, 0);
        assert!(matches!(route.next(NodeId(2), &hint, 0), Step::Leader { node: ASKED, .. }));
    }
}

#[test]
fn a_wrong_node_means_a_new_map() {
    let mut route = Route::of_query();
    assert_eq!(route.next(ASKED, &Outcome::WrongNode, 9), Step::Refetch { pause: Duration::ZERO });
}

#[test]
fn pauses_grow_to_their_bound_and_follow_hints() {
    let mut route = Route::of_command();
    let mut last = Duration::ZERO;
    for _ in 0..12 {
        let Step::Same { pause } = route.next(ASKED, &busy(), 255) else { panic!("stay and wait") };
        assert!(pause >= last && pause <= PAUSE_MAX);
        last = pause;
    }
    assert_eq!(last, PAUSE_MAX);
    let hint = Outcome::Overloaded { after: Duration::from_millis(900) };
    assert_eq!(route.next(ASKED, &hint, 0), Step::Same { pause: Duration::from_millis(900) });
}

#[test]
fn call_without_a_leader_pauses_briefly_at_first_and_then_backs_off() {
    let mut route = Route::of_command();
    let (mut paused, mut last) = (Duration::ZERO, Duration::ZERO);
    for _ in 0..40 {
        let step = route.next(ASKED, &Outcome::NotLeader { leader: None }, 255);
        let Step::NextReplica { pause } = step else { panic!("{step:?}") };
        assert!(
            paused >= FAILOVER_WAIT || pause <= FAILOVER_PAUSE_MAX,
            "{pause:?} after {paused:?}"
        );
        (paused, last) = (paused + pause, pause);
    }
    assert_eq!(last, PAUSE_MAX);
}

#[test]
fn jitter_spreads_over_half_the_pause() {
    let low = Route::of_command().next(ASKED, &busy(), 0);
    let high = Route::of_command().next(ASKED, &busy(), 255);
    assert_eq!(low, Step::Same { pause: PAUSE_FIRST / 2 });
    assert_eq!(high, Step::Same { pause: PAUSE_FIRST });
}

#[test]
fn unknown_is_said_only_of_commands_that_were_sent() {
    // Every way for a call to end, and whether the outcome is then unknown.
    let check = |outcomes: &[Outcome], cut_off_sent: bool, unknown: bool| {
        let mut route = Route::of_command();
        let mut query = Route::of_query();
        for outcome in outcomes {
            route.next(ASKED, outcome, 0);
            query.next(ASKED, outcome, 0);
        }
        assert_eq!(route.end(cut_off_sent) == Error::Unknown, unknown, "{outcomes:?}");
        assert!(matches!(query.end(cut_off_sent), Error::Unavailable { .. }), "{outcomes:?}");
    };
    check(&[], false, false);
    check(&[], true, true);
    check(&[busy(), Outcome::WrongNode, Outcome::NotLeader { leader: None }], false, false);
    check(&[Outcome::Lost { sent: false }], false, false);
    check(&[Outcome::Lost { sent: true }], false, true);
    // A later attempt that decided nothing does not settle the earlier one.
    check(&[Outcome::Lost { sent: true }, busy()], false, true);
    check(&[Outcome::FateUnknown], false, true);
    check(&[Outcome::Replaced { leader: NodeId(2) }, busy()], false, true);
}

/// Otherwise, each buyer would wait for the whole call timeout to hear that nothing can be sold.
#[test]
fn a_shard_that_is_down_is_given_up_once_every_replica_was_asked() {
    let (gone, sent) = (Outcome::Lost { sent: false }, Outcome::Lost { sent: true });
    let steps = |first: &Outcome| {
        let mut route = Route::of_command();
        let asked = [first, &Outcome::Down, &gone, &Outcome::Down, &gone, &Outcome::Down];
        asked.map(|outcome| route.next(ASKED, outcome, 0) == Step::GiveUp)
    };
    assert_eq!(steps(&gone), [false, false, false, false, false, true]);
    assert_eq!(steps(&sent), [false; 6], "the first attempt may have sold seats");
}

#[test]
fn disk_low_ends_a_call_at_once_and_does_not_settle_an_earlier_attempt() {
    let mut route = Route::of_command();
    assert_eq!(route.next(ASKED, &Outcome::DiskLow, 0), Step::GiveUp);
    assert!(route.end(false).is_disk_low());
    route.next(ASKED, &Outcome::FateUnknown, 0);
    route.next(ASKED, &Outcome::DiskLow, 0);
    assert_eq!(route.end(false), Error::Unknown);
}

#[test]
fn unavailable_error_has_the_code_of_the_last_outcome_and_its_released_text() {
    let mut route = Route::of_command();
    for (outcome, code, text) in [
        (Outcome::Overloaded { after: Duration::ZERO }, UnavailableCode::Overloaded, "overloaded"),
        (Outcome::DiskLow, UnavailableCode::DiskLow, "disk-low"),
        (Outcome::MemoryLow, UnavailableCode::MemoryLow, "memory-low"),
        (Outcome::Sealed, UnavailableCode::Sealed, "sealed"),
    ] {
        route.next(ASKED, &outcome, 0);
        assert_eq!(route.end(false).unavailable_code(), Some(code));
        assert!(route.end(false).to_string().contains(text));
    }
    route.next(ASKED, &Outcome::Down, 0);
    assert_eq!(route.end(false).unavailable_code(), None);
    assert_eq!(Error::unavailable("overloaded.example:7001: no answer").unavailable_code(), None);
}
