//! Chooses the language of emails and printed tickets for an event.

use std::time::Duration;

use api_base::i18n::Language;
use rowlock_client::types::Event;

use crate::app::App;

/// Timeout for reading the language that an organisation has chosen, after which emails and tickets use the fallback.
const CHOICE_TIME_MAX: Duration = Duration::from_secs(2);

/// Returns the language that the event's organisation has chosen. Returns `None` if it has chosen none, or can't be
/// read now.
async fn chosen_language(app: &App, event: &Event) -> Option<Language> {
    let asked = app.members.get(&app.inventory, event.spec.organisation?);
    let found = tokio::time::timeout(CHOICE_TIME_MAX, asked).await;
    Language::parse(&found.ok()?.ok()??.language)
}

/// Returns the language of emails about an event, whose recipients' language is unknown.
pub async fn email_language(app: &App, event: &Event) -> Language {
    chosen_language(app, event).await.unwrap_or_else(|| Language::of_venue(event))
}

/// Returns the language of printed tickets: the organisation's choice, or else the language of the current request.
pub async fn print_language(app: &App, event: &Event) -> Language {
    chosen_language(app, event).await.unwrap_or_else(Language::current)
}
