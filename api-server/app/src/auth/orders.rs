//! Guest bookings. Each has a secret link, which is emailed to the buyer and gives access to this one booking.
//!
//! Each guest hold belongs to a new user, who owns nothing else. The bookings made with one email address are listed
//! under a user that represents the address (`Client::guest`).
//!
//! Ways to abuse another person's email address, and the defence against each:
//! - Buy with the address. The tickets go to the address's owner. The buyer sees only this booking, by the token in the
//!   response.
//! - List its bookings. A token opens one booking, and links are only sent to the address itself.
//! - Register with it. An account sees guest bookings only after its address is verified.
//! - Exhaust its purchase limit or its codes. Only paid bookings count towards them, not holds.
//! - Take a position in a waiting room. Guests can't enter one, or every invented address would be an entry in the
//!   draw.
//! - Replay its request. That needs the Idempotency-Key, which must be long for guests.
//!
//! A link's secret is derived from the address and the link's version, which the cluster raises with new codes or
//! another address. A repeat of the hold only ever gets the first version. The token of a
//! hold without an address, which a website with the embed knows, ends with the sale: otherwise it would open
//! tickets that the desk sold, and deleting the buyer would make it valid again.

use std::cmp::Reverse;

use api_base::problem::Problem;
use api_domain::owner::{Owner, StoredOrder, buyer_email};
use api_domain::places::place_count;
use rowlock_client::types::{BookingId, TicketId, UserId};
use rowlock_client::user_lists::{Listing, ListingAge};
use rowlock_client::{Answered, Error, subject};
use rowlock_proto::ErrorCode;

use super::secrets::OrderToken;
use crate::app::App;
use crate::identity::caller::Caller;
use crate::request::Request;

const PURPOSE: &str = "order";
/// Minimum length of a guest's Idempotency-Key in characters. It identifies a repeated request, so it must be hard to
/// guess.
pub const KEY_CHARS_MIN: usize = 16;
/// Page size for reading a user's list.
const PAGE_BOOKINGS: u32 = 100;

/// Calls `with` with what a link's secret is derived from. Version 0 adds nothing, or links that buyers have would break.
fn with_parts<T>(
    booking: BookingId,
    email: &str,
    version: u32,
    with: impl FnOnce(&[&[u8]]) -> T,
) -> T {
    let parts: [&[u8]; 3] = [&booking.to_bytes(), email.as_bytes(), &version.to_be_bytes()];
    with(if version == 0 { &parts[..2] } else { &parts })
}

/// Returns the token for one version of the booking link that is sent to `email`.
pub(crate) fn token_of_version(app: &App, booking: BookingId, email: &str, version: u32) -> String {
    let secret =
        with_parts(booking, email, version, |parts| app.tokens.derive_secret(PURPOSE, parts));
    OrderToken { booking, secret }.text()
}

/// Returns the first token of a booking, which is that of its hold. For a guest who has not entered their details yet,
/// `email` is empty.
pub fn token(app: &App, booking: BookingId, email: &str) -> String {
    token_of_version(app, booking, email, 0)
}

/// Returns the token that a caller with a hold's link has once the hold has this address. The link of a renewal may have
/// been replaced before.
pub fn token_for(app: &App, caller: &Caller, booking: BookingId, email: &str) -> String {
    let version = if caller.order == Some(booking) { caller.link_version } else { 0 };
    token_of_version(app, booking, email, version)
}

/// Returns the token that is valid now, if the order has a buyer with an address.
pub fn current_token(app: &App, order: &StoredOrder) -> Option<String> {
    Some(token_of_version(app, order.id, buyer_email(order)?, order.access.link_version))
}

/// Returns the secret link with the [`current_token`].
pub fn link(app: &App, order: &StoredOrder) -> Option<String> {
    Some(format!("{}/orders/{}", app.public_url, current_token(app, order)?))
}

/// The access that a booking's token grants.
#[derive(Debug)]
pub struct GuestAccess {
    pub caller: Caller,
    /// True for a sale at the desk. Its buyer can only make the changes whose routes declare that.
    pub is_read_only: bool,
    /// The order, as it was read to check the token.
    pub order: Box<Answered<StoredOrder>>,
}

/// Returns the access that a booking's token grants; `None` if the token is unknown or no longer valid.
pub async fn authenticate(app: &App, text: &str) -> Result<Option<GuestAccess>, Problem> {
    authenticate_for(app, text, false).await
}

/// Like [`authenticate`]. A request that `may_repeat_renewal` is also accepted with the token that new codes have just
/// ended; `new_codes::renew` then checks that it is that request.
pub async fn authenticate_for(
    app: &App,
    text: &str,
    may_repeat_renewal: bool,
) -> Result<Option<GuestAccess>, Problem> {
    let Some(token) = OrderToken::parse(text) else { return Ok(None) };
    let order = match app.inventory.order_with_event(token.booking).await {
        Ok(found) => Box::new(found),
        Err(Error::Refused(_)) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let booking = &order.value;
    let email = buyer_email(booking).unwrap_or_default();
    let current = booking.access.link_version;
    let previous =
        current.checked_sub(1).filter(|_| may_repeat_renewal && booking.access.link_key.is_some());
    let is_ours = |parts: &[&[u8]]| app.tokens.is_derived_secret(&token.secret, PURPOSE, parts);
    let mut versions = std::iter::once(current).chain(previous);
    let Some(version) = versions.find(|&it| with_parts(booking.id, email, it, is_ours)) else {
        return Ok(None);
    };
    if email.is_empty() && booking.state.was_paid() {
        return Ok(None);
    }
    let is_read_only = Owner::of(booking).is_changed_at_desk(booking);
    let caller = Caller::of_order(booking.id, booking.user, version);
    Ok(Some(GuestAccess { caller, is_read_only, order }))
}

/// Returns the access of a renewal's current link, if the caller is signed in to an account that has verified its address.
///
/// This grants nothing new, since such an account can list the token. An API key can't, and so gets no access.
pub async fn access_of_subscriber(
    app: &App,
    caller: &Caller,
    order: Answered<StoredOrder>,
) -> Result<Option<GuestAccess>, Problem> {
    let booking = &order.value;
    // Until the payment, only the lead has a link, and only its address counts.
    let has_link = booking
        .ledger
        .season
        .as_deref()
        .is_some_and(|date| date.renewal && (date.lead.is_none() || booking.state.was_paid()));
    if !has_link || !caller.is_signed_in() {
        return Ok(None);
    }

    let email = verified_email(app, caller.user).await?.value;
    if email.is_none() || email.as_deref() != buyer_email(booking) {
        return Ok(None);
    }

    let is_read_only = Owner::of(booking).is_changed_at_desk(booking);
    let caller = Caller::of_order(booking.id, booking.user, booking.access.link_version);
    Ok(Some(GuestAccess { caller, is_read_only, order: Box::new(order) }))
}

/// Returns the refusal of a request whose secret link was ended after it had been checked.
pub(crate) fn link_replaced() -> Problem {
    Problem::new(
        ErrorCode::NotSignedIn,
        "the link to this order was replaced; use the one in the newest email",
    )
}

/// Returns the booking of a token, whether the token is valid or not.
pub fn booking_of_token(text: &str) -> Option<BookingId> {
    OrderToken::parse(text).map(|token| token.booking)
}

/// True if a path, of the API or of the shop, is about this booking or a ticket of it. The booking's token opens no
/// other path.
pub fn is_path_of_booking(path: &str, booking: BookingId) -> bool {
    let mut parts = path.trim_matches('/').split('/');
    match (parts.next(), parts.next()) {
        (Some("bookings"), Some(id)) => id.parse() == Ok(booking),
        (Some("tickets"), Some(id)) => {
            id.parse::<TicketId>().is_ok_and(|ticket| ticket.locator() == booking.locator())
        }
        _ => false,
    }
}

/// Refuses guests if the shop sells only to users with a confirmed email address.
fn require_guest_checkout(app: &App) -> Result<(), Problem> {
    if app.verified_buyers {
        let what =
            "this shop requires an account with a confirmed email address; sign in or register";
        return Err(Problem::new(ErrorCode::NotSignedIn, what));
    }
    Ok(())
}

/// Returns the `Caller` for a buyer without an account, and the identity of their request.
pub fn guest_caller(app: &App, email: &str, sent: &Request) -> Result<(Caller, Request), Problem> {
    require_guest_checkout(app)?;
    if sent.sent_key().is_some_and(|key| key.len() < KEY_CHARS_MIN) {
        let what = format!(
            "a guest's Idempotency-Key must have at least {KEY_CHARS_MIN} random characters"
        );
        return Err(Problem::malformed(what));
    }
    let request = sent.for_subject(&format!("guest {email}"));
    // The user id is derived from the request, so a repeated request gets the same one.
    let user = subject::user_id(&format!("guest {}", hex::encode(request.bytes(4))));
    Ok((Caller::guest(user), request))
}

/// Returns the newest paid bookings and open renewals whose buyer has this address, at most `count_max`.
pub async fn bookings_of_address(
    app: &App,
    email: &str,
    count_max: usize,
) -> Result<Vec<(Listing, StoredOrder)>, Problem> {
    Box::pin(find_by_address(app, email, None, count_max, is_current)).await
}

fn is_current(order: &StoredOrder) -> bool {
    order.state.was_paid() || order.state.owns_seats()
}

/// Like [`bookings_of_address`], with the renewals that have ended unpaid, since they have personal data too.
pub(crate) async fn all_bookings_of_address(
    app: &App,
    email: &str,
    count_max: usize,
) -> Result<Vec<(Listing, StoredOrder)>, Problem> {
    Box::pin(find_by_address(app, email, None, count_max, |_| true)).await
}

/// Reads each listed booking, since the list keeps those whose address was corrected or deleted.
async fn find_by_address(
    app: &App,
    email: &str,
    after: Option<ListingAge>,
    count_max: usize,
    wanted: fn(&StoredOrder) -> bool,
) -> Result<Vec<(Listing, StoredOrder)>, Problem> {
    let Some(guest) = app.inventory.guest(email).await? else { return Ok(Vec::new()) };
    let has_address = |order: &StoredOrder| buyer_email(order) == Some(email);

    // Renewals are read first, so that one that is paid meanwhile is in at least one of the two readings.
    let mut found = Vec::new();
    let unpaid = app.inventory.unpaid_listings(guest).await?;
    let first = unpaid.partition_point(|it| after.is_some_and(|after| it.age() >= after));
    for listing in unpaid.into_iter().skip(first) {
        if found.len() >= count_max {
            break;
        }
        match app.inventory.order(listing.booking).await {
            Ok(Answered { value: order, .. }) if has_address(&order) && wanted(&order) => {
                let (state, places, total) = (order.state, place_count(&order), order.total);
                found.push((Listing { state, places, total, ..listing }, order));
            }
            Ok(_) | Err(Error::Refused(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }

    found.extend(listed_after(app, guest, after, count_max, has_address).await?);
    found.sort_by_key(|(listing, _)| Reverse(listing.age()));
    found.dedup_by_key(|(listing, _)| listing.booking);
    found.truncate(count_max);
    Ok(found)
}

/// Returns the newest bookings in a user's list that are `wanted` as they are now, at most `count_max`.
pub async fn listed_bookings(
    app: &App,
    user: UserId,
    count_max: usize,
    wanted: impl Fn(&StoredOrder) -> bool,
) -> Result<Vec<(Listing, StoredOrder)>, Problem> {
    listed_after(app, user, None, count_max, wanted).await
}

async fn listed_after(
    app: &App,
    user: UserId,
    mut after: Option<ListingAge>,
    count_max: usize,
    wanted: impl Fn(&StoredOrder) -> bool,
) -> Result<Vec<(Listing, StoredOrder)>, Problem> {
    let mut found = Vec::new();
    loop {
        let page = app.inventory.user_list(user, after, 0, PAGE_BOOKINGS).await?.value;
        after = page.items.last().map(Listing::age).filter(|_| page.more);
        for listing in page.items {
            match app.inventory.order(listing.booking).await {
                Ok(order) if wanted(&order.value) => found.push((listing, order.value)),
                Ok(_) | Err(Error::Refused(_)) => {}
                Err(error) => return Err(error.into()),
            }
            if found.len() >= count_max {
                return Ok(found);
            }
        }
        if after.is_none() {
            return Ok(found);
        }
    }
}

/// Returns the email address of a user's account, if it is verified. Only then are the guest bookings with that address
/// the user's: otherwise anybody could register with it and take the tickets.
pub async fn verified_email(app: &App, user: UserId) -> Result<Answered<Option<String>>, Problem> {
    let Answered { value: account, at } = app.inventory.account(user).await?;
    if account.verified_ms == 0 {
        return Ok(Answered { value: None, at });
    }
    match app.inventory.user(user).await {
        Err(Error::Refused(_)) => Ok(Answered { value: None, at }),
        found => Ok(found?.map(|entry| Some(entry.user.email))),
    }
}

/// A page of guest bookings, the newest first.
#[derive(Debug, Default)]
pub struct GuestBookings {
    /// Each has its token.
    pub bookings: Vec<(Listing, String)>,
    /// The position after which the next page begins; `None` on the last page.
    pub next: Option<ListingAge>,
}

/// Returns a page of the guest bookings that were made with the caller's verified email address. They are all paid, unless
/// `includes_renewals`.
pub async fn guest_bookings_of_account(
    app: &App,
    caller: &Caller,
    after: Option<ListingAge>,
    limit: usize,
    includes_renewals: bool,
) -> Result<Answered<GuestBookings>, Problem> {
    let Answered { value: email, at } = verified_email(app, caller.user).await?;
    let Some(email) = email else { return Ok(Answered { value: GuestBookings::default(), at }) };

    // One more booking tells whether there is another page.
    let wanted: fn(&StoredOrder) -> bool =
        if includes_renewals { is_current } else { |order| order.state.was_paid() };
    let mut found = Box::pin(find_by_address(app, &email, after, limit + 1, wanted)).await?;
    let has_more = found.len() > limit;
    found.truncate(limit);
    let next = found.last().filter(|_| has_more).map(|(listing, _)| listing.age());

    let with_token = |(listing, order)| Some((listing, current_token(app, &order)?));
    let bookings = found.into_iter().filter_map(with_token).collect();
    Ok(Answered { value: GuestBookings { bookings, next }, at })
}
