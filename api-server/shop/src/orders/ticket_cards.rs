//! Tickets as cards with their codes. On a phone they lie side by side, so that a door sees one code at a time.

use api_app::access::friend::Friend;
use api_app::app::App;
use api_app::layout::{Layout, SeatLabel};
use api_app::tickets::downloads::why_no_code;
use api_app::tickets::printed::{Printer, code_payload};
use api_base::i18n::t;
use api_base::ticket_days::TicketDays;
use api_base::time;
use api_domain::places::ticket_type_name;
use api_domain::status::TicketStatus;
use api_domain::ticket::{Action, Ticket};
use maud::{Markup, html};
use rowlock_client::types::UserId;
use rowlock_proto::BookingId;
use sha2::{Digest as _, Sha256};

use crate::layout::links::with_links;
use crate::layout::shown::Shown;
use crate::layout::template;
use crate::session::visitor::Visitor;

/// Time after the end of an event for which a device keeps its tickets. Many events have no end time.
pub(super) const OFFLINE_MS: u64 = 2 * 24 * 60 * 60 * 1_000;

/// A ticket as one viewer sees it.
pub(crate) struct Card<'a> {
    ticket: Ticket<'a>,
    status: TicketStatus,
    seat: SeatLabel,
    is_test: bool,
    /// The image of the code, if the viewer may be shown it.
    pub(crate) code: Option<String>,
    /// The friend from whom the viewer can take the ticket back.
    pub(crate) sent_to: Option<Friend>,
}

impl<'a> Card<'a> {
    pub(crate) fn new(app: &App, ticket: Ticket<'a>, layout: &Layout, viewer: UserId) -> Self {
        let payload = code_payload(ticket);
        let is_shown = ticket.holder() == viewer && ticket.allows(Action::Show);
        Self {
            ticket,
            status: ticket.status_for(viewer),
            seat: SeatLabel::of_place(layout, ticket.place.kind),
            is_test: payload.test,
            code: is_shown.then(|| app.tickets.png_data_url(&payload)),
            sent_to: None,
        }
    }
}

/// A guest's link redirects to the order's page, so offline it has to be recognised. Its hash opens nothing.
pub(super) fn link_hash(visitor: &Visitor, booking: BookingId) -> Option<String> {
    let token = visitor.order_token(booking).filter(|_| visitor.here.starts_with("/bookings/"))?;
    Some(hex::encode(Sha256::digest(format!("/orders/{token}"))))
}

/// The tickets of one page.
pub(crate) struct Tickets<'a> {
    pub(crate) app: &'a App,
    pub(crate) printer: &'a Printer,
    pub(crate) cards: &'a [Card<'a>],
    /// The path below which the viewer gets these tickets as files.
    pub(crate) path: &'a str,
}

impl Tickets<'_> {
    fn days(&self) -> TicketDays {
        self.printer.days.of(self.cards.iter().map(|card| card.ticket))
    }

    /// Renders a card for each ticket, with its `actions` at the foot. `web/shop/offline.js` keeps a copy of the list,
    /// without the parts of the class `online`.
    pub(crate) fn render(
        &self,
        visitor: &Visitor,
        actions: impl Fn(&Card<'_>) -> Markup,
    ) -> Markup {
        let Self { printer, cards, path, .. } = self;
        let has_codes = cards.iter().any(|card| card.code.is_some());
        let last = self.days().attendances(&printer.event).pop().filter(|_| has_codes);
        let until_ms =
            last.map(|it| it.starts_ms.saturating_add(it.duration_ms).saturating_add(OFFLINE_MS));
        let link = link_hash(visitor, printer.booking.id);
        html! {
            ul.plain.tickets tabindex="0" aria-label=(t!("Tickets")) data-offline-until=[until_ms] data-link=[link] {
                @for (index, card) in cards.iter().enumerate() { (self.card(index, card, &actions(card))) }
            }
            @if cards.len() > 1 { p.swipe.small.soft aria-hidden="true" { (t!("Swipe for the next ticket")) } }
            @if has_codes {
                div.downloads {
                    a.button href={ (path) "/tickets.pdf?paper=phone" } { (t!("PDF for phones")) }
                    a.button href={ (path) "/tickets.pdf" } { (t!("Print (PDF)")) }
                    a.button href={ (path) "/visit.ics" } { (t!("Add to calendar")) }
                }
                p.saved.small.soft hidden { (t!("Saved on this device: this page also opens without a connection.")) }
            }
        }
    }

    fn card(&self, index: usize, card: &Card<'_>, actions: &Markup) -> Markup {
        let Self { app, printer, cards, path } = self;
        let (Card { ticket, seat, .. }, event) = (card, &printer.event);
        let condition = printer.condition(ticket.place);
        let used = ticket.uses().next().filter(|_| card.code.is_some());
        let pass = |wallet| format!("{path}/pass/{wallet}?ticket={}", ticket.id());
        html! {
            li.ticket {
                div.ticket-event {
                    h2 { (event.spec.name) }
                    p { (printer.days.of([*ticket]).display_at_venue(event)) " · " (event.spec.venue_name) }
                }
                div.ticket-seat {
                    p.ticket-place {
                        @if seat.row.is_empty() { (seat.section) } @else { (t!("Row {0} · Seat {1}", seat.row, seat.number_with_notes)) }
                    }
                    p {
                        @if !seat.row.is_empty() { (seat.section) }
                        @if let Some(ticket_type) = ticket_type_name(ticket.place.ticket_type) { " " span.badge { (ticket_type) } }
                    }
                }
                @if let Some(used) = used {
                    p.ticket-note {
                        (t!("Used on {0}.", time::display_at_venue(used.at_ms, &event.spec.time_zone)))
                        @if ticket.allows(Action::Admit) { " " (t!("This code admits you again.")) }
                    }
                }
                @if let Some(code) = &card.code {
                    img src=(code) alt=(t!("Code of the ticket for {0}", seat.display_text())) width="240" height="240";
                    @if !condition.is_empty() { p.ticket-note { (condition) } }
                } @else {
                    p.no-code { (missing_code_text(printer, card)) }
                }
                p.ticket-number.line.apart.small.soft {
                    span { (t!("Ticket {0} of {1}", index + 1, cards.len())) }
                    @if card.is_test { span.test { "TEST" } }
                    span { (printer.booking.id.reference()) }
                }
                div.online.stack.tight {
                    @if card.code.is_some() {
                        @if app.apple_wallet.is_some() { a.button.wallet href=(pass("apple-wallet")) rel="nofollow" { (t!("Add to Apple Wallet")) } }
                        @if app.wallet.is_some() { a.button.wallet href=(pass("google-wallet")) rel="nofollow" { (t!("Add to Google Wallet")) } }
                    }
                    (actions)
                }
            }
        }
    }

    /// Renders where to go, and whom to ask.
    pub(crate) fn directions(&self) -> Markup {
        let Printer { event, seller, .. } = self.printer;
        let doors = self.printer.doors(&self.days());
        html! {
            section.directions.card.stack.tight {
                h2 { (t!("Getting there")) }
                p.online { a href={ "/events/" (event.id) } { (event.spec.name) } }
                p { (self.printer.location()) }
                @if !doors.is_empty() { p.strong { (doors) } }
                @if let Some(seller) = seller { p.small.soft { (with_links(&seller.lines().join(" · "))) } }
            }
        }
    }
}

fn missing_code_text(printer: &Printer, card: &Card<'_>) -> String {
    let address = card.sent_to.as_ref().and_then(|friend| friend.address.as_ref());
    match (card.status, address) {
        (TicketStatus::Transferred, Some(address)) => t!("Sent to {0}", address),
        (TicketStatus::Transferred, None) => t!("Sent to a friend").to_owned(),
        _ => template::to_sentence(why_no_code(&printer.event, &printer.booking).1),
    }
}

/// Renders the button that sends a ticket to a friend, or that takes it back.
pub(crate) fn transfer_action(visitor: &Visitor, card: &Card<'_>) -> Markup {
    html! {
        @if card.sent_to.is_some() {
            (take_back_form(visitor, &card.ticket))
        } @else if card.code.is_some() && card.ticket.allows(Action::Transfer) {
            a.button href={ "/tickets/" (card.ticket.id()) "/send" } { (t!("Send to a friend")) }
        }
    }
}

/// Renders a button that asks before it ends the friend's code.
pub(crate) fn take_back_form(visitor: &Visitor, ticket: &Ticket<'_>) -> Markup {
    html! {
        details.take-back {
            summary { (t!("Take the ticket back")) }
            form.stack.tight method="post" action={ "/tickets/" (ticket.id()) "/take-back" } {
                (Shown::of(&ticket.place.version()))
                (template::form_token_field(visitor))
                p.small { (t!("Your friend's code will stop working, and we will tell them.")) }
                button type="submit" { (t!("Yes, take it back")) }
            }
        }
    }
}
