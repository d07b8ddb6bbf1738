//! Descriptive data of events, venues, organisations, bookings and names. Each feature declares its own keys.
//!
//! Under cluster version 1 all attributes are empty, and can't be set.

use rowlock_proto::RequestKey;
use std::sync::Arc;
use std::time::Duration;

pub use rowlock_client::attributes::{AttributePatch, Attributes, Holder};
use rowlock_client::types::{Event, EventId};
use rowlock_client::{Error, Principal};

use crate::app::App;

/// Longest wait for attributes that a page or an email can do without.
pub(crate) const OPTIONAL_TIME_MAX: Duration = Duration::from_secs(2);

impl App {
    /// Returns cached attributes. A change on another server shows as soon as the feed reports it; that of a name within
    /// five seconds.
    pub async fn attributes(&self, holder: impl Into<Holder>) -> Result<Arc<Attributes>, Error> {
        let holder: Holder = holder.into();
        self.attribute_cache.get(&self.inventory, holder).await
    }

    /// Returns cached attributes, or none if they can't be read now.
    pub async fn attributes_or_empty(&self, holder: impl Into<Holder>) -> Arc<Attributes> {
        let holder: Holder = holder.into();
        let found = tokio::time::timeout(OPTIONAL_TIME_MAX, self.attributes(holder)).await;
        found.ok().and_then(Result::ok).unwrap_or_default()
    }

    /// Reads attributes from the cluster, with every change that was acknowledged before.
    pub async fn fresh_attributes(
        &self,
        holder: impl Into<Holder>,
    ) -> Result<Arc<Attributes>, Error> {
        let holder: Holder = holder.into();
        self.inventory.attributes(holder).await.map(Arc::new)
    }

    /// Applies a patch. The caller must have checked that `principal` may do so.
    pub async fn set_attributes(
        &self,
        holder: impl Into<Holder>,
        patch: AttributePatch,
        principal: impl Into<Principal>,
        key: RequestKey,
    ) -> Result<(), Error> {
        let (holder, principal): (Holder, Principal) = (holder.into(), principal.into());
        if patch.is_empty() {
            return Ok(());
        }
        let written = self.inventory.set_attributes(holder, patch, principal, key).await;
        // A patch with an unknown outcome may have been applied, too.
        self.attribute_cache.invalidate(holder);
        written?;
        if let Holder::Event(event) = holder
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
        let attributes = self.inventory.attributes(event.id.into()).await?;
        self.index.put(event, &attributes, revision);
        Ok(())
    }
}
