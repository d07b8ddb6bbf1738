//! Writes the values of one event as its organiser knows them: seats by their labels, amounts in its currency, and times
//! by the clocks of its venue.

use rowlock_client::plan::money;
use rowlock_client::types::EventSpec;
use rowlock_cluster_base::hall_clock::HallClock;
use rowlock_proto::seat_map::SeatMap;

/// The names and units of one event.
#[derive(Debug)]
pub struct Words {
    currency: String,
    clock: HallClock,
    map: SeatMap,
    /// Section, row and position in the row of each seat.
    positions: Vec<(usize, usize, usize)>,
}

impl Words {
    /// `map` is the event's present plan. Seats keep their indexes when a plan changes, so it also fits older changes.
    pub fn new(spec: &EventSpec, map: SeatMap) -> Self {
        let mut positions = Vec::with_capacity(map.seat_count());
        for (section_index, section) in map.sections.iter().enumerate() {
            for (row_index, row) in section.rows.iter().enumerate() {
                positions.extend((0..row.seats.len()).map(|seat| (section_index, row_index, seat)));
            }
        }

        Self { currency: spec.currency.clone(), clock: HallClock::of(spec), map, positions }
    }

    pub(super) fn amount(&self, minor: u64) -> String {
        format!("{} {}", money::format(minor, &self.currency), self.currency)
    }

    pub(super) fn time(&self, ms: u64) -> String {
        self.clock.format(ms, "%Y-%m-%d %H:%M:%S %:z")
    }

    pub(super) fn category(&self, index: u32) -> String {
        let category = self.map.categories.get(index as usize);
        category.map_or_else(|| format!("number {index}"), |category| quoted(&category.name))
    }

    /// Returns such as `2 places in "Lawn"`.
    pub(super) fn area_places(&self, index: u32, places: u32) -> String {
        let area = self.map.areas.get(index as usize);
        let name = area.map_or_else(|| format!("area {index}"), |area| quoted(&area.name));
        format!("{} in {name}", count(places.into(), "place"))
    }

    /// Returns such as `seats "Stalls A 1 to 4", "Stalls B 2"`. Neighbours are joined, since one change can block a hall.
    pub(super) fn seats(&self, seats: &[u32]) -> String {
        let row_of = |seat: u32| self.positions.get(seat as usize).map(|at| (at.0, at.1));
        let are_neighbours = |&left: &u32, &right: &u32| {
            right.checked_sub(left) == Some(1)
                && row_of(left).is_some()
                && row_of(left) == row_of(right)
        };

        let runs = seats.chunk_by(are_neighbours).map(|run| self.run_of_seats(run));
        list("seat", seats.len(), runs)
    }

    /// Names seats that follow each other in one row.
    fn run_of_seats(&self, run: &[u32]) -> String {
        let Some(&(section, row, first)) = self.positions.get(run[0] as usize) else {
            return format!("number {}", run[0]);
        };
        let section = &self.map.sections[section];
        let row = &section.rows[row];

        let mut labels = row.seats[first].label.clone();
        if run.len() > 1 {
            labels = format!("{labels} to {}", row.seats[first + run.len() - 1].label);
        }
        quoted(&format!("{} {} {labels}", section.name, row.label))
    }
}

/// Puts a user's text in quotes that it can't close, so that it never reads as a part of the sentence.
pub(super) fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

/// Returns ` (label "text")`, or nothing for an empty text.
pub(super) fn aside(label: &str, text: &str) -> String {
    if text.is_empty() { String::new() } else { format!(" ({label} {})", quoted(text)) }
}

/// Returns such as `1 place` or `2 places`.
pub(super) fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Returns such as `place 0` or `places 0, 1`, for the numbers that places have in their booking.
pub(super) fn places(numbers: &[u32]) -> String {
    list("place", numbers.len(), numbers.iter().map(u32::to_string))
}

/// Returns a noun in the form that fits `number`, followed by the items.
pub(super) fn list(noun: &str, number: usize, items: impl Iterator<Item = String>) -> String {
    let items = Vec::from_iter(items).join(", ");
    match number {
        0 => format!("no {noun}s"),
        1 => format!("{noun} {items}"),
        _ => format!("{noun}s {items}"),
    }
}

/// Writes a duration in the largest unit that divides it. Rounding could make an old and a new value look the same.
pub(super) fn duration(ms: u64) -> String {
    let units = [(86_400_000, "day"), (3_600_000, "hour"), (60_000, "minute"), (1_000, "second")];
    let unit = units.into_iter().find(|&(size, _)| ms >= size && ms.is_multiple_of(size));
    unit.map_or_else(|| format!("{ms} ms"), |(size, name)| count(ms / size, name))
}

/// Writes thousandths of a percent, such as `7.7%`.
pub(super) fn percent(thousandths: u64) -> String {
    let digits = format!("{}.{:03}", thousandths / 1_000, thousandths % 1_000);
    format!("{}%", digits.trim_end_matches('0').trim_end_matches('.'))
}
