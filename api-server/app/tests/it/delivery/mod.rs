//! Tests of `src/delivery`.

mod email_queue;
mod webhook_sender;
