//! Script commands for changes of purchases and for season cards. A card is written as `number/version`.
//!
//! ```text
//! anna subscribes 0 1                            sells a season ticket, whose other date is outside the script
//! cluster changes begin b1 0 5 k1                decides the change k1 with epoch 5, after seeing epoch 0
//! cluster changes follow b1 5 codes 0/5 1/5      new codes and these cards; or `skip`, or `erase`
//! cluster changes follow b1 5 buyer a@b.org 0/5  a new buyer; or `keeping`, or `recalling`
//! cluster changes finish b1 5
//! cluster changes carry b2 0/5
//! purchase? b1                                   prints what the booking records
//! pending?                                       prints the roots that have a pending change
//! card? 0/5                                      prints the bookings that have or had the card
//! ```

use std::fmt::Write as _;

use rowlock_proto::ids::{BookingId, EventId, RequestKey};
use rowlock_proto::shard::hash64;
use rowlock_types::money::combined::{OrderPayment, OrderShare};
use rowlock_types::money::seasons::{SeasonDate, SeasonHold};
use rowlock_types::purchases::{ChangeAction, NewCard, PendingChange, PurchaseCommand};
use rowlock_types::terms::Channel;
use rowlock_types::{Buyer, CommandKind, EventSpec, MoneyCommand, Reply, SYSTEM, TermsCommand};

use super::{Script, list, name, small};
use crate::fixture::booking;

const CHANNEL: &str = "Sundays";
const INTENT: &str = "pi_1";

fn new_card(number: u32, version: u32) -> NewCard {
    let hash = (u128::from(number) << 32) | u128::from(version);
    NewCard::new(number, version, hash.to_be_bytes())
}

fn parse_card(text: &str) -> NewCard {
    let (number, version) = text.split_once('/').expect("number/version");
    new_card(small(number), small(version))
}

fn parse_cards(words: &[&str]) -> Vec<NewCard> {
    words.iter().copied().map(parse_card).collect()
}

fn follow(booking: BookingId, epoch: u32, words: &[&str]) -> PurchaseCommand {
    let (action, email, cards) = match words {
        ["skip", cards @ ..] => (ChangeAction::Skip, None, cards),
        ["codes", cards @ ..] => (ChangeAction::NewCodes, None, cards),
        ["erase", cards @ ..] => (ChangeAction::Erase, None, cards),
        ["buyer", email, cards @ ..] => (ChangeAction::SetBuyer, Some(email), cards),
        ["keeping", email, cards @ ..] => (ChangeAction::SetBuyerKeepingCodes, Some(email), cards),
        ["recalling", email, cards @ ..] => (ChangeAction::SetBuyerAndRecall, Some(email), cards),
        _ => panic!("{words:?} is no action of a change"),
    };

    let buyer = email.map(|&email| {
        Box::new(Buyer { name: "Bea".to_owned(), email: email.to_owned(), ..Buyer::default() })
    });
    PurchaseCommand::FollowChange { booking, epoch, action, buyer, cards: parse_cards(cards) }
}

fn names(bookings: impl IntoIterator<Item = BookingId>) -> String {
    let names: Vec<String> = bookings.into_iter().map(name).collect();
    if names.is_empty() { "none".to_owned() } else { names.join(" ") }
}

impl Script {
    pub(super) fn purchase_command(&mut self, words: &[&str]) -> CommandKind {
        let [step, id, rest @ ..] = words else { panic!("{words:?} is not understood") };
        let booking = self.booking(id);

        CommandKind::Purchase(match (*step, rest) {
            ("begin", [seen, epoch, key]) => {
                let key = RequestKey(hash64(key.as_bytes()).into());
                let change =
                    Box::new(PendingChange::new(booking, small(epoch), key, booking, SYSTEM));
                PurchaseCommand::BeginChange { booking, seen: small(seen), change }
            }
            ("follow", [epoch, words @ ..]) => follow(booking, small(epoch), words),
            ("finish", [epoch]) => PurchaseCommand::FinishChange { booking, epoch: small(epoch) },
            ("carry", cards) => PurchaseCommand::CarryCards { booking, cards: parse_cards(cards) },
            _ => panic!("{words:?} is no step of a change"),
        })
    }

    /// Applies a command that must succeed, and prints nothing.
    fn prepare(&mut self, kind: CommandKind) -> Reply {
        self.keys += 1;
        let reply = self.world.answer(SYSTEM, self.keys, kind).unwrap();
        self.world.state.take_changes();
        reply
    }

    /// Sells the seats on a new first date and on the script's event. Their cards are numbered from 0.
    pub(super) fn subscribe(&mut self, user: &str, seats: Vec<u32>) {
        let spec = self.world.state.event(self.event).unwrap().spec;
        let first = EventId(self.keys);
        self.prepare(CommandKind::CreateEvent {
            event: first,
            spec: Box::new(EventSpec::clone(&spec)),
        });
        self.prepare(CommandKind::PublishEvent { event: first });

        let mut date = SeasonDate::default();
        CHANNEL.clone_into(&mut date.season);
        date.cards = (0..).take(seats.len()).map(|number| new_card(number, 0).hash).collect();
        date.seats = seats;
        let mut hold = SeasonHold::new(self.user(user), CHANNEL.to_owned(), spec.prices, date);

        let shares = [first, self.event].map(|event| {
            let channel = Channel { name: CHANNEL.to_owned(), ..Channel::default() }.into();
            self.prepare(CommandKind::Terms(TermsCommand::PutChannel { event, channel }));
            let held =
                self.prepare(CommandKind::HoldForSeason { event, hold: Box::new(hold.clone()) });
            let held = booking(Ok(held));
            hold.date.lead = Some(held.booking);
            OrderShare::new(held.booking, held.total)
        });

        self.pay_season(shares);
        let sold = self.world.state.booking(shares[1].booking).unwrap();
        self.print(super::booking(&sold));
    }

    fn pay_season(&mut self, shares: [OrderShare; 2]) {
        let [lead, part] = shares.map(|share| share.booking);
        let (attempt, amount) = (1, shares[1].amount);
        let mut payment = Box::<OrderPayment>::default();
        INTENT.clone_into(&mut payment.intent);

        for step in [
            CommandKind::LinkSeason { booking: lead, parts: vec![part], cards: Vec::new() },
            CommandKind::Money(MoneyCommand::BeginOrder { booking: lead, shares: shares.into() }),
            CommandKind::Money(MoneyCommand::JoinOrder { booking: part, lead, attempt, amount }),
            CommandKind::Money(MoneyCommand::PrepareOrder { booking: lead, attempt }),
            CommandKind::AttachIntent { booking: lead, attempt, intent: INTENT.to_owned() },
            CommandKind::ConfirmPayment { booking: lead, attempt, intent: INTENT.to_owned() },
            CommandKind::Money(MoneyCommand::SettlePart {
                booking: part,
                lead,
                attempt,
                payment: Some(payment),
            }),
        ] {
            self.prepare(step);
        }
    }

    pub(super) fn show_purchase(&mut self, id: &str) {
        let view = self.world.state.booking(self.booking(id)).unwrap();
        let record = view.purchase.unwrap_or_default();

        let mut text = format!("epoch {}", record.epoch);
        if let Some(change) = view.pending_change {
            write!(text, ", change {} is pending", change.epoch).unwrap();
        }
        for card in &record.cards {
            let state =
                if card.ended { "ended".to_owned() } else { format!("for place {}", card.place) };
            write!(text, "; card {}/{} {state}", card.number, card.version).unwrap();
        }
        for departure in &record.departures {
            let (new, cards) = (name(departure.booking), list(&departure.cards));
            write!(text, "; {new} left at epoch {} with cards {cards}", departure.epoch).unwrap();
        }
        self.print(text);
    }

    pub(super) fn show_pending_changes(&mut self) {
        self.print(names(self.world.state.pending_changes()));
    }

    pub(super) fn find_card(&mut self, card: &str) {
        let found = self.world.state.bookings_with_cards(self.event, &[parse_card(card).hash]);
        self.print(names(found.unwrap().iter().map(|view| view.booking)));
    }
}
