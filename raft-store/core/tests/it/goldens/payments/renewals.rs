//! Entries of the golden file that came with concessions and amended renewals.

use rowlock_proto::ids::{BookingId, UserId};
use rowlock_types::money::seasons::{
    SeasonAmendment, SeasonDate, SeasonHold, SeasonOptions, TypedPrice,
};
use rowlock_types::{Command, CommandKind, SYSTEM};

pub(crate) use super::adjustments::changes;
use super::combined::{DATES, apply_all};
use super::seasons::{self, CHANNEL, SHARE};
use crate::fixture::{World, booking};
use crate::goldens::numbered_commands;

const HOUR_MS: u64 = 3_600_000;

fn priced(price: u64) -> Vec<TypedPrice> {
    vec![TypedPrice::new(String::new(), price)]
}

fn offer() -> CommandKind {
    let mut date = SeasonDate::default();
    "season".clone_into(&mut date.season);
    (date.renewal, date.seats) = (true, vec![5]);
    let mut hold = SeasonHold::new(UserId(5), CHANNEL.to_owned(), vec![SHARE; 2], date);
    hold.until_ms = 3 * HOUR_MS;

    let mut options = Box::<SeasonOptions>::default();
    options.types = priced(400);
    options.shared_channels = vec!["Mondays".to_owned()];
    CommandKind::HoldForSeasonWith { event: DATES[0], hold: Box::new(hold), options }
}

/// Changes the price. Then replaces seat 5 with seat 6, for which seat 7 stands in, and extends the deadline.
fn amendments(lead: BookingId) -> [CommandKind; 2] {
    let mut amendment = Box::<SeasonAmendment>::default();
    (amendment.seen_seats, amendment.seats, amendment.held_seats) = (vec![5], vec![6], vec![7]);
    (amendment.prices, amendment.types) = (vec![SHARE; 2], priced(200));
    (amendment.until_ms, amendment.cards) = (4 * HOUR_MS, vec![[6; 16]]);
    [
        CommandKind::SetSeasonTypes { booking: lead, types: priced(300) },
        CommandKind::AmendSeasonHold { booking: lead, amendment },
    ]
}

pub(crate) fn commands() -> Vec<Command> {
    let [set_types, amend] = amendments(BookingId(1));
    numbered_commands([offer(), set_types, amend])
}

/// A state with the season tickets of version 3, and an amended renewal.
pub(crate) fn world() -> World {
    let mut world = seasons::world();
    world.done(CommandKind::RaiseVersion { version: 4 });
    let lead = booking(world.answer(SYSTEM, 1, offer())).booking;
    apply_all(&mut world, amendments(lead));
    world
}
