//! System tests of the API server: they need a browser or another program, or run for minutes.
#![cfg(test)]
#![recursion_limit = "256"]

#[macro_use]
extern crate api_testing;

#[path = "../support/mod.rs"]
mod support;

mod brands;
mod browser;
mod cancellations;
mod checkout_page;
mod combined_pages;
mod desk;
mod desk_money_pages;
mod desk_operations;
mod desk_pages;
mod door_page;
mod embed;
mod event_times;
mod fuzz;
mod hall_pages;
mod multi_day_events;
mod plan_pages;
mod programs;
mod run_pages;
mod saga;
mod season_pages;
mod seat_map_page;
mod shop_pages;
mod small_windows;
mod stale_tabs;
mod ticket_emails;
mod transfers;
mod waiting_room;

use api_testing::stripe_double as psp;

use self::support::{cluster, crash_points, harness, http, mime, pdf, route_cases, world};
