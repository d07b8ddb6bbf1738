//! Finds the process that opened a connection. All have the same IP address, and TLS hides their names, so only the
//! kernel can tell.

use std::fs;
use std::path::PathBuf;

/// The kernel's table is read in pieces, and a line can be missed if it changes meanwhile.
const READS_MAX: usize = 3;

/// An open socket, by the name that its file descriptor links to.
pub(super) struct Socket(PathBuf);

impl Socket {
    /// Returns the socket that is connected from one local port to another, unless it was closed.
    pub(super) fn between(from: u16, to: u16) -> Option<Self> {
        let (from, to) = (format!(":{from:04X}"), format!(":{to:04X}"));
        let of_line = |line: &str| {
            let mut fields = line.split_ascii_whitespace();
            let is_wanted = fields.nth(1)?.ends_with(&from) && fields.next()?.ends_with(&to);
            let inode = fields.nth(6).filter(|&inode| is_wanted && inode != "0")?;
            Some(Self(format!("socket:[{inode}]").into()))
        };
        (0..READS_MAX)
            .find_map(|_| fs::read_to_string("/proc/net/tcp").ok()?.lines().find_map(of_line))
    }

    pub(super) fn belongs_to(&self, pid: u32) -> bool {
        let mut open = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
        open.any(|file| fs::read_link(file.path()).is_ok_and(|name| name == self.0))
    }
}
