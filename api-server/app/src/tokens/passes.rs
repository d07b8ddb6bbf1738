//! Tokens of a waiting room, signed with the keys of access tokens, so that anybody can check them by the published
//! keys: a queue token, which identifies the waiting user where no access token can be sent, and a pass, which says
//! that its user was admitted.
//!
//! Neither token decides anything: only the cluster knows who may hold, and until when.

use api_base::time;
use rowlock_proto::{EventId, UserId};
use serde::{Deserialize, Serialize};

use super::{ISSUER, Invalid, Purpose, Tokens};

const QUEUE: Purpose = Purpose { typ: "queue+jwt", audience: "rowlock-queue", checks_expiry: true };
/// A pass expires by the cluster's clock, not by this server's.
const PASS: Purpose = Purpose { typ: "pass+jwt", audience: "rowlock-pass", checks_expiry: false };

#[derive(Serialize, Deserialize)]
struct Claims {
    sub: String,
    event: String,
    iss: String,
    aud: String,
    iat: u64,
    exp: u64,
}

impl Tokens {
    /// Returns a token that identifies `user` in the waiting room of `event` until `until_ms`.
    pub fn queue_token(&self, event: EventId, user: UserId, until_ms: u64) -> String {
        self.issue(QUEUE, event, user, until_ms)
    }

    /// Returns a pass, which states that `user` may hold places of `event` until `until_ms`.
    pub fn pass(&self, event: EventId, user: UserId, until_ms: u64) -> String {
        self.issue(PASS, event, user, until_ms)
    }

    /// Returns the user of a queue token.
    pub fn queue_user(&self, event: EventId, token: &str) -> Result<UserId, Invalid> {
        self.verified_user(QUEUE, event, token)
    }

    /// Returns true if `pass` was issued to `user` for `event`, even if it has expired.
    pub fn is_pass_of(&self, user: UserId, event: EventId, pass: &str) -> bool {
        self.verified_user(PASS, event, pass) == Ok(user)
    }

    fn issue(&self, purpose: Purpose, event: EventId, user: UserId, until_ms: u64) -> String {
        let claims = Claims {
            sub: user.to_string(),
            event: event.to_string(),
            iss: ISSUER.to_owned(),
            aud: purpose.audience.to_owned(),
            iat: time::now_ms() / 1_000,
            exp: until_ms / 1_000,
        };
        self.sign(purpose, &claims)
    }

    fn verified_user(
        &self,
        purpose: Purpose,
        event: EventId,
        token: &str,
    ) -> Result<UserId, Invalid> {
        let claims: Claims = self.read(purpose, token)?;
        if claims.event != event.to_string() {
            return Err(Invalid::Forged);
        }
        claims.sub.parse().map_err(|_| Invalid::Forged)
    }
}
