//! Measures the load of a cluster, one interval after another.

use std::ops::ControlFlow;
use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;
use rowlock_cluster_base::context::Context;
use rowlock_proto::v1;

use crate::diagnosis::facts::{self, Facts, Round};
use crate::diagnosis::findings::Summary;
use crate::diagnosis::load::{self, Event, Load};
use crate::diagnosis::target::Target;

/// Passes the load of each interval to `show`, until that breaks. Returns whether any node answered in the last one.
pub async fn watch(
    context: &Context,
    interval: Duration,
    events_max: u32,
    show: impl Fn(&Load) -> anyhow::Result<ControlFlow<()>>,
) -> anyhow::Result<bool> {
    let (endpoints, target) = (context.endpoints()?, Target::of(context)?);
    let mut map = facts::map(&endpoints).await.map_err(|silent| facts::no_answer(&silent))?;
    let mut earlier = Round::ask(&map).await;
    loop {
        // The last map stays in use while no endpoint answers, so that the view outlives a restart.
        let pause = tokio::time::sleep(interval);
        map = tokio::join!(facts::map(&endpoints), pause).0.unwrap_or(map);
        let asked = Box::pin(Facts::after(earlier, target.clone(), map.clone()));
        let (facts, events) = tokio::join!(asked, events(&map, events_max));

        let rates = Load::between(&map, &facts.earlier, &facts.later, Timestamp::now());
        let load = Load { events, summary: Some(Summary::of(&facts)), ..rates };
        if show(&load)?.is_break() {
            return Ok(facts.later.readings().next().is_some());
        }
        earlier = facts.later;
    }
}

/// Returns the busiest events. A read-only certificate gets none.
async fn events(map: &v1::ClusterMap, limit: u32) -> Vec<Event> {
    let asked = map.nodes.iter().map(|node| {
        facts::ask(async move {
            let mut client = crate::diagnosis(&node.addr).await?;
            Ok(client.busiest_events(v1::BusiestEventsRequest { limit }).await?.into_inner().events)
        })
    });
    load::busiest(join_all(asked).await.into_iter().flatten().flatten(), limit as usize)
}
