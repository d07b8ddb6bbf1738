//! Reads the terms of a renewal, for staff who are about to change it.

use std::sync::Arc;

use api_base::problem::Problem;
use api_domain::places::PlaceKind;
use rowlock_client::types::{Booking, BookingId};
use rowlock_proto::ErrorCode;

use super::SubstituteSeat;
use crate::app::App;
use crate::layout::Layout;
use crate::seasons::holds::SeasonTicket;
use crate::seasons::records::subscription;
use crate::seasons::renewal_terms::RenewalTerms;
use crate::seasons::subscribers::SubscribedPlace;
use crate::seasons::{Season, concessions};

#[derive(Debug)]
pub struct RenewalDetails {
    pub lead: BookingId,
    /// The subscriber's reference in the list that was offered; empty if it had none.
    pub reference: String,
    pub places: Vec<SubscribedPlace>,
    /// The substitutes of the remaining dates.
    pub substitutes: Vec<SubstituteSeat>,
    /// The price of all dates, by category of `layout`.
    pub prices: Vec<u64>,
    pub has_own_prices: bool,
    pub currency: String,
    pub layout: Arc<Layout>,
    pub until_ms: u64,
}

fn no_renewal() -> Problem {
    Problem::new(ErrorCode::BookingStateConflict, "the booking is not an unpaid renewal")
}

/// Returns the unpaid renewal that a booking is a date of. It may have lapsed.
pub async fn read(app: &App, booking: &Booking) -> Result<RenewalDetails, Problem> {
    let ticket = Box::pin(SeasonTicket::read(app, booking)).await?;
    let ticket = ticket.filter(|it| !it.lead().state.was_sold()).ok_or_else(no_renewal)?;
    let season = Season::read(app, &ticket.record.season).await?.value;
    let terms = Box::pin(RenewalTerms::read(app, &season, ticket.lead())).await?;
    let terms = terms.ok_or_else(no_renewal)?;
    let layout = app.layout_of(season.next()).await?;
    let reference = subscription::read(app, &season, ticket.lead()).await?.reference;

    let label = |seat: u32| SubscribedPlace::of(&layout, PlaceKind::Seat(seat), String::new());
    let mut substitutes = Vec::new();
    for date in Vec::from_iter(season.remaining()) {
        for substitute in &terms.exceptions.substitutes {
            if substitute.date != date.id || !terms.seats.contains(&substitute.own_seat) {
                continue;
            }
            let plan = app.layout_of(date).await?;
            substitutes.push(SubstituteSeat {
                event_id: substitute.date.to_string(),
                seat: label(substitute.own_seat),
                substitute: SubscribedPlace::of(
                    &plan,
                    PlaceKind::Seat(substitute.seat),
                    String::new(),
                ),
            });
        }
    }

    // A removed concession is named too, so that a second offer of these places is refused instead of costing more.
    let kinds = terms.typed_places().into_iter().map(|(place, _)| place);
    let typed = kinds.zip(concessions::as_offered(&season, ticket.lead()));
    let places = typed.map(|(place, name)| SubscribedPlace::of(&layout, place, name)).collect();
    Ok(RenewalDetails {
        lead: ticket.lead().id,
        reference,
        places,
        substitutes,
        prices: terms.priced_season().prices,
        has_own_prices: terms.exceptions.prices.is_some(),
        currency: season.next().spec.currency.clone(),
        layout,
        until_ms: terms.until_ms,
    })
}
