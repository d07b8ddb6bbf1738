//! The queue of emails, which all API servers share.

use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::email_command::Kind as Ask;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{ShardId, v1};
use rowlock_types::email_queue::slot_of;
pub use rowlock_types::email_queue::{CONTENT_BYTES_MAX, EmailQueue, QueuedEmail};

use crate::model::error::Error;
use crate::model::key;
use crate::model::principal::CLUSTER;
use crate::model::types::Answered;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, case, done};

#[doc(hidden)]
impl Client {
    /// Adds an email, or replaces the one with its recipient and id. Refused with `RateLimited` if its shard's queue
    /// would grow past `bytes_max`, or past 64 MiB.
    pub async fn queue_email(
        &self,
        email: &QueuedEmail,
        bytes_max: u64,
    ) -> Result<Answered<()>, Error> {
        let queue = v1::QueueEmail { email: Some(email.clone().into_wire()), bytes_max };
        self.email_write(email.recipient, Ask::Queue(queue)).await
    }

    /// Sets the time of an email's next attempt, and its content if one is given. Returns its new token. Refused with
    /// `ConsumerFenced` if the email is gone, or no longer has `email.token`.
    pub async fn postpone_email(
        &self,
        email: &QueuedEmail,
        due_ms: u64,
        content: Option<Vec<u8>>,
    ) -> Result<Answered<u64>, Error> {
        let (recipient, id, expected) = (email.recipient, email.id, email.token);
        let token = rowlock_proto::shard::hash64(&key::request_key().0.to_be_bytes());
        let content = content.unwrap_or_default().into();
        let postpone = v1::PostponeEmail { recipient, id, expected, token, due_ms, content };
        let Answered { at, .. } = self.email_write(recipient, Ask::Postpone(postpone)).await?;
        Ok(Answered { value: token, at })
    }

    /// Removes an email, unless it no longer has `email.token`.
    pub async fn remove_email(&self, email: &QueuedEmail) -> Result<Answered<()>, Error> {
        let (recipient, id, expected) = (email.recipient, email.id, email.token);
        self.email_write(recipient, Ask::Remove(v1::RemoveEmail { recipient, id, expected })).await
    }

    /// Removes all emails of a recipient.
    pub async fn erase_emails(&self, recipient: u64) -> Result<Answered<()>, Error> {
        self.email_write(recipient, Ask::Erase(v1::EraseEmails { recipient })).await
    }

    /// Returns the size of a shard's queue, and at most `limit` of the emails that are due at `now_ms`.
    pub async fn email_queue(
        &self,
        shard: ShardId,
        now_ms: u64,
        limit: u32,
    ) -> Result<Answered<EmailQueue>, Error> {
        let kind = Query::GetEmailQueue(v1::GetEmailQueue { now_ms, limit });
        self.read(self.slot_of(shard)?, kind, case!(Found::EmailQueue)).await
    }

    async fn email_write(&self, recipient: u64, ask: Ask) -> Result<Answered<()>, Error> {
        let kind = Kind::Email(v1::EmailCommand { kind: Some(ask) });
        self.write(slot_of(recipient), CLUSTER, key::request_key(), kind, done).await
    }
}
