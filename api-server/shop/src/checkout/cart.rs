//! The visitor's holds for other dates of the same organiser, which one checkout pays for too (P11).
//!
//! The form names them with a digest of each, so it pays for exactly those that its page showed.

use api_app::access::find;
use api_app::app::App;
use api_app::events::refund_rule;
use api_app::identity::caller::Caller;
use api_app::money::bill::{Bill, Line};
use api_app::orders::checkout;
use api_app::seasons::holds::SeasonTicket;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::ticket_days::TicketDays;
use maud::{Markup, html};
use rowlock_client::combined::{BOOKINGS_MAX, CombinedOrder};
use rowlock_client::types::{Booking, BookingId, BookingState, Event, EventId};

use crate::checkout::shown;
use crate::layout::order_summary::{self, Covers};
use crate::layout::template;
use crate::selection::reservation::Reservation;
use crate::session::visitor::{SubmittedForm, Visitor};

const FIELD: &str = "with";

#[derive(Debug)]
pub(crate) struct OtherDate {
    pub(crate) hold: Booking,
    pub(crate) event: Event,
    pub(crate) owner: Caller,
}

#[derive(Debug, Default)]
pub(crate) struct Cart(pub(crate) Vec<OtherDate>);

impl Cart {
    /// Returns the further dates of a season ticket. Whoever owns its lead owns them.
    pub(crate) fn of_season(ticket: &SeasonTicket, owner: &Caller) -> Self {
        let dates = ticket.parts().iter().map(|(order, event)| OtherDate {
            hold: order.booking.clone(),
            event: Event::clone(event),
            owner: owner.clone(),
        });
        Self(dates.collect())
    }

    /// Returns the holds to show with `lead`: those of its running payment, or else all that can join it.
    pub(crate) async fn of_page(
        app: &App,
        (visitor, caller): (&Visitor, &Caller),
        (lead, event): (&Booking, &Event),
        running: Option<&CombinedOrder>,
    ) -> Result<Self, Problem> {
        if let Some(ticket) = Box::pin(SeasonTicket::read(app, lead)).await? {
            return Ok(Self::of_season(&ticket, caller));
        }
        let ids = Vec::from_iter(running.iter().flat_map(|it| it.parts()).map(|it| it.booking));
        let mut dates = Self::read(app, visitor, ids, (lead, event)).await?;
        if lead.state == BookingState::Held {
            dates.extend(Self::remembered(app, visitor, (lead, event)).await?);
        }

        let mut cart = Self::default();
        for date in dates {
            let OtherDate { hold, owner, .. } = &date;
            let fits = (hold.state == BookingState::Held
                || (hold.state == BookingState::Paying && hold.intent.is_empty()))
                && owner.order.is_some() == caller.order.is_some();
            if fits {
                cart.0.push(date);
            }
        }
        cart.0.sort_by_key(|it| it.event.spec.date_ms);
        Ok(cart)
    }

    /// Returns the other holds of the same seller that this browser remembers, in any state.
    pub(crate) async fn remembered(
        app: &App,
        visitor: &Visitor,
        (lead, event): (&Booking, &Event),
    ) -> Result<Vec<OtherDate>, Problem> {
        let others = visitor.held.iter().filter(|held| held.event != event.id);
        let ids = Vec::from_iter(others.map(|held| held.booking));
        Self::read(app, visitor, ids, (lead, event)).await
    }

    /// Returns those of the bookings that the visitor owns, and that have the seller and the currency of `lead`.
    async fn read(
        app: &App,
        visitor: &Visitor,
        ids: Vec<BookingId>,
        (lead, event): (&Booking, &Event),
    ) -> Result<Vec<OtherDate>, Problem> {
        let mut dates = Vec::new();
        for id in ids {
            let Some((hold, owner)) = Box::pin(Reservation::own(app, visitor, id, None)).await
            else {
                continue;
            };
            let other = find::event_of(app, &hold).await?;
            if (other.spec.organisation, &hold.currency)
                == (event.spec.organisation, &lead.currency)
            {
                dates.push(OtherDate { hold, event: other, owner });
            }
        }
        Ok(dates)
    }

    /// Returns the holds that a form names; `None` if one is not the visitor's, or no longer as it was shown.
    pub(crate) async fn of_form(
        app: &App,
        form: &SubmittedForm,
        (lead, caller): (&Booking, &Caller),
    ) -> Result<Option<Self>, Problem> {
        if let Some(ticket) = Box::pin(SeasonTicket::open(app, lead)).await? {
            let cart = Self::of_season(&ticket, caller);
            let is_shown =
                |it: &OtherDate| !shown::other_date(&it.hold, &it.event).differs_from(form);
            return Ok((cart.0.len() == form.get_all(FIELD).len() && cart.0.iter().all(is_shown))
                .then_some(cart));
        }
        let (mut cart, visitor) = (Self::default(), &form.visitor);
        for id in form.get_all(FIELD).iter().take(BOOKINGS_MAX) {
            let Ok(booking) = id.parse() else { return Ok(None) };
            let mut own = Box::pin(Reservation::own(app, visitor, booking, None)).await;
            if own.is_none()
                && let Some(email) = form.find("email")
                && let Some(guest) = Box::pin(checkout::repeating_guest(app, id, email, |it| {
                    visitor.has_made(app, it)
                }))
                .await
            {
                own = Some((find::booking(app, id).await?.value, guest));
            }
            let Some((hold, owner)) = own.filter(|(it, _)| it.state.owns_seats()) else {
                return Ok(None);
            };
            let event = find::event_of(app, &hold).await?;
            if shown::other_date(&hold, &event).differs_from(form) {
                return Ok(None);
            }
            cart.0.push(OtherDate { hold, event, owner });
        }
        Ok(Some(cart))
    }

    pub(crate) fn has(&self, event: EventId) -> bool {
        self.0.iter().any(|it| it.event.id == event)
    }

    pub(crate) fn holds(&self) -> impl Iterator<Item = &Booking> {
        self.0.iter().map(|it| &it.hold)
    }

    pub(crate) fn total_with(&self, lead: &Booking) -> u64 {
        self.holds().fold(lead.total, |sum, it| sum.saturating_add(it.total))
    }

    /// Renders the hidden fields of a form that acts on all dates.
    pub(crate) fn fields(&self) -> Markup {
        html! {
            @for OtherDate { hold, event, .. } in &self.0 {
                input type="hidden" name=(FIELD) value=(hold.id);
                (shown::other_date(hold, event))
            }
        }
    }

    /// Renders each date with its bill, for the checkout of `lead`. Each comes with its start, to sort by.
    /// The fees and taxes that the bills include are added to `included`.
    pub(crate) async fn render(
        &self,
        app: &App,
        visitor: &Visitor,
        lead: &Booking,
        names_venue: bool,
        included: &mut Vec<Line>,
    ) -> Result<Vec<(u64, Markup)>, Problem> {
        let mut dates = Vec::new();
        for OtherDate { hold, event, .. } in &self.0 {
            let layout = app.layout_of(event).await?;
            let mut bill = Bill::read(app, event, hold, &layout).await;
            included.append(&mut bill.included);

            let content = html! {
                (order_summary::render_date_heading(event, &TicketDays::default(), names_venue))
                (order_summary::render_bill(hold, &layout, &bill, Covers::OneDate))
                p.small.soft.refund-rule { (refund_rule::text(hold, event)) }
                @if hold.state == BookingState::Held {
                    form.line.apart.date-actions method="post" action={ "/bookings/" (hold.id) "/release" } {
                        (template::form_token_field(visitor))
                        (shown::places(hold))
                        input type="hidden" name="next" value={ "/bookings/" (lead.id) };
                        a href={ "/bookings/" (hold.id) "#change-tickets" } { (change_label(hold)) }
                        button.text type="submit" { (t!("Remove this date")) }
                    }
                }
            };
            dates.push((event.spec.date_ms, content));
        }
        Ok(dates)
    }
}

/// Returns the words that lead to the choices of one of several dates. Buyers must see that concessions are among them.
pub(super) fn change_label(hold: &Booking) -> &'static str {
    if hold.extras.types.is_empty() {
        t!("Change these tickets")
    } else {
        t!("Change these tickets or their types")
    }
}
