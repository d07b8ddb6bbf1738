use std::panic::{AssertUnwindSafe, catch_unwind};

use rowlock_proto::BookingState;
use rowlock_proto::ids::{BookingId, EventId, SeatMapHash, UserId};
use rowlock_types::{Listing, UserListCommand};

use super::*;

const ANNA: UserId = UserId(1);
const BEN: UserId = UserId(2);

/// Returns true if `rule` may run for this command, on a state that has all its rows in memory.
fn allows(kind: &CommandKind, rule: fn(&mut State)) -> bool {
    let mut state = State::default();
    state.directory.accounts.or_default(BEN);
    state.directory.user_lists.or_default(ANNA);
    state.begin_check(kind);
    let is_allowed = catch_unwind(AssertUnwindSafe(|| rule(&mut state))).is_ok();
    state.end_check(kind);
    // Between commands, queries may use any row.
    rule(&mut state);
    is_allowed
}

#[test]
fn row_in_memory_is_usable_only_if_declared_or_overwritten() {
    let of = |user| CommandKind::CollectAccounts { users: vec![user] };
    let uses: [fn(&mut State); 6] = [
        |it| _ = it.directory.accounts.get(&BEN),
        |it| _ = it.directory.accounts.get_mut(&BEN),
        |it| _ = it.directory.accounts.or_default(BEN),
        |it| _ = it.directory.accounts.remove(&BEN),
        |it| _ = it.directory.accounts.peek(&BEN),
        |it| _ = it.directory.accounts.knows(&BEN),
    ];
    for rule in uses {
        assert!(allows(&of(BEN), rule) && !allows(&of(ANNA), rule));
    }
    assert!(!allows(&of(BEN), |it| _ = it.directory.users.get(&BEN)), "absent, in another map");
    assert!(!allows(&of(BEN), |it| _ = it.directory.accounts.all().count()));
    assert!(!allows(&of(BEN), |it| _ = it.layout(SeatMapHash([0; 32]))));
    assert!(allows(&of(ANNA), |it| {
        it.directory.accounts.delete(BEN);
        it.directory.accounts.get(&BEN);
    }));
}

#[test]
fn event_is_usable_only_if_declared() {
    let of = |id| CommandKind::PublishEvent { event: EventId(id) };
    let rule: fn(&mut State) = |it| _ = it.event(EventId(1));
    assert!(allows(&of(1), rule) && !allows(&of(2), rule));
    assert!(!allows(&CommandKind::ExpireDue { max: 1 }, rule));
    assert!(!allows(&of(1), |it| _ = it.events.values().count()));
}

#[test]
fn listing_may_use_its_own_row_but_not_the_rest_of_the_list() {
    let listing = Listing {
        user: ANNA,
        booking: BookingId(1),
        event: EventId(1),
        revision: 1,
        created_ms: 1,
        state: BookingState::Confirmed,
        buyer: true,
        places: 1,
        total: 1,
        currency: *b"EUR",
        tickets: Vec::new(),
    };
    let one = CommandKind::UserList(UserListCommand::Apply { source: 0, listings: vec![listing] });
    assert!(allows(&one, |it| _ = it.directory.user_lists.or_default(ANNA).row(BookingId(1))));
    assert!(!allows(&one, |it| _ = it.directory.user_lists.or_default(ANNA).row(BookingId(2))));
    let whole: fn(&mut State) = |it| _ = it.directory.user_list(ANNA, None, 0, 1);
    assert!(!allows(&one, whole));
    assert!(allows(&CommandKind::UserList(UserListCommand::Forget { user: ANNA }), whole));
}
