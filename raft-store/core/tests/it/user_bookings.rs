//! A user's bookings over the events that are in memory. The fixture audits the index after each command.

use rowlock_core::State;
use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_types::CommandKind;

use crate::fixture::{World, spec};

const EVENTS: [EventId; 3] = [EventId(1), EventId(2), EventId(3)];
const ANNA: u128 = 11;
const BERT: u128 = 12;

fn three_events() -> World {
    let mut world = World::new();
    let map = world.upload(6);
    for event in EVENTS {
        world.done(CommandKind::CreateEvent { event, spec: Box::new(spec(map)) });
        world.done(CommandKind::PublishEvent { event });
    }
    world
}

fn hold(world: &mut World, user: u128, event: EventId, seat: u32) -> BookingId {
    world.now_ms += 1;
    world.held(user, event, &[seat])
}

fn listed(state: &State, user: u128) -> Vec<BookingId> {
    assert_eq!(state.audit(), Vec::<String>::new());
    state.user_bookings(UserId(user), 50).iter().map(|view| view.booking).collect()
}

#[test]
fn bookings_of_several_events_are_listed_newest_first_also_after_a_restart() {
    let mut world = three_events();
    let first = hold(&mut world, ANNA, EVENTS[2], 0);
    let berts = hold(&mut world, BERT, EVENTS[1], 0);
    let second = hold(&mut world, ANNA, EVENTS[0], 0);
    let third = hold(&mut world, ANNA, EVENTS[2], 1);

    for state in [&world.state, &world.reloaded()] {
        assert_eq!(listed(state, ANNA), [third, second, first]);
        assert_eq!(listed(state, BERT), [berts]);
        assert!(listed(state, 13).is_empty());
    }
}

#[test]
fn bookings_of_an_evicted_event_are_listed_again_once_it_is_loaded() {
    let mut world = three_events();
    let released = hold(&mut world, ANNA, EVENTS[0], 0);
    let held = hold(&mut world, ANNA, EVENTS[1], 0);
    world.answer(UserId(ANNA), 1, CommandKind::ReleaseHold { booking: released }).unwrap();

    let World { mut state, .. } = world;
    let no = state.event_number(EVENTS[0]).unwrap();
    let written = state.take_dirty().into_iter().filter(|key| key.event() == Some(no));
    let rows: Vec<_> = written.filter_map(|key| Some((key, state.encode_record(key)?))).collect();

    for _ in 0..2 {
        drop(state.evict_over(0));
        assert_eq!(listed(&state, ANNA), [held], "an event with a hold stays in memory");

        state.load_cold_event(no, &rows).unwrap();
        assert_eq!(listed(&state, ANNA), [held, released]);
        drop(state.take_dirty());
    }
}
