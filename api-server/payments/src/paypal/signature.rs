//! Checks that a webhook is from PayPal, which signs it with the key of a certificate that it names:
//!
//! ```text
//! PAYPAL-TRANSMISSION-ID | PAYPAL-TRANSMISSION-TIME | id of the webhook | CRC-32 of the body, in decimal digits
//! ```
//!
//! The sender names the certificate, and so could choose the key. Certificates are therefore fetched only from PayPal.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rsa::PublicKey;
use rsa::pkcs1v15::{Signature, VerifyingKey};
use rsa::pkcs8::DecodePublicKey as _;
use rsa::signature::Verifier as _;
use sha2::Sha256;
use x509_cert::Certificate;
use x509_cert::der::Encode as _;

/// Hosts of PayPal's certificates, and of its sandbox's.
const HOSTS: [&str; 2] = ["https://api.paypal.com/", "https://api.sandbox.paypal.com/"];
const PATH: &str = "v1/notifications/certs/";

/// The signature headers of a webhook. The route passes them as one string, joined by `|`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SignatureHeaders<'a> {
    id: &'a str,
    time: &'a str,
    signature: &'a str,
    pub(super) certificate: &'a str,
}

impl<'a> SignatureHeaders<'a> {
    /// Parses the joined headers; `None` if the webhook has no signature, or names a certificate that is not PayPal's.
    /// `api_url` is the configured URL of PayPal's API, which may host certificates too.
    pub(super) fn parse(headers: &'a str, api_url: &str) -> Option<Self> {
        let mut parts = headers.splitn(4, '|');
        let id = parts.next()?;
        let time = parts.next()?;
        let signature = parts.next()?;
        let certificate = parts.next()?;

        let api_host = format!("{api_url}/");
        let serves_certificate = |host: &str| {
            let path = certificate.strip_prefix(host).and_then(|path| path.strip_prefix(PATH));
            path.is_some_and(|name| {
                name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
            })
        };

        let is_complete = !id.is_empty() && !time.is_empty() && !signature.is_empty();
        let is_trusted = HOSTS.into_iter().chain([api_host.as_str()]).any(serves_certificate);
        (is_complete && is_trusted).then_some(Self { id, time, signature, certificate })
    }

    pub(super) fn verify(self, webhook: &str, body: &[u8], key: &PublicKey) -> bool {
        let Self { id, time, signature, .. } = self;
        let signed = format!("{id}|{time}|{webhook}|{}", crc32fast::hash(body));

        let signature = STANDARD.decode(signature).ok();
        let signature = signature.and_then(|bytes| Signature::try_from(bytes.as_slice()).ok());
        let key = VerifyingKey::<Sha256>::new(key.clone());
        signature.is_some_and(|signature| key.verify(signed.as_bytes(), &signature).is_ok())
    }
}

/// Returns the key of the first certificate in `pem`, if that is valid at `now_s`. The others belong to its issuers.
pub(super) fn certificate_key(pem: &[u8], now_s: u64) -> Option<PublicKey> {
    let chain = Certificate::load_pem_chain(pem).ok()?;
    let certificate = &chain.first()?.tbs_certificate;

    let validity = certificate.validity;
    let from_s = validity.not_before.to_unix_duration().as_secs();
    let until_s = validity.not_after.to_unix_duration().as_secs();

    let der = certificate.subject_public_key_info.to_der().ok()?;
    PublicKey::from_public_key_der(&der).ok().filter(|_| (from_s..=until_s).contains(&now_s))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_paypal_certificate_urls_are_accepted() {
        let own = "http://127.0.0.1:9";
        let read =
            |url: &str| SignatureHeaders::parse(&format!("id|time|sig|{url}"), own).is_some();
        assert!(read("https://api.paypal.com/v1/notifications/certs/CERT-360caa42-fca2a594"));
        assert!(read("https://api.sandbox.paypal.com/v1/notifications/certs/CERT-1"));
        assert!(read("http://127.0.0.1:9/v1/notifications/certs/CERT-1"));
        for other in [
            "",
            "https://api.paypal.com.example.org/v1/notifications/certs/CERT-1",
            "https://example.org/https://api.paypal.com/v1/notifications/certs/CERT-1",
            "https://api.paypal.com/v1/notifications/certs/../../x",
            "http://api.paypal.com/v1/notifications/certs/CERT-1",
            "https://api.paypal.com/other",
        ] {
            assert!(!read(other), "{other}");
        }
        assert_eq!(SignatureHeaders::parse("", own), None);
        assert_eq!(
            SignatureHeaders::parse("|||https://api.paypal.com/v1/notifications/certs/C", own),
            None
        );
    }
}
