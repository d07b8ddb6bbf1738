//! The typed calls of accounts: sessions, emailed links, passwords, and the deletion of a user.

use rowlock_proto::v1::account_command::Kind as Ask;
use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::{UserId, v1};
pub use rowlock_types::accounts::{
    Account, ApiKey, Proof as PasswordProof, Purpose as LinkPurpose, SecretHash, Session,
};

use crate::model::error::Error;
use crate::model::types::Answered;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, Unreadable, case, done};

/// Exchange of a session's secret for the next. Repeating the exchange gives the same answer: for ten seconds, or, if
/// it is `keyed`, as long as the next secret is unused. Any other use of a secret that was exchanged ends the session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoWire)]
#[wire(message = RotateSession, except(session))]
pub struct Rotation {
    pub from: SecretHash,
    pub to: SecretHash,
    pub ttl_ms: u64,
    /// The exchange was requested under a key that only its sender knows.
    pub keyed: bool,
}

/// All of these are safe to repeat.
#[doc(hidden)]
impl Client {
    /// A user of whom nothing is kept has an empty account.
    pub async fn account(&self, user: UserId) -> Result<Answered<Account>, Error> {
        let kind = Query::GetAccount(v1::GetAccount { user: user.into_wire() });
        self.read(user.slot(), kind, case!(Found::Account)).await
    }

    /// Starts a session for a user who has just shown the password of number `passwords`. Refused with
    /// `credentials-changed` if it was changed since. One session too many ends the oldest.
    pub async fn start_session(
        &self,
        user: UserId,
        session: u128,
        secret: SecretHash,
        ttl_ms: u64,
        passwords: u32,
    ) -> Result<Answered<()>, Error> {
        let (session, secret) = (session.into_wire(), secret.into_wire());
        let start = v1::StartSession { session, secret, ttl_ms, passwords };
        self.of_account(user, Ask::StartSession(start), done).await
    }

    /// Rotates a session's secret. Returns true if the session goes on.
    pub async fn rotate_session(
        &self,
        user: UserId,
        session: u128,
        rotation: Rotation,
    ) -> Result<Answered<bool>, Error> {
        let rotate = v1::RotateSession { session: session.into_wire(), ..rotation.into_wire() };
        let alive = case!(Reply::Session(answer) => answer.alive);
        self.of_account(user, Ask::RotateSession(rotate), alive).await
    }

    /// Ends one session, or all that the user has.
    pub async fn end_sessions(
        &self,
        user: UserId,
        session: Option<u128>,
    ) -> Result<Answered<()>, Error> {
        let ask = match session {
            Some(session) => Ask::EndSession(session.into_wire()),
            None => Ask::EndSessions(v1::Done {}),
        };
        self.of_account(user, ask, done).await
    }

    /// Ends all sessions. Refused with `credentials-changed` or `link-unknown`.
    pub async fn set_password(
        &self,
        user: UserId,
        password_hash: String,
        proof: PasswordProof,
    ) -> Result<Answered<()>, Error> {
        let set = v1::SetPassword { password_hash, proof: proof.into_wire() };
        self.of_account(user, Ask::SetPassword(set), done).await
    }

    /// Registers the secret of an emailed link. The previous link for the same purpose becomes invalid.
    pub async fn issue_link(
        &self,
        user: UserId,
        purpose: LinkPurpose,
        secret: SecretHash,
        ttl_ms: u64,
    ) -> Result<Answered<()>, Error> {
        let link =
            v1::IssueLink { purpose: purpose.into_wire(), secret: secret.into_wire(), ttl_ms };
        self.of_account(user, Ask::IssueLink(link), done).await
    }

    /// Refused with `link-unknown`.
    pub async fn verify_email(
        &self,
        user: UserId,
        secret: SecretHash,
    ) -> Result<Answered<()>, Error> {
        self.of_account(user, Ask::VerifyEmail(secret.into_wire()), done).await
    }

    /// Forgets who the user was, and frees their address. What they bought stays, under an id that says nothing; see
    /// [`Client::forget_user_list`] for the list of it.
    pub async fn delete_user(&self, user: UserId) -> Result<Answered<()>, Error> {
        self.of_account(user, Ask::DeleteUser(v1::Done {}), done).await
    }

    /// Adds an API key, with which a program acts for the user, or revokes it; an existing key is never changed.
    /// Refused with `api-key-limit-reached`.
    pub async fn set_api_key(
        &self,
        user: UserId,
        key: u128,
        grant: Option<ApiKey>,
    ) -> Result<Answered<()>, Error> {
        let set = v1::SetApiKey { key: key.into_wire(), grant: grant.into_wire() };
        self.of_account(user, Ask::SetApiKey(set), done).await
    }

    /// Sets whether the user wants SMS.
    pub async fn set_texts(&self, user: UserId, wanted: bool) -> Result<Answered<()>, Error> {
        self.of_account(user, Ask::SetTexts(wanted), done).await
    }

    async fn of_account<T>(
        &self,
        user: UserId,
        ask: Ask,
        read: fn(Reply) -> Result<T, Unreadable>,
    ) -> Result<Answered<T>, Error> {
        let command = v1::AccountCommand { user: user.into_wire(), kind: Some(ask) };
        let key = crate::model::key::request_key();
        self.write(user.slot(), user, key, Kind::Account(command), read).await
    }
}
