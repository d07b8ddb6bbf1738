//! Typed commands and queries, on top of the client's retry loop.
//!
//! A command takes the user who asks and the key that makes its repetition safe. Queries are linearizable unless
//! documented otherwise or made through [`Client::from_replicas`] or [`Client::not_before`]. If the requested object
//! does not exist, the refusal's code says so.

use futures_util::future::BoxFuture;
use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{RequestKey, ShardId, Slot, v1};

use crate::model::error::Error;
use crate::model::principal::Principal;
use crate::model::types::{Answered, Position, ShardStats};
use crate::transport::client::{Client, Decided, Reads};
use crate::transport::requests::Attempt;
use crate::transport::wire::{self, UNEXPECTED, Unreadable, case};

/// Items of one page when a list is read to its end.
pub(crate) const PAGE_ITEMS: u32 = 500;

/// Declares methods of [`Client`] that send one command to the slot of their first argument.
///
/// Each method also takes `&self`, a `principal` of the table's type and a request `key`, and returns its value as
/// `Result<Answered<_>, Error>`. Its body builds the command, and the function after `=>` reads the reply.
macro_rules! commands {
    (
        principal: $principal:ty;
        $($(#[$doc:meta])* $vis:vis async fn $name:ident($id:ident: $id_type:ty $(, $argument:tt: $type:ty)* $(,)?)
            -> $value:ty $kind:block => $read:expr;)+
    ) => {$(
        $(#[$doc])*
        $vis async fn $name(
            &self,
            $id: $id_type,
            $($argument: $type,)*
            principal: $principal,
            key: rowlock_proto::RequestKey,
        ) -> Result<$crate::model::types::Answered<$value>, $crate::model::error::Error> {
            let kind = $kind;
            self.write($id.slot(), principal, key, kind, $read).await
        }
    )+};
}
pub(crate) use commands;

#[doc(hidden)]
impl Client {
    /// Returns how much one shard holds.
    pub async fn stats(&self, shard: ShardId) -> Result<Answered<ShardStats>, Error> {
        let kind = Query::ShardStats(v1::ShardStats {});
        self.read(self.slot_of(shard)?, kind, case!(Found::Stats)).await
    }

    /// Returns the cluster version in force in a shard. A command that needs a later one is refused with
    /// `upgrade-not-finalized`.
    pub async fn cluster_version(&self, shard: ShardId) -> Result<ClusterVersion, Error> {
        let kind = Query::GetClusterVersion(v1::GetClusterVersion {});
        let read = |found| match found {
            Found::ClusterVersion(number) => Ok(ClusterVersion::of(number)),
            _ => Err(UNEXPECTED),
        };
        Ok(self.read(self.slot_of(shard)?, kind, read).await?.value)
    }

    pub(crate) fn slot_of(&self, shard: ShardId) -> Result<Slot, Error> {
        let slot = self.shard_map().slot_of(shard.0);
        slot.ok_or_else(|| Error::unavailable(format!("there is no shard {shard}")))
    }

    /// Not an `async fn`, whose future would keep the hundreds of bytes of `kind` until it ends.
    pub(crate) fn write<T>(
        &self,
        slot: Slot,
        principal: impl Into<Principal>,
        key: RequestKey,
        kind: Kind,
        read: fn(Reply) -> Result<T, Unreadable>,
    ) -> impl Future<Output = Result<Answered<T>, Error>> {
        let command = wire::command(principal.into(), key, kind);

        // Within a request of several commands, the shard also records the command as one of its steps.
        let attempt = self.attempt().cloned().or_else(Attempt::current);
        let call = match &attempt {
            None => self.call(slot, &v1::call::Body::Command(command)),
            Some(attempt) => attempt.call(self, slot, command),
        };

        async move {
            if let Some(attempt) = &attempt {
                attempt.note_command();
            }
            let decided = call.await;
            if let (Some(attempt), Err(error)) = (&attempt, &decided) {
                attempt.note_error(error);
            }

            let (answer, at) = decided?;
            let reply = match answer.body {
                Some(v1::answer::Body::Reply(v1::Reply { kind: Some(reply) })) => read(reply),
                Some(
                    v1::answer::Body::Reply(v1::Reply { kind: None })
                    | v1::answer::Body::Result(_)
                    | v1::answer::Body::Refusal(_)
                    | v1::answer::Body::Retry(_),
                )
                | None => Err(UNEXPECTED),
            };

            match reply {
                Ok(value) => Ok(Answered { value, at }),
                Err(error) => {
                    // The command was sent, and its outcome is unknown.
                    tracing::error!(%error, "failed to decode the reply to a command");
                    Err(Error::Unknown)
                }
            }
        }
    }

    pub(crate) async fn read<T>(
        &self,
        slot: Slot,
        kind: Query,
        read: fn(Found) -> Result<T, Unreadable>,
    ) -> Result<Answered<T>, Error> {
        self.query(slot, false, kind, read).await
    }

    pub(crate) async fn query<T>(
        &self,
        slot: Slot,
        stale: bool,
        kind: Query,
        read: fn(Found) -> Result<T, Unreadable>,
    ) -> Result<Answered<T>, Error> {
        let (found, at) = self.send_query(slot, stale, kind).await?;
        match read(found) {
            Ok(value) => Ok(Answered { value, at }),
            Err(error) => Err(Error::unavailable(error.to_string())),
        }
    }

    /// The part of [`Self::query`] that is the same for all results. Its future is boxed, so that it is compiled
    /// once, and not in each caller's crate for each type of result.
    fn send_query(
        &self,
        slot: Slot,
        stale: bool,
        kind: Query,
    ) -> BoxFuture<'_, Result<(Found, Position), Error>> {
        Box::pin(async move {
            let age_max_ms = match self.reads() {
                Reads::FromReplicas(max) => {
                    Some(u32::try_from(max.as_millis()).unwrap_or(u32::MAX))
                }
                Reads::Linearizable | Reads::NotBefore { .. } => None,
            };
            let stale = stale || age_max_ms.is_some();
            let mut query = v1::Query { stale, age_max_ms, kind: Some(kind) };

            let ask = |query: &v1::Query| self.call(slot, &v1::call::Body::Query(query.clone()));
            let (mut answer, mut at) = match self.reads() {
                Reads::NotBefore { shard, index } => {
                    self.ask_not_before(slot, &query, (shard, index)).await?
                }
                Reads::Linearizable | Reads::FromReplicas(_) => ask(&query).await?,
            };

            if age_max_ms.is_some_and(|max_ms| max_ms > 0) {
                if self.freshness().is_behind(slot, at.revision) {
                    // This replica is behind the one that answered before, so ask for the current state. If no node can
                    // give it, the old answer is the best available.
                    let current = v1::Query { age_max_ms: Some(0), ..query.clone() };
                    if let Ok(newer) = ask(&current).await {
                        ((answer, at), query) = (newer, current);
                        self.freshness().record_current_read(slot, at.revision);
                    }
                }
                self.freshness().record_read(slot, at.revision);
            }

            // The answer to a query for the current state was confirmed by a round among the replicas: nothing is missing.
            at.age_ms = at.age_ms.filter(|_| stale && query.age_max_ms != Some(0));

            match answer.body {
                Some(v1::answer::Body::Result(v1::QueryReply { kind: Some(found) })) => {
                    Ok((found, at))
                }
                Some(
                    v1::answer::Body::Result(v1::QueryReply { kind: None })
                    | v1::answer::Body::Reply(_)
                    | v1::answer::Body::Refusal(_)
                    | v1::answer::Body::Retry(_),
                )
                | None => Err(Error::unavailable(UNEXPECTED.to_string())),
            }
        })
    }

    /// Asks the presumed leader for its state as it is. If that lacks the entry at `index`, sends `query` itself.
    async fn ask_not_before(
        &self,
        slot: Slot,
        query: &v1::Query,
        (shard, index): (u32, u64),
    ) -> Result<(Decided, Position), Error> {
        let ask = |query: v1::Query| self.call(slot, &v1::call::Body::Query(query));
        let unconfirmed = ask(v1::Query { stale: true, ..query.clone() }).await;

        // P9: replicas apply only committed entries, so any that has reached the index has all earlier changes too.
        let has_entry = |at: &Position| at.shard == shard && at.index >= index;
        let is_final = match &unconfirmed {
            Ok((_, at)) => has_entry(at),
            Err(Error::Refused(refusal)) => refusal.at.as_deref().is_some_and(has_entry),
            Err(Error::Unknown | Error::Unavailable { .. }) => true,
        };
        if is_final { unconfirmed } else { ask(query.clone()).await }
    }
}
