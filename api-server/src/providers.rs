//! Builds the payment providers that the configuration names.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use api_base::secret::Secret;
use api_payments::circuit_breaker::CircuitBreaker;
use api_payments::paypal::{self, PayPal};
use api_payments::provider::Provider;
use api_payments::routed::Routed;
use api_payments::sandbox::Sandbox;
use api_payments::stripe::signature::SECRETS_MAX;
use api_payments::stripe::{self, Stripe};
use api_payments::test_mode::wrap_if_test;
use api_shop::RETURN_PATH;

use crate::config::{Config, PaymentProvider, StripeCapture};

/// Returns the payment provider. `public_url` has no slash at its end.
pub fn provider(config: &Config, public_url: &str) -> anyhow::Result<Arc<dyn Provider>> {
    let (current, former) = (&config.payment, &config.payment_former);
    let current: &[_] = if *current == [PaymentProvider::None] { &[] } else { current };
    let mut named: Vec<_> = current.iter().chain(former).collect();
    let count = named.len();
    named.sort_unstable();
    named.dedup();
    anyhow::ensure!(named.len() == count, "--payment and --payment-former name a provider twice");
    let make = |all: &[PaymentProvider]| {
        all.iter()
            .map(|&it| build_provider(config, it, public_url))
            .collect::<anyhow::Result<Vec<_>>>()
    };
    let (mut current, former) = (make(current)?, make(former)?);
    let tests = current.iter().chain(&former).filter(|it| it.is_test()).count();
    // Test and live providers must not be mixed: tickets paid in test mode would admit their holders like any others.
    anyhow::ensure!(
        tests == 0 || tests == count,
        "test and live payment providers can't be combined"
    );
    if count == 1
        && let Some(alone) = current.pop()
    {
        return Ok(alone);
    }
    Ok(Arc::new(Routed::new(current, former)))
}

fn build_provider(
    config: &Config,
    provider: PaymentProvider,
    public_url: &str,
) -> anyhow::Result<Arc<dyn Provider>> {
    Ok(match provider {
        PaymentProvider::None => {
            anyhow::bail!("none must be the only value of --payment, and is no former provider")
        }
        PaymentProvider::Sandbox => {
            let ledger = config.sandbox_ledger.as_ref().context("read --sandbox-ledger")?;
            let sandbox = Sandbox::open(ledger).context("open the sandbox ledger")?;
            Arc::new(sandbox.with_delay(Duration::from_millis(config.sandbox_delay_ms)))
        }
        PaymentProvider::Stripe => {
            let file = config.stripe_key_file.as_ref().context("read --stripe-key-file")?;
            let key = read_secret(file).context("read Stripe's key")?;
            let stripe = stripe::Config {
                url: config.stripe_url.clone(),
                publishable_key: checked_publishable_key(config, &key)?,
                key,
                manual_capture: config.stripe_capture == StripeCapture::Apart,
                return_url: config.stripe_return_url.clone(),
                call_time_max: stripe::CALL_TIME_MAX,
                webhook_secrets: read_webhook_secrets(config)?,
            };
            let stripe = Stripe::new(stripe).context("prepare calls to Stripe")?;
            wrap_if_test(Arc::new(CircuitBreaker::new(Arc::new(stripe))))
        }
        PaymentProvider::Paypal => {
            let file = config.paypal_secret_file.as_ref().context("read --paypal-secret-file")?;
            let return_url = config.paypal_return_url.clone();
            let paypal = paypal::Config {
                url: config.paypal_url.clone(),
                client_id: config.paypal_client_id.clone().context("read --paypal-client-id")?,
                secret: read_secret(file).context("read PayPal's secret")?,
                return_url: return_url.unwrap_or_else(|| format!("{public_url}{RETURN_PATH}")),
                call_time_max: paypal::CALL_TIME_MAX,
                webhook_id: config.paypal_webhook_id.clone().unwrap_or_default(),
            };
            let paypal = PayPal::new(paypal).context("prepare calls to PayPal")?;
            wrap_if_test(Arc::new(CircuitBreaker::new(Arc::new(paypal))))
        }
    })
}

fn read_secret(file: &Path) -> anyhow::Result<Secret> {
    let text = std::fs::read_to_string(file).with_context(|| format!("read {}", file.display()))?;
    let secret = Secret::new(text.trim());
    anyhow::ensure!(!secret.is_empty(), "{} is empty", file.display());
    Ok(secret)
}

/// Returns Stripe's publishable key, or an empty string. Fails unless it has the same mode, test or live, as the
/// `secret` key.
fn checked_publishable_key(config: &Config, secret: &Secret) -> anyhow::Result<String> {
    let Some(key) = &config.stripe_publishable_key else { return Ok(String::new()) };
    // Cards that are entered in Stripe's test mode are unknown in its live mode, and the other way round.
    let is_live = |key: &str| key.contains("_live_");
    let fits = key.starts_with("pk_") && is_live(key) == is_live(secret.reveal());
    anyhow::ensure!(
        fits,
        "--stripe-publishable-key must start with pk_, and have the same mode (test or live) as the secret key"
    );
    Ok(key.clone())
}

fn read_webhook_secrets(config: &Config) -> anyhow::Result<Vec<Secret>> {
    let Some(file) = &config.stripe_webhook_secret_file else { return Ok(Vec::new()) };
    let text = std::fs::read_to_string(file).context("read the webhook secrets")?;
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let secrets: Vec<_> = lines.map(Secret::new).collect();
    let fits = (1..=SECRETS_MAX).contains(&secrets.len());
    anyhow::ensure!(fits, "{} must have 1 to {SECRETS_MAX} secrets", file.display());
    Ok(secrets)
}
