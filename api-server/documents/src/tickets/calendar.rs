//! A calendar entry for a visit: iCalendar, RFC 5545.
//!
//! Calendars replace an older entry by a newer one with the same UID and a higher SEQUENCE. METHOD is left out, since
//! it would make the file an invitation, and would have to be repeated in the Content-Type.

use api_base::ticket_days::Attendance;
use rowlock_facts::assumed_length;

/// Longest line in bytes, without its CRLF. Longer lines are folded.
const LINE_BYTES_MAX: usize = 75;

/// A calendar entry for attending one event.
#[derive(Debug)]
pub struct Entry<'a> {
    /// Globally unique, and the same in every download.
    pub uid: String,
    /// Written as SEQUENCE. It increases whenever the event changes, or tickets end.
    pub revision: u64,
    /// Time at which the event was read from the cluster, written as DTSTAMP.
    pub created_ms: u64,
    /// Each period becomes an event of the calendar. A pass for separate days has several.
    pub attendances: Vec<Attendance>,
    pub event: &'a str,
    /// The venue and its address.
    pub location: &'a str,
    /// Notes for the visitor. Each becomes one line of the description.
    pub notes: Vec<String>,
    pub cancelled: bool,
}

pub fn ics(visit: &Entry<'_>) -> String {
    ics_of_all(std::slice::from_ref(visit))
}

/// Returns one file for several visits.
pub fn ics_of_all(visits: &[Entry<'_>]) -> String {
    let mut out = String::new();
    let mut line = |name: &str, value: &str| push_folded_line(&mut out, &format!("{name}:{value}"));
    line("BEGIN", "VCALENDAR");
    line("VERSION", "2.0");
    line("PRODID", "-//Rowlock//Tickets//EN");
    for visit in visits {
        for (number, &Attendance { starts_ms, duration_ms }) in (1..).zip(&visit.attendances) {
            line("BEGIN", "VEVENT");
            let prefix = if number == 1 { String::new() } else { format!("{number}-") };
            line("UID", &escape_value(&format!("{prefix}{}", visit.uid)));
            line("DTSTAMP", &format_utc(visit.created_ms));
            // SEQUENCE is a signed 32-bit integer in RFC 5545, so only the low 31 bits are used.
            line("SEQUENCE", &(visit.revision & 0x7fff_ffff).to_string());
            line("DTSTART", &format_utc(starts_ms));
            let duration_ms =
                if duration_ms == 0 { assumed_length::TYPICAL_MS } else { duration_ms };
            line("DTEND", &format_utc(starts_ms.saturating_add(duration_ms)));
            line("SUMMARY", &escape_value(visit.event));
            line("LOCATION", &escape_value(visit.location));
            line("DESCRIPTION", &escape_value(&visit.notes.join("\n")));
            line("STATUS", if visit.cancelled { "CANCELLED" } else { "CONFIRMED" });
            line("TRANSP", "OPAQUE");
            line("END", "VEVENT");
        }
    }
    line("END", "VCALENDAR");
    out
}

/// Escapes a property value, and removes control characters, which iCalendar forbids.
fn escape_value(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\\' | ';' | ',' => out.extend(['\\', character]),
            '\n' => out.push_str("\\n"),
            control if control.is_control() => {}
            other => out.push(other),
        }
    }
    out
}

/// Appends a line to `out`. A long line continues after a line break and a space; no character is split.
fn push_folded_line(out: &mut String, line: &str) {
    let mut width = 0;
    for character in line.chars() {
        if width + character.len_utf8() > LINE_BYTES_MAX {
            out.push_str("\r\n ");
            width = 1;
        }
        out.push(character);
        width += character.len_utf8();
    }
    out.push_str("\r\n");
}

/// Formats a time as iCalendar UTC: `20261124T193000Z`.
fn format_utc(ms: u64) -> String {
    let text = api_base::time::rfc3339(ms);
    let whole = text.split('.').next().unwrap_or("").trim_end_matches('Z');
    format!("{}Z", whole.replace(['-', ':'], ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn visit() -> Entry<'static> {
        Entry {
            uid: "BKG-7@rowlock".to_owned(),
            revision: 70_001,
            created_ms: 1_500,
            attendances: vec![Attendance { starts_ms: 86_400_000, duration_ms: 0 }],
            event: "Ariadne, auf Naxos; \\ und mehr",
            location: "Größtes Haus mit einem langen Namen, der nicht in eine Zeile passt, Köln",
            notes: vec!["Booking BKG-7".to_owned(), "Stalls, row 4, seat 12".to_owned()],
            cancelled: false,
        }
    }

    #[test]
    fn lines_are_folded_and_values_escaped() {
        let text = ics(&visit());
        assert!(text.starts_with("BEGIN:VCALENDAR\r\n") && text.ends_with("END:VCALENDAR\r\n"));
        for line in text.split("\r\n") {
            assert!(line.len() <= LINE_BYTES_MAX, "{line}");
            assert!(!line.contains('\n'), "{line}");
        }
        let whole = text.replace("\r\n ", "");
        assert!(whole.contains("SUMMARY:Ariadne\\, auf Naxos\\; \\\\ und mehr\r\n"), "{whole}");
        assert!(whole.contains("DTSTAMP:19700101T000001Z\r\n"), "{whole}");
        assert!(whole.contains("DTSTART:19700102T000000Z\r\n"), "{whole}");
        assert!(whole.contains("DTEND:19700102T020000Z\r\n"), "{whole}");
        assert!(whole.contains("SEQUENCE:70001\r\n"), "{whole}");
        assert!(!whole.contains("METHOD"), "{whole}");
        assert!(whole.contains("passt\\, Köln\r\n"), "{whole}");
        assert!(whole.contains("BKG-7\\nStalls\\, row 4\\, seat 12\r\n"), "{whole}");
        assert!(whole.contains("STATUS:CONFIRMED\r\n"), "{whole}");
        let off = ics(&Entry { cancelled: true, ..visit() });
        assert!(off.contains("STATUS:CANCELLED\r\n"), "{off}");
        let lasting = Attendance { starts_ms: 86_400_000, duration_ms: 3 * 3_600_000 + 60_000 };
        let long = ics(&Entry { attendances: vec![lasting; 2], ..visit() });
        assert!(long.contains("UID:BKG-7@rowlock\r\n") && long.contains("UID:2-BKG-7@rowlock\r\n"));
        assert!(long.contains("DTEND:19700102T030100Z\r\n"), "{long}");
    }

    #[test]
    fn values_cannot_inject_lines() {
        let event = "Evil\r\nEND:VCALENDAR\r\nBEGIN:VCALENDAR";
        let text = ics(&Entry { event, ..visit() });
        assert_eq!(text.matches("\r\nEND:VCALENDAR").count(), 1, "{text}");
    }
}
