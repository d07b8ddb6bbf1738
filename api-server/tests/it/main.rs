//! The whole router, driven in this process over an inventory in memory.
#![cfg(test)]

mod access;
mod account_emails;
mod accounting;
mod accounts;
mod api_keys;
mod areas;
mod attendance;
mod attributes;
mod bad_input;
mod blocked;
mod bookings;
mod browser;
mod buyers;
mod cancellations;
mod chargebacks;
mod cluster;
mod configuration;
mod connections;
mod crash_points;
mod deploy;
mod desk;
mod desk_pages;
mod door_links;
mod door_page;
mod doors;
mod event_bookings;
mod event_times;
mod events;
mod exchanges;
mod external_users;
mod fields;
mod fraud;
mod fuzz;
mod generated_client;
mod guests;
mod hall_pages;
mod harness;
mod idempotency;
mod issuer_sign_in;
mod languages;
mod late_charges;
mod live;
mod localstripe;
mod logs;
mod manual_refunds;
mod members;
mod messages;
mod metrics;
mod middleware;
mod money;
mod multi_day_events;
mod notify;
mod order_imports;
mod order_search;
mod organisation_webhooks;
mod organisations;
mod owed_refunds;
mod pages;
mod payments;
mod paypal;
mod paypal_unknown_orders;
mod paypal_webhooks;
mod pdf;
mod protocol;
mod provider_webhooks;
mod providers;
mod rate_limits;
mod receipt_contents;
mod receipts;
mod reconcile;
mod refunds;
mod reported_issues;
mod restores;
mod route_cases;
mod saga;
mod sales;
mod schemas;
mod search;
mod search_words;
mod season_imports;
mod seat_map_page;
mod seat_selection;
mod seating_plans;
mod sessions;
mod shifts;
mod shop_pages;
mod smtp;
mod staff_events;
mod stale_reads;
mod stripe;
mod terms;
mod three_d_secure;
mod ticket_downloads;
mod traces;
mod transfers;
mod twilio;
mod unavailable;
mod upgrades;
mod user_bookings;
mod waiting_pages;
mod waiting_room;
mod waitlist;
mod wallet;
mod web;
mod whole_units;
mod world;

use api_testing::stripe_double as psp;

/// Begins a client for plain HTTP. `reqwest` panics unless the process has chosen its cryptography.
#[expect(deprecated, reason = "only for its lack of post-quantum key exchange")]
fn http() -> reqwest::ClientBuilder {
    // An error means that it is installed already.
    drop(rustls::crypto::ring::default_provider().install_default());
    reqwest::Client::builder().tls_certs_only([])
}
