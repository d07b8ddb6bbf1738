//! Tests of `src/config/mod.rs`.

mod file;

use rowlock_api_server::config::{parse_web_address, unknown_env_names};

#[test]
fn misspelt_environment_variable_is_reported() {
    let names = ["PATH", "ROWLOCK_API_RATE_LIMIT", "ROWLOCK_API_RATE_LIMT", "ROWLOCK_LOG"];
    let unknown = unknown_env_names(names.into_iter().map(|it| (it.to_owned(), "1".to_owned())));
    assert_eq!(unknown, ["ROWLOCK_API_RATE_LIMT"]);
}

#[test]
fn service_links_of_kubernetes_are_not_taken_for_misspelt_settings() {
    let variables = [
        ("ROWLOCK_API_SERVICE_PORT_HTTP", "80"),
        ("ROWLOCK_API_METRICS_SERVICE_HOST", "10.96.0.8"),
        ("ROWLOCK_API_METRICS_PORT", "tcp://10.96.0.8:9100"),
        ("ROWLOCK_API_PORT_443_UDP_ADDR", "10.96.0.7"),
        ("ROWLOCK_API_PORT", "8080"),
    ];
    let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
    assert_eq!(unknown_env_names(variables.into_iter()), ["ROWLOCK_API_PORT"]);
}

#[test]
fn public_url_must_be_absolute() {
    assert!(parse_web_address("https://tickets.example").is_ok());
    assert!(parse_web_address("http://localhost:8080/shop/").is_ok());
    for wrong in ["nonsense", "tickets.example", "ftp://tickets.example", "https://", ""] {
        assert!(parse_web_address(wrong).is_err(), "{wrong}");
    }
}
