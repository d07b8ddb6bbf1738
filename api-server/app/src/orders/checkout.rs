//! The checkout of a hold: its prices, its payment methods and its payment.

use std::sync::Arc;

use api_base::money::Decimal;
use api_base::problem::Problem;
use api_base::ticket_days::{DaysByType, TicketDays, remove_expired_types};
use api_base::time;
use api_domain::now::Now;
use api_domain::owner::StoredOrder;
use api_domain::places::places;
use api_payments::provider::CardForm;
use rowlock_client::terms::Fee;
use rowlock_client::types::BookingState;
use rowlock_client::types::{Booking, Event};
use rowlock_client::{Answered, Position};
use rowlock_proto::BookingId;

use crate::access::{self, find};
use crate::app::{App, Call};
use crate::auth::orders;
use crate::brand::seller::Seller;
use crate::events::prices::PriceList;
use crate::identity::caller::Caller;
use crate::layout::Layout;
use crate::money::payment::combined;
use crate::money::payment::pay::{self, Paid, Payment};
use crate::orders::{buyer_details, buyers};
use crate::seasons;

/// Time after a purchase in which its form can stand in for the guest's token.
const REPEAT_MS: u64 = 10 * 60 * 1_000;

/// All that the checkout shows besides the hold.
#[derive(Debug)]
pub struct Checkout {
    pub event: Event,
    pub seller: Option<Seller>,
    pub layout: Arc<Layout>,
    pub prices: PriceList,
    pub fees: Vec<Fee>,
    pub days: TicketDays,
    pub now: Now,
}

impl Checkout {
    /// This request has read the hold at the position `read_at`.
    pub async fn read(
        app: &App,
        hold: &Booking,
        read_at: Position,
        event: Event,
    ) -> Result<Self, Problem> {
        let found = app.inventory.not_before(read_at).terms_summary(event.id).await?;
        let mut terms = found.value;
        let days = DaysByType::from_terms(&terms, hold).of(places(hold));
        remove_expired_types(&mut terms, time::now(found.at).ms());
        Ok(Self {
            seller: Seller::of(app, &event).await,
            layout: app.layout_of(&event).await?,
            prices: PriceList::of(&event, &terms),
            fees: terms.fees,
            now: time::now(found.at),
            days,
            event,
        })
    }
}

/// The ways to pay for a hold.
#[derive(Debug)]
pub struct PaymentMethods {
    pub is_test: bool,
    pub cards: Option<CardForm>,
    /// The id and name of each method that can charge the total.
    pub offered: Vec<(&'static str, &'static str)>,
    /// The name and minimum charge of each other method.
    pub refused: Vec<(&'static str, u64)>,
}

impl PaymentMethods {
    pub fn of(app: &App, total: u64, currency: &str) -> Self {
        let provider = &app.provider;
        let (offered, refused): (Vec<_>, Vec<_>) = provider
            .offered_methods()
            .iter()
            .copied()
            .partition(|(method, _)| provider.can_charge(method, total, currency));
        let with_minimum = |(method, name)| (name, provider.minimum_charge(method, currency));
        Self {
            is_test: provider.is_test(),
            // A free booking needs no card, and providers reject a payment of 0.
            cards: (total != 0).then(|| provider.card_form(total, currency)).flatten(),
            offered,
            refused: refused.into_iter().map(with_minimum).collect(),
        }
    }
}

/// False if this server has no provider, so that only free tickets can be bought online.
pub fn takes_payments(app: &App) -> bool {
    app.provider.takes_payments()
}

/// Returns the payment methods of test mode, each with its outcome; none if the provider takes real money.
pub fn test_methods(app: &App) -> &[(&'static str, &'static str)] {
    if app.provider.is_test() { app.provider.offered_methods() } else { &[] }
}

/// Returns the other bookings that a payment names, each with its owner: the caller, or a guest with one of `tokens`.
pub async fn own_parts(
    call: &Call,
    ids: &[String],
    tokens: &[String],
) -> Result<Vec<(Booking, Caller)>, Problem> {
    combined::check_count(ids.len().max(tokens.len()))?;
    let mut parts = Vec::new();
    for id in ids {
        let token = tokens.iter().find(|it| orders::booking_of_token(it) == id.parse().ok());
        let guest = match token {
            Some(token) => {
                orders::authenticate(&call.app, token).await?.filter(|it| !it.is_read_only)
            }
            None => None,
        };
        let owner = guest.map_or_else(|| call.caller.clone(), |it| it.caller);
        let found = access::own_booking(&call.app, id, &owner).await;
        parts.push((
            found.map_err(|problem| problem.with("field", combined::FIELD.into()))?.value,
            owner,
        ));
    }
    Ok(parts)
}

/// Gives the caller's hold for another date the buyer of `lead`, and prepares its payment. The places in `part` stay those
/// that were shown.
pub async fn share_buyer(call: &Call, lead: &Booking, part: &mut Booking) -> Result<(), Problem> {
    if part.state == BookingState::Held && part.extras.buyer != lead.extras.buyer {
        let saved = call
            .app
            .inventory
            .set_buyer_if_held(part, lead.extras.buyer.as_deref().cloned())
            .await?;
        part.extras.buyer = saved.value.extras.buyer;
    }
    buyers::before_purchase(call, part).await
}

/// Returns a part of an order as it is once it has followed its lead, if that is decided.
pub async fn settled(
    app: &App,
    order: Answered<StoredOrder>,
) -> Result<Answered<StoredOrder>, Problem> {
    match order.value.as_open_part() {
        Some(combined) if Box::pin(app.inventory.settle_parts(combined)).await? => {
            Ok(app.inventory.order(order.value.id).await?)
        }
        Some(_) | None => Ok(order),
    }
}

/// Checks the buyer of the caller's holds, and pays for them. `fingerprint` is the hash of the request's body.
pub async fn pay(
    call: &Call,
    mut hold: Box<Answered<Booking>>,
    mut parts: Vec<(Booking, Caller)>,
    method: String,
    amount: Decimal,
    fingerprint: [u8; 32],
) -> Result<Paid, Problem> {
    // The notes that prepare a payment are no effect for the buyer: after an outage, nothing was charged.
    let call = &Call { app: call.app.for_attempt(None), ..call.clone() };
    let Call { app, caller, request } = call;

    buyers::before_purchase(call, &hold.value).await?;
    if parts.is_empty() {
        let dates = Box::pin(seasons::holds::parts_to_pay(app, &mut hold.value)).await?;
        parts.extend(dates.into_iter().map(|it| (it, caller.clone())));
    }
    for (part, caller) in &parts {
        Box::pin(buyers::before_purchase(&Call { caller: caller.clone(), ..call.clone() }, part))
            .await?;
    }
    let payment = Payment {
        booking: hold.value.id,
        parts: parts.into_iter().map(|it| it.0).collect(),
        user: caller.user,
        method,
        amount: Some(amount),
        shown: None,
        known: Some(hold),
        request: request.clone(),
        fingerprint,
    };
    pay::pay(app, payment).await
}

/// Returns the guest who sent the payment form before, and did not get the token for the address in it.
/// `has_made` says whether the guest's browser made a hold.
pub async fn repeating_guest(
    app: &App,
    id: &str,
    email: &str,
    has_made: impl Fn(BookingId) -> bool,
) -> Option<Caller> {
    let found = find::order(app, id).await.ok()?;
    let booking = found.value.booking;
    let is_recent = !booking.state.was_paid()
        || !time::now(found.at).has_reached(booking.confirmed_ms.saturating_add(REPEAT_MS));
    if !is_recent || !has_made(booking.id) {
        return None;
    }
    let entered = buyer_details::with_details(&booking, Some(email), None, None).ok()?.email;
    let token = orders::token(app, booking.id, Some(&entered).filter(|it| !it.is_empty())?);
    let access = orders::authenticate(app, &token).await.ok()??;
    (!access.is_read_only).then_some(access.caller)
}
