//! The emails of a season ticket: the offer to renew it, its end, and its cards.

use std::collections::BTreeMap;

use api_base::email::{Attachment, Email};
use api_base::i18n::{many, t};
use api_base::{money, time};
use api_documents::pdf::Logo;
use api_documents::tickets::pdf::PageSize;
use api_documents::tickets::printed::PrintedTicket;
use api_domain::owner::StoredOrder;
use api_domain::places::{PlaceKind, places};
use rowlock_client::types::{BookingState, Event, EventState};

use super::words::{Words, recall_sentence};
use super::{CODES_MAX, Notification, PDF};
use crate::app::App;
use crate::auth::orders;
use crate::brand::email_body::{self, Block, Row};
use crate::events::refund_rule;
use crate::money::bill::tax_name;
use crate::notify::purchases::date_line;
use crate::notify::trigger::{News, Trigger};
use crate::seasons::cards::{Card, SeasonCards};
use crate::seasons::holds;
use crate::seasons::renewal_terms::RenewalTerms;
use crate::tickets::printed::Printer;
use crate::tickets::season_cards;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

impl Notification<'_> {
    fn season_email(
        &self,
        email: Email,
        mut blocks: Vec<Block>,
        (order, printer): (&StoredOrder, &Printer),
    ) -> Email {
        let rule = refund_rule::text(order, &printer.event);
        blocks.extend(self.small_print(printer, self.trigger.delivers_tickets(), Some(rule)));
        email_body::write(
            email,
            &blocks,
            (printer.organiser(), &printer.brand, printer.logo.as_ref()),
        )
    }
}

fn buyer_name(order: &StoredOrder) -> &str {
    order.extras.buyer.as_deref().map_or("", |buyer| buyer.name.as_str())
}

fn name_and_time(date: &Event) -> Row {
    (date.spec.name.clone(), time::display_at_venue(date.spec.date_ms, &date.spec.time_zone))
}

fn greeting(order: &StoredOrder) -> Block {
    let name = buyer_name(order);
    Block::Text(if name.is_empty() { t!("Hello,").to_owned() } else { t!("Hello {0},", name) })
}

/// Lists the subscriber's own places, even if the first date has a substitute for one.
fn own_places(order: &StoredOrder, printer: &Printer) -> Block {
    let own = order.ledger.season.as_deref().into_iter().flat_map(holds::places);
    Block::List(own.map(|place| printer.place_of_kind(place)).collect())
}

fn substitute_note(
    printer: &Printer,
    date: &Event,
    (own, substitute): (PlaceKind, PlaceKind),
) -> Block {
    let when = time::display_at_venue(date.spec.date_ms, &date.spec.time_zone);
    let (own, substitute) = (printer.place_of_kind(own), printer.place_of_kind(substitute));
    Block::Text(t!("On {0}, you have {1} instead of {2}.", when, substitute, own))
}

/// Names each place with its concession. Equal standing places share a line.
fn place_lines(terms: &RenewalTerms, printer: &Printer) -> Vec<String> {
    let places = terms.typed_places();
    let mut lines = Vec::new();
    for (index, typed) in places.iter().enumerate() {
        if places.iter().take(index).any(|earlier| earlier == typed) {
            continue;
        }

        let (place, concession) = (printer.place_of_kind(typed.0), &typed.1);
        let line = if concession.is_empty() { place } else { format!("{place} · {concession}") };
        let count = places.iter().filter(|&other| other == typed).count();
        lines.push(if count > 1 { format!("{count} × {line}") } else { line });
    }
    lines
}

/// Lists the places that a renewal offers, and then each substitute with its date.
fn offered_places(terms: &RenewalTerms, printer: &Printer) -> Vec<Block> {
    let mut blocks = vec![Block::List(place_lines(terms, printer))];

    let season = terms.priced_season();
    for date in season.remaining() {
        for (&own, held) in terms.seats.iter().zip(terms.seats_on(date.id)) {
            if own != held {
                let seats = (PlaceKind::Seat(own), PlaceKind::Seat(held));
                blocks.push(substitute_note(printer, date, seats));
            }
        }
    }
    blocks
}

/// Rounds to the nearest day, since a reminder for three days before the deadline is sent a little later than that.
fn time_left(left_ms: u64) -> String {
    if left_ms < DAY_MS {
        return t!("Less than a day left to renew").to_owned();
    }
    let days = (left_ms + DAY_MS / 2) / DAY_MS;
    many!(days, "{0} day left to renew", "{0} days left to renew")
}

/// Writes the offer of a renewal, with the organiser's `message`. `singles` is the price of single tickets for its places.
pub(in crate::notify) fn renewal_email(
    app: &App,
    to: String,
    terms: &RenewalTerms,
    (order, printer): (&StoredOrder, &Printer),
    (news, message): (Option<News>, Option<String>),
    (posters, singles): (Vec<Logo>, Option<u64>),
) -> Option<Email> {
    let Printer { event, brand, .. } = printer;
    let season = terms.priced_season();
    let shares = season.remaining().flat_map(|date| terms.priced(date));
    let total: u64 = shares.map(|share| share.price).sum();
    let price = money::display(total, &order.currency);
    let (dates, has_added_tax) =
        (season.remaining().count(), order.total > places(order).map(|it| it.price).sum());
    let renew = t!("Renew your season ticket");
    let zone = &event.spec.time_zone;
    let (subject, heading, intro) = match news {
        Some(News::Changed { .. } | News::Repriced { .. }) => {
            let changed = t!("Your renewal has changed");
            let intro = if matches!(news, Some(News::Changed { has_lost_date: true, .. })) {
                t!(
                    "A date of this season is cancelled. Your offer is now for the other dates, at the price below."
                )
            } else {
                t!("We have changed your offer. These are its seats, price and deadline.")
            };
            (changed.to_owned(), changed.to_owned(), Some(intro.to_owned()))
        }
        Some(News::Reminder { .. }) => (
            t!("Reminder to renew by {0}", time::display_day(order.expires_ms, zone)),
            time_left(order.expires_ms.saturating_sub(season.now_ms)),
            message,
        ),
        Some(News::Lapsed { .. } | News::TooFewDates | News::Withdrawn { .. }) | None => {
            (renew.to_owned(), renew.to_owned(), message)
        }
    };

    let mut blocks = vec![Block::Heading(heading), greeting(order)];
    // A reminder repeats the message, so its deadline and button come first.
    let is_reminder = matches!(news, Some(News::Reminder { .. }));
    let (before, after) = if is_reminder { (None, intro) } else { (intro, None) };
    blocks.extend(before.map(Block::Text));

    blocks.push(Block::Event(season.name.clone(), vec![printer.location()]));
    blocks.extend(offered_places(terms, printer));
    blocks.push(Block::Price(if has_added_tax {
        t!("{0} for {1} dates, plus tax", price, dates)
    } else {
        t!("{0} for {1} dates", price, dates)
    }));

    blocks.extend([
        Block::Strong(t!(
            "We are keeping your seats until {0}. After that, they go on sale.",
            time::display(order.expires_ms, &event.spec.time_zone)
        )),
        Block::Button(
            renew,
            format!("{}/orders/{}", brand.base_url, orders::current_token(app, order)?),
        ),
        Block::Text(
            t!("On the same page you can choose other seats, keep fewer, or decline.").to_owned(),
        ),
    ]);
    blocks.extend(after.map(Block::Text));

    // The single tickets' price has the added taxes, so it can't be compared with a price that lacks them.
    if let Some(singles) = singles.filter(|singles| *singles > total && !has_added_tax) {
        let saving = money::display_short(singles - total, &order.currency);
        blocks.push(Block::Text(t!("You save {0} on full-price single tickets.", saving)));
    }
    blocks.extend([
        Block::Subheading(t!("Dates of this season")),
        Block::Collage(posters),
        Block::Dates(season.remaining().map(|it| name_and_time(it)).collect()),
    ]);

    let email = Email { to, subject: format!("{subject}: {}", season.name), ..Email::default() };
    Some(
        Notification::new(app, Trigger::Offered, (order, event), order.user, &brand.base_url)
            .season_email(email, blocks, (order, printer)),
    )
}

/// Writes an email about a renewal that has ended unpaid. `paragraphs` say why.
fn ended_renewal_email(
    app: &App,
    to: String,
    (order, printer): (&StoredOrder, &Printer),
    heading: &str,
    paragraphs: Vec<String>,
) -> Email {
    let Printer { event, brand, .. } = printer;
    let season = &order.extras.channel;

    let mut blocks = vec![Block::Heading(heading.to_owned()), greeting(order)];
    blocks.extend(paragraphs.into_iter().map(Block::Text));
    blocks.extend([
        Block::Event(season.clone(), vec![printer.location()]),
        own_places(order, printer),
    ]);
    let notification =
        Notification::new(app, Trigger::Offered, (order, event), order.user, &brand.base_url);
    blocks.extend(notification.small_print(printer, false, None));

    let email = Email { to, subject: format!("{heading}: {season}"), ..Email::default() };
    email_body::write(email, &blocks, (printer.organiser(), brand, printer.logo.as_ref()))
}

pub(in crate::notify) fn lapse_email(
    app: &App,
    to: String,
    (order, printer): (&StoredOrder, &Printer),
) -> Email {
    let heading = t!("Your renewal has expired");
    let reason = t!(
        "We kept your seats until {0}. If you still want them, contact the box office.",
        time::display(order.expires_ms, &printer.event.spec.time_zone)
    );
    ended_renewal_email(app, to, (order, printer), heading, vec![reason])
}

pub(in crate::notify) fn too_few_dates_email(
    app: &App,
    to: String,
    (order, printer): (&StoredOrder, &Printer),
) -> Email {
    let heading = t!("Your renewal has ended");
    let reason = t!(
        "After a cancellation, too few dates remain for a season ticket. If a date still takes place, you can buy single tickets for it."
    );
    let paragraphs = vec![reason.to_owned(), t!("You haven't been charged.").to_owned()];
    ended_renewal_email(app, to, (order, printer), heading, paragraphs)
}

pub(in crate::notify) fn withdrawal_email(
    app: &App,
    to: String,
    renewal: (&StoredOrder, &Printer),
) -> Email {
    let reason = t!("The box office has withdrawn this offer, so you can't pay for it any more.");
    ended_by_staff_email(app, to, renewal, reason)
}

pub(in crate::notify) fn deleted_season_email(
    app: &App,
    to: String,
    renewal: (&StoredOrder, &Printer),
) -> Email {
    let reason = t!("This season ticket is no longer offered, so you can't pay for it any more.");
    ended_by_staff_email(app, to, renewal, reason)
}

fn ended_by_staff_email(
    app: &App,
    to: String,
    renewal: (&StoredOrder, &Printer),
    reason: &str,
) -> Email {
    // Staff also end an offer to replace it, and the new one may arrive first.
    let newer = t!("If you get a newer offer, this does not affect it.");
    let paragraphs = [reason, t!("You haven't been charged."), newer].map(str::to_owned).to_vec();
    ended_renewal_email(app, to, renewal, t!("Your renewal was withdrawn"), paragraphs)
}

/// Names the first date that is to come and has tickets.
fn next_date(season: &SeasonCards) -> Option<String> {
    let (_, next) = season.dates.iter().find(|(order, date)| {
        order.state == BookingState::Confirmed
            && date.state != EventState::Cancelled
            && date.spec.date_ms > time::now_ms()
    })?;
    Some(t!("Next date: {0}", date_line(next)))
}

pub(in crate::notify) fn season_email(
    app: &App,
    trigger: Trigger,
    to: String,
    (season, printer): (&SeasonCards, &Printer),
    linked: &[(StoredOrder, Event)],
    posters: Vec<Logo>,
) -> Email {
    let (ticket, order) = (&season.ticket, season.named());
    let notification = Notification::new(
        app,
        Trigger::Sold,
        (order, &printer.event),
        order.user,
        &printer.brand.base_url,
    );
    let cards =
        Vec::from_iter(season.all().iter().map(|it| season_cards::printed(it, ticket, printer)));
    let amount = |minor: u64| money::display(minor, &order.currency);

    let usual_heading = t!("Your season ticket");
    let (heading, intro) = match trigger {
        Trigger::Changed(change) => (usual_heading, Some(change.words().1)),
        Trigger::Reinstated { .. } => {
            let (date, base_url) = ((order, &printer.event), &printer.brand.base_url);
            let Words { heading, intro, .. } =
                Notification::new(app, trigger, date, order.user, base_url).words();
            (heading, Some(intro))
        }
        _ if trigger.is_recall() => (usual_heading, Some(recall_sentence().to_owned())),
        _ => (usual_heading, Some(t!("Thank you for joining us for the season.").to_owned())),
    };
    let mut email =
        Email { to, subject: format!("{heading}: {}", ticket.name()), ..Email::default() };
    let mut blocks = vec![Block::Heading(heading.to_owned()), greeting(order)];
    blocks.extend(intro.map(Block::Text));
    if season.all().iter().any(Card::is_replacement) {
        let note = t!("Your season card was replaced. Earlier cards no longer work.");
        blocks.push(Block::Text(note.to_owned()));
    }
    let details = [printer.location()].into_iter().chain(next_date(season));
    blocks.push(Block::Event(ticket.name().to_owned(), details.collect()));

    if !cards.is_empty() {
        blocks.push(Block::Cards {
            cards: cards.iter().take(CODES_MAX).cloned().collect(),
            holder: buyer_name(order).to_owned(),
            note: t!("Show the same card at the door on every date.").to_owned(),
            instead: cards.iter().map(PrintedTicket::place).collect(),
        });
        match printer.pdf_of(cards, true, PageSize::A4)() {
            Ok(bytes) => email.attachments.push(Attachment {
                name: season_cards::file_name(ticket),
                media_type: PDF.to_owned(),
                content_id: None,
                bytes,
            }),
            Err(error) => tracing::error!(%error, "failed to render season cards"),
        }
    }
    blocks.extend([
        Block::Button(t!("View your order"), notification.link()),
        Block::Collage(posters),
    ]);

    // The further dates are confirmed a moment after the lead, whose sale causes this email.
    for (booking, date) in ticket.dates.iter().filter(|it| it.0.state.owns_seats()) {
        let substitutes = holds::substitutes_of(booking).into_iter();
        blocks.extend(substitutes.map(|seats| substitute_note(printer, date, seats)));
    }
    if let Some(file) = season_cards::calendar_file(ticket, &ticket.dates, printer) {
        email.attachments.push(Attachment {
            name: file.name,
            media_type: file.media_type.to_owned(),
            content_id: None,
            bytes: file.bytes,
        });
    }

    let dates = ticket.dates.iter().filter(|it| it.0.state.owns_seats());
    let mut taxes = BTreeMap::<String, i64>::new();
    for tax in dates.clone().flat_map(|(date, _)| &date.extras.taxes) {
        *taxes.entry(t!("Includes {0}", tax_name(tax))).or_default() += tax.tax;
    }
    blocks.extend([
        Block::Text(
            t!("Can't come on a date? Open it in your order, and send its ticket to a friend.")
                .to_owned(),
        ),
        Block::Bill {
            title: t!("Order {0}", ticket.lead().id.reference()),
            items: dates.map(|(order, event)| (date_line(event), amount(order.total))).collect(),
            total: (t!("Total").to_owned(), amount(ticket.total())),
            taxes: taxes
                .into_iter()
                .map(|(name, tax)| (name, money::display(tax, &order.currency)))
                .collect(),
        },
    ]);
    if !notification.receipts.is_empty() {
        let url = format!("{}/bookings/{}/statement.pdf", printer.brand.base_url, order.id);
        blocks.push(Block::Link(t!("Statement for all dates (PDF)"), url));
    }

    // The order's page does not lead to every date: not to one whose link was ended alone.
    for (date, event) in linked {
        blocks.extend([Block::Rule, Block::Text(date_line(event))]);
        if season.leave_out_ticket_of(date) {
            blocks.push(Block::Small(
                t!("Show these tickets at the door instead of your season card.").to_owned(),
            ));
        }
        let own = Notification::new(
            app,
            Trigger::Sold,
            (date, event),
            date.user,
            &printer.brand.base_url,
        );
        blocks.push(Block::Link(t!("View your tickets"), own.link()));
    }
    notification.season_email(email, blocks, (order, printer))
}
