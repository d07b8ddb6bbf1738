//! Authentication with a password that is not sent: SCRAM, RFC 5802 and 7677.

use anyhow::{Context as _, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::{Digest as _, Sha256, Sha512};

/// Login mechanism.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Mechanism {
    /// Sends the password itself: with TLS.
    #[default]
    Plain,
    #[value(name = "scram-sha-256")]
    ScramSha256,
    #[value(name = "scram-sha-512")]
    ScramSha512,
}

impl Mechanism {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::ScramSha256 => "SCRAM-SHA-256",
            Self::ScramSha512 => "SCRAM-SHA-512",
        }
    }

    pub fn hash(self) -> Option<Hash> {
        match self {
            Self::Plain => None,
            Self::ScramSha256 => Some(Hash {
                of: |data| Sha256::digest(data).to_vec(),
                keyed: |key, data| {
                    let mac = Hmac::<Sha256>::new_from_slice(key).ok()?;
                    Some(mac.chain_update(data).finalize().into_bytes().to_vec())
                },
            }),
            Self::ScramSha512 => Some(Hash {
                of: |data| Sha512::digest(data).to_vec(),
                keyed: |key, data| {
                    let mac = Hmac::<Sha512>::new_from_slice(key).ok()?;
                    Some(mac.chain_update(data).finalize().into_bytes().to_vec())
                },
            }),
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Hash {
    of: fn(&[u8]) -> Vec<u8>,
    keyed: fn(&[u8], &[u8]) -> Option<Vec<u8>>,
}

impl Hash {
    fn keyed(self, key: &[u8], data: &[u8]) -> anyhow::Result<Vec<u8>> {
        (self.keyed)(key, data).context("invalid HMAC key length")
    }

    /// `Hi` of RFC 5802.
    fn stretch(self, password: &[u8], salt: &[u8], rounds: u32) -> anyhow::Result<Vec<u8>> {
        let mut last = self.keyed(password, &[salt, &1_u32.to_be_bytes()].concat())?;
        let mut all = last.clone();
        for _ in 1..rounds {
            last = self.keyed(password, &last)?;
            xor(&mut all, &last);
        }
        Ok(all)
    }
}

fn xor(into: &mut [u8], with: &[u8]) {
    into.iter_mut().zip(with).for_each(|(byte, with)| *byte ^= with);
}

/// Number of iterations that a server may ask for. More would only keep us busy.
const ROUNDS: std::ops::RangeInclusive<u32> = 4_096..=1_000_000;

/// One login.
#[derive(Debug)]
pub struct Scram {
    hash: Hash,
    password: String,
    nonce: String,
    /// The client's first message, without its header.
    first: String,
    /// The final message that the server must send.
    expected: String,
}

impl Scram {
    pub fn new(hash: Hash, name: &str, password: &str, nonce: &str) -> Self {
        let name = name.replace('=', "=3D").replace(',', "=2C");
        let first = format!("n={name},r={nonce}");
        let (password, nonce) = (password.to_owned(), nonce.to_owned());
        Self { hash, password, nonce, first, expected: String::new() }
    }

    pub fn first(&self) -> String {
        format!("n,,{}", self.first)
    }

    /// Answers the server's challenge.
    pub fn proof(&mut self, challenge: &str) -> anyhow::Result<String> {
        let part = |name| challenge.split(',').find_map(|part| part.strip_prefix(name));
        let (nonce, salt, rounds) = (part("r="), part("s="), part("i="));
        let nonce = nonce
            .filter(|it| it.starts_with(&self.nonce))
            .context("the SCRAM challenge has the wrong nonce")?;
        let salt = STANDARD.decode(salt.context("the SCRAM challenge has no salt")?)?;
        let rounds: u32 = rounds.context("the SCRAM challenge has no iteration count")?.parse()?;
        if !ROUNDS.contains(&rounds) {
            bail!("unsupported SCRAM iteration count: {rounds}");
        }
        let hash = self.hash;
        let salted = hash.stretch(self.password.as_bytes(), &salt, rounds)?;
        let last = format!("c=biws,r={nonce}");
        let all = format!("{},{challenge},{last}", self.first);
        let mut proof = hash.keyed(&salted, b"Client Key")?;
        let signature = hash.keyed(&(hash.of)(&proof), all.as_bytes())?;
        xor(&mut proof, &signature);
        let servers = hash.keyed(&hash.keyed(&salted, b"Server Key")?, all.as_bytes())?;
        self.expected = format!("v={}", STANDARD.encode(servers));
        Ok(format!("{last},p={}", STANDARD.encode(proof)))
    }

    /// Refuses a server that does not know the password too.
    pub fn check(&self, response: &str) -> anyhow::Result<()> {
        if let Some(error) = response.strip_prefix("e=") {
            bail!("SCRAM authentication failed: {error}");
        }
        match response.split(',').next() == Some(&self.expected) {
            true => Ok(()),
            false => bail!("the server's SCRAM signature is invalid"),
        }
    }
}
