//! The one layer around all routes. It is a single function, because axum clones and boxes each layer, with all layers
//! inside it, for every request.
//!
//! A request passes these steps in order, and its response passes them in reverse. A step that answers by itself skips
//! all steps below it.
//!
//! ```text
//!   CORS                     API, public keys and the embed; answers preflights
//!   gzip                     API and some pages: large answers to GET and HEAD
//!   `Reader::finish`         pages: the answer to a form becomes a redirect
//!   `Exchange`               request id, trace, load shedding, timeout, metrics, log line, security headers.
//!                            If the route may change something, the steps below outlive a timeout or a hang-up
//!   `Reader`                 the language; problems outside the API become pages
//!   panics                   become a 500
//!   credentials              API: the bearer token. Pages: the session cookie
//!   rate limits
//!   session                  after the rate limits, since it may ask the cluster. For pages, their audience does this
//!   client's address         for the risk checks
//!   ignored fields           of an API request's body
//!   `Route`                  the audience, body limit and idempotency that the route declares
//! ```
//!
//! Each step gets the future of the next as a pinned reference. An `async fn` that takes a future by value stores it
//! twice, so that nested steps would double the size of the request's future each time.

use std::panic::AssertUnwindSafe;
use std::pin::pin;

use api_app::app::App;
use api_app::limits::rate_limit;
use api_app::money::risk_checks::ClientPrefix;
use api_http::exchange::{Exchange, panic_response};
use api_http::incoming::{Declaration, Incoming, origin};
use api_http::route::Route;
use api_http::{bearer, body, cors, gzip};
use api_shop::Reader;
use axum::extract::Request;
use axum::handler::Handler;
use axum::http::Method;
use axum::response::{IntoResponse, Response};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;

/// The kind of a route, which decides the steps that its requests pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Surface {
    Api,
    Pages,
    /// Pages that any origin may call.
    Embed,
    /// The files of pages, and the endpoints for monitoring. They have no caller.
    Files,
    /// Files that any origin may read.
    PublicFiles,
    /// The separate address for monitoring. Its requests skip all steps, and are not counted.
    Monitoring,
}

/// A route with the steps around it. It is a plain reference, since axum clones it for each request, and all threads
/// would contend for an `Arc`.
#[derive(Clone, Copy)]
pub(crate) struct Endpoint {
    surface: Surface,
    route: &'static Route,
}

impl Endpoint {
    /// Keeps the route for the life of the process.
    pub(crate) fn new(surface: Surface, route: Route) -> Self {
        Self { surface, route: Box::leak(Box::new(route)) }
    }

    pub(crate) const fn declaration(self) -> &'static Declaration {
        &self.route.declaration
    }

    async fn answer(self, app: App, request: Request) -> Response {
        let has_cors = matches!(self.surface, Surface::Api | Surface::Embed | Surface::PublicFiles);
        if has_cors && request.method() == Method::OPTIONS {
            return cors::preflight_response();
        }

        // The route consumes the request, so the outer steps read what they need from it first.
        let exchange = Exchange::begin(&app, self.declaration(), &request);
        let reader = Reader::of(&app, &request, self.surface == Surface::Pages);
        // HEAD must give the length and encoding of GET, or a cache takes its stored answer for outdated.
        let may_compress = matches!(*request.method(), Method::GET | Method::HEAD)
            && gzip::is_accepted(request.headers())
            && match self.surface {
                Surface::Api => true,
                Surface::Pages => gzip::is_safe_for_page(request.uri(), request.headers()),
                Surface::Embed | Surface::Files | Surface::PublicFiles | Surface::Monitoring => {
                    false
                }
            };

        let (own_app, own_reader) = (app.clone(), reader.clone());
        let answering = async move {
            let routed = pin!(async {
                let serving = AssertUnwindSafe(self.check_and_serve(&own_app, request));
                serving.catch_unwind().await.unwrap_or_else(panic_response)
            });
            own_reader.serve(&own_app, routed).await
        };
        let mut response = exchange.run(Box::pin(answering)).await;

        if self.surface == Surface::Pages {
            response = Box::pin(reader.finish(&app, response)).await;
        }
        if may_compress && gzip::is_worthwhile(&response) {
            response = Box::pin(gzip::compress_response(&app, response)).await;
        }

        // Browsers hide a response without these headers from scripts, so refusals need them too.
        if has_cors {
            cors::allow(response.headers_mut());
        }
        response
    }

    async fn check_and_serve(self, app: &App, request: Request) -> Response {
        let mut incoming = Incoming::new(app.clone(), self.declaration(), request);
        let is_page = matches!(self.surface, Surface::Pages | Surface::Embed);

        let mut key_quota = None;
        if is_page {
            incoming.credentials = api_shop::credentials(app, &incoming.parts.headers);
        } else if self.surface == Surface::Api {
            match bearer::authenticate(&mut incoming).await {
                Ok(quota) => key_quota = quota,
                Err(problem) => return problem.into_response(),
            }
        }

        let from = origin(&incoming.parts);
        let limit = incoming.route.rules.rate_limit;
        let charge =
            rate_limit::charge(&app.limiter, limit, from, incoming.credentials.valid(), key_quota)
                .await;
        let prefix = ClientPrefix::of(app, &incoming.parts.method, from);
        incoming.limits_customers = charge.is_to_shop();

        // The session is checked only within the rate limit, since that check may ask the cluster.
        let early_response = match charge.refusal() {
            Some(problem) => Some(problem.into_response()),
            None if is_page => Box::pin(api_shop::redirect_of_stranger(app, &incoming.parts)).await,
            None => bearer::check_session(&mut incoming).await.err().map(Response::from),
        };
        if let Some(response) = early_response {
            return charge.report(response);
        }

        let served = pin!(self.route.serve(app, incoming));
        charge.report(prefix.scope(body::with_ignored_fields(api_routes::openapi, served)).await)
    }
}

impl Handler<(), App> for Endpoint {
    type Future = BoxFuture<'static, Response>;

    fn call(self, request: Request, app: App) -> Self::Future {
        if self.surface == Surface::Monitoring {
            let incoming = Incoming::new(app.clone(), self.declaration(), request);
            return Box::pin(async move { self.route.serve(&app, incoming).await });
        }
        Box::pin(self.answer(app, request))
    }
}
