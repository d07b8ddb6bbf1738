//! Tells the connections of other nodes from those of clients. Both come to the same port.
//!
//! The result only chooses the thread that serves a connection, and grants nothing: every thread can serve every call.

use std::time::Duration;

use rowlock_tls::{Connection, Role};
use tokio::net::TcpStream;
use tonic::transport::server::Connected as _;

use super::WINDOW_BYTES;

/// An HTTP/2 client begins with this preface and a SETTINGS frame (RFC 9113, sections 3.4, 4.1 and 6.5).
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const FRAME_HEADER_BYTES: usize = 9;
const SETTINGS_FRAME: u8 = 4;
const SETTING_BYTES: usize = 6;
const INITIAL_WINDOW_SIZE: u16 = 4;
/// A node sends fewer settings than this.
const SETTINGS_BYTES_MAX: usize = 16 * SETTING_BYTES;

/// A caller that has not sent its settings after this time counts as a client.
const SETTINGS_WAIT_MAX: Duration = Duration::from_secs(2);
/// A peek returns at once while any bytes are unread, so it can't wait for further ones.
const PEEK_PAUSE: Duration = Duration::from_millis(1);

/// Returns true if another node has opened the connection. Takes no bytes from it.
pub(crate) async fn is_from_node(connection: &Connection) -> bool {
    if let Some(socket) = connection.plain_socket() {
        let peeked = tokio::time::timeout(SETTINGS_WAIT_MAX, peek_settings(socket)).await;
        return peeked.unwrap_or(false);
    }

    let role = connection.connect_info().identity().map(rowlock_tls::Identity::role);
    connection.is_framed() || role == Some(Role::Node)
}

async fn peek_settings(socket: &TcpStream) -> bool {
    let mut bytes = [0; PREFACE.len() + FRAME_HEADER_BYTES + SETTINGS_BYTES_MAX];
    loop {
        let Ok(count @ 1..) = socket.peek(&mut bytes).await else { return false };
        if let Some(is_node) = has_settings_of_a_node(&bytes[..count]) {
            return is_node;
        }
        tokio::time::sleep(PEEK_PAUSE).await;
    }
}

/// Checks the first bytes of a connection without TLS, which has no certificate to go by. Nodes announce a larger
/// flow-control window than clients do. Returns `None` if more bytes are needed.
pub fn has_settings_of_a_node(bytes: &[u8]) -> Option<bool> {
    let (preface, rest) = bytes.split_at_checked(PREFACE.len())?;
    if preface != PREFACE {
        return Some(false);
    }

    let (header, rest) = rest.split_first_chunk::<FRAME_HEADER_BYTES>()?;
    let [high, middle, low, kind, ..] = *header;
    let length = u32::from_be_bytes([0, high, middle, low]) as usize;
    if kind != SETTINGS_FRAME || length > SETTINGS_BYTES_MAX {
        return Some(false);
    }

    let (settings, _) = rest.get(..length)?.as_chunks::<SETTING_BYTES>();
    Some(settings.iter().any(|setting| {
        setting.starts_with(&INITIAL_WINDOW_SIZE.to_be_bytes())
            && setting.ends_with(&WINDOW_BYTES.to_be_bytes())
    }))
}
