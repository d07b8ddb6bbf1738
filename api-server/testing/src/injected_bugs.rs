//! An API server in the test's own process, into whose routes a bug can be injected.
//!
//! The bugs are layers on the real router, so no shipped crate has their code.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use api_app::app::{App, Options};
use api_app::limits::rate_limit::Quotas;
use api_app::tokens::Tokens;
use api_documents::tickets::Signer;
use api_search::{Identity, Index};
use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::HeaderValue;
use axum::http::header::AUTHORIZATION;
use axum::middleware::map_request_with_state;
use ed25519_dalek::SigningKey;
use rowlock_client::Client;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

use crate::stripe_double::Psp;

const KEY: &str = "idempotency-key";

type Keys = Arc<Mutex<BTreeSet<HeaderValue>>>;

#[derive(Clone, Copy, Debug)]
pub enum Bug {
    /// `POST /tickets/{id}/transfer` reads its key only if the caller no longer holds the ticket. A prompt repeat is
    /// recognised, but one that comes after the ticket was given back transfers it again.
    TransferIgnoresKey,
}

/// Serves `routes` on a free port until the runtime ends. `key` signs tokens and tickets.
pub async fn serve(
    routes: fn(App) -> Router,
    bug: Option<Bug>,
    (client, cluster): (Client, [u8; 16]),
    psp: &Psp,
    key: &SigningKey,
) -> SocketAddr {
    let index = Index::in_memory(Identity { cluster, shards: client.shard_count() }).unwrap();
    let (provider, signer) = (Arc::new(psp.client(false)), Signer::new(key.clone()));
    // By default, a ticket changes hands only five times an hour.
    let quotas = Quotas::new(&["mail-account=1000/1m".parse().unwrap()]);
    let options = Options { quotas, ..Options::default() };
    let app = App::new(client, provider, index, Tokens::new(key), signer, options);
    api_app::indexer::start_feeds(&app, &CancellationToken::new());
    let router = routes(app);
    let router = match bug {
        None => router,
        Some(Bug::TransferIgnoresKey) => router
            .clone()
            .layer(map_request_with_state((router, Keys::default()), drop_key_of_holder)),
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(axum::serve(listener, router).into_future());
    address
}

async fn drop_key_of_holder(
    State((router, seen)): State<(Router, Keys)>,
    mut request: Request,
) -> Request {
    let Some(ticket) = request.uri().path().strip_suffix("/transfer") else { return request };
    let read = Request::get(ticket).header(AUTHORIZATION, &request.headers()[AUTHORIZATION]);
    // The first arrival keeps its key, so that the cluster can recognise a prompt repeat.
    let is_repeat = !seen.lock().unwrap().insert(request.headers()[KEY].clone());
    if is_repeat
        && router.oneshot(read.body(Body::empty()).unwrap()).await.unwrap().status().is_success()
    {
        request.headers_mut().remove(KEY);
    }
    request
}
