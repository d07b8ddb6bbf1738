//! Reads and writes attributes through the cache. [`rowlock_facts::attributes::keys`] declares their keys.

use rowlock_client::attributes::Holder as StoredHolder;
use rowlock_facts::attributes::{self, AttributesOf, Holder, Patch};
use rowlock_proto::RequestKey;
use std::time::Duration;

pub use rowlock_client::attributes::Attributes;
use rowlock_client::types::{Event, EventId};
use rowlock_client::{Error, Principal};

use crate::app::App;
use crate::app::as_indexed::as_indexed;

/// Longest wait for attributes that a page or an email can do without.
pub(crate) const OPTIONAL_TIME_MAX: Duration = Duration::from_secs(2);

impl App {
    /// Returns cached attributes. A change on another server shows as soon as the feed reports it; that of a name within
    /// five seconds.
    pub async fn attributes<H: Holder>(&self, holder: H) -> Result<AttributesOf<H>, Error> {
        self.attribute_cache
            .get(&self.inventory, holder.stored())
            .await
            .map(AttributesOf::from_stored)
    }

    /// Returns cached attributes, or none if they can't be read now.
    pub async fn attributes_or_empty<H: Holder>(&self, holder: H) -> AttributesOf<H> {
        let found = tokio::time::timeout(OPTIONAL_TIME_MAX, self.attributes(holder)).await;
        found.ok().and_then(Result::ok).unwrap_or_default()
    }

    /// Reads attributes from the cluster, with every change that was acknowledged before.
    pub async fn fresh_attributes<H: Holder>(&self, holder: H) -> Result<AttributesOf<H>, Error> {
        attributes::read(&self.inventory, holder).await
    }

    /// Applies a patch. The caller must have checked that `principal` may do so.
    pub async fn set_attributes<H: Holder>(
        &self,
        holder: H,
        patch: Patch<H>,
        principal: impl Into<Principal>,
        key: RequestKey,
    ) -> Result<(), Error> {
        let principal: Principal = principal.into();
        if patch.is_empty() {
            return Ok(());
        }
        let written = attributes::write(&self.inventory, holder, patch, principal, key).await;
        // A patch with an unknown outcome may have been applied, too.
        self.attribute_cache.invalidate(holder.stored());
        written?;
        if let StoredHolder::Event(event) = holder.stored()
            && let Err(error) = self.reindex(event).await
        {
            tracing::debug!(%event, %error, "failed to index new attributes; the change feed will index them later");
        }
        Ok(())
    }

    async fn reindex(&self, event: EventId) -> Result<(), Error> {
        let found = self.inventory.event(event).await?;
        self.put_into_index(found.value, found.at.revision).await
    }

    /// Indexes an event that was read at `revision`, with attributes that are at least as new.
    pub async fn put_into_index(&self, event: Event, revision: u64) -> Result<(), Error> {
        let attributes = self.fresh_attributes(event.id).await?;
        let event = as_indexed(self, &self.inventory, event).await?;
        self.index.put(event, &attributes, revision);
        Ok(())
    }
}
