//! The old and new values of an event's prices and settings, which the cluster keeps beside the change feed.

use anyhow::Context as _;
use rowlock_client::Client;
use rowlock_client::settings_history::{SettingChange, SettingValue, SettingsHistory};
use rowlock_client::types::{ErrorCode, EventId};
use rowlock_cluster_base::context::Context;
use serde::Serialize;

use super::words::{Words, duration, percent, quoted};

/// The latest changes of an event's settings.
#[derive(Debug, Serialize)]
pub struct Settings {
    pub event: String,
    /// The oldest first.
    pub changes: Vec<SettingLine>,
    /// Number of older edits that the cluster no longer has.
    pub dropped: u64,
}

#[derive(Debug, Serialize)]
pub struct SettingLine {
    /// Missing for a setting whose changes are not in the feed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<u64>,
    pub time_ms: u64,
    pub principal: String,
    pub setting: String,
    /// In words. `None` means that the setting had no value.
    pub old: Option<String>,
    pub new: Option<String>,
}

/// Lists the changes of an event's settings. It needs no feed, so it also works after compaction or a restore.
pub async fn read(context: &Context, event: EventId) -> anyhow::Result<Settings> {
    let (words, history) = read_with_words(&context.connect().await?, event).await?;

    let mut changes = Vec::new();
    for edit in &history.edits {
        changes.extend(edit.changes.iter().map(|change| SettingLine {
            revision: (edit.revision != 0).then_some(edit.revision),
            time_ms: edit.time_ms,
            principal: edit.user.to_string(),
            setting: words.setting(change),
            old: change.old.as_ref().map(|old| words.value(old)),
            new: change.new.as_ref().map(|new| words.value(new)),
        }));
    }
    Ok(Settings { event: event.to_string(), changes, dropped: history.dropped })
}

/// Reads an event's history of settings, and what is needed to put it into words.
pub(super) async fn read_with_words(
    client: &Client,
    id: EventId,
) -> anyhow::Result<(Words, SettingsHistory)> {
    let event = client.event(id).await.context("read the event")?.value;
    let map = client.seat_map_of(&event).await.context("read the event's seat map")?;

    let history = match client.settings_history(id).await {
        Ok(history) => history.value,
        // A node of 0.3.0 does not know the query. While it runs, the cluster version is too low for a history.
        Err(error) if error.code() == Some(ErrorCode::Malformed) => SettingsHistory::default(),
        Err(error) => return Err(error).context("read the history of the event's settings"),
    };
    Ok((Words::new(&event.spec, map), history))
}

impl Words {
    /// Returns a sentence with the old and the new value.
    pub fn setting_sentence(&self, change: &SettingChange) -> String {
        let setting = self.setting(change);
        let [old, new] =
            [&change.old, &change.new].map(|value| value.as_ref().map(|value| self.value(value)));

        match (old, new) {
            (Some(old), Some(new)) => format!("The {setting} went from {old} to {new}."),
            (None, Some(new)) => format!("The {setting} was set to {new}."),
            (Some(old), None) => format!("The {setting} was {old}, and was removed."),
            (None, None) => format!("The {setting} was changed."),
        }
    }

    fn setting(&self, change: &SettingChange) -> String {
        let mut name = change.setting.clone();
        if !change.subject.is_empty() {
            name = format!("{name} {}", quoted(&change.subject));
        }
        if let Some(category) = change.category {
            name = format!("{name} in the category {}", self.category(category));
        }
        name
    }

    fn value(&self, value: &SettingValue) -> String {
        match value {
            SettingValue::Text(text) => quoted(text),
            SettingValue::Number(number) => number.to_string(),
            SettingValue::Amount(minor) => self.amount(*minor),
            SettingValue::TimeMs(ms) => self.time(*ms),
            SettingValue::DurationMs(ms) => duration(*ms),
            SettingValue::Share(thousandths) => percent(*thousandths),
            SettingValue::Flag(true) => "on".to_owned(),
            SettingValue::Flag(false) => "off".to_owned(),
        }
    }
}
