//! The harness and the fixtures that `tests/it` and `tests/system` share.
#![allow(dead_code, unused_imports, reason = "each of the two test binaries uses a part")]

pub(crate) use api_testing::{mime, pdf, transcript};

pub(crate) mod box_office;
pub(crate) mod brands;
pub(crate) mod cancellations;
pub(crate) mod cluster;
pub(crate) mod crash_points;
pub(crate) mod door_links;
pub(crate) mod event_times;
pub(crate) mod external_users;
pub(crate) mod guests;
pub(crate) mod harness;
pub(crate) mod issuer_sign_in;
pub(crate) mod live_provider;
pub(crate) mod multi_day_events;
pub(crate) mod order_model;
pub(crate) mod orders;
pub(crate) mod own_shop;
pub(crate) mod rate_limits;
pub(crate) mod route_cases;
pub(crate) mod saga;
pub(crate) mod seasons;
pub(crate) mod seat_map;
pub(crate) mod ticket_emails;
pub(crate) mod transfers;
pub(crate) mod waiting;
pub(crate) mod world;

// These tests spend much of their time allocating.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Begins a client for plain HTTP. `reqwest` panics unless the process has chosen its cryptography.
#[expect(deprecated, reason = "only for its lack of post-quantum key exchange")]
pub(crate) fn http() -> reqwest::ClientBuilder {
    // An error means that it is installed already.
    drop(rustls::crypto::ring::default_provider().install_default());
    reqwest::Client::builder().tls_certs_only([])
}
