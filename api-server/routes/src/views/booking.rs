//! The API's view of a booking for its buyer and the event's sellers, with its desk payments,
//! chargebacks and refunds.

use api_app::access::order::VisibleOrder;
use api_app::access::shop::is_paid_externally;
use api_app::access::{find, load, moves};
use api_app::app::{App, Call};
use api_app::identity::caller::Caller;
use api_app::layout::{Layout, SeatLabel};
use api_app::money::payment::refund_refusals;
use api_app::money::tender::TenderKind;
use api_app::orders::details;
use api_app::orders::holds::NewHold;
use api_app::orders::one_date::quotes::Quoted;
use api_app::orders::remaining_dates::{Changed, SkippedDate};
use api_app::shops::payments::{Attempt, CustomerOrder, OtherOwedRefund, OwedRefund, intent_of};
use api_app::tickets::people::PersonView;
use api_base::money::Amount;
use api_base::problem::Problem;
use api_base::time;
use api_domain::movements::{self, Refund, Totals};
use api_domain::moves::{refund_kind, selling_clerk};
use api_domain::order::remaining_s;
use api_domain::places::{PlaceKind, places, ticket_type_name};
use api_domain::status::{BookingRole, BookingStatus, RefundPayer, RefundStatus};
use api_domain::ticket::{Context, Ticket};
use api_http::reply;
use api_payments::test_mode::strip_test_prefix;
use axum::http::StatusCode;
use axum::response::Response;
use rowlock_client::Answered;
use rowlock_client::types::{Booking, BookingState, Chargeback, Receipt, UserId};
use rowlock_proto::SeatId;
use serde::Serialize;
use serde_json::{Map, Value};
use utoipa::ToSchema;

use crate::places::areas::{self, BookedAreaView};
use crate::schema::values;
use crate::views::combined::CombinedView;
use crate::views::moves::{MovedView, RefundKindView};
use crate::views::quote::ChangeQuoteView;
use crate::views::refusal::ProviderRefusalView;
use crate::views::risk::RiskView;
use crate::views::terms::{RefundPolicyView, TaxLineView};
use crate::views::ticket::{TicketView, add_friends, add_holder_statuses, ticket_views};

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct BookingView {
    pub(crate) booking_id: String,
    pub(crate) booking_reference: String,
    event_id: String,
    user_id: String,
    /// The buyer's id in the organisation's own shop. Only orders of that shop have this field and the next five.
    #[serde(skip_serializing_if = "Option::is_none")]
    customer: Option<String>,
    /// The shop's own order number.
    #[serde(skip_serializing_if = "Option::is_none")]
    reference: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<std::collections::HashMap<String, Value>>)]
    metadata: Option<Map<String, Value>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    payment: Option<Box<Attempt>>,
    /// Refunds that the shop has to pay through its provider, and then settle.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    owed_refunds: Vec<OwedRefund>,
    /// The rest of what the customer is still owed. All money has gone back only if both lists are missing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    other_owed_refunds: Vec<OtherOwedRefund>,
    /// The customer's orders for other dates that have the same `reference`, and have not ended unpaid. Only in the
    /// answer to `GET /organisations/{organisationId}/orders/{reference}`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) shares_reference_with: Vec<String>,
    /// The buyer's details. They are shown to the event's sellers, and to buyers without an account.
    #[serde(skip_serializing_if = "Option::is_none")]
    buyer: Option<PersonView>,
    #[schema(value_type = values::BookingStatus)]
    pub(crate) status: BookingStatus,
    pub(crate) seats: Vec<BookedSeatView>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    areas: Vec<BookedAreaView>,
    /// Discount of the promotion. It is included in `totalAmount`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    discount: Option<Amount>,
    /// The discount in minor units. The total is lower by it.
    #[serde(skip_serializing_if = "Option::is_none")]
    discount_minor: Option<u64>,
    /// Fees on top of the prices. They are included in `totalAmount`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    fees: Option<Amount>,
    /// The fees in minor units. The total includes them.
    #[serde(skip_serializing_if = "Option::is_none")]
    fees_minor: Option<u64>,
    /// Difference from rounding a payment in cash. It is included in `totalAmount`, and carries no tax.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    cash_rounding: Option<Amount>,
    /// Sum by which refunds of an amount have lowered `totalAmount`. After a move, it also has the discount that was carried.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    price_reduction: Option<Amount>,
    /// Price of the booking's current places, including fees and discount. It decreases with each refund, and when places
    /// are released. If everything was refunded, it is the price of the places that were refunded last.
    #[schema(value_type = f64)]
    total_amount: Amount,
    /// Price of the booking's current places with fees and discount, in minor units such as cents.
    total_minor: u64,
    /// Total paid for the booking, including amounts that were refunded since. This field and `remainingAmount` are
    /// missing if nothing was paid.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    paid_amount: Option<Amount>,
    /// The amount that was paid, in minor units.
    #[serde(skip_serializing_if = "Option::is_none")]
    paid_minor: Option<u64>,
    /// `paidAmount` minus all refunds, whether paid or still owed. 0 if everything was refunded.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    remaining_amount: Option<Amount>,
    /// Tax that is part of `totalAmount`, by rate.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    taxes: Vec<TaxLineView>,
    currency: String,
    /// The promotion's code.
    #[serde(skip_serializing_if = "Option::is_none")]
    promotion: Option<String>,
    /// The sales channel through which the booking was made.
    #[serde(skip_serializing_if = "Option::is_none")]
    channel: Option<String>,
    created_at: String,
    expires_at: String,
    /// Seconds until the hold expires.
    pub(crate) time_remaining: u64,
    /// The payment's id at the payment provider. This field and `confirmedAt` are present once the booking is paid,
    /// even after a refund.
    #[serde(skip_serializing_if = "Option::is_none")]
    payment_id: Option<String>,
    /// The part of the payment `paymentId` that a move carried to this booking.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    carried_online: Option<Amount>,
    #[serde(skip_serializing_if = "Option::is_none")]
    confirmed_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    decline_reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) tickets: Option<Vec<TicketView>>,
    /// The order's number in the system that sold it. Only imported bookings have it.
    #[serde(skip_serializing_if = "Option::is_none")]
    old_order_number: Option<String>,
    /// Payments that were taken without a payment provider, such as at the desk.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    receipts: Vec<ReceiptView>,
    /// Chargebacks against the booking's payment. Only shown to organisers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    chargebacks: Vec<ChargebackView>,
    /// Paid and owed refunds.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    refunds: Vec<RefundView>,
    /// The bookings that places were moved to. If none are left, `status` is REFUNDED.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    moved_to: Vec<MovedView>,
    /// The booking that the places were moved from.
    #[serde(skip_serializing_if = "Option::is_none")]
    moved_from: Option<MovedView>,
    /// Present while the booking is being paid together with those of other dates, and once it was.
    #[serde(skip_serializing_if = "Option::is_none")]
    combined: Option<CombinedView>,
    /// Present if the booking is a date of a season ticket. `GET /bookings/{bookingId}/season` has the others.
    #[serde(skip_serializing_if = "Option::is_none")]
    season_id: Option<String>,
    /// Why details of refunds and moves are missing. A change is answered all the same, since it has happened.
    #[serde(skip)]
    failed_read: Option<Box<rowlock_client::Error>>,
    #[serde(skip)]
    selling_clerk: Option<UserId>,
    /// Refund policy for the customer. Missing if nothing can be returned.
    #[serde(skip_serializing_if = "Option::is_none")]
    refund_policy: Option<RefundPolicyView>,
    /// The booking's fraud score. Only shown to organisers.
    #[serde(skip_serializing_if = "Option::is_none")]
    risk: Option<RiskView>,
    /// Fees for places that the customer returned.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    return_fees: Option<Amount>,
    /// Only in the answer to a refund or an exchange with `dryRun`.
    #[serde(skip_serializing_if = "Option::is_none")]
    quote: Option<Box<ChangeQuoteView>>,
    /// Only in the answer to a refund or an exchange of the `remaining` dates, if some changed while it ran.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    skipped_dates: Vec<SkippedDate>,
    /// True if the booking was made at the desk. It then belongs to the organiser, and `userId` is only the clerk.
    /// Only in the answer to `GET /bookings/{bookingId}`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) at_desk: bool,
    /// HOLDER if the caller was given tickets of somebody else's booking. Only those are shown, and all amounts are 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<values::BookingRole>)]
    role: Option<BookingRole>,
    /// Present only for guest bookings, which are made without a token. Send it as `Authorization: Bearer` to pay, and
    /// with all other requests about the booking and its tickets. Anyone who has this token can use the tickets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) order_token: Option<String>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct BookedSeatView {
    id: String,
    /// The number of the place in the booking.
    place: u32,
    pub(crate) section: String,
    pub(crate) row: String,
    pub(crate) seat_number: String,
    #[schema(value_type = f64)]
    price: Amount,
    /// The price in minor units, such as cents.
    price_minor: u64,
    /// Name of the ticket type, such as Child. Missing if the event has no ticket types.
    #[serde(skip_serializing_if = "Option::is_none")]
    ticket_type: Option<String>,
}

impl BookedSeatView {
    /// Returns the seats of a booking, without its places in areas.
    pub(crate) fn list_of_booking(booking: &Booking, layout: &Layout) -> Vec<Self> {
        let seats = places(booking).filter_map(|place| {
            let PlaceKind::Seat(seat) = place.kind else { return None };
            let SeatLabel { section, row, seat_number, .. } = SeatLabel::of(layout, seat);
            let id = SeatId::new(booking.event, seat).to_string();
            let (price, price_minor) = (Amount::new(place.price, &booking.currency), place.price);
            let (place, ticket_type) = (place.number, ticket_type_name(place.ticket_type));
            Some(Self { id, place, section, row, seat_number, price, price_minor, ticket_type })
        });
        seats.collect()
    }
}

impl BookingView {
    /// Builds the view as of `now_ms`. Only a manager of the event (`is_manager`) sees chargebacks
    /// and other details that are hidden from the buyer.
    pub(crate) fn of(
        app: &App,
        caller: &Caller,
        booking: &Booking,
        context: &Context,
        layout: &Layout,
        now_ms: u64,
        is_manager: bool,
    ) -> Self {
        let confirmed = booking.state == BookingState::Confirmed;
        let paid = booking.state.was_paid();
        // The booking stores only an id derived from the owner's subject, so the subject itself is
        // known only when the caller is the owner.
        let owner = || caller.subject.clone();
        let user_id = if caller.user == booking.user { owner() } else { booking.user.to_string() };
        let declined = booking.decline_reason.clone();
        let extras = &booking.extras;
        let amount = |minor| (minor != 0).then(|| Amount::new(minor, &booking.currency));
        let non_empty = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
        let refunds = movements::refunds(booking).map(|it| RefundView::of(booking, it));
        let policy = extras.refund_policy;
        let paid_minor = Totals::of(booking).paid;
        // A late payment remains until its refund is listed.
        let remaining_minor =
            paid_minor.saturating_sub(movements::refunds(booking).map(|it| it.amount).sum());
        Self {
            booking_id: booking.id.to_string(),
            booking_reference: booking.id.reference().to_string(),
            event_id: booking.event.to_string(),
            user_id,
            customer: None,
            reference: None,
            metadata: None,
            payment: None,
            owed_refunds: Vec::new(),
            other_owed_refunds: Vec::new(),
            shares_reference_with: Vec::new(),
            buyer: None,
            status: BookingStatus::of(booking.state),
            seats: BookedSeatView::list_of_booking(booking, layout),
            areas: areas::of_booking(booking, layout),
            discount: amount(extras.discount),
            discount_minor: Some(extras.discount).filter(|&minor| minor > 0),
            fees: amount(extras.fees),
            fees_minor: Some(extras.fees).filter(|&minor| minor > 0),
            cash_rounding: None,
            price_reduction: None,
            total_amount: Amount::new(booking.total, &booking.currency),
            total_minor: booking.total,
            paid_amount: amount(paid_minor),
            paid_minor: Some(paid_minor).filter(|&minor| minor > 0),
            remaining_amount: amount(paid_minor)
                .map(|_| Amount::new(remaining_minor, &booking.currency)),
            taxes: TaxLineView::from_lines(&extras.taxes, &booking.currency),
            currency: booking.currency.clone(),
            promotion: non_empty(&extras.promotion),
            channel: non_empty(&extras.channel),
            created_at: time::rfc3339(booking.created_ms),
            expires_at: time::rfc3339(booking.expires_ms),
            time_remaining: remaining_s(booking, now_ms),
            payment_id: non_empty(&strip_test_prefix(&booking.intent).to_owned()).filter(|_| paid),
            confirmed_at: (paid && booking.confirmed_ms != 0)
                .then(|| time::rfc3339(booking.confirmed_ms)),
            decline_reason: (!paid && !declined.is_empty()).then_some(declined),
            tickets: confirmed
                .then(|| ticket_views(app, Ticket::all(booking, context), layout, booking.user)),
            old_order_number: booking.old_order_number().map(str::to_owned),
            receipts: ReceiptView::list_of_booking(booking, is_manager),
            chargebacks: if is_manager {
                ChargebackView::list_of_booking(booking)
            } else {
                Vec::new()
            },
            refunds: refunds.collect(),
            moved_to: Vec::new(),
            moved_from: None,
            combined: None,
            season_id: None,
            failed_read: None,
            carried_online: None,
            selling_clerk: None,
            refund_policy: policy.map(|it| RefundPolicyView::of(it, &booking.currency)),
            risk: extras.risk.as_deref().filter(|_| is_manager).map(RiskView::of),
            return_fees: amount(movements::return_fees(booking)),
            quote: None,
            skipped_dates: Vec::new(),
            at_desk: false,
            role: None,
            order_token: None,
        }
    }

    /// Adds cash rounding and the details of refunds and moves.
    pub(crate) async fn with_ledger(mut self, app: &App, booking: &Booking) -> Self {
        self.failed_read = Box::pin(self.read_ledger(app, booking)).await.err().map(Box::new);
        self
    }

    /// True if a payment provider has yet to pay one of the refunds.
    fn awaits_provider(&self) -> bool {
        let is_awaited = |refund: &RefundView| {
            refund.status == RefundStatus::Owed && refund.paid_by == RefundPayer::Provider
        };
        self.refunds.iter().any(is_awaited)
    }

    async fn add_refusals(&mut self, app: &App, caller: &Caller, booking: &Booking) {
        let mut refusals = refund_refusals::visible_to(app, caller, booking).await;
        for refund in &mut self.refunds {
            refund.provider_refusal = refusals.remove(&refund.number).map(ProviderRefusalView::of);
        }
    }

    async fn read_ledger(
        &mut self,
        app: &App,
        booking: &Booking,
    ) -> Result<(), rowlock_client::Error> {
        let Some(ledger) = details::ledger(app, booking).await? else { return Ok(()) };
        self.selling_clerk = selling_clerk(booking, &ledger);
        let amount = |minor: i128| (minor != 0).then(|| Amount::signed(minor, &booking.currency));
        self.cash_rounding = amount(ledger.cash_rounding.into());
        self.price_reduction = amount(ledger.reduction.into());
        for (view, refund) in self.refunds.iter_mut().zip(movements::refunds(booking)) {
            view.kind = Some(RefundKindView::of(refund_kind(booking, &ledger, &refund)));
            view.places = refund.places(&ledger).to_vec();
            view.counterpart = refund.counterpart(&ledger).map(|it| it.to_string());
            view.carried = refund.is_carried(&ledger).then_some(true);
            view.amount_only = ledger.amount_refunds.contains(&view.number).then_some(true);
            if let Some(payout) = ledger.payout(view.number) {
                view.tender = Some(TenderKind::of(payout.tender));
                view.cash_rounding = amount(i128::from(payout.amount) - i128::from(refund.amount));
            }
        }
        let (online, at_desk): (Vec<_>, Vec<_>) = movements::payments(booking)
            .filter(|it| !it.is_imported)
            .partition(|it| it.receipt.is_none());
        self.carried_online =
            online.iter().find(|it| it.is_carried(&ledger)).and_then(|it| amount(it.amount.into()));
        for (view, payment) in self.receipts.iter_mut().zip(at_desk) {
            view.carried = payment.is_carried(&ledger).then_some(true);
        }
        self.combined = ledger.combined.as_deref().map(CombinedView::of);
        self.season_id = ledger.season.as_ref().map(|it| it.season.clone());
        let to = Box::pin(moves::successors(app, booking, &ledger)).await?;
        let from = Box::pin(moves::predecessor(app, booking, &ledger)).await?;
        self.moved_to = to.into_iter().map(MovedView::of).collect();
        self.moved_from = from.map(MovedView::of);
        Ok(())
    }
}

/// Responds with as much of a booking as the caller may see.
pub(crate) async fn order_response(
    app: &App,
    caller: &Caller,
    order: VisibleOrder,
) -> Result<Response, Problem> {
    let mut view = order_view(app, caller, &order).await?;
    // A settled refund can have failed too. The answers to changes save that read.
    if order.is_whole && !view.awaits_provider() {
        Box::pin(view.add_refusals(app, caller, &order.booking.value)).await;
    }

    match view.failed_read {
        Some(error) => Err((*error).into()),
        None => Ok(reply::json_at(StatusCode::OK, order.booking.at, &view)),
    }
}

pub(crate) async fn order_view(
    app: &App,
    caller: &Caller,
    order: &VisibleOrder,
) -> Result<BookingView, Problem> {
    let view = if order.is_whole {
        BookingView {
            at_desk: order.is_desk_sale,
            ..build_view(app, caller, &order.booking).await?
        }
    } else {
        let part = &order.booking.value;
        let layout = find::layout_for(app, part).await?;
        let context = load::context_best_effort(app, part).await;
        let view = BookingView::of(app, caller, part, &context, &layout, 0, false);
        BookingView { payment_id: None, role: Some(BookingRole::Holder), ..view }
    };
    Ok(view)
}

/// Builds the response to a new hold as of its creation time, so that a retry gets the same
/// response.
pub(crate) fn hold_response(Call { app, caller, .. }: &Call, hold: NewHold) -> Response {
    let NewHold { held, layout, order_token } = hold;
    let granted_ms = held.value.created_ms;
    let view =
        BookingView::of(app, caller, &held.value, &Context::NONE, &layout, granted_ms, false);
    let view = BookingView { order_token, ..view };
    reply::created(held.at, &view, &["/bookings/", &view.booking_id].concat())
}

/// Builds the response to a request that changed the booking.
pub(crate) async fn booking_response(
    app: &App,
    caller: &Caller,
    booking: Answered<Booking>,
) -> Result<Response, Problem> {
    let view = build_view(app, caller, &booking).await.map_err(Problem::after_side_effect)?;
    Ok(reply::json_at(StatusCode::OK, booking.at, &view))
}

/// Builds the response to a change of the remaining dates.
pub(crate) async fn dates_response(
    app: &App,
    caller: &Caller,
    Changed { booking, skipped }: Changed,
) -> Result<Response, Problem> {
    let view = build_view(app, caller, &booking).await.map_err(Problem::after_side_effect)?;
    let view = BookingView { skipped_dates: skipped, ..view };
    Ok(reply::json_at(StatusCode::OK, booking.at, &view))
}

/// Builds the response to a dry run: the booking as it is, with the sums of the change.
pub(crate) async fn quote_response(
    app: &App,
    caller: &Caller,
    Quoted { booking, quote }: Quoted,
) -> Result<Response, Problem> {
    let quote = Some(Box::new(ChangeQuoteView::of(quote, &booking.value.currency)));
    let view = BookingView { quote, ..build_view(app, caller, &booking).await? };
    Ok(reply::json_at(StatusCode::OK, booking.at, &view))
}

pub(crate) async fn build_view(
    app: &App,
    caller: &Caller,
    booking: &Answered<Booking>,
) -> Result<BookingView, Problem> {
    // A shop's data are for the shop and the organiser's staff.
    if caller.shop.is_some() || caller.user != booking.value.user {
        match Box::pin(CustomerOrder::read(app, &booking.value)).await {
            Ok(Some(purchase)) => {
                return Box::pin(customer_order_view(app, caller, purchase)).await;
            }
            // A view without `owedRefunds` would say that none are owed.
            Err(problem) if caller.shop.is_some() || is_paid_externally(&booking.value) => {
                return Err(problem);
            }
            Ok(None) | Err(_) => {}
        }
    }
    plain_view(app, caller, booking).await
}

/// Builds the view of an order of a shop's customer.
pub(crate) async fn customer_order_view(
    app: &App,
    caller: &Caller,
    purchase: CustomerOrder,
) -> Result<BookingView, Problem> {
    let view = Box::pin(plain_view(app, caller, &purchase.booking())).await?;
    let CustomerOrder { order, facts } = purchase;
    Ok(BookingView {
        payment: Attempt::latest(&order, &facts).map(Box::new),
        owed_refunds: OwedRefund::all(&order, &facts),
        other_owed_refunds: OtherOwedRefund::all(&order),
        payment_id: view.payment_id.map(|stored| intent_of(&order).unwrap_or(stored)),
        buyer: view
            .buyer
            .map(|buyer| PersonView { customer: Some(facts.customer.clone()), ..buyer }),
        customer: Some(facts.customer),
        reference: facts.reference,
        metadata: facts.metadata,
        ..view
    })
}

async fn plain_view(
    app: &App,
    caller: &Caller,
    booking: &Answered<Booking>,
) -> Result<BookingView, Problem> {
    let layout = find::layout_for(app, &booking.value).await?;
    let now_ms = time::now(booking.at).ms();
    let is_manager = details::shows_manager_details(app, caller, &booking.value).await;
    let context = load::context_best_effort(app, &booking.value).await;
    let view = BookingView::of(app, caller, &booking.value, &context, &layout, now_ms, is_manager);
    let mut view = view.with_ledger(app, &booking.value).await;
    if view.awaits_provider() {
        Box::pin(view.add_refusals(app, caller, &booking.value)).await;
    }
    if let Some(tickets) = &mut view.tickets {
        add_friends(app, &booking.value, tickets).await;
        Box::pin(add_holder_statuses(app, caller, &booking.value, &context, tickets)).await;
    }
    view.buyer = details::buyer(app, caller, &booking.value).await;
    if booking.value.user != caller.user && view.selling_clerk != Some(caller.user) {
        // Hide the codes, or a seller could enter with the buyer's tickets.
        view.tickets =
            view.tickets.map(|all| all.into_iter().map(TicketView::without_code).collect());
    }
    Ok(view)
}

/// A sale without a payment provider.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ReceiptView {
    tender: TenderKind,
    #[schema(value_type = f64)]
    amount: Amount,
    at: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    reference: Option<String>,
    /// Why the tickets were complimentary. Only shown to organisers.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    /// True if nothing was taken: a move carried the amount from the booking `movedFrom`.
    #[serde(skip_serializing_if = "Option::is_none")]
    carried: Option<bool>,
}

impl ReceiptView {
    pub(crate) fn list_of_booking(booking: &Booking, is_manager: bool) -> Vec<Self> {
        let non_empty = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
        let view = |it: &Receipt| Self {
            tender: TenderKind::of(it.tender),
            amount: Amount::new(it.amount, &booking.currency),
            at: time::rfc3339(it.at_ms),
            reference: non_empty(&it.reference),
            reason: non_empty(&it.reason).filter(|_| is_manager),
            carried: None,
        };
        movements::desk_payments(booking).map(view).collect()
    }
}

/// A chargeback: a payment that the customer's bank has reclaimed from the organiser.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ChargebackView {
    reference: String,
    #[schema(value_type = f64)]
    amount: Amount,
    reason: String,
    tickets_void: bool,
    at: String,
    /// When the chargeback was reversed and the money returned to the organiser. Missing if it has not been reversed.
    #[serde(skip_serializing_if = "Option::is_none")]
    reversed_at: Option<String>,
}

impl ChargebackView {
    pub(crate) fn list_of_booking(booking: &Booking) -> Vec<Self> {
        let view = |it: &Chargeback| Self {
            reference: it.order.reference.clone(),
            amount: Amount::new(it.order.amount, &booking.currency),
            reason: it.order.reason.clone(),
            tickets_void: movements::voids_tickets(booking, it),
            at: time::rfc3339(it.at_ms),
            reversed_at: it.reversed_ms.map(time::rfc3339),
        };
        movements::chargebacks(booking).map(view).collect()
    }
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RefundView {
    /// The number of the refund in its booking.
    number: u32,
    #[schema(value_type = f64)]
    amount: Amount,
    /// The refund's amount in minor units.
    amount_minor: u64,
    #[schema(value_type = values::RefundStatus)]
    status: RefundStatus,
    #[schema(value_type = values::RefundPayer)]
    paid_by: RefundPayer,
    /// The tender in which the desk paid the refund, if it named one.
    #[serde(skip_serializing_if = "Option::is_none")]
    tender: Option<TenderKind>,
    /// Difference between the cash that was handed over and `amount`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<f64>)]
    cash_rounding: Option<Amount>,
    /// Present, and true, for a refund of an amount, for which no places went back.
    #[serde(skip_serializing_if = "Option::is_none")]
    amount_only: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kind: Option<RefundKindView>,
    /// The places that were given up, by their number in the booking. If a refund has several parts, the first lists them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    places: Vec<u32>,
    /// The reference of the new booking of a move.
    #[serde(skip_serializing_if = "Option::is_none")]
    counterpart: Option<String>,
    /// Present, and true, if nothing was paid back, since the amount now pays for `counterpart`.
    #[serde(skip_serializing_if = "Option::is_none")]
    carried: Option<bool>,
    reason: String,
    decided_at: String,
    /// The refund's id at the payment provider. If all or part of the refund was made on the provider's own pages, the
    /// value says so.
    #[serde(skip_serializing_if = "Option::is_none")]
    refund_id: Option<String>,
    /// Present if the payment provider has refused an owed refund. `GET /bookings/{bookingId}` also has it for a PAID one
    /// that has failed since, and that you must pay in another way. Only shown to organisers.
    #[serde(skip_serializing_if = "Option::is_none")]
    provider_refusal: Option<ProviderRefusalView>,
    /// Price of the returned places, by tax rate. It covers `amount` plus any part that was withheld under a refund
    /// policy or by a bank.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    taxes: Vec<TaxLineView>,
}

impl RefundView {
    pub(crate) fn of(booking: &Booking, refund: Refund<'_>) -> Self {
        let currency = &booking.currency;
        Self {
            number: refund.number,
            paid_by: refund.payer,
            tender: None,
            cash_rounding: None,
            amount_only: None,
            kind: None,
            places: Vec::new(),
            counterpart: None,
            carried: None,
            amount: Amount::new(refund.amount, currency),
            amount_minor: refund.amount,
            status: refund.status,
            reason: refund.reason.clone(),
            decided_at: time::rfc3339(refund.decided_ms),
            refund_id: (!refund.is_owed()).then(|| refund.reference.clone()),
            provider_refusal: None,
            taxes: TaxLineView::from_lines(&refund.taxes, currency),
        }
    }
}
