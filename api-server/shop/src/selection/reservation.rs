//! The hold that a visitor already has for an event. Its page shows these places as chosen, and choosing again replaces
//! them, so that changing one's mind blocks no seats.
//!
//! A replacement is one exchange, which keeps the hold's expiry, buyer and promotion. The code handles these cases:
//! - The new places are taken, or over a limit: the exchange changes nothing, and the old places stay held.
//! - The form is sent twice, or the outcome is unknown: exchanging a hold for the same places again changes nothing.
//! - The hold has expired or was cancelled: a new hold is made, and `carry_over` gives it the code and the buyer.
//! - The hold is paid: it is no reservation, and a new hold is made. If it is paid between the read and the exchange,
//!   the cluster refuses the exchange.
//! - The hold can't be exchanged, because it is in payment, lacks the access code or was changed too often: a new hold
//!   is made, and then the old one is released. If both have a seat in common, the old one is released first.
//! - The cookie names somebody else's hold: it is ignored, since only a token or a session proves ownership.

use std::borrow::Cow;

use api_app::access;
use api_app::app::{App, Call};
use api_app::auth::orders;
use api_app::identity::caller::Caller;
use api_app::orders::holds;
use api_app::orders::one_date::exchanges::change_hold;
use api_app::places::SEATS_MAX;
use api_app::request::Request;
use api_app::seasons::Season;
use api_app::seasons::holds::SeasonTicket;
use api_base::i18n::{many, t};
use api_base::problem::Problem;
use api_domain::owner::StoredOrder;
use api_domain::places::{PlaceKind, place_count, places};
use maud::{Markup, html};
use rowlock_client::types::{Booking, BookingId, BookingState, EventId, SeatState, Seats};
use rowlock_proto::ErrorCode;

use crate::selection::Selection;
use crate::session::visitor::Visitor;

/// The visitor's hold for one event.
#[derive(Debug)]
pub(crate) struct Reservation {
    /// The hold while it lasts, and the caller who owns it.
    live: Option<(Booking, Caller)>,
    /// The hold once it has lapsed. A new one takes over its code and its buyer.
    lapsed: Option<Box<Booking>>,
}

impl Reservation {
    pub(crate) const NONE: Self = Self { live: None, lapsed: None };

    /// Finds the hold that the visitor's cookie names. One that can't be read counts as none.
    pub(crate) async fn find(app: &App, visitor: &Visitor, event: EventId) -> Self {
        Box::pin(Self::read(app, visitor, event, None)).await.unwrap_or(Self::NONE)
    }

    /// Like [`Self::find`], for the first date of a season ticket.
    pub(crate) async fn of_season(app: &App, visitor: &Visitor, season: &Season) -> Self {
        let read = Self::read(app, visitor, season.next().id, Some(&season.id));
        Box::pin(read).await.unwrap_or(Self::NONE)
    }

    /// Returns a renewal with the subscriber's own seats, even if its first date has a substitute.
    pub(crate) fn of_renewal(ticket: &SeasonTicket, owner: Caller) -> Self {
        let mut booking = ticket.lead().booking.clone();
        for (held, own) in booking.seats.iter_mut().zip(&ticket.record.seats) {
            *held = *own;
        }
        Self { live: Some((booking, owner)), lapsed: None }
    }

    pub(crate) const fn get(&self) -> Option<&(Booking, Caller)> {
        self.live.as_ref()
    }

    /// Returns the hold that a new choice of seats replaces, whether it lasts or has lapsed.
    pub(crate) fn replaced(&self) -> Option<&Booking> {
        self.live.as_ref().map(|(hold, _)| hold).or(self.lapsed.as_deref())
    }

    async fn read(
        app: &App,
        visitor: &Visitor,
        event: EventId,
        season: Option<&str>,
    ) -> Option<Self> {
        let id = visitor.held.iter().find(|it| it.event == event)?.booking;
        let own = Self::own(app, visitor, id, season).await;
        let (booking, caller) = own.filter(|(booking, _)| booking.event == event)?;
        if has_lapsed(&booking) {
            return Some(Self { live: None, lapsed: Some(Box::new(booking)) });
        }
        let is_live = matches!(booking.state, BookingState::Held | BookingState::Paying);
        is_live.then_some(Self { live: Some((booking, caller)), lapsed: None })
    }

    /// Returns a booking in any state, if the visitor's token or session owns it, and it is of this season or of none.
    pub(crate) async fn own(
        app: &App,
        visitor: &Visitor,
        id: BookingId,
        season: Option<&str>,
    ) -> Option<(Booking, Caller)> {
        let (caller, found) = match visitor.order_token(id) {
            Some(token) => {
                let access = orders::authenticate(app, token).await.ok()??;
                (!access.is_read_only).then_some((access.caller, *access.order))?
            }
            None => {
                (visitor.account.clone()?, access::find::order(app, &id.to_string()).await.ok()?)
            }
        };
        let StoredOrder { booking, ledger, .. } =
            access::require_own_order(app, found, &caller).await.ok()?.value;
        (ledger.season.as_ref().map(|it| &*it.season) == season).then_some((booking, caller))
    }

    /// Returns the hold, unless it is being paid.
    pub(crate) fn into_hold(self) -> Option<Booking> {
        self.live.map(|(booking, _)| booking).filter(|it| it.state == BookingState::Held)
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.live.is_none()
    }

    pub(crate) fn seats(&self) -> &[u32] {
        self.live.as_ref().map_or(&[], |(booking, _)| booking.seats.as_slice())
    }

    /// Returns the seats as this visitor may choose them: the reserved places count as available.
    pub(crate) fn as_available<'a>(&self, seats: &'a Seats) -> Cow<'a, Seats> {
        let Some((booking, _)) = &self.live else { return Cow::Borrowed(seats) };
        let mut seats = seats.clone();
        for place in places(booking) {
            match place.kind {
                PlaceKind::Seat(seat) => {
                    if let Some(state) = seats.states.get_mut(seat as usize) {
                        *state = SeatState::Available;
                    }
                }
                PlaceKind::Area(area) => {
                    if let Some(counts) = seats.event.areas.get_mut(area as usize) {
                        counts.held = counts.held.saturating_sub(1);
                    }
                }
            }
        }
        Cow::Owned(seats)
    }

    /// Returns the selection, with the reserved places if it has none.
    pub(crate) fn preselect(&self, selection: &Selection) -> Selection {
        match self.live.as_ref().filter(|_| selection.is_empty()) {
            Some((booking, _)) => {
                let Selection { seats, areas, .. } = Selection::of_booking(booking);
                Selection { seats, areas, ..selection.clone() }
            }
            None => selection.clone(),
        }
    }

    /// Renders the way back to the checkout.
    pub(crate) fn notice(&self) -> Markup {
        let Some((booking, _)) = &self.live else { return html! {} };
        let count = place_count(booking);
        let text = if booking.seats.len() == count as usize {
            many!(count, "You have {0} seat reserved.", "You have {0} seats reserved.")
        } else {
            many!(count, "You have {0} ticket reserved.", "You have {0} tickets reserved.")
        };
        html! {
            p.notice.above {
                span { (text) " " a href={ "/bookings/" (booking.id) } { (t!("Continue to checkout")) } }
            }
        }
    }

    /// Holds the selection in place of the reserved places, or else as a new hold of `caller`. Returns the hold as it
    /// is now, and true if it is new.
    pub(crate) async fn replace(
        &self,
        app: &App,
        caller: &Caller,
        event: EventId,
        request: &Request,
        selection: &Selection,
    ) -> Result<(Booking, bool), Problem> {
        let hold_anew = || Box::pin(current_hold(app, caller, event, request, selection));
        // The hold refuses a selection of any other size.
        let has_size = (1..=SEATS_MAX).contains(&selection.places().take(SEATS_MAX + 1).count());
        let Some((old, owner)) = self.live.as_ref().filter(|_| has_size) else {
            return Ok((hold_anew().await?, true));
        };
        let owner = &Call { app: app.clone(), caller: owner.clone(), request: request.clone() };
        let refusal = match Box::pin(exchange(owner, old, selection)).await {
            Ok(booking) => return Ok((booking, false)),
            Err(problem) => problem,
        };
        let shares_a_seat = selection.seats.iter().any(|seat| old.seats.contains(seat));
        let release = || Box::pin(holds::release(owner, old));
        let releases_first = match refusal.code {
            ErrorCode::BookingExpired | ErrorCode::BookingStateConflict => false,
            ErrorCode::PaymentInProgress if !shares_a_seat => false,
            ErrorCode::ExchangeLimitReached => shares_a_seat,
            ErrorCode::SeatKept | ErrorCode::QuotaKept if !selection.code.is_empty() => {
                shares_a_seat
            }
            _ => return Err(refusal),
        };
        if releases_first {
            release().await?;
        }
        let new = hold_anew().await?;
        if !releases_first && new.id != old.id {
            // A hold that can't be released expires by itself.
            drop(release().await);
        }
        Ok((new, true))
    }
}

/// Exchanges all places of a hold for the selection. The ticket types stay with their places, and those of the places that
/// go pass to the new ones in turn, if the limits allow.
async fn exchange(owner: &Call, old: &Booking, selection: &Selection) -> Result<Booking, Problem> {
    let mut left: Vec<_> = places(old).collect();
    let kept_type = |kind: PlaceKind| {
        let at = left.iter().position(|place| place.kind == kind);
        at.map(|at| left.remove(at).ticket_type.to_owned())
    };
    let kept: Vec<Option<String>> = selection.places().map(kept_type).collect();
    let is_same = left.is_empty() && kept.iter().all(Option::is_some);
    if is_same && selection.types.is_empty() {
        return Ok(old.clone());
    }
    let mut cart = selection.cart();
    let mut freed = left.iter();
    let mut next_freed = || freed.next().map(|place| place.ticket_type.to_owned());
    let types: Vec<String> =
        kept.into_iter().map(|name| name.or_else(&mut next_freed).unwrap_or_default()).collect();
    if cart.types.is_empty() && types.iter().any(|name| !name.is_empty()) {
        cart.types = types;
    }
    let refusal = match change_hold(owner, old, Vec::new(), cart).await {
        Ok(booking) => return Ok(booking),
        Err(problem) => problem,
    };
    let cart = selection.with_usual_types(&owner.app, old.event, refusal).await?.cart();
    change_hold(owner, old, Vec::new(), cart).await
}

/// Makes a hold. If the form was submitted before, the hold may have got a buyer since, so it is read again.
async fn current_hold(
    app: &App,
    caller: &Caller,
    event: EventId,
    request: &Request,
    selection: &Selection,
) -> Result<Booking, Problem> {
    let held = selection.hold(app, caller, event, request).await?;
    if held.at.first_index == 0 {
        return Ok(held.value);
    }
    let now = access::find::booking(app, &held.value.id.to_string()).await;
    Ok(now.map_err(Problem::after_side_effect)?.value)
}

pub(crate) const fn has_lapsed(hold: &Booking) -> bool {
    matches!(hold.state, BookingState::Expired | BookingState::Released)
}
