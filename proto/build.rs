//! Tells `src/build.rs` what kind of build this is.
//!
//! Cargo features can't do that: `cargo build` and `cargo test` would ask for different ones, and compile every crate
//! twice.

use std::env;

fn main() {
    println!("cargo::rerun-if-env-changed=ROWLOCK_TEST_HOOKS");
    println!("cargo::rustc-check-cfg=cfg(development, test_hooks)");

    // Cargo sets this to `debug` or `release`, also for profiles that inherit from them.
    let profile = env::var("PROFILE").unwrap_or_default();
    if profile == "debug" {
        println!("cargo::rustc-cfg=development");
    }

    // Only our own `.cargo/config.toml` sets the variable, so other projects get no hooks with these crates.
    if env::var("ROWLOCK_TEST_HOOKS").is_ok_and(|wanted| wanted == profile) {
        println!("cargo::rustc-cfg=test_hooks");
    }
}
