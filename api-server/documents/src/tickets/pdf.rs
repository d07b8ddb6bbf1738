//! Tickets as PDF, one page each: A4 for printing, or phone-sized for showing on screen. The QR code is drawn as vector
//! graphics.

use std::sync::LazyLock;

use api_base::i18n::{Language, t};
use qrcode::types::QrError;

use super::grid::Grid;
use super::printed::{PrintedTicket, location};
use super::qr::SIDE_MAX;
use crate::cache::Cache;
use crate::pdf::{Document, Logo};

/// A file of two tickets takes 30 kB, and its logo. Larger orders and logos than these are not cached.
const CACHED_MAX: usize = 512;
const CACHED_TICKETS_MAX: usize = 8;
const CACHED_LOGO_BYTES_MAX: usize = 64 << 10;

/// All that a file depends on. The text is its title.
type Inputs = (Vec<PrintedTicket>, Letterhead, String, PageSize, Language);

/// The latest files. A buyer downloads the same one that their email has.
static FILES: LazyLock<Cache<Inputs, Box<[u8]>>> = LazyLock::new(|| Cache::new(CACHED_MAX));

/// Page size of the ticket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PageSize {
    A4,
    Phone,
}

impl PageSize {
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "a4" => Some(Self::A4),
            "phone" => Some(Self::Phone),
            _ => None,
        }
    }

    /// Returns the page's width and height, in points (1/72 inch).
    const fn size(self) -> (f32, f32) {
        match self {
            Self::A4 => (595.0, 842.0),
            Self::Phone => (270.0, 540.0),
        }
    }
}

/// The organiser's name, look and terms, which are the same on all tickets of an order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Letterhead {
    /// Printed if there is no logo. It may be empty.
    pub name: String,
    pub logo: Option<Logo>,
    pub colour: [u8; 3],
    /// `Sold by …`, then the seller's address and other details. Empty if the seller is unknown.
    pub seller: Vec<String>,
    /// The refund rule. Empty for holders who are not the buyer, since they can't return tickets.
    pub refund_rule: String,
}

const INK: f32 = 0.1;
const PALE: f32 = 0.36;
const RULE: f32 = 0.78;
const LINE_HEIGHT: f32 = 1.3;

/// Returns a PDF of `tickets`, one page each.
pub fn pdf(
    tickets: &[PrintedTicket],
    letterhead: &Letterhead,
    title: &str,
    page_size: PageSize,
) -> Result<Vec<u8>, QrError> {
    let logo_bytes = letterhead.logo.as_ref().map_or(0, |logo| logo.jpeg.len());
    if tickets.len() > CACHED_TICKETS_MAX || logo_bytes > CACHED_LOGO_BYTES_MAX {
        return render(tickets, letterhead, title, page_size);
    }
    let inputs =
        (tickets.to_vec(), letterhead.clone(), title.to_owned(), page_size, Language::current());
    FILES
        .try_get(inputs, |_| Ok(render(tickets, letterhead, title, page_size)?.into()))
        .map(Vec::from)
}

fn render(
    tickets: &[PrintedTicket],
    letterhead: &Letterhead,
    title: &str,
    page_size: PageSize,
) -> Result<Vec<u8>, QrError> {
    let (width, height) = page_size.size();
    let mut document = Document::new(width, height);
    for (index, ticket) in tickets.iter().enumerate() {
        if index > 0 {
            document.new_page();
        }
        let page =
            Page { document: &mut document, ticket, letterhead, left: 0.0, y: 0.0, measure: 0.0 };
        let grid = Grid::of(&ticket.code)?;
        match page_size {
            PageSize::A4 => page.draw_a4(&grid, &t!("Ticket {0} of {1}", index + 1, tickets.len())),
            PageSize::Phone => page.draw_phone(&grid),
        }
    }
    Ok(document.finish(title))
}

/// A page, and the column of it that is being written. Each text has a limit of lines, so that the longest names fit.
struct Page<'a> {
    document: &'a mut Document,
    ticket: &'a PrintedTicket,
    letterhead: &'a Letterhead,
    left: f32,
    /// Top of the next line.
    y: f32,
    measure: f32,
}

impl Page<'_> {
    fn draw_a4(mut self, grid: &Grid, number: &str) {
        const LEFT: f32 = 48.0;
        const WIDTH: f32 = 499.0;
        const TOP: f32 = 722.0;
        const PADDING: f32 = 26.0;
        const CODE: f32 = 200.0;
        let ticket = self.ticket;
        let (inner, measure) = (LEFT + PADDING, WIDTH - 2.0 * PADDING);
        self.column(LEFT, 796.0, WIDTH);
        self.draw_name((220, 52), 20.0);

        self.fill(self.letterhead.colour, [LEFT, TOP - 8.0, WIDTH, 8.0]);
        self.column(inner, TOP - 8.0, measure);
        self.draw_test_banner(LEFT, WIDTH);
        self.y -= 22.0;
        self.write(&ticket.event, (26.0, true), INK, 3);
        self.y -= 8.0;
        self.write(&ticket.when, (15.0, true), INK, 2);
        self.write(&ticket.doors, (12.0, false), INK, 1);
        self.write(&ticket.location(), (12.0, false), INK, 2);
        let tear = self.y - 22.0;
        let bottom = tear - CODE - 2.0 * PADDING;
        self.document.decoration(|content| {
            content.save_state().set_line_width(0.8).set_stroke_gray(RULE);
            content.rect(LEFT, bottom, WIDTH, TOP - 8.0 - bottom).stroke();
            content.set_dash_pattern([4.0, 4.0], 0.0);
            content.move_to(LEFT, tear).line_to(LEFT + WIDTH, tear).stroke().restore_state();
        });

        self.column(inner, tear - PADDING, measure - CODE - PADDING);
        self.write(number, (10.0, false), PALE, 1);
        self.y -= 4.0;
        self.write_place(20.0);
        self.y = bottom + PADDING + 24.0;
        self.write_numbers();
        self.draw_code(grid, (inner + measure - CODE, tear - PADDING), CODE);
        self.write_notes((LEFT, bottom - 28.0), WIDTH);
    }

    fn draw_phone(mut self, grid: &Grid) {
        /// Room for the code's quiet zone and the longest texts below it.
        const BELOW: f32 = 170.0;
        let (ticket, (width, height)) = (self.ticket, PageSize::Phone.size());
        self.fill(self.letterhead.colour, [0.0, height - 6.0, width, 6.0]);
        self.column(20.0, height - 6.0, width - 40.0);
        self.draw_test_banner(0.0, width);
        self.y -= 12.0;
        self.draw_name((130, 26), 11.0);
        self.y -= 6.0;
        self.write(&ticket.event, (17.0, true), INK, 3);
        self.write(&ticket.when, (11.0, true), INK, 2);
        self.write(&ticket.doors, (10.0, false), INK, 1);
        self.write(&ticket.location(), (10.0, false), INK, 2);
        let condition = if ticket.condition.is_empty() { 0.0 } else { 24.0 };
        let side = (self.y - BELOW - condition).min(self.measure);
        self.draw_code(grid, ((width - side) / 2.0, self.y - 16.0), side);
        self.y -= side + 30.0;
        self.write_place(14.0);
        self.y -= 4.0;
        self.write_numbers();
        if let Some(seller) = self.letterhead.seller.first() {
            self.write(seller, (8.0, false), PALE, 1);
        }
    }

    const fn column(&mut self, left: f32, top: f32, measure: f32) {
        (self.left, self.y, self.measure) = (left, top, measure);
    }

    /// Writes a text in lines of the column's width. Text beyond `lines_max` lines is cut.
    fn write(&mut self, text: &str, style: (f32, bool), grey: f32, lines_max: usize) {
        if text.is_empty() {
            return;
        }
        let size = style.0;
        let lines = self.document.layout_lines(text, style, self.measure, lines_max);
        self.document.paragraph(|document| {
            for line in &lines {
                self.y -= size * LINE_HEIGHT;
                document.write(line, size, grey, (self.left, self.y + size * 0.3));
            }
        });
    }

    fn fill(&mut self, colour: [u8; 3], [x, y, width, height]: [f32; 4]) {
        let [red, green, blue] = colour.map(|part| f32::from(part) / 255.0);
        self.document.decoration(|content| {
            content.set_fill_rgb(red, green, blue).rect(x, y, width, height).fill_nonzero();
        });
    }

    /// Draws the organiser's logo within a box, or else writes the name in this size.
    fn draw_name(&mut self, (width, height): (u16, u16), size: f32) {
        let Letterhead { name, logo, .. } = self.letterhead;
        match logo {
            Some(logo) => {
                let fitted = logo.fit(width, height);
                self.y -= f32::from(fitted.1);
                self.document.logo(logo, name, (self.left, self.y), fitted);
            }
            None => self.write(name, (size, true), INK, 1),
        }
    }

    fn write_place(&mut self, size: f32) {
        let ticket = self.ticket;
        self.write(&ticket.section, (size, true), INK, 2);
        if !ticket.row.is_empty() || !ticket.seat.is_empty() {
            // Isolates each name, so that a right-to-left one doesn't reorder the text around it.
            let apart = |name: &str| format!("\u{2068}{name}\u{2069}");
            let place = t!("Row {0} · Seat {1}", apart(&ticket.row), apart(&ticket.seat));
            // Notes such as "restricted view" make it long, and must not be cut.
            let size = if place.chars().count() > 36 { f32::max(size * 0.66, 11.0) } else { size };
            self.write(&place, (size, true), INK, 3);
        }
        self.write(&ticket.ticket_type, (size * 0.7, false), INK, 1);
        self.write(&ticket.condition, (9.0, true), INK, 2);
    }

    fn write_numbers(&mut self) {
        let ticket = self.ticket;
        self.write(&t!("Order {0}", ticket.reference), (10.0, false), INK, 1);
        self.write(&ticket.ticket, (8.0, false), PALE, 1);
    }

    /// Writes the notes below the ticket, in two columns.
    fn write_notes(&mut self, (left, top): (f32, f32), width: f32) {
        const GAP: f32 = 28.0;
        let (ticket, letterhead) = (self.ticket, self.letterhead);
        let door = t!(
            "Show this code on paper or on your phone. It admits one person, so don't share pictures of it."
        );
        let address = location("", &ticket.street, &ticket.city);
        let columns: [[(&str, Vec<&str>); 2]; 2] = [
            [
                (t!("Getting there"), vec![ticket.venue.as_str(), address.as_str()]),
                (t!("At the door"), vec![door, ticket.condition.as_str()]),
            ],
            [
                (t!("Returns and refunds"), vec![letterhead.refund_rule.as_str()]),
                (t!("Your organiser"), letterhead.seller.iter().map(String::as_str).collect()),
            ],
        ];
        let measure = (width - GAP) / 2.0;
        for (left, notes) in [left, left + measure + GAP].into_iter().zip(columns) {
            self.column(left, top, measure);
            for (heading, texts) in notes.iter().filter(|(_, it)| !it.concat().is_empty()) {
                self.write(heading, (11.0, true), INK, 1);
                self.y -= 3.0;
                texts.iter().for_each(|text| self.write(text, (10.0, false), PALE, 3));
                self.y -= 18.0;
            }
        }
    }

    /// Draws the code with its upper left corner at `(left, top)`. The caller leaves room for the quiet zone around it.
    fn draw_code(&mut self, grid: &Grid, (left, top): (f32, f32), side: f32) {
        let square = side / f32::from(u16::try_from(grid.side).unwrap_or(u16::MAX));
        self.document.picture(t!("The ticket's QR code"), |content| {
            // Whole numbers of squares take a third of the bytes that points would.
            content.save_state().transform([square, 0.0, 0.0, -square, left, top]);
            content.set_fill_gray(0.0).op(&fill_operations(grid));
            content.restore_state();
        });
    }

    /// Draws a banner across a ticket that was paid in test mode.
    fn draw_test_banner(&mut self, left: f32, width: f32) {
        const HEIGHT: f32 = 20.0;
        if self.ticket.test {
            let bottom = self.y - HEIGHT;
            self.fill([179, 38, 30], [left, bottom, width, HEIGHT]);
            self.y -= 2.5;
            self.write(t!("TEST - NOT VALID FOR ENTRY"), (11.0, true), 1.0, 1);
            self.y = bottom;
        }
    }
}

/// Returns the PDF operations that fill the dark squares. A code has some 600 rectangles, and `Content::rect` would format
/// the same few numbers again for each.
fn fill_operations(grid: &Grid) -> String {
    static OPERANDS: LazyLock<Vec<String>> =
        LazyLock::new(|| (0..=SIDE_MAX).map(|number| format!("{number} ")).collect());

    let mut operations = String::with_capacity(4 * grid.side * grid.side);
    for (row, column, length) in grid.runs() {
        for number in [column, row, length] {
            operations.push_str(&OPERANDS[number]);
        }
        operations.push_str("1 re\n");
    }
    operations.push('f');
    operations
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn p7_cached_file_is_not_returned_for_another_code_seller_size_or_language() {
        let cases = [
            ("RWL1.a", "Quay", PageSize::A4, "en"),
            ("RWL2.a", "Quay", PageSize::A4, "en"),
            ("RWL1.a", "Pier", PageSize::A4, "en"),
            ("RWL1.a", "Quay", PageSize::Phone, "en"),
            ("RWL1.a", "Quay", PageSize::A4, "de"),
        ];
        for (code, name, size, language) in cases.repeat(2) {
            let tickets = [PrintedTicket { code: code.to_owned(), ..PrintedTicket::default() }];
            let letterhead = Letterhead { name: name.to_owned(), ..Letterhead::default() };
            let [cached, new] = Language::parse(language).unwrap().sync_scope(|| {
                [pdf, render].map(|print| print(&tickets, &letterhead, "Tosca", size).unwrap())
            });
            assert!(cached == new, "{code}, {name}, {size:?}, {language}");
        }
    }

    #[test]
    fn each_ticket_has_its_page_and_all_share_one_logo() {
        let ticket = PrintedTicket {
            event: "Ariadne auf Naxos (konzertant)".to_owned(),
            city: "Łódź".to_owned(),
            code: "RWL1.a.b".to_owned(),
            ..PrintedTicket::default()
        };
        let logo = Logo { jpeg: "JPEG".into(), width: 640, height: 64 };
        assert_eq!((logo.fit(220, 52), logo.fit(900, 32)), ((220, 22), (320, 32)));
        let letterhead = Letterhead { logo: Some(logo), ..Letterhead::default() };
        for page_size in [PageSize::A4, PageSize::Phone] {
            let tickets = [true, false, false].map(|test| PrintedTicket { test, ..ticket.clone() });
            let bytes = pdf(&tickets, &letterhead, "Tickets BKG-7", page_size).unwrap();
            assert!(bytes.starts_with(b"%PDF-1.7") && bytes.trim_ascii_end().ends_with(b"%%EOF"));
            let text = String::from_utf8_lossy(&bytes);
            assert_eq!(text.matches("/Type /Page\n").count(), 3, "{text}");
            assert_eq!(text.matches("/S /Figure\n").count(), 2 * 3, "{text}");
            assert_eq!(text.matches("/DCTDecode").count(), 1, "{text}");
        }
    }
}
