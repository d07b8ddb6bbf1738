//! Templates of notifications about orders, for email and SMS.

mod combined;
mod moves;
mod seasons;
mod words;

use api_base::email::{Attachment, Email};
use api_base::i18n::t;
use api_base::sms::Sms;
use api_base::ticket_days::DaysByType;
use api_base::{money, time};
use api_documents::tickets::Signer;
use api_documents::tickets::pdf::PageSize;
use api_domain::card::{self, CardUse};
use api_domain::owner::{Owner, StoredOrder};
use api_domain::places::PlaceKind;
use api_domain::ticket::{Action, Ticket, are_tickets_withheld, last_holder};
use rowlock_client::ledger::Ledger;
use rowlock_client::types::{Booking, BookingState, Event, EventState, UserId};

pub(super) use self::combined::combined_email;
pub(super) use self::seasons::{
    deleted_season_email, lapse_email, renewal_email, season_email, too_few_dates_email,
    withdrawal_email,
};
use self::words::{Words, card_sentence, date_of, review_sentence};
use super::details::{Details, OtherOrder};
use super::purchases::date_line;
use super::ticket_change::TicketChange;
use super::trigger::{PassedOver, Reschedule, Trigger, is_set_against};
use crate::app::App;
use crate::auth::orders;
use crate::brand::email_body::{self, Block};
use crate::brand::{Brand, Notice};
use crate::events::refund_rule;
use crate::money::bill::{Bill, Line};
use crate::money::receipts::{self, Subject};
use crate::tickets::links;
use crate::tickets::printed::Printer;

/// Limit of characters of an event's name in an SMS. Providers charge by length.
const NAME_CHARS_MAX: usize = 60;
/// Limit of codes in an email's HTML. Further tickets are in the PDF and behind the link.
const CODES_MAX: usize = 10;
/// A larger PDF is not attached. Mail servers commonly refuse emails of more than 10 MB.
const PDF_BYTES_MAX: usize = 2 << 20;
const PDF: &str = "application/pdf";

/// Content of a notification, and its recipient.
#[expect(missing_debug_implementations, reason = "its tokens must stay out of logs")]
pub struct Notification<'a> {
    pub trigger: Trigger,
    pub booking: &'a Booking,
    pub ledger: &'a Ledger,
    pub is_of_subscriber: bool,
    /// Says whether a subscriber's card stands for this booking's tickets. It is computed only for subscribers.
    pub card_use: CardUse,
    pub event: &'a Event,
    pub details: Details,
    /// True if only the organiser can take tickets of the order back.
    pub is_of_desk: bool,
    pub recipient: UserId,
    /// False for a friend who was sent a ticket, and can open no page that needs a password.
    pub can_sign_in: bool,
    pub base_url: &'a str,
    /// The token of the secret link, for a buyer who may have no account.
    pub order_token: Option<String>,
    /// The token of the link that shows this notification's tickets without a password.
    pub tickets_token: String,
    /// Payments and refunds with a receipt or a credit note.
    pub receipts: Vec<Subject>,
}

/// Describes another order in an email, above the small print.
#[derive(Default)]
struct Appendix {
    blocks: Vec<Block>,
    attachments: Vec<Attachment>,
    /// True if that order is a subscriber's, whose card may not have followed the tickets.
    is_of_subscriber: bool,
}

impl<'a> Notification<'a> {
    pub(super) fn new(
        app: &App,
        trigger: Trigger,
        date: (&'a StoredOrder, &'a Event),
        recipient: UserId,
        base_url: &'a str,
    ) -> Self {
        Self::with_details(app, trigger, date, recipient, base_url, Details::default())
    }

    pub(super) fn with_details(
        app: &App,
        trigger: Trigger,
        (booking, event): (&'a StoredOrder, &'a Event),
        recipient: UserId,
        base_url: &'a str,
        details: Details,
    ) -> Self {
        let order_token = orders::current_token(app, booking).filter(|_| recipient == booking.user);
        // Guests get no receipt links: the page behind their secret link lists the receipts.
        let receipts = match order_token {
            Some(_) => Vec::new(),
            None => receipts::subjects(app, booking, &booking.ledger, event),
        };
        let is_of_subscriber = card::is_of_subscriber(booking);
        let card_use = if is_of_subscriber { CardUse::of(booking) } else { CardUse::NotAllTickets };

        let (can_sign_in, tickets_token) = (true, String::new());
        let this = Self {
            trigger,
            booking,
            ledger: &booking.ledger,
            is_of_subscriber,
            card_use,
            event,
            details,
            is_of_desk: Owner::of(booking).is_changed_at_desk(booking),
            recipient,
            can_sign_in,
            base_url,
            order_token,
            tickets_token,
            receipts,
        };

        // The link names the tickets that the email delivers, which depend on all of the above.
        let tickets_token = links::token(app, this.booking.id, &this.tickets());
        Self { tickets_token, ..this }
    }

    fn is_recipient(&self, user: UserId) -> bool {
        user == self.recipient || self.details.other_users.contains(&user)
    }

    fn holds(&self, ticket: &Ticket<'_>) -> bool {
        self.is_recipient(ticket.holder())
    }

    /// The booking alone does not show the visits that have ended.
    fn is_used(&self, ticket: &Ticket<'_>) -> bool {
        ticket.is_used() || self.details.stepped_out.contains(&ticket.place.number)
    }

    /// Returns the numbers of the places that the organiser has taken from a holder by one refund.
    fn refunded_places(&self) -> Vec<u32> {
        let Trigger::Changed(change @ TicketChange::Refunded { .. }) = self.trigger else {
            return Vec::new();
        };
        let mut places = change.places(self.ledger);
        places.retain(|&place| self.is_recipient(last_holder(self.booking, place)));
        places
    }

    fn is_buyer(&self) -> bool {
        self.recipient == self.booking.user
    }

    fn is_cancelled(&self) -> bool {
        self.event.state == EventState::Cancelled
    }

    fn is_cancellation(&self) -> bool {
        self.trigger.is_cancellation(self.booking, self.ledger, self.event)
    }

    /// Returns the order to which tickets were moved, if the email announces that.
    fn new_order(&self) -> Option<&OtherOrder> {
        self.details.moved_to.as_ref().filter(|_| matches!(self.trigger, Trigger::Refunded { .. }))
    }

    /// Returns the places that the message is about: all places for the buyer, and otherwise those whose tickets the
    /// recipient holds.
    fn places(&self) -> impl Iterator<Item = Ticket<'_>> {
        let refunded = self.refunded_places();
        Ticket::as_stored(self.booking).filter(move |ticket| match self.trigger {
            Trigger::Received { place: number, .. } => ticket.place.number == number,
            Trigger::Reinstated { .. } => self.holds(ticket),
            Trigger::Changed(TicketChange::Refunded { .. }) => {
                refunded.contains(&ticket.place.number)
            }
            Trigger::Changed(change) => match change.place() {
                Some(number) => ticket.place.number == number,
                None => self.holds(ticket),
            },
            Trigger::Sold
            | Trigger::Resent { .. }
            | Trigger::Offered
            | Trigger::Refunded { .. }
            | Trigger::PaidBack { .. }
            | Trigger::TooLate
            | Trigger::Disputed { .. }
            | Trigger::Rescheduled(_) => self.is_buyer() || self.holds(ticket),
        })
    }

    /// Returns the places whose tickets the email delivers. The buyer doesn't get those that were sent on.
    fn tickets(&self) -> Vec<Ticket<'_>> {
        let is_own = |it: &Ticket<'_>| self.holds(it) && !it.is_void();
        self.places().filter(|place| self.trigger.delivers_tickets() && is_own(place)).collect()
    }

    /// Returns the link to more information. No two SMS messages to one number have the same link.
    pub fn link(&self) -> String {
        let base = self.base_url;
        let ticket = self.places().min_by_key(Ticket::is_void).map(|it| it.id());
        let page = match ticket {
            _ if !self.can_sign_in => return format!("{base}/events/{}", self.event.id),
            // Only the buyer has access to the page of a booking.
            Some(_) if self.is_cancelled() && !self.is_buyer() => {
                format!("{base}/events/{}", self.event.id)
            }
            Some(ticket) if !self.is_buyer() => format!("{base}/tickets/{ticket}"),
            Some(_) | None => match &self.order_token {
                Some(token) => format!("{base}/orders/{token}"),
                None => format!("{base}/bookings/{}", self.booking.id),
            },
        };
        match self.trigger {
            Trigger::Offered => format!("{page}?offer"),
            // The ticket has no page any more.
            Trigger::Changed(TicketChange::Refunded { .. } | TicketChange::Voided { .. })
            | Trigger::Disputed { .. }
                if !self.is_buyer() =>
            {
                format!("{base}/bookings")
            }
            // The query keeps the link unique, since all tickets that are transferred back to the buyer link to the
            // same page.
            Trigger::Received { place, version } => format!("{page}?passed={place}-{version}"),
            Trigger::Refunded { .. } if self.is_cancellation() => format!("{page}?cancelled"),
            Trigger::Rescheduled(Reschedule { revision, .. }) => format!("{page}?moved={revision}"),
            Trigger::Sold
            | Trigger::Resent { .. }
            | Trigger::Refunded { .. }
            | Trigger::PaidBack { .. }
            | Trigger::Changed(_)
            | Trigger::Disputed { .. }
            | Trigger::Reinstated { .. }
            | Trigger::TooLate => page,
        }
    }

    /// Returns the button, and the link that goes below the bill. Tickets always open without a password.
    fn links(&self, has_tickets: bool) -> (Block, Option<Block>) {
        if let Some(path) = self.new_order().and_then(|it| it.path.as_ref()) {
            let button =
                Block::Button(t!("View your new order"), format!("{}{path}", self.base_url));
            let has_rest = self.booking.state == BookingState::Confirmed;
            return (button, has_rest.then(|| Block::Link(t!("View your order"), self.link())));
        }
        let view = t!("View your tickets");
        if has_tickets && self.order_token.is_none() {
            let label =
                if self.is_buyer() { t!("Manage your order") } else { t!("Manage your ticket") };
            let open = format!("{}/t/{}", self.base_url, self.tickets_token);
            let manage = self.can_sign_in.then(|| Block::Link(label, self.link()));
            return (Block::Button(view, open), manage);
        }
        let label = match self.trigger {
            Trigger::Offered => t!("Continue to checkout"),
            _ if has_tickets => view,
            _ if self.is_buyer() => t!("View your order"),
            _ if self.is_cancelled() || !self.can_sign_in => t!("View the event"),
            _ => view,
        };
        (Block::Button(label, self.link()), None)
    }

    /// Returns the link to the receipt or credit note that this email is about.
    fn receipt_link(&self) -> Option<Block> {
        let (label, subject) = match self.trigger {
            Trigger::Sold | Trigger::Resent { .. } => (t!("Your receipt"), Subject::Sale),
            Trigger::PaidBack { refund } => {
                (t!("Your credit note"), Subject::Refund(u16::try_from(refund).ok()?))
            }
            // No further email may follow the payment of these refunds.
            Trigger::Refunded { .. } if self.is_cancellation() || self.new_order().is_some() => {
                let mut parts = self.trigger.refund_parts(self.booking).into_iter();
                let part = parts.find(|part| !is_set_against(part, self.ledger))?;
                (t!("Your credit note"), Subject::Refund(u16::try_from(part.number).ok()?))
            }
            Trigger::Offered
            | Trigger::Received { .. }
            | Trigger::Refunded { .. }
            | Trigger::TooLate
            | Trigger::Changed(_)
            | Trigger::Disputed { .. }
            | Trigger::Reinstated { .. }
            | Trigger::Rescheduled(_) => return None,
        };
        let url = format!("{}/bookings/{}/{}", self.base_url, self.booking.id, subject.pdf_path());
        (self.is_buyer() && self.receipts.contains(&subject)).then_some(Block::Link(label, url))
    }

    /// True if the email names the order's total, and so has to list the prices and fees that add up to it.
    fn has_bill(&self) -> bool {
        match self.trigger {
            Trigger::Sold | Trigger::Resent { .. } | Trigger::Offered | Trigger::TooLate => true,
            Trigger::Rescheduled(_) => self.is_buyer(),
            Trigger::Changed(_) | Trigger::Disputed { .. } | Trigger::Reinstated { .. } => false,
            Trigger::Received { .. } | Trigger::Refunded { .. } | Trigger::PaidBack { .. } => false,
        }
    }

    pub fn email(&self, to: String, printer: &Printer, bill: &Bill, signer: &Signer) -> Email {
        self.email_with(to, (printer, bill, signer), self.words(), Appendix::default())
    }

    fn email_with(
        &self,
        to: String,
        (printer, bill, signer): (&Printer, &Bill, &Signer),
        Words { heading, subject, intro }: Words,
        appendix: Appendix,
    ) -> Email {
        let booking = self.booking;
        let delivered = self.tickets();
        let valid: Vec<_> =
            delivered.iter().copied().filter(|it| it.allows(Action::Show)).collect();
        let mut attachments = self.files(printer, &valid, signer);
        let (button, manage) = self.links(!delivered.is_empty());

        let mut blocks = vec![Block::Heading(heading.to_owned())];
        blocks.push(Block::Text(intro));
        let is_subscriber = self.is_buyer() && (appendix.is_of_subscriber || self.is_of_subscriber);
        if is_subscriber && !valid.is_empty() {
            blocks.push(Block::Text(card_sentence(self.card_use).to_owned()));
        }
        blocks.push(self.event_block(printer));

        let mut listed = self.former_place_lines(printer, &self.refunded_places());
        if !self.has_bill() {
            listed.extend(self.place_lines(printer));
        }
        if !valid.is_empty() {
            let has_pdf = attachments.iter().any(|file| file.media_type == PDF);
            let shown = valid.iter().take(CODES_MAX);
            let tickets = shown.map(|&place| printer.ticket(signer, place)).collect();
            let note = codes_note(valid.len(), has_pdf);
            // The codes alone would hide the tickets that are used or void.
            if listed.is_empty() || self.places().all(|it| !it.is_void() && !self.is_used(&it)) {
                // The code of a single ticket follows the heading, so that a phone shows it without scrolling.
                let is_first = valid.len() == 1 && listed.is_empty();
                let position = if is_first { 1 } else { blocks.len() };
                blocks.insert(position, Block::Codes { tickets, note, instead: listed });
            } else {
                blocks.extend([
                    Block::List(listed),
                    Block::Codes { tickets, note, instead: Vec::new() },
                ]);
            }
        } else if self.trigger.refund(booking).is_some() && !self.is_cancellation() {
            blocks.extend(self.refund_lists(printer));
        } else if !listed.is_empty() {
            blocks.push(Block::List(listed));
        }
        if !self.details.other_dates.is_empty() {
            blocks.push(Block::Text(t!("The same applies to these dates:").to_owned()));
            blocks.push(Block::List(self.details.other_dates.iter().map(date_line).collect()));
        }
        if !delivered.is_empty() && are_tickets_withheld(booking) {
            blocks.push(Block::Text(review_sentence().to_owned()));
        }
        blocks.push(button);
        if !valid.is_empty() {
            blocks.extend(printer.poster.clone().map(Block::Poster));
        }
        if self.has_bill() {
            blocks.push(self.bill(printer, bill));
        } else if self.is_buyer() && self.new_order().is_some() {
            blocks.push(Block::Text(t!("Old order {0}", booking.id.reference())));
        } else if self.is_buyer() {
            blocks.push(Block::Text(t!("Order {0}", booking.id.reference())));
        }
        blocks.extend(manage.into_iter().chain(self.receipt_link()));
        blocks.extend(appendix.blocks);
        attachments.extend(appendix.attachments);
        let rule = refund_rule::text(booking, self.event);
        blocks.extend(self.small_print(printer, !delivered.is_empty(), Some(rule)));

        let dedup_key = Some(self.trigger.dedup_key(booking, self.recipient));
        let email = Email { dedup_key, to, subject, attachments, ..Email::default() };
        let sender = (printer.organiser(), &printer.brand, printer.logo.as_ref());
        email_body::write(email, &blocks, sender)
    }

    /// Returns the PDF and the calendar entry for the `valid` tickets, or the entry that cancels an earlier one.
    fn files(&self, printer: &Printer, valid: &[Ticket<'_>], signer: &Signer) -> Vec<Attachment> {
        let reference = self.booking.id.reference().to_string();
        let file = |ending: &str, media_type: &str, bytes| {
            let (name, media_type) = (format!("{reference}.{ending}"), media_type.to_owned());
            Attachment { name, media_type, content_id: None, bytes }
        };
        let mut files = Vec::new();
        if !valid.is_empty() {
            match printer.pdf(signer, valid, PageSize::A4)() {
                Ok(pdf) if pdf.len() <= PDF_BYTES_MAX => files.push(file("pdf", PDF, pdf)),
                Ok(_) => {}
                Err(error) => tracing::error!(%error, "failed to render a ticket"),
            }
        }
        let cancels = self.cancels_visit();
        let held = Ticket::as_stored(self.booking).filter(|it| self.holds(it));
        let held = Vec::from_iter(held.filter(|it| cancels || !it.is_void()));
        if cancels || !valid.is_empty() || (self.new_order().is_some() && !held.is_empty()) {
            // The entry replaces any earlier one for this order, so it names all that the recipient holds.
            let entry = printer.calendar(&reference, &held, cancels, self.move_note());
            files.push(file("ics", "text/calendar; charset=utf-8", entry));
        }
        files
    }

    /// True if the email ends the recipient's visit. A buyer may come along with a ticket that they sent on.
    fn cancels_visit(&self) -> bool {
        let is_theirs = |it: &Ticket<'_>| self.is_buyer() || self.holds(it);
        self.booking.state.was_sold()
            && Ticket::as_stored(self.booking).filter(is_theirs).all(|it| it.is_void())
    }

    /// Returns the calendar's note about a move.
    fn move_note(&self) -> Option<String> {
        let date = |it: &OtherOrder| time::display(it.event.spec.date_ms, &it.event.spec.time_zone);
        match (&self.details.moved_to, &self.details.moved_from) {
            (Some(new), _) if self.cancels_visit() => Some(t!("Moved to {0}", date(new))),
            (Some(new), _) => Some(t!("Some tickets were moved to {0}", date(new))),
            (None, old) => old.as_ref().map(|old| t!("Moved from {0}", date(old))),
        }
    }

    /// Describes those of the places `gone` that have left the booking.
    fn former_place_lines(&self, printer: &Printer, gone: &[u32]) -> Vec<String> {
        let former = self.ledger.former_places.iter().filter(|it| {
            gone.contains(&it.number) && self.places().all(|kept| kept.place.number != it.number)
        });
        let kinds = former.map(|it| {
            if it.is_seat { PlaceKind::Seat(it.index) } else { PlaceKind::Area(it.index) }
        });
        kinds.map(|it| printer.place_of_kind(it)).collect()
    }

    /// Lists the tickets that no longer work after a refund, and those that do.
    fn refund_lists(&self, printer: &Printer) -> Vec<Block> {
        let gone = self.trigger.refund(self.booking).map_or(&[][..], |it| it.places(self.ledger));
        let (mut void, mut valid) = (self.former_place_lines(printer, gone), Vec::new());
        for (ticket, line) in self.places().zip(self.place_lines(printer)) {
            if ticket.is_void() || self.is_cancelled() {
                void.push(line);
            } else if ticket.allows(Action::Show) {
                valid.push(line);
            }
        }
        let (lost, kept) = if self.new_order().is_some() {
            (
                t!("These tickets for the old date are no longer valid:"),
                t!("These tickets stay valid for {0}:", date_of(self.event)),
            )
        } else if self.booking.state == BookingState::RefundDue {
            (t!("Your payment for these tickets came too late:"), String::new())
        } else {
            (t!("These tickets are no longer valid:"), t!("These tickets stay valid:").to_owned())
        };
        let lists =
            [(lost.to_owned(), void), (kept, valid)].into_iter().filter(|it| !it.1.is_empty());
        lists.flat_map(|(lead, lines)| [Block::Text(lead), Block::List(lines)]).collect()
    }

    fn event_block(&self, printer: &Printer) -> Block {
        if let Some(OtherOrder { event, .. }) = self.new_order() {
            let place = format!("{}, {}", event.spec.venue_name, event.spec.city);
            return Block::Event(event.spec.name.clone(), vec![date_of(event), place]);
        }
        let days = printer.days.of(self.places());
        let doors =
            if self.trigger.delivers_tickets() { printer.doors(&days) } else { String::new() };
        let lines = [days.display_long(self.event), doors, printer.location()];
        let lines = lines.into_iter().filter(|line| !line.is_empty());
        Block::Event(self.event.spec.name.clone(), lines.collect())
    }

    /// Describes each place, with its days if they differ from those of the others.
    fn place_lines(&self, printer: &Printer) -> Vec<String> {
        let days = printer.days.of(self.places());
        let line = |ticket: Ticket<'_>| {
            let place = ticket.place;
            let mut parts = vec![printer.place(place), place.ticket_type.to_owned()];
            let own_days = printer.days.of([place]);
            if own_days != days && !own_days.is_whole_event() {
                parts.push(own_days.display_long(self.event));
            }
            if ticket.is_issued() && !self.holds(&ticket) {
                parts.push(t!("sent on").to_owned());
            }
            if ticket.is_issued() && ticket.is_void() {
                parts.push(t!("no longer valid").to_owned());
            } else if ticket.is_issued() && self.is_used(&ticket) {
                parts.push(t!("used").to_owned());
            } else if ticket.is_issued() && self.holds(&ticket) {
                parts.push(printer.condition(place));
            }
            parts.retain(|part| !part.is_empty());
            parts.join(" · ")
        };
        self.places().map(line).collect()
    }

    fn bill(&self, printer: &Printer, bill: &Bill) -> Block {
        let booking = self.booking;
        let amount = |minor: i128| money::display(minor, &booking.currency);
        let row = |line: &Line| (line.name.clone(), amount(line.minor));
        let prices =
            self.places().map(|it| amount(bill.price_of(&printer.layout, it.place).into()));
        let others = bill.lines.iter().map(row);
        Block::Bill {
            title: t!("Order {0}", booking.id.reference()),
            items: self.place_lines(printer).into_iter().zip(prices).chain(others).collect(),
            total: (t!("Total").to_owned(), amount(booking.total.into())),
            taxes: bill.included.iter().map(row).collect(),
        }
    }

    /// Returns the refund rule, the seller, and the links to the terms.
    fn small_print(
        &self,
        printer: &Printer,
        has_tickets: bool,
        refund_rule: Option<String>,
    ) -> Vec<Block> {
        let mut blocks = vec![Block::Rule];
        if has_tickets {
            let warning = t!("Don't forward this email: anyone who has it can use the tickets.");
            blocks.push(Block::Small(warning.to_owned()));
        }
        if has_tickets && !self.can_sign_in {
            blocks.push(Block::Small(
                t!("The sender can take the ticket back until it is used.").to_owned(),
            ));
        }
        let has_rights = self.is_buyer() && (has_tickets || self.trigger == Trigger::Offered);
        if has_rights {
            blocks.extend(refund_rule.map(Block::Small));
            if self.is_of_desk && self.booking.extras.refund_policy.is_some() {
                blocks
                    .push(Block::Small(t!("To return tickets, contact the organiser.").to_owned()));
            }
        }
        if let Some(seller) = &printer.seller {
            blocks.push(Block::Small(seller.lines().join("\n")));
            blocks.extend(
                seller.terms_url().map(|url| Block::SmallLink(t!("Terms of sale"), url.to_owned())),
            );
        }
        let notice =
            |notice: Notice| Block::SmallLink(notice.title(), printer.brand.notice_url(notice));
        if has_rights {
            blocks.push(notice(Notice::Withdrawal));
        }
        blocks.push(notice(Notice::Privacy));
        blocks
    }

    /// Writes the SMS. Only urgent triggers have one.
    pub fn sms(&self, to: String, by_type: &DaysByType) -> Option<Sms> {
        let name: String = self.event.spec.name.chars().take(NAME_CHARS_MAX).collect();
        let zone = &self.event.spec.time_zone;
        let date = by_type.of(self.places()).display(self.event);
        let line = match self.trigger {
            Trigger::Sold if self.tickets().is_empty() => return None,
            Trigger::Sold => t!("Your tickets for {0}:", name),
            Trigger::Offered => {
                let until = time::display(self.booking.expires_ms, zone);
                t!("Tickets for {0} are reserved for you until {1}:", name, until)
            }
            Trigger::Received { .. } => t!("A ticket for {0} has been sent to you:", name),
            Trigger::Refunded { .. } if self.is_cancellation() => {
                t!("{0}, {1}, is cancelled:", name, date)
            }
            Trigger::Rescheduled(_) => t!("{0} is on another date, {1}:", name, date),
            Trigger::Resent { .. }
            | Trigger::Refunded { .. }
            | Trigger::PaidBack { .. }
            | Trigger::Changed(_)
            | Trigger::Disputed { .. }
            | Trigger::Reinstated { .. }
            | Trigger::TooLate => {
                return None;
            }
        };
        Some(Sms { to, text: line, link: self.link() })
    }
}

/// Returns the note below the codes of an email with `count` tickets.
fn codes_note(count: usize, has_pdf: bool) -> String {
    let show = t!("Show the code at the door, on your phone or on paper.");
    let rest = match (count > CODES_MAX, has_pdf) {
        (false, false) => String::new(),
        (false, true) => t!("A PDF to print is attached.").to_owned(),
        (true, true) => {
            t!(
                "These are the first {0} of your {1} tickets. The attached PDF has all of them.",
                CODES_MAX,
                count
            )
        }
        (true, false) => {
            t!(
                "These are the first {0} of your {1} tickets. The link below has all of them.",
                CODES_MAX,
                count
            )
        }
    };
    format!("{show} {rest}")
}

/// Writes the email to a user who was skipped on a waitlist because they reached the purchase limit.
pub fn passed_over(skipped: PassedOver, event: &Event, to: String, brand: &Brand) -> Email {
    let spec = &event.spec;
    let heading = t!("You have left the waitlist");
    let intro = t!(
        "Tickets became available, but you have reached the limit per person, so they went to somebody else. You \
        can join the waitlist again for fewer tickets."
    );
    let date = time::display_long(spec.date_ms, &spec.time_zone);
    let blocks = [
        Block::Heading(heading.to_owned()),
        Block::Text(intro.to_owned()),
        Block::Event(spec.name.clone(), vec![date, format!("{}, {}", spec.venue_name, spec.city)]),
        Block::Button(t!("View the event"), format!("{}/events/{}", brand.base_url, event.id)),
    ];
    let (dedup_key, subject) = (Some(skipped.dedup_key()), format!("{heading}: {}", spec.name));
    let email = Email { dedup_key, to, subject, ..Email::default() };
    email_body::write(email, &blocks, ("", brand, None))
}
