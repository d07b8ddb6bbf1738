//! Tests of `src/organisations/webhooks`.

mod dispatcher;
mod retries;
