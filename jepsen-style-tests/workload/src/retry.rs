//! Repeats requests that got no answer.

use std::time::Duration;

use rowlock_client::Error;
use tokio::time::Instant;

/// Pause before a request without an answer, or a feed that ended, is tried again.
pub const PAUSE: Duration = Duration::from_millis(50);

/// Asks until there is an answer, or `deadline` is past.
pub async fn insist<T, F: Future<Output = Result<T, Error>>>(
    deadline: Instant,
    mut ask: impl FnMut() -> F,
) -> Result<T, Error> {
    loop {
        match ask().await {
            Ok(answered) => return Ok(answered),
            Err(error @ Error::Refused(_)) => return Err(error),
            Err(error) if Instant::now() >= deadline => return Err(error),
            Err(_) => tokio::time::sleep(PAUSE).await,
        }
    }
}
