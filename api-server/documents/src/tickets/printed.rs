//! The texts of a ticket, shared by all its formats.

use api_base::i18n::t;

/// The texts that are printed on one ticket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PrintedTicket {
    pub event: String,
    /// Start of the event, such as `Tue 24 Nov 2026, 19:30 UTC`, or the days of a day ticket or pass.
    pub when: String,
    pub venue: String,
    pub city: String,
    pub section: String,
    /// Label of the row. Both `row` and `seat` are empty for a place in a standing area.
    pub row: String,
    pub seat: String,
    /// Name of the ticket type, such as `Child`. Empty if the event has no ticket types.
    pub ticket_type: String,
    /// The booking reference: `BKG-…`.
    pub reference: String,
    pub ticket: String,
    /// Contents of the QR code.
    pub code: String,
    /// True if the ticket was paid in test mode.
    pub test: bool,
}

impl PrintedTicket {
    /// Describes the place for people: `Stalls, row 4, seat 12`, or just the section for a place in an area.
    pub fn place(&self) -> String {
        if self.row.is_empty() && self.seat.is_empty() {
            self.section.clone()
        } else {
            t!("{0}, row {1}, seat {2}", self.section, self.row, self.seat)
        }
    }
}
