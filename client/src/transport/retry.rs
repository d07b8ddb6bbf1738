//! Repeats a command across calls until it is done or refused.
//!
//! One call remembers only its own attempts. After [`Error::Unknown`], the next call may end with
//! [`Error::Unavailable`], while the first still waits in a leader's log and takes effect when a majority returns.
//! **Only success or a refusal ends a doubt.** [`Retry`] keeps the doubt from one call to the next.

use std::time::Duration;

use rowlock_proto::ErrorCode;
use tokio::time::Instant;

use crate::model::error::Error;

/// Pause after the first call; it doubles up to the maximum.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The calls of one command, under one key.
///
/// ```no_run
/// use std::time::Duration;
///
/// use rowlock_client::retry::Retry;
/// use rowlock_client::{Error, key};
///
/// # use rowlock_client::types::{EventId, UserId};
/// # async fn example(client: rowlock_client::Client, event: EventId, user: UserId) {
/// let key = key::request_key();
/// let hold = || client.hold(event, &[7], user, key);
/// match Retry::new().run(Duration::from_secs(60), hold).await {
///     Ok(held) => println!("held as {}", held.value.id),
///     Err(Error::Refused(refusal)) => println!("not held: {refusal}"),
///     Err(Error::Unavailable { reason }) => println!("not held: {reason}"),
///     Err(Error::Unknown) => println!("keep the key, and go on later with Retry::in_doubt"),
/// }
/// # }
/// ```
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Retry {
    is_in_doubt: bool,
}

impl Retry {
    /// For a key that was never sent.
    pub const fn new() -> Self {
        Self { is_in_doubt: false }
    }

    /// For a key that may have been sent: after [`Error::Unknown`], a dropped future or a crash.
    pub const fn in_doubt() -> Self {
        Self { is_in_doubt: true }
    }

    /// True if the command may take effect, or already has, and no answer has said so.
    pub const fn is_in_doubt(&self) -> bool {
        self.is_in_doubt
    }

    /// Calls `command` until it is done or refused, and at least once. It must use the same key each time. No call
    /// begins after `limit`; the last one ends by the client's call timeout. Dropping the future keeps the doubt.
    ///
    /// # Errors
    ///
    /// - [`Error::Refused`]: the command has no effect.
    /// - [`Error::Unavailable`]: no call had an effect, and none will. A [permanent](Error::is_permanent) error ends
    ///   the calls at once.
    /// - [`Error::Unknown`]: the command is still in doubt. Run it again later.
    pub async fn run<T, F>(
        &mut self,
        limit: Duration,
        mut command: impl FnMut() -> F,
    ) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let began = Instant::now();
        let mut pause = PAUSE_MIN;

        loop {
            // Set before the call, since its future may be dropped.
            let was_in_doubt = std::mem::replace(&mut self.is_in_doubt, true);
            let error = match command().await {
                Err(error) if !decides(&error) => error,
                decided => {
                    self.is_in_doubt = false;
                    return decided;
                }
            };

            // A call that did nothing says nothing about the calls before it.
            self.is_in_doubt = was_in_doubt || error == Error::Unknown;
            if error.is_permanent() || began.elapsed() + pause > limit {
                return Err(if self.is_in_doubt { Error::Unknown } else { error });
            }

            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(PAUSE_MAX);
        }
    }
}

/// True if the error is a final refusal. A shard does not remember an `overloaded` refusal, so a delayed call with the
/// same key could still succeed.
pub(crate) fn decides(error: &Error) -> bool {
    error.code().is_some_and(|code| code != ErrorCode::Overloaded)
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures_util::FutureExt as _;

    use super::*;

    type Answer = Result<(), Error>;
    const UNKNOWN: Answer = Err(Error::Unknown);

    fn down() -> Answer {
        Err(Error::unavailable("no majority"))
    }

    fn refused(code: ErrorCode) -> Answer {
        Err(Error::refused(code, String::new()))
    }

    /// Gives the answers in order, and the last one for ever.
    async fn run(mut retry: Retry, answers: &[Answer]) -> Answer {
        let mut left = answers.iter();
        let command = || ready(left.next().or(answers.last()).unwrap().clone());
        let answer = retry.run(Duration::from_secs(10), command).await;
        assert_eq!(retry.is_in_doubt(), answer == UNKNOWN);
        answer
    }

    #[tokio::test(start_paused = true)]
    async fn doubt_ends_only_with_success_or_a_refusal() {
        let (taken, denied) = (refused(ErrorCode::SeatTaken), Err(Error::denied("revoked")));
        for (answers, expected) in [
            (vec![down()], down()),
            (vec![UNKNOWN, down()], UNKNOWN),
            (vec![UNKNOWN, down(), down(), Ok(())], Ok(())),
            (vec![UNKNOWN, down(), taken.clone()], taken),
            (vec![UNKNOWN, refused(ErrorCode::Overloaded)], UNKNOWN),
            (vec![UNKNOWN, denied.clone(), Ok(())], UNKNOWN),
            (vec![denied.clone(), Ok(())], denied),
        ] {
            assert_eq!(run(Retry::new(), &answers).await, expected, "{answers:?}");
        }
        assert_eq!(run(Retry::in_doubt(), &[down()]).await, UNKNOWN);
    }

    #[tokio::test(start_paused = true)]
    async fn dropped_call_leaves_a_doubt() {
        let mut retry = Retry::new();
        assert_eq!(retry.run(Duration::MAX, pending::<Answer>).now_or_never(), None);
        assert_eq!(run(retry, &[down()]).await, UNKNOWN);
    }
}
