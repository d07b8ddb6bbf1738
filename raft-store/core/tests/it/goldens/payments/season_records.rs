//! The records of seasons and their subscribers.

use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_types::money::season_records::{DateSeason, SeasonChannel, SeasonCommand};
use rowlock_types::money::seasons::{SeasonDate, SeasonHold};
use rowlock_types::{Buyer, CommandKind, SYSTEM};

use crate::fixture::{World, booking};
use crate::goldens::every_command::{season_facts, subscription};
use crate::goldens::samples::Fill;
use crate::goldens::{Golden, check_read, check_written, numbered_changes, numbered_commands};

const EVENT: EventId = EventId(7);
const SEASON: &str = "ssn-1";
const CHANNEL: &str = "Sundays";

/// Creates a season, and offers one renewal.
fn steps() -> [CommandKind; 3] {
    let (season, channel) = (SEASON.to_owned(), CHANNEL.to_owned());
    let concessions = vec!["Child".to_owned()];
    let of_date = Box::new(DateSeason { season, channel, concessions, is_closed: false });

    let mut date = SeasonDate::default();
    (date.season, date.seats, date.renewal) = (SEASON.to_owned(), vec![1], true);
    let mut hold = Box::new(SeasonHold::new(UserId(1), CHANNEL.to_owned(), vec![500, 500], date));
    hold.buyer = Some(Buyer { name: "Ann".to_owned(), ..Buyer::default() });

    [
        SeasonCommand::Put { season: 9, seen: None, new: Some(season_facts(Fill::Distinct, 1)) },
        SeasonCommand::PutDate {
            event: EVENT,
            season: of_date,
            channel: SeasonChannel::KeepUntil { closes_ms: 600_000 },
        },
        SeasonCommand::Hold {
            event: EVENT,
            hold,
            options: Box::default(),
            subscription: Box::default(),
        },
    ]
    .map(CommandKind::Season)
}

fn change_terms(lead: BookingId) -> CommandKind {
    let (seen, new) = (Some(Box::default()), subscription(Fill::Distinct, 1));
    CommandKind::Season(SeasonCommand::PutSubscription { booking: lead, seen, new })
}

fn world() -> World {
    let mut world = World::at_version(5).with_sale(EVENT, 8, |_| ());
    let [put, put_date, hold] = steps();
    world.done(put);
    world.done(put_date);

    let lead = booking(world.answer(SYSTEM, 1, hold)).booking;
    world.done(change_terms(lead));
    world
}

#[test]
fn season_records_match_their_golden_bytes() {
    let commands = || numbered_commands(steps().into_iter().chain([change_terms(BookingId(1))]));
    let changes = || numbered_changes([]);
    let kinds = &[0, 1, 4, 5, 6, 11, 13, 15, 29, 35, 36, 130, 131, 132, 140];
    let golden = Golden { file: "v5-season-records.txt", commands, changes, world, kinds };
    check_written(&golden);
    check_read(&golden);
}
