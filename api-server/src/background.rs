//! Starts all background loops of one server.

use std::sync::Arc;

use api_app::app::App;
use api_app::app::supervisor::supervise;
use api_app::indexer;
use api_app::money::payment::reconcile::Reconciler;
use api_app::money::payment::{after_restore, lost_sales};
use api_app::notify::{self, Transport};
use api_app::orders::moves::repair;
use api_app::orders::user_lists;
use api_app::organisations::webhooks;
use api_app::telemetry::visits;
use futures_util::FutureExt as _;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::registration;
pub use crate::registration::Registrant;

/// Settings of the loops. Each is the server's setting of the same name.
#[derive(Clone, Debug)]
pub struct Config {
    pub payment_quota: u16,
    pub keep_buyers_days: Option<u32>,
}

/// The tasks that a server waits for when it stops.
#[derive(Debug)]
pub struct Loops {
    /// Ends once the open calls to webhooks are recorded.
    pub webhook_calls: JoinHandle<()>,
    /// Ends once the leases are given back, and the nodes know that the server has stopped.
    pub leases: JoinHandle<()>,
    /// Ends after the last commit of the search index.
    pub searches: JoinHandle<()>,
}

/// Registers the server, and starts its loops. They run until `background` is cancelled.
pub async fn start(
    app: App,
    config: Config,
    transports: Vec<Transport>,
    registrant: Registrant,
    background: CancellationToken,
) -> Loops {
    let registered = registration::start(&app, registrant, background.clone()).await;

    app.payment_quota.set_per_second(config.payment_quota);
    let searches = indexer::start(&app, &background);
    let reconciling = Reconciler::default().start(&app, &background);
    tokio::spawn(lost_sales::run(app.clone(), background.clone()));
    tokio::spawn(after_restore::run(app.clone(), repair::check_for_search, background.clone()));
    tokio::spawn(repair::run(app.clone(), background.clone()));
    tokio::spawn(api_app::operations::run(&app, &background));
    tokio::spawn(api_app::orders::renewals::upkeep::run(&app, &background));

    let mut lists = user_lists::start(&app, &background);
    let mut notifiers = notify::start(&app, &transports, &background);
    let webhooks::Loops { calls: open_calls, leases: mut calls } =
        webhooks::start(&app, &background);
    let webhook_calls = tokio::spawn(open_calls.join_all().map(drop));

    calls.spawn(reconciling);
    if let Some(days) = config.keep_buyers_days {
        calls.spawn(api_app::orders::personal_data::expire_daily(&app, days, &background));
    }
    if let Some(visits) = app.visits.clone() {
        let keep =
            move |_| visits::write_periodically(Arc::clone(&visits), background.clone()).boxed();
        calls.spawn(supervise(app.clone(), "visits", keep));
    }

    let leases = tokio::spawn(async move {
        while lists.join_next().await.is_some() {}
        while notifiers.join_next().await.is_some() {}
        while calls.join_next().await.is_some() {}
        registered.await.ok();
    });
    Loops { webhook_calls, leases, searches }
}
