//! Reads what the rules of tickets need besides the booking. Permissions are checked in `access`, not here.

use std::collections::BTreeSet;

use api_base::time;
use api_domain::order::Order;
use api_domain::owner::StoredOrder;
use api_domain::places::places;
use api_domain::ticket::{Context, PaymentMode};
use api_payments::test_mode::is_test_payment;
use rowlock_client::types::{Booking, BookingState, Event};
use rowlock_client::{Answered, Error};

use crate::app::App;

/// Completes an order with its visits, the days of its tickets and the state of its event.
pub async fn order(app: &App, found: Answered<StoredOrder>) -> Result<Answered<Order>, Error> {
    Ok(order_with_event(app, found).await?.0)
}

/// Like [`order`]. Returns the event too, if it was read with the order or its tickets needed it.
pub async fn order_with_event(
    app: &App,
    mut found: Answered<StoredOrder>,
) -> Result<(Answered<Order>, Option<Box<Event>>), Error> {
    let at = found.at;
    let known = found.value.related.take().map(|it| Answered { value: it.event, at });
    let (context, event) = read(app, std::slice::from_ref(&found.value.booking), known).await?;
    Ok((found.map(|stored| Order::new(stored, context)), event))
}

/// Returns the context of some bookings of one event. Holds have no tickets, and need no read.
pub async fn context(app: &App, bookings: &[Booking]) -> Result<Context, Error> {
    Ok(read(app, bookings, None).await?.0)
}

async fn read(
    app: &App,
    bookings: &[Booking],
    known: Option<Answered<Event>>,
) -> Result<(Context, Option<Box<Event>>), Error> {
    let Some(sold) = bookings.iter().find(|it| it.state == BookingState::Confirmed) else {
        return Ok((Context::NONE, known.map(|it| Box::new(it.value))));
    };
    // A ticket is stored only once something has happened to it, so most bookings need no read of visits.
    let changed: Vec<_> =
        bookings.iter().filter(|it| !it.extras.tickets.is_empty()).map(|it| it.id).collect();
    let mut types: BTreeSet<&str> =
        bookings.iter().flat_map(places).map(|it| it.ticket_type).collect();
    types.remove("");
    let visits = Box::pin(app.inventory.visits(sold.event, &changed)).await?;
    let Answered { value: event, at } = match known {
        Some(known) => known,
        None => Box::pin(app.inventory.event(sold.event)).await?,
    };
    let mut context = Context::new(
        &event,
        event.cancellation.is_some(),
        payment_mode(app),
        visits,
        time::now(at),
    );
    if !types.is_empty() {
        let terms = Box::pin(app.inventory.terms_summary(sold.event)).await?.value;
        types.into_iter().for_each(|name| context.add_days(&terms, name));
    }
    Ok((context, Some(Box::new(event))))
}

/// Like [`context`], for the answer to a request that may already have succeeded. A failed read is ignored.
pub async fn context_best_effort(app: &App, booking: &Booking) -> Context {
    context(app, std::slice::from_ref(booking)).await.unwrap_or(Context::NONE)
}

/// Returns the part of the context that needs no read. A scan checks only this, and leaves the rest to the cluster.
pub(crate) fn payment_mode(app: &App) -> PaymentMode {
    if app.provider.is_test() { PaymentMode::Test } else { PaymentMode::Live { is_test_payment } }
}
