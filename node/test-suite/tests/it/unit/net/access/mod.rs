//! Tests of `src/net/access`.

mod calls;
mod incoming;
mod removed;
mod scopes;
