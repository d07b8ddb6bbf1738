//! Tests of `src/config/file.rs`.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::Parser;
use rowlock_api_server::config::Config;
use rowlock_api_server::config::file::flags_from_toml;

const FILE: &str = r#"
listen = "127.0.0.1:9000"
cluster-endpoints = ["127.0.0.1:1", "127.0.0.1:2"]
token-key = ["a.key", "b.key"]
ticket-key = "t.key"
payment = "sandbox"
sandbox-ledger = "ledger.jsonl"
rate-limit = true
"#;

fn read_config(file: &str, arguments: &[&str], env: &[(&str, &str)]) -> Result<Config, String> {
    let arguments: Vec<OsString> =
        std::iter::once(&"rowlock-api").chain(arguments).map(OsString::from).collect();
    let env = |name: &str| {
        env.iter().find(|(known, _)| *known == name).map(|(_, value)| OsString::from(value))
    };
    let added = flags_from_toml(file, Path::new("api.toml"), &arguments, env);
    let all = arguments.iter().cloned().chain(added.map_err(|error| error.to_string())?);
    Config::try_parse_from(all).map_err(|error| error.to_string())
}

#[test]
fn file_sets_the_same_settings_as_flags() {
    let config = read_config(FILE, &[], &[]).unwrap();
    assert_eq!(config.listen.to_string(), "127.0.0.1:9000");
    assert_eq!(config.cluster_endpoints, ["127.0.0.1:1", "127.0.0.1:2"]);
    assert_eq!(config.token_key, [PathBuf::from("a.key"), PathBuf::from("b.key")]);
    assert!(config.rate_limit);
    let off = FILE.replace("rate-limit = true", "rate-limit = false");
    assert!(!read_config(&off, &[], &[]).unwrap().rate_limit);
    let unsaid = FILE.replace("rate-limit = true", "");
    assert!(read_config(&unsaid, &["--rate-limit"], &[]).unwrap().rate_limit);
    assert!(read_config(&unsaid, &[], &[]).unwrap().rate_limit);
    assert!(!read_config(&unsaid, &["--rate-limit=false"], &[]).unwrap().rate_limit);
}

#[test]
fn flags_override_the_environment_which_overrides_the_file() {
    let flagged = read_config(FILE, &["--listen", "127.0.0.1:9001"], &[]).unwrap();
    assert_eq!(flagged.listen.port(), 9001);
    let lists = read_config(FILE, &["--token-key=c.key"], &[]).unwrap();
    assert_eq!(lists.token_key, [PathBuf::from("c.key")]);
    let arguments: Vec<OsString> = vec!["rowlock-api".into()];
    let env = |name: &str| (name == "ROWLOCK_API_LISTEN").then(|| OsString::from("x"));
    let added = flags_from_toml(FILE, Path::new("api.toml"), &arguments, env).unwrap();
    assert!(added.iter().all(|it| !it.to_string_lossy().starts_with("--listen")), "{added:?}");
}

#[test]
fn password_of_the_store_is_in_no_error_and_no_printed_setting() {
    let line = "rate-limit-store = \"redis://:hunter2@localhost";
    let error = read_config(&format!("{FILE}{line}\n"), &[], &[]).unwrap_err();
    assert!(error.contains("line 9") && !error.contains("hunter2"), "{error}");
    let config = read_config(&format!("{FILE}{line}\"\n"), &[], &[]).unwrap();
    assert!(config.rate_limit_store.is_some() && !format!("{config:?}").contains("hunter2"));
}

#[test]
fn error_names_the_invalid_setting() {
    let wrong = |line: &str| read_config(&format!("{FILE}{line}\n"), &[], &[]).unwrap_err();
    assert!(wrong("colour = \"red\"").contains("no setting \"colour\""));
    assert!(wrong("config = \"other.toml\"").contains("no setting \"config\""));
    assert!(wrong("mail-dir = true").contains("mail-dir must be a string"));
    assert!(wrong("trusted-proxies = [true]").contains("must be a list of strings"));
    assert!(wrong("listen = \"again\"").contains("not TOML"));
    let flag = read_config("rate-limit = \"yes\"", &[], &[]).unwrap_err();
    assert!(flag.contains("rate-limit must be true or false"), "{flag}");
    let value = read_config("listen = \"nowhere\"", &[], &[]).unwrap_err();
    assert!(value.contains("nowhere"), "{value}");
}
