//! Tests that check a pass as a phone does: its hashes, its signature, and its certificates.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::process::Command;
use std::str::FromStr as _;

use cms::content_info::ContentInfo;
use cms::signed_data::SignedData;
use rsa::pkcs1v15::{Signature, SigningKey, VerifyingKey};
use rsa::signature::{SignatureEncoding as _, Signer as _, Verifier as _};
use sha2::Sha256;
use x509_cert::der::asn1::{Any, BitString, Null, OctetString, UtcTime};
use x509_cert::der::pem::LineEnding;
use x509_cert::der::{Decode as _, EncodePem as _};
use x509_cert::name::Name;
use x509_cert::serial_number::SerialNumber;
use x509_cert::spki::{AlgorithmIdentifierOwned, SubjectPublicKeyInfoOwned};
use x509_cert::time::{Time, Validity};
use x509_cert::{TbsCertificate, Version};

use super::*;
use crate::tickets::printed::PrintedTicket;

/// A key that only tests use.
const KEY: &str = include_str!("../../../../tests/fixtures/wallet-test-key.pem");
const SUBJECT: &str = "UID=pass.org.example.tickets,OU=ABCDE12345,CN=Passes";
const NOW: Duration = Duration::from_secs(1_800_000_000);
const DAY: Duration = Duration::from_secs(86_400);

fn key() -> PrivateKey {
    PrivateKey::from_pkcs8_pem(KEY).or_else(|_| PrivateKey::from_pkcs1_pem(KEY)).unwrap()
}

/// Returns a self-signed certificate that is valid from yesterday until `until`.
fn certificate(subject: &str, serial: u8, until: Duration) -> String {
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

fn chain() -> String {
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

fn pass() -> BTreeMap<String, Vec<u8>> {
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
    let details = PassDetails { event, starts, ends: None, version: 2, printed: &printed };
    let wallet = AppleWallet::new(&chain(), KEY, NOW).unwrap();
    files_of(wallet.pass(&details, NOW).unwrap())
}

#[test]
fn a_pass_has_the_ticket_and_the_hash_of_each_of_its_files() {
    let files = pass();
    let read = |name: &str| serde_json::from_slice::<Value>(&files[name]).unwrap();
    let pass_json = read("pass.json");
    assert_eq!(pass_json["passTypeIdentifier"], "pass.org.example.tickets");
    assert_eq!(
        (&pass_json["teamIdentifier"], &pass_json["formatVersion"]),
        (&json!("ABCDE12345"), &json!(1))
    );
    assert_eq!(
        (&pass_json["serialNumber"], &pass_json["relevantDate"]),
        (&json!("tkt-1.2"), &json!("2026-11-24T19:30:00Z"))
    );
    assert_eq!(pass_json["barcodes"][0]["message"], "RWL1.a.b");
    assert_eq!(pass_json["eventTicket"]["auxiliaryFields"][2]["value"], "12");
    assert_eq!(pass_json["eventTicket"]["headerFields"], json!([]));
    let manifest = read("manifest.json");
    let hashes = manifest.as_object().unwrap();
    assert_eq!(hashes.len() + 2, files.len(), "all but the manifest and its signature");
    for (name, hash) in hashes {
        assert_eq!(*hash, hex::encode(Sha1::digest(&files[name])), "{name}");
    }
    for (name, side) in [("icon.png", 29), ("icon@2x.png", 58), ("icon@3x.png", 87)] {
        let picture = png::Decoder::new(Cursor::new(&files[name])).read_info().unwrap();
        assert_eq!(picture.info().size(), (side, side));
    }
}

#[test]
fn the_manifest_is_signed_by_the_first_certificate() {
    let files = pass();
    let content = ContentInfo::from_der(&files["signature"]).unwrap().content;
    let signed: SignedData = content.decode_as().unwrap();
    assert_eq!(signed.encap_content_info.econtent, None, "what is signed is beside it");
    assert_eq!(signed.certificates.unwrap().0.len(), 2);
    let signer = signed.signer_infos.0.get(0).unwrap();
    let attributes = signer.signed_attrs.as_ref().unwrap();
    let digest = OctetString::new(Sha256::digest(&files["manifest.json"]).to_vec());
    let digest = Any::encode_from(&digest.unwrap()).unwrap();
    assert!(attributes.iter().any(|it| it.values.get(0) == Some(&digest)));
    let signature = Signature::try_from(signer.signature.as_bytes()).unwrap();
    let public = VerifyingKey::<Sha256>::new(key().to_public_key());
    public.verify(&attributes.to_der().unwrap(), &signature).unwrap();
}

/// Checks the signature with an independent program.
#[test]
fn openssl_verifies_the_signature() {
    let (files, dir) = (pass(), tempfile::tempdir().unwrap());
    let put = |name: &str, bytes: &[u8]| std::fs::write(dir.path().join(name), bytes).unwrap();
    put("signature", &files["signature"]);
    put("root.pem", certificate(SUBJECT, 1, NOW + DAY).as_bytes());
    let verify = |manifest: &[u8]| {
        put("manifest.json", manifest);
        let at = NOW.as_secs().to_string();
        let options = ["smime", "-verify", "-binary", "-inform", "DER", "-in", "signature"];
        let trust = ["-CAfile", "root.pem", "-purpose", "any", "-attime", &at];
        let command = Command::new("openssl")
            .args(options)
            .args(["-content", "manifest.json"])
            .args(trust)
            .current_dir(dir.path())
            .output()
            .expect("run openssl; install the package openssl");
        (command.status.success(), String::from_utf8_lossy(&command.stderr).into_owned())
    };
    let (good, stderr) = verify(&files["manifest.json"]);
    assert!(good, "{stderr}");
    let (good, _) = verify(b"{}");
    assert!(!good, "another manifest is not signed");
}

#[test]
fn invalid_certificate_or_key_is_refused() {
    let refused = |chain: &str, key: &str, now| AppleWallet::new(chain, key, now).unwrap_err();
    let own = certificate(SUBJECT, 1, NOW + DAY);
    assert!(matches!(refused(&own, KEY, NOW), Error::Chain), "without Apple's own");
    assert!(matches!(refused("", KEY, NOW), Error::Chain));
    assert!(matches!(refused(&chain(), "no key", NOW), Error::Key));
    assert!(matches!(refused(&chain(), KEY, NOW + DAY), Error::Expired));
    let nobody = certificate("CN=Somebody", 1, NOW + DAY);
    assert!(matches!(refused(&format!("{nobody}{nobody}"), KEY, NOW), Error::Subject));
    let broken = chain().replacen("MII", "AAA", 1);
    assert!(matches!(refused(&broken, KEY, NOW), Error::Format(_)));
}
