//! Ports are checked before anything is started, so that a conflict gives a clear message instead of a process that
//! died.

use std::net::TcpListener;

use rowlock_cluster_base::error::Usage;

/// Checks that `count` ports from `first` on are free right now.
pub fn check_free(first: u16, count: u64, what: &str) -> anyhow::Result<()> {
    for offset in 0..count {
        let port = u64::from(first) + offset;
        let port = u16::try_from(port)
            .map_err(|_| Usage(format!("{what} port {port} is out of range")))?;
        TcpListener::bind(("127.0.0.1", port)).map_err(|error| {
            anyhow::anyhow!(
                "{what} port {port} can't be used ({error}); choose another with --{what}-port"
            )
        })?;
    }
    Ok(())
}
