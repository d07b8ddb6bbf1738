//! The texts of a ticket, shared by all its formats.

use api_base::i18n::t;

/// The texts that are printed on one ticket.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct PrintedTicket {
    pub event: String,
    /// Start of the event, such as `Tue 24 Nov 2026, 19:30 UTC`, or the days of a day ticket or pass.
    pub when: String,
    /// Opening of the doors, such as `Doors open at 19:00 UTC`. Empty if it is unknown.
    pub doors: String,
    pub venue: String,
    /// The venue's street address, on one line. Empty if it is unknown.
    pub street: String,
    pub city: String,
    pub section: String,
    /// Label of the row. Both `row` and `seat` are empty for a place in a standing area.
    pub row: String,
    pub seat: String,
    /// Name of the ticket type, such as `Child`. Empty if the event has no ticket types.
    pub ticket_type: String,
    /// The proof that the type needs, such as `Bring proof: Student card`, or empty.
    pub condition: String,
    /// The booking reference: `BKG-…`.
    pub reference: String,
    pub ticket: String,
    /// Contents of the QR code.
    pub code: String,
    /// True if the ticket was paid in test mode.
    pub test: bool,
}

/// Joins the parts of a venue's address. Organisers often end the street address with the city, which is then not
/// repeated.
pub fn location(venue: &str, street: &str, city: &str) -> String {
    let city = if street.ends_with(city) { "" } else { city };
    let parts: Vec<_> = [venue, street, city].into_iter().filter(|part| !part.is_empty()).collect();
    parts.join(", ")
}

impl PrintedTicket {
    pub fn location(&self) -> String {
        location(&self.venue, &self.street, &self.city)
    }

    /// Describes the place for people: `Stalls, row 4, seat 12`, or just the section for a place in an area.
    pub fn place(&self) -> String {
        if self.row.is_empty() && self.seat.is_empty() {
            self.section.clone()
        } else {
            t!("{0}, row {1}, seat {2}", self.section, self.row, self.seat)
        }
    }
}
