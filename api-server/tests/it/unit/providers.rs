//! Tests of `src/providers.rs`.

use std::sync::Arc;

use api_payments::provider::Provider;
use clap::Parser;
use rowlock_api_server::config::Config;
use rowlock_api_server::providers::provider;

/// Returns the provider for `flags`, which are added to those that every server needs.
fn provider_for(flags: &[&str]) -> Result<Arc<dyn Provider>, String> {
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str, text: &str| {
        let path = dir.path().join(name);
        std::fs::write(&path, text).unwrap();
        path.display().to_string()
    };
    let paypal = file("paypal", "secret");
    let stripe = file("stripe", "sk_test_1");
    let live = file("live", "sk_live_1");
    let ledger = file("ledger", "");
    let names = [("PAYPAL", &paypal), ("LIVE", &live), ("STRIPE", &stripe), ("LEDGER", &ledger)];
    let needed = ["--cluster-endpoints=a", "--token-key=a", "--ticket-key=a"];
    let flags = flags.iter().map(|flag| {
        names.iter().fold((*flag).to_owned(), |flag, (name, path)| flag.replace(name, path))
    });
    let all = ["rowlock-api"].into_iter().chain(needed).map(str::to_owned).chain(flags);
    let config = Config::try_parse_from(all).map_err(|error| error.to_string())?;
    provider(&config, "https://shop.example").map_err(|error| error.to_string())
}

const PAYPAL: [&str; 3] = [
    "--paypal-client-id=us",
    "--paypal-secret-file=PAYPAL",
    "--paypal-url=https://api-m.sandbox.paypal.com",
];

#[test]
fn single_provider_is_used_directly_and_several_are_routed() {
    let alone = provider_for(&["--payment=sandbox", "--sandbox-ledger=LEDGER"]).unwrap();
    assert_eq!(alone.name(), "sandbox");
    let both = ["--payment=stripe,paypal", "--stripe-key-file=STRIPE"];
    let both = provider_for(&[&both[..], &PAYPAL].concat()).unwrap();
    assert!(both.supports_method("paypal") && both.supports_method("pm_card_visa"));
    assert_eq!(both.health(), [("stripe", true), ("paypal", true)]);
    let takes = |method, amount| both.can_charge(method, amount, "HUF");
    assert!(takes("pm_card_visa", 80_050) && !takes("pm_card_visa", 17_499));
    assert!(takes("paypal", 8_000) && !takes("paypal", 8_050));
    assert!(
        both.expires_unapproved("test_5O190127TN364715T") && !both.expires_unapproved("test_pi_1")
    );
    let former = ["--payment=stripe", "--payment-former=paypal", "--stripe-key-file=STRIPE"];
    let former = provider_for(&[&former[..], &PAYPAL].concat()).unwrap();
    assert!(!former.supports_method("paypal") && former.owns("test_5O190127TN364715T"));
}

#[test]
fn none_takes_no_payments_and_keeps_a_former_provider() {
    let none = provider_for(&["--payment=none"]).unwrap();
    assert!(!none.takes_payments() && !none.is_test() && none.health().is_empty());
    let ledger = "--sandbox-ledger=LEDGER";
    let former = provider_for(&["--payment=none", "--payment-former=sandbox", ledger]).unwrap();
    assert!(!former.supports_method("pm_card_visa") && former.owns("pi_sandbox_1"));
    assert!(provider_for(&["--payment=none,sandbox", ledger]).unwrap_err().contains("only value"));
}

#[test]
fn conflicting_provider_flags_are_refused() {
    let twice = provider_for(&["--payment=stripe,stripe", "--stripe-key-file=STRIPE"]).unwrap_err();
    assert!(twice.contains("twice"), "{twice}");
    let live = ["--payment=stripe", "--payment-former=paypal", "--stripe-key-file=LIVE"];
    let mixed = provider_for(&[&live[..], &PAYPAL].concat()).unwrap_err();
    assert!(mixed.contains("test and live"), "{mixed}");
    let no_secret = provider_for(&["--payment=stripe", "--payment-former=paypal"]).unwrap_err();
    for flag in ["--stripe-key-file", "--paypal-client-id", "--paypal-secret-file"] {
        assert!(no_secret.contains(flag), "{no_secret}");
    }
}
