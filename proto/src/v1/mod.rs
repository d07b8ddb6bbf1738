//! Generated messages and services of `rowlock.v1`.
#![allow(
    clippy::all,
    clippy::allow_attributes,
    clippy::allow_attributes_without_reason,
    unreachable_pub,
    unused_qualifications,
    missing_debug_implementations,
    clippy::str_to_string,
    reason = "generated"
)]

// `UPDATE=1 cargo test -p rowlock-proto-generator` writes this file.
include!("../../generated/rowlock.v1.rs");
