//! Reads the changes of a period from PayPal: first its disputes, and then its transactions.
//!
//! A cursor is `d:` and the query of a page of disputes, or `t:` and the number of a page of transactions.

use std::ops::Range;

use api_base::time;
use serde::Deserialize;

use super::{PayPal, wire};
use crate::provider::{Changes, Error, ProviderWebhook};
use crate::traffic::Operation;

const LIST_DISPUTES: Operation = Operation::get("list_disputes");
const FIRST_TRANSACTIONS: &str = "t:1";

/// PayPal leaves an empty list out.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct DisputePage {
    items: Vec<ListedDispute>,
    links: Vec<Link>,
}

#[derive(Debug, Deserialize)]
struct ListedDispute {
    dispute_id: String,
}

#[derive(Debug, Deserialize)]
struct Link {
    href: String,
    rel: String,
}

impl PayPal {
    pub(super) async fn fetch_changes(
        &self,
        period_ms: Range<u64>,
        cursor: &str,
    ) -> Result<Changes, Error> {
        if let Some(page) = cursor.strip_prefix("t:").and_then(|page| page.parse().ok()) {
            let listed = self.list_transactions(period_ms, page).await;
            return skip_if_refused(listed, "Transaction search", None);
        }

        // The period's end is left open, since a dispute that changes once more would drop out, and shift the pages.
        let first = format!("update_time_after={}&page_size=50", time::rfc3339(period_ms.start));
        let listed = self.list_disputes(cursor.strip_prefix("d:").unwrap_or(&first)).await;
        skip_if_refused(listed, "Customer disputes", Some(FIRST_TRANSACTIONS))
    }

    async fn list_disputes(&self, query: &str) -> Result<Changes, Error> {
        let path = format!("/v1/customer/disputes?{query}");
        let page: DisputePage = self.call(LIST_DISPUTES, &path, None, None, "").await?;

        // Only the link's query is used, so that the access token goes to no other address.
        let link = page.links.iter().find(|link| link.rel == "next" && !page.items.is_empty());
        let next = match link.and_then(|link| link.href.split_once('?')) {
            Some((_, query)) => format!("d:{query}"),
            None => FIRST_TRANSACTIONS.to_owned(),
        };

        let webhooks = page.items.into_iter().map(|it| ProviderWebhook::Dispute(it.dispute_id));
        Ok(Changes { webhooks: webhooks.collect(), next: Some(next), is_incomplete: false })
    }

    async fn list_transactions(&self, period_ms: Range<u64>, page: u32) -> Result<Changes, Error> {
        let report = self.search_transactions(period_ms, page).await?;
        let next = (page < report.total_pages).then(|| format!("t:{}", page + 1));
        Ok(Changes { webhooks: report.into_webhooks().collect(), next, is_incomplete: false })
    }
}

/// Goes on at `next` if PayPal has refused a list. Asking again would not help, and would keep the other lists waiting.
fn skip_if_refused(
    listed: Result<Changes, Error>,
    permission: &str,
    next: Option<&str>,
) -> Result<Changes, Error> {
    match listed {
        Err(error) if !wire::is_transient(&error) => {
            tracing::error!(%error, permission, "PayPal refuses a list; grant this permission there");
            Ok(Changes { webhooks: Vec::new(), next: next.map(str::to_owned), is_incomplete: true })
        }
        listed => listed,
    }
}
