//! The limit of this process's open files, of which each connection takes one.

use nix::sys::resource::{Resource, getrlimit, setrlimit};

/// With a lower limit, a crowd of clients can use up a server's descriptors.
pub const SERVER_LIMIT_MIN: u64 = 10_000;

/// Raises the limit as far as this process may, and warns if it stays below `wanted`. Many systems begin with 1,024 and
/// allow far more.
pub fn raise_limit(wanted: u64) {
    let raised = getrlimit(Resource::RLIMIT_NOFILE).and_then(|(_, allowed)| {
        setrlimit(Resource::RLIMIT_NOFILE, allowed, allowed).map(|()| allowed)
    });

    match raised {
        Ok(limit) if limit < wanted => {
            tracing::warn!(
                limit,
                wanted,
                "the limit of open files is low: raise it with ulimit -n or LimitNOFILE"
            );
        }
        Ok(_) => {}
        Err(error) => tracing::warn!(%error, "failed to raise the limit of open files"),
    }
}

/// Returns the limit in force.
pub fn limit() -> std::io::Result<u64> {
    let (limit, _) = getrlimit(Resource::RLIMIT_NOFILE)?;
    Ok(limit)
}
