//! Writes an email as text and as HTML from one list of blocks, in the organiser's look.
//!
//! The HTML uses tables and inline styles, since many mail programs know nothing else. It loads nothing from the
//! network: its pictures are attached, so they show offline at the door, and report nothing about the reader.

use api_base::email::{Attachment, Email};
use api_base::i18n::{Language, t};
use api_documents::pdf::Logo;
use api_documents::tickets;
use api_documents::tickets::printed::PrintedTicket;
use maud::{DOCTYPE, Markup, html};

use crate::brand::Brand;

const FONT: &str = "font-family:system-ui,-apple-system,'Segoe UI',Roboto,Arial,sans-serif;\
                    font-size:16px;line-height:1.5;color:#1b1a21;overflow-wrap:anywhere";
const PARAGRAPH: &str = "margin:0 0 16px";
const SMALL: &str = "margin:0 0 12px;font-size:13px;color:#5b5966";
const AMOUNT: &str =
    "padding:6px 0 6px 12px;text-align:right;vertical-align:top;white-space:nowrap";
/// Pixels between the margins of an email on a wide screen.
const CONTENT_WIDTH: u32 = 512;
const COLLAGE_HEIGHT_MAX: u16 = 160;
const LOGO_ID: &str = "logo@rowlock";
const POSTER_ID: &str = "poster@rowlock";

#[derive(Debug)]
pub(crate) enum Block {
    /// The heading of the HTML. The text has none, since it would repeat the subject.
    Heading(String),
    Subheading(&'static str),
    Text(String),
    /// A paragraph in bold.
    Strong(String),
    /// A price, in large type.
    Price(String),
    /// The event's name, and lines that say when and where it is.
    Event(String, Vec<String>),
    /// QR codes, and a note below them. The text shows `instead`, which may be empty.
    Codes {
        tickets: Vec<PrintedTicket>,
        note: String,
        instead: Vec<String>,
    },
    /// Season cards with their holder's name, which may be empty, and a note below them. The text shows `instead`.
    Cards {
        cards: Vec<PrintedTicket>,
        holder: String,
        note: String,
        instead: Vec<String>,
    },
    List(Vec<String>),
    /// The name and the time of each date.
    Dates(Vec<Row>),
    /// The event's poster, which only the HTML has. An email has at most one.
    Poster(Logo),
    /// A season's posters side by side, which only the HTML has. An email has at most one.
    Collage(Vec<Logo>),
    /// Names and amounts: the items, their total, and the taxes that it includes.
    Bill {
        title: String,
        items: Vec<Row>,
        total: Row,
        taxes: Vec<Row>,
    },
    /// The main link, with its label.
    Button(&'static str, String),
    Link(&'static str, String),
    /// A rule above the small print.
    Rule,
    Small(String),
    SmallLink(&'static str, String),
}

pub(crate) type Row = (String, String);

impl Block {
    fn text(&self) -> String {
        let list =
            |lines: &[String]| lines.iter().map(|it| format!("  {it}\n")).collect::<String>();
        let text = match self {
            Self::Heading(_) | Self::Poster(_) | Self::Collage(_) => String::new(),
            Self::Subheading(text) => format!("{text}:"),
            Self::Text(text) | Self::Strong(text) | Self::Price(text) | Self::Small(text) => {
                text.clone()
            }
            Self::Event(name, lines) => format!("{name}\n{}", lines.join("\n")),
            Self::Codes { instead: lines, .. }
            | Self::Cards { instead: lines, .. }
            | Self::List(lines) => list(lines),
            Self::Dates(dates) => {
                list(&Vec::from_iter(dates.iter().map(|(name, when)| format!("{when} · {name}"))))
            }
            Self::Bill { title, items, total, taxes } => {
                let rows = items.iter().chain([total]).chain(taxes);
                let rows: Vec<_> =
                    rows.map(|(name, amount)| format!("{name} · {amount}")).collect();
                format!("{title}\n{}", list(&rows))
            }
            Self::Button(label, url) | Self::Link(label, url) | Self::SmallLink(label, url) => {
                format!("{label}:\n{url}")
            }
            Self::Rule => "---".to_owned(),
        };
        text.trim_end().to_owned()
    }

    fn html(&self, brand: &Brand) -> Markup {
        let colour = &brand.colour;
        html! {
            @match self {
                Self::Heading(text) => {
                    h1 style="margin:0 0 16px;font-size:26px;line-height:1.2" { (text) }
                }
                Self::Text(text) => { p style=(PARAGRAPH) { (lines(text.lines())) } }
                Self::Strong(text) => { p style=(PARAGRAPH) { strong { (text) } } }
                Self::Subheading(text) => { h2 style="margin:0 0 6px;font-size:16px" { (text) } }
                Self::Price(text) => { p style="margin:0 0 12px;font-size:22px;font-weight:700;line-height:1.25" { (text) } }
                Self::Collage(posters) => { (collage(posters)) }
                Self::Event(name, details) => {
                    div style={ "margin:0 0 20px;padding:2px 0 2px 14px;border-left:4px solid " (colour) } {
                        h2 style="margin:0 0 4px;font-size:20px;line-height:1.25" { (name) }
                        (lines(details.iter().map(String::as_str)))
                    }
                }
                Self::Codes { tickets, note, .. } => {
                    @for (index, ticket) in tickets.iter().enumerate() { (ticket_card(index, ticket, &ticket_head(ticket))) }
                    p style=(PARAGRAPH) { (note) }
                }
                Self::Cards { cards, holder, note, .. } => {
                    @for (index, card) in cards.iter().enumerate() { (ticket_card(index, card, &season_head(card, holder))) }
                    p style=(PARAGRAPH) { (note) }
                }
                Self::Dates(dates) => {
                    @for (name, when) in dates { p style="margin:0 0 12px" { strong { (name) } br; (when) } }
                }
                Self::Poster(poster) => {
                    img src={ "cid:" (POSTER_ID) } alt="" width=(poster.fit(512, 320).0)
                        style="display:block;max-width:100%;height:auto;margin:0 auto 24px;border:0;border-radius:8px";
                }
                Self::List(items) => {
                    ul style="margin:0 0 16px;padding-left:22px" { @for item in items { li { (item) } } }
                }
                Self::Bill { title, items, total, taxes } => {
                    h2 style="margin:0 0 6px;font-size:16px" { (title) }
                    table width="100%" cellpadding="0" cellspacing="0" style="margin:0 0 20px;font-size:15px;border-collapse:collapse" {
                        @for row in items { (bill_row(row, "border-top:1px solid #dedbe2")) }
                        (bill_row(total, "border-top:2px solid #1b1a21;font-weight:700"))
                        @for row in taxes { (bill_row(row, "font-size:13px;color:#5b5966")) }
                    }
                }
                Self::Button(label, url) => {
                    table role="presentation" width="100%" cellpadding="0" cellspacing="0" style="margin:0 0 24px" {
                        tr { td align="center" bgcolor=(colour) style="border-radius:8px" {
                            a href=(url) style={ "display:block;padding:13px 20px;color:" (colour.ink()) ";font-weight:700;text-decoration:none" } { (label) }
                        } }
                    }
                }
                Self::Link(label, url) => {
                    p style="margin:0 0 12px" { a href=(url) style={ "color:" (colour.for_text()) } { (label) } }
                }
                Self::Rule => { hr style="margin:20px 0;border:0;border-top:1px solid #dedbe2"; }
                Self::Small(text) => { p style=(SMALL) { (lines(text.lines())) } }
                Self::SmallLink(label, url) => {
                    a href=(url) style="display:inline-block;padding:3px 14px 3px 0;font-size:13px;color:#5b5966" { (label) } " "
                }
            }
        }
    }
}

fn lines<'a>(lines: impl Iterator<Item = &'a str>) -> Markup {
    html! { @for (index, line) in lines.enumerate() { @if index > 0 { br; } (line) } }
}

fn bill_row((name, amount): &Row, style: &str) -> Markup {
    html! { tr style=(style) { td style="padding:6px 0" { (name) } td style=(AMOUNT) { (amount) } } }
}

fn collage_id(index: usize) -> String {
    format!("poster-{}@rowlock", index + 1)
}

/// Gives each poster a width in proportion to its shape, so that all have the same height.
fn collage(posters: &[Logo]) -> Markup {
    let widths =
        Vec::from_iter(posters.iter().map(|it| u32::from(it.fit(u16::MAX, COLLAGE_HEIGHT_MAX).0)));
    let sum = widths.iter().sum::<u32>().max(1);
    let whole = sum.min(CONTENT_WIDTH);
    html! {
        @if !posters.is_empty() {
            table role="presentation" width="100%" cellpadding="0" cellspacing="0" style={ "max-width:" (whole) "px;margin:0 0 20px;table-layout:fixed" } {
                tr {
                    @for (index, width) in widths.iter().enumerate() {
                        td valign="top" width={ (width * 100 / sum) "%" } style="padding-right:3px" {
                            img src={ "cid:" (collage_id(index)) } alt="" width=(width * whole / sum)
                                style="display:block;width:100%;height:auto;border:0;border-radius:6px";
                        }
                    }
                }
            }
        }
    }
}

fn code_id(index: usize) -> String {
    format!("code-{}@rowlock", index + 1)
}

fn ticket_head(ticket: &PrintedTicket) -> Markup {
    html! {
        div style="font-size:18px;font-weight:700" { (ticket.section) }
        @if !ticket.row.is_empty() {
            div style="font-size:18px" { (t!("Row {0} · Seat {1}", ticket.row, ticket.seat)) }
        }
        @if !ticket.ticket_type.is_empty() { div style="color:#5b5966" { (ticket.ticket_type) } }
    }
}

/// Names the season, the seat and the holder, as the card on the order's page does.
fn season_head(card: &PrintedTicket, holder: &str) -> Markup {
    html! {
        div style="font-weight:700" { (card.event) }
        div style="font-size:13px;color:#5b5966" { (card.ticket_type) }
        div style="margin-top:8px;font-size:26px;font-weight:700;line-height:1.25" {
            @if card.row.is_empty() { (card.section) } @else { (t!("Row {0} · Seat {1}", card.row, card.seat)) }
        }
        div {
            @if !card.row.is_empty() { (card.section) @if !holder.is_empty() { " · " } }
            strong { (holder) }
        }
    }
}

fn ticket_card(index: usize, ticket: &PrintedTicket, head: &Markup) -> Markup {
    html! {
        table role="presentation" width="100%" cellpadding="0" cellspacing="0" style="margin:0 0 16px;border:1px solid #dedbe2;border-radius:12px" {
            tr { td align="center" style="padding:16px 8px 8px" {
                @if ticket.test {
                    div style="font-size:13px;font-weight:700;color:#ad241c" { (t!("TEST - NOT VALID FOR ENTRY")) }
                }
                (head)
                @if !ticket.condition.is_empty() { div style="font-weight:700" { (ticket.condition) } }
                img src={ "cid:" (code_id(index)) } width="244" height="244" style="display:block;border:0"
                    alt=(t!("Code of the ticket for {0}", ticket.place()));
            } }
        }
    }
}

/// Renders the page around an email's content. `name` heads it unless there is a wide logo.
fn page(subject: &str, name: &str, brand: &Brand, logo: Option<&Logo>, content: &Markup) -> String {
    let stripe = brand.header_colour.as_ref().unwrap_or(&brand.colour);
    let page = html! {
        (DOCTYPE)
        html lang=(Language::current().tag()) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                // Mail programs that invert colours would make the logo and the codes stand out as white boxes.
                meta name="color-scheme" content="light only";
                title { (subject) }
            }
            body style="margin:0;padding:16px 8px;background:#f6f5f1" {
                div role="main" {
                    table role="presentation" align="center" width="100%" cellpadding="0" cellspacing="0" bgcolor="#ffffff"
                        style={ "max-width:560px;border-radius:12px;border-top:6px solid " (stripe) } {
                        tr { td style={ "padding:24px;" (FONT) } {
                            @if let Some(logo) = logo {
                                @let (width, height) = logo.fit(220, 64);
                                // A wide logo has the name in it.
                                @let is_wide = width > 2 * height;
                                p style={ "margin:0 0 24px;font-size:18px;font-weight:700;color:" (brand.colour.for_text()) } {
                                    img src={ "cid:" (LOGO_ID) } alt=(if is_wide { name } else { "" }) width=(width) height=(height)
                                        style="margin-right:12px;border:0;vertical-align:middle";
                                    @if !is_wide { (name) }
                                }
                            } @else {
                                p style={ "margin:0 0 20px;font-size:18px;font-weight:700;color:" (brand.colour.for_text()) } { (name) }
                            }
                            (content)
                        } }
                    }
                }
            }
        }
    };
    page.into_string()
}

fn picture(id: String, name: String, media_type: &str, bytes: Vec<u8>) -> Attachment {
    Attachment { name, media_type: media_type.to_owned(), content_id: Some(id), bytes }
}

/// Makes an organisation the email's sender, and the recipient of replies. Other emails keep the server's sender.
fn sent_by(brand: &Brand, email: Email) -> Email {
    let address = Some(brand.email.clone()).filter(|address| !address.is_empty());
    Email {
        sender_name: brand.organisation.map(|_| brand.name.clone()),
        reply_to: email.reply_to.or(address),
        ..email
    }
}

/// Fills in the text, the HTML with its pictures, and the sender. `name` is the organiser's, or empty.
pub(crate) fn write(
    mut email: Email,
    blocks: &[Block],
    (name, brand, logo): (&str, &Brand, Option<&Logo>),
) -> Email {
    let texts: Vec<_> = blocks.iter().map(Block::text).filter(|text| !text.is_empty()).collect();
    email.text = texts.join("\n\n") + "\n";
    let content = html! { @for block in blocks { (block.html(brand)) } };
    let name = if name.is_empty() { &brand.name } else { name };
    email.html = Some(page(&email.subject, name, brand, logo, &content));
    if let Some(logo) = logo {
        let (id, name) = (LOGO_ID.to_owned(), "logo.jpg".to_owned());
        email.attachments.push(picture(id, name, "image/jpeg", logo.jpeg.to_vec()));
    }
    for block in blocks {
        if let Block::Poster(poster) = block {
            let (id, name) = (POSTER_ID.to_owned(), "poster.jpg".to_owned());
            email.attachments.push(picture(id, name, "image/jpeg", poster.jpeg.to_vec()));
        }
        if let Block::Collage(posters) = block {
            for (index, poster) in posters.iter().enumerate() {
                let (id, name) = (collage_id(index), format!("poster-{}.jpg", index + 1));
                email.attachments.push(picture(id, name, "image/jpeg", poster.jpeg.to_vec()));
            }
        }
        let (Block::Codes { tickets: printed, .. } | Block::Cards { cards: printed, .. }) = block
        else {
            continue;
        };
        for (index, ticket) in printed.iter().enumerate() {
            let name = format!("ticket-{}.png", index + 1);
            match tickets::png(&ticket.code) {
                Ok(png) => email.attachments.push(picture(code_id(index), name, "image/png", png)),
                Err(error) => tracing::error!(%error, "failed to render a ticket's QR code"),
            }
        }
    }
    sent_by(brand, email)
}

/// Adds the HTML and the sender to an email that has a text. Only lines that are links into the shop, at `public_url`
/// or at the brand's address, become links.
pub fn with_html(mut email: Email, brand: &Brand, public_url: &str) -> Email {
    let is_link = |line: &str| {
        let paths = [public_url, &brand.base_url].map(|base| line.strip_prefix(base));
        paths.iter().flatten().any(|path| path.starts_with('/') && !path.contains(' '))
    };
    let content = html! {
        (Block::Heading(email.subject.clone()).html(brand))
        @for paragraph in email.text.trim().split("\n\n") {
            p style=(PARAGRAPH) {
                @for (index, line) in paragraph.lines().enumerate() {
                    @if index > 0 { br; }
                    @if is_link(line) {
                        a href=(line) style={ "word-break:break-all;color:" (brand.colour.for_text()) } { (line) }
                    } @else { (line) }
                }
            }
        }
    };
    email.html = Some(page(&email.subject, &brand.name, brand, None, &content));
    sent_by(brand, email)
}
