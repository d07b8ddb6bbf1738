//! Templates of booking notifications, for email and SMS.

use api_base::email::Email;
use api_base::i18n::t;
use api_base::places::{BookedPlace, places, ticket_item};
use api_base::sms::Sms;
use api_base::ticket_days::DaysByType;
use api_base::{money, time};
use rowlock_client::terms::Fee;
use rowlock_client::types::{Booking, BookingState, Event, EventState, UserId};

use super::ticket_change::TicketChange;
use super::trigger::{PassedOver, Reschedule, Trigger, refunded_amount};
use crate::bill;
use crate::layout::{Layout, SeatLabel};
use crate::receipts::Subject;

/// Limit of characters of an event's name in an SMS. Providers charge by length.
const NAME_CHARS_MAX: usize = 60;

/// Content of a notification, and its recipient.
pub(super) struct Notification<'a> {
    pub(super) trigger: Trigger,
    pub(super) booking: &'a Booking,
    pub(super) event: &'a Event,
    pub(super) recipient: UserId,
    pub(super) public_url: &'a str,
    /// The secret link of a buyer who may have no account.
    pub(super) order: Option<String>,
    /// Payments and refunds with a receipt or a credit note.
    pub(super) receipts: Vec<Subject>,
}

impl Notification<'_> {
    fn is_buyer(&self) -> bool {
        self.recipient == self.booking.user
    }

    fn is_cancelled(&self) -> bool {
        self.event.state == EventState::Cancelled
    }

    /// Returns the places that the message is about: all places for the buyer, and otherwise those whose tickets the
    /// recipient holds.
    fn places(&self) -> impl Iterator<Item = BookedPlace<'_>> {
        places(self.booking).filter(move |place| match self.trigger {
            Trigger::Received { place: number, .. } => place.number == number,
            Trigger::Changed(change) => match change.place() {
                Some(number) => place.number == number,
                None => place.holder(self.booking) == self.recipient,
            },
            Trigger::Sold
            | Trigger::Offered
            | Trigger::Refunded { .. }
            | Trigger::PaidBack { .. }
            | Trigger::TooLate
            | Trigger::Rescheduled(_) => {
                self.is_buyer() || place.holder(self.booking) == self.recipient
            }
        })
    }

    /// Returns the link to more information. No two SMS messages to one number have the same link.
    fn link(&self) -> String {
        let base = self.public_url;
        let ticket =
            self.places().next().map(|place| self.booking.id.ticket(ticket_item(place.number)));
        let page = match ticket {
            // Only the buyer has access to the page of a booking.
            Some(_) if self.is_cancelled() && !self.is_buyer() => {
                format!("{base}/events/{}", self.event.id)
            }
            Some(ticket) if !self.is_buyer() => format!("{base}/tickets/{ticket}"),
            Some(_) | None => match &self.order {
                Some(order) => order.clone(),
                None => format!("{base}/bookings/{}", self.booking.id),
            },
        };
        match self.trigger {
            Trigger::Offered => format!("{page}?offer"),
            // The ticket has no page any more.
            Trigger::Changed(TicketChange::Refunded { .. }) => format!("{base}/bookings"),
            // The query keeps the link unique, since all tickets that are transferred back to the buyer link to the
            // same page.
            Trigger::Received { place, version } => format!("{page}?passed={place}-{version}"),
            Trigger::Refunded { .. } if self.is_cancelled() => format!("{page}?cancelled"),
            Trigger::Rescheduled(Reschedule { revision, .. }) => format!("{page}?moved={revision}"),
            Trigger::Sold
            | Trigger::Refunded { .. }
            | Trigger::PaidBack { .. }
            | Trigger::Changed(_)
            | Trigger::TooLate => page,
        }
    }

    /// Returns the link to the receipt or credit note that this email is about; empty if there is none.
    fn receipt_link(&self) -> String {
        let (name, expected) = match self.trigger {
            Trigger::Sold => (t!("Your receipt:"), Some(Subject::Sale)),
            Trigger::PaidBack { refund } => {
                (t!("Your credit note:"), u16::try_from(refund).ok().map(Subject::Refund))
            }
            Trigger::Offered
            | Trigger::Received { .. }
            | Trigger::Refunded { .. }
            | Trigger::TooLate
            | Trigger::Changed(_)
            | Trigger::Rescheduled(_) => return String::new(),
        };
        let known = expected.filter(|it| self.is_buyer() && self.receipts.contains(it));
        let Some(subject) = known else { return String::new() };
        let (base, booking) = (self.public_url, self.booking.id);
        format!("\n{name}\n{base}/bookings/{booking}/{}\n", subject.pdf_path())
    }

    /// True if the email names the booking's total, and so has to list the prices and fees that add up to it.
    fn has_bill(&self) -> bool {
        match self.trigger {
            Trigger::Sold | Trigger::Offered | Trigger::TooLate => true,
            Trigger::Rescheduled(_) => self.is_buyer(),
            Trigger::Changed(_) => false,
            Trigger::Received { .. } | Trigger::Refunded { .. } | Trigger::PaidBack { .. } => false,
        }
    }

    /// Writes the email. The event's `fees` provide the names of fees.
    pub(super) fn email(
        &self,
        to: &str,
        layout: &Layout,
        fees: &[Fee],
        by_type: &DaysByType,
    ) -> Email {
        let Self { booking, event, .. } = self;
        let spec = &event.spec;
        let days = by_type.of(self.places());
        let date = days.display_long(event);
        let places = self.places().map(|place| {
            let label = SeatLabel::of_place(layout, place.kind);
            let seat =
                if label.row.is_empty() { String::new() } else { label.display_text_with_notes() };
            let mut line = format!("  {} {seat}", label.section).trim_end().to_owned();
            if !place.ticket_type.is_empty() {
                line = format!("{line} · {}", place.ticket_type);
            }
            let own_days = by_type.of([place]);
            if own_days != days && !own_days.is_whole_event() {
                line = format!("{line} · {}", own_days.display_long(event));
            }
            if self.has_bill() {
                format!("{line} · {}", money::display(place.price, &booking.currency))
            } else {
                line
            }
        });
        let bill = if self.has_bill() { bill::lines(booking, layout, fees) } else { Vec::new() };
        let bill =
            bill.iter().map(|it| format!("  {} · {}", it.name, it.amount(&booking.currency)));
        let places = places.chain(bill).collect::<Vec<_>>().join("\n");
        let (subject, before, after) = self.email_parts();
        let before = if before.is_empty() { before } else { format!("{before}\n\n") };
        let (name, venue, city, link) = (&spec.name, &spec.venue_name, &spec.city, self.link());
        let receipt = self.receipt_link();
        let places = if places.is_empty() { places } else { format!("{places}\n\n") };
        Email {
            dedup_key: Some(self.trigger.dedup_key(booking, self.recipient)),
            to: to.to_owned(),
            reply_to: None,
            subject: format!("{subject}: {name}"),
            text: format!(
                "{name}\n{date}\n{venue}, {city}\n\n{before}{places}{after}\n{link}\n{receipt}"
            ),
        }
    }

    /// Returns the email's subject, and the text before and after the places.
    fn email_parts(&self) -> (&'static str, String, String) {
        let Self { booking, event, .. } = self;
        let money = |amount| money::display(amount, &booking.currency);
        let (reference, total) = (booking.id.reference(), money(booking.total));
        match self.trigger {
            Trigger::Sold => (
                t!("Your tickets"),
                String::new(),
                t!(
                    "Booking {0}, {1}\n\nYour tickets are here, to print or to show:",
                    reference,
                    total
                ),
            ),
            Trigger::Offered => (
                t!("Places for you"),
                t!("You waited for places, and these came free:").to_owned(),
                t!(
                    "They are yours until {0}, for {1}; then the next in line is asked. Take them here:",
                    time::display_long(booking.expires_ms, &event.spec.time_zone),
                    total
                ),
            ),
            Trigger::Received { .. } => (
                t!("A ticket for you"),
                t!("This ticket was passed on to you:").to_owned(),
                t!("It is here, to print or to show:").to_owned(),
            ),
            Trigger::Refunded { amount, .. } if self.is_cancelled() => (
                t!("Cancelled"),
                t!("This event was cancelled. These tickets are no longer valid:").to_owned(),
                match amount {
                    _ if !self.is_buyer() => t!("The buyer gets the money back.").to_owned(),
                    0 => t!("Booking {0}", reference),
                    amount => t!(
                        "Booking {0}\n\nYou get {1} back, the way you paid.",
                        reference,
                        money(amount)
                    ),
                },
            ),
            Trigger::Refunded { amount, refund } => (
                if booking.state == BookingState::Confirmed { t!("Your refund") } else { t!("Given back") },
                self.refund_intro(),
                match amount {
                    0 => t!("Booking {0}", reference),
                    amount if is_paid_at_desk(booking, refund) => {
                        t!("Booking {0}\n\nYou get {1} back from the organiser.", reference, money(amount))
                    }
                    amount => t!(
                        "Booking {0}\n\nYou get {1} back, the way you paid. We write again once it is on its way.",
                        reference,
                        money(amount)
                    ),
                },
            ),
            Trigger::PaidBack { refund } if is_paid_at_desk(booking, refund) => (
                t!("Your refund is paid"),
                self.refund_intro(),
                t!(
                    "Booking {0}\n\nThe organiser has paid {1} back.",
                    reference,
                    money(refunded_amount(booking, refund))
                ),
            ),
            Trigger::PaidBack { refund } => (
                t!("Your money is on its way"),
                self.refund_intro(),
                t!(
                    "Booking {0}\n\n{1} was paid back, the way you paid. Banks may take some days to show it.",
                    reference,
                    money(refunded_amount(booking, refund))
                ),
            ),
            Trigger::Changed(change) => change.email_parts(booking),
            Trigger::TooLate => (
                t!("Your payment came too late"),
                t!("Your payment came when the time for these places was over, and others have them:")
                    .to_owned(),
                t!(
                    "Booking {0}\n\nYou get all of it back, the way you paid: {1}.",
                    reference,
                    total
                ),
            ),
            Trigger::Rescheduled(Reschedule { from_ms, .. }) => (
                t!("Another date"),
                t!(
                    "This event was to be on {0}. It is on {1} now, and these tickets are valid for it:",
                    time::display_long(from_ms, &event.spec.time_zone),
                    time::display_long(event.spec.date_ms, &event.spec.time_zone)
                ),
                if self.is_buyer() {
                    t!("Booking {0}, {1}", reference, total)
                } else {
                    t!("Your ticket:").to_owned()
                },
            ),
        }
    }

    /// Returns the sentence before the list of places in a refund email.
    fn refund_intro(&self) -> String {
        let line = if self.booking.state == BookingState::Refunded {
            t!("These places were returned:")
        } else if self.booking.state == BookingState::RefundDue {
            t!("Your payment for these places came too late:")
        } else {
            t!("This booking has a refund. These places are still yours:")
        };
        line.to_owned()
    }

    /// Writes the SMS. Only urgent triggers have one.
    pub(super) fn sms(&self, to: String, by_type: &DaysByType) -> Option<Sms> {
        let name: String = self.event.spec.name.chars().take(NAME_CHARS_MAX).collect();
        let zone = &self.event.spec.time_zone;
        let date = by_type.of(self.places()).display(self.event);
        let line = match self.trigger {
            Trigger::Sold => t!("Your tickets for {0}:", name),
            Trigger::Offered => {
                let until = time::display(self.booking.expires_ms, zone);
                t!("Places for {0} are yours until {1}:", name, until)
            }
            Trigger::Received { .. } => t!("A ticket for {0} was passed on to you:", name),
            Trigger::Refunded { .. } if self.is_cancelled() => {
                t!("{0}, {1}, is cancelled:", name, date)
            }
            Trigger::Rescheduled(_) => t!("{0} is on another date, {1}:", name, date),
            Trigger::Refunded { .. }
            | Trigger::PaidBack { .. }
            | Trigger::Changed(_)
            | Trigger::TooLate => {
                return None;
            }
        };
        Some(Sms { to, text: line, link: self.link() })
    }
}

/// Returns true if the organiser pays the refund, perhaps in another way than the booking was paid.
fn is_paid_at_desk(booking: &Booking, refund: u32) -> bool {
    booking.extras.money.as_ref().is_some_and(|money| money.desk_refunds.contains(&refund))
}

/// Writes the email to a user who was skipped on a waitlist because they reached the purchase limit.
pub(super) fn passed_over(skipped: PassedOver, event: &Event, to: &str, public_url: &str) -> Email {
    let spec = &event.spec;
    let (name, venue, city, id) = (&spec.name, &spec.venue_name, &spec.city, event.id);
    let date = time::display_long(spec.date_ms, &spec.time_zone);
    Email {
        dedup_key: Some(skipped.dedup_key()),
        to: to.to_owned(),
        reply_to: None,
        subject: t!("Places that you can't have: {0}", name),
        text: format!(
            "{name}\n{date}\n{venue}, {city}\n\n{}\n{public_url}/events/{id}\n",
            t!(
                "Places came free, but you have reached the limit per person. So the next in line was asked, and \
                you are no longer on the waitlist. If fewer places will do, you can join it again here:"
            )
        ),
    }
}

#[cfg(test)]
mod tests;
