//! The three answers that are not "done", kept strictly apart.

use rowlock_proto::ErrorCode;

use crate::model::types::Position;

/// Code of an [`Error::Unavailable`] on which a caller may act. Later releases add variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum UnavailableCode {
    /// The shard's queue is full. Call again after a pause.
    Overloaded,
    /// The shard is short of disk space, and refuses the command until there is room.
    DiskLow,
    /// The cluster takes no more writes, so that a successor can take over.
    Sealed,
    /// The nodes refuse this client's certificate or its role. Calling again won't help; `reason` has the cause.
    Denied,
    /// The shard is short of memory, and refuses the command until holds have ended.
    MemoryLow,
}

impl UnavailableCode {
    const ALL: [Self; 5] =
        [Self::Overloaded, Self::DiskLow, Self::Sealed, Self::Denied, Self::MemoryLow];

    /// Returns the start of the error's `reason`. The variant has no field for the code, so this text stands for it.
    pub(crate) const fn reason(self) -> &'static str {
        match self {
            Self::Overloaded => "the shard is overloaded",
            Self::DiskLow => "disk-low: the shard's disks are almost full; run `rowctl doctor`",
            Self::Sealed => "the cluster is sealed, so that a successor can take over",
            Self::Denied => "access denied: ",
            Self::MemoryLow => {
                "memory-low: the shard's nodes are short of memory; run `rowctl doctor`"
            }
        }
    }
}

/// Reason why a call returned no value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Decided: the command changed nothing, or the query found nothing.
    #[error("refused: {0}")]
    Refused(Refusal),
    /// The command was sent and may or may not have been done. Repeat it with the same key until it is done or
    /// refused, as [`Retry`](crate::retry::Retry) does. A command whose future was dropped is in the same doubt.
    #[error("the outcome is not known")]
    Unknown,
    /// This call did nothing, and never will. It says nothing about an earlier call with the same key: after
    /// [`Error::Unknown`], the command may still take effect.
    #[error("unavailable: {reason}")]
    Unavailable { reason: String },
}

impl Error {
    /// The refusal's code, if this is a refusal.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Refused(refusal) => Some(refusal.code),
            Self::Unknown | Self::Unavailable { .. } => None,
        }
    }

    /// Returns true if the shard did not take the command because it is short of disk space. Nothing was decided, and
    /// the same key can be used again once there is room.
    pub fn is_disk_low(&self) -> bool {
        self.unavailable_code() == Some(UnavailableCode::DiskLow)
    }

    /// Returns true if the shard did not take the command because it is short of disk space or memory.
    #[doc(hidden)]
    pub fn is_short_of_room(&self) -> bool {
        matches!(
            self.unavailable_code(),
            Some(UnavailableCode::DiskLow | UnavailableCode::MemoryLow)
        )
    }

    /// Returns why the shard was unavailable, if the reason has a code.
    pub fn unavailable_code(&self) -> Option<UnavailableCode> {
        let Self::Unavailable { reason } = self else { return None };
        UnavailableCode::ALL.into_iter().find(|code| reason.starts_with(code.reason()))
    }

    /// Returns true if the call failed because of this client's certificate, and not because of an outage.
    pub fn is_permanent(&self) -> bool {
        self.unavailable_code() == Some(UnavailableCode::Denied)
    }

    pub(crate) fn denied(cause: &str) -> Self {
        Self::unavailable(format!("{}{cause}", UnavailableCode::Denied.reason()))
    }

    /// Returns a refusal by the client itself.
    pub(crate) const fn refused(code: ErrorCode, detail: String) -> Self {
        Self::Refused(Refusal { code, seats: Vec::new(), limit: 0, detail, at: None })
    }

    pub(crate) fn unavailable(reason: impl Into<String>) -> Self {
        Self::Unavailable { reason: reason.into() }
    }
}

/// Reason why a client could not connect. Only [`Self::Unreachable`] passes by itself.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ConnectError {
    /// There is no endpoint, or none of the form `HOST:PORT`.
    #[error("{0}")]
    Endpoint(String),
    /// A certificate's file can't be read or used. The message names it.
    #[error("{}", with_source(.0))]
    Files(rowlock_tls::Error),
    /// The certificate's role may neither read nor sell.
    #[error(
        "the certificate has the role {0}, which can't use the inventory; `rowctl cert issue api NAME` makes one that can"
    )]
    Role(rowlock_tls::Role),
    /// The certificate is missing, revoked, expired or of another cluster, or the nodes have no TLS.
    #[error("{0}")]
    Tls(String),
    /// No node answered in time.
    #[error("{0}")]
    Unreachable(String),
}

fn with_source(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), |source| format!("{error}: {source}"))
}

impl From<rowlock_tls::Error> for ConnectError {
    fn from(error: rowlock_tls::Error) -> Self {
        Self::Files(error)
    }
}

impl ConnectError {
    /// Returns the error of the calls that are older than this type.
    pub(crate) fn into_error(self) -> Error {
        match self {
            Self::Endpoint(reason) | Self::Unreachable(reason) => Error::unavailable(reason),
            Self::Files(_) | Self::Role(_) | Self::Tls(_) => Error::denied(&self.to_string()),
        }
    }
}

/// Reason why a call was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    pub code: ErrorCode,
    /// Seats that caused the refusal, if any.
    pub seats: Vec<u32>,
    /// Limit that was exceeded, if any.
    pub limit: u64,
    /// For people and logs; may be empty.
    pub detail: String,
    /// Position in its shard's history at which it was decided; `None` if a node refused before anything was asked of
    /// a shard. Boxed, since most callers never look.
    pub at: Option<Box<Position>>,
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.code.as_str())?;
        if !self.seats.is_empty() {
            write!(f, " (seats {:?})", self.seats)?;
        }
        if !self.detail.is_empty() {
            write!(f, ": {}", self.detail)?;
        }
        Ok(())
    }
}
