//! Finds the process that opened a connection. All have the same IP address, and TLS hides their names, so only the
//! kernel can tell.
//!
//! It is asked for the one socket, as `sock_diag(7)` describes. Reading `/proc/net/tcp` is too slow: while a node is down,
//! attempts to reach it leave thousands of lines there.

use std::fs;
use std::io::{self, Read as _};
use std::path::PathBuf;

use nix::libc::{AF_NETLINK, NETLINK_SOCK_DIAG};

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const REQUEST_BYTES: u32 = 72;
/// The answer is read up to its field `idiag_inode`.
const ANSWER_BYTES: usize = 88;
const LOOPBACK: [u8; 16] = [127, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];

/// An open socket, by the name that its file descriptor links to.
pub(super) struct Socket(PathBuf);

impl Socket {
    /// Returns the socket that is connected from one local port to another. Fails if it was closed.
    pub(super) fn between(from: u16, to: u16) -> io::Result<Self> {
        let request: &[&[u8]] = &[
            &REQUEST_BYTES.to_ne_bytes(),
            &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
            &NLM_F_REQUEST.to_ne_bytes(),
            &[0; 8],       // Sequence number and sender.
            &[2, 6, 0, 0], // IPv4, TCP, no extensions.
            &[0xff; 4],    // Any state.
            &from.to_be_bytes(),
            &to.to_be_bytes(),
            &LOOPBACK,
            &LOOPBACK,
            &[0; 4],    // Any interface.
            &[0xff; 8], // No cookie.
        ];
        let protocol = Some(NETLINK_SOCK_DIAG.into());
        let mut kernel = socket2::Socket::new(AF_NETLINK.into(), socket2::Type::DGRAM, protocol)?;
        kernel.send(&request.concat())?;
        let mut answer = [0; ANSWER_BYTES];
        let is_found = kernel.read(&mut answer)? == ANSWER_BYTES
            && answer[4..6] == SOCK_DIAG_BY_FAMILY.to_ne_bytes();
        match answer.last_chunk().copied().map(u32::from_ne_bytes) {
            Some(inode @ 1..) if is_found => Ok(Self(format!("socket:[{inode}]").into())),
            _ => Err(io::ErrorKind::NotConnected.into()),
        }
    }

    pub(super) fn belongs_to(&self, pid: u32) -> bool {
        let mut open = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
        open.any(|file| fs::read_link(file.path()).is_ok_and(|name| name == self.0))
    }
}
