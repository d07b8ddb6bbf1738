//! Bearer tokens: JWTs signed with Ed25519. There is one algorithm, one issuer and one audience, and all keys are
//! ours. A token can't choose how it is checked, only which of our keys it is signed with.
//!
//! The first key signs, all of them verify, so that a key can be replaced while tokens of the old one are still valid.
//! The public halves are published ([`Tokens::jwks`]).

pub mod cipher;
pub mod code_flow;
pub mod oidc;
mod passes;
pub mod verified;

use api_base::{signing_keys, time};
use ed25519_dalek::SigningKey;
use jsonwebtoken::dangerous::insecure_decode_claims;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation};
use rowlock_client::subject;
use rowlock_proto::UserId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use self::verified::Verified;
use crate::hash::sha256;

pub const ISSUER: &str = "rowlock";
pub const ACCESS: Purpose = Purpose { typ: "at+jwt", audience: "rowlock-api", checks_expiry: true };
/// Limit of a token's length. Longer tokens are rejected without being parsed.
pub(crate) const TOKEN_CHARS_MAX: usize = 4_096;
pub(crate) const SUBJECT_CHARS_MAX: usize = 255;
pub const ACCESS_SECONDS: u64 = 60 * 60;
/// The PKCS #8 v1 header that precedes an Ed25519 seed.
pub const PKCS8_HEAD: [u8; 16] = [
    0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20,
];

/// Purpose of a token. A token is valid only for the purpose that it was signed for.
#[derive(Clone, Copy, Debug)]
pub struct Purpose {
    pub typ: &'static str,
    pub audience: &'static str,
    /// True if this server checks the token's expiry by its own clock.
    pub checks_expiry: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    Customer,
    /// A customer who may create one organisation.
    Founder,
    Organiser,
    Door,
    Admin,
}

impl Role {
    /// Parses a role that an API key can have. `Founder` is excluded: only a person may found an organisation.
    pub fn parse(text: &str) -> Option<Self> {
        let all = [Self::Customer, Self::Organiser, Self::Door, Self::Admin];
        all.into_iter().find(|role| role.as_str() == text)
    }

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Customer => "customer",
            Self::Founder => "founder",
            Self::Organiser => "organiser",
            Self::Door => "door",
            Self::Admin => "admin",
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Claims {
    pub sub: String,
    pub role: Role,
    /// Session of the token. Tokens that were issued manually have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sid: Option<String>,
    pub iss: String,
    pub aud: String,
    pub iat: u64,
    pub exp: u64,
}

/// The content of a valid access token.
#[derive(Clone, Debug)]
pub struct AccessToken {
    pub subject: String,
    pub user: UserId,
    pub role: Role,
    /// Tokens that were issued manually have no session.
    pub session: Option<u128>,
    /// This time and the next are in seconds since 1970.
    pub issued_s: u64,
    pub expires_s: u64,
}

/// Reason why a token is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Invalid {
    Expired,
    Forged,
}

impl Invalid {
    pub const fn message(self) -> &'static str {
        match self {
            Self::Expired => "the token has expired",
            Self::Forged => "the token is malformed or was not issued for this server",
        }
    }
}

/// The public half of one of our keys.
struct Verifier {
    kid: String,
    public: [u8; 32],
    decoding: DecodingKey,
}

/// Issues and checks tokens.
pub struct Tokens {
    encoding: EncodingKey,
    pub kid: String,
    verifiers: Vec<Verifier>,
    secret: [u8; 32],
    /// Secrets derived from the older keys.
    older: Vec<[u8; 32]>,
    /// Verified access tokens. Nearly every request has one, so they are kept decoded.
    pub accesses: Verified<AccessToken>,
    /// The expiry of each verified token of another purpose.
    verified: Verified<u64>,
}

#[derive(Deserialize)]
struct Expiry {
    exp: u64,
}

/// Returns the key of a token among the verified ones. Refuses a token that is too long to be ours.
fn cache_key(purpose: Purpose, token: &str) -> Result<[u8; 32], Invalid> {
    if token.len() > TOKEN_CHARS_MAX {
        return Err(Invalid::Forged);
    }
    Ok(verified::digest(purpose.typ, token))
}

fn check_expiry(purpose: Purpose, expires_s: u64) -> Result<(), Invalid> {
    if purpose.checks_expiry && expires_s < time::now_ms() / 1_000 {
        return Err(Invalid::Expired);
    }
    Ok(())
}

/// Returns the secret from which other secrets of `key` are derived.
fn root_secret_of(key: &SigningKey) -> [u8; 32] {
    sha256(&[b"rowlock form secret:".as_slice(), key.as_bytes().as_slice()])
}

fn derive_from_root(secret: &[u8; 32], purpose: &str, parts: &[&[u8]]) -> [u8; 32] {
    let mut encoded = Vec::new();
    for part in parts {
        encoded.extend_from_slice(&(part.len() as u64).to_be_bytes());
        encoded.extend_from_slice(part);
    }

    // Hashed twice, against length extension attacks.
    let inner = sha256(&[secret.as_slice(), purpose.as_bytes(), encoded.as_slice()]);
    sha256(&[secret.as_slice(), inner.as_slice()])
}

impl std::fmt::Debug for Tokens {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tokens").field("kid", &self.kid).finish_non_exhaustive()
    }
}

impl Tokens {
    pub fn new(key: &SigningKey) -> Self {
        Self::with_older(key, &[])
    }

    /// Signs with `key`, and also accepts tokens that an `older` key has signed.
    pub fn with_older(key: &SigningKey, older: &[SigningKey]) -> Self {
        let mut der = PKCS8_HEAD.to_vec();
        der.extend_from_slice(key.as_bytes());
        let verifier = |key: &SigningKey| Verifier {
            kid: signing_keys::id_hex(key),
            public: key.verifying_key().to_bytes(),
            decoding: DecodingKey::from_ed_der(key.verifying_key().as_bytes()),
        };
        Self {
            encoding: EncodingKey::from_ed_der(&der),
            kid: signing_keys::id_hex(key),
            verifiers: std::iter::once(key).chain(older).map(verifier).collect(),
            secret: root_secret_of(key),
            older: older.iter().map(root_secret_of).collect(),
            accesses: Verified::default(),
            verified: Verified::default(),
        }
    }

    /// Returns a token for `subject`, valid for an hour.
    pub fn access_token(&self, subject: &str, role: Role) -> String {
        self.session_access_token(subject, role, None)
    }

    /// Returns a token for `subject` in a session, valid for an hour.
    pub fn session_access_token(&self, subject: &str, role: Role, session: Option<u128>) -> String {
        let iat = time::now_ms() / 1_000;
        let claims = Claims {
            sub: subject.to_owned(),
            role,
            sid: session.map(|session| format!("{session:032x}")),
            iss: ISSUER.to_owned(),
            aud: ACCESS.audience.to_owned(),
            iat,
            exp: iat + ACCESS_SECONDS,
        };
        self.sign(ACCESS, &claims)
    }

    pub fn sign(&self, purpose: Purpose, claims: &impl Serialize) -> String {
        let mut header = Header::new(Algorithm::EdDSA);
        header.typ = Some(purpose.typ.to_owned());
        header.kid = Some(self.kid.clone());
        jsonwebtoken::encode(&header, claims, &self.encoding)
            .expect("a key from 32 bytes signs plain claims")
    }

    /// Returns the content of an access token, if one of our keys signed it and it has not expired.
    pub fn verify(&self, token: &str) -> Result<AccessToken, Invalid> {
        let digest = cache_key(ACCESS, token)?;
        if let Some(access) = self.accesses.get(&digest) {
            return check_expiry(ACCESS, access.expires_s).map(|()| access);
        }
        let Claims { sub, role, sid, iat, exp, .. } = self.decode(ACCESS, token)?;
        if sub.is_empty() || sub.len() > SUBJECT_CHARS_MAX {
            return Err(Invalid::Forged);
        }
        let session = sid.and_then(|sid| u128::from_str_radix(&sid, 16).ok());
        let user = subject::user_id(&sub);
        let access =
            AccessToken { subject: sub, user, role, session, issued_s: iat, expires_s: exp };
        self.accesses.add(digest, access.clone());
        Ok(access)
    }

    /// Returns the claims of a token that one of our keys signed for this purpose.
    pub fn read<C: DeserializeOwned>(&self, purpose: Purpose, token: &str) -> Result<C, Invalid> {
        let digest = cache_key(purpose, token)?;
        if let Some(exp) = self.verified.get(&digest) {
            check_expiry(purpose, exp)?;
            return insecure_decode_claims(token).map_err(|_| Invalid::Forged);
        }
        let claims = self.decode(purpose, token)?;
        if let Ok(Expiry { exp }) = insecure_decode_claims(token) {
            self.verified.add(digest, exp);
        }
        Ok(claims)
    }

    /// Checks a token's signature, purpose and expiry, and returns its claims.
    pub fn decode<C: DeserializeOwned>(&self, purpose: Purpose, token: &str) -> Result<C, Invalid> {
        let header = jsonwebtoken::decode_header(token).map_err(|_| Invalid::Forged)?;
        let typed = header.typ.as_deref().is_some_and(|typ| typ.eq_ignore_ascii_case(purpose.typ));
        let kid = header.kid.as_deref().unwrap_or("");
        let verifier = self.verifiers.iter().find(|it| it.kid == kid);
        let Some(verifier) =
            verifier.filter(|_| header.alg == Algorithm::EdDSA && header.crit.is_none() && typed)
        else {
            return Err(Invalid::Forged);
        };
        let mut validation = Validation::new(Algorithm::EdDSA);
        validation.leeway = 0;
        validation.validate_nbf = true;
        validation.set_issuer(&[ISSUER]);
        validation.set_audience(&[purpose.audience]);
        validation.validate_exp = purpose.checks_expiry;
        validation.set_required_spec_claims(&["exp", "iss", "aud", "sub"]);
        match jsonwebtoken::decode(token, &verifier.decoding, &validation) {
            Ok(data) => Ok(data.claims),
            Err(error) => Err(match error.kind() {
                ErrorKind::ExpiredSignature => Invalid::Expired,
                _ => Invalid::Forged,
            }),
        }
    }

    /// Returns the public keys that verify tokens, as a JWK set (RFC 7517 and RFC 8037).
    pub fn jwks(&self) -> Value {
        let key = |it: &Verifier| signing_keys::jwk(&it.kid, &it.public);
        json!({"keys": self.verifiers.iter().map(key).collect::<Vec<_>>()})
    }

    /// Returns the CSRF token that a form must submit together with `cookie`.
    pub fn form_token(&self, cookie: &str) -> String {
        let digest = sha256(&[self.secret.as_slice(), cookie.as_bytes()]);
        hex::encode(&digest[..16])
    }

    /// Derives a secret from `parts`. All our servers derive the same one, and nobody else can.
    pub fn derive_secret(&self, purpose: &str, parts: &[&[u8]]) -> [u8; 32] {
        derive_from_root(&self.secret, purpose, parts)
    }

    /// Like [`Self::derive_secret`], with the current key and then with each older one.
    pub(crate) fn derive_secrets(&self, purpose: &str, parts: &[&[u8]]) -> Vec<[u8; 32]> {
        std::iter::once(&self.secret)
            .chain(&self.older)
            .map(|it| derive_from_root(it, purpose, parts))
            .collect()
    }

    /// Returns true if `secret` was derived from `parts`, with any of the keys: links must stay valid after a key
    /// rotation.
    pub fn is_derived_secret(&self, secret: &[u8; 32], purpose: &str, parts: &[&[u8]]) -> bool {
        let all = std::iter::once(&self.secret).chain(&self.older);
        // Compares hashes, so that the time taken reveals nothing.
        let shown = sha256(&[secret.as_slice()]);
        all.fold(false, |found, of| {
            found | (sha256(&[derive_from_root(of, purpose, parts).as_slice()]) == shown)
        })
    }
}
