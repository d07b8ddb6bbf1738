//! Secrets that users carry: refresh tokens, API keys, and the tokens in links of emails. The cluster stores only
//! their hashes.
#![expect(missing_debug_implementations, reason = "secrets must stay out of logs")]

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rowlock_client::accounts::SecretHash;
use rowlock_proto::{BookingId, OrganisationId, UserId};
use sha2::{Digest, Sha256};

const REFRESH_PREFIX: &str = "rwr1.";
const EMAIL_PREFIX: &str = "rwl1.";
const INVITATION_PREFIX: &str = "rwi1.";
const API_KEY_PREFIX: &str = "rwk1.";
const ORGANISATION_KEY_PREFIX: &str = "rwo1.";
const ORDER_PREFIX: &str = "rwb1.";

pub(crate) fn hash(secret: &[u8; 32]) -> SecretHash {
    Sha256::digest(secret).into()
}

/// A refresh token. Its text is `rwr1.` followed by the base64url of the user, the session and the secret.
#[derive(Clone, PartialEq, Eq)]
pub struct RefreshToken {
    pub user: UserId,
    pub session: u128,
    pub secret: [u8; 32],
}

/// The token in an emailed link. Its text is `rwl1.` followed by the base64url of the user and the secret.
#[derive(Clone, PartialEq, Eq)]
pub struct EmailToken {
    pub user: UserId,
    pub secret: [u8; 32],
}

/// A user's API key. Its text is `rwk1.` followed by the base64url of the user, the key's number and the secret.
#[derive(Clone, PartialEq, Eq)]
pub struct ApiKeyToken {
    pub user: UserId,
    pub key: u128,
    pub secret: [u8; 32],
}

/// An organisation's API key. Its text is `rwo1.` followed by the base64url of the organisation, the key's number and
/// the secret.
#[derive(Clone, PartialEq, Eq)]
pub struct OrganisationKeyToken {
    pub organisation: OrganisationId,
    pub key: u128,
    pub secret: [u8; 32],
}

/// Returns true if a bearer token is an API key, of a user or an organisation.
pub fn is_api_key(text: &str) -> bool {
    text.starts_with(API_KEY_PREFIX) || text.starts_with(ORGANISATION_KEY_PREFIX)
}

/// The token of a guest booking. Its text is `rwb1.` followed by the base64url of the booking and the secret.
#[derive(Clone, PartialEq, Eq)]
pub struct OrderToken {
    pub booking: BookingId,
    pub secret: [u8; 32],
}

/// True if a bearer token is the token of a guest booking.
pub fn is_order_token(text: &str) -> bool {
    text.starts_with(ORDER_PREFIX)
}

/// The token of an invitation. Its text is `rwi1.` followed by the base64url of the organisation, the invitation's
/// number and the secret.
#[derive(Clone, PartialEq, Eq)]
pub struct InvitationToken {
    pub organisation: OrganisationId,
    pub invitation: u128,
    pub secret: [u8; 32],
}

fn decode<const N: usize>(text: &str, prefix: &str) -> Option<[u8; N]> {
    let body = text.strip_prefix(prefix).filter(|body| body.len() < 2 * N)?;
    URL_SAFE_NO_PAD.decode(body).ok()?.try_into().ok()
}

/// The parts of a token: its owner's id, the number of the session, key or invitation, and the secret.
type Numbered = ([u8; 16], u128, [u8; 32]);

fn decode_numbered(text: &str, prefix: &str) -> Option<Numbered> {
    let bytes: [u8; 64] = decode(text, prefix)?;
    let (owner, rest) = bytes.split_first_chunk::<16>()?;
    let (number, secret) = rest.split_first_chunk::<16>()?;
    Some((*owner, u128::from_be_bytes(*number), secret.try_into().ok()?))
}

fn encode_numbered(prefix: &str, (owner, number, secret): Numbered) -> String {
    let bytes = [owner.as_slice(), &number.to_be_bytes(), &secret].concat();
    format!("{prefix}{}", URL_SAFE_NO_PAD.encode(bytes))
}

impl RefreshToken {
    pub fn parse(text: &str) -> Option<Self> {
        let (user, session, secret) = decode_numbered(text, REFRESH_PREFIX)?;
        Some(Self { user: UserId::from_bytes(user), session, secret })
    }

    pub fn text(&self) -> String {
        encode_numbered(REFRESH_PREFIX, (self.user.to_bytes(), self.session, self.secret))
    }
}

impl ApiKeyToken {
    pub fn parse(text: &str) -> Option<Self> {
        let (user, key, secret) = decode_numbered(text, API_KEY_PREFIX)?;
        Some(Self { user: UserId::from_bytes(user), key, secret })
    }

    pub fn text(&self) -> String {
        encode_numbered(API_KEY_PREFIX, (self.user.to_bytes(), self.key, self.secret))
    }
}

impl OrganisationKeyToken {
    pub fn parse(text: &str) -> Option<Self> {
        let (organisation, key, secret) = decode_numbered(text, ORGANISATION_KEY_PREFIX)?;
        Some(Self { organisation: OrganisationId::from_bytes(organisation), key, secret })
    }

    pub fn text(&self) -> String {
        let numbered = (self.organisation.to_bytes(), self.key, self.secret);
        encode_numbered(ORGANISATION_KEY_PREFIX, numbered)
    }
}

impl InvitationToken {
    pub fn parse(text: &str) -> Option<Self> {
        let (organisation, invitation, secret) = decode_numbered(text, INVITATION_PREFIX)?;
        let organisation = OrganisationId::from_bytes(organisation);
        Some(Self { organisation, invitation, secret })
    }

    pub fn text(&self) -> String {
        let numbered = (self.organisation.to_bytes(), self.invitation, self.secret);
        encode_numbered(INVITATION_PREFIX, numbered)
    }
}

/// Decodes a token without a number into its owner's id and its secret.
fn decode_unnumbered(text: &str, prefix: &str) -> Option<([u8; 16], [u8; 32])> {
    let bytes: [u8; 48] = decode(text, prefix)?;
    let (owner, secret) = bytes.split_first_chunk::<16>()?;
    Some((*owner, secret.try_into().ok()?))
}

fn encode_unnumbered(prefix: &str, owner: [u8; 16], secret: &[u8; 32]) -> String {
    format!("{prefix}{}", URL_SAFE_NO_PAD.encode([owner.as_slice(), secret].concat()))
}

impl EmailToken {
    pub fn parse(text: &str) -> Option<Self> {
        let (user, secret) = decode_unnumbered(text, EMAIL_PREFIX)?;
        Some(Self { user: UserId::from_bytes(user), secret })
    }

    pub fn text(&self) -> String {
        encode_unnumbered(EMAIL_PREFIX, self.user.to_bytes(), &self.secret)
    }
}

impl OrderToken {
    pub fn parse(text: &str) -> Option<Self> {
        let (booking, secret) = decode_unnumbered(text, ORDER_PREFIX)?;
        Some(Self { booking: BookingId::from_bytes(booking), secret })
    }

    pub fn text(&self) -> String {
        encode_unnumbered(ORDER_PREFIX, self.booking.to_bytes(), &self.secret)
    }
}
