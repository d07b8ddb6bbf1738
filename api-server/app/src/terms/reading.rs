//! Reads an event's terms, for its managers and for buyers.

use api_base::problem::Problem;
use api_base::ticket_days::remove_expired_types;
use api_base::time;
use rowlock_client::Answered;
use rowlock_client::buyers::BuyerRules;
use rowlock_client::terms::EventTerms;
use rowlock_client::types::EventId;

use crate::access::max_age::Reads;
use crate::app::App;
use crate::events::managed::ManagedEvent;
use crate::identity::caller::Caller;

type Terms = Answered<EventTerms>;

/// Returns all terms, with at most `limit` of the access codes that follow the first `after`.
pub async fn all(
    app: &App,
    event: EventId,
    after: u32,
    limit: u32,
) -> Result<(Terms, BuyerRules), Problem> {
    let terms = app.inventory.terms(event, after, limit).await?;
    Ok((terms, app.inventory.buyer_rules(event).await?))
}

/// Returns an event that the caller can see, and its terms without the ticket types whose last day is over.
pub async fn on_sale(
    reads: &Reads<'_>,
    caller: Option<&Caller>,
) -> Result<(ManagedEvent, Terms), Problem> {
    let id = reads.event;
    let event = reads.visible_event(caller).await?.value;
    let layout = reads.app.layout_of(&event).await?;
    let mut found = reads.read(|client| async move { client.terms_summary(id).await }).await?;
    remove_expired_types(&mut found.value, time::now(found.at).ms());
    Ok((ManagedEvent { event, layout }, found))
}

/// Reads the terms after a change, because the cluster calculates prices and counts.
pub(super) async fn after_change(
    app: &App,
    event: EventId,
) -> Result<Answered<EventTerms>, Problem> {
    Ok(app.inventory.terms_summary(event).await?)
}
