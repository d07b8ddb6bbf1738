//! The history of an event's prices and settings, so that a mistake can be traced to its author and corrected.
//!
//! No rule records its own edit. `apply_once`, which runs every request of an organiser, compares the settings before and
//! after the rule (`values.rs`), so a new command is covered without further code.
//!
//! Must not: influence an answer. No rule reads the history.
//!
//! Invariant: the history is at most [`HISTORY_BYTES_MAX`] long.

mod values;

use rowlock_types::Answer;
use rowlock_types::terms::settings_history::{
    SettingChange, SettingValue, SettingsEdit, SettingsHistory,
};

use self::values::Values;
use super::context::Context;
use crate::record_key::RecordKey;

/// Room for about 700 changes of a price. The record is written as a whole, so it must stay small.
const HISTORY_BYTES_MAX: usize = 64 * 1_024;
/// Room for the prices of the largest seat map. One command can change thousands of values, and must neither exceed the
/// history's bound nor push out all that came before.
const EDIT_BYTES_MAX: usize = HISTORY_BYTES_MAX / 2;
/// The size that a change counts for besides its texts. It is no `size_of`, which may differ between replicas.
const CHANGE_BYTES: usize = 88;

impl Context<'_> {
    /// Runs `rule`, and adds the settings that it has changed to the event's history.
    pub(crate) fn record_settings(&mut self, rule: impl FnOnce(&mut Self) -> Answer) -> Answer {
        if !self.outbox.rules().keeps_settings_history() {
            return rule(self);
        }

        let old_values = Values::of(self.event);
        let old_revision = self.outbox.revision;
        let answer = rule(self);

        let changes = old_values.changes_to(Values::of(self.event));
        if changes.is_empty() {
            return answer;
        }

        let is_in_feed = self.outbox.revision != old_revision;
        let edit = SettingsEdit {
            revision: if is_in_feed { self.outbox.revision } else { 0 },
            time_ms: self.outbox.clock.now_ms,
            user: self.outbox.principal,
            changes: truncate(changes),
        };
        append(&mut self.event.settings_history, edit);
        self.outbox.touch(RecordKey::SettingsHistory(self.event.no()));
        answer
    }
}

/// Keeps the changes that fit one edit, followed by the number of the others. The event's own settings come first.
fn truncate(mut changes: Vec<SettingChange>) -> Vec<SettingChange> {
    let mut bytes = 0;
    let fits = |change: &&SettingChange| {
        bytes += change_bytes(change);
        bytes <= EDIT_BYTES_MAX
    };
    let kept = changes.iter().take_while(fits).count();

    let omitted = changes.len() - kept;
    if omitted > 0 {
        changes.truncate(kept);
        changes.push(SettingChange {
            setting: "number of further values that are not kept".to_owned(),
            subject: String::new(),
            category: None,
            old: None,
            new: Some(SettingValue::Number(omitted as u64)),
        });
        changes.shrink_to_fit();
    }
    changes
}

/// Adds an edit, and drops the oldest ones until the history is within its bound.
fn append(history: &mut SettingsHistory, edit: SettingsEdit) {
    let mut bytes = edit_bytes(&edit);
    let fits = |older: &&SettingsEdit| {
        bytes += edit_bytes(older);
        bytes <= HISTORY_BYTES_MAX
    };
    let kept = history.edits.iter().rev().take_while(fits).count();

    let dropped = history.edits.len() - kept;
    history.edits.drain(..dropped);
    history.dropped += dropped as u64;
    history.edits.push(edit);
}

/// Returns the size by which a history is bounded, which is close to its size in memory.
pub(crate) fn history_bytes(history: &SettingsHistory) -> usize {
    history.edits.iter().map(edit_bytes).sum()
}

fn edit_bytes(edit: &SettingsEdit) -> usize {
    edit.changes.iter().map(change_bytes).sum()
}

fn change_bytes(change: &SettingChange) -> usize {
    let text_bytes = |value: Option<&SettingValue>| {
        if let Some(SettingValue::Text(text)) = value { text.len() } else { 0 }
    };
    let names = change.setting.len() + change.subject.len();
    CHANGE_BYTES + names + text_bytes(change.old.as_ref()) + text_bytes(change.new.as_ref())
}
