//! An event's sale as one visitor meets it: its status, its prices, and the form for choosing
//! places. The event's page and the embed both show it.

use std::borrow::Cow;
use std::sync::Arc;

use api_app::access::max_age::Reads;
use api_app::access::sold_by;
use api_app::app::App;
use api_app::app::sellable::{self, Categories};
use api_app::availability::Availability;
use api_app::caches::seats::SeatSnapshot;
use api_app::events::prices::{PriceList, read_terms};
use api_app::events::seats;
use api_app::layout::Layout;
use api_app::orders::{buyers, checkout};
use api_app::places::SEATS_MAX;
use api_app::seasons::{Season, stock};
use api_app::waiting::room::with_position;
use api_base::i18n::{number, t};
use api_base::problem::Problem;
use api_base::query::encode;
use api_base::{place_counts, time};
use api_domain::places::place_count;
use api_domain::status::EventStatus;
use futures_util::future::join;
use maud::{Markup, PreEscaped, html};
use rowlock_client::types::{Event, Seats};

use crate::browse::no_tickets::{Shortage, Stage};
use crate::browse::{hall, offers, seat_picker};
use crate::layout::template;
use crate::selection::Selection;
use crate::selection::reservation::Reservation;
use crate::session::visitor::Visitor;
use crate::waiting::waiting_room::WaitingRoom;

/// The place at which a sale is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shown {
    InShop,
    /// On another website, where scripts run and cookies are not sent.
    Embedded,
}

/// The account that a visitor lacks to buy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lack {
    Account,
    ConfirmedAccount,
    /// The visitor is signed in, but has not confirmed their address.
    Confirmation,
}

#[derive(Debug)]
pub(crate) struct Sale {
    found: Arc<SeatSnapshot>,
    pub(crate) layout: Arc<Layout>,
    pub(crate) prices: PriceList,
    pub(crate) sellable: Categories,
    pub(crate) own: Reservation,
    pub(crate) selection: Selection,
    places: place_counts::PlaceCounts,
    status: EventStatus,
    /// The reason for the status `SoldOut`.
    shortage: Shortage,
    room: Option<WaitingRoom>,
    lack: Option<Lack>,
    /// False if no ticket is free, and the server takes no payments.
    is_payable: bool,
}

impl Sale {
    pub(crate) async fn read(
        reads: &Reads<'_>,
        visitor: &Visitor,
        selection: &Selection,
    ) -> Result<Self, Problem> {
        let (app, id, caller) = (reads.app, reads.event, visitor.caller.as_ref());

        // In an on-sale a replica asks its leader before it answers, once for all queries that arrive together.
        let both = join(with_position(reads, id, caller), read_terms(reads, id));
        let (found, (mut room, mut terms)) = Box::pin(join(seats::find(reads, caller), both)).await;
        let found = found?;
        let event = &found.seats.value.event;
        sold_by::require_page(app, event.id).await?;
        let layout = app.layout_of(event).await?;

        // The seats may have been read later, after the event was published or changed.
        let are_outdated = match &terms {
            Ok(terms) => terms.at.revision < event.revision,
            Err(error) => error.code().is_some(),
        };
        if are_outdated {
            let both = join(with_position(reads, id, caller), read_terms(reads, id));
            (room, terms) = Box::pin(both).await;
        }
        let room = room?.map(|it| WaitingRoom::of(it, event)).filter(|it| !it.is_closed());
        // Without the fees, the page would show a price that nobody can buy at.
        let prices = PriceList::on_sale(event, terms?);

        let own = Reservation::find(app, visitor, event.id).await;
        let selection = own.preselect(selection);
        let rules = buyers::rules_best_effort(app, event.id).await;
        let lack = match &visitor.account {
            Some(account) if rules.verified_only => {
                let is_unconfirmed = buyers::is_verified(app, account).await.is_ok_and(|is| !is);
                is_unconfirmed.then_some(Lack::Confirmation)
            }
            None if rules.accounts_only && rules.verified_only => Some(Lack::ConfirmedAccount),
            None if rules.accounts_only => Some(Lack::Account),
            Some(_) | None => None,
        };
        let now_ms = time::now(found.seats.at).ms();
        let status = EventStatus::of(event, place_counts::places_left(event, now_ms), now_ms);
        let sellable = sellable::categories(app, event).await;
        let is_payable = checkout::takes_payments(app)
            || prices.range(&sellable).is_some_and(|(lowest, _)| lowest == 0);
        let shortage = shortage_of(app, event, status, now_ms).await;
        let places = app.index.places_of(event);
        Ok(Self {
            is_payable,
            places,
            found,
            layout,
            prices,
            sellable,
            own,
            selection,
            status,
            shortage,
            room,
            lack,
        })
    }

    /// Returns the sale of a season that is open, as that of its next date.
    pub(crate) async fn of_season(
        app: &App,
        visitor: &Visitor,
        season: &Season,
        selection: &Selection,
    ) -> Result<Self, Problem> {
        let own = Reservation::of_season(app, visitor, season).await;
        let seats = Box::pin(stock::seats(app, season)).await?;
        Box::pin(Self::of_season_with(app, seats, own, selection)).await
    }

    /// Like [`Self::of_season`], with these seats, for a visitor who holds `own`. It ignores whether the season's sale is open.
    pub(crate) async fn of_season_with(
        app: &App,
        seats: SeatSnapshot,
        own: Reservation,
        selection: &Selection,
    ) -> Result<Self, Problem> {
        let found = Arc::new(seats);
        let event = &found.seats.value.event;
        Ok(Self {
            layout: app.layout_of(event).await?,
            prices: PriceList::plain(event),
            sellable: sellable::categories(app, event).await,
            selection: own.preselect(selection),
            places: app.index.places_of(event),
            status: EventStatus::OnSale,
            shortage: Shortage::SoldOut,
            room: None,
            lack: None,
            is_payable: checkout::takes_payments(app),
            found,
            own,
        })
    }

    /// Returns the sale as the organiser's own shop shows it. That shop holds and charges, so Rowlock's waiting room,
    /// accounts and payment provider don't matter, and the event needs no page here.
    pub(crate) async fn of_own_shop(reads: &Reads<'_>) -> Result<Self, Problem> {
        let found = seats::find(reads, None).await?;
        let event = &found.seats.value.event;
        let now_ms = time::now(found.seats.at).ms();
        let status = EventStatus::of(event, place_counts::places_left(event, now_ms), now_ms);
        Ok(Self {
            layout: reads.app.layout_of(event).await?,
            prices: PriceList::read(reads, event).await?,
            sellable: sellable::categories(reads.app, event).await,
            places: reads.app.index.places_of(event),
            status,
            shortage: shortage_of(reads.app, event, status, now_ms).await,
            own: Reservation::NONE,
            selection: Selection::default(),
            room: None,
            lack: None,
            is_payable: true,
            found,
        })
    }

    pub(crate) const fn status(&self) -> EventStatus {
        self.status
    }

    /// Returns the words for the case that no place is on public sale.
    pub(crate) fn shortage_label(&self) -> String {
        self.shortage.label(&self.event().spec.time_zone)
    }

    pub(crate) fn event(&self) -> &Event {
        &self.found.seats.value.event
    }

    /// Returns the seats, with the visitor's own as available.
    pub(crate) fn seats(&self) -> Cow<'_, Seats> {
        self.own.as_available(&self.found.seats.value)
    }

    /// With an access code, a visitor can buy before the public sale opens and after it sells out.
    fn has_presale(&self) -> bool {
        matches!(self.status, EventStatus::Upcoming | EventStatus::SoldOut)
    }

    pub(crate) fn may_hold(&self) -> bool {
        let has_access = !self.selection.code.is_empty() || !self.own.is_empty();
        (self.status == EventStatus::OnSale || (self.has_presale() && has_access))
            && self.is_payable
            && self.room.as_ref().is_none_or(WaitingRoom::is_admitted)
    }

    /// Returns true if tickets are on sale, or may be later.
    pub(crate) fn is_ahead(&self) -> bool {
        !matches!(self.status, EventStatus::Cancelled | EventStatus::Ended)
    }

    /// Renders the number of tickets left, if it is less than a quarter.
    pub(crate) fn scarcity(&self) -> Markup {
        let (left, total) = (self.places.on_public_sale(), self.places.total_without_allocated());
        html! {
            @if self.status == EventStatus::OnSale && left.saturating_mul(4) < total {
                p { span.badge.warn { (t!("{0} of {1} tickets left", number(left), number(total))) } }
            }
        }
    }

    /// Renders the reasons why the visitor can't buy now, and what they can do.
    pub(crate) fn obstacles(&self, visitor: &Visitor) -> Markup {
        let event = self.event();
        let next = encode(&visitor.here);
        html! {
            @match self.status {
                EventStatus::OnSale => {}
                EventStatus::Upcoming => {
                    p.notice { strong { (t!("The sale opens on {0}.", time::display(event.spec.sale_start_ms, &event.spec.time_zone))) } }
                }
                EventStatus::SoldOut => {
                    @if let Shortage::ForSubscribersUntil(until_ms) = self.shortage {
                        p.notice {
                            span { strong { (self.shortage_label()) } " · "
                                (t!("Subscribers have the first choice until {0}.", time::display(until_ms, &event.spec.time_zone))) }
                        }
                    } @else if self.own.is_empty() {
                        div.notice.warn {
                            div.line.apart {
                                span { strong { (self.shortage_label()) } " · " (t!("We can offer you tickets that come back.")) }
                                a.button.main href={ "/events/" (event.id) "/waitlist" } { (t!("Join the waitlist")) }
                            }
                        }
                    }
                }
                EventStatus::Paused => {
                    p.notice.warn {
                        span { strong { (t!("The sale is paused")) }
                            @if !event.life.pause_reason.is_empty() { ": " (event.life.pause_reason) } }
                    }
                }
                EventStatus::Cancelled => { p.notice.danger { strong { (t!("Cancelled")) } } }
                EventStatus::Draft => { p.notice.warn { (t!("Draft: only organisers see this.")) } }
                EventStatus::Ended => {
                    p.notice { (Stage::of(event, time::now(self.found.seats.at).ms()).sentence(event)) }
                }
            }
            @if !self.is_payable && self.is_ahead() {
                p.notice { (t!("This shop takes no online payments. Ask the organiser for tickets.")) }
            }
            @if let Some(room) = self.room.as_ref().filter(|_| self.is_ahead()) { (room.banner(event.id)) }
            @match self.lack.filter(|_| self.may_hold()) {
                None => {}
                Some(Lack::Confirmation) => {
                    p.notice.warn {
                        span { (t!("Tickets for this event need a confirmed email address. Open the link in our email.")) " "
                            a href="/account" { (t!("Send it again")) } }
                    }
                }
                Some(lack) => {
                    p.notice {
                        span {
                            @if lack == Lack::ConfirmedAccount {
                                (t!("Tickets for this event need an account with a confirmed email address."))
                            } @else {
                                (t!("Tickets for this event need an account."))
                            }
                            " " a href={ "/sign-in?next=" (next) } { (t!("Sign in")) }
                            " · " a href={ "/register?next=" (next) } { (t!("Register")) }
                        }
                    }
                }
            }
        }
    }

    /// Renders the map and the offers: as a form, if the visitor may choose places.
    pub(crate) fn picker(&self, visitor: &Visitor, shown: Shown) -> Markup {
        let (seats, layout) = (self.seats(), &*self.layout);
        let (event, section) = (&seats.event, self.selection.section.as_deref());
        let selection = Some(&self.selection).filter(|_| self.may_hold());
        let is_seatless = layout.seat_count() == 0;
        let available = match &seats {
            Cow::Borrowed(_) => Cow::Borrowed(self.found.availability(layout)),
            Cow::Owned(with_own) => Cow::Owned(Availability::of(layout, &with_own.states)),
        };
        let plan = html! {
            div.plan {
                (self.map_container(event, &available))
                @if shown == Shown::InShop && !is_seatless {
                    (seat_picker::render((&seats, &available), layout, &self.prices.all(), section, selection))
                }
            }
        };
        let offers = offers::render(
            (event, self.event()),
            (&available, &self.sellable),
            layout,
            &self.prices,
            selection,
        );
        let Some(selection) = selection else {
            return html! {
                div.picker.seatless[is_seatless] {
                    (plan)
                    div.side { section.offers { (offers) @if self.has_presale() { (self.presale_form()) } } }
                }
            };
        };
        let needs_account = matches!(self.lack, Some(Lack::Account | Lack::ConfirmedAccount));
        let has_choice = !layout.map.areas.is_empty()
            || seat_picker::shows_seats(layout, section)
            || !selection.seats.is_empty();
        html! {
            form.picker.seatless[is_seatless] method="post" action={ (selection.page(event.id)) "/hold" } {
                @if shown == Shown::InShop { (template::form_token_field(visitor)) }
                (template::nonce_field())
                @if let Some(section) = section { input type="hidden" name="section" value=(section); }
                (plan)
                div.side {
                    section.offers {
                        (offers)
                        @if selection.season.is_none() {
                            details open[!selection.code.is_empty()] {
                                summary { (t!("Do you have an access code?")) }
                                (access_code_field(&selection.code))
                            }
                        }
                    }
                    // Without scripts, the list of sections has nothing to submit.
                    div.bar hidden[!has_choice] {
                        output { (t!("Choose your tickets")) }
                        button.main type="submit" {
                            @if needs_account { (t!("Sign in to reserve")) }
                            @else if selection.renewal.is_some() { (t!("Take these seats")) }
                            @else { (t!("Go to checkout")) }
                        }
                    }
                    @if shown == Shown::InShop && !needs_account && visitor.caller.is_none() && selection.renewal.is_none() {
                        noscript { button.text type="submit" name="account" value="1" { (t!("Sign in first")) } }
                    }
                }
            }
        }
    }

    /// Renders the map and the offers without a form or a link, for a website that holds the places itself.
    pub(crate) fn picker_without_checkout(&self, can_select: bool) -> Markup {
        let (event, layout) = (self.event(), &*self.layout);
        let available = self.found.availability(layout);
        let selection = can_select.then_some(&self.selection);
        let is_seatless = layout.seat_count() == 0;
        let offers = offers::render(
            (event, event),
            (available, &self.sellable),
            layout,
            &self.prices,
            selection,
        );
        html! {
            div.picker.selects[can_select].seatless[is_seatless] {
                div.plan { (self.map_container(event, available)) }
                div.side {
                    section.offers { (offers) }
                    @if can_select { div.bar { output {} } }
                }
            }
        }
    }

    fn presale_form(&self) -> Markup {
        html! {
            details {
                summary { (t!("Do you have an access code?")) }
                form.stack.tight method="get" action={ "/events/" (self.event().id) } {
                    @if let Some(section) = &self.selection.section { input type="hidden" name="section" value=(section); }
                    (access_code_field(""))
                    button type="submit" { (t!("Choose seats")) }
                }
            }
        }
    }

    /// Renders the element in which `web/shop/choosing.js` draws the map, with all that it needs.
    fn map_container(&self, event: &Event, available: &Availability) -> Markup {
        let spec = &event.spec;
        let stage = match &*spec.category.to_lowercase() {
            "sport" | "sports" | "fußball" => t!("Field"),
            "film" | "cinema" | "movies" | "kino" => t!("Screen"),
            _ => t!("Stage"),
        };
        let chosen: &[u32] = if self.may_hold() { &self.selection.seats } else { &[] };
        let limit = match self.own.get().filter(|_| self.selection.renewal.is_some()) {
            Some((renewal, _)) => Some(place_count(renewal) as usize),
            None => Some(spec.max_seats_per_user as usize).filter(|limit| *limit != 0),
        };
        let (live, when) = match self.selection.season {
            Some(_) => (None, t!("Season ticket").to_owned()),
            None => (
                Some(format!("/api/v1/events/{}/seats/stream?runLength=true", event.id)),
                time::display_at_venue(spec.date_ms, &spec.time_zone),
            ),
        };
        html! {
            div #map hidden data-map=(hall::path(event)) data-available=(PreEscaped(&available.bitmap))
                data-live=[live] data-status=(self.status.as_str())
                data-prices=(dotted(&self.prices.all())) data-currency=(spec.currency)
                data-adds-up[self.prices.adds_up()] data-quote={ "/api/v1/events/" (event.id) "/quote" }
                data-chosen=(dotted(chosen)) data-own=(dotted(self.own.seats()))
                data-most=(limit.unwrap_or(SEATS_MAX).min(SEATS_MAX))
                data-section=[&self.selection.section] data-stage=(stage) data-name=(spec.name)
                data-when=(when) {}
        }
    }
}

async fn shortage_of(app: &App, event: &Event, status: EventStatus, now_ms: u64) -> Shortage {
    if status != EventStatus::SoldOut {
        return Shortage::SoldOut;
    }
    Box::pin(Shortage::read(app, event, now_ms)).await
}

fn dotted(numbers: &[impl ToString]) -> String {
    numbers.iter().map(ToString::to_string).collect::<Vec<_>>().join(".")
}

fn access_code_field(code: &str) -> Markup {
    html! {
        label { (t!("Access code")) input name="code" maxlength="64" value=(code) autocomplete="off"; }
    }
}
