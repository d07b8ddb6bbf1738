//! A route with its declaration. The router serves nothing else.
//!
//! A handler takes what its [`Audience`] grants, and then its [`Input`]s. It never sees the raw request, so it can't
//! read a larger body than it declared, or a key of its own choice. The checks run in this order:
//!
//! ```text
//!   token             401, or 403 for a key without the scope
//!   Idempotency-Key   400
//!   shop's customer   403, 404, 422, 429 (`customers.rs`)
//!   large body        403, 404: the audience is asked before such a body is read
//!   edit              403, 404, 409: a body with `original` is merged into the current fields (`edits/`)
//!   inputs            400, 413, 415, 422. An `Upload` stays unread until the handler asks for it
//!   repeat            from here on, the repeat of a success changes nothing and succeeds (`repeats.rs`)
//!   audience          403, 404
//!   reused key        422
//! ```

use std::ops::ControlFlow;

use api_app::app::App;
use axum::http::Method;
use axum::response::{IntoResponse, Response};
use futures_util::future::BoxFuture;
use rowlock_proto::ErrorCode;

use crate::body::Upload;
use crate::customers;
use crate::incoming::{Declaration, Incoming, Token};
use crate::input::Input;
use crate::repeats::{Arrival, Repeats};
use crate::rules::{OnRepeat, Rules};

/// The callers that a route is for.
pub trait Audience {
    /// A tuple of the first arguments of the handler, such as the caller and the event that they manage.
    type Grant: Send;
    type Refusal: IntoResponse;
    const TOKEN: Token;
    /// A sentence for the API's reference.
    const DESCRIPTION: &'static str;

    fn admit(
        incoming: &mut Incoming,
    ) -> impl Future<Output = Result<Self::Grant, Self::Refusal>> + Send;
}

/// A route that the router can serve. All have one type, so that axum's wrappers are compiled only once.
#[expect(missing_debug_implementations, reason = "a handler has no text")]
pub struct Route {
    pub declaration: Declaration,
    /// Returns the audience's refusal of a caller, if there is one.
    pub(crate) screen: fn(&mut Incoming) -> BoxFuture<'_, Option<Response>>,
    pub(crate) handler: Box<dyn Fn(Incoming) -> BoxFuture<'static, Response> + Send + Sync>,
}

impl Route {
    pub fn new<A: Audience + 'static, I>(
        method: Method,
        path: impl Into<String>,
        rules: Rules,
        handler: impl Handler<A, A::Grant, I>,
    ) -> Self {
        Self {
            declaration: Declaration {
                method,
                path: path.into(),
                token: A::TOKEN,
                audience: A::DESCRIPTION,
                rules,
            },
            screen: refusal_by::<A>,
            handler: Box::new(move |incoming| handler.serve(incoming)),
        }
    }

    pub async fn serve(&self, app: &App, mut incoming: Incoming) -> Response {
        if let Err(problem) = incoming.check_head().await {
            return problem.into_response();
        }

        if let Some(key) =
            incoming.credentials.valid().filter(|caller| caller.is_organisation_key()).cloned()
        {
            let checked = match self.declaration.rules.shops.scope() {
                Some(scope) => Box::pin(customers::resolve(&mut incoming, key, scope)).await,
                None => Box::pin(customers::restrict(&mut incoming, key)).await,
            };
            if let Err(problem) = checked {
                return problem.into_response();
            }
        }

        // A caller without the right must not make the server buffer a large body.
        if incoming.may_have_large_body()
            && let Some(refusal) = (self.screen)(&mut incoming).await
        {
            return Box::pin(refuse_unread(incoming, refusal)).await;
        }

        // After a server error, the key may still belong to another body, so this one is forgotten. Handlers that serve
        // their own repeats compare the key again on the retry.
        let rules = &self.declaration.rules;
        let checks_key = rules.on_repeat == OnRepeat::ByHandler;
        let forgets_body = |response: &Response| {
            response.extensions().get() == Some(&ErrorCode::IdempotencyKeyReused)
                || (checks_key && response.status().is_server_error())
                || (rules.refusal_frees_key && response.status().is_client_error())
        };
        app.recent_requests.serve((self.handler)(incoming), forgets_body).await
    }
}

/// Returns the audience's refusal, if any. A grant is dropped: it depends on the body's hash, and may be out of date
/// after an upload.
fn refusal_by<A: Audience + 'static>(incoming: &mut Incoming) -> BoxFuture<'_, Option<Response>> {
    Box::pin(async move { A::admit(incoming).await.err().map(IntoResponse::into_response) })
}

/// Refuses a request without keeping its body. P4: the repeat of a success still gets the first response after its caller
/// has lost the right, and the body's hash is enough to recognise it.
async fn refuse_unread(mut incoming: Incoming, refusal: Response) -> Response {
    let is_stored_by_hash = match incoming.route.rules.on_repeat {
        OnRepeat::CurrentState | OnRepeat::FirstResponse => incoming.key.is_some(),
        OnRepeat::AfterHandler | OnRepeat::ByHandler => false,
    };
    if !is_stored_by_hash {
        return refusal;
    }

    let Some(hash) = Upload::take(&mut incoming).hash_and_discard().await else { return refusal };
    let repeats = Repeats::of(&incoming);
    repeats.refuse(&hash, refusal).await
}

/// An async function of the arguments `Grant` and then `Inputs`.
#[diagnostic::on_unimplemented(
    message = "this handler does not fit the audience `{A}`",
    note = "its first arguments must be `{Grant}`, and at most four inputs may follow"
)]
pub trait Handler<A, Grant, Inputs>: Copy + Send + Sync + 'static {
    fn serve(self, incoming: Incoming) -> BoxFuture<'static, Response>;
}

macro_rules! handlers {
    ($([$($grant:ident)* | $($input:ident)*])*) => {$(
        impl<F, Answer, A, $($grant: Send,)* $($input: Input,)*> Handler<A, ($($grant,)*), ($($input,)*)> for F
        where
            F: Fn($($grant,)* $($input,)*) -> Answer + Copy + Send + Sync + 'static,
            Answer: Future<Output: IntoResponse> + Send,
            A: Audience<Grant = ($($grant,)*)>,
        {
            #[expect(non_snake_case, reason = "each argument is named after its type")]
            fn serve(self, mut incoming: Incoming) -> BoxFuture<'static, Response> {
                // The box is allocated first, so that the compiler builds the future in it. `Box::pin` would copy
                // kilobytes from the stack, most of which are not initialised yet.
                let place = Box::new_uninit();
                let serving = Box::write(place, async move {
                    $(let $input = match $input::read(&mut incoming).await {
                        Ok(input) => input,
                        Err(problem) => return problem.into_response(),
                    };)*

                    let arrival = match Arrival::begin(&mut incoming).await {
                        ControlFlow::Continue(arrival) => arrival,
                        ControlFlow::Break(response) => return response,
                    };

                    // The audience is asked within the attempt, so the repeat of a success still succeeds after its
                    // caller has lost the right.
                    let response = 'handled: {
                        let ($($grant,)*) = match A::admit(&mut incoming).await {
                            Ok(grant) => grant,
                            Err(refusal) => break 'handled refusal.into_response(),
                        };
                        incoming.drop_head();
                        self($($grant,)* $($input,)*).await.into_response()
                    };

                    arrival.finish(response).await
                });
                Box::into_pin(serving)
            }
        }
    )*};
}

handlers! {
    [G |] [G | I] [G | I J] [G | I J K] [G | I J K L]
    [G H |] [G H | I] [G H | I J] [G H | I J K] [G H | I J K L]
}

/// The names that a declaration can use without importing them.
pub mod vocabulary {
    pub use crate::rules::BodyLimit::*;
    pub use crate::rules::Cards::OutsideResults;
    pub use crate::rules::Idempotency::*;
    pub use crate::rules::Keys::*;
    pub use crate::rules::OnRepeat::*;
    pub use crate::rules::SessionCheck::*;
    pub use crate::rules::Shops::{AsCustomer, AsNamedCustomer, AsPayer};
    pub use crate::rules::{Cards, OrderLinks, Rules, ValueLimit};
    pub use api_app::identity::scopes::Scope::*;
    pub use api_app::limits::rate_limit::Policy;
    pub use api_app::limits::rate_limit::RateLimit::*;
}

/// Declares a route: its method, path and handler, then its audience, API keys, body limit and idempotency, and then
/// any other fields of [`Rules`].
#[macro_export]
macro_rules! route {
    ($method:expr, $path:expr, $handler:expr; $audience:ty, $keys:expr, $body:expr, $idempotency:expr
        $(, $field:ident: $value:expr)*) => {
        $crate::route::Route::new::<$audience, _>(
            $method,
            $path,
            {
                use $crate::route::vocabulary::*;
                Rules { $($field: $value,)* ..Rules::new($keys, $body, $idempotency) }
            },
            $handler,
        )
    };
}

/// Declares a list of routes, each as `METHOD path => handler: declaration;`.
///
/// ```no_run,standalone_crate
/// # use api_app::app::Call;
/// # use rowlock_api_server_http::{audience::*, routes};
/// async fn me(call: Call) -> String { call.caller.subject }
/// routes! { GET "/me" => me: SignedIn, NoKeys, NoBody, Safe; };
/// ```
///
/// A route that lacks a part of its declaration does not compile:
///
/// ```compile_fail
/// # use api_app::app::Call;
/// # use rowlock_api_server_http::{audience::*, routes};
/// async fn me(call: Call) -> String { call.caller.subject }
/// routes! { GET "/me" => me: SignedIn, NoBody, Safe; };
/// ```
///
/// Nor does a handler that takes more than its audience grants:
///
/// ```compile_fail
/// # use api_app::app::Call;
/// # use rowlock_api_server_http::{audience::*, routes};
/// async fn me(call: Call) -> String { call.caller.subject }
/// routes! { GET "/me" => me: Anyone, NoKeys, NoBody, Safe; };
/// ```
#[macro_export]
macro_rules! routes {
    ($($method:ident $path:expr => $handler:path: $audience:ty, $keys:expr, $body:expr, $idempotency:expr
        $(, $field:ident: $value:expr)*;)+) => {
        vec![$($crate::route!(
            axum::http::Method::$method, $path, $handler; $audience, $keys, $body, $idempotency $(, $field: $value)*
        )),+]
    };
}
