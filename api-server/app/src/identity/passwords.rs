//! Passwords: Argon2id hashes, made on threads that may block, a few at a time.

use std::sync::Arc;

use api_base::problem::Problem;
use argon2::Argon2;
use argon2::password_hash::phc::PasswordHash;
use argon2::password_hash::{PasswordHasher, PasswordVerifier};
use rowlock_proto::ErrorCode;
use tokio::sync::Semaphore;

/// Limit of concurrent hashes: each takes 19 MiB and tens of milliseconds of a core.
pub const CONCURRENCY_MAX: usize = 2;
/// Limit of waiting callers; further ones get 503.
const WAITING_MAX: usize = 64;
const CHARS_MIN: usize = 8;
pub(crate) const BYTES_MAX: usize = 256;

#[derive(Debug)]
pub struct Passwords {
    pub running: Arc<Semaphore>,
    waiting: Arc<Semaphore>,
    /// Hash to check if there is no such account, so that the response time doesn't reveal that the account is missing.
    pub decoy: tokio::sync::OnceCell<String>,
}

impl Default for Passwords {
    fn default() -> Self {
        Self {
            running: Arc::new(Semaphore::new(CONCURRENCY_MAX)),
            waiting: Arc::new(Semaphore::new(WAITING_MAX)),
            decoy: tokio::sync::OnceCell::new(),
        }
    }
}

impl Passwords {
    pub(crate) async fn hash(&self, password: String, salt: [u8; 16]) -> Result<String, Problem> {
        self.run_blocking(move || {
            let hash: Result<PasswordHash, _> =
                Argon2::default().hash_password_with_salt(password.as_bytes(), &salt);
            hash.ok().map(|hash| hash.to_string())
        })
        .await?
        .ok_or_else(Problem::internal)
    }

    pub async fn verify(&self, password: String, hash: Option<String>) -> Result<bool, Problem> {
        // An account without a password has an empty hash, which would be refused sooner than any other.
        let hash = hash.filter(|hash| !hash.is_empty());
        let known = hash.is_some();
        let hash = match hash {
            Some(hash) => hash,
            None => {
                let fresh = || self.hash("decoy".to_owned(), rand::random());
                self.decoy.get_or_try_init(fresh).await?.clone()
            }
        };
        let right = self
            .run_blocking(move || {
                PasswordHash::new(&hash).is_ok_and(|parsed| {
                    Argon2::default().verify_password(password.as_bytes(), &parsed).is_ok()
                })
            })
            .await?;
        Ok(right && known)
    }

    pub async fn run_blocking<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Problem> {
        let waiting_permit = Arc::clone(&self.waiting).try_acquire_owned().map_err(|_| {
            Problem::new(ErrorCode::Overloaded, "too many users are signing in at the moment")
        })?;
        let running = Arc::clone(&self.running).acquire_owned().await;
        let running = running.map_err(|_| Problem::internal())?;
        // The work continues even if the caller is cancelled, so it holds the permits until it finishes.
        let work = move || {
            let done = job();
            drop((running, waiting_permit));
            done
        };
        tokio::task::spawn_blocking(work).await.map_err(|_| Problem::internal())
    }
}

/// Refuses passwords that are too short or too long.
pub(crate) fn check(password: &str) -> Result<(), Problem> {
    if password.chars().count() < CHARS_MIN {
        return Err(Problem::field(
            "password",
            format!("must have at least {CHARS_MIN} characters"),
        ));
    }
    if password.len() > BYTES_MAX {
        return Err(Problem::field("password", format!("must be at most {BYTES_MAX} bytes long")));
    }
    Ok(())
}
