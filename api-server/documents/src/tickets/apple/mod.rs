//! Tickets for Apple Wallet: a signed file that a phone verifies against Apple's root certificates, stores, and shows
//! on the day of the event.
//!
//! ```text
//!   pass.json, icons --SHA-1 of each--> manifest.json --signed--> signature      all in one archive
//! ```
//!
//! The certificate identifies the organiser to Apple. A transferred ticket gets a new pass.

mod icon;
mod signature;

use std::io::{Cursor, Write as _};
use std::path::Path;
use std::time::Duration;

use rsa::PrivateKey;
use rsa::pkcs1::DecodeRsaPrivateKey as _;
use rsa::pkcs8::{DecodePrivateKey as _, EncodePublicKey as _};
use serde_json::{Value, json};
use sha1::{Digest as _, Sha1};
use x509_cert::Certificate;
use x509_cert::der::asn1::ObjectIdentifier;
use x509_cert::der::{DecodePem as _, Encode as _, Tag, Tagged as _};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

use self::signature::Signatory;
use super::pass_period::PassPeriod;
use super::wallet::PassDetails;

pub const MEDIA_TYPE: &str = "application/vnd.apple.pkpass";
const CERTIFICATE_END: &str = "-----END CERTIFICATE-----";
const CERTIFICATE_BEGIN: &str = "-----BEGIN CERTIFICATE-----";
/// Object ids of two attributes in a pass certificate's subject: the pass type (UID) and the organiser's team (OU).
const USER_ID: ObjectIdentifier = ObjectIdentifier::new_unwrap("0.9.2342.19200300.100.1.1");
const UNIT: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.4.11");
/// Colours of the shop's pages.
const GREEN: &str = "rgb(31, 95, 74)";
const WHITE: &str = "rgb(255, 255, 255)";

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("failed to read the Apple Wallet certificates or key")]
    Read(#[from] std::io::Error),
    #[error(
        "the certificate file must contain the pass certificate, followed by Apple's intermediate certificate"
    )]
    Chain,
    #[error("invalid DER in a certificate or signature")]
    Format(#[from] x509_cert::der::Error),
    #[error("the key must be an unencrypted RSA key in PEM format")]
    Key,
    #[error("the key does not match the first certificate")]
    KeyMismatch,
    #[error("the certificate must have a pass type ID (UID) and a team ID (OU)")]
    Subject,
    #[error("the certificate has expired")]
    Expired,
    #[error("failed to render the icon of a pass")]
    Icon(#[from] png::EncodingError),
    #[error("failed to write the archive of a pass")]
    Pack(#[from] zip::result::ZipError),
}

/// Builds and signs Apple Wallet passes.
#[derive(Debug)]
pub struct AppleWallet {
    signatory: Signatory,
    pass_type: String,
    team: String,
    icons: Vec<(String, Vec<u8>)>,
}

/// Returns the certificates of a PEM file, and ignores everything else in it.
fn parse_certificates(text: &str) -> Result<Vec<Certificate>, Error> {
    let parts = text.split(CERTIFICATE_BEGIN).skip(1);
    let read = |part: &str| {
        let body = part.split(CERTIFICATE_END).next().unwrap_or_default();
        let pem = format!("{CERTIFICATE_BEGIN}{body}{CERTIFICATE_END}\n");
        Ok(Certificate::from_pem(pem)?)
    };
    parts.map(read).collect()
}

/// Returns the value of `name` in the certificate's subject.
fn subject_attribute(certificate: &Certificate, name: ObjectIdentifier) -> Option<String> {
    let mut parts = certificate.tbs_certificate.subject.0.iter().flat_map(|part| part.0.iter());
    let value = &parts.find(|part| part.oid == name)?.value;
    match value.tag() {
        Tag::Utf8String | Tag::PrintableString | Tag::Ia5String => {
            std::str::from_utf8(value.value()).ok().map(str::to_owned)
        }
        _ => None,
    }
}

impl AppleWallet {
    /// Loads the signing identity. `certificates` is a PEM file with the pass certificate, followed by Apple's
    /// certificate that signed it.
    pub fn open(certificates: &Path, key: &Path, now: Duration) -> Result<Self, Error> {
        Self::new(&std::fs::read_to_string(certificates)?, &std::fs::read_to_string(key)?, now)
    }

    /// Takes the certificates and the key as PEM.
    pub fn new(chain: &str, key: &str, now: Duration) -> Result<Self, Error> {
        let mut chain = parse_certificates(chain)?;
        if chain.len() < 2 {
            return Err(Error::Chain);
        }
        let own = chain.remove(0);
        let key = PrivateKey::from_pkcs8_pem(key)
            .or_else(|_| PrivateKey::from_pkcs1_pem(key))
            .map_err(|_| Error::Key)?;
        let public = key.to_public_key().to_public_key_der().map_err(|_| Error::Key)?;
        if own.tbs_certificate.subject_public_key_info.to_der()? != public.as_bytes() {
            return Err(Error::KeyMismatch);
        }
        if own.tbs_certificate.validity.not_after.to_unix_duration() <= now {
            return Err(Error::Expired);
        }
        let (pass_type, team) = (subject_attribute(&own, USER_ID), subject_attribute(&own, UNIT));
        let (pass_type, team) = pass_type.zip(team).ok_or(Error::Subject)?;
        let icon = |(name, scale): (&str, u32)| Ok((name.to_owned(), icon::png(scale)?));
        let icons = [("icon.png", 1), ("icon@2x.png", 2), ("icon@3x.png", 3)].map(icon);
        let icons = icons.into_iter().collect::<Result<_, Error>>()?;
        Ok(Self { signatory: Signatory::new(key, own, chain), pass_type, team, icons })
    }

    /// Builds the signed `.pkpass` archive of a ticket.
    pub fn pass(&self, details: &PassDetails<'_>, now: Duration) -> Result<Vec<u8>, Error> {
        let mut files =
            vec![("pass.json".to_owned(), self.pass_json(details).to_string().into_bytes())];
        files.extend(self.icons.iter().cloned());
        let hash = |(name, bytes): &(String, Vec<u8>)| {
            (name.clone(), Value::String(hex::encode(Sha1::digest(bytes))))
        };
        let manifest = Value::Object(files.iter().map(hash).collect()).to_string().into_bytes();
        let signature = self.signatory.sign(&manifest, now)?;
        files.push(("manifest.json".to_owned(), manifest));
        files.push(("signature".to_owned(), signature));
        let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
        // The archive is not compressed: the PNGs are compressed already, and the other files are small.
        let options = SimpleFileOptions::default().compression_method(CompressionMethod::Stored);
        for (name, bytes) in files {
            archive.start_file(name, options)?;
            archive.write_all(&bytes)?;
        }
        Ok(archive.finish()?.into_inner())
    }

    fn pass_json(&self, details: &PassDetails<'_>) -> Value {
        let printed = details.printed;
        let field = |key: &str, label: &str, value: &str| json!({"key": key, "label": label, "value": value});
        let seat = [
            ("section", "SECTION", &printed.section),
            ("row", "ROW", &printed.row),
            ("seat", "SEAT", &printed.seat),
        ];
        let seat = seat.into_iter().filter(|(.., value)| !value.is_empty());
        let seat: Vec<Value> = seat.map(|(key, label, value)| field(key, label, value)).collect();
        let test = printed.test.then(|| field("test", "PLAY MONEY", "TEST"));
        let mut date = field("date", "DATE", &details.period.starts);
        date["dateStyle"] = json!("PKDateStyleMedium");
        date["timeStyle"] = json!("PKDateStyleShort");
        // The pass shows the venue's local time, whatever the phone's time zone is.
        date["ignoresTimeZone"] = json!(true);
        // A date field can't show several days, or a day without a time.
        let date = if details.has_own_days { field("date", "DATE", &printed.when) } else { date };
        let place = format!("{}, {}", printed.venue, printed.city);
        let mut back = vec![
            field("booking", "Booking", &printed.reference),
            field("ticket", "Ticket", &printed.ticket),
        ];
        if !printed.condition.is_empty() {
            back.push(field("condition", &printed.ticket_type, &printed.condition));
        }
        let mut pass = json!({
            "formatVersion": 1,
            "passTypeIdentifier": self.pass_type,
            "teamIdentifier": self.team,
            "organizationName": "Rowlock",
            "serialNumber": format!("{}.{}", printed.ticket, details.version),
            "description": format!("Ticket: {}", printed.event),
            "backgroundColor": GREEN,
            "foregroundColor": WHITE,
            "labelColor": WHITE,
            "barcodes": [{
                "format": "PKBarcodeFormatQR",
                "message": printed.code,
                "messageEncoding": "iso-8859-1",
                "altText": printed.reference,
            }],
            "eventTicket": {
                "headerFields": test.into_iter().collect::<Vec<Value>>(),
                "primaryFields": [field("event", "EVENT", &printed.event)],
                "secondaryFields": [date, field("place", "PLACE", &place)],
                "auxiliaryFields": seat,
                "backFields": back,
            },
        });
        add_period(&mut pass, &details.period);
        pass
    }
}

/// Wallet hides a pass about a day after its `relevantDate`, whatever its `expirationDate` is. So a pass that lasts longer
/// must not have one.
fn add_period(pass: &mut Value, period: &PassPeriod) {
    let Some(expires) = &period.expires else {
        pass["relevantDate"] = json!(period.starts);
        return;
    };

    let relevant = |(starts, ends): &(String, Option<String>)| match ends {
        Some(ends) => json!({"startDate": starts, "endDate": ends}),
        None => json!({"date": starts}),
    };
    pass["relevantDates"] = period.visits.iter().map(relevant).collect();
    pass["expirationDate"] = json!(expires);
}

#[cfg(test)]
mod tests;
