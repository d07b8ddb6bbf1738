//! The message about a form whose outcome differs from date to date.

use api_base::time;
use rowlock_client::types::Event;

use crate::layout::template::to_sentence;

pub(super) fn when(event: &Event) -> String {
    time::display_at_venue(event.spec.date_ms, &event.spec.time_zone)
}

/// Each sentence with the dates that it is about. It is said once for them all, since a message must fit into a cookie.
#[derive(Debug, Default)]
pub(crate) struct DateNotes(Vec<(String, Vec<String>)>);

impl DateNotes {
    pub(crate) fn add(&mut self, event: &Event, sentence: &str) {
        let sentence = to_sentence(sentence);
        match self.0.iter_mut().find(|(known, _)| *known == sentence) {
            Some((_, dates)) => dates.push(when(event)),
            None => self.0.push((sentence, vec![when(event)])),
        }
    }

    /// Returns the message; empty if there are no notes.
    pub(crate) fn text(&self) -> String {
        let notes =
            self.0.iter().map(|(sentence, dates)| format!("{}: {sentence}", dates.join("; ")));
        Vec::from_iter(notes).join(" ")
    }
}
