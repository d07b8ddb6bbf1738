//! Finds the payments and refunds that a shop has to finish, such as after a crash.
//!
//! Each shard lists its events with unfinished money, so only their orders are read. Every read is linearizable, so a
//! walk through all pages finds whatever stays open from its start to its end.

use std::fmt;
use std::str::FromStr;

use api_base::problem::Problem;
use futures_util::future::try_join_all;
use rowlock_client::checkout::{LateCharge, LateCharges};
use rowlock_client::engine::Order;
use rowlock_client::money::UnfinishedMoney;
use rowlock_client::types::{BookingId, EventId, OrganisationId, Page, ShardId};

use super::payments::{CustomerOrder, is_open, problem_of};
use crate::access::shop::{Shop, is_paid_here, order_facts, provider_name};
use crate::app::App;
use crate::money::treasury;

/// Most events that one request looks at, and most pages of their orders.
const EVENTS_MAX: usize = 200;
const PAGES_MAX: usize = 20;

#[derive(Clone, Copy, Debug)]
pub enum Filter {
    Attempts,
    OpenAttempts,
    OwedRefunds,
}

impl Filter {
    /// Returns the money that an event must have for any of its orders to match.
    const fn money(self) -> Option<UnfinishedMoney> {
        match self {
            Self::Attempts => None,
            Self::OpenAttempts => Some(UnfinishedMoney::OpenAttempts),
            Self::OwedRefunds => Some(UnfinishedMoney::OwedRefunds),
        }
    }

    fn matches(self, order: &Order) -> bool {
        !is_paid_here(&order.details)
            && match self {
                // The payment of several dates is listed once, with its lead.
                Self::Attempts | Self::OpenAttempts if order.details.as_part().is_some() => false,
                Self::Attempts => order.attempt.is_some(),
                Self::OpenAttempts => is_open(order),
                Self::OwedRefunds => !order.payable.is_empty(),
            }
    }
}

/// The event with which a list continues, and the last of its orders that was read.
#[derive(Clone, Copy, Debug)]
pub struct Cursor {
    event: EventId,
    after: Option<BookingId>,
}

impl fmt::Display for Cursor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.event)?;
        self.after.map_or(Ok(()), |after| write!(formatter, ".{after}"))
    }
}

impl FromStr for Cursor {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Self, Problem> {
        let wrong = |_| Problem::field("cursor", "must be the nextCursor of an earlier response");
        let (event, after) =
            text.split_once('.').map_or((text, None), |(event, after)| (event, Some(after)));
        Ok(Self {
            event: event.parse().map_err(wrong)?,
            after: after.map(str::parse).transpose().map_err(wrong)?,
        })
    }
}

/// Returns the ids of the shop's events whose orders may match `filter`, in order.
pub async fn events_of(app: &App, shop: Shop, filter: Filter) -> Result<Vec<EventId>, Problem> {
    let owner = Some(shop.organisation);
    let mut events = match filter.money() {
        Some(money) => {
            let shards = (0..app.inventory.shard_count()).map(ShardId);
            let lists = Vec::from_iter(shards.map(|shard| events_with(app, shard, money, owner)));
            try_join_all(lists).await?.concat()
        }
        None => {
            let all = Box::pin(treasury::events::of_all_shards(app, owner)).await?;
            all.into_iter().map(|event| event.id).collect()
        }
    };

    events.sort_unstable();
    Ok(events)
}

/// Returns false if no order of the event matches `filter`, which spares reading them.
pub async fn may_match(app: &App, event: EventId, filter: Filter) -> Result<bool, Problem> {
    let Some(money) = filter.money() else { return Ok(true) };

    let owner = app.cached_event(event).await?.spec.organisation;
    let shard = app.inventory.shard_of(event.slot());
    Ok(events_with(app, shard, money, owner).await?.contains(&event))
}

/// Returns a shard's events of `owner` that have this money.
async fn events_with(
    app: &App,
    shard: ShardId,
    money: UnfinishedMoney,
    owner: Option<OrganisationId>,
) -> Result<Vec<EventId>, Problem> {
    let mut events = Vec::new();
    let mut after = None;
    loop {
        let page = app.inventory.events_with_unfinished_money(shard, money, owner, after).await?;
        let Page { items, more } = page.value;

        // A node of 0.3.0 ignores the filter, and a shop must never see the orders of another.
        let own = items.iter().filter(|event| event.spec.organisation == owner);
        events.extend(own.map(|event| event.id));

        after = items.last().map(|event| event.id);
        if !more || after.is_none() {
            return Ok(events);
        }
    }
}

/// Returns up to `limit` orders of the sorted `events`. A page may be empty although more follow.
pub async fn page(
    app: &App,
    events: &[EventId],
    filter: Filter,
    from: Option<Cursor>,
    limit: usize,
) -> Result<(Vec<CustomerOrder>, Option<Cursor>), Problem> {
    let events = &events[from.map_or(0, |from| events.partition_point(|it| *it < from.event))..];
    let (mut found, mut pages) = (Vec::new(), 0);
    for &id in events.iter().take(EVENTS_MAX) {
        let event = Box::pin(app.engine.event(id)).await.map_err(problem_of)?;
        let mut cursor =
            from.filter(|it| it.event == id).unwrap_or(Cursor { event: id, after: None });
        let mut has_more = true;
        while has_more {
            if pages == PAGES_MAX {
                return Ok((found, Some(cursor)));
            }
            let page = Box::pin(event.orders(cursor.after)).await.map_err(problem_of)?;
            (pages, has_more) = (pages + 1, page.more);
            for order in page.items {
                let after = Some(order.id);
                if filter.matches(&order)
                    && let Some(facts) = Box::pin(order_facts(app, &order.details)).await?
                {
                    if found.len() == limit {
                        return Ok((found, Some(cursor)));
                    }
                    found.push(Box::pin(CustomerOrder::new(app, order, facts)).await?);
                }
                cursor.after = after;
            }
        }
    }
    Ok((found, events.get(EVENTS_MAX).map(|&event| Cursor { event, after: None })))
}

/// Returns the charges that no booking records, and whose refunds are not paid yet.
pub async fn late_charges(app: &App, shop: Shop) -> Result<Vec<LateCharge>, Problem> {
    let list = LateCharges::of_organisation(shop.organisation);
    let mut charges = list.read(&app.engine).await.map_err(problem_of)?;
    for charge in &mut charges {
        charge.provider = provider_name(&charge.provider);
    }
    Ok(charges)
}
