//! Tests of `src/limits/rate_limit/store.rs`.

use api_base::secret::Secret;
use rowlock_api_server_app::limits::rate_limit::store::{InvalidUrl, StoreConfig};

fn parse(url: &str) -> Result<StoreConfig, InvalidUrl> {
    StoreConfig::new(&Secret::new(url), None)
}

#[test]
fn only_urls_of_a_store_are_accepted() {
    for url in ["redis://localhost", "rediss://ann:p%23w@localhost:6380/2", "redis://[::1]:1"] {
        assert!(parse(url).is_ok(), "{url}");
    }
    let wrong = ["", "localhost:6379", "http://localhost", "redis://", "redis://localhost/first"];
    for url in wrong.into_iter().chain(["redis://ann:12#34@localhost", "unix:///socket"]) {
        assert!(parse(url).is_err(), "{url}");
    }
}

#[test]
fn password_is_not_printed() {
    let config = parse("redis://ann:hunter2@localhost").unwrap();
    let shown = format!("{config:?} {}", config.redact(&"unknown command AUTH hunter2"));
    assert!(shown.contains("localhost") && !shown.contains("hunter2"), "{shown}");
}
