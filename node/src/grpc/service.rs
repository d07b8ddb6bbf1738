//! Implements tonic's service traits without `async_trait`.
//!
//! Under that macro's lifetime bounds, the compiler can't cache its proofs that futures are `Send`, and repeating them
//! took a third of this crate's build time. Here each future is boxed in a function that has no bounds.

/// Implements a generated trait for the calling module's `Service`. Each call is served by the inherent `async fn` of
/// its name. Name the trait by its path: if it were imported, a call without such a method would call itself.
macro_rules! serve {
    (
        $service:path $(where $($stream:ident = $stream_type:ty),+)?;
        $($call:ident($request:ty) -> $reply:ty;)+
    ) => {
        const _: () = {
            type Answer<'a, T> = ::futures_util::future::BoxFuture<'a, Result<::tonic::Response<T>, ::tonic::Status>>;

            $(fn $call(service: &Service, request: ::tonic::Request<$request>) -> Answer<'_, $reply> {
                Box::pin(service.$call(request))
            })+

            impl $service for Service {
                $($(type $stream = $stream_type;)+)?

                $(fn $call<'service, 'call>(&'service self, request: ::tonic::Request<$request>) -> Answer<'call, $reply>
                where
                    'service: 'call,
                    Self: 'call,
                {
                    $call(self, request)
                })+
            }
        };
    };
}

pub(super) use serve;
