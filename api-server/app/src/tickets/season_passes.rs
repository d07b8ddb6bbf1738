//! Season cards as passes for Apple Wallet and Google Wallet.

use api_base::problem::Problem;
use api_base::query::Query;
use api_base::ticket_days::Attendance;
use api_base::time;
use api_documents::tickets::pass_period::PassPeriod;
use api_documents::tickets::wallet::PassDetails;
use rowlock_client::ledger::Ledger;
use rowlock_client::types::{Booking, Event};
use rowlock_proto::ErrorCode;
use rowlock_proto::shard::hash64;

use crate::app::App;
use crate::brand::language::print_language;
use crate::identity::caller::Caller;
use crate::seasons::cards::SeasonCards;
use crate::seasons::no_season_ticket;
use crate::tickets::downloads::{WalletPass, apple_pass, google_link};
use crate::tickets::printed::Printer;
use crate::tickets::season_cards::printed;

/// Returns the pass that the query's `format` and `card` name, if the caller may see that card.
pub async fn pass(
    app: &App,
    (own, ledger): (&Booking, &Ledger),
    caller: &Caller,
    query: &Query,
) -> Result<WalletPass, Problem> {
    let is_apple = match query.get("format") {
        Some("apple-wallet") => true,
        Some("google-wallet") => false,
        _ => return Err(Problem::field("format", "must be apple-wallet or google-wallet")),
    };
    let number = query.get("card").unwrap_or("0").parse::<u32>().ok();
    let number = number.ok_or_else(|| Problem::field("card", "must be the number of a card"))?;

    let season = SeasonCards::read(app, own, ledger).await?.ok_or_else(no_season_ticket)?;
    // While cards are being replaced, the newest version comes last.
    let card = season.shown_to(caller).into_iter().rfind(|card| card.number == number);
    let card = card.ok_or_else(|| {
        let detail = "there is no such card to show: it is unpaid, no longer valid, or was bought online by somebody else";
        Problem::new(ErrorCode::BookingStateConflict, detail)
    })?;
    let (first, last) = card.dates.first().zip(card.dates.last()).ok_or_else(Problem::internal)?;

    let event = Event::clone(&*app.cached_event(own.event).await?);
    let language = print_language(app, &event, own, None).await;
    let printer = Box::pin(Printer::read(app, event, own.clone())).await?;
    let mut printed = language.sync_scope(|| printed(card, &season.ticket, &printer));
    printed.ticket = format!("{}-{number}", season.ticket.lead().id);
    if !is_apple {
        // Google never updates a pass that exists, so another seat needs another id.
        let seat = format!("{} {} {}", card.seat.section, card.seat.row, card.seat.seat_number);
        printed.ticket = format!("{}-{:04x}", printed.ticket, hash64(seat.as_bytes()) >> 48);
    }

    let local = |ms| time::local_rfc3339(ms, &first.spec.time_zone);
    let attendances: Vec<_> = card
        .dates
        .iter()
        .map(|date| Attendance { starts_ms: date.spec.date_ms, duration_ms: date.life.lasts_ms })
        .collect();
    let details = PassDetails {
        // Google shows the same period on all passes of one event, and late subscribers have a shorter one.
        event: format!("{}.{}.{}", season.ticket.record.season, first.id, last.id),
        period: PassPeriod::new(&attendances, local),
        has_own_days: true,
        version: card.version,
        printed: &printed,
    };
    if is_apple {
        apple_pass(app, details).await.map(WalletPass::File)
    } else {
        google_link(app, &details).await.map(WalletPass::Link)
    }
}
