//! The notice on an order's page about its moves and refunds.

use api_app::access::moves::{predecessor, successors};
use api_app::app::App;
use api_app::identity::caller::Caller;
use api_app::tickets::moved::new_dates;
use api_app::tickets::overview::Relation;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_base::{money, time};
use api_domain::order::Order;
use api_domain::{movements, moves};
use maud::{Markup, html};
use rowlock_client::types::{BookingState, Event};

pub(super) struct History {
    /// Empty if the order was neither moved nor refunded.
    pub notice: Markup,
    /// True if the latest places to go went to another date.
    pub ends_with_move: bool,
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
    pub(super) async fn read(app: &App, caller: &Caller, order: &Order) -> Result<Self, Problem> {
        let Order { booking, ledger, owner, .. } = order;
        let dates = new_dates(app, (booking, ledger, *owner), caller.order.is_some()).await?;
        let successors = successors(app, booking, ledger).await?;
        // The tickets must show even if the old date's shard does not answer.
        let origin = match predecessor(app, booking, ledger).await {
            Ok(Some(old)) => app.cached_event(old.order.event).await.ok(),
            Ok(None) | Err(_) => None,
        };
        let (mut refunds, mut ends_with_move) = (Vec::new(), false);
        for refund in movements::refunds(booking) {
            let new =
                successors.iter().find(|it| Some(it.link.order) == refund.counterpart(ledger));
            ends_with_move = new.is_some();
            let sale =
                refund.credited_order().and(new).and_then(|it| movements::direct_sale(&it.order));
            let amount = moves::paid_back(&refund, ledger, sale.map_or(0, |it| it.amount));
            refunds.extend(
                (amount > 0).then(|| (money::display(amount, &booking.currency), refund.is_owed())),
            );
        }
        let notice = html! {
            @if let Some(event) = origin { p.soft { (t!("Moved from {0}", date_of(&event))) } }
            @if !booking.extras.refunds.is_empty() {
                div.notice role="status" {
                    @for date in dates.iter().rev() {
                        p.strong { (moved_to(&date.event, booking.state == BookingState::Confirmed)) }
                        @match &date.relation {
                            Some(Relation::Link(token)) => (new_order_link(&format!("/orders/{token}"))),
                            Some(Relation::Buyer) => (new_order_link(&format!("/bookings/{}", date.order))),
                            Some(Relation::Holder(_)) | None => p { (t!("Order {0}", date.order.reference())) },
                        }
                    }
                    @if dates.is_empty() && refunds.is_empty() { p.strong { (t!("Your return is complete.")) } }
                    @for (amount, is_owed) in refunds.iter().rev() {
                        p.strong {
                            @if *is_owed {
                                (t!("{0} will be refunded to you.", amount))
                            } @else {
                                (t!("{0} was refunded to you.", amount))
                            }
                        }
                    }
                }
            }
        };
        Ok(Self { notice, ends_with_move })
    }
}

fn new_order_link(path: &str) -> Markup {
    html! { p { a.button.main href=(path) { (t!("Show the new tickets")) } } }
}
