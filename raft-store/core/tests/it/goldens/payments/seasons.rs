//! Entries of the golden file that came with season tickets and renewals.

use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_types::money::seasons::{SeasonDate, SeasonHold};
use rowlock_types::terms::Channel;
use rowlock_types::{Command, CommandKind, RefundOrder, SYSTEM, TermsCommand};

pub(crate) use super::adjustments::changes;
use super::combined::{DATES, apply_all, pay_online, two_dates};
use crate::fixture::{World, booking};
use crate::goldens::numbered_commands;

pub(super) const CHANNEL: &str = "Sundays";
pub(super) const SHARE: u64 = 500;
const SOLD_SEAT: u8 = 1;
const RENEWED_SEAT: u8 = 2;

fn hold(event: EventId, seat: u8, lead: Option<BookingId>) -> CommandKind {
    let mut date = SeasonDate::default();
    "season".clone_into(&mut date.season);
    date.lead = lead;
    date.seats = vec![seat.into()];
    date.cards = vec![[seat; 16]];

    let mut hold = SeasonHold::new(UserId(seat.into()), CHANNEL.to_owned(), vec![SHARE; 2], date);
    if seat == RENEWED_SEAT {
        hold.date.renewal = true;
        hold.until_ms = 3 * 3_600_000;
    }
    CommandKind::HoldForSeason { event, hold: Box::new(hold) }
}

fn link([lead, part]: [BookingId; 2], seat: u8) -> CommandKind {
    CommandKind::LinkSeason { booking: lead, parts: vec![part], cards: vec![[seat; 16]] }
}

pub(super) fn hold_both_dates(world: &mut World, seat: u8) -> [BookingId; 2] {
    let lead = booking(world.answer(SYSTEM, 1, hold(DATES[0], seat, None))).booking;
    let part = booking(world.answer(SYSTEM, 2, hold(DATES[1], seat, Some(lead)))).booking;
    apply_all(world, [link([lead, part], seat)]);
    [lead, part]
}

pub(crate) fn commands() -> Vec<Command> {
    let order = [BookingId(1), BookingId(2)];
    numbered_commands([hold(DATES[1], RENEWED_SEAT, Some(order[0])), link(order, RENEWED_SEAT)])
}

/// A state in which both dates have the season's channel.
pub(super) fn season_on_sale() -> World {
    let mut world = two_dates();
    for event in DATES {
        let channel = Channel { name: CHANNEL.to_owned(), ..Channel::default() }.into();
        world.done(CommandKind::Terms(TermsCommand::PutChannel { event, channel }));
    }
    world
}

/// A state with an open renewal, and a season ticket whose second date was refunded.
pub(crate) fn world() -> World {
    let mut world = season_on_sale();
    hold_both_dates(&mut world, RENEWED_SEAT);
    let sold = hold_both_dates(&mut world, SOLD_SEAT);
    apply_all(&mut world, pay_online(sold, SHARE));

    let reason = "ill".to_owned();
    let refund = Box::new(RefundOrder { places: vec![0], seats: Vec::new(), reason, block: false });
    apply_all(&mut world, [CommandKind::RefundPlaces { booking: sold[1], refund }]);
    world
}
