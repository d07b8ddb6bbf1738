//! Tests of `src/config/mod.rs`.

mod file;

use clap::Parser as _;
use rowlock_api_server::config::{Config, parse_web_address, unknown_env_names};

#[test]
fn misspelt_environment_variable_is_reported() {
    let names = ["PATH", "ROWLOCK_API_RATE_LIMIT", "ROWLOCK_API_RATE_LIMT", "ROWLOCK_LOG"];
    let unknown = unknown_env_names(names.into_iter().map(|it| (it.to_owned(), "1".to_owned())));
    assert_eq!(unknown, ["ROWLOCK_API_RATE_LIMT"]);
}

#[test]
fn no_variable_that_the_guides_of_own_shops_use_stops_the_server() {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let guides = std::fs::read_dir(root.join("docs/build")).unwrap().map(|it| it.unwrap().path());
    let readmes = ["python", "typescript"].map(|it| root.join(format!("client/{it}/README.md")));
    let text =
        String::from_iter(guides.chain(readmes).map(|it| std::fs::read_to_string(it).unwrap()));

    let words = text.split(|it: char| !it.is_ascii_alphanumeric() && it != '_');
    let names = Vec::from_iter(words.filter(|word| word.starts_with("ROWLOCK_")));
    assert!(names.contains(&"ROWLOCK_API_KEY"));
    let unknown = unknown_env_names(names.into_iter().map(|it| (it.to_owned(), "1".to_owned())));
    assert!(unknown.is_empty(), "{unknown:?}");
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

/// Returns the reason for which these flags are refused, or an empty text.
fn refusal_of(flags: &str) -> String {
    let required =
        "rowlock-api --cluster-endpoints=a:1 --token-key=a --ticket-key=a --payment=none";
    let config = Config::try_parse_from(required.split(' ').chain(flags.split(' '))).unwrap();
    config.check().err().map(|error| error.to_string()).unwrap_or_default()
}

#[test]
fn server_behind_a_proxy_must_name_it() {
    assert!(refusal_of("--public-url=https://a.example").contains("--trusted-proxies"));

    for flags in [
        "--public-url=https://a.example --trusted-proxies=10.0.0.9",
        "--public-url=https://a.example --rate-limit=false",
        "--public-url=http://a.example",
    ] {
        assert_eq!(refusal_of(flags), "");
    }
}

#[test]
fn smtp_password_without_required_tls_is_refused() {
    for flags in [
        "--smtp-url=smtp://shop:secret@a.example",
        "--smtp-url=smtp://shop@a.example --smtp-password-file=a",
    ] {
        let refusal = refusal_of(flags);
        assert!(refusal.contains("?tls=required") && !refusal.contains("secret"), "{refusal}");
    }
    assert_eq!(refusal_of("--smtp-url=smtps://shop:secret@a.example"), "");
}

#[test]
fn public_url_must_be_absolute() {
    assert!(parse_web_address("https://tickets.example").is_ok());
    assert!(parse_web_address("http://localhost:8080/shop/").is_ok());
    for wrong in ["nonsense", "tickets.example", "ftp://tickets.example", "https://", ""] {
        assert!(parse_web_address(wrong).is_err(), "{wrong}");
    }
}
