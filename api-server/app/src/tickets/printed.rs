//! The tickets of an order as they are printed, for downloads and for emails.

use std::sync::Arc;
use std::time::Duration;

use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::ticket_days::{DaysByType, TicketDays, has_ticket_types};
use api_base::time;
use api_documents::pdf::Logo;
use api_documents::tickets::calendar::{self, Entry};
use api_documents::tickets::pdf::{self, Letterhead, PageSize};
use api_documents::tickets::printed::{PrintedTicket, location};
use api_documents::tickets::{Payload, RenderError, Signer};
use api_domain::movements::movements;
use api_domain::places::{BookedPlace, PlaceKind};
use api_domain::ticket::Ticket;
use api_payments::test_mode::is_test_payment;
use rowlock_client::terms::{EventTerms, TicketType};
use rowlock_client::types::{Booking, Event, EventState};
use tokio::time::timeout;

use crate::access::find;
use crate::app::App;
use crate::brand::Brand;
use crate::brand::seller::{Seller, one_line};
use crate::events::refund_rule;
use crate::layout::{Layout, SeatLabel};
use crate::pictures::Poster;

/// Timeout for the street and the seller, which lie in other shards than the order. Tickets are printed without them
/// rather than not at all.
const DETAIL_TIME_MAX: Duration = Duration::from_secs(2);

/// Returns the payload of the ticket's QR code.
pub fn code_payload(ticket: Ticket<'_>) -> Payload {
    let Ticket { booking, place, .. } = ticket;
    Payload {
        ticket: ticket.id(),
        event: booking.event,
        seat: place.kind.seat_in_code(),
        version: place.version(),
        test: is_test_payment(&booking.intent),
    }
}

/// An order, and everything else that its tickets name. It writes in the current language.
#[derive(Debug)]
pub struct Printer {
    pub event: Event,
    pub booking: Booking,
    pub layout: Arc<Layout>,
    pub days: DaysByType,
    pub ticket_types: Vec<TicketType>,
    /// The event's terms, if the booking has ticket types. Its bill then needs no second read of them.
    pub terms: Option<Box<EventTerms>>,
    /// The venue's street address on one line, or empty.
    pub street: String,
    pub seller: Option<Seller>,
    pub brand: Brand,
    pub logo: Option<Logo>,
    /// Only `with_poster` reads it.
    pub poster: Option<Logo>,
}

impl Printer {
    pub async fn read(app: &App, event: Event, booking: Booking) -> Result<Self, Problem> {
        let mut layout = app.layout_of(&event).await?;
        if !layout.covers(&booking) {
            layout = Box::pin(find::layout_for(app, &booking)).await?;
        }

        let mut terms = None;
        let (mut days, mut ticket_types) = (DaysByType::default(), Vec::new());
        if has_ticket_types(&booking) {
            let found = app.inventory.terms_summary(booking.event).await?.value;
            days = DaysByType::from_terms(&found, &booking);
            ticket_types = found.ticket_types.iter().map(|(it, _)| it.clone()).collect();
            terms = Some(Box::new(found));
        }

        let (street, seller, brand) = Box::pin(async {
            tokio::join!(
                app.street_within(&event, DETAIL_TIME_MAX),
                timeout(DETAIL_TIME_MAX, Seller::of(app, &event)),
                app.brand(event.spec.organisation),
            )
        })
        .await;
        let street = one_line(&street);
        let (seller, logo) = (seller.ok().flatten(), logo(app, &brand).await);
        Ok(Self {
            event,
            booking,
            layout,
            days,
            ticket_types,
            terms,
            street,
            seller,
            brand,
            logo,
            poster: None,
        })
    }

    /// Adds the event's poster, if it was uploaded. An email loads nothing from other servers.
    pub(crate) async fn with_poster(mut self, app: &App) -> Self {
        if let Some(Poster::Uploaded(picture)) = Poster::of(&self.event.spec.image_url) {
            let found = app.pictures.logo_for_print(&Some(picture)).await;
            self.poster =
                found.map(|it| Logo { jpeg: it.jpeg, width: it.width, height: it.height });
        }
        self
    }

    /// Returns the organiser's name as visitors know it; empty if it is unknown.
    pub fn organiser(&self) -> &str {
        match self.brand.organisation {
            Some(_) => &self.brand.name,
            None => self.seller.as_ref().map_or("", Seller::legal_name),
        }
    }

    pub fn location(&self) -> String {
        location(&self.event.spec.venue_name, &self.street, &self.event.spec.city)
    }

    /// Says when the doors open; empty if that is unknown, as it is for the later days of a festival.
    pub fn doors(&self, days: &TicketDays) -> String {
        let Event { spec, life, .. } = &self.event;
        let attendances = days.attendances(&self.event);
        if life.doors_before_ms == 0 || attendances.iter().all(|it| it.starts_ms != spec.date_ms) {
            return String::new();
        }
        let opens_ms = spec.date_ms.saturating_sub(life.doors_before_ms);
        let day = |ms| time::day(ms, &spec.time_zone);
        let display =
            if day(opens_ms) == day(spec.date_ms) { time::display_time } else { time::display };
        t!("Doors open: {0}", display(opens_ms, &spec.time_zone))
    }

    /// Says what the door checks for this place's ticket type; empty if it has no condition.
    pub fn condition(&self, place: BookedPlace<'_>) -> String {
        self.condition_of(place.ticket_type)
    }

    pub(crate) fn condition_of(&self, ticket_type: &str) -> String {
        let its =
            self.ticket_types.iter().find(|it| it.name == ticket_type && !it.condition.is_empty());
        its.map(|it| t!("Bring proof: {0}", it.condition)).unwrap_or_default()
    }

    pub fn ticket(&self, signer: &Signer, ticket: Ticket<'_>) -> PrintedTicket {
        let place = ticket.place;
        let (spec, days) = (&self.event.spec, self.days.of([place]));
        let payload = code_payload(ticket);
        let seat = SeatLabel::of_place(&self.layout, place.kind);
        PrintedTicket {
            event: spec.name.clone(),
            when: days.display(&self.event),
            doors: self.doors(&days),
            venue: spec.venue_name.clone(),
            street: self.street.clone(),
            city: spec.city.clone(),
            section: seat.section,
            row: seat.row,
            seat: seat.number_with_notes,
            ticket_type: place.ticket_type.to_owned(),
            condition: self.condition(place),
            reference: self.booking.id.reference().to_string(),
            ticket: payload.ticket.to_string(),
            code: signer.code(&payload),
            test: payload.test,
        }
    }

    /// Returns a function that renders one PDF of these tickets, which all have the same holder. It takes long, and can
    /// run on another thread.
    pub fn pdf(
        &self,
        signer: &Signer,
        tickets: &[Ticket<'_>],
        paper: PageSize,
    ) -> impl FnOnce() -> Result<Vec<u8>, RenderError> + Send + use<> {
        let is_buyer = tickets.iter().all(Ticket::is_with_buyer);
        self.pdf_of(tickets.iter().map(|&it| self.ticket(signer, it)).collect(), is_buyer, paper)
    }

    pub(crate) fn pdf_of(
        &self,
        tickets: Vec<PrintedTicket>,
        is_buyer: bool,
        paper: PageSize,
    ) -> impl FnOnce() -> Result<Vec<u8>, RenderError> + Send + use<> {
        let Self { event, booking, brand, .. } = self;
        let seller =
            self.seller.iter().flat_map(|it| it.lines().into_iter().chain(it.terms_line()));
        let letterhead = Letterhead {
            name: self.organiser().to_owned(),
            logo: self.logo.clone(),
            colour: brand.colour.rgb(),
            seller: seller.collect(),
            refund_rule: if is_buyer { refund_rule::text(booking, event) } else { String::new() },
        };
        let title = match tickets.as_slice() {
            [only] => format!("{} · {}", only.event, only.place()),
            _ => format!("{} · {}", event.spec.name, booking.id.reference()),
        };
        move || Ok(pdf::pdf(&tickets, &letterhead, &title, paper)?)
    }

    /// Returns the calendar entry for these tickets. Calendars replace an earlier entry of the same `name`.
    pub fn calendar(
        &self,
        name: &str,
        tickets: &[Ticket<'_>],
        cancels: bool,
        note: Option<String>,
    ) -> Vec<u8> {
        let (event, booking) = (&self.event, &self.booking);
        let cancelled = cancels || event.state == EventState::Cancelled;
        let days = self.days.of(tickets.iter().copied());
        // Calendars take an update only with a higher number, so everything that can end tickets counts.
        let changes = movements(booking).skip(1).count() + booking.extras.voids.len();
        let mut notes = Vec::from_iter(note);
        if !cancelled {
            notes.extend(Some(self.doors(&days)).filter(|doors| !doors.is_empty()));
            notes.extend(tickets.iter().map(|ticket| self.place(ticket.place)));
        }
        notes.push(t!("Order {0}", self.booking.id.reference()));
        let entry = Entry {
            uid: format!("{name}@rowlock"),
            revision: event.revision + changes as u64,
            created_ms: time::now_ms(),
            attendances: days.attendances(event),
            event: &event.spec.name,
            location: &self.location(),
            notes,
            cancelled,
        };
        calendar::ics(&entry).into_bytes()
    }

    /// Describes a place: `Stalls, row 4, seat 12`, or the name of its standing area.
    pub fn place(&self, place: BookedPlace<'_>) -> String {
        self.place_of_kind(place.kind)
    }

    pub fn place_of_kind(&self, kind: PlaceKind) -> String {
        let label = SeatLabel::of_place(&self.layout, kind);
        if label.row.is_empty() {
            label.section
        } else {
            t!("{0}, row {1}, seat {2}", label.section, label.row, label.number_with_notes)
        }
    }
}

/// Returns the brand's logo for PDFs and emails; `None` if it has none, or that can't be read now.
pub async fn logo(app: &App, brand: &Brand) -> Option<Logo> {
    let found = app.pictures.logo_for_print(&brand.logo).await?;
    Some(Logo { jpeg: found.jpeg, width: found.width, height: found.height })
}
