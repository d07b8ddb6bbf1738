//! The history of an event's prices and settings.

use rowlock_proto::ids::{EventId, UserId};
use rowlock_types::terms::settings_history::SettingValue::{
    Amount, Flag, Number, Share, Text, TimeMs,
};
use rowlock_types::terms::settings_history::{SettingValue, SettingsHistory};
use rowlock_types::terms::{Fee, FeeKind, Limits, TicketType, TypePrice};
use rowlock_types::{CommandKind, EventPatch, LifeCommand, Reply, TermsCommand};

use crate::fixture::World;
use crate::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};

const EVENT: EventId = EventId(7);
const OLGA: UserId = UserId(0x01);

type Row<'a> = (&'a str, &'a str, Option<SettingValue>, Option<SettingValue>);

fn reprice(first: u64) -> CommandKind {
    CommandKind::Terms(TermsCommand::Reprice { event: EVENT, prices: vec![first, 5_000] })
}

fn update(patch: EventPatch) -> CommandKind {
    CommandKind::UpdateEvent { event: EVENT, patch: Box::new(patch) }
}

/// Edits that have every kind of value between them.
fn edits() -> [CommandKind; 6] {
    let child = TicketType {
        name: "Child".to_owned(),
        condition: String::new(),
        price: TypePrice::Share(5_000),
        per_booking_max: 0,
        companion: false,
    };
    let fee = Fee { name: "Service".to_owned(), kind: FeeKind::PerPlace(150), categories: vec![] };
    let limits = Limits { places_per_order_max: 4, no_single_seats: true, ..Limits::default() };

    [
        reprice(10),
        CommandKind::Terms(TermsCommand::SetTicketTypes { event: EVENT, types: vec![child] }),
        CommandKind::Terms(TermsCommand::SetFees { event: EVENT, fees: vec![fee] }),
        CommandKind::Terms(TermsCommand::SetLimits { event: EVENT, limits }),
        CommandKind::Life(LifeCommand::SetEnd { event: EVENT, ends_ms: 900_000 }),
        update(EventPatch { hold_ttl_ms: Some(300_000), ..EventPatch::default() }),
    ]
}

fn on_sale(version: u32) -> World {
    World::at_version(version).with_sale(EVENT, 8, |_| ())
}

fn edited() -> World {
    let mut world = on_sale(5);
    edits().into_iter().for_each(|edit| world.done(edit));
    world
}

fn history(world: &World) -> SettingsHistory {
    world.reloaded().settings_history(EVENT).unwrap()
}

fn rows(history: &SettingsHistory) -> Vec<Row<'_>> {
    let changes = history.edits.iter().flat_map(|edit| &edit.changes);
    changes.map(|it| (&*it.setting, &*it.subject, it.old.clone(), it.new.clone())).collect()
}

#[test]
fn settings_history_matches_its_golden_bytes() {
    let commands = || numbered_commands(edits());
    let changes = || numbered_changes([]);
    let kinds = &[0, 1, 4, 10, 11, 35, 36, 140];
    let golden =
        Golden { file: "v5-settings-history.txt", commands, changes, world: edited, kinds };
    check_written(&golden);
    check_read(&golden);
}

#[test]
fn each_edit_keeps_only_the_values_that_it_changed() {
    let hold = |ms| Some(SettingValue::DurationMs(ms));
    let expected: [Row<'_>; 8] = [
        ("price", "", Some(Amount(8_000)), Some(Amount(10))),
        ("default ticket type", "", None, Some(Text("Child".to_owned()))),
        ("price of the ticket type", "Child", None, Some(Share(50_000))),
        ("amount per place of the fee", "Service", None, Some(Amount(150))),
        ("ban on leaving single seats", "", Some(Flag(false)), Some(Flag(true))),
        ("limit of places per order", "", None, Some(Number(4))),
        ("end of the online sale", "", None, Some(TimeMs(900_000))),
        ("length of a hold", "", hold(600_000), hold(300_000)),
    ];
    assert_eq!(rows(&history(&edited())), expected);
}

#[test]
fn edit_names_its_author_and_revision_and_neither_a_repeat_nor_a_refusal_adds_one() {
    let mut world = on_sale(5);
    world.now_ms = 1_500;
    let revision = world.apply(OLGA, 1, reprice(10)).revision;

    assert_eq!(world.answer(OLGA, 1, reprice(10)), Ok(Reply::Done));
    assert_eq!(world.answer(OLGA, 2, reprice(10)), Ok(Reply::Done));
    let one_price = TermsCommand::Reprice { event: EVENT, prices: vec![1] };
    world.answer(OLGA, 3, CommandKind::Terms(one_price)).unwrap_err();

    let edits = history(&world).edits;
    let origins: Vec<_> = edits.iter().map(|it| (it.user, it.revision, it.time_ms)).collect();
    assert_eq!(origins, [(OLGA, revision, 1_500)]);
}

#[test]
fn history_begins_with_version_5_and_its_first_edit_has_the_old_value() {
    let mut world = on_sale(4);
    world.done(reprice(1_000));
    assert_eq!(history(&world), SettingsHistory::default());

    let mut world = world.upgraded(5);
    world.done(reprice(10));
    assert_eq!(rows(&history(&world)), [("price", "", Some(Amount(1_000)), Some(Amount(10)))]);
}

#[test]
fn full_history_drops_its_oldest_edits_and_counts_them() {
    let mut world = on_sale(5);
    (1..=1_000).for_each(|price| world.done(reprice(price)));

    let history = history(&world);
    assert!((700..1_000).contains(&history.edits.len()), "{}", history.edits.len());
    assert_eq!(history.dropped + history.edits.len() as u64, 1_000);
    assert_eq!(rows(&history).pop(), Some(("price", "", Some(Amount(999)), Some(Amount(1_000)))));
}

#[test]
fn huge_edit_counts_what_it_leaves_out_and_spares_earlier_edits() {
    let mut world = on_sale(5);
    world.done(reprice(10));

    // Each fee has an amount and two categories, so 96 values are added.
    let fee = |number: u32| Fee {
        name: format!("{number:0>255}"),
        kind: FeeKind::PerPlace(100),
        categories: [0, 1].repeat(128),
    };
    let fees = (0..32).map(fee).collect();
    world.done(CommandKind::Terms(TermsCommand::SetFees { event: EVENT, fees }));

    let history = history(&world);
    let [price, kept @ .., rest] = &rows(&history)[..] else { panic!("too short: {history:?}") };
    assert_eq!(price.0, "price");
    assert_eq!(rest.3, Some(Number(96 - kept.len() as u64)));
}

#[test]
fn long_text_is_kept_around_its_first_difference() {
    let mut world = on_sale(5);
    let padding = "é".repeat(500);
    for time in ["19:30", "20:30"] {
        let description = Some(format!("{padding} begins at {time} {padding}"));
        world.done(update(EventPatch { description, ..EventPatch::default() }));
    }

    let history = history(&world);
    let Some((_, _, Some(Text(old)), Some(Text(new)))) = rows(&history).pop() else {
        panic!("no texts in {history:?}")
    };
    assert!(old.contains("begins at 19:30") && new.contains("begins at 20:30"), "{old} {new}");
    assert!(new.starts_with('…') && new.ends_with('…') && new.chars().count() < 250, "{new}");
}
