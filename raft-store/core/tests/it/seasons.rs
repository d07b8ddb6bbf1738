//! The stored state of season holds. The API server's tests have their rules.

use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{EventId, UserId};
use rowlock_types::money::seasons::{
    RENEWAL_MS_MAX, SeasonDate, SeasonHold, SeasonOptions, TypedPrice,
};
use rowlock_types::terms::Channel;
use rowlock_types::{CommandKind, LifeCommand, SYSTEM, TermsCommand};

use crate::fixture::{World, booking};

const EVENT: EventId = EventId(0x5ea5);

fn world() -> World {
    let mut world = World::on_sale(EVENT, 4, |_| ());
    world.done(CommandKind::RaiseVersion { version: 3 });
    let channel = Channel { name: "Sundays".to_owned(), ..Channel::default() }.into();
    world.done(CommandKind::Terms(TermsCommand::PutChannel { event: EVENT, channel }));
    world
}

fn hold(world: &World, until_ms: u64) -> CommandKind {
    let mut date = SeasonDate::default();
    (date.season, date.seats, date.cards) = ("s".to_owned(), vec![1], vec![[7; 16]]);
    let prices = vec![500; world.state.event(EVENT).unwrap().spec.prices.len()];
    let mut hold = SeasonHold::new(UserId(1), "Sundays".to_owned(), prices, date);
    hold.until_ms = until_ms;
    CommandKind::HoldForSeason { event: EVENT, hold: Box::new(hold) }
}

#[test]
fn season_hold_needs_a_seller_and_a_deadline_within_its_limit() {
    let mut world = world();
    world.now_ms = 1_000;
    let too_late = world.now_ms + RENEWAL_MS_MAX + 60_000;
    for (sender, until_ms, code) in [
        (UserId(1), 0, ErrorCode::NotAllowed),
        (SYSTEM, 1, ErrorCode::BookingExpired),
        (SYSTEM, too_late, ErrorCode::Invalid),
    ] {
        assert_eq!(world.answer(sender, 1, hold(&world, until_ms)).unwrap_err().code, code);
    }
}

#[test]
fn unpaid_season_hold_survives_a_restart_admits_nobody_and_is_collected() {
    let mut world = world();
    let held = booking(world.answer(SYSTEM, 1, hold(&world, 0)));
    assert_eq!((held.total, world.reloaded().booking(held.booking)), (500, Some(held.clone())));
    assert_eq!(world.state.orders_with_barcodes(EVENT, &[[7; 16]]), Some(Vec::new()));
    for _ in 0..2 {
        world.now_ms += 2 * 24 * 3_600_000;
        world
            .answer(SYSTEM, 0, CommandKind::Life(LifeCommand::Collect { event: EVENT, max: 100 }))
            .unwrap();
    }
    assert_eq!(world.reloaded().booking(held.booking), None);
}

#[test]
fn price_of_each_place_is_stored_and_only_a_seller_changes_it() {
    let mut world = world();
    world.done(CommandKind::RaiseVersion { version: 4 });
    let CommandKind::HoldForSeason { event, hold } = hold(&world, 0) else { unreachable!() };
    let priced = |price| vec![TypedPrice::new(String::new(), price)];
    let mut options = Box::<SeasonOptions>::default();
    options.types = priced(300);

    let with_options = CommandKind::HoldForSeasonWith { event, hold, options };
    let held = booking(world.answer(SYSTEM, 1, with_options));
    assert_eq!(held.total, 300);

    let change = |types| CommandKind::SetSeasonTypes { booking: held.booking, types };
    for (sender, types, code) in [
        (UserId(1), priced(1), ErrorCode::NotAllowed),
        (SYSTEM, Vec::new(), ErrorCode::Invalid),
        (SYSTEM, vec![TypedPrice::new("Child".to_owned(), 1)], ErrorCode::TicketTypeUnknown),
    ] {
        assert_eq!(world.answer(sender, 2, change(types)).unwrap_err().code, code);
    }

    let changed = booking(world.answer(SYSTEM, 3, change(priced(400))));
    assert_eq!(changed.total, 400);
    assert_eq!(world.reloaded().booking(held.booking), Some(changed));
}
