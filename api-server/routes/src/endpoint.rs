//! Derives each handler's route and its part of the OpenAPI document from its `#[utoipa::path]` attribute.
//!
//! `utoipa-axum` is not used, because it compiles axum's wrappers once per handler, and rebuilds the document whenever
//! a router is built.

use api_app::app::App;
use axum::routing::{MethodFilter, MethodRouter};
use utoipa::openapi::{HttpMethod, OpenApi};

/// The endpoints of one file.
pub(crate) struct Resource {
    /// Returns the path and the handler of each endpoint.
    pub(crate) routes: fn() -> Vec<(String, MethodRouter<App>)>,
    pub(crate) document: fn() -> OpenApi,
}

/// Defines the file's `RESOURCE` from the names of its handlers.
macro_rules! endpoints {
    ($($handler:ident),+ $(,)?) => {
        pub(crate) const RESOURCE: crate::endpoint::Resource = crate::endpoint::Resource {
            routes: || {
                // utoipa describes the handler `f` with a type `__path_f`.
                pastey::paste!(vec![$((
                    <[<__path_ $handler>] as utoipa::Path>::path(),
                    api_app::http::handler::on(
                        crate::endpoint::method_filter(&<[<__path_ $handler>] as utoipa::Path>::methods()),
                        $handler,
                    ),
                )),+])
            },
            document: || {
                #[derive(utoipa::OpenApi)]
                #[openapi(paths($($handler),+))]
                struct Paths;
                <Paths as utoipa::OpenApi>::openapi()
            },
        };
    };
}
pub(crate) use endpoints;

pub(crate) fn method_filter(methods: &[HttpMethod]) -> MethodFilter {
    let filters = methods.iter().map(|method| match method {
        HttpMethod::Get => MethodFilter::GET,
        HttpMethod::Post => MethodFilter::POST,
        HttpMethod::Put => MethodFilter::PUT,
        HttpMethod::Patch => MethodFilter::PATCH,
        HttpMethod::Delete => MethodFilter::DELETE,
        HttpMethod::Head => MethodFilter::HEAD,
        HttpMethod::Options => MethodFilter::OPTIONS,
        HttpMethod::Trace => MethodFilter::TRACE,
    });
    filters.reduce(MethodFilter::or).expect("utoipa requires a method")
}
