//! Tells failures that pass within seconds from those that don't.

use anyhow::anyhow;
use kafka_protocol::ResponseError;

/// Neither kind loses an event: the caller of a failed `store` passes its events again.
#[derive(Debug)]
pub(super) enum Failure {
    /// A leader has moved, for example. The producer reads the metadata again, and retries.
    Retry(anyhow::Error),
    /// A permission is missing, for example, or the whole cluster is down. The producer reports that at once.
    GiveUp(anyhow::Error),
}

impl Failure {
    /// Classifies an error code as Kafka's protocol does.
    pub(super) fn of(error: ResponseError, message: String) -> Self {
        let described = anyhow!(message);
        if error.is_retriable() { Self::Retry(described) } else { Self::GiveUp(described) }
    }
}

/// Returns true if a partition will never take a batch because of its size or one of its records.
pub(super) const fn is_about_records(error: ResponseError) -> bool {
    matches!(
        error,
        ResponseError::MessageTooLarge
            | ResponseError::RecordListTooLarge
            | ResponseError::InvalidRecord
    )
}
