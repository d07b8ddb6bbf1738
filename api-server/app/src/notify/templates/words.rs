//! The subject and first paragraph of an email. They say only what is true now of the recipient's tickets and money.

use api_base::i18n::t;
use api_base::{money, time};
use api_domain::card::CardUse;
use api_domain::movements::{Refund, standing_chargebacks};
use api_domain::purchase::has_links;
use api_domain::stored_texts::MOVE_UNDONE_REFERENCE;
use api_domain::ticket::{Action, Ticket};
use rowlock_client::types::Event;

use super::Notification;
use crate::notify::details::{Kept, OtherOrder};
use crate::notify::purchases::open_amount_sentence;
use crate::notify::trigger::{Reschedule, Trigger, is_set_against};

pub(super) struct Words {
    pub(super) heading: &'static str,
    pub(super) subject: String,
    pub(super) intro: String,
}

pub(super) fn date_of(event: &Event) -> String {
    time::display_long(event.spec.date_ms, &event.spec.time_zone)
}

/// Returns the heading and the first paragraph for a holder of several tickets that were refunded to their buyer.
pub(super) fn words_for_refunded_tickets() -> (&'static str, String) {
    let intro =
        t!("Tickets that were sent to you have been refunded to their buyer. They no longer work.");
    (t!("Your tickets are no longer valid"), intro.to_owned())
}

/// Tells a buyer why a chargeback has made their tickets void.
pub(super) fn chargeback_sentence() -> &'static str {
    t!(
        "The bank has taken back money for this order, so its tickets no longer work. If that is a mistake, contact the organiser."
    )
}

/// Tells a buyer why they get their tickets again after a recall.
pub(super) fn recall_sentence() -> &'static str {
    t!(
        "The organiser has returned the tickets of this order to you, with new codes. The old codes no longer work."
    )
}

/// Says why an email has no codes while their order waits for a review.
pub(super) fn review_sentence() -> &'static str {
    t!(
        "The organiser is still checking this order. The codes appear at this link once that is done."
    )
}

pub(super) fn card_sentence(card_use: CardUse) -> &'static str {
    match card_use {
        CardUse::AllTickets => t!("You can also show your season card at the door."),
        CardUse::MovedTickets => t!(
            "You can also show your season card at the door. If it already stands for another ticket on the same date, a moved ticket needs its own code."
        ),
        CardUse::NotAllTickets => t!("Show these tickets at the door instead of your season card."),
    }
}

fn paragraph(sentences: &[&str]) -> String {
    Vec::from_iter(sentences.iter().copied().filter(|it| !it.is_empty())).join(" ")
}

impl Notification<'_> {
    pub(super) fn words(&self) -> Words {
        let Self { booking, event, .. } = *self;
        let time = |ms| time::display_long(ms, &event.spec.time_zone);
        let has_tickets = !self.tickets().is_empty();
        let (heading, intro) = match self.trigger {
            Trigger::Sold | Trigger::Resent { .. } => {
                let intro = match &self.details.moved_from {
                    _ if !has_tickets => self.no_tickets_sentence().to_owned(),
                    _ if self.trigger.is_recall() => recall_sentence().to_owned(),
                    Some(old) => t!(
                        "Your tickets have been moved from {0} to {1}. Here are the new ones.",
                        date_of(&old.event),
                        date_of(event)
                    ),
                    None => t!("Thank you for your order. Enjoy the event!").to_owned(),
                };
                (t!("Your tickets"), intro)
            }
            Trigger::Offered => (
                t!("Tickets are available"),
                t!(
                    "It's your turn on the waitlist. These tickets are reserved for you until {0}.",
                    time(booking.expires_ms)
                ),
            ),
            Trigger::Received { .. } => {
                let intro = match &self.details.sender {
                    _ if self.is_buyer() => {
                        t!("This ticket is yours again, with a new code.").to_owned()
                    }
                    Some(sender) => t!("{0} has sent you this ticket.", sender),
                    None => t!("This ticket has been sent to you.").to_owned(),
                };
                (t!("A ticket for you"), intro)
            }
            Trigger::Refunded { .. } if self.is_cancellation() => {
                let cancelled =
                    t!("This event has been cancelled, and the tickets are no longer valid.");
                let money = self.money_after_cancellation();
                (t!("Cancelled"), paragraph(&[cancelled, &money, self.other_dates_sentence()]))
            }
            Trigger::Refunded { .. } | Trigger::PaidBack { .. } => {
                return self
                    .new_order()
                    .map_or_else(|| self.refund_words(), |it| self.move_words(it));
            }
            Trigger::Changed(change) if change.place().is_none() && !has_tickets => {
                (change.words().0, paragraph(&[self.no_tickets_sentence(), &self.money_back()]))
            }
            Trigger::Changed(_) if self.refunded_places().len() > 1 => words_for_refunded_tickets(),
            Trigger::Changed(change) => {
                let (heading, tickets) = change.words();
                (heading, paragraph(&[&tickets, &self.money_back()]))
            }
            Trigger::TooLate => (
                t!("Your payment came too late"),
                t!(
                    "Your reservation had expired when your payment arrived, and the seats have gone. You get a full refund of {0}.",
                    money::display(booking.total, &booking.currency)
                ),
            ),
            Trigger::Rescheduled(Reschedule { from_ms, .. }) => {
                let moved = match from_ms {
                    0 => t!("This event has moved to {0}.", date_of(event)),
                    _ => t!("This event has moved from {0} to {1}.", time(from_ms), date_of(event)),
                };
                (t!("New date"), paragraph(&[&moved, self.validity()]))
            }
            Trigger::Disputed { .. } => {
                let intro = if self.is_buyer() {
                    chargeback_sentence()
                } else {
                    t!(
                        "The tickets that were sent to you no longer work. Please ask the person who sent them."
                    )
                };
                (t!("Your tickets are no longer valid"), intro.to_owned())
            }
            Trigger::Reinstated { .. } => (
                t!("Your tickets are valid again"),
                t!("The payment for these tickets is settled, and their codes work again.")
                    .to_owned(),
            ),
        };
        Words { heading, subject: format!("{heading}: {}", event.spec.name), intro }
    }

    /// An order may have other dates, for which the recipient does hold tickets.
    fn no_tickets_sentence(&self) -> &'static str {
        if has_links(self.booking, self.ledger) {
            t!("You hold no valid tickets for this date.")
        } else {
            t!("You hold no valid tickets of this order.")
        }
    }

    /// Tells the buyer of a date that has ended that their other dates have not; empty if they have none.
    fn other_dates_sentence(&self) -> &'static str {
        match self.details.kept {
            Some(Kept::SeasonCard) => t!("Your season card stays valid for the other dates."),
            Some(Kept::Tickets) => {
                t!("This does not affect your tickets or cards for other dates.")
            }
            None => "",
        }
    }

    /// Says which of the listed tickets admit on a new date.
    fn validity(&self) -> &'static str {
        let admits = |it: &Ticket<'_>| it.allows(Action::Show) && !it.is_used();
        let (valid, others): (Vec<_>, Vec<_>) = self.places().partition(admits);
        if valid.is_empty() {
            ""
        } else if !others.is_empty() {
            t!("The list shows which tickets are used or no longer valid. The others stay valid.")
        } else if self.tickets().is_empty() {
            t!("The tickets that you have sent on stay valid.")
        } else {
            t!("Your tickets stay valid.")
        }
    }

    /// Like [`Self::money_back`]. A buyer also learns why a chargeback leaves them less than the price, or nothing.
    fn money_after_cancellation(&self) -> String {
        let money = self.money_back();
        if !self.is_buyer() {
            let has_refund = !money.is_empty();
            return if has_refund { t!("The buyer gets the refund.").to_owned() } else { money };
        }

        // A chargeback of the payment's other dates lowers this one's refund too.
        let is_charged_back = standing_chargebacks(self.booking).any(|it| it.order.amount > 0)
            || self.ledger.chargeback_shifts.iter().any(|shift| !shift.is_reversed);
        if !is_charged_back {
            return money;
        }

        let reason = t!("Your bank has already returned money for this order to you.");
        let rest = if money.is_empty() { t!("There is nothing left to refund.") } else { &money };
        paragraph(&[reason, rest])
    }

    /// Says what happens to each part of the refund; empty if no money goes anywhere.
    fn money_back(&self) -> String {
        if self.details.is_amount_open {
            return open_amount_sentence().to_owned();
        }

        let amount = |minor: u64| money::display(minor, &self.booking.currency);
        let mut sentences = Vec::new();
        for part in self.trigger.refund_parts(self.booking) {
            let credited = self.credited(&part);
            if credited > 0 {
                sentences.push(t!("{0} was set against your new order.", amount(credited)));
            }
            if part.amount == credited {
                continue;
            }
            // The till rounds cash.
            let payout = self.ledger.payout(part.number).filter(|_| credited == 0);
            let rest = amount(payout.map_or(part.amount - credited, |payout| payout.amount));
            // Only the email about the provider's payment may say that it was made.
            let is_confirmation = matches!(self.trigger, Trigger::PaidBack { .. });
            sentences.push(match (part.is_at_desk(), part.is_owed()) {
                (true, true) => t!("You get {0} back from the organiser.", rest),
                (true, false) => t!("The organiser has refunded {0} to you.", rest),
                (false, false) if is_confirmation => t!(
                    "We have refunded {0} to the payment method that you used. Your bank may take a few days to show it.",
                    rest
                ),
                (false, _) => t!("You get {0} back, to the payment method that you used.", rest),
            });
        }
        sentences.join(" ")
    }

    /// Returns the part of a refund that paid for the new order of a move. The desk has paid out the rest.
    fn credited(&self, part: &Refund<'_>) -> u64 {
        match &self.details.moved_to {
            _ if !is_set_against(part, self.ledger) => 0,
            Some(new) if !part.is_carried(self.ledger) => part.amount.min(new.price),
            Some(_) | None => part.amount,
        }
    }

    fn move_sentence(&self, new: &OtherOrder) -> String {
        let (from, to) = (date_of(self.event), date_of(&new.event));
        if self.places().any(|it| it.is_issued()) {
            t!("Some of your tickets have been moved from {0} to {1}.", from, to)
        } else {
            t!("Your tickets have been moved from {0} to {1}.", from, to)
        }
    }

    /// Returns the words above the new tickets of a move. `old` is about the return of the old ones.
    pub(super) fn words_after_move(&self, old: &Notification<'_>) -> Words {
        let Some(new) = old.new_order() else { return self.words() };
        let tickets = if self.tickets().is_empty() { "" } else { t!("Here are the new ones.") };

        let heading = t!("Your tickets for the new date");
        Words {
            heading,
            subject: format!("{heading}: {}", self.event.spec.name),
            intro: paragraph(&[&old.move_sentence(new), tickets, &old.money_back()]),
        }
    }

    fn move_words(&self, new: &OtherOrder) -> Words {
        let order = match new.path {
            _ if !new.has_tickets => t!("Your new order is {0}.", new.reference),
            Some(_) => {
                t!("Your new order is {0}. Its tickets come in a separate email.", new.reference)
            }
            None => t!("Your new order is {0}. Ask the organiser for its tickets.", new.reference),
        };
        let date = time::display(new.event.spec.date_ms, &new.event.spec.time_zone);
        Words {
            heading: t!("Your change of date"),
            subject: t!("Your change of date for {0}: moved to {1}", self.event.spec.name, date),
            intro: paragraph(&[&self.move_sentence(new), &order, &self.money_back()]),
        }
    }

    fn refund_words(&self) -> Words {
        let (name, money) = (&self.event.spec.name, self.money_back());
        let refund = self.trigger.refund(self.booking);
        if refund.is_some_and(|it| it.reference == MOVE_UNDONE_REFERENCE) {
            let heading = t!("The move to this date was not possible");
            let intro = t!("Your earlier order stays as it was.").to_owned();
            return Words { heading, subject: format!("{heading}: {name}"), intro };
        }
        if money.is_empty() {
            let intro = t!("Tickets of this order have been returned. There is nothing to refund.");
            let intro = paragraph(&[intro, self.other_dates_sentence()]);
            let subject = t!("Your return for {0}", name);
            return Words { heading: t!("Your return"), subject, intro };
        }
        let subject = match refund.filter(|_| matches!(self.trigger, Trigger::PaidBack { .. })) {
            Some(paid) if paid.is_at_desk() => t!("Your refund for {0} has been paid", name),
            Some(_) => t!("Your refund for {0} is on its way", name),
            None => t!("Your refund for {0}", name),
        };
        let moved = self.details.moved_to.as_ref().map(|it| self.move_sentence(it));
        Words {
            heading: t!("Your refund"),
            subject,
            intro: paragraph(&[&moved.unwrap_or_default(), &money, self.other_dates_sentence()]),
        }
    }
}
