//! Caps the places that guests hold for one event from one client IP address. A guest can invent email addresses, so
//! no other limit keeps one person from holding a whole hall.
//!
//! Servers count separately, like the rate limits. The code handles these failures:
//! - Many requests arrive at once: each reserves its places before the hold is made.
//! - A hold is released, paid or expires, perhaps through another server: the holds are read again before a refusal.
//! - A request is repeated: its idempotency key finds its reservation.
//! - The client disconnects, or the outcome is unknown: the reservation stays for as long as the hold could.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api_base::places::place_count;
use api_base::problem::Problem;
use rowlock_client::Client;
use rowlock_client::types::{Booking, BookingId, BookingState, EventId, RequestKey};
use rowlock_client::user_lists::LISTINGS_MAX;
use rowlock_proto::ErrorCode;
use serde_json::json;
use tokio::time::Instant;

/// Limit of tracked pairs of address and event. When it is reached, the expired ones are dropped, or else all.
const SCOPES_MAX: usize = 100_000;
const RETRY_AFTER_S: u64 = 60;

/// A client's address prefix, and an event.
pub(crate) type Scope = (u128, EventId);
type Holds = HashMap<RequestKey, Hold>;

#[derive(Clone, Copy, Debug)]
struct Hold {
    /// `None` until the request has an answer.
    booking: Option<BookingId>,
    places: u32,
    /// Time by which the hold has surely ended.
    until: Instant,
}

/// A request for places.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Claim {
    pub scope: Scope,
    pub key: RequestKey,
    /// The hold that an exchange changes; `None` for a new hold.
    pub booking: Option<BookingId>,
    /// Number of places that the hold has if the request succeeds.
    pub places: u32,
    pub until: Instant,
}

#[derive(Debug)]
pub(crate) struct GuestHolds {
    places_max: u32,
    scopes: Mutex<HashMap<Scope, Holds>>,
}

impl GuestHolds {
    pub(crate) fn new(places_max: u32) -> Self {
        Self { places_max, scopes: Mutex::default() }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<Scope, Holds>> {
        self.scopes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reserves the places of a claim, or refuses it.
    pub(crate) async fn reserve(&self, inventory: &Client, claim: &Claim) -> Result<(), Problem> {
        let Err(known) = self.try_reserve(claim) else { return Ok(()) };
        for ids in known.chunks(LISTINGS_MAX) {
            let found = inventory.bookings_by_id(ids).await?.value;
            let mut scopes = self.lock();
            scopes.entry(claim.scope).or_default().retain(|_, hold| {
                if let Some(id) = hold.booking.filter(|id| ids.contains(id)) {
                    hold.places = found.iter().find(|it| it.id == id).map_or(0, unpaid_places);
                }
                hold.places > 0
            });
        }
        self.try_reserve(claim).map_err(|_| {
            let detail = "too many places are held from your network without an account: pay for them, \
                          give some back, or sign in";
            Problem::new(ErrorCode::RateLimited, detail)
                .with("violatedPolicies", json!(["guest-places"]))
                .with("maxGuestPlaces", json!(self.places_max))
                .retry_after(RETRY_AFTER_S)
        })
    }

    /// Fails with the bookings that are counted, if the claim does not fit beside them.
    fn try_reserve(&self, claim: &Claim) -> Result<(), Vec<BookingId>> {
        let (mut scopes, now) = (self.lock(), Instant::now());
        if scopes.len() >= SCOPES_MAX {
            scopes.retain(|_, holds| holds.values().any(|hold| hold.until > now));
            if scopes.len() >= SCOPES_MAX / 2 {
                scopes.clear();
            }
        }
        let holds = scopes.entry(claim.scope).or_default();
        holds.retain(|_, hold| hold.until > now);
        let others = holds.iter().filter(|(key, hold)| {
            **key != claim.key && (claim.booking.is_none() || hold.booking != claim.booking)
        });
        let held = others.fold(claim.places, |sum, (_, hold)| sum.saturating_add(hold.places));
        if held > self.places_max {
            return Err(holds.values().filter_map(|hold| hold.booking).collect());
        }
        let hold = Hold { booking: None, places: claim.places, until: claim.until };
        holds.entry(claim.key).or_insert(hold);
        Ok(())
    }

    /// Replaces a reservation by the outcome of its request.
    pub(crate) fn settle(&self, claim: &Claim, outcome: Result<&Booking, &Problem>) {
        let mut scopes = self.lock();
        let holds = scopes.entry(claim.scope).or_default();
        match outcome {
            Ok(booking) => {
                let (places, booking) = (unpaid_places(booking), Some(booking.id));
                holds.retain(|_, hold| hold.booking != booking);
                holds.insert(claim.key, Hold { booking, places, until: claim.until });
            }
            Err(problem) if problem.code() == ErrorCode::UnknownOutcome => {}
            // An earlier request with this key may have succeeded.
            Err(_) => holds.retain(|key, hold| *key != claim.key || hold.booking.is_some()),
        }
        if holds.is_empty() {
            scopes.remove(&claim.scope);
        }
    }
}

/// Returns the longest life of a hold: it can be extended once, and a payment keeps it a little longer.
pub(crate) const fn longest_life(hold_ttl_ms: u64) -> Duration {
    Duration::from_millis(hold_ttl_ms.saturating_mul(2).saturating_add(10 * 60 * 1_000))
}

fn unpaid_places(booking: &Booking) -> u32 {
    let is_unpaid = matches!(booking.state, BookingState::Held | BookingState::Paying);
    if is_unpaid { place_count(booking) } else { 0 }
}
