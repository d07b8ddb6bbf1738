//! The certificates of a process, read again when their files change.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, RwLock, Weak};
use std::time::{Duration, SystemTime};
use std::{fmt, io};

use rustls::client::Resumption;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::sign::SingleCertAndKey;
use rustls::version::TLS13;
use rustls::{ClientConfig, CommonState, ServerConfig};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use crate::certificate::{Certificate, Identity, Role};
use crate::connection::{Connection, FRAMES, Peer, RELAY, buffered};
use crate::explain::explain;
use crate::material::{Error, Files, Material};
use crate::verifier::Verifier;

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// First byte of a TLS handshake. HTTP/2 without TLS begins with a letter.
pub(crate) const HANDSHAKE: u8 = 22;
pub(crate) const HTTP_2: &[u8] = b"h2";
/// Placeholder server name. No certificate contains it: nodes are recognised by their role.
const ANY_NODE: &str = "node.invalid";

/// Expiry times of certificates, in seconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expiry {
    pub own_unix_s: u64,
    pub ca_unix_s: u64,
}

/// A refused connection, with the reason.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Refused {
    /// The identity in their certificate, if they sent one.
    pub who: Option<String>,
    /// Empty if the other side only closed the connection.
    pub why: String,
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.who {
            Some(who) => write!(f, "{who}: {}", self.why),
            None => f.write_str(&self.why),
        }
    }
}

impl std::error::Error for Refused {}

/// Opens and accepts connections. Clones share their certificates.
#[derive(Clone)]
pub struct Tls {
    shared: Arc<Shared>,
    is_optional: bool,
}

struct Shared {
    files: Files,
    current: RwLock<Arc<Material>>,
    /// Peers at the other end of open connections.
    peers: Mutex<Vec<Weak<Peer>>>,
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls").field("files", &self.shared.files).finish_non_exhaustive()
    }
}

impl Tls {
    /// Reads the files, and then polls them for changes every two seconds.
    pub fn open(files: Files) -> Result<Self, Error> {
        let seen = FileVersions::of(&files);
        let current = RwLock::new(Arc::new(Material::load(&files)?));
        let shared = Arc::new(Shared { files, current, peers: Mutex::default() });
        let weak = Arc::downgrade(&shared);
        let thread = std::thread::Builder::new().name("certificates".to_owned());
        if let Err(error) = thread.spawn(move || watch(&weak, seen)) {
            tracing::error!(%error, "failed to watch the certificate files: new certificates will require a restart");
        }
        Ok(Self { shared, is_optional: false })
    }

    /// Also accepts plaintext connections, and falls back to plaintext for nodes without TLS. This is for a cluster
    /// that is migrating to TLS.
    #[must_use]
    pub fn optional(self) -> Self {
        Self { is_optional: true, ..self }
    }

    /// The identity in this process's own certificate.
    pub fn identity(&self) -> Identity {
        self.shared.material().identity.clone()
    }

    /// Fails unless this process's certificate is for `role` in `cluster`.
    pub fn check(&self, cluster: &str, role: Role) -> Result<(), Error> {
        let identity = self.identity();
        if identity.cluster() == cluster && identity.role() == role {
            return Ok(());
        }
        let text = |cluster: &str, role| format!("the role {role} in cluster {cluster}");
        Err(Error::Wrong {
            cert: self.shared.files.cert.clone(),
            is: text(identity.cluster(), identity.role()),
            wanted: text(cluster, role),
        })
    }

    pub fn expiry(&self) -> Expiry {
        let material = self.shared.material();
        Expiry {
            own_unix_s: material.certificate.expires_unix_s,
            ca_unix_s: material.ca_expires_unix_s,
        }
    }

    /// Ends the open connections of all peers whose identity `is_excluded`.
    pub fn disconnect(&self, is_excluded: impl Fn(&Identity) -> bool, why: &str) {
        let peers = self.shared.peers.lock().unwrap_or_else(PoisonError::into_inner);
        let open = peers.iter().filter_map(Weak::upgrade);
        open.filter(|peer| is_excluded(peer.identity())).for_each(|peer| peer.reject(why));
    }

    /// Accepts a new connection, as its server.
    pub async fn accept(&self, tcp: TcpStream) -> Result<Connection, Refused> {
        let mut first = [0];
        let peeked = tcp.peek(&mut first).await;
        match peeked {
            Ok(1) if first == [HANDSHAKE] => {}
            Ok(1) if self.is_optional => return Ok(Connection::plain(tcp)),
            Ok(1) => return Err(Refused { who: None, why: "it does not use TLS".to_owned() }),
            // The other side sends nothing, as health checks do.
            Ok(_) | Err(_) => return Err(Refused { who: None, why: String::new() }),
        }
        let (material, seen) = (self.shared.material(), Arc::new(OnceLock::new()));
        let verifier = Verifier { material: Arc::clone(&material), seen: Arc::clone(&seen) };
        let mut config = ServerConfig::builder_with_provider(Arc::clone(&material.provider))
            .with_protocol_versions(&[&TLS13])
            .expect("the provider has suites of TLS 1.3")
            .with_client_cert_verifier(Arc::new(verifier))
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(&material.own))));
        config.alpn_protocols = vec![FRAMES.to_vec(), RELAY.to_vec(), HTTP_2.to_vec()];
        // Session resumption is off: a resumed session presents no certificate, so a revoked one would keep working.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        match TlsAcceptor::from(Arc::new(config)).accept(buffered(tcp)).await {
            Ok(stream) => {
                let peer = self.shared.register_peer(&material, stream.get_ref().1, &seen);
                Ok(Connection::tls(stream.into(), peer))
            }
            // A node that stops, or falls back to plaintext, aborts the handshake.
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof && seen.get().is_none() => {
                Err(Refused { who: None, why: String::new() })
            }
            Err(error) => Err(refused(&error, &seen)),
        }
    }

    /// Connects as a client to the node at `address` (`host:port`).
    pub(crate) async fn connect(&self, address: &str) -> io::Result<Connection> {
        self.connect_offering(address, &[HTTP_2]).await
    }

    /// Connects to the node at `address` for Raft's frames. `None`: it speaks only gRPC.
    pub async fn connect_framed(&self, address: &str) -> io::Result<Option<Connection>> {
        // A server that shares no protocol with its client fails the handshake, as if it refused the certificate.
        let connection = self.connect_offering(address, &[FRAMES, HTTP_2]).await?;
        Ok(connection.is_framed().then_some(connection))
    }

    /// Connects to the node at `address` in order to ask it for a tunnel. A node that can't relay chooses HTTP/2.
    pub async fn connect_to_relay(&self, address: &str) -> io::Result<Connection> {
        self.connect_offering(address, &[RELAY, HTTP_2]).await
    }

    /// Begins a TLS session with the node at the far end of a tunnel.
    pub(crate) async fn connect_within(&self, tunnel: Connection) -> io::Result<Connection> {
        let (stream, peer) = self.handshake(tunnel, &[HTTP_2], &Arc::default()).await?;
        Ok(Connection::tunnelled(stream, peer))
    }

    async fn connect_offering(&self, address: &str, protocols: &[&[u8]]) -> io::Result<Connection> {
        let (socket, seen) = (buffered(dial(address).await?), Arc::new(OnceLock::new()));
        match self.handshake(socket, protocols, &seen).await {
            Ok((stream, peer)) => Ok(Connection::tls(stream, peer)),
            Err(error) if self.is_optional && seen.get().is_none() => {
                tracing::debug!(%error, "a node has no TLS yet");
                Ok(Connection::plain(dial(address).await?))
            }
            Err(error) => Err(error),
        }
    }

    /// Runs a client's side of the handshake. `seen` gets the node's certificate, also if that is refused.
    async fn handshake<Io: AsyncRead + AsyncWrite + Unpin>(
        &self,
        socket: Io,
        protocols: &[&[u8]],
        seen: &Arc<OnceLock<Certificate>>,
    ) -> io::Result<(TlsStream<Io>, Arc<Peer>)> {
        let material = self.shared.material();
        let verifier = Verifier { material: Arc::clone(&material), seen: Arc::clone(seen) };
        let mut config = ClientConfig::builder_with_provider(Arc::clone(&material.provider))
            .with_protocol_versions(&[&TLS13])
            .expect("the provider has suites of TLS 1.3")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(&material.own))));
        config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
        config.resumption = Resumption::disabled();
        config.enable_sni = false;
        let name = ServerName::try_from(ANY_NODE).expect("it is a DNS name");

        let connected = TlsConnector::from(Arc::new(config)).connect(name, socket).await;
        let stream =
            connected.map_err(|error| io::Error::new(error.kind(), refused(&error, seen)))?;
        let peer = self.shared.register_peer(&material, stream.get_ref().1, seen);
        Ok((stream.into(), peer))
    }
}

pub(crate) async fn dial(address: &str) -> io::Result<TcpStream> {
    let tcp = TcpStream::connect(address).await?;
    tcp.set_nodelay(true)?;
    Ok(tcp)
}

impl Shared {
    fn material(&self) -> Arc<Material> {
        Arc::clone(&self.current.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Registers the other end of a new connection, so that it is verified again after a reload.
    fn register_peer(
        &self,
        verified_with: &Arc<Material>,
        session: &CommonState,
        seen: &OnceLock<Certificate>,
    ) -> Arc<Peer> {
        let certificate = seen.get().expect("the verifier requires a certificate");
        let identity = certificate.identity.clone().expect("the verifier requires an identity");
        let chain = session.peer_certificates().map(<[_]>::to_vec).unwrap_or_default();
        let peer = Arc::new(Peer::new(identity, certificate.scope, chain));
        {
            let mut peers = self.peers.lock().unwrap_or_else(PoisonError::into_inner);
            peers.retain(|peer| peer.strong_count() > 0);
            peers.push(Arc::downgrade(&peer));
        }
        // A reload during the handshake may have verified all registered peers before this one was added.
        let now = self.material();
        if !Arc::ptr_eq(verified_with, &now) {
            reverify(&now, &peer);
        }
        peer
    }

    /// Reads the files again. If they can't be used, nothing changes.
    fn reload(&self) {
        let material = match Material::load(&self.files) {
            Ok(material) => Arc::new(material),
            Err(error) => {
                let error = with_causes(&error);
                tracing::error!(error, "the new certificates can't be used; the old ones stay");
                return;
            }
        };
        let until = material.certificate.expires.clone();
        *self.current.write().unwrap_or_else(PoisonError::into_inner) = Arc::clone(&material);
        tracing::info!(who = %material.identity, until, "certificates were read again");
        let peers = self.peers.lock().unwrap_or_else(PoisonError::into_inner);
        for peer in peers.iter().filter_map(Weak::upgrade) {
            reverify(&material, &peer);
        }
    }
}

/// Ends the connection of a peer whose certificate is not accepted any more.
fn reverify(material: &Material, peer: &Peer) {
    let Some((leaf, intermediates)) = peer.chain().split_first() else { return };
    if let Err(error) = material.verify(leaf, intermediates, UnixTime::now()) {
        peer.reject(&explain(&error));
    }
}

fn refused(error: &io::Error, seen: &OnceLock<Certificate>) -> Refused {
    let who = seen.get().map(Certificate::who);
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    Refused { who, why: inner.map_or_else(|| error.to_string(), explain) }
}

/// Formats an error with its causes.
fn with_causes(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(error.source(), |error| error.source());
    causes.fold(error.to_string(), |text, cause| format!("{text}: {cause}"))
}

/// Modification times and lengths of the files.
#[derive(Clone, Copy, PartialEq, Eq)]
struct FileVersions([Option<(SystemTime, u64)>; 3]);

impl FileVersions {
    fn of(files: &Files) -> Self {
        let version = |path: &Path| {
            let file = std::fs::metadata(path).ok()?;
            Some((file.modified().ok()?, file.len()))
        };
        Self([&files.ca, &files.cert, &files.key].map(|path| version(path)))
    }
}

/// Returns a newer certificate that lies beside the one in use under the name that `rowctl cert renew` gave it.
fn misplaced_renewal(cert: &Path, material: &Material) -> Option<PathBuf> {
    let Material { identity, certificate, .. } = material;
    let path = cert.with_file_name(format!("{}-{}.crt", identity.role(), identity.name()));
    if path == cert {
        return None;
    }
    let found = Certificate::read(&CertificateDer::from_pem_file(&path).ok()?).ok()?;
    let is_newer =
        found.serial != certificate.serial && found.begins_unix_s >= certificate.begins_unix_s;
    is_newer.then_some(path)
}

fn watch(shared: &Weak<Shared>, mut seen: FileVersions) {
    let mut reported = None;
    loop {
        std::thread::sleep(POLL_INTERVAL);
        let Some(shared) = shared.upgrade() else { return };
        let now = FileVersions::of(&shared.files);
        // Files that are written one after the other are read when the last one is there.
        if now != seen {
            seen = now;
            shared.reload();
        }
        let Files { cert, key, .. } = &shared.files;
        let misplaced = misplaced_renewal(cert, &shared.material());
        if let Some(found) = misplaced.as_ref().filter(|_| misplaced != reported) {
            let (found, cert, key) = (found.display(), cert.display(), key.display());
            tracing::warn!(%found, %cert, %key, "a renewed certificate is not used: rename it and its key");
        }
        reported = misplaced;
    }
}
