//! Bearer tokens as a playground's API servers accept them: JSON Web Tokens signed with Ed25519.

use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ed25519_dalek::{Signer as _, SigningKey};
use serde::Serialize;
use sha2::{Digest as _, Sha256};

/// Longest validity of a token from the command line, in hours.
pub const HOURS: u64 = 24;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    Customer,
    /// May create one organisation
    Founder,
    Organiser,
    Door,
    Admin,
}

#[derive(Serialize)]
struct Header {
    alg: &'static str,
    typ: &'static str,
    kid: String,
}

#[derive(Serialize)]
struct Claims<'a> {
    sub: &'a str,
    role: Role,
    iss: &'static str,
    aud: &'static str,
    iat: u64,
    exp: u64,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{path}")]
    Read { path: String, source: std::io::Error },
    #[error("{0} is not a valid key: expected 64 hexadecimal digits")]
    Key(String),
    #[error("encode the token's claims")]
    Claims(#[from] serde_json::Error),
}

/// The key that a playground's tokens are signed with.
#[derive(Clone, Debug)]
pub struct TokenKey(pub SigningKey);

/// Reads the first key of a file: a seed of 32 bytes in hexadecimal.
pub fn read_key(path: &Path) -> Result<TokenKey, Error> {
    let name = path.display().to_string();
    let text = std::fs::read_to_string(path)
        .map_err(|source| Error::Read { path: name.clone(), source })?;
    let mut seed = [0; 32];
    let first = text.split_whitespace().next().unwrap_or_default();
    hex::decode_to_slice(first, &mut seed).map_err(|_| Error::Key(name))?;
    Ok(TokenKey(SigningKey::from_bytes(&seed)))
}

impl TokenKey {
    pub fn sign(&self, role: Role, subject: &str) -> Result<String, Error> {
        self.sign_for(HOURS, role, subject)
    }

    /// Signs a token that is valid for so many hours.
    pub fn sign_for(&self, hours: u64, role: Role, subject: &str) -> Result<String, Error> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |now| now.as_secs());
        self.sign_at(role, subject, now, hours)
    }

    pub fn sign_at(
        &self,
        role: Role,
        subject: &str,
        now: u64,
        hours: u64,
    ) -> Result<String, Error> {
        let public = Sha256::digest(self.0.verifying_key().as_bytes());
        let header = Header { alg: "EdDSA", typ: "at+jwt", kid: hex::encode(&public[..8]) };
        let claims = Claims {
            sub: subject,
            role,
            iss: "rowlock",
            aud: "rowlock-api",
            iat: now,
            exp: now + hours * 3600,
        };
        let mut token = URL_SAFE_NO_PAD.encode(serde_json::to_vec(&header)?);
        token.push('.');
        token.push_str(&URL_SAFE_NO_PAD.encode(serde_json::to_vec(&claims)?));
        let signature = self.0.sign(token.as_bytes()).to_bytes();
        token.push('.');
        token.push_str(&URL_SAFE_NO_PAD.encode(signature));
        Ok(token)
    }
}
