//! Tickets as PDF, one page each: A4 for printing, or phone-sized for showing on screen. The QR code is drawn as vector
//! graphics.

use api_base::i18n::t;
use pdf_writer::Content;
use qrcode::types::QrError;

use super::grid::{Grid, QUIET};
use super::printed::PrintedTicket;
use crate::pdf::Document;

/// Page size of the ticket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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

    /// Returns the page's width, height and margin, in points (1/72 inch).
    const fn size(self) -> (f32, f32, f32) {
        match self {
            Self::A4 => (595.0, 842.0, 48.0),
            Self::Phone => (270.0, 540.0, 12.0),
        }
    }
}

const INK: f32 = 0.1;

/// Returns a PDF of `tickets`, one page each.
pub fn pdf(
    tickets: &[PrintedTicket],
    title: &str,
    page_size: PageSize,
) -> Result<Vec<u8>, QrError> {
    let (width, height, _) = page_size.size();
    let mut document = Document::new(width, height);
    for (number, ticket) in tickets.iter().enumerate() {
        if number > 0 {
            document.new_page();
        }
        draw_ticket(&mut document, ticket, &Grid::of(&ticket.code)?, page_size);
    }
    Ok(document.finish(title))
}

fn draw_ticket(document: &mut Document, ticket: &PrintedTicket, grid: &Grid, page_size: PageSize) {
    let (width, height, margin) = page_size.size();
    let inner = margin + 20.0;
    let mut page = Page { document, left: inner, y: height - inner, measure: width - 2.0 * inner };
    if ticket.test {
        page.draw_test_banner(width, margin);
    }
    page.y -= 4.0;
    page.write_text(&ticket.event, (if page_size == PageSize::A4 { 24.0 } else { 17.0 }, true), 4);
    page.y -= 6.0;
    page.write_text(&ticket.when, (12.0, false), 3);
    page.write_text(&format!("{}, {}", ticket.venue, ticket.city), (12.0, false), 3);
    page.y -= 14.0;
    let side = if page_size == PageSize::A4 { 230.0 } else { page.measure.min(206.0) };
    page.draw_code(grid, side);
    page.y -= 14.0;
    page.write_text(&ticket.section, (15.0, true), 2);
    if !ticket.row.is_empty() || !ticket.seat.is_empty() {
        // Isolates each name, so that a right-to-left one doesn't reorder the text around it.
        let apart = |name: &str| format!("\u{2068}{name}\u{2069}");
        let place = t!("Row {0} · Seat {1}", apart(&ticket.row), apart(&ticket.seat));
        page.write_text(&place, (15.0, true), 3);
    }
    if !ticket.ticket_type.is_empty() {
        page.write_text(&ticket.ticket_type, (12.0, false), 2);
    }
    page.y -= 8.0;
    page.write_text(&t!("Booking {0}", ticket.reference), (10.0, false), 1);
    page.write_text(&ticket.ticket, (8.0, false), 1);
    page.y -= 6.0;
    page.draw_frame(margin, width, height);
}

struct Page<'a> {
    document: &'a mut Document,
    left: f32,
    /// Top of the next line.
    y: f32,
    measure: f32,
}

impl Page<'_> {
    /// Writes a text in lines of the page's width. Text beyond `lines_max` lines is cut.
    fn write_text(&mut self, text: &str, style: (f32, bool), lines_max: usize) {
        let size = style.0;
        let lines = self.document.layout_lines(text, style, self.measure, lines_max);
        self.document.paragraph(|document| {
            for line in &lines {
                self.y -= size * 1.3;
                document.write(line, size, INK, (self.left, self.y + size * 0.3));
            }
        });
    }

    fn draw_code(&mut self, grid: &Grid, side: f32) {
        let squares = f32::from(u16::try_from(grid.side + 2 * QUIET).unwrap_or(u16::MAX));
        let square = side / squares;
        let (left, top) = (self.left, self.y);
        // Converts a number of squares to points. No room is left for the quiet zone, because the page's left margin
        // serves as one. The code therefore lines up with the text.
        let at = |number: usize| f32::from(u16::try_from(number).unwrap_or(u16::MAX)) * square;
        self.document.picture(t!("The ticket's QR code"), |content| {
            content.set_fill_gray(0.0);
            for (row, column, length) in grid.runs() {
                content.rect(left + at(column), top - at(row + 1), at(length), square);
            }
            content.fill_nonzero();
        });
        self.y -= at(grid.side);
    }

    /// Draws a banner across the top of a ticket that was paid in test mode.
    fn draw_test_banner(&mut self, width: f32, margin: f32) {
        let size = 12.0;
        self.y -= 4.0;
        let (left, y) = (self.left, self.y);
        self.document.decoration(|content| {
            content.set_fill_rgb(0.7, 0.15, 0.12);
            content.rect(margin, y - 6.0, width - 2.0 * margin, size + 14.0).fill_nonzero();
        });
        let lines = self.document.layout_lines(
            t!("TEST - NOT VALID FOR ENTRY"),
            (size, true),
            self.measure,
            1,
        );
        self.document.paragraph(|document| {
            for line in &lines {
                document.write(line, size, 1.0, (left, y));
            }
        });
        self.y -= 14.0;
    }

    /// Draws a frame around everything that was written.
    fn draw_frame(&mut self, margin: f32, width: f32, height: f32) {
        let bottom = self.y - 14.0;
        self.document.decoration(|content: &mut Content| {
            content.set_line_width(1.2).set_stroke_gray(INK);
            content.rect(margin, bottom, width - 2.0 * margin, height - margin - bottom).stroke();
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn printed(test: bool) -> PrintedTicket {
        PrintedTicket {
            event: "Ariadne auf Naxos (konzertant)".to_owned(),
            when: "Tue 24 Nov 2026, 19:30 UTC".to_owned(),
            venue: "Größtes Haus".to_owned(),
            city: "Łódź".to_owned(),
            section: "Balcony".to_owned(),
            row: "C".to_owned(),
            seat: "12".to_owned(),
            ticket_type: String::new(),
            reference: "BKG-7".to_owned(),
            ticket: "tkt-1".to_owned(),
            code: "RWL1.a.b".to_owned(),
            test,
        }
    }

    #[test]
    fn each_ticket_has_its_page() {
        for page_size in [PageSize::A4, PageSize::Phone] {
            let tickets = [true, false, false].map(printed);
            let bytes = pdf(&tickets, "Tickets BKG-7", page_size).unwrap();
            assert!(bytes.starts_with(b"%PDF-1.7") && bytes.trim_ascii_end().ends_with(b"%%EOF"));
            let text = String::from_utf8_lossy(&bytes);
            assert_eq!(text.matches("/Type /Page\n").count(), 3, "{text}");
            assert_eq!(text.matches("/S /Figure\n").count(), 3, "{text}");
            assert_eq!(text.matches("/S /P\n").count(), 3 * 7 + 1, "one is marked: {text}");
        }
    }
}
