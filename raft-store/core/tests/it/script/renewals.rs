//! Script commands for the first date of a renewal, in the channel `Sundays`. Lists have commas.
//!
//! ```text
//! cluster renewal offer anna 1,2 100 600     seats, the price of each, and the deadline; shared channels may follow
//! cluster renewal price b1 60,100            a price for each place
//! cluster renewal amend b1 1,2 2 3 100 900   the seats seen, the new ones, those held for them, price and deadline
//! cluster renewal types b1 Reduced           a ticket type for each place
//! cluster renewal season open Reduced        records the season on the date, with its concessions; or `closed`
//! cluster renewal link b1                    links a further date that is outside the script
//! anna renewal pay b1 80                     begins the payment of both dates, with this share each
//! ```

use rowlock_proto::ids::BookingId;
use rowlock_types::money::combined::OrderShare;
use rowlock_types::money::season_records::{DateSeason, SeasonChannel, SeasonCommand};
use rowlock_types::money::seasons::{
    SeasonAmendment, SeasonDate, SeasonHold, SeasonOptions, TypedPrice,
};
use rowlock_types::{CommandKind, MoneyCommand};

use super::{Script, number, seconds, small};

const CHANNEL: &str = "Sundays";
/// The number of categories of a script's event.
const CATEGORIES: usize = 2;
const FURTHER_DATE: BookingId = BookingId(0xbeef);

fn seat_list(text: &str) -> Vec<u32> {
    text.split(',').map(small).collect()
}

fn priced(price: &str) -> TypedPrice {
    TypedPrice::new(String::new(), number(price))
}

impl Script {
    pub(super) fn renewal_command(&mut self, words: &[&str]) -> CommandKind {
        match words {
            ["offer", user, seats, price, until, shared @ ..] => {
                let mut date = SeasonDate::default();
                CHANNEL.clone_into(&mut date.season);
                (date.renewal, date.seats) = (true, seat_list(seats));

                let mut options = Box::<SeasonOptions>::default();
                options.types = vec![priced(price); date.seats.len()];
                options.shared_channels = shared.iter().copied().map(str::to_owned).collect();

                let prices = vec![number(price); CATEGORIES];
                let mut hold = SeasonHold::new(self.user(user), CHANNEL.to_owned(), prices, date);
                hold.until_ms = seconds(until);
                CommandKind::HoldForSeasonWith { event: self.event, hold: Box::new(hold), options }
            }
            ["price", id, prices] => {
                let types = prices.split(',').map(priced).collect();
                CommandKind::SetSeasonTypes { booking: self.booking(id), types }
            }
            ["amend", id, seen, seats, held, price, until] => {
                let mut amendment = Box::<SeasonAmendment>::default();
                amendment.seen_seats = seat_list(seen);
                (amendment.seats, amendment.held_seats) = (seat_list(seats), seat_list(held));
                amendment.prices = vec![number(price); CATEGORIES];
                amendment.until_ms = seconds(until);
                CommandKind::AmendSeasonHold { booking: self.booking(id), amendment }
            }
            ["types", id, names] => {
                let types = names.split(',').map(|name| TypedPrice::new(name.to_owned(), 50));
                CommandKind::SetSeasonTypes { booking: self.booking(id), types: types.collect() }
            }
            ["season", state, concessions @ ..] => {
                let season = Box::new(DateSeason {
                    season: CHANNEL.to_owned(),
                    channel: CHANNEL.to_owned(),
                    concessions: concessions.iter().copied().map(str::to_owned).collect(),
                    is_closed: *state == "closed",
                });
                let channel = SeasonChannel::Unchanged;
                CommandKind::Season(SeasonCommand::PutDate { event: self.event, season, channel })
            }
            ["link", id] => CommandKind::LinkSeason {
                booking: self.booking(id),
                parts: vec![FURTHER_DATE],
                cards: Vec::new(),
            },
            ["pay", id, share] => {
                let booking = self.booking(id);
                let shares = [booking, FURTHER_DATE].map(|id| OrderShare::new(id, number(share)));
                CommandKind::Money(MoneyCommand::BeginOrder { booking, shares: shares.into() })
            }
            _ => panic!("{words:?} is no command for a renewal"),
        }
    }
}
