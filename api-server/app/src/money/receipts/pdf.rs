//! Receipts and credit notes on A4. A long one has several pages.

use api_base::i18n::{Language, decimal, t};
use api_base::money::{self, rate};
use api_documents::pdf::{Document, Line, Logo};

use super::statement::Statement;
use super::{Content, Issued, Subject};

const WIDTH: f32 = 595.0;
const HEIGHT: f32 = 842.0;
const LEFT: f32 = 56.0;
const RIGHT: f32 = WIDTH - LEFT;
const TOP: f32 = HEIGHT - 56.0;
const BOTTOM: f32 = 64.0;
const TEXT_WIDTH: f32 = RIGHT - LEFT;
/// X coordinate of the quantity column's right edge. `DESCRIPTION` is the width of the description column.
const QUANTITY: f32 = RIGHT - 120.0;
const DESCRIPTION: f32 = TEXT_WIDTH - 180.0;
const TEXT: (f32, bool) = (10.5, false);
const STRONG: (f32, bool) = (10.5, true);
const SMALL: (f32, bool) = (9.0, false);
const INK: f32 = 0.1;
const PALE: f32 = 0.4;
const LINES_MAX: usize = 12;

pub(super) fn pdf(issued: &Issued, logo: Option<&Logo>) -> Vec<u8> {
    let language = Language::parse(&issued.content.language).unwrap_or_default();
    language.sync_scope(|| render(issued, logo))
}

fn render(issued: &Issued, logo: Option<&Logo>) -> Vec<u8> {
    let (kind, content) = (document_title(issued), &issued.content);
    let title = format!("{kind} {}", issued.number);
    let mut page = first_page(&title, content, logo);
    if let Some(corrects) = &issued.corrects {
        page.write_text(&t!("For receipt {0}", corrects), TEXT, INK);
    }
    page.write_text(&t!("Date: {0}", content.printed_day()), TEXT, INK);
    page.y -= 14.0;
    page.write_two_columns((t!("Seller"), &content.seller), (t!("Buyer"), &content.buyer));
    page.y -= 14.0;
    page.write_text(&content.event, (13.0, true), INK);
    page.write_text(&content.date, TEXT, INK);
    page.write_text(&content.venue, TEXT, INK);
    let order = match content.edition {
        0 | 1 => t!("Booking {0}", content.booking),
        _ => t!("Order {0}", content.booking),
    };
    page.write_text(&order, TEXT, INK);
    page.y -= 14.0;
    let amount = |minor: i64| money::display(minor, &content.currency);
    page.write_row(t!("Description"), t!("Quantity"), t!("Amount"), SMALL, PALE);
    page.draw_rule();
    for line in &content.lines {
        let quantity = line.quantity.to_string();
        page.write_row(&line.description, &quantity, &amount(line.amount), TEXT, INK);
    }
    page.draw_rule();
    let set_against = content.moved.as_ref().map_or(0, |it| it.amount);
    page.write_row(
        if issued.corrects.is_some() && !content.owed && set_against == 0 {
            t!("Refunded")
        } else {
            t!("Total")
        },
        "",
        &amount(content.total),
        (12.0, true),
        INK,
    );
    write_taxes(&mut page, content);
    page.y -= 14.0;
    if !content.reason.is_empty() {
        page.write_text(&t!("Reason: {0}", content.reason), TEXT, INK);
    }
    if let Some(moved) = &content.moved {
        let words = match issued.subject {
            Subject::Sale | Subject::Payment(_) => t!("Moved from order {0}", moved.order),
            Subject::Refund(_) => t!("Moved to order {0}", moved.order),
        };
        page.write_text(&words, STRONG, INK);
    }
    if set_against == 0 {
        page.write_text(&content.payment, TEXT, INK);
    } else {
        page.write_text(&t!("Set against that order: {0}", amount(set_against)), TEXT, INK);
        if content.total != set_against {
            page.write_text(
                &format!("{}: {}", content.payment, amount(content.total - set_against)),
                TEXT,
                INK,
            );
        }
    }
    page.document.finish(&title)
}

fn first_page(title: &str, content: &Content, logo: Option<&Logo>) -> Page {
    let mut page = Page { document: Document::new(WIDTH, HEIGHT), y: TOP };
    if let Some(logo) = logo.filter(|_| content.edition >= 2) {
        let (size, name) = (logo.fit(200, 48), content.seller.first().map_or("", String::as_str));
        page.y -= f32::from(size.1);
        page.document.logo(logo, name, (LEFT, page.y), size);
        page.y -= 24.0;
    }
    if content.test {
        page.write_text(t!("TEST - paid with play money"), STRONG, INK);
        page.y -= 6.0;
    }
    page.write_text(title, (20.0, true), INK);
    page
}

pub(super) fn statement(statement: &Statement, logo: Option<&Logo>) -> Vec<u8> {
    let mut sums = statement.receipts[statement.own].content.clone();
    sums.total = statement.total();
    sums.taxes = statement.taxes();

    let language = Language::parse(&sums.language).unwrap_or_default();
    language.sync_scope(|| render_statement(statement, &sums, logo))
}

fn render_statement(statement: &Statement, sums: &Content, logo: Option<&Logo>) -> Vec<u8> {
    let title = t!("Payment statement");
    let mut page = first_page(title, sums, logo);
    page.y -= 14.0;
    page.write_two_columns((t!("Seller"), &sums.seller), (t!("Buyer"), &sums.buyer));
    page.y -= 14.0;

    if let Some(season) = &statement.season {
        page.write_text(season, (13.0, true), INK);
    }
    page.write_text(&t!("Order {0}", statement.receipts[0].content.booking), TEXT, INK);
    page.y -= 14.0;

    let amount = |minor: i64| money::display(minor, &sums.currency);
    page.write_row(t!("Description"), t!("Receipt"), t!("Amount"), SMALL, PALE);
    page.draw_rule();
    for Issued { number, content, .. } in &statement.receipts {
        page.write_row(&content.event, "", &amount(content.total), TEXT, INK);
        page.write_row(&content.date, number, "", SMALL, PALE);
    }
    page.draw_rule();
    page.write_row(t!("Total"), "", &amount(sums.total), (12.0, true), INK);
    write_taxes(&mut page, sums);
    page.y -= 14.0;

    page.write_text(&sums.payment, TEXT, INK);
    let note = t!(
        "This statement adds up the receipts above, and is not a further receipt. Refunds have their own credit notes."
    );
    page.write_text(note, SMALL, PALE);
    page.document.finish(title)
}

/// Writes the net amount and the taxes, which add up to the total.
fn write_taxes(page: &mut Page, content: &Content) {
    let amount = |minor: i64| money::display(minor, &content.currency);
    if content.edition > 0 && !content.taxes.is_empty() {
        let net = content.total - content.taxes.iter().map(|it| it.tax).sum::<i64>();
        page.write_row(t!("Net amount"), "", &amount(net), SMALL, PALE);
    }
    for tax in &content.taxes {
        let percent = decimal(&rate(tax.rate));
        let words = match content.edition {
            0 => t!("{0} {1} % in {2}", tax.name, percent, amount(tax.gross)),
            _ => t!("{0} {1} % on {2}", tax.name, percent, amount(tax.gross - tax.tax)),
        };
        page.write_row(&words, "", &amount(tax.tax), SMALL, PALE);
    }
}

fn document_title(issued: &Issued) -> &'static str {
    let is_old_german = issued.content.edition == 0 && Language::current() == Language::German;
    match issued.subject {
        Subject::Sale | Subject::Payment(_) => t!("Receipt"),
        // The title at the time of issue. In German tax law it also means a self-billed invoice.
        Subject::Refund(_) if is_old_german => "Gutschrift",
        Subject::Refund(_) => t!("Credit note"),
    }
}

struct Page {
    document: Document,
    /// Top of the next line.
    y: f32,
}

impl Page {
    /// Begins the next page if this one has less than `height` points left.
    fn ensure_space(&mut self, height: f32) {
        if self.y - height < BOTTOM {
            self.document.new_page();
            self.y = TOP;
        }
    }

    fn write_text(&mut self, text: &str, style: (f32, bool), grey: f32) {
        let lines = self.document.layout_lines(text, style, TEXT_WIDTH, LINES_MAX);
        self.ensure_space(text_height(lines.len(), style));
        let top = self.y;
        self.document
            .paragraph(|document| write_column(document, &lines, style, grey, (LEFT, top)));
        self.y -= text_height(lines.len(), style);
    }

    /// Writes two blocks side by side, each under its heading.
    fn write_two_columns(&mut self, left: (&str, &[String]), right: (&str, &[String])) {
        let half = TEXT_WIDTH / 2.0 - 12.0;
        let (top, mut bottom) = (self.y, self.y);
        for ((name, words), x) in [(left, LEFT), (right, LEFT + TEXT_WIDTH / 2.0)] {
            if words.is_empty() {
                continue;
            }
            let name = self.document.layout_lines(name, SMALL, half, 1);
            let lines: Vec<Line> = words
                .iter()
                .flat_map(|it| self.document.layout_lines(it, TEXT, half, LINES_MAX))
                .collect();
            let below = top - text_height(name.len(), SMALL);
            self.document.paragraph(|document| {
                write_column(document, &name, SMALL, PALE, (x, top));
                write_column(document, &lines, TEXT, INK, (x, below));
            });
            bottom = f32::min(bottom, below - text_height(lines.len(), TEXT));
        }
        self.y = bottom;
    }

    fn write_row(
        &mut self,
        words: &str,
        quantity: &str,
        amount: &str,
        style: (f32, bool),
        grey: f32,
    ) {
        let words = self.document.layout_lines(words, style, DESCRIPTION, LINES_MAX);
        let rest = [(quantity, QUANTITY), (amount, RIGHT)]
            .map(|(text, end)| (self.document.layout_lines(text, style, TEXT_WIDTH, 1), end));
        self.ensure_space(text_height(words.len().max(1), style));
        let top = self.y;
        self.document.paragraph(|document| {
            write_column(document, &words, style, grey, (LEFT, top));
            for (lines, end) in &rest {
                let width = lines.iter().map(|line| line.width * style.0).fold(0.0, f32::max);
                write_column(document, lines, style, grey, (end - width, top));
            }
        });
        self.y -= text_height(words.len().max(1), style);
    }

    fn draw_rule(&mut self) {
        self.ensure_space(8.0);
        let y = self.y - 3.0;
        self.document.decoration(|content| {
            content.set_line_width(0.6).set_stroke_gray(PALE);
            content.move_to(LEFT, y).line_to(RIGHT, y).stroke();
        });
        self.y -= 8.0;
    }
}

fn text_height(lines: usize, (size, _): (f32, bool)) -> f32 {
    f32::from(u16::try_from(lines).unwrap_or(u16::MAX)) * size * 1.4
}

fn write_column(
    document: &mut Document,
    lines: &[Line],
    style: (f32, bool),
    grey: f32,
    (x, top): (f32, f32),
) {
    let size = style.0;
    for (place, line) in lines.iter().enumerate() {
        let y = top - text_height(place, style) - size * 1.05;
        document.write(line, size, grey, (x, y));
    }
}
