//! Renders a booking's page by its state: checkout, tickets, or a notice that it has ended.

use api_app::access::{find, load};
use api_app::app::App;
use api_app::orders::checkout;
use api_base::problem::Problem;
use api_base::time;
use axum::response::Response;
use rowlock_client::types::BookingState;

use crate::checkout::{lapsed, page};
use crate::layout::feedback::{Feedback, Part};
use crate::layout::template::Notice;
use crate::orders::extractors::OwnOrder;
use crate::orders::order_page;
use crate::session::redirects::redirect;

pub(crate) async fn show(
    app: App,
    OwnOrder { order, caller, mut visitor }: OwnOrder,
) -> Result<Response, Problem> {
    let order = checkout::settled(&app, order).await?;
    if let Some(combined) = order.value.as_open_part() {
        return Ok(redirect(&format!("/bookings/{}", combined.lead)));
    }
    let season = order.value.ledger.season.clone();
    if let Some(lead) =
        season.as_ref().and_then(|it| it.lead).filter(|_| order.value.state == BookingState::Held)
    {
        return Ok(redirect(&format!("/bookings/{lead}")));
    }
    if let Some(combined) = order.value.as_lead().filter(|it| it.payment.is_some()) {
        visitor.held.retain(|held| combined.parts().all(|it| it.booking != held.booking));
    }
    let (found, event) = load::order_with_event(&app, order).await?;
    let booking = &found.value.booking;
    // A renewal needs no countdown on other pages, and no other choice of seats may replace it.
    if !season.as_ref().is_some_and(|it| it.renewal) {
        visitor.note_hold(booking, time::now(found.at));
    }
    // Another tab may have paid since a payment was refused.
    let is_paid = booking.state == BookingState::Confirmed;
    let flash = visitor
        .flash
        .take()
        .filter(|it| !is_paid || !matches!(it.part, Part::Payment | Part::ChangedOrder));
    let (form, notice) = (flash.as_deref(), Notice::of_flash(flash.as_deref()));
    let (app, visitor, caller, notice) = (&app, &visitor, &caller, notice.as_ref());
    let feedback = Feedback { notice, part: form.map_or(Part::Page, |it| it.part), form };
    let event = find::event_unless_known(app, booking, event.as_deref()).await?;
    let mut page = match booking.state {
        BookingState::Confirmed | BookingState::RefundDue | BookingState::Refunded => {
            Box::pin(order_page::render(app, visitor, caller, (&found.value, event), notice))
                .await?
        }
        BookingState::Held | BookingState::Paying | BookingState::Capturing => {
            Box::pin(page::render(app, (visitor, caller), (&found, event), feedback)).await?
        }
        BookingState::Released | BookingState::Expired => {
            Box::pin(lapsed::render(app, visitor, booking, season.as_deref(), feedback)).await?
        }
    };
    visitor.store_holds(&mut page);
    Ok(page)
}
