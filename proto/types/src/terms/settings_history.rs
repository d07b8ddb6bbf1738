//! The old and new values of an event's prices and settings.
//!
//! The change feed says only that an event has changed, and its messages can't gain fields: released auditors hash the
//! fields that they know. So each event keeps its latest edits in a record, which an audit joins to the feed by revision.

use bincode::{Decode, Encode};
use rowlock_proto::ids::UserId;

use crate::wire::{FromWire, IntoWire};

/// The latest edits of an event. It is empty until cluster version 5.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = SettingsHistory)]
pub struct SettingsHistory {
    /// The oldest first. None is without changes.
    pub edits: Vec<SettingsEdit>,
    /// Number of older edits that were dropped to make room.
    pub dropped: u64,
}

/// The settings that one command has changed.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = SettingsEdit)]
pub struct SettingsEdit {
    /// Revision of the command's last change in the feed, or 0 if it made none.
    pub revision: u64,
    pub time_ms: u64,
    pub user: UserId,
    pub changes: Vec<SettingChange>,
}

#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = SettingChange)]
pub struct SettingChange {
    /// The setting's name in English, such as `price` or `size of the capacity`.
    pub setting: String,
    /// Name of the ticket type, fee, tax, capacity or channel that has the setting. Empty for the event's own.
    pub subject: String,
    /// Index of the seat map's category, if the setting has a value for each.
    pub category: Option<u32>,
    /// `None` means that the setting had no value, such as a limit that was off or a fee that did not exist.
    pub old: Option<SettingValue>,
    pub new: Option<SettingValue>,
}

// The order of the variants is the stored format.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = SettingValue)]
pub enum SettingValue {
    /// Of a long text, only the part around the first difference is kept. An ellipsis marks each cut.
    Text(String),
    Number(u64),
    /// Minor units of the event's currency.
    Amount(u64),
    TimeMs(u64),
    DurationMs(u64),
    /// Thousandths of a percent.
    Share(u64),
    Flag(bool),
}
