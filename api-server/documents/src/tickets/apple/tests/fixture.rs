//! A signed pass and its certificates. The system tests include this file too.

use std::collections::BTreeMap;
use std::io::{Cursor, Read as _};
use std::str::FromStr as _;
use std::time::Duration;

use rsa::PrivateKey;
use rsa::pkcs1::DecodeRsaPrivateKey as _;
use rsa::pkcs1v15::SigningKey;
use rsa::pkcs8::{DecodePrivateKey as _, EncodePublicKey as _};
use rsa::signature::{SignatureEncoding as _, Signer as _};
use sha2::Sha256;
use x509_cert::der::asn1::{Any, BitString, Null, ObjectIdentifier, UtcTime};
use x509_cert::der::pem::LineEnding;
use x509_cert::der::{Decode as _, Encode as _, EncodePem as _};
use x509_cert::name::Name;
use x509_cert::serial_number::SerialNumber;
use x509_cert::spki::{AlgorithmIdentifierOwned, SubjectPublicKeyInfoOwned};
use x509_cert::time::{Time, Validity};
use x509_cert::{Certificate, TbsCertificate, Version};

use super::{AppleWallet, PassDetails, PassPeriod, PrintedTicket};

/// A key that only tests use.
pub(super) const KEY: &str = include_str!("../../../../../tests/fixtures/wallet-test-key.pem");
pub(super) const SUBJECT: &str = "UID=pass.org.example.tickets,OU=ABCDE12345,CN=Passes";
pub(super) const NOW: Duration = Duration::from_secs(1_800_000_000);
pub(super) const DAY: Duration = Duration::from_secs(86_400);

pub(super) fn key() -> PrivateKey {
    PrivateKey::from_pkcs8_pem(KEY).or_else(|_| PrivateKey::from_pkcs1_pem(KEY)).unwrap()
}

/// Returns a self-signed certificate that is valid from yesterday until `until`.
pub(super) fn certificate(subject: &str, serial: u8, until: Duration) -> String {
    let oid = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.11");
    let parameters = Some(Any::encode_from(&Null).unwrap());
    let algorithm = AlgorithmIdentifierOwned { oid, parameters };
    let name = Name::from_str(subject).unwrap();
    let time = |at| Time::UtcTime(UtcTime::from_unix_duration(at).unwrap());
    let public = key().to_public_key().to_public_key_der().unwrap();
    let tbs_certificate = TbsCertificate {
        version: Version::V3,
        serial_number: SerialNumber::new(&[serial]).unwrap(),
        signature: algorithm.clone(),
        issuer: name.clone(),
        validity: Validity { not_before: time(NOW - DAY), not_after: time(until) },
        subject: name,
        subject_public_key_info: SubjectPublicKeyInfoOwned::from_der(public.as_bytes()).unwrap(),
        issuer_unique_id: None,
        subject_unique_id: None,
        extensions: None,
    };
    let signature = SigningKey::<Sha256>::new(key()).sign(&tbs_certificate.to_der().unwrap());
    let signature = BitString::from_bytes(&signature.to_vec()).unwrap();
    let certificate = Certificate { tbs_certificate, signature_algorithm: algorithm, signature };
    certificate.to_pem(LineEnding::LF).unwrap()
}

pub(super) fn chain() -> String {
    let apple = certificate("CN=Intermediate", 2, NOW + DAY);
    format!("Bag Attributes\n{}\nnext\n{apple}", certificate(SUBJECT, 1, NOW + DAY))
}

fn files_of(pass: Vec<u8>) -> BTreeMap<String, Vec<u8>> {
    let mut archive = zip::ZipArchive::new(Cursor::new(pass)).unwrap();
    let mut files = BTreeMap::new();
    for at in 0..archive.len() {
        let mut file = archive.by_index(at).unwrap();
        let name = file.name().unwrap().into_owned();
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).unwrap();
        files.insert(name, bytes);
    }
    files
}

pub(super) fn pass() -> BTreeMap<String, Vec<u8>> {
    let printed = PrintedTicket {
        event: "Ariadne".to_owned(),
        when: String::new(),
        venue: "Opera".to_owned(),
        city: "Wien".to_owned(),
        section: "Balcony".to_owned(),
        row: "C".to_owned(),
        seat: "12".to_owned(),
        ticket_type: String::new(),
        reference: "BKG-7".to_owned(),
        ticket: "tkt-1".to_owned(),
        code: "RWL1.a.b".to_owned(),
        ..PrintedTicket::default()
    };
    let (event, starts) = ("evt-1".to_owned(), "2026-11-24T19:30:00Z".to_owned());
    let period = PassPeriod { starts, ..PassPeriod::default() };
    let details = PassDetails { event, period, has_own_days: false, version: 2, printed: &printed };
    let wallet = AppleWallet::new(&chain(), KEY, NOW).unwrap();
    files_of(wallet.pass(&details, NOW).unwrap())
}
