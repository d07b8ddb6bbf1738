//! Reads the changes of a period from Stripe's list of events, which goes back 30 days.
//!
//! The lists of refunds and disputes would not do: they select by the time of creation, whereas a refund can fail, and a
//! dispute end, months later.

use std::ops::Range;

use serde_json::Value;

use super::wire::List;
use super::{Form, Stripe, event};
use crate::provider::{Changes, Error};
use crate::traffic::Operation;

const LIST_EVENTS: Operation = Operation::get("list_events");
/// An event contains its whole object, so Stripe's largest page could exceed the limit of an answer.
const EVENTS_PER_PAGE: &str = "50";
/// The events that move money. Stripe takes at most 20 names, and no patterns.
const EVENT_TYPES: [&str; 10] = [
    "payment_intent.succeeded",
    "charge.refunded",
    "refund.created",
    "refund.updated",
    "refund.failed",
    "charge.dispute.created",
    "charge.dispute.updated",
    "charge.dispute.closed",
    "charge.dispute.funds_withdrawn",
    "charge.dispute.funds_reinstated",
];

impl Stripe {
    /// Returns a page of events, newest first. A cursor is the id of the last one.
    pub(super) async fn fetch_changes(
        &self,
        period_ms: Range<u64>,
        cursor: &str,
    ) -> Result<Changes, Error> {
        let mut query = Form::default()
            .with("created[gte]", &(period_ms.start / 1_000).to_string())
            .with("created[lt]", &(period_ms.end / 1_000).to_string())
            .with("limit", EVENTS_PER_PAGE);
        for (index, kind) in EVENT_TYPES.iter().enumerate() {
            query = query.with(&format!("types[{index}]"), kind);
        }
        if !cursor.is_empty() {
            query = query.with("starting_after", cursor);
        }

        let path = format!("/v1/events?{}", query.encoded());
        let page: List<Value> = match self.call(LIST_EVENTS, &path, None, None, "").await {
            Ok(page) => page,
            // Asking again would not help, and would keep the changes of other providers waiting.
            Err(error) if error.is_forbidden() || matches!(error, Error::Refused(_)) => {
                tracing::error!(%error, "Stripe refuses the list of events; let the key read Events");
                return Ok(Changes { is_incomplete: true, ..Changes::default() });
            }
            Err(error) => return Err(error),
        };

        let last = page.data.last().filter(|_| page.has_more);
        let next = last.and_then(|last| last["id"].as_str()).map(str::to_owned);
        let webhooks = page.data.iter().filter_map(|it| event::parse(it.to_string().as_bytes()));
        Ok(Changes { webhooks: webhooks.collect(), next, is_incomplete: false })
    }
}
