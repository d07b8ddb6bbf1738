//! A sentence for each kind of change in the feed.
//!
//! Users' texts are quoted, but keep their control characters. Whoever prints a sentence to a terminal must replace those.

// `ChangeKind` is not exhaustive outside its crate. With this lint, a new kind still fails the build until it has a sentence.
#![deny(clippy::wildcard_enum_match_arm)]

use rowlock_client::organisations::OrganisationChange;
use rowlock_client::queue::{Admission, PassEnd, QueueChange, QueueEntry};
use rowlock_client::terms::{Limits, Sum, TermsChange};
use rowlock_client::types::{
    BookingId, BookingState, Change, ChangeDetail, ChangeKind, ChargebackOrder, DirectSale,
    EventState, MoneyChange, RefundPolicy, SeatsReturned, Tender,
};
use rowlock_client::waitlist::{WaitlistChange, Wish};

use super::words::{Words, aside, count, duration, list, percent, places, quoted};

impl Words {
    /// Says what a change has done.
    pub fn sentence(&self, change: &Change) -> String {
        // These changes borrow the kind of another, whose sentence would be wrong.
        let detail = change.detail();
        if let Some(ChangeDetail::PaymentUnresolved { booking, attempt, .. }) = detail {
            return format!("Payment {attempt} of {booking} was reported as unresolved.");
        }
        if let Some(ChangeDetail::RefundFailed { booking, refund, .. }) = detail
            && let ChangeKind::Money { change: MoneyChange::RefundCut { amount, .. }, .. } =
                change.kind
        {
            let amount = self.amount(amount);
            return format!("Refund {refund} of {booking} failed, and {amount} is owed again.");
        }

        self.of_kind(&change.command, &change.kind)
    }

    fn of_kind(&self, command: &str, kind: &ChangeKind) -> String {
        match kind {
            ChangeKind::EventChanged { state, .. } => event_sentence(command, *state),
            ChangeKind::Terms { change, .. } => self.of_terms(change),
            ChangeKind::Queue { change, .. } => self.of_waiting_room(change),
            ChangeKind::Waitlist { change, .. } => self.of_waitlist(change),
            ChangeKind::Money { booking, change } => self.of_money(*booking, change),

            // Holds.
            ChangeKind::SeatsHeld { booking, user, seats, expires_ms, .. } => {
                let (seats, until) = (self.seats(seats), self.time(*expires_ms));
                format!("{user} held {seats} in {booking} until {until}.")
            }
            ChangeKind::HoldExtended { booking, expires_ms } => {
                format!("The hold {booking} was extended until {}.", self.time(*expires_ms))
            }
            ChangeKind::SeatsReturned(returned) => self.of_returned(returned),
            ChangeKind::HoldsExpired(holds) => {
                let sentences = holds.iter().map(|hold| self.of_returned(hold));
                let first = format!("{} ended.", count(holds.len() as u64, "hold"));
                Vec::from_iter([first].into_iter().chain(sentences)).join(" ")
            }
            ChangeKind::PlacesChanged { booking, areas, state, .. } => {
                let areas = areas.iter().map(|&(area, places)| self.area_places(area, places));
                let areas = Vec::from_iter(areas).join(", ");
                format!("Standing places of {booking} are now {}: {areas}.", state_word(*state))
            }

            // Payments and refunds.
            ChangeKind::PaymentStarted { booking, attempt, amount } => {
                format!("Payment {attempt} of {booking} began, for {}.", self.amount(*amount))
            }
            ChangeKind::IntentAttached { booking, attempt, intent } => {
                format!("Payment {attempt} of {booking} is {} at its provider.", quoted(intent))
            }
            ChangeKind::PaymentFailed { booking, attempt, reason } => {
                format!("Payment {attempt} of {booking} failed{}.", aside("reason", reason))
            }
            ChangeKind::SeatsSold { booking, user, seats, amount, intent, .. } => {
                let (seats, amount) = (self.seats(seats), self.amount(*amount));
                let payment = aside("payment", intent);
                format!("{booking} was sold to {user} for {amount}, with {seats}{payment}.")
            }
            ChangeKind::RefundOwed { booking, intent, amount } => {
                let (amount, payment) = (self.amount(*amount), aside("payment", intent));
                format!("{booking} was paid but not sold, so {amount} must be refunded{payment}.")
            }
            ChangeKind::PlacesRefunded { booking, refund, places: numbers, amount } => {
                let (amount, numbers) = (self.amount(*amount), places(numbers));
                format!("Refund {refund} of {booking} was granted: {amount} for {numbers}.")
            }
            ChangeKind::RefundSettled { booking, refund, reference } => {
                format!("Refund {refund} of {booking} was paid{}.", aside("reference", reference))
            }

            // Blocks.
            ChangeKind::SeatsBlocked { seats, reason, .. } => {
                format!("Staff blocked {}{}.", self.seats(seats), aside("reason", reason))
            }
            ChangeKind::SeatsUnblocked { seats, .. } => {
                format!("Staff unblocked {}.", self.seats(seats))
            }
            ChangeKind::PlacesBlocked { area, count, reason, .. } => {
                let blocked = self.area_places(*area, *count);
                format!("The block now covers {blocked}{}.", aside("reason", reason))
            }

            // Tickets.
            ChangeKind::TicketTransferred { booking, place, to, version } => {
                format!("Ticket {place} of {booking} now belongs to {to}, with code {version}.")
            }
            ChangeKind::TicketRedeemed { booking, place, door } => {
                format!("Ticket {place} of {booking} was admitted{}.", aside("door", door))
            }
            ChangeKind::TicketUnredeemed { booking, place } => {
                format!("Ticket {place} of {booking} no longer counts as admitted.")
            }
            ChangeKind::TicketVoided { booking, place, reason } => {
                format!("Ticket {place} of {booking} was voided{}.", aside("reason", reason))
            }
            ChangeKind::ScanConflict { booking, place, door, seen_ms, first_door, first_ms } => {
                let conflict = if first_door.is_empty() {
                    "it was void or had a newer code".to_owned()
                } else {
                    format!("{} had admitted it at {}", quoted(first_door), self.time(*first_ms))
                };
                let (door, seen) = (quoted(door), self.time(*seen_ms));
                format!(
                    "The offline door {door} admitted ticket {place} of {booking} at {seen}, \
                     although {conflict}."
                )
            }

            // Changes that belong to no event.
            ChangeKind::VenuePut { venue } => format!("The venue {venue} was saved."),
            ChangeKind::UserChanged { user } => format!("The user {user} was changed."),
            ChangeKind::SeatMapSealed { map, seats } => {
                format!("The seat map {map} was stored, with {}.", count((*seats).into(), "seat"))
            }
            ChangeKind::Consumer { name, position } => match position {
                Some(position) => {
                    format!("The consumer {} was registered at revision {position}.", quoted(name))
                }
                None => format!("The consumer {} was removed.", quoted(name)),
            },
            ChangeKind::Organisation(change) => organisation_sentence(change),

            ChangeKind::Other => UNKNOWN.to_owned(),
            // Only a later release of the client crate has further kinds.
            _ => UNKNOWN.to_owned(),
        }
    }

    fn of_returned(&self, returned: &SeatsReturned) -> String {
        let (seats, state) = (self.seats(&returned.seats), state_word(returned.state));
        format!("{} gave back {seats} ({state}).", returned.booking)
    }

    fn of_money(&self, booking: BookingId, change: &MoneyChange) -> String {
        match change {
            MoneyChange::SoldDirect(DirectSale { tender, amount, reference, reason, .. }) => {
                let how = match tender {
                    Tender::Free => "free of charge".to_owned(),
                    Tender::Complimentary => "as complimentary".to_owned(),
                    Tender::Cash => format!("for {} in cash", self.amount(*amount)),
                    Tender::Card => format!("for {} by card", self.amount(*amount)),
                    Tender::Invoice => format!("for {} by invoice", self.amount(*amount)),
                };
                let notes = aside("reference", reference) + &aside("reason", reason);
                format!("{booking} was confirmed {how}{notes}.")
            }
            MoneyChange::DeskRefundOwed { refund, amount } => {
                let amount = self.amount(*amount);
                format!("The desk owes {amount} as refund {refund} of {booking}.")
            }
            MoneyChange::PaymentCommitted { attempt, intent } => {
                let payment = aside("payment", intent);
                format!("Payment {attempt} of {booking} was authorised{payment}.")
            }
            MoneyChange::ChargedBack(ChargebackOrder {
                reference, amount, reason, void, ..
            }) => {
                let notes = aside("reference", reference) + &aside("reason", reason);
                let tickets = if *void { ", and its tickets were voided" } else { "" };
                format!("{} of {booking} was charged back{notes}{tickets}.", self.amount(*amount))
            }
            MoneyChange::ChargebackReversed { reference } => {
                format!("The chargeback {} of {booking} was reversed.", quoted(reference))
            }
            MoneyChange::RefundCut { refund, amount } => {
                let amount = self.amount(*amount);
                format!("A chargeback reduced refund {refund} of {booking} to {amount}.")
            }
            MoneyChange::PlacesExchanged { gone, came, amount } => {
                let (gone, came, amount) = (places(gone), places(came), self.amount(*amount));
                format!("{booking} exchanged {gone} for {came}, with {amount} on top.")
            }
        }
    }

    fn of_terms(&self, change: &TermsChange) -> String {
        match change {
            TermsChange::LimitsSet(limits) => limits_sentence(*limits),
            TermsChange::FeesSet(version) => {
                format!("Version {version} of the fees and taxes came into force.")
            }
            TermsChange::RefundPolicySet(None) => "Returns were turned off.".to_owned(),
            TermsChange::RefundPolicySet(Some(RefundPolicy { notice_ms, fee })) => {
                let fee = match *fee {
                    Sum::PerPlace(minor) => format!("{} per place", self.amount(minor)),
                    Sum::PerBooking(minor) => self.amount(minor),
                    Sum::Share(part) | Sum::RoundedShare(part) => percent(u64::from(part) * 10),
                };
                let notice = duration(*notice_ms);
                format!("Returns are accepted until {notice} before the event, for a fee of {fee}.")
            }
            TermsChange::DateMoved { from_ms, to_ms } => {
                format!("The event moved from {} to {}.", self.time(*from_ms), self.time(*to_ms))
            }
            TermsChange::ChannelPut(channel) => {
                format!("The channel {} was saved.", quoted(channel))
            }
            TermsChange::SeatsKept { channel, seats } => {
                format!("The channel {} was allocated {}.", quoted(channel), self.seats(seats))
            }
            TermsChange::SeatsFreed(seats) => {
                format!("The allocation of {} to a channel ended.", self.seats(seats))
            }
            TermsChange::ChannelReleased(channel) => {
                format!("The channel {} closed, and gave up its places.", quoted(channel))
            }
            TermsChange::CodesAdded { channel, count: codes } => {
                let codes = count((*codes).into(), "access code");
                format!("The channel {} got {codes}.", quoted(channel))
            }
            TermsChange::CodesRevoked(codes) => {
                format!("Staff revoked {}.", count((*codes).into(), "access code"))
            }
            TermsChange::PromotionAdded(code) => {
                format!("The promotion {} was added.", quoted(code))
            }
            TermsChange::PromotionClosed(code) => {
                format!("The promotion {} was closed.", quoted(code))
            }
            TermsChange::PromotionApplied { booking, code } if code.is_empty() => {
                format!("The promotion of {booking} was removed.")
            }
            TermsChange::PromotionApplied { booking, code } => {
                format!("The promotion {} was applied to {booking}.", quoted(code))
            }
        }
    }

    fn of_waiting_room(&self, change: &QueueChange) -> String {
        match change {
            QueueChange::Opened(rules) => format!(
                "A waiting room was set up{}, with entry from {}, the draw at {}, and the \
                 commitment {}. {}",
                aside("public source", &rules.public_source),
                self.time(rules.draw_opens_ms),
                self.time(rules.opens_ms),
                hex::encode(rules.commitment),
                admission_sentence(rules.admission),
            ),
            QueueChange::AdmissionSet(admission) => admission_sentence(*admission),
            QueueChange::Joined((user, entry)) => {
                format!("{user} joined the waiting room as entry {entry}.")
            }
            QueueChange::Left((user, entry)) => {
                format!("{user}, entry {entry}, left the waiting room.")
            }
            QueueChange::EntriesClosed(entries) => {
                format!("The draw closed, for all entries below number {entries}.")
            }
            QueueChange::PublicValueFixed(value) => {
                format!("The draw's public value was fixed as {}.", hex::encode(value))
            }
            QueueChange::Drawn { secret, public_value, seed } => {
                let secret = secret.map_or_else(|| "not revealed".to_owned(), hex::encode);
                let (value, seed) = (hex::encode(public_value), hex::encode(seed));
                format!("The draw was made (secret {secret}, public value {value}, seed {seed}).")
            }
            QueueChange::Admitted { entries, until_ms } => {
                let until = self.time(*until_ms);
                format!("The waiting room admitted {} until {until}.", users(entries))
            }
            QueueChange::PassesEnded { entries, why } => {
                let why = match why {
                    PassEnd::TimeOver => "the time was over",
                    PassEnd::GivenBack => "it was given back",
                    PassEnd::Bought => "the purchase was made",
                };
                format!("The turn of {} ended, because {why}.", users(entries))
            }
            QueueChange::Closed => "The waiting room was closed.".to_owned(),
        }
    }

    fn of_waitlist(&self, change: &WaitlistChange) -> String {
        match change {
            WaitlistChange::RulesSet(rules) => {
                let state = if rules.closed { "closed" } else { "open" };
                format!(
                    "The waitlist is {state}, and its offers last {}.",
                    duration(rules.offer_ms)
                )
            }
            WaitlistChange::Joined { user, entry, wish } => {
                format!("{user} joined the waitlist as entry {entry}, for {}.", self.wish(wish))
            }
            WaitlistChange::Left { user, entry } => {
                format!("{user}, entry {entry}, left the waitlist.")
            }
            WaitlistChange::Offered { user, entry, booking, until_ms } => {
                let until = self.time(*until_ms);
                format!("The waitlist offered {booking} to {user}, entry {entry}, until {until}.")
            }
            WaitlistChange::PassedOver { user, entry } => {
                format!("The waitlist passed over {user}, entry {entry}, who is at a limit.")
            }
        }
    }

    fn wish(&self, wish: &Wish) -> String {
        let mut words = count(wish.quantity.into(), "place");
        if !wish.categories.is_empty() {
            let names = wish.categories.iter().map(|&category| self.category(category));
            words = format!("{words} in {}", Vec::from_iter(names).join(" or "));
        }
        if wish.adjacent {
            words += ", side by side";
        }
        if wish.accessible {
            words += ", with a wheelchair place";
        }
        words
    }
}

const UNKNOWN: &str = "This release of rowctl does not know this kind of change.";

/// Describes a change of the event itself, which only its command tells from others.
fn event_sentence(command: &str, state: EventState) -> String {
    let state = match state {
        EventState::Draft => "a draft",
        EventState::Published => "published",
        EventState::Paused => "paused",
        EventState::Ended => "no longer on sale",
        EventState::Cancelled => "cancelled",
    };

    let sentence = match command {
        "create-event" => "The event was created as a draft.",
        "publish-event" => "The event was published.",
        "pause-sales" => "The sale was paused.",
        "resume-sales" => "The sale was resumed.",
        "end-sales" => "The sale was ended by hand.",
        "cancel-event" => "The event was cancelled.",
        "schedule-cancellation" => "The grace period of a cancellation began.",
        "update-event" => "The event was edited.",
        "reschedule-event" => "The event was rescheduled.",
        "reprice" => "The prices were changed.",
        "set-ticket-types" => "The ticket types were changed.",
        "set-capacities" => "The capacities were changed.",
        "set-buyer-rules" => "The rules for buyers were changed.",
        "set-times" => "The times of the doors and the end were changed.",
        "set-desk-sale-end" => "The desk's sale got another end.",
        "set-attributes" => "The event's attributes were changed.",
        "replace-map" => "The seating plan was changed.",
        "revoke-cancellation" => {
            return format!("The cancellation was taken back, and the event is {state}.");
        }
        "set-sale-end" => {
            return format!("The online sale got another end, and the event is {state}.");
        }
        _ => return format!("The event's record was updated, and the event is {state}."),
    };
    sentence.to_owned()
}

fn organisation_sentence(change: &OrganisationChange) -> String {
    match change {
        OrganisationChange::Changed { organisation } => {
            format!("The organisation {organisation} was changed.")
        }
        OrganisationChange::MemberSet { organisation, user, role } => {
            let verb = if role.is_some() { "got a role in" } else { "left" };
            format!("{user} {verb} the organisation {organisation}.")
        }
    }
}

const fn state_word(state: BookingState) -> &'static str {
    match state {
        BookingState::Held => "held",
        BookingState::Paying => "in payment",
        BookingState::Capturing => "being charged",
        BookingState::Confirmed => "sold",
        BookingState::Released => "released",
        BookingState::Expired => "expired",
        BookingState::RefundDue => "due for a refund",
        BookingState::Refunded => "refunded",
    }
}

/// Writes a limit, for which 0 means that there is none.
fn at_most(limit: u32, noun: &str) -> String {
    if limit == 0 { format!("any number of {noun}s") } else { count(limit.into(), noun) }
}

fn limits_sentence(limits: Limits) -> String {
    format!(
        "A user may have {} in an order, {} on hold and {}, and {} leave a single seat.",
        at_most(limits.places_per_order_max, "place"),
        at_most(limits.held_places_max, "place"),
        at_most(limits.lapsed_holds_max, "unpaid hold"),
        if limits.no_single_seats { "may not" } else { "may" },
    )
}

fn admission_sentence(admission: Admission) -> String {
    format!(
        "The waiting room admits {} a minute, for {} each, and lets {} shop at once{}.",
        at_most(admission.rate_per_minute, "user"),
        duration(admission.pass_ms),
        at_most(admission.shopping_max, "user"),
        if admission.paused { ", but is paused" } else { "" },
    )
}

fn users(entries: &[QueueEntry]) -> String {
    let names = entries.iter().map(|(user, entry)| format!("{user} (entry {entry})"));
    list("user", entries.len(), names)
}
