//! Lets the edits of one object take turns, on all API servers.
//!
//! An edit reads an object, merges its fields into it, and writes it back. Without the lock, a write between those steps
//! would be undone. The lock is a conditional write of attributes, so it needs no rule of the core. The code handles these
//! failures:
//! - The server dies or pauses with the lock: it expires. Until then, other edits of that one object are refused as overloaded.
//! - The request is repeated meanwhile: the repeat shares the lock, since the cluster gives the two one effect (P4).
//! - The edit is dropped, or the outcome of its claim is unknown: the lock is released all the same.
//! - The release fails: it is repeated in the background.
//! - The release comes after another edit has taken over: it is conditional, and leaves that edit's lock alone.

use std::time::Duration;

use api_base::problem::Problem;
use api_base::time;
use rowlock_client::key::request_key;
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::edit_lock::{OWNER, UNTIL};
use rowlock_facts::attributes::names::EditLock;
use rowlock_proto::ErrorCode;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use crate::app::App;
use crate::request::Request;

/// Twice the time that a request may take, which leaves room for its last command and for the servers' clocks.
const LEASE_MS: u64 = 60_000;
const WAIT_MAX: Duration = Duration::from_secs(10);
const POLL_PAUSE: Duration = Duration::from_millis(25);
/// Longest time for which the answer to an edit waits for the release.
const RELEASE_WAIT_MAX: Duration = Duration::from_secs(1);
const RELEASE_TRIES_MAX: u32 = 100;
const RELEASE_PAUSE: Duration = Duration::from_millis(500);

impl App {
    /// Runs `edit` while no other request edits `object`. `object` is an id as the API writes it.
    pub async fn with_edit_lock<T>(
        &self,
        object: &str,
        request: &Request,
        edit: impl Future<Output = T>,
    ) -> Result<T, Problem> {
        // The lock is no effect of the request, and each of its repeats needs the lock anew.
        let app = self.for_attempt(None);
        let mut claim =
            Claim { app, lock: EditLock::of(object), owner: request.key().0, may_be_held: false };
        Box::pin(claim.acquire()).await?;

        let outcome = edit.await;

        if let Some(release) = claim.release() {
            drop(timeout(RELEASE_WAIT_MAX, release).await);
        }
        Ok(outcome)
    }
}

struct Claim {
    app: App,
    lock: EditLock,
    owner: u128,
    may_be_held: bool,
}

impl Claim {
    async fn acquire(&mut self) -> Result<(), Problem> {
        let deadline = Instant::now() + WAIT_MAX;
        while Instant::now() < deadline {
            let stored = self.app.fresh_attributes(self.lock).await?;
            let now_ms = time::now_ms();
            let is_held = stored.get(UNTIL)?.is_some_and(|until_ms| until_ms > now_ms);
            if is_held && stored.get(OWNER)? != Some(self.owner) {
                sleep(POLL_PAUSE).await;
                continue;
            }

            let patch = Patch::default()
                .only_if_unchanged(OWNER, &stored)
                .set(OWNER, self.owner)
                .set(UNTIL, now_ms + LEASE_MS);
            self.may_be_held = true;
            let claimed = self.app.set_attributes(self.lock, patch, CLUSTER, request_key()).await;
            let error = match claimed {
                Ok(()) => return Ok(()),
                // The edit has not begun, so its own outcome is known.
                Err(Error::Unknown) => {
                    let detail = "the cluster did not answer, and nothing was changed; try again";
                    return Err(Problem::new(ErrorCode::Unavailable, detail));
                }
                Err(error) => error,
            };

            self.may_be_held = false;
            if error.code() != Some(ErrorCode::AlreadyExists) {
                return Err(error.into());
            }
        }

        let detail = "another change of this object is being saved; try again in a minute";
        Err(Problem::new(ErrorCode::Overloaded, detail))
    }

    /// Begins to release the lock, unless that has begun before.
    fn release(&mut self) -> Option<JoinHandle<()>> {
        let (lock, owner) = (self.lock, self.owner);
        let releasing = move |app: App| async move {
            let patch = Patch::default().only_if(OWNER, Some(owner)).remove(OWNER).remove(UNTIL);
            for _ in 0..RELEASE_TRIES_MAX {
                match app.set_attributes(lock, patch.clone(), CLUSTER, request_key()).await {
                    Ok(()) | Err(Error::Refused(_)) => return,
                    Err(_) => sleep(RELEASE_PAUSE).await,
                }
            }
        };
        std::mem::take(&mut self.may_be_held).then(|| self.app.spawn(releasing))
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        drop(self.release());
    }
}
