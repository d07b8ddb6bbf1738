//! The protocol by which a caller reaches one node through another, the *relay*.
//!
//! ```text
//!   caller                          relay                           target
//!     │── TLS handshake ─────────────>│                                │
//!     │── RELAY, cluster:16, node:8 ─>│── TCP, to the recorded address>│
//!     │<─ answer:1 ───────────────────│                                │
//!     │══ TLS handshake, and then gRPC ═══════════════════════════════>│
//! ```
//!
//! The relay only copies bytes. The caller's own TLS session ends at the target, which therefore checks and logs the
//! caller's certificate as on any other connection, and never sees the relay's. A target needs no support for this.
//!
//! | what can go wrong | what happens |
//! |---|---|
//! | the relay is of a release without this protocol | it chooses HTTP/2 in the handshake, or its first byte is no [`Answer`] |
//! | the relay belongs to another cluster | it answers [`Answer::NotMember`] |
//! | the caller asks the target to relay again | [`read_opening`] refuses all but gRPC |
//! | a caller with a certificate drops it, since the target's TLS is optional | [`read_opening`] requires TLS within TLS |

use std::io::{self, ErrorKind};

use rustls::server::Acceptor;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::connection::{Connection, RELAY};
use crate::tls::{HANDSHAKE, HTTP_2};

/// Begins a request. Without TLS, its first letter tells it from the preface of HTTP/2.
const MAGIC: [u8; 5] = *b"RELAY";
const HTTP_2_OPENING: [u8; 14] = *b"PRI * HTTP/2.0";
const RECORD_HEADER_BYTES: usize = 5;

/// The node that a caller wants to reach. It has no address, so a caller can't send a relay anywhere else.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Target {
    pub cluster: [u8; 16],
    pub node: u64,
}

/// A relay's answer to a request. The numbers are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Answer {
    /// All further bytes go to the target.
    Open = b'O',
    /// The relay is the target, and serves gRPC on this connection.
    Here = b'H',
    NotMember = b'M',
    /// The caller may make no calls here, or the relay was removed from the cluster.
    Denied = b'D',
    /// The relay has as many tunnels as it allows.
    Full = b'F',
    PortClosed = b'C',
    TimedOut = b'T',
    Unreachable = b'U',
}

impl Answer {
    const ALL: [Self; 8] = [
        Self::Open,
        Self::Here,
        Self::NotMember,
        Self::Denied,
        Self::Full,
        Self::PortClosed,
        Self::TimedOut,
        Self::Unreachable,
    ];

    pub async fn send(self, caller: &mut Connection) -> io::Result<()> {
        caller.write_u8(self as u8).await?;
        caller.flush().await
    }
}

/// Asks a relay for a tunnel. Returns `None` if it does not know this protocol.
pub async fn request(relay: &mut Connection, target: Target) -> io::Result<Option<Answer>> {
    if relay.plain_socket().is_none() && !relay.has_protocol(RELAY) {
        return Ok(None);
    }

    relay.write_all(&[&MAGIC[..], &target.cluster, &target.node.to_be_bytes()].concat()).await?;
    relay.flush().await?;

    let byte = relay.read_u8().await?;
    Ok(Answer::ALL.into_iter().find(|&answer| answer as u8 == byte))
}

/// Returns true if a new connection asks for a tunnel. Without TLS, this waits for its first byte, and leaves it unread.
pub async fn is_requested(caller: &Connection) -> bool {
    let Some(socket) = caller.plain_socket() else { return caller.has_protocol(RELAY) };
    let mut first = [0];
    matches!(socket.peek(&mut first).await, Ok(1)) && first[0] == MAGIC[0]
}

pub async fn read_request(caller: &mut Connection) -> io::Result<Target> {
    let mut magic = [0; MAGIC.len()];
    caller.read_exact(&mut magic).await?;
    if magic != MAGIC {
        return Err(io::Error::new(ErrorKind::InvalidData, "not a request for a tunnel"));
    }

    let mut cluster = [0; 16];
    caller.read_exact(&mut cluster).await?;
    Ok(Target { cluster, node: caller.read_u64().await? })
}

/// Reads the first bytes that a caller sends into its tunnel. Fails unless they begin gRPC, with TLS if the caller uses
/// it towards the relay.
pub async fn read_opening(caller: &mut Connection) -> io::Result<Vec<u8>> {
    let refused = || io::Error::new(ErrorKind::InvalidData, "a tunnel carries only gRPC");

    if caller.plain_socket().is_some() {
        let mut opening = [0; HTTP_2_OPENING.len()];
        caller.read_exact(&mut opening).await?;
        return if opening == HTTP_2_OPENING { Ok(opening.to_vec()) } else { Err(refused()) };
    }

    let mut header = [0; RECORD_HEADER_BYTES];
    caller.read_exact(&mut header).await?;
    let [HANDSHAKE, _, _, high, low] = header else { return Err(refused()) };

    let mut record = header.to_vec();
    record.resize(RECORD_HEADER_BYTES + usize::from(u16::from_be_bytes([high, low])), 0);
    caller.read_exact(&mut record[RECORD_HEADER_BYTES..]).await?;
    if offers_only_http_2(&record) { Ok(record) } else { Err(refused()) }
}

/// Returns true if `record` is a TLS `ClientHello` whose only application protocol is HTTP/2.
fn offers_only_http_2(mut record: &[u8]) -> bool {
    let mut acceptor = Acceptor::default();
    while !record.is_empty() {
        if !matches!(acceptor.read_tls(&mut record), Ok(1..)) {
            return false;
        }
    }

    let Ok(Some(accepted)) = acceptor.accept() else { return false };
    accepted.client_hello().alpn().is_some_and(|offered| offered.eq([HTTP_2]))
}
