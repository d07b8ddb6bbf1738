//! The dates that one payment is for. They decide whether a payment method may take it, and describe it to the provider.

use std::sync::Arc;

use api_base::problem::Problem;
use api_base::time;
use api_payments::paypal::{self, ExceededLimit};
use api_payments::provider::DESCRIPTION_BYTES_MAX;
use rowlock_client::Error;
use rowlock_client::types::{Booking, BookingReference, Event};

use crate::app::App;
use crate::seasons::holds::may_be_of_season;

#[derive(Debug)]
pub(super) struct OrderOutline {
    reference: BookingReference,
    lead_event: Arc<Event>,
    /// The start of each date, the lead's included.
    starts_ms: Vec<u64>,
    /// The season's name, if the order is a season ticket.
    season: Option<String>,
}

impl OrderOutline {
    pub(super) async fn read(app: &App, lead: &Booking, parts: &[Booking]) -> Result<Self, Error> {
        let lead_event = app.cached_event(lead.event).await?;
        let mut starts_ms = vec![lead_event.spec.date_ms];
        for part in parts {
            starts_ms.push(app.cached_event(part.event).await?.spec.date_ms);
        }

        let is_season = !parts.is_empty()
            && may_be_of_season(lead)
            && Box::pin(app.inventory.order(lead.id)).await?.value.ledger.season.is_some();
        let season = is_season.then(|| lead.extras.channel.clone());
        Ok(Self { reference: lead.id.reference(), lead_event, starts_ms, season })
    }

    pub(super) fn check_method(&self, app: &App, method: &str) -> Result<(), Problem> {
        check_refund_limits(app, method, &self.starts_ms, self.season.is_some())
    }

    /// Returns a text such as `BKG-7M2K9Q4T1XZA, 2026-12-15: Tosca`. The name comes last, since it may be cut.
    pub(super) fn description(&self) -> String {
        let (event, count) = (&self.lead_event.spec, self.starts_ms.len());
        let (dates, name) = match &self.season {
            Some(season) => (format!("season ticket for {count} dates"), season),
            None if count > 1 => (format!("order for {count} dates"), &event.name),
            None => (time::day(event.date_ms, &event.time_zone), &event.name),
        };

        let mut text = format!("{}, {dates}: {name}", self.reference);
        text.truncate(text.floor_char_boundary(DESCRIPTION_BYTES_MAX));
        text
    }
}

/// Refuses a payment method that might be unable to refund each date of an order, which begin at `starts_ms`.
pub fn check_refund_limits(
    app: &App,
    method: &str,
    starts_ms: &[u64],
    is_season: bool,
) -> Result<(), Problem> {
    if method != paypal::METHOD {
        return Ok(());
    }

    let checked = app.paypal_limits.check(starts_ms, is_season, app.index.now().ms());
    checked.map_err(|exceeded| {
        let fault = match exceeded {
            ExceededLimit::Dates(limit) => {
                format!("can't refund more than {limit} dates of one order")
            }
            ExceededLimit::Days(limit) => {
                format!("can't refund a date that is more than {limit} days away")
            }
        };
        Problem::field("paymentMethodId", format!("{fault}; choose another"))
    })
}
