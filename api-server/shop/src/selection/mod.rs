//! The seats and standing places that a visitor has selected on an event's page. The selection is
//! encoded in the URL, so that it survives a sign-in or a refused form.
//!
//! ```text
//! /events/{eventId}?section=Stalls&seats=12.13&areas=0x2&hold={nonce}-{proof}
//! ```
//!
//! `hold` asks to hold the places after sign-in. Its MAC proves that this browser submitted the
//! form, so a link from another site can't hold seats for the visitor.

pub mod alternative;
pub(crate) mod reservation;

use api_app::access::find;
use api_app::access::max_age::MaxAge;
use api_app::app::App;
use api_app::events::prices::PriceList;
use api_app::identity::caller::Caller;
use api_app::orders::holds;
use api_app::places::{SEATS_MAX, parse_seat_ids};
use api_app::request::Request;
use api_base::problem::Problem;
use api_base::query::{Query, encode};
use api_domain::places::{AreaId, BookedPlace, PlaceKind, places};
use maud::{Markup, html};
use rowlock_client::Answered;
use rowlock_client::types::{Booking, BookingId, Cart, EventId};
use rowlock_proto::{ErrorCode, SeatId};
use sha2::{Digest, Sha256};

use crate::layout::template;
use crate::session::visitor::{SubmittedForm, Visitor};

/// Separates ticket type names in the URL. No such name can contain it.
const TYPE_SEPARATOR: &str = "\n";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Selection {
    /// The section being shown, in a large venue.
    pub(crate) section: Option<String>,
    pub(crate) seats: Vec<u32>,
    /// The selected standing places, as area index and number of places.
    pub(crate) areas: Vec<(u32, u32)>,
    /// Names of the ticket types, one for each place. Empty stands for the usual type.
    pub(crate) types: Vec<String>,
    /// Access code, such as for a presale. Empty if there is none.
    pub(crate) code: String,
    /// The season for all of whose dates the places are chosen.
    pub(crate) season: Option<String>,
    /// The renewal whose places are to be replaced.
    pub(crate) renewal: Option<BookingId>,
}

impl Selection {
    /// Parses the selection from the URL of an event's page, ignoring malformed parts.
    pub(crate) fn of_query(query: &Query) -> Self {
        let list = |name| query.get(name).unwrap_or("").split('.').take(SEATS_MAX);
        let area = |text: &str| {
            let (area, count) = text.split_once('x')?;
            Some((area.parse().ok()?, count.parse().ok()?))
        };
        Self {
            section: query.get("section").map(str::to_owned),
            seats: list("seats").filter_map(|seat| seat.parse().ok()).collect(),
            areas: list("areas").filter_map(area).collect(),
            types: query
                .get("types")
                .map(|text| text.split(TYPE_SEPARATOR).map(str::to_owned).collect())
                .unwrap_or_default(),
            code: query.get("code").unwrap_or("").to_owned(),
            season: None,
            renewal: None,
        }
    }

    /// Parses the selection from a form, and returns it with any validation error.
    pub(crate) fn of_form(
        form_data: &SubmittedForm,
        event: EventId,
    ) -> (Self, Result<(), Problem>) {
        let section = Some(form_data.get("section")).filter(|section| !section.is_empty());
        let seat = |id: &String| id.parse::<SeatId>().ok()?.index_in(event);
        let ids = form_data.get_all("seat");
        // The script submits seats of other sections by index.
        let others = form_data.get("seats").split('.').filter_map(|seat| seat.parse().ok());
        let mut seats: Vec<u32> = ids.iter().filter_map(seat).collect();
        let others: Vec<u32> = others.filter(|seat| !seats.contains(seat)).collect();
        seats.extend(others.into_iter().take(SEATS_MAX));
        let mut selection = Self {
            section: section.map(str::to_owned),
            seats,
            areas: Vec::new(),
            types: form_data.get_all("type"),
            code: form_data.get("code").to_owned(),
            season: None,
            renewal: None,
        };
        let mut checked = Ok(());
        for (name, value) in form_data.fields() {
            let area = name.parse::<AreaId>().ok().and_then(|area| area.index_in(event));
            match (area, value.trim().parse()) {
                (None, _) | (_, Ok(0)) => {}
                (Some(area), Ok(count)) => selection.areas.push((area, count)),
                (Some(_), Err(_)) if value.trim().is_empty() => {}
                (Some(_), Err(_)) => {
                    checked = Err(Problem::invalid(
                        "the number of standing places must be a whole number",
                    ));
                }
            }
        }
        if !ids.is_empty() {
            checked = checked.and(parse_seat_ids(event, &ids).map(drop));
        }
        (selection, checked)
    }

    /// Returns the selection of these places, each with its ticket type. Places of one area must follow one another, and
    /// come after the seats.
    pub(crate) fn of_places<'a>(all: impl Iterator<Item = (PlaceKind, &'a str)>) -> Self {
        let mut selection = Self::default();
        for (kind, ticket_type) in all {
            match (kind, selection.areas.last_mut()) {
                (PlaceKind::Seat(seat), _) => selection.seats.push(seat),
                (PlaceKind::Area(area), Some((last, count))) if area == *last => *count += 1,
                (PlaceKind::Area(area), _) => selection.areas.push((area, 1)),
            }
            selection.types.push(ticket_type.to_owned());
        }
        if selection.types.iter().all(String::is_empty) {
            selection.types.clear();
        }
        selection
    }

    pub(crate) fn of_booking(booking: &Booking) -> Self {
        Self::of_places(sorted_places(booking).iter().map(|it| (it.kind, it.ticket_type)))
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.seats.is_empty() && self.areas.is_empty()
    }

    pub(crate) fn cart(&self) -> Cart {
        let (seats, areas, types) = (self.seats.clone(), self.areas.clone(), self.types.clone());
        Cart { seats, areas, types, ..Cart::default() }
    }

    /// Renders a form with one button, which holds the selection.
    pub(crate) fn form(&self, visitor: &Visitor, event: EventId, label: &str) -> Markup {
        html! {
            form method="post" action={ (self.page(event)) "/hold" } {
                (template::form_token_field(visitor))
                (template::nonce_field())
                input type="hidden" name="code" value=(self.code);
                @let seats: Vec<String> = self.seats.iter().map(u32::to_string).collect();
                input type="hidden" name="seats" value=(seats.join("."));
                @for &(area, count) in &self.areas {
                    input type="hidden" name=(AreaId::new(event, area)) value=(count);
                }
                @for name in &self.types { input type="hidden" name="type" value=(name); }
                button.main type="submit" { (label) }
            }
        }
    }

    /// Returns the seats, then the places in areas.
    pub(crate) fn places(&self) -> impl Iterator<Item = PlaceKind> {
        let standing = self.areas.iter();
        let standing =
            standing.flat_map(|&(area, count)| (0..count).map(move |_| PlaceKind::Area(area)));
        self.seats.iter().map(|&seat| PlaceKind::Seat(seat)).chain(standing)
    }

    /// Returns the path of the page on which the places are chosen.
    pub(crate) fn page(&self, event: EventId) -> String {
        match (self.renewal, &self.season) {
            (Some(booking), _) => format!("/bookings/{booking}/renewal"),
            (None, Some(season)) => format!("/seasons/{season}"),
            (None, None) => format!("/events/{event}"),
        }
    }

    /// Returns the URL of the event's page with this selection.
    pub(crate) fn path(&self, event: EventId) -> String {
        let seats: Vec<String> = self.seats.iter().map(u32::to_string).collect();
        let areas: Vec<String> =
            self.areas.iter().map(|(area, count)| format!("{area}x{count}")).collect();
        let section = self.section.as_deref().unwrap_or("");
        let all = [
            ("section", section),
            ("seats", &seats.join(".")),
            ("areas", &areas.join(".")),
            ("types", &self.types.join(TYPE_SEPARATOR)),
            ("code", &self.code),
        ];
        let set = all.iter().filter(|(_, value)| !value.is_empty());
        let set: Vec<String> =
            set.map(|(name, value)| format!("{name}={}", encode(value))).collect();
        let query = if set.is_empty() { String::new() } else { format!("?{}", set.join("&")) };
        self.page(event) + &query
    }

    /// Like `path`, but the URL also asks to hold the places once the visitor has signed in.
    pub(crate) fn path_to_hold(
        &self,
        app: &App,
        visitor: &Visitor,
        event: EventId,
        nonce: &str,
    ) -> String {
        let path = self.path(event);
        if self.is_empty() {
            return path;
        }
        let proof = visitor.sign(app, &format!("{path} {nonce}"));
        format!("{path}&hold={}-{proof}", encode(nonce))
    }

    /// Holds the places. Submitting the same form twice makes one booking; a different selection
    /// makes another.
    pub(crate) async fn hold(
        &self,
        app: &App,
        caller: &Caller,
        event: EventId,
        request: &Request,
    ) -> Result<Answered<Booking>, Problem> {
        let refusal = match self.hold_as_it_is(app, caller, event, request).await {
            Err(problem) => problem,
            held => return held,
        };
        let other = Box::pin(self.with_usual_types(app, event, refusal)).await?;
        Box::pin(other.hold_as_it_is(app, caller, event, request)).await
    }

    /// Returns the selection with ticket types that are left, if its own were the reason for `refusal`. The buyer can
    /// change them at the checkout. Otherwise returns the refusal.
    pub(crate) async fn with_usual_types(
        &self,
        app: &App,
        event: EventId,
        refusal: Problem,
    ) -> Result<Self, Problem> {
        if !matches!(
            refusal.code,
            ErrorCode::TicketTypeLimit
                | ErrorCode::TicketTypeUnknown
                | ErrorCode::TicketTypeExpired
                | ErrorCode::CapacityReached
        ) {
            return Err(refusal);
        }
        let cached = app.cached_event(event).await?;
        let prices = PriceList::read(&MaxAge::CURRENT.reads(app, event), &cached).await?;
        let types = prices.usual_types(self.places().take(SEATS_MAX).count());
        if types.is_empty() {
            return Err(refusal);
        }
        Ok(Self { types: types.into_iter().map(str::to_owned).collect(), ..self.clone() })
    }

    async fn hold_as_it_is(
        &self,
        app: &App,
        caller: &Caller,
        event: EventId,
        request: &Request,
    ) -> Result<Answered<Booking>, Problem> {
        let Self { seats, areas, types, .. } = self;
        if self.is_empty() {
            parse_seat_ids(event, &[])?;
        }
        let code = Some(self.code.as_str()).filter(|code| !code.is_empty());
        let digest = format!("{seats:?} {areas:?} {types:?} {code:?}");
        let digest = hex::encode(&Sha256::digest(digest)[..8]);
        let request = request.for_subject(&caller.subject).for_choice(&digest);
        holds::hold(app, caller, event, self.cart(), code, &request).await
    }
}

/// Returns a booking's places in the order of the map, seats first. An exchange changes the booking's own order.
pub(crate) fn sorted_places(booking: &Booking) -> Vec<BookedPlace<'_>> {
    let mut all: Vec<_> = places(booking).collect();
    all.sort_by_key(|place| match place.kind {
        PlaceKind::Seat(seat) => (false, seat),
        PlaceKind::Area(area) => (true, area),
    });
    all
}

/// Returns the path to redirect to after sign-in. If `next` has a selection to hold, this holds it
/// and returns the booking's page. If the hold fails, it returns the event's page.
pub(crate) async fn path_after_sign_in(
    app: &App,
    visitor: &Visitor,
    caller: &Caller,
    next: &str,
) -> String {
    let Some((path, hold_parameter)) = next.split_once("&hold=") else { return next.to_owned() };
    let parts = path.strip_prefix("/events/").and_then(|rest| rest.split_once('?'));
    let Some((event, query)) = parts else { return path.to_owned() };
    let (Ok(event), Ok(query)) = (find::event_id(event), Query::parse(query)) else {
        return path.to_owned();
    };
    let (nonce, proof) = hold_parameter.split_once('-').unwrap_or((hold_parameter, ""));
    if proof != visitor.sign(app, &format!("{path} {nonce}")) {
        return path.to_owned();
    }
    match Selection::of_query(&query)
        .hold(app, caller, event, &Request::of_resumed_hold(nonce))
        .await
    {
        Ok(booking) => format!("/bookings/{}", booking.value.id),
        Err(_) => path.to_owned(),
    }
}
