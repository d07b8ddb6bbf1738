//! Tests that check a pass as a phone does: its hashes, its signature, and its certificates.

mod fixture;

use cms::content_info::ContentInfo;
use cms::signed_data::SignedData;
use rsa::pkcs1v15::{Signature, VerifyingKey};
use rsa::signature::Verifier as _;
use sha2::Sha256;
use x509_cert::der::Decode as _;
use x509_cert::der::asn1::{Any, OctetString};

use self::fixture::*;
use super::*;
use crate::tickets::printed::PrintedTicket;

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
