//! Unit tests, by module. Inside the crate they would have it compiled a second time.
#![cfg(test)]

mod best_available;
mod openapi;
mod openapi_engine;
mod openapi_lists;
mod openapi_operation_ids;
mod openapi_rules;
mod organisations;
mod router;
mod user_bookings;
