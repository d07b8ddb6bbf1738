//! Replacements for axum's `get`, `post` and so on, which give all handlers one type.
//!
//! Axum wraps a handler in several services and futures that are generic over it. With one type they are compiled once
//! instead of once per route.

use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter};
use futures_util::future::BoxFuture;

/// Axum boxes the future of every handler function, so erasing the handler's type allocates nothing more.
type Answer = BoxFuture<'static, Response>;

/// A type-erased handler. It is a plain reference, since axum clones the handler for each request, and all threads
/// would contend for an `Arc`.
#[derive(Clone)]
struct Erased<S: 'static>(&'static (dyn Fn(Request, S) -> Answer + Sync));

impl<S: Clone + Send + Sync + 'static> Handler<(), S> for Erased<S> {
    type Future = Answer;

    fn call(self, request: Request, state: S) -> Answer {
        self.0(request, state)
    }
}

pub fn on<H, T, S>(filter: MethodFilter, handler: H) -> MethodRouter<S>
where
    H: Handler<T, S, Future = Answer> + Copy,
    T: 'static,
    S: Clone + Send + Sync + 'static,
{
    const { assert!(size_of::<H>() == 0, "a handler that captures values would leak them") };
    let call = Box::leak(Box::new(move |request, state| handler.call(request, state)));
    axum::routing::on(filter, Erased(call))
}

macro_rules! methods {
    ($($name:ident: $method:ident),*) => {$(
        pub fn $name<H, T, S>(handler: H) -> MethodRouter<S>
        where
            H: Handler<T, S, Future = Answer> + Copy,
            T: 'static,
            S: Clone + Send + Sync + 'static,
        {
            on(MethodFilter::$method, handler)
        }
    )*};
}

methods!(get: GET, post: POST);
