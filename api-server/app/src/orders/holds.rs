//! Makes, extends and releases holds, and applies promotions to them.
//!
//! A future is as large as the largest one that it awaits, and each request allocates and copies it. So the steps that
//! a usual hold doesn't take are boxed, here and in the functions that a hold calls.

use std::pin::pin;
use std::sync::Arc;
use std::time::Instant;

use api_base::problem::Problem;
use rowlock_client::types::{
    Booking, BookingId, BookingState, Buyer, Cart, Event, EventId, Position,
};
use rowlock_client::{Answered, Error};
use rowlock_proto::ErrorCode;
use serde_json::json;

use crate::access::{self, find};
use crate::app::{App, Call};
use crate::auth::orders;
use crate::fields::{CODE_BYTES_MAX, check_text};
use crate::identity::caller::Caller;
use crate::layout::Layout;
use crate::limits::rate_limit::{self, Policy};
use crate::money::risk_checks;
use crate::orders::buyer_details;
use crate::orders::buyers::{GuestPlaces, cart_size, require_eligible};
use crate::orders::season_sales::{self, Sold};
use crate::places::validate_places;
use crate::request::Request;
use crate::seasons::Season;
use crate::seasons::holds::{self as season_holds, SeasonTicket};
use crate::telemetry::metrics::BookingStatus;
use crate::terms::codes;

/// A new hold, with all that its answer needs.
#[derive(Debug)]
pub struct NewHold {
    pub held: Answered<Booking>,
    pub layout: Arc<Layout>,
    /// The token with which a guest pays.
    pub order_token: Option<String>,
}

/// A user who asks for a hold, or a guest who is known by the buyer's email address.
#[derive(Debug)]
pub struct Customer {
    pub call: Call,
    buyer: Option<Buyer>,
    is_guest: bool,
}

impl Customer {
    pub fn identify(call: Call<Option<Caller>>, buyer: Option<Buyer>) -> Result<Self, Problem> {
        let Call { app, caller, request } = call;
        let is_guest = caller.is_none();
        let (caller, request) = match (caller, &buyer) {
            (Some(caller), _) => (caller, request),
            (None, Some(buyer)) if !buyer.email.is_empty() => {
                orders::guest_caller(&app, &buyer.email, &request)?
            }
            (None, _) => {
                let detail =
                    "send a token as Authorization: Bearer, or a buyer with an email address";
                return Err(Problem::new(ErrorCode::NotSignedIn, detail));
            }
        };

        Ok(Self { call: Call { app, caller, request }, buyer, is_guest })
    }

    /// Returns the event, if the customer may see it. This comes first: errors in a cart name sections and categories,
    /// which are private for a draft.
    pub async fn find_event(&self, id: &str, pass: Option<&str>) -> Result<Arc<Event>, Problem> {
        let Call { app, caller, .. } = &self.call;
        let event = access::cached_visible_event(app, id, Some(caller)).await?;

        if pass.is_some_and(|pass| !app.tokens.is_pass_of(caller.user, event.id, pass)) {
            let detail = "sessionToken is not the caller's waiting room pass for this event";
            let problem = Problem::new(ErrorCode::QueuePassNeeded, detail);
            return Err(problem.with("field", json!("sessionToken")));
        }
        Ok(event)
    }

    /// Holds the cart on all dates of a season. Also returns the token with which a guest pays.
    pub async fn hold_season(
        &self,
        season: &Season,
        cart: &Cart,
    ) -> Result<(Answered<SeasonTicket>, Option<String>), Problem> {
        let app = &self.call.app;
        let email = self.buyer.as_ref().map(|buyer| buyer.email.as_str()).filter(|_| self.is_guest);
        if let Some(email) = email {
            rate_limit::check_account(&app.limiter, Policy::GuestAccount, email).await?;
        }

        let held =
            season_sales::hold(&self.call, season, cart, self.buyer.clone(), Sold::Online).await;
        if let (Some(email), Err(_)) = (email, &held) {
            rate_limit::refund(&app.limiter, Policy::GuestAccount, email);
        }
        let held = held?;

        let token = email.map(|email| orders::token(app, held.value.lead().id, email));
        Ok((held, token))
    }

    /// Holds the cart within the limits for guests, and stores the buyer.
    pub async fn hold(
        &self,
        event: &Event,
        cart: Cart,
        code: Option<&str>,
    ) -> Result<NewHold, Problem> {
        let Call { app, caller, request } = &self.call;
        code.map_or(Ok(()), |code| check_text("accessCode", code, CODE_BYTES_MAX))?;

        // Load the layout before the hold: a failure afterwards would wrongly report that nothing was
        // done.
        let mut layout = app.layout(event.id.slot(), event.spec.map).await?;

        let email = self.buyer.as_ref().map(|buyer| buyer.email.as_str()).filter(|_| self.is_guest);
        // Check the rate limit before the hold, too. If the hold were made first and then released
        // because of the limit, a retry would still get the cached success.
        if let Some(email) = email {
            rate_limit::check_account(&app.limiter, Policy::GuestAccount, email).await?;
        }

        let held = hold(app, caller, event.id, cart, code, request).await;
        if let (Some(email), Err(_)) = (email, &held) {
            // Only successful holds count against the limit: in a busy sale, many attempts lose the
            // race for seats.
            rate_limit::refund(&app.limiter, Policy::GuestAccount, email);
        }
        let held = held?;

        if let Some(buyer) = &self.buyer {
            Box::pin(buyer_details::set_on_new_hold(&self.call, &held, buyer.clone())).await?;
        }

        // The seating plan may have grown since the event was cached.
        if !layout.covers(&held.value) {
            layout = Box::pin(find::layout_for(app, &held.value)).await?;
        }

        let order_token = email.map(|email| orders::token(app, held.value.id, email));
        Ok(NewHold { held, layout, order_token })
    }
}

/// Holds every place in the cart for the caller, or none if any of them can't be held.
pub async fn hold(
    app: &App,
    caller: &Caller,
    event: EventId,
    cart: Cart,
    code: Option<&str>,
    request: &Request,
) -> Result<Answered<Booking>, Problem> {
    let size = cart_size(&cart);
    let key = request.key();

    let checks = async {
        require_eligible(app, caller, event).await?;
        risk_checks::before_hold(app, caller, event).await?;
        GuestPlaces::reserve(app, caller, (event, None), key, size).await
    };
    let reserved = match checks.await {
        Ok(reserved) => reserved,
        Err(problem) if !request.repeatable || problem.status().is_server_error() => {
            return Err(problem);
        }
        // P4: a key that has a hold can't get a second one, so its repeat needs no checks.
        Err(problem) => {
            let known =
                find::optional(Box::pin(app.inventory.has_hold(event, caller.user, key)).await)?;
            known
                .filter(|has_hold| has_hold.value)
                .map(|_| GuestPlaces::default())
                .ok_or(problem)?
        }
    };

    let attempt = pin!(async {
        let inventory = &app.inventory;
        let user = caller.user;
        let held = if let Some(code) = code {
            Box::pin(inventory.hold_with_code(event, cart.clone(), code, user, key)).await
        } else if cart.best.is_none() && cart.areas.is_empty() && cart.types.is_empty() {
            inventory.hold(event, &cart.seats, user, key).await
        } else {
            inventory.hold_cart(event, cart.clone(), user, key).await
        };
        let Err(refused) = held else { return held };

        // A refused hold may succeed with the stored spelling of its code, or with the code for late sales.
        let typed = code.unwrap_or_default();
        match Box::pin(codes::code_for_retry(app, event, typed, request, &refused)).await? {
            Some((code, key)) => {
                Box::pin(inventory.hold_with_code(event, cart, &code, user, key)).await
            }
            None => Err(refused),
        }
    });

    let held = pin!(with_metrics(app, caller, event, attempt));
    let held = match code {
        Some(_) => Box::pin(rate_limit::limit_code_guesses(&app.limiter, caller.user, held)).await,
        None => held.await,
    };

    reserved.settle(app, held.as_ref().map(|held| &held.value));
    held
}

/// Awaits a hold request and records its latency and result in the metrics.
pub(super) async fn with_metrics(
    app: &App,
    caller: &Caller,
    event: EventId,
    attempt: impl Future<Output = Result<Answered<Booking>, Error>>,
) -> Result<Answered<Booking>, Problem> {
    let started = Instant::now();
    app.metrics.count_booking(BookingStatus::attempt);
    let held = attempt.await;

    let took = started.elapsed();
    app.metrics.record_booking_duration(took);
    if held.is_ok() {
        app.metrics.record_hold_duration(took);
    }
    app.metrics.count_booking(match &held {
        Ok(_) => BookingStatus::success,
        Err(Error::Refused(_)) => BookingStatus::refused,
        Err(Error::Unknown | Error::Unavailable { .. }) => BookingStatus::failed,
    });

    match held {
        Ok(held) => {
            // `first_index` is 0 unless the answer repeats an earlier one.
            if held.at.first_index == 0 {
                app.expiry_tracker.track(&held.value);
            }
            Ok(held)
        }
        Err(error) => Err(access::refusal_problem(app, caller, event, error).await),
    }
}

/// Releases the caller's hold, with the other dates of its season ticket. If the release's outcome is unknown, reads the
/// booking to learn whether it took effect.
pub async fn release(call: &Call, hold: &Booking) -> Result<Position, Error> {
    let Call { app, caller, request } = call;
    let id = hold.id;

    if let Some(ticket) = Box::pin(SeasonTicket::read(app, hold)).await? {
        return Box::pin(season_holds::release(call, &ticket)).await;
    }

    match app.inventory.release(id, caller.user, request.step_key()).await {
        Ok(released) => Ok(released.at),
        Err(Error::Unknown) => {
            let found = app.inventory.booking(id).await.map_err(|_| Error::Unknown)?;
            let is_released = found.value.state == BookingState::Released;
            if is_released { Ok(found.at) } else { Err(Error::Unknown) }
        }
        Err(error) => Err(error),
    }
}

/// Releases some places of a hold, by their numbers.
pub async fn release_places(
    call: &Call,
    id: BookingId,
    places: Vec<u32>,
) -> Result<Answered<Booking>, Problem> {
    let places = validate_places(places)?;
    Ok(call.app.inventory.release_places(id, &places, call.caller.user, call.request.key()).await?)
}

/// Restarts the timer of a hold.
pub async fn extend(call: &Call, id: BookingId) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, request } = call;
    match app.inventory.extend_hold(id, caller.user, request.key()).await {
        Ok(extended) => {
            Box::pin(season_holds::extend_others(call, &extended.value))
                .await
                .map_err(|_| Error::Unknown)?;
            Ok(extended)
        }
        // A hold can be extended only once, so the refusal may mean that this is a retry of the
        // request that extended it.
        Err(refused) => {
            let name = id.to_string();
            app.idempotency_cache
                .replay_or_refuse(request, refused, access::own_booking(app, &name, caller))
                .await
        }
    }
}

/// Replaces the promotion of the caller's hold. An empty code removes it.
pub async fn set_promotion(
    call: &Call,
    hold: &Booking,
    code: &str,
) -> Result<Answered<Booking>, Problem> {
    let Call { app, caller, request } = call;
    let key = request.key();

    let changed = async {
        let mut changed = app.inventory.apply_promotion(hold.id, code, caller.user, key).await;
        if changed.as_ref().is_err_and(|error| error.code() == Some(ErrorCode::PromotionUnknown))
            && let Some(stored) = codes::find_promotion(app, hold.event, code).await?
        {
            changed = app.inventory.apply_promotion(hold.id, &stored, caller.user, key).await;
        }
        changed.map_err(|error| Problem::of_booking(error, hold))
    };

    // Removing a promotion guesses no code.
    if code.is_empty() {
        return changed.await;
    }
    rate_limit::limit_code_guesses(&app.limiter, caller.user, changed).await
}
