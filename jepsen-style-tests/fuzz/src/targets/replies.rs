//! Parsers of what other servers answer to `rowctl`: a Kafka broker's login messages, and a node's metrics.

use std::sync::LazyLock;

use rowlock_cluster_admin::diagnosis::metrics::Metrics;
use rowlock_cluster_feeds::publish::kafka::Mechanism;
use rowlock_cluster_feeds::publish::kafka::scram::Scram;

use super::{Checked, must, texts};

/// The example of RFC 7677: the client's nonce, the server's challenge without its iteration count, and its signature.
const NONCE: &str = "rOprNGfwEbeRWgbNEkqO";
const CHALLENGE: &str =
    "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==";
const SIGNATURE: &str = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";

/// A login that waits for the server's signature.
static ANSWERED: LazyLock<Scram> = LazyLock::new(|| {
    let mut scram = begin_login();
    scram.proof(&format!("{CHALLENGE},i=4096")).expect("the example is valid");
    scram
});

fn begin_login() -> Scram {
    let hash = Mechanism::ScramSha256.hash().expect("SCRAM has a hash");
    Scram::new(hash, "user", "pencil", NONCE)
}

pub(super) fn logins() -> Vec<Vec<u8>> {
    vec![format!("{CHALLENGE},i=4095\n{SIGNATURE}").into_bytes()]
}

/// Reads the first line as a server's challenge, and the rest as its last message.
pub(super) fn login(input: &[u8]) -> Checked {
    let Ok(text) = std::str::from_utf8(input) else { return Ok(false) };
    let (challenge, last_message) = text.split_once('\n').unwrap_or((text, ""));

    // The iteration count is checked after all parts are parsed. An accepted one would only add seconds of hashing.
    let count = challenge.split(',').find_map(|part| part.strip_prefix("i="));
    let count = count.and_then(|count| count.parse::<u32>().ok());
    if !matches!(count, Some(4_096..=1_000_000)) {
        must(begin_login().proof(challenge).is_err(), "a wrong iteration count was accepted")?;
    }

    let is_accepted = ANSWERED.check(last_message).is_ok();
    must(!is_accepted || last_message.starts_with(SIGNATURE), "a wrong signature was accepted")?;
    Ok(is_accepted)
}

pub(super) fn metric_pages() -> Vec<Vec<u8>> {
    texts(&["# TYPE rowlock_streams gauge\nrowlock_streams 12\n\
        rowlock_lag{shard=\"0\",consumer=\"api-reconciler.stripe.2\"} 1.5e3\n\
        rowlock_lag{shard=\"1\",peer=\"a b\"} NaN\n# EOF\n"])
}

/// Reads the metrics, and redacts them as for a support bundle.
pub(super) fn metric_page(input: &[u8]) -> Checked {
    let Ok(text) = std::str::from_utf8(input) else { return Ok(false) };
    let mut metrics = Metrics::parse(text);
    metrics.redact();
    Ok(!metrics.text().is_empty())
}
