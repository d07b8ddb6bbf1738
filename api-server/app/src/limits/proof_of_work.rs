//! Proof of work for entering a waiting room at peak times: it costs a person's device a second, and a bot with ten
//! thousand accounts hours.
//!
//! The protocol is ALTCHA's, so its widget works as well as our own script:
//!
//! ```text
//! server --> {"algorithm": "SHA-256", "salt", "challenge", "maxnumber", "signature"}
//! client     finds the number from 0 to `maxnumber` for which SHA-256(salt, then the number in digits) is `challenge`
//! client --> base64 of {"algorithm", "salt", "challenge", "number", "signature"}
//! ```
//!
//! The server stores no challenges: the signature proves that a challenge is ours, for this user and event. The salt
//! contains the expiry, and ends with `&`, so that no digit of the number can be mistaken for a digit of the expiry.
//! Legitimate users can always pass:
//! - They use a screen reader: there is nothing to see, hear or click.
//! - Their telephone is old: on average it computes 50,000 hashes, which takes a few seconds of the ten minutes
//!   allowed.
//! - Their browser runs no scripts: they may wait a minute instead ([`wait_token`]).
//! - Their request comes twice: the same solution is accepted again for the same user.

use std::sync::{Mutex, PoisonError};

use api_base::problem::Problem;
use api_base::time;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rowlock_proto::{ErrorCode, EventId, UserId};
use serde::{Deserialize, Serialize};
use serde_json::json;
use sha2::{Digest as _, Sha256};

use crate::tokens::Tokens;

const ALGORITHM: &str = "SHA-256";
const NUMBER_MAX: u32 = 100_000;
pub const VALID_MS: u64 = 10 * 60 * 1_000;
/// Waiting time for people whose browsers can't compute a proof.
pub const WAIT_S: u64 = 60;
const MINUTE_MS: u64 = 60_000;

/// A challenge for a browser to solve.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Challenge {
    pub algorithm: &'static str,
    pub challenge: String,
    pub maxnumber: u32,
    pub salt: String,
    pub signature: String,
}

/// A solved challenge, as a client sends it back.
#[derive(Debug, Deserialize)]
struct Solution {
    algorithm: String,
    challenge: String,
    number: u32,
    salt: String,
    signature: String,
}

pub fn hash(salt: &str, number: u32) -> String {
    hex::encode(Sha256::digest(format!("{salt}{number}")))
}

fn sign(tokens: &Tokens, (user, event): (UserId, EventId), what: &str) -> String {
    let parts = [&user.to_bytes()[..], &event.to_bytes()[..], what.as_bytes()];
    hex::encode(tokens.derive_secret("proof of work", &parts))
}

pub fn new_challenge(tokens: &Tokens, subject: (UserId, EventId), now_ms: u64) -> Challenge {
    let expires_s = (now_ms + VALID_MS) / 1_000;
    let salt = format!("{}?expires={expires_s}&", hex::encode(rand::random::<[u8; 12]>()));
    let challenge = hash(&salt, rand::random_range(0..=NUMBER_MAX));
    let signature = sign(tokens, subject, &challenge);
    Challenge { algorithm: ALGORITHM, challenge, maxnumber: NUMBER_MAX, salt, signature }
}

/// Returns a token for browsers that can't compute a proof. After [`WAIT_S`] seconds, the token is accepted in place
/// of a proof.
pub fn wait_token(tokens: &Tokens, subject: (UserId, EventId), now_ms: u64) -> String {
    let signature = sign(tokens, subject, &format!("from {now_ms}"));
    // The time is written in hexadecimal, since its decimal digits could be mistaken for a card number, and the form
    // refused.
    format!("{now_ms:x}.{signature}")
}

pub fn is_valid_wait_token(
    tokens: &Tokens,
    subject: (UserId, EventId),
    proof: &str,
    now_ms: u64,
) -> bool {
    let Some((from, signature)) = proof.split_once('.') else { return false };
    let Ok(from_ms) = u64::from_str_radix(from, 16) else { return false };
    let good = from_ms + WAIT_S * 1_000..=from_ms + VALID_MS;
    good.contains(&now_ms) && sign(tokens, subject, &format!("from {from_ms}")) == signature
}

pub fn is_valid_solution(
    tokens: &Tokens,
    subject: (UserId, EventId),
    proof: &str,
    now_ms: u64,
) -> bool {
    let Ok(bytes) = STANDARD.decode(proof) else { return false };
    let Ok(it) = serde_json::from_slice::<Solution>(&bytes) else { return false };
    let expires = it.salt.split_once("?expires=").and_then(|(_, rest)| rest.strip_suffix('&'));
    let expires_s = expires.and_then(|seconds| seconds.parse::<u64>().ok());
    it.algorithm == ALGORITHM
        && expires_s.is_some_and(|expires_s| expires_s >= now_ms / 1_000)
        && hash(&it.salt, it.number) == it.challenge
        && sign(tokens, subject, &it.challenge) == it.signature
}

/// Decides when a proof is required.
#[derive(Debug)]
pub struct ProofOfWork {
    /// Number of entries per minute above which a proof is required; `None` if a proof is never required.
    threshold: Option<u32>,
    /// The minute of the latest entry, and the number of entries in that minute.
    minute: Mutex<(u64, u32)>,
}

impl ProofOfWork {
    pub fn new(from: Option<u32>) -> Self {
        Self { threshold: from, minute: Mutex::default() }
    }

    fn count_entry_and_check_peak(&self, now_ms: u64) -> bool {
        let Some(from) = self.threshold else { return false };
        let mut minute = self.minute.lock().unwrap_or_else(PoisonError::into_inner);
        if minute.0 != now_ms / MINUTE_MS {
            *minute = (now_ms / MINUTE_MS, 0);
        }
        minute.1 = minute.1.saturating_add(1);
        minute.1 > from
    }

    /// Lets a user into a waiting room with a valid proof, or without one if none is required.
    pub fn check(
        &self,
        tokens: &Tokens,
        subject: (UserId, EventId),
        proof: Option<&str>,
    ) -> Result<(), Problem> {
        let now_ms = time::now_ms();
        let is_valid = |proof: &str| {
            is_valid_solution(tokens, subject, proof, now_ms)
                || is_valid_wait_token(tokens, subject, proof, now_ms)
        };
        if !self.count_entry_and_check_peak(now_ms) || proof.is_some_and(is_valid) {
            return Ok(());
        }
        let what = "proof of work is required; solve `challenge`, and send the answer as `proof`";
        let challenge = json!(new_challenge(tokens, subject, now_ms));
        Err(Problem::new(ErrorCode::ProofNeeded, what).with("challenge", challenge))
    }
}
