//! Login and encryption for a broker. The files are read for each connection, so they can be renewed without a restart.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, bail};
use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};

#[derive(Clone, Debug, Default)]
pub struct Access {
    pub login: Option<Login>,
    pub tls: Option<Tls>,
}

impl Access {
    /// Fails if a file is missing or unusable.
    pub fn check(&self) -> anyhow::Result<()> {
        self.login.as_ref().map(Login::secret).transpose()?;
        self.tls.as_ref().map(Tls::config).transpose()?;
        Ok(())
    }
}

/// A kind of login, and the file with its secret.
#[derive(Clone, Debug)]
pub enum Login {
    Password {
        user: String,
        file: PathBuf,
    },
    /// A token of NATS, or an OAuth access token for Kafka.
    Token(PathBuf),
    /// The seed of a user's NKey, for NATS.
    NKey(PathBuf),
    /// A user's JWT and seed, for NATS.
    Credentials(PathBuf),
}

impl Login {
    pub(super) fn secret(&self) -> anyhow::Result<String> {
        let (Self::Password { file, .. }
        | Self::Token(file)
        | Self::NKey(file)
        | Self::Credentials(file)) = self;
        let name = file.display();
        let text = fs::read_to_string(file).with_context(|| format!("read {name}"))?;
        let mut words = text.split_whitespace();
        let secret = match self {
            Self::Password { .. } => text.trim_end_matches(['\r', '\n']),
            Self::Token(_) => match (words.next(), words.next()) {
                (Some(token), None) => token,
                _ => bail!("{name} must contain the token, and nothing else"),
            },
            // The tools of NATS write the seed alone, or between other lines.
            Self::NKey(_) => words
                .find(|word| word.starts_with("SU"))
                .with_context(|| format!("{name} has no NKey user seed, which begins with SU"))?,
            Self::Credentials(_) => {
                async_nats::ConnectOptions::with_credentials(&text)
                    .with_context(|| format!("read {name} as a credentials file of NATS"))?;
                &text
            }
        };
        Ok(secret.to_owned())
    }
}

/// PEM files for TLS.
#[derive(Clone, Debug, Default)]
pub struct Tls {
    /// Authorities of the broker's certificate; by default those that this machine trusts.
    pub ca: Option<PathBuf>,
    /// The client's certificate and its key.
    pub identity: Option<(PathBuf, PathBuf)>,
}

impl Tls {
    pub(super) fn config(&self) -> anyhow::Result<ClientConfig> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(match &self.ca {
            Some(file) => certificates(file)?,
            None => rustls_native_certs::load_native_certs().certs,
        });
        #[expect(deprecated, reason = "only for its lack of post-quantum key exchange")]
        let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots);
        let Some((cert, key)) = &self.identity else { return Ok(config.with_no_client_auth()) };
        let secret = PrivateKeyDer::from_pem_file(key)
            .with_context(|| format!("read {} as an unencrypted PEM key", key.display()))?;
        config
            .with_client_auth_cert(certificates(cert)?, secret)
            .with_context(|| format!("can't use {} with the key {}", cert.display(), key.display()))
    }
}

fn certificates(file: &Path) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let all = CertificateDer::pem_file_iter(file).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    let all = all.with_context(|| format!("read {}", file.display()))?;
    if all.is_empty() {
        bail!("{} has no PEM certificate", file.display());
    }
    Ok(all)
}
