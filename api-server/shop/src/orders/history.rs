//! The history of a purchase, for the page of any of its bookings: that booking's moves, and the refunds of all.
//!
//! One refund can reach many dates, and its email links to only one of them. So every page states the whole sum.

use std::sync::Arc;
use std::time::Duration;

use api_app::access::moves::{predecessor, successors};
use api_app::access::purchases;
use api_app::app::App;
use api_app::identity::caller::Caller;
use api_app::tickets::moved::new_dates;
use api_app::tickets::overview::Relation;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::{money, time};
use api_domain::order::Order;
use api_domain::purchase::has_links;
use api_domain::ticket::Ticket;
use api_domain::{movements, moves};
use maud::{Markup, html};
use rowlock_client::Error;
use rowlock_client::ledger::Ledger;
use rowlock_client::types::{Booking, BookingId, BookingState, Event};
use tokio::time::timeout;

use crate::orders::dates::is_ahead;

/// The tickets must show even if another date's shard does not answer.
pub(super) const OTHER_DATES_TIME_MAX: Duration = Duration::from_secs(1);

pub(super) struct History {
    /// The dates that this booking's places were moved from or to; empty if there are none.
    pub moves: Markup,
    /// The money that has gone back or is owed, for all dates; empty if there is none.
    pub refunds: Markup,
    /// The time of the latest refund or move of any date.
    pub changed_ms: Option<u64>,
    /// True if the latest places to go went to another date.
    pub ends_with_move: bool,
    /// True if it is known that no other date of the purchase has tickets.
    pub is_last_with_tickets: bool,
    /// The number of other dates to come that have a valid ticket, without those that replace this one.
    pub valid_dates: usize,
}

/// Money that goes back to the buyer.
#[derive(Clone, Copy)]
struct Repayment {
    amount: u64,
    is_owed: bool,
}

/// Another booking of the same purchase and buyer.
struct OtherDate {
    id: BookingId,
    event: Arc<Event>,
    repayments: Vec<Repayment>,
    changed_ms: Option<u64>,
    has_tickets: bool,
    is_valid: bool,
}

fn date_of(event: &Event) -> String {
    time::display_at_venue(event.spec.date_ms, &event.spec.time_zone)
}

pub(super) fn moved_to(event: &Event, has_tickets_left: bool) -> String {
    if has_tickets_left {
        t!("Partly moved to {0}", date_of(event))
    } else {
        t!("Moved to {0}", date_of(event))
    }
}

impl History {
    pub(super) async fn read(
        app: &App,
        caller: &Caller,
        (order, event): (&Order, &Event),
    ) -> Result<Self, Problem> {
        let Order { booking, ledger, owner, .. } = order;
        let dates = new_dates(app, (booking, ledger, *owner), caller.order.is_some()).await?;
        let (own, ends_with_move) = Box::pin(repayments(app, booking, ledger)).await?;
        // The tickets must show even if the old date's shard does not answer.
        let origin = match predecessor(app, booking, ledger).await {
            Ok(Some(old)) => app.cached_event(old.order.event).await.ok(),
            Ok(None) | Err(_) => None,
        };
        let others = timeout(OTHER_DATES_TIME_MAX, Box::pin(other_dates(app, order))).await;
        let others = others.ok().and_then(Result::ok);

        let is_only_returned =
            !booking.extras.refunds.is_empty() && dates.is_empty() && own.is_empty();
        let moves = html! {
            @if let Some(event) = origin { p.soft { (t!("Moved from {0}", date_of(&event))) } }
            @if is_only_returned || !dates.is_empty() {
                div.notice role="status" {
                    @for date in dates.iter().rev() {
                        p.strong { (moved_to(&date.event, booking.state == BookingState::Confirmed)) }
                        @match &date.relation {
                            Some(Relation::Link(token)) => (new_order_link(&format!("/orders/{token}"))),
                            Some(Relation::Buyer) => (new_order_link(&format!("/bookings/{}", date.order))),
                            Some(Relation::Holder(_)) | None => p { (t!("Order {0}", date.order.reference())) },
                        }
                    }
                    @if is_only_returned { p.strong { (t!("Your return is complete.")) } }
                }
            }
        };
        let refunds = render_refunds((event, &own), others.as_deref(), &booking.currency);

        let known = others.as_deref().unwrap_or_default();
        let replaces_own = |other: &OtherDate| dates.iter().any(|new| new.order == other.id);
        let times = known.iter().filter_map(|other| other.changed_ms);
        Ok(Self {
            moves,
            refunds,
            changed_ms: times.chain(changed_ms(booking)).max(),
            ends_with_move,
            is_last_with_tickets: others.is_some()
                && known.iter().all(|other| !other.has_tickets || replaces_own(other)),
            valid_dates: known
                .iter()
                .filter(|other| other.is_valid && !replaces_own(other))
                .count(),
        })
    }
}

fn changed_ms(booking: &Booking) -> Option<u64> {
    booking.extras.refunds.iter().map(|refund| refund.decided_ms).max()
}

/// Returns the parts of a booking's refunds that reach its buyer, and true if its latest refund is that of a move.
async fn repayments(
    app: &App,
    booking: &Booking,
    ledger: &Ledger,
) -> Result<(Vec<Repayment>, bool), Error> {
    let successors = successors(app, booking, ledger).await?;

    let (mut repayments, mut ends_with_move) = (Vec::new(), false);
    for refund in movements::refunds(booking) {
        let new = successors.iter().find(|it| Some(it.link.order) == refund.counterpart(ledger));
        ends_with_move = new.is_some();

        let sale =
            refund.credited_order().and(new).and_then(|it| movements::direct_sale(&it.order));
        let amount = moves::paid_back(&refund, ledger, sale.map_or(0, |it| it.amount));
        // The till rounds cash, and the email names what it has paid out.
        let payout = ledger.payout(refund.number).filter(|_| amount == refund.amount);
        let amount = payout.map_or(amount, |payout| payout.amount);
        if amount > 0 {
            repayments.push(Repayment { amount, is_owed: refund.is_owed() });
        }
    }
    Ok((repayments, ends_with_move))
}

async fn other_dates(app: &App, own: &Order) -> Result<Vec<OtherDate>, Problem> {
    if !has_links(own, &own.ledger) {
        return Ok(Vec::new());
    }
    let purchase = purchases::read(app, own.id).await?;
    let orders = Vec::from_iter(purchase.buyers_bookings().filter(|order| order.id != own.id));

    let mut dates = Vec::new();
    for order in orders {
        let event = app.cached_event(order.event).await?;
        let (repayments, _) = repayments(app, order, &order.ledger).await?;
        let has_tickets = order.state == BookingState::Confirmed;
        let is_valid = has_tickets
            && is_ahead(order, &event, own.context.now().ms())
            && Ticket::as_stored(order).any(|ticket| !ticket.is_void());
        let changed_ms = changed_ms(order);
        dates.push(OtherDate {
            id: order.id,
            event,
            repayments,
            changed_ms,
            has_tickets,
            is_valid,
        });
    }
    Ok(dates)
}

/// Renders the refunds of the page's booking and of the `others`, which are `None` if they can't be read now.
fn render_refunds(
    (event, own): (&Event, &[Repayment]),
    others: Option<&[OtherDate]>,
    currency: &str,
) -> Markup {
    let mut dates = vec![(event, own)];
    let known = others.unwrap_or_default();
    dates.extend(known.iter().map(|other| (&*other.event, other.repayments.as_slice())));
    dates.retain(|(_, repayments)| !repayments.is_empty());
    dates.sort_by_key(|(event, _)| event.spec.date_ms);
    if dates.is_empty() {
        return html! {};
    }

    let sentence = |&Repayment { amount, is_owed }: &Repayment| {
        let amount = money::display(amount, currency);
        if is_owed {
            t!("{0} will be refunded to you.", amount)
        } else {
            t!("{0} was refunded to you.", amount)
        }
    };
    let total = |is_owed: bool| {
        let all = dates.iter().flat_map(|&(_, repayments)| repayments);
        let amount = all.filter(|it| it.is_owed == is_owed).map(|it| it.amount).sum();
        Repayment { amount, is_owed }
    };
    html! {
        div.notice role="status" {
            @if known.is_empty() {
                @for repayment in own.iter().rev() { p.strong { (sentence(repayment)) } }
            } @else {
                @for total in [total(true), total(false)] {
                    @if total.amount > 0 { p.strong { (sentence(&total)) } }
                }
                ul.plain.small {
                    @for (event, repayments) in &dates {
                        @let amount: u64 = repayments.iter().map(|it| it.amount).sum();
                        li { (event.spec.name) " · " (date_of(event)) ": " span.nowrap { (money::display(amount, currency)) } }
                    }
                }
            }
            @if others.is_none() { p.small { (t!("That is for this date alone. The other dates can't be shown right now.")) } }
        }
    }
}

fn new_order_link(path: &str) -> Markup {
    html! { p { a.button.main href=(path) { (t!("Show the new tickets")) } } }
}
