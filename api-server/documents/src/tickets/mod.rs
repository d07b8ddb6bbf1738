//! Codes of tickets, signed so that a door can check them without a network.
//!
//! ```text
//! RWL1.<payload>.<signature>            each base64url, no padding; a ticket that was never transferred
//! RWL2.<payload><version:4>.<signature> one that was transferred, or got a new code
//! payload = ticket:16 event:16 seat:4 flags:1 kid:8     flag 1: paid in the sandbox
//! ```
//!
//! In a standing area, the seat is `NO_SEAT`. The signature is Ed25519 over everything before it, by the key that `kid`
//! names. A ticket keeps the same code until it is transferred or the signing key changes; codes that were signed by an
//! older key stay valid while that key is configured, or is known from before a restore.

pub mod apple;
pub mod calendar;
mod grid;
mod keyboards;
pub mod pass_period;
pub mod pdf;
mod picture;
pub mod printed;
mod qr;
pub mod wallet;

use std::sync::{LazyLock, PoisonError, RwLock};

use api_base::signing_keys;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use ed25519_dalek::{Signature, Signer as _, SigningKey, VerifyingKey};
use rowlock_proto::{EventId, TicketId};
use serde_json::{Value, json};

use self::grid::Grid;
use crate::cache::Cache;

const PREFIX: &str = "RWL1";
const PREFIX_TRANSFERRED: &str = "RWL2";
const PAYLOAD_BYTES: usize = 45;
const VERSION_BYTES: usize = 4;
const FLAG_TEST: u8 = 1;
const CACHED_CODES_MAX: usize = 4_096;

/// Contents of a ticket's code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Payload {
    pub ticket: TicketId,
    pub event: EventId,
    pub seat: u32,
    /// Rises with each transfer or new code, after a restore by more than one. Codes with a lower version are no longer valid.
    pub version: u32,
    /// True if the ticket was paid in test mode. A shop that takes real money refuses such tickets at the door.
    pub test: bool,
}

type Kid = [u8; 8];

/// Signs ticket codes, and verifies codes that were signed with the current key or an older one.
pub struct Signer {
    key: SigningKey,
    kid: Kid,
    /// Public keys with their key ids. The first one is the public half of `key`.
    public: Vec<(Kid, VerifyingKey)>,
    /// Keys of before a restore, whose secrets this server lacks.
    restored: RwLock<Vec<(Kid, VerifyingKey)>>,
    /// The latest codes. A purchase needs each four times, and Ed25519 always gives the same signature.
    codes: Cache<Payload, String>,
}

impl std::fmt::Debug for Signer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Signer").field("kid", &hex::encode(self.kid)).finish_non_exhaustive()
    }
}

impl Signer {
    pub fn new(key: SigningKey) -> Self {
        Self::with_older(key, &[])
    }

    /// Returns a signer that signs with `key`, and also accepts codes that were signed with one of the `older` keys.
    pub fn with_older(key: SigningKey, older: &[SigningKey]) -> Self {
        let all = std::iter::once(&key).chain(older);
        let public = all.map(|it| (signing_keys::id(it), it.verifying_key())).collect();
        let codes = Cache::new(CACHED_CODES_MAX);
        Self { kid: signing_keys::id(&key), key, public, restored: RwLock::default(), codes }
    }

    /// Replaces the keys that are accepted besides the configured ones.
    pub fn set_restored(&self, keys: impl Iterator<Item = VerifyingKey>) {
        let keys = keys.map(|key| (signing_keys::id_of_public(&key), key)).collect();
        *self.restored.write().unwrap_or_else(PoisonError::into_inner) = keys;
    }

    fn accepted(&self) -> Vec<(Kid, VerifyingKey)> {
        let restored = self.restored.read().unwrap_or_else(PoisonError::into_inner);
        [self.public.as_slice(), restored.as_slice()].concat()
    }

    /// Returns the signed code for `contents`, as the text of a QR code.
    pub fn code(&self, contents: &Payload) -> String {
        self.codes.get(*contents, |contents| self.sign(contents))
    }

    fn sign(&self, contents: &Payload) -> String {
        let mut payload = Vec::with_capacity(PAYLOAD_BYTES + VERSION_BYTES);
        payload.extend_from_slice(&contents.ticket.to_bytes());
        payload.extend_from_slice(&contents.event.to_bytes());
        payload.extend_from_slice(&contents.seat.to_be_bytes());
        payload.push(if contents.test { FLAG_TEST } else { 0 });
        payload.extend_from_slice(&self.kid);
        let head = if contents.version == 0 {
            PREFIX
        } else {
            payload.extend_from_slice(&contents.version.to_be_bytes());
            PREFIX_TRANSFERRED
        };
        let signed = format!("{head}.{}", URL_SAFE_NO_PAD.encode(payload));
        let signature = self.key.sign(signed.as_bytes());
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature.to_bytes()))
    }

    /// Verifies a code against our keys, and returns its contents. Scanners that emulate a keyboard add a line break
    /// and may change characters (see `keyboards`), so each possible original is tried until one has a valid signature.
    pub fn read(&self, code: &str) -> Option<Payload> {
        let code = code.trim();
        let mut candidates = keyboards::candidates(code);
        self.read_exact(code).or_else(|| candidates.find_map(|code| self.read_exact(&code)))
    }

    fn read_exact(&self, code: &str) -> Option<Payload> {
        let signed_by = key_id_of(code)?;
        let (_, key) = self.accepted().into_iter().find(|(kid, _)| *kid == signed_by)?;
        read(code, &key)
    }

    /// Returns the ticket's QR code as a data URL: `data:image/png;base64,…`.
    pub fn png_data_url(&self, contents: &Payload) -> String {
        png_data_url(&self.code(contents))
    }

    pub fn public_key(&self) -> VerifyingKey {
        self.key.verifying_key()
    }

    /// Returns the public keys as a JSON Web Key Set (RFC 7517 and RFC 8037), so that doors can check codes offline.
    pub fn jwks(&self) -> Value {
        let key =
            |(kid, key): &(Kid, VerifyingKey)| signing_keys::jwk(&hex::encode(kid), key.as_bytes());
        json!({"keys": self.accepted().iter().map(key).collect::<Vec<_>>()})
    }
}

#[derive(Debug, thiserror::Error)]
pub enum RenderError {
    #[error("the ticket code is too long for a QR code")]
    Code(#[from] qrcode::types::QrError),
    #[error("failed to encode the QR image")]
    Png(#[from] ::png::EncodingError),
}

/// Renders a ticket's code as a QR code in PNG format.
pub fn png(code: &str) -> Result<Vec<u8>, RenderError> {
    /// The latest pictures, of about three kilobytes. The page and the email of an order show the same.
    static PICTURES: LazyLock<Cache<String, Box<[u8]>>> =
        LazyLock::new(|| Cache::new(CACHED_CODES_MAX));
    let draw = |code: &String| Ok(picture::png(&*Grid::of(code)?)?.into());
    PICTURES.try_get(code.to_owned(), draw).map(Vec::from)
}

/// Like [`png()`], as a data URL; empty if that fails.
pub fn png_data_url(code: &str) -> String {
    match png(code) {
        Ok(bytes) => format!("data:image/png;base64,{}", STANDARD.encode(bytes)),
        Err(error) => {
            tracing::error!(%error, "failed to render a ticket's QR code");
            String::new()
        }
    }
}

/// Renders a ticket's code as a QR code in SVG format.
pub fn svg(code: &str) -> Result<String, RenderError> {
    Ok(picture::svg(&*Grid::of(code)?))
}

/// Returns true if `text` starts with the prefix of a ticket code, ignoring case. The signature is not checked.
pub fn looks_like_code(text: &str) -> bool {
    let head: String = text.trim().chars().take(PREFIX.len() + 1).collect();
    let is_head = |text: String| {
        let text = text.strip_suffix('.');
        text.is_some_and(|text| {
            [PREFIX, PREFIX_TRANSFERRED].iter().any(|it| it.eq_ignore_ascii_case(text))
        })
    };
    keyboards::candidates(&head).any(is_head)
}

/// Returns the id of the key that a code claims to be signed by.
fn key_id_of(code: &str) -> Option<Kid> {
    let payload = URL_SAFE_NO_PAD.decode(code.split('.').nth(1)?).ok()?;
    payload.get(37..PAYLOAD_BYTES)?.try_into().ok()
}

/// Verifies a code with `key`, as doors do, and returns its contents; `None` if it is invalid.
pub fn read(code: &str, key: &VerifyingKey) -> Option<Payload> {
    let (signed, signature) = code.rsplit_once('.')?;
    let (head, payload) = signed.split_once('.')?;
    let payload = URL_SAFE_NO_PAD.decode(payload).ok()?;
    let signature = Signature::from_slice(&URL_SAFE_NO_PAD.decode(signature).ok()?).ok()?;
    key.verify_strict(signed.as_bytes(), &signature).ok()?;
    let (payload, version) = payload.split_at_checked(PAYLOAD_BYTES)?;
    let version = match (head, version) {
        (PREFIX, []) => 0,
        (PREFIX_TRANSFERRED, version) => u32::from_be_bytes(version.try_into().ok()?),
        _ => return None,
    };
    Some(Payload {
        ticket: TicketId::from_slice(&payload[..16])?,
        event: EventId::from_slice(&payload[16..32])?,
        seat: u32::from_be_bytes(payload[32..36].try_into().ok()?),
        version,
        test: payload[36] & FLAG_TEST != 0,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_round_trips_and_forgeries_are_rejected() {
        let signer = Signer::new(SigningKey::from_bytes(&[3; 32]));
        let contents =
            Payload { ticket: TicketId(7), event: EventId(9), seat: 11, version: 0, test: true };
        let code = signer.code(&contents);
        assert_eq!(read(&code, &signer.public_key()), Some(contents));
        assert_eq!(code, signer.code(&contents));
        assert!(code.starts_with("RWL1."), "{code}");
        let passed_on = Payload { version: 3, ..contents };
        let later = signer.code(&passed_on);
        assert!(later.starts_with("RWL2."), "{later}");
        assert_eq!(read(&later, &signer.public_key()), Some(passed_on));
        assert_eq!(read(&later.replace("RWL2", "RWL1"), &signer.public_key()), None);
        let other = Signer::new(SigningKey::from_bytes(&[4; 32]));
        assert_eq!(read(&code, &other.public_key()), None);
        let swapped = Payload { seat: 12, ..contents };
        let forged = format!(
            "{}.{}",
            signer.code(&swapped).rsplit_once('.').unwrap().0,
            code.rsplit_once('.').unwrap().1
        );
        assert_eq!(read(&forged, &signer.public_key()), None);
    }

    #[test]
    fn code_of_an_older_key_is_valid_while_that_key_is_configured() {
        let (old, new) = (SigningKey::from_bytes(&[3; 32]), SigningKey::from_bytes(&[4; 32]));
        let contents =
            Payload { ticket: TicketId(7), event: EventId(9), seat: 11, version: 0, test: false };
        let code = Signer::new(old.clone()).code(&contents);
        let both = Signer::with_older(new.clone(), std::slice::from_ref(&old));
        assert_eq!(both.read(&code), Some(contents));
        assert_eq!(both.read(&both.code(&contents)), Some(contents));
        assert_ne!(both.code(&contents), code);
        assert_eq!(Signer::new(new).read(&code), None);
        let published = both.jwks();
        assert_eq!(published["keys"].as_array().unwrap().len(), 2);
        assert_eq!(published["keys"][1]["kid"], signing_keys::id_hex(&old));
        for odd in ["", "RWL1", "RWL1.", "RWL1..", "RWL1.AAAA.BBBB"] {
            assert_eq!(both.read(odd), None, "{odd}");
        }
    }

    #[test]
    fn code_is_read_despite_scanner_whitespace_and_layout() {
        let signer = Signer::new(SigningKey::from_bytes(&[3; 32]));
        let contents =
            Payload { ticket: TicketId(7), event: EventId(9), seat: 11, version: 2, test: false };
        let code = signer.code(&contents);
        let swap = |character: char| match character {
            'a'..='z' => character.to_ascii_uppercase(),
            _ => character.to_ascii_lowercase(),
        };
        let german = |character: char| match character {
            'y' => 'z',
            'z' => 'y',
            'Y' => 'Z',
            'Z' => 'Y',
            '-' => 'ß',
            '_' => '?',
            _ => character,
        };
        let swapped: String = code.chars().map(swap).collect();
        assert!(swapped.starts_with("rwl2."), "{swapped}");
        let german: String = code.chars().map(german).collect();
        for typed in [format!(" {code}\r\n"), swapped, german] {
            assert_eq!(signer.read(&typed), Some(contents), "{typed:?}");
        }
        // In lower case, information is lost: the ticket can't be recovered.
        let small = code.to_ascii_lowercase();
        assert_eq!(signer.read(&small), None);
        assert!(looks_like_code(&small) && !looks_like_code("9783161484100"));
    }

    #[test]
    fn the_picture_is_a_png() {
        let signer = Signer::new(SigningKey::from_bytes(&[3; 32]));
        let contents =
            Payload { ticket: TicketId(7), event: EventId(9), seat: 11, version: 0, test: false };
        let picture = signer.png_data_url(&contents);
        let data = STANDARD.decode(picture.strip_prefix("data:image/png;base64,").unwrap());
        assert!(data.unwrap().starts_with(b"\x89PNG\r\n\x1a\n"));
    }
}
