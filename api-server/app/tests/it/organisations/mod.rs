//! Tests of `src/organisations`.

mod webhooks;
