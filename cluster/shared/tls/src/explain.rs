//! Messages for failed handshakes.

use rustls::{CertificateError, InvalidMessage};

/// Explains a TLS error in terms that an operator knows.
pub(crate) fn explain(error: &rustls::Error) -> String {
    use rustls::Error as E;
    let text = match error {
        E::NoCertificatesPresented => "it presented no certificate",
        E::InvalidMessage(InvalidMessage::InvalidContentType) => "it does not use TLS",
        E::InvalidCertificate(wrong) => match wrong {
            CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
                "its certificate has expired"
            }
            CertificateError::Revoked => "its certificate was revoked",
            CertificateError::UnknownIssuer => "its certificate was signed by another CA",
            CertificateError::Other(other) => return other.to_string(),
            other => return other.to_string(),
        },
        E::AlertReceived(alert) => {
            return format!("the other side refuses this certificate ({alert:?})");
        }
        other => return other.to_string(),
    };
    text.to_owned()
}
