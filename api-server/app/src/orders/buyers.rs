//! Checks of online buyers that need their identity or their IP address. The cluster checks the limits per person.

use std::time::Duration;

use api_base::problem::Problem;
use api_domain::owner::buyer_email;
use rowlock_client::Error;
use rowlock_client::buyers::BuyerRules;
use rowlock_client::types::{Booking, BookingId, BookingState, Cart, EventId, RequestKey};
use rowlock_proto::ErrorCode;
use tokio::time::Instant;

use crate::access::sold_by;
use crate::app::{App, Call};
use crate::brand::language;
use crate::identity::caller::Caller;
use crate::limits::guest_holds::{Claim, longest_life};
use crate::money::risk_checks;
use crate::tokens::Role;

/// Timeout of `rules_best_effort`.
const OPTIONAL_READ_TIME_MAX: Duration = Duration::from_millis(250);

/// Returns the rules for an event's buyers, together with those of the server.
pub async fn rules(app: &App, event: EventId) -> Result<BuyerRules, Problem> {
    let rules = match app.buyer_rules.get(event, || app.inventory.buyer_rules(event)).await {
        Err(Error::Refused(_)) => return Err(Problem::event_not_found()),
        rules => rules?,
    };
    let verified_only = rules.verified_only || app.verified_buyers;
    Ok(BuyerRules { accounts_only: rules.accounts_only || verified_only, verified_only })
}

/// Like `rules`, for pages that are served while the event's shard has no leader. The hold checks the rules again.
pub async fn rules_best_effort(app: &App, event: EventId) -> BuyerRules {
    let read = tokio::time::timeout(OPTIONAL_READ_TIME_MAX, rules(app, event)).await;
    read.ok().and_then(Result::ok).unwrap_or_default()
}

/// True if the caller has confirmed their email address, or needs none: staff, and a shop's own customers.
pub async fn is_verified(app: &App, caller: &Caller) -> Result<bool, Problem> {
    if !matches!(caller.role, Role::Customer | Role::Founder)
        || caller.organisation_role.is_some()
        || caller.shop.is_some()
    {
        return Ok(true);
    }
    Ok(match &caller.profile {
        Some(profile) => profile.email_verified == Some(true),
        None => app.inventory.account(caller.user).await?.value.verified_ms != 0,
    })
}

/// Refuses a caller who may not hold places of the event, enter its waiting room or join its waitlist.
pub async fn require_eligible(app: &App, caller: &Caller, event: EventId) -> Result<(), Problem> {
    sold_by::require_open_to(app, caller, event).await?;
    let rules = rules(app, event).await?;
    if rules.accounts_only && caller.is_guest() {
        let what = "tickets for this event need an account: sign in, or register";
        return Err(Problem::new(ErrorCode::NotSignedIn, what));
    }
    if rules.verified_only && !Box::pin(is_verified(app, caller)).await? {
        let what =
            "confirm your email address first; POST /users/me/verification sends the link again";
        return Err(Problem::new(ErrorCode::NotAllowed, what));
    }
    Ok(())
}

/// Prepares the payment of the caller's hold, so that the cluster can count it by an email address, and its emails
/// are in the buyer's language.
pub async fn before_purchase(call: &Call, booking: &Booking) -> Result<(), Problem> {
    let Call { app, caller, request } = call;
    if booking.state != BookingState::Held {
        return Ok(());
    }
    let event = app.cached_event(booking.event).await?;
    Box::pin(language::note_purchase(app, &event, booking, request.step_key())).await;
    if buyer_email(booking).is_some() {
        return Ok(());
    }
    if caller.is_guest() {
        let what = "is required before the payment; set it with PUT /bookings/{bookingId}/buyer";
        return Err(Problem::field("buyer.email", what));
    }
    if event.spec.max_seats_per_user == 0 && booking.extras.promotion.is_empty() {
        return Ok(());
    }
    let email = match &caller.profile {
        Some(profile) => profile.email.clone(),
        None => match app.inventory.user(caller.user).await {
            Err(Error::Refused(_)) => None,
            found => Some(found?.value.user.email),
        },
    };
    let Some(email) = email else { return Ok(()) };
    match app.inventory.note_account_address(booking.id, &email, caller.user).await {
        // The hold has ended, which the payment reports.
        Ok(_) | Err(Error::Refused(_)) => Ok(()),
        // Nothing was charged, whatever became of the note.
        Err(error) => Err(Error::Unavailable { reason: error.to_string() }.into()),
    }
}

/// Returns the number of places in a cart.
pub fn cart_size(cart: &Cart) -> u32 {
    let seats = u32::try_from(cart.seats.len()).unwrap_or(u32::MAX);
    let counts = cart.areas.iter().map(|&(_, count)| count);
    counts.chain(cart.best.as_ref().map(|best| best.quantity)).fold(seats, u32::saturating_add)
}

/// Places that a request reserves from its client's share. It is empty unless the caller is a guest whose IP address
/// is known.
#[derive(Debug, Default)]
#[must_use]
pub struct GuestPlaces(Option<Claim>);

impl GuestPlaces {
    /// Reserves `places` for a new hold, or for `booking` after an exchange.
    pub async fn reserve(
        app: &App,
        caller: &Caller,
        (event, booking): (EventId, Option<BookingId>),
        key: RequestKey,
        places: u32,
    ) -> Result<Self, Problem> {
        let Some(prefix) = risk_checks::client_prefix().filter(|_| caller.is_guest()) else {
            return Ok(Self(None));
        };
        let hold_ttl_ms = app.cached_event(event).await?.spec.hold_ttl_ms;
        let until = Instant::now() + longest_life(hold_ttl_ms);
        let claim = Claim { scope: (prefix, event), key, booking, places, until };
        Box::pin(app.guest_holds.reserve(&app.inventory, &claim)).await?;
        Ok(Self(Some(claim)))
    }

    /// Records the outcome of the request.
    pub fn settle(self, app: &App, outcome: Result<&Booking, &Problem>) {
        if let Some(claim) = &self.0 {
            app.guest_holds.settle(claim, outcome);
        }
    }
}
