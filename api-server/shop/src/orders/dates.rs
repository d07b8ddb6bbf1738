//! All dates of a season ticket or of an order for several dates: a line for each, and one bill.

use std::sync::Arc;

use api_app::access::purchases;
use api_app::app::App;
use api_app::auth::orders;
use api_app::identity::caller::Caller;
use api_app::layout::SeatLabel;
use api_app::pictures::Poster;
use api_app::seasons::cards::SeasonCards;
use api_app::tickets::moved::{NewDate, new_dates};
use api_app::tickets::overview::Relation;
use api_base::i18n::{many, t};
use api_base::{money, time};
use api_domain::card;
use api_domain::order::Order;
use api_domain::owner::{Owner, StoredOrder, buyer_email};
use api_domain::places::places;
use api_domain::ticket::Ticket;
use maud::{Markup, html};
use rowlock_client::types::{BookingId, BookingState, Event, EventState};

use crate::layout::date_icon::date_icon;
use crate::layout::order_summary::place_label;
use crate::orders::date_bill::DateBill;
use crate::session::visitor::Visitor;

/// A date without an end time stays the next one for this long after its start, for latecomers.
const LATE_MS: u64 = 6 * 60 * 60 * 1_000;
/// A line with more places gives only their number.
const PLACES_MAX: usize = 4;

struct Date {
    order: StoredOrder,
    event: Arc<Event>,
    /// The way to its tickets, if the visitor may open them.
    path: Option<String>,
    /// False if the date has another buyer, so that its places, state and price are not shown.
    is_buyers: bool,
    /// Empty if they are the places on the season cards.
    places: Vec<String>,
    new_dates: Vec<NewDate>,
}

pub(super) struct OrderDates {
    pub(super) season: Option<SeasonCards>,
    /// The earliest comes first.
    dates: Vec<Date>,
    /// The booking whose page this is.
    own: BookingId,
    has_cards: bool,
    now_ms: u64,
}

/// True unless the booking was refunded, moved or given up.
pub(super) const fn is_kept(state: BookingState) -> bool {
    match state {
        BookingState::Held
        | BookingState::Paying
        | BookingState::Capturing
        | BookingState::Confirmed => true,
        BookingState::Released
        | BookingState::Expired
        | BookingState::RefundDue
        | BookingState::Refunded => false,
    }
}

const fn has_passed(event: &Event, now_ms: u64) -> bool {
    let lasts_ms = if event.life.lasts_ms == 0 { LATE_MS } else { event.life.lasts_ms };
    event.spec.date_ms.saturating_add(lasts_ms) <= now_ms
}

/// True if the date is to come, and has a ticket that nobody has used.
pub(super) fn is_ahead(order: &StoredOrder, event: &Event, now_ms: u64) -> bool {
    is_kept(order.state)
        && event.state != EventState::Cancelled
        && !has_passed(event, now_ms)
        && Ticket::as_stored(order).any(|ticket| !ticket.is_used())
}

fn when(event: &Event) -> String {
    time::display_at_venue(event.spec.date_ms, &event.spec.time_zone)
}

impl OrderDates {
    /// Returns `None` for an order of one date, or if the other dates can't be read now.
    pub(super) async fn read(
        app: &App,
        (visitor, caller): (&Visitor, &Caller),
        own: &Order,
    ) -> Option<Self> {
        let season = Box::pin(SeasonCards::read(app, own, &own.ledger)).await.ok()?;
        let found = match &season {
            Some(season) => season.dates.clone(),
            None => Box::pin(paid_together(app, own)).await?,
        };
        let card_seats: Vec<String> = season.as_ref().map_or_else(Vec::new, |season| {
            season.shown_to(caller).iter().map(|card| card.seat.display_text()).collect()
        });

        let mut dates = Vec::new();
        for (order, event) in found {
            let path = path_of(app, (visitor, caller), season.as_ref(), own, &order);
            let is_buyers = path.is_some() || buyer_email(&order) == buyer_email(own);

            let layout = app.layout_of(&event).await.ok()?;
            let kinds = Vec::from_iter(places(&order).map(|place| place.kind));
            let seats = kinds.iter().map(|&kind| SeatLabel::of_place(&layout, kind).display_text());
            let is_usual = is_same_set(seats.collect(), card_seats.clone());
            let labels = kinds.iter().filter(|_| !is_usual).map(|&kind| place_label(&layout, kind));
            let places = Vec::from_iter(labels);

            let mut moved = Vec::new();
            if is_buyers && !order.extras.refunds.is_empty() {
                let old = (&order.booking, &*order.ledger, Owner::of(&order));
                moved = Box::pin(new_dates(app, old, caller.order.is_some())).await.ok()?;
            }
            dates.push(Date { order, event, path, is_buyers, places, new_dates: moved });
        }
        if caller.order.is_none() {
            link_moved_dates(&mut dates);
        }

        let (has_cards, now_ms) = (!card_seats.is_empty(), own.context.now().ms());
        Some(Self { season, dates, own: own.id, has_cards, now_ms })
    }

    /// Returns the season ticket if this is the page of its first date, which stands for the whole purchase.
    pub(super) fn as_subscription(&self) -> Option<&SeasonCards> {
        self.season.as_ref().filter(|it| self.has_cards && it.ticket.lead().id == self.own)
    }

    fn next(&self) -> Option<&Date> {
        self.dates.iter().find(|it| it.is_buyers && is_ahead(&it.order, &it.event, self.now_ms))
    }

    /// Renders a notice for each cancelled date that was still to come, with the money that goes back.
    pub(super) fn render_cancelled(&self, currency: &str) -> Option<Markup> {
        let cancelled = Vec::from_iter(self.dates.iter().filter(|it| {
            it.is_buyers
                && it.event.state == EventState::Cancelled
                && !has_passed(&it.event, self.now_ms)
        }));
        (!cancelled.is_empty()).then(|| html! {
            @for date in &cancelled {
                @let bill = DateBill::of(&date.order);
                p.notice.warn {
                    span {
                        strong { (t!("{0} on {1} is cancelled.", date.event.spec.name, when(&date.event))) }
                        @for (name, amount) in bill.later.iter().filter(|(_, amount)| *amount < 0) {
                            " " (name) ": " (money::display(-*amount, currency)) "."
                        }
                    }
                }
            }
        })
    }

    /// Renders the next date, as a link to its line.
    pub(super) fn render_next(&self) -> Markup {
        html! {
            @if let Some(date) = self.next() {
                a.next-date href="#next-date" {
                    (date_icon(date.event.spec.date_ms, &date.event.spec.time_zone))
                    span.words {
                        strong { (t!("Next date: {0}", when(&date.event))) } " "
                        span { (date.event.spec.name) span.soft { " · " (date.event.spec.venue_name) } }
                        (self.badges(date))
                    }
                }
            }
        }
    }

    /// Renders a line for each date. That of the page's own booking unfolds to `own_details`, if there are any.
    pub(super) fn render_list(&self, own_details: Option<&Markup>) -> Markup {
        let title = if self.season.is_some() {
            t!("Dates of this season")
        } else {
            t!("Dates of this order")
        };
        let next = self.next().map(|date| date.order.id);
        html! {
            section.card.stack.tight.order-dates {
                h2 { (title) }
                @if self.has_cards && next.is_some() {
                    p.small.soft { (t!("Can't come on a date? Open its tickets to see what you can do.")) }
                }
                ul.plain {
                    @for date in &self.dates {
                        @let is_next = next == Some(date.order.id);
                        @let is_own = date.order.id == self.own;
                        @let line = self.line(date, is_next);
                        @let action = if is_ahead(&date.order, &date.event, self.now_ms) { t!("Tickets") } else { t!("More") };
                        li id=[is_next.then_some("next-date")] {
                            @if let Some(details) = own_details.filter(|_| is_own) {
                                details {
                                    summary.date-line { (line) span.action { (action) } }
                                    div.stack.date-details { (details) }
                                }
                            } @else if is_own {
                                div.date-line aria-current="true" { (line) span.small.soft { (t!("On this page")) } }
                            } @else if let Some(path) = &date.path {
                                a.date-line href=(path) { (line) span.action { (action) } }
                            } @else {
                                div.date-line { (line) }
                            }
                        }
                    }
                }
            }
        }
    }

    fn line(&self, date: &Date, is_next: bool) -> Markup {
        let Date { order, event, places, .. } = date;
        let poster = Poster::of(&event.spec.image_url).filter(|_| self.season.is_some());
        html! {
            @if let Some(poster) = poster {
                img src=(poster.card()) alt="" loading="lazy";
            } @else {
                (date_icon(event.spec.date_ms, &event.spec.time_zone))
            }
            span.words.soft[!is_ahead(order, event, self.now_ms)] {
                strong { (event.spec.name) } " "
                span { (when(event)) } " "
                @if date.is_buyers && is_kept(order.state) {
                    @if places.len() > PLACES_MAX {
                        span.soft { (many!(places.len(), "{0} ticket", "{0} tickets")) }
                    } @else {
                        @for place in places { span.soft { (place) } " " }
                    }
                }
                @for new in &date.new_dates { span { (t!("New date: {0}", when(&new.event))) } " " }
                @if date.path.is_none() && order.id != self.own { span.soft { (t!("The link is in your email.")) } }
                @if is_next { span.line { span.badge.good { (t!("Next date")) } } }
                (self.badges(date))
            }
        }
    }

    fn badges(&self, date: &Date) -> Markup {
        let states = self.states(date);
        html! {
            @if !states.is_empty() {
                span.line { @for (words, class) in &states { span class={ "badge " (class) } { (words) } " " } }
            }
        }
    }

    /// Returns the text and CSS class of each badge. A date on which all is as it was bought has none.
    fn states(&self, date: &Date) -> Vec<(&'static str, &'static str)> {
        let Date { order, event, .. } = date;
        let is_moved = !date.new_dates.is_empty();
        if event.state == EventState::Cancelled {
            return vec![(t!("Cancelled"), "danger")];
        }
        if !date.is_buyers {
            return Vec::new();
        }
        if !is_kept(order.state) {
            return vec![(if is_moved { t!("Moved") } else { t!("Refunded") }, "")];
        }
        if order.state != BookingState::Confirmed {
            return Vec::new();
        }

        let tickets = Vec::from_iter(Ticket::as_stored(order));
        let sent = tickets.iter().filter(|it| !it.is_with_buyer()).count();
        let void = tickets.iter().filter(|it| it.is_void()).count();
        let used = tickets.iter().filter(|it| it.is_used()).count();
        let counts = [
            (sent, t!("Sent to a friend"), t!("Partly sent to a friend"), "warn"),
            (void, t!("Not valid"), t!("Partly not valid"), "danger"),
            (used, t!("Used"), t!("Partly used"), ""),
        ];

        let mut states = Vec::new();
        for (count, all, some, class) in counts.into_iter().filter(|it| it.0 > 0) {
            states.push((if count == tickets.len() { all } else { some }, class));
        }
        if !order.extras.refunds.is_empty() {
            states.push((if is_moved { t!("Partly moved") } else { t!("Partly refunded") }, ""));
        }
        if self.has_cards
            && is_ahead(order, event, self.now_ms)
            && card::has_ticket_without_card(order)
        {
            states.push((t!("Show the ticket, not the card"), "warn"));
        }
        states
    }

    /// Renders the payments and refunds of each date, and what the buyer has paid in the end.
    pub(super) fn render_bill(&self, currency: &str) -> Markup {
        let dates = self.dates.iter().filter(|date| date.is_buyers);
        let dates = Vec::from_iter(dates.map(|date| (date, DateBill::of(&date.order))));
        let kept = dates.iter().filter(|(date, _)| is_kept(date.order.state)).count();
        let total: i128 = dates.iter().map(|(_, bill)| bill.total()).sum();
        html! {
            table.bill {
                tbody {
                    @for (date, bill) in &dates {
                        @let spec = &date.event.spec;
                        tr {
                            td { (spec.name) " " span.soft.nowrap { (time::short_day(spec.date_ms, &spec.time_zone)) } }
                            td.number { (money::display(bill.price, currency)) }
                        }
                        @for (name, amount) in &bill.later {
                            tr.small.soft { td { (name) } td.number { (money::display(*amount, currency)) } }
                        }
                    }
                }
                tfoot { tr { td colspan="2" {
                    div.total {
                        @if kept > 1 { (t!("Total for {0} dates", kept)) } @else { (t!("Total")) }
                        span.number { (money::display(total, currency)) }
                    }
                } } }
            }
        }
    }
}

async fn paid_together(app: &App, own: &Order) -> Option<Vec<(StoredOrder, Arc<Event>)>> {
    own.ledger.combined.as_ref()?;
    let purchase = purchases::read(app, own.id).await.ok()?;
    let orders: Vec<StoredOrder> = purchase.paid_together().cloned().collect();

    let mut dates = Vec::new();
    for order in orders {
        let event = app.cached_event(order.event).await.ok()?;
        dates.push((order, event));
    }
    dates.sort_by_key(|(_, event)| event.spec.date_ms);
    Some(dates)
}

/// A guest's link leads to the other dates of a season, unless they have another address or a newer link. Each date of
/// any other order needs its own link.
fn path_of(
    app: &App,
    (visitor, caller): (&Visitor, &Caller),
    season: Option<&SeasonCards>,
    own: &Order,
    date: &StoredOrder,
) -> Option<String> {
    let may_open = match (caller.order, season) {
        (None, _) => date.user == own.user,
        (Some(_), None) => visitor.order_token(date.id).is_some(),
        (Some(_), Some(season)) => {
            let token = orders::current_token(app, date)?;
            return season.may_link_to(caller, date).then(|| format!("/orders/{token}"));
        }
    };
    may_open.then(|| format!("/bookings/{}", date.id))
}

/// The desk has made the bookings to which an account's dates were moved, so the account opens them by their links.
fn link_moved_dates(dates: &mut [Date]) {
    let mut links = Vec::new();
    for new in dates.iter().filter(|date| date.path.is_some()).flat_map(|date| &date.new_dates) {
        if let Some(Relation::Link(token)) = &new.relation {
            links.push((new.order, format!("/orders/{token}")));
        }
    }

    for (id, path) in links {
        if let Some(date) = dates.iter_mut().find(|it| it.order.id == id && it.path.is_none()) {
            date.path = Some(path);
            date.is_buyers = true;
        }
    }
}

fn is_same_set(mut one: Vec<String>, mut other: Vec<String>) -> bool {
    one.sort_unstable();
    other.sort_unstable();
    one == other
}
