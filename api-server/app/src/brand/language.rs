//! Chooses the language of emails and printed tickets: that of the purchase, or else the organisation's.

use std::time::Duration;

use api_base::i18n::Language;
use rowlock_client::attributes::Attributes;
use rowlock_client::types::{Booking, Event};
use rowlock_facts::attributes::keys::booking::LANGUAGE;
use rowlock_facts::attributes::{AttributesOf, Patch};
use rowlock_proto::RequestKey;
use tokio::time::timeout;

use crate::app::App;

/// Timeout for reading or storing a language, after which emails and tickets use the fallback.
const CHOICE_TIME_MAX: Duration = Duration::from_secs(2);

/// Returns the language that the event's organisation has chosen. Returns `None` if it has chosen none, or can't be
/// read now.
async fn chosen_language(app: &App, event: &Event) -> Option<Language> {
    let asked = app.members.get(&app.inventory, event.spec.organisation?);
    let found = timeout(CHOICE_TIME_MAX, asked).await;
    Language::parse(&found.ok()?.ok()??.language)
}

/// `known` are the booking's attributes, if they were read with it.
async fn purchase_language(
    app: &App,
    booking: &Booking,
    known: Option<&Attributes>,
) -> Option<Language> {
    let attributes = match known {
        Some(known) => AttributesOf::from_stored(known.clone()),
        None => app.attributes_or_empty(booking.id).await,
    };
    attributes.parse_or_log(LANGUAGE, Language::parse)
}

/// Returns the language of emails about an event, whose recipients' language is unknown.
pub async fn email_language(app: &App, event: &Event) -> Language {
    chosen_language(app, event).await.unwrap_or_else(|| Language::of_venue(event))
}

/// Returns the language of emails and SMS about an order, whose attributes may be `known`.
pub async fn order_language(
    app: &App,
    event: &Event,
    booking: &Booking,
    known: Option<&Attributes>,
) -> Language {
    match purchase_language(app, booking, known).await {
        Some(language) => language,
        None => email_language(app, event).await,
    }
}

/// Returns the language of downloaded tickets. It is the current request's if neither the purchase nor the organisation
/// has one.
pub async fn print_language(
    app: &App,
    event: &Event,
    booking: &Booking,
    known: Option<&Attributes>,
) -> Language {
    match purchase_language(app, booking, known).await {
        Some(language) => language,
        None => chosen_language(app, event).await.unwrap_or_else(Language::current),
    }
}

/// Stores the language of the current request with a hold that is about to be paid. That takes a log entry, so it is
/// skipped where the fallback gives the same.
pub(crate) async fn note_purchase(app: &App, event: &Event, booking: &Booking, key: RequestKey) {
    let Some(language) = Language::asked_for() else { return };
    // An earlier attempt may have stored another language.
    if booking.attempt > 0 || language != email_language(app, event).await {
        store(app, booking, language, key).await;
    }
}

/// Gives an order the language of the one that it replaces. Call it before the sale.
pub async fn carry_over(app: &App, old: &Booking, new: &Booking, key: RequestKey) {
    if let Some(language) = purchase_language(app, old, None).await {
        store(app, new, language, key).await;
    }
}

/// A sale must not fail for its language, so errors are ignored.
async fn store(app: &App, booking: &Booking, language: Language, key: RequestKey) {
    let patch = Patch::default().set(LANGUAGE, language.tag().to_owned());
    let stored = Box::pin(app.set_attributes(booking.id, patch, booking.user, key));
    drop(timeout(CHOICE_TIME_MAX, stored).await);
}
