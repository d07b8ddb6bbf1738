//! Tells a mistake in the certificates from an outage, after a connection has failed.
//!
//! The failure itself seldom does. In TLS 1.3 a server refuses a certificate after the client has finished its
//! handshake, so a client that writes at once may see a reset instead of the alert. The probe only listens.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::explain::explain;
use crate::tls::Tls;

const TIME_MAX: Duration = Duration::from_millis(500);
/// A TLS record with an empty `ClientHello`, which every TLS server answers with an alert.
const EMPTY_HELLO: [u8; 9] = [22, 3, 1, 0, 4, 1, 0, 0, 0];
/// First byte of a TLS alert.
const ALERT: u8 = 21;
const NO_CERTIFICATE: &str = "the node requires TLS, and no certificate was given";

/// Returns why this process and the node at `address` don't accept each other. `None`: they do, or it does not answer.
pub async fn diagnose(address: &str, tls: Option<&Tls>) -> Option<String> {
    let probe = async {
        match tls {
            Some(tls) => mismatch(&first_byte(address, tls).await.err()?),
            None => requires_tls(address).await.ok()?.then(|| NO_CERTIFICATE.to_owned()),
        }
    };
    tokio::time::timeout(TIME_MAX, probe).await.ok()?
}

async fn first_byte(address: &str, tls: &Tls) -> io::Result<u8> {
    tls.connect(address).await?.read_u8().await
}

async fn requires_tls(address: &str) -> io::Result<bool> {
    let mut tcp = TcpStream::connect(address).await?;
    tcp.write_all(&EMPTY_HELLO).await?;
    Ok(tcp.read_u8().await? == ALERT)
}

fn mismatch(error: &io::Error) -> Option<String> {
    // Rustls reports its own errors with this kind, and those of the socket unchanged.
    let inner = error.get_ref().filter(|_| error.kind() == io::ErrorKind::InvalidData)?;
    Some(inner.downcast_ref().map_or_else(|| inner.to_string(), explain))
}
