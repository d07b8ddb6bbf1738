//! The old and new values of an event's prices and settings.

use rowlock_proto::v1::query::Kind as Ask;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::{EventId, v1};
pub use rowlock_types::terms::settings_history::{
    SettingChange, SettingValue, SettingsEdit, SettingsHistory,
};

use crate::model::error::Error;
use crate::model::types::Answered;
use crate::transport::client::Client;
use crate::transport::wire::{IntoWire, case};

#[doc(hidden)]
impl Client {
    /// Returns the latest edits of an event's prices and settings. A node of 0.3.0 refuses the query as malformed.
    pub async fn settings_history(
        &self,
        event: EventId,
    ) -> Result<Answered<SettingsHistory>, Error> {
        let query = Ask::GetSettingsHistory(v1::GetSettingsHistory { event: event.into_wire() });
        self.read(event.slot(), query, case!(Found::SettingsHistory)).await
    }
}
