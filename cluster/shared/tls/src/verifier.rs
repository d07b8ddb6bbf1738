//! Verifies the certificate that the other side presents in a TLS handshake.

use std::sync::{Arc, OnceLock};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, OtherError, SignatureScheme,
};

use crate::certificate::{self, Certificate, Identity, Role};
use crate::material::Material;

/// Reason why a valid certificate is not accepted here.
#[derive(Debug, thiserror::Error)]
enum Rejection {
    #[error(transparent)]
    NoIdentity(#[from] certificate::Error),
    #[error("it belongs to another cluster, {0}")]
    OtherCluster(String),
    #[error("it belongs to {0}, not to a node")]
    NotANode(Identity),
}

impl From<Rejection> for Error {
    fn from(rejection: Rejection) -> Self {
        Self::InvalidCertificate(CertificateError::Other(OtherError(Arc::new(rejection))))
    }
}

/// Verifies the certificate of one handshake. Remembers it, so that a rejection can name its owner.
pub(crate) struct Verifier {
    pub(crate) material: Arc<Material>,
    pub(crate) seen: Arc<OnceLock<Certificate>>,
}

impl std::fmt::Debug for Verifier {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Verifier").finish_non_exhaustive()
    }
}

impl Verifier {
    fn check(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<Identity, Error> {
        let certificate = Certificate::read(leaf).map_err(Rejection::from)?;
        let certificate = self.seen.get_or_init(|| certificate);
        self.material.verify(leaf, intermediates, now)?;
        let identity = certificate.identity.clone().map_err(Rejection::from)?;
        if identity.cluster() != self.material.identity.cluster() {
            return Err(Rejection::OtherCluster(identity.cluster().to_owned()).into());
        }
        Ok(identity)
    }
}

impl ClientCertVerifier for Verifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.material.trusted.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(end_entity, intermediates, now).map(|_identity| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.material.trusted.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.material.trusted.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.material.trusted.supported_verify_schemes()
    }
}

impl ServerCertVerifier for Verifier {
    /// Ignores the name that was dialled: only the role in the certificate counts.
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let identity = self.check(end_entity, intermediates, now)?;
        if identity.role() != Role::Node {
            return Err(Rejection::NotANode(identity).into());
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.material.trusted.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.material.trusted.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.material.trusted.supported_verify_schemes()
    }
}
