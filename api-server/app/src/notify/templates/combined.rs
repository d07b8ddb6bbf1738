//! The email with the tickets for several dates, or with those that a friend has lost.

use api_base::email::Email;
use api_base::i18n::t;
use api_base::money;
use api_domain::card::CardUse;
use api_domain::movements::is_voided_by_chargeback;
use api_domain::owner::StoredOrder;
use api_domain::ticket::{Action, are_tickets_withheld};

use super::Notification;
use super::words::{
    Words, card_sentence, chargeback_sentence, recall_sentence, review_sentence,
    words_for_refunded_tickets,
};
use crate::app::App;
use crate::brand::email_body::{self, Block};
use crate::events::refund_rule;
use crate::money::bill::Bill;
use crate::notify::details::Details;
use crate::notify::people::Person;
use crate::notify::ticket_change::TicketChange;
use crate::notify::trigger::Trigger;
use crate::tickets::printed::Printer;

/// Files of later dates are left out once there are so many bytes. Their links remain.
const ATTACHED_BYTES_MAX: usize = 4 << 20;

/// Returns `None` without any date. It shows no codes, among which a visitor would have to find the day's. `news` has the
/// trigger of each date, all of one kind, with the recipient there and whether they can sign in.
pub(in crate::notify) fn combined_email(
    app: &App,
    to: String,
    dates: &[(StoredOrder, Printer, Bill)],
    news: Vec<(Trigger, Person, bool)>,
) -> Option<Email> {
    let mut notifications = Vec::new();
    for ((order, printer, _), (trigger, person, can_sign_in)) in dates.iter().zip(news) {
        let (order, base_url) = ((order, &printer.event), &printer.brand.base_url);
        let details = Details { other_users: person.other_users, ..Details::default() };
        let notification =
            Notification::with_details(app, trigger, order, person.user, base_url, details);
        notifications.push(Notification { can_sign_in, ..notification });
    }
    let (first, (order, printer, bill)) = notifications.first().zip(dates.first())?;
    if dates.len() == 1 {
        return Some(first.email(to, printer, bill, &app.tickets));
    }

    let trigger = first.trigger;
    let is_refunded = matches!(trigger, Trigger::Changed(TicketChange::Refunded { .. }));
    let is_reinstated = matches!(trigger, Trigger::Reinstated { .. });
    let all_dates = t!("Your tickets for {0} dates", dates.len());
    let (heading, intro) = if is_refunded {
        let (heading, intro) = words_for_refunded_tickets();
        (heading.to_owned(), intro)
    } else if let Trigger::Changed(change) = trigger {
        let (heading, intro) = change.words();
        (heading.to_owned(), intro)
    } else if is_reinstated {
        let Words { heading, intro, .. } = first.words();
        (heading.to_owned(), intro)
    } else if trigger.is_recall() {
        (all_dates, recall_sentence().to_owned())
    } else if trigger == Trigger::Sold {
        let total = money::display(dates.iter().map(|it| it.0.total).sum::<u64>(), &order.currency);
        (all_dates, t!("Thank you for your order of {0}. Each date has its own tickets.", total))
    } else {
        (all_dates, t!("Each date has its own tickets.").to_owned())
    };
    let subject = format!("{heading}: {}", printer.event.spec.name);
    let name = trigger.dedup_key(order, first.recipient);
    // The repeat of an interrupted refund tells of more dates, so its email must not look like a duplicate.
    let dedup_key = Some(if is_refunded { format!("{name}-{}", dates.len()) } else { name });
    let mut email = Email { dedup_key, to, subject, ..Email::default() };
    let mut blocks = vec![Block::Heading(heading), Block::Text(intro)];
    if trigger != Trigger::Sold && !is_reinstated && first.is_buyer() {
        let note = door_note(&notifications, dates);
        blocks.extend(note.map(|note| Block::Text(note.to_owned())));
    }
    for (date, (order, printer, bill)) in notifications.iter().zip(dates) {
        let mut valid = date.tickets();
        let (button, manage) = date.links(!valid.is_empty());
        let places = match date.has_bill() {
            true => date.bill(printer, bill),
            false => {
                let mut lines = date.former_place_lines(printer, &date.refunded_places());
                lines.extend(date.place_lines(printer));
                Block::List(lines)
            }
        };
        blocks.extend([Block::Rule, date.event_block(printer), button, places]);
        blocks.extend(manage.into_iter().chain(date.receipt_link()));
        if date.is_buyer() {
            blocks.push(Block::Small(refund_rule::text(order, &printer.event)));
        }
        valid.retain(|it| it.allows(Action::Show));
        if email.attachments.iter().map(|it| it.bytes.len()).sum::<usize>() < ATTACHED_BYTES_MAX {
            email.attachments.extend(date.files(printer, &valid, &app.tickets));
        }
    }
    blocks.extend(first.small_print(printer, trigger.delivers_tickets(), None));
    Some(email_body::write(
        email,
        &blocks,
        (printer.organiser(), &printer.brand, printer.logo.as_ref()),
    ))
}

/// Tells the buyer whether their season card admits, or why none of their tickets does.
fn door_note(
    notifications: &[Notification<'_>],
    dates: &[(StoredOrder, Printer, Bill)],
) -> Option<&'static str> {
    let has_valid_ticket = notifications
        .iter()
        .any(|date| date.tickets().iter().any(|ticket| ticket.allows(Action::Show)));
    if !has_valid_ticket {
        if dates.iter().all(|date| is_voided_by_chargeback(&date.0)) {
            return Some(chargeback_sentence());
        }
        return dates.iter().any(|date| are_tickets_withheld(&date.0)).then(review_sentence);
    }

    if !notifications.iter().any(|date| date.is_of_subscriber) {
        return None;
    }
    dates.iter().map(|date| CardUse::of(&date.0)).min().map(card_sentence)
}
