//! Seat maps, seating plans from files, their changes, and the history of seats.

use std::collections::BTreeSet;

use rowlock_client::{plan_changes, seat_history};

use super::*;

structs! {
    plan::csv::ColumnMapping: [Data, Default, FromStr<Err = String>] {
        section: Option<String>, row: Option<String>, seat: Option<String>,
        last_seat: Option<String>, seats: Option<String>, grid_row: Option<String>,
        grid_column: Option<String>, x_mm: Option<String>, y_mm: Option<String>,
        kind: Option<String>, capacity: Option<String>, wheelchair: Option<String>,
        companion: Option<String>, restricted_view: Option<String>,
        categories: plan::csv::CategoryRule, arrangement: plan::layout::Arrangement,
    }
    plan::csv::KnownColumn: [Data] { meaning: &'static str, header: String }
    plan::layout::Zone: [Data, Copy] { columns: u32, rows: u32 }
    plan::pretix::Export: [Data] { plan: String, companion: String, dropped: Vec<String> }
    plan::season::Season: [Data] {
        events: Vec<Result<plan::season::Listed, plan::season::BadLine>>, columns: Vec<String>,
    }
    plan::season::Listed: [Data] {
        line: u64, name: String, hall: String, day: jiff::civil::Date, time: jiff::civil::Time,
        prices: Vec<(String, String)>,
    }
    plan::season::BadLine: [Data] { line: u64, reason: String }
    plan::BestRow: [Data] { section: String, row: String, first_seat: String, last_seat: String }
    plan::Problem: [Data, Display] { place: String, what: String }
    plan::Plan: [Data] { name: String, map: seat_map::SeatMap, notes: Vec<String> }
    seat_map::SeatMap: [Data, Default] {
        width_mm: u32, height_mm: u32, focus_mm: Option<(i32, i32)>, categories: Vec<map::Category>,
        sections: Vec<map::Section>, areas: Vec<map::Area>,
    }
    map::Section: [Data] { name: String, rows: Vec<map::Row> }
    map::Row: [Data] { label: String, shape: map::Shape, seats: Vec<map::Seat> }
    map::Seat: [Data] { label: String, x_mm: i32, y_mm: i32, category: u8, flags: u8 }
    map::Category: [Data] { name: String, colour: u32 }
    map::Area: [Data] {
        name: String, category: u8, capacity: u32, x_mm: i32, y_mm: i32, width_mm: u32,
        height_mm: u32,
    }
}

enums! {
    plan::csv::CategoryRule: [Data, Default, FromStr<Err = String>] {
        Guess,
        Column(String),
        Section,
        SectionPrefix(usize),
        Single,
    }
    plan::layout::Arrangement: [Data, Copy, Default, FromStr<Err = String>] { Auto, Field, Grid }
    map::Error: [Data, Display, std::error::Error] {
        Truncated,
        TrailingBytes,
        Version(u8),
        Text,
        NotCanonical,
        Focus,
        Shape(u8),
        Empty,
        TooManySeats(usize),
        Categories(usize),
        UnknownCategory { place: String, category: u8, count: usize },
        Flags(String),
        Repeated(String),
        TooLong(usize),
    }
    map::Shape: [Data, Copy, Default] { Line, Table }
}

implements! {
    plan::companion::Companion: [Plain, Clone, PartialEq];
    plan::change::PlanChange: [Data, Default];
    plan::change::Renames: [Data, Default];
    plan::layout::Placement: [Data, Copy];
    plan::table::Table<'static>: [Data];
    plan::table::Line: [Data];
    plan::text::Encoding: [Data, Copy, FromStr<Err = String>];
    plan::PlanErrors: [Data, Default, Display, std::error::Error];
}

public_fields! {
    plan::table::Line { number: u64 }
    plan::change::PlanChange {
        map: seat_map::SeatMap, added: Range<u32>, removed: Vec<u32>, renamed: Vec<u32>,
        moved: Vec<u32>, recategorised: Vec<u32>
    }
    plan::change::PlanChange { remarked: Vec<u32> }
}

constants! {
    plan::companion::VERSION: u64;
    plan::companion::JSON_BYTES_MAX: usize;
    plan::companion::AREAS_MAX: usize;
    plan::companion::CAPACITY_MAX: u32;
    plan::csv::CSV_BYTES_MAX: u64;
    plan::table::MERGED: &str;
    plan::csv::RUN_SEATS_MAX: u64;
    plan::layout::SEAT_PITCH_MM: i32;
    plan::layout::ROW_PITCH_MM: i32;
    plan::layout::AISLE_MM: i32;
    plan::pretix::JSON_BYTES_MAX: usize;
    plan::COORDINATE_MM_MAX: i32;
}

functions! { plan::change::PlanChange:
    fn between(
        current: &seat_map::SeatMap, edited: &seat_map::SeatMap, renames: &plan::change::Renames,
    ) -> Result<plan::change::PlanChange, plan::PlanErrors>;
}

functions! { plan::change::Renames:
    fn section(it: plan::change::Renames, from: &str, to: &str) -> plan::change::Renames;
    fn row(it: plan::change::Renames, from: [&str; 2], to: [&str; 2]) -> plan::change::Renames;
    fn seat(it: plan::change::Renames, from: [&str; 3], to: [&str; 3]) -> plan::change::Renames;
    fn area(it: plan::change::Renames, from: &str, to: &str) -> plan::change::Renames;
}

functions! { plan::companion::Companion:
    fn parse(json: &str) -> Result<plan::companion::Companion, plan::PlanErrors>;
}

functions! { plan::csv:
    fn parse(
        reader: impl Read, mapping: &plan::csv::ColumnMapping,
    ) -> Result<seat_map::SeatMap, plan::PlanErrors>;
    fn parse_plan(
        reader: impl Read, mapping: &plan::csv::ColumnMapping,
    ) -> Result<plan::Plan, plan::PlanErrors>;
    fn known_columns(
        reader: impl Read, mapping: &plan::csv::ColumnMapping,
    ) -> Result<Vec<plan::csv::KnownColumn>, plan::PlanErrors>;
}

functions! { plan::layout::Placement:
    fn seat(it: &plan::layout::Placement, column: u32, row: u32) -> (i32, i32);
}

functions! { plan::layout:
    fn place(
        zones: &[plan::layout::Zone], arrangement: plan::layout::Arrangement,
    ) -> Option<Vec<plan::layout::Placement>>;
}

functions! { plan::pretix:
    fn export(
        name: &str, map: &seat_map::SeatMap,
    ) -> Result<plan::pretix::Export, plan::PlanErrors>;
    fn parse(json: &str) -> Result<seat_map::SeatMap, plan::PlanErrors>;
    fn parse_plan(json: &str) -> Result<plan::Plan, plan::PlanErrors>;
    fn parse_with(
        json: &str, companion: Option<&plan::companion::Companion>,
    ) -> Result<plan::Plan, plan::PlanErrors>;
}

functions! { plan::season:
    fn read(text: &str) -> Result<plan::season::Season, plan::PlanErrors>;
}

functions! { plan::table::Table:
    fn find['a, T](
        text: &'a str, understand: impl Fn(&csv::StringRecord) -> Result<T, plan::PlanErrors>,
    ) -> Result<(plan::table::Table<'a>, T), plan::PlanErrors>;
    fn headers['s, 'a](it: &'s plan::table::Table<'a>) -> &'s csv::StringRecord;
    fn lines['a](
        it: &plan::table::Table<'a>,
    ) -> impl Iterator<Item = Result<plan::table::Line, plan::PlanErrors>>;
}

functions! { plan::table::Line:
    fn cell(it: &plan::table::Line, column: usize) -> Cow<'_, str>;
}

functions! { plan::table:
    fn plain(text: &str) -> String;
    fn is_among(words: &str, word: &str) -> bool;
}

functions! { plan::text:
    fn decode(
        bytes: &[u8], encoding: Option<plan::text::Encoding>,
    ) -> Result<String, plan::PlanErrors>;
}

functions! { plan:
    fn best_rows(map: &seat_map::SeatMap, most: usize) -> Vec<plan::BestRow>;
}

functions! { plan::PlanErrors:
    fn one(place: impl Into<String>, what: impl Into<String>) -> plan::PlanErrors;
    fn problems(it: &plan::PlanErrors) -> &[plan::Problem];
    fn total(it: &plan::PlanErrors) -> usize;
}

functions! { seat_map::SeatMap:
    fn seats(
        it: &seat_map::SeatMap,
    ) -> impl Iterator<Item = (u32, &map::Section, &map::Row, &map::Seat)>;
    fn seat_count(it: &seat_map::SeatMap) -> usize;
    fn check(it: &seat_map::SeatMap) -> Result<(), map::Error>;
    fn encode(it: &seat_map::SeatMap) -> Result<Vec<u8>, map::Error>;
    fn decode(bytes: &[u8]) -> Result<seat_map::SeatMap, map::Error>;
}

functions! { seat_map:
    fn index_of(map: &seat_map::SeatMap, section: &str, row: &str, number: &str) -> Option<u32>;
}

enums! {
    plan::dates::Order: [Data, Copy, Default, FromStr<Err = String>] {
        Unknown,
        DayFirst,
        MonthFirst,
    }
}

implements! {
    plan::prices::PriceRule: [Data, FromStr<Err = String>];
    plan::season::Event: [Data];
    plan::season::Hall: [Plain, Clone];
    plan::season::Import: [Plain, Clone];
    plan::season::Options: [Data];
    plan::season::Refusal: [Data, Display];
    plan::table::Mapping: [Data, Default];
}

public_fields! {
    plan::season::Event {
        line: u64, name: String, hall: String, day: jiff::civil::Date, time: jiff::civil::Time,
        zone: jiff::tz::TimeZone, begins: jiff::Timestamp, prices: Vec<u64>,
    }
    plan::season::Import {
        events: Vec<Result<plan::season::Event, plan::season::Refusal>>, left_out: usize,
        headers: Vec<String>, columns: Vec<String>, notes: Vec<String>,
    }
    plan::season::Options {
        currency: String, columns: plan::table::Mapping, date_order: plan::dates::Order,
        prices: Option<plan::prices::PriceRule>, venue: Option<String>, hall: Option<String>,
        lines_max: usize,
    }
    plan::season::Refusal { line: u64, column: Option<String>, place: String, reason: String }
}

functions! { plan::csv:
    fn parse_text(
        text: &str, mapping: &plan::csv::ColumnMapping,
    ) -> Result<(plan::Plan, Vec<plan::csv::KnownColumn>), plan::PlanErrors>;
    fn parse_verbatim(
        text: &str, mapping: &plan::csv::ColumnMapping,
    ) -> Result<(plan::Plan, Vec<plan::csv::KnownColumn>), plan::PlanErrors>;
}

implements! {
    plan::csv::ColumnRules: [Data, Default, FromStr<Err = String>];
}

public_fields! {
    plan::csv::ColumnRules { mapping: plan::csv::ColumnMapping, ignored: Vec<String> }
}

functions! { plan::csv::ColumnRules:
    fn parse_text(it: &plan::csv::ColumnRules, text: &str) -> Result<(plan::Plan, Vec<plan::csv::KnownColumn>), plan::PlanErrors>;
    fn parse_verbatim(it: &plan::csv::ColumnRules, text: &str) -> Result<(plan::Plan, Vec<plan::csv::KnownColumn>), plan::PlanErrors>;
}

functions! { plan::dates:
    fn parse_date(text: &str, order: plan::dates::Order) -> Result<jiff::civil::Date, String>;
    fn parse_time(text: &str) -> Result<jiff::civil::Time, String>;
}

functions! { plan::money:
    fn parse(text: &str, currency: &str) -> Result<u64, String>;
    fn format(minor: u64, currency: &str) -> String;
}

functions! { plan::prices::PriceRule:
    fn prices(
        it: &plan::prices::PriceRule, categories: &[map::Category], currency: &str,
    ) -> Result<Vec<u64>, String>;
    fn names(it: &plan::prices::PriceRule) -> impl Iterator<Item = &str>;
}

functions! { plan::season:
    fn import(
        text: &str, options: &plan::season::Options,
        hall_of: impl FnMut(&str) -> Result<plan::season::Hall, String>,
    ) -> Result<plan::season::Import, plan::PlanErrors>;
    fn parse_columns(text: &str) -> Result<plan::table::Mapping, String>;
}

functions! { plan::season::Event:
    fn id(
        it: &plan::season::Event, venue: VenueId, organisation: Option<OrganisationId>,
    ) -> EventId;
}

functions! { plan::season::Hall:
    fn new(map: &seat_map::SeatMap, zone: jiff::tz::TimeZone) -> plan::season::Hall;
}

functions! { plan::season::Options:
    fn new(currency: &str) -> plan::season::Options;
}

functions! { plan::table::Mapping:
    fn parse(text: &str, meanings: &[&str]) -> Result<plan::table::Mapping, String>;
    fn column(
        it: &plan::table::Mapping, headers: &csv::StringRecord, meaning: &str, known: &[&str],
    ) -> Result<Option<usize>, plan::PlanErrors>;
    fn required(
        it: &plan::table::Mapping, headers: &csv::StringRecord, meaning: &str, known: &[&str],
    ) -> Result<usize, plan::PlanErrors>;
}

functions! { plan::table::Table:
    fn place(it: &plan::table::Table<'_>, line: &plan::table::Line, column: usize) -> String;
}

functions! { plan::table:
    fn corruption_reason(text: &str) -> Option<&'static str>;
    fn likely_headers(text: &str) -> csv::StringRecord;
    fn shown(text: &str) -> Cow<'_, str>;
}

implements! {
    plan_changes::AffectedSeat: [Data, Copy];
    plan_changes::Effect: [Data, Copy];
    plan_changes::PlanPreview: [Data];
    plan_changes::WithheldSeats: [Data];
    seat_history::SeatEntry: [Data, Copy];
    seat_history::SeatHistory: [Data, Default];
}

constants! {
    plan_changes::ANNOUNCED_MAP: &str;
    plan_changes::COMMAND: &str;
    plan_changes::SEATS_MAX: usize;
}

public_fields! {
    plan_changes::AffectedSeat { seat: u32, effect: plan_changes::Effect, booking: BookingId, state: BookingState }
    plan_changes::AffectedSeat { is_renewal: bool }
    plan_changes::WithheldSeats { is_channel: bool, name: String, seats: Vec<u32> }
    plan_changes::PlanPreview {
        event: EventId, from: SeatMapHash, change: plan::change::PlanChange, restored: Vec<u32>, affected: Vec<plan_changes::AffectedSeat>,
    }
    plan_changes::PlanPreview { withheld: Vec<plan_changes::WithheldSeats>, refusals: Vec<Refusal> }
    seat_history::SeatEntry { seat: u32, booking: BookingId, state: BookingState, place: u32, price: u64, gone: bool }
    seat_history::SeatHistory { entries: Vec<seat_history::SeatEntry>, next: Option<u32> }
}

functions! { plan_changes:
    fn renamed_seats(before: &seat_map::SeatMap, after: &seat_map::SeatMap) -> BTreeSet<u32>;
}

functions! { plan_changes::PlanPreview:
    fn check(it: &plan_changes::PlanPreview) -> Result<(), Error>;
    fn conflicts(it: &plan_changes::PlanPreview) -> usize;
}

functions! { plan_changes::Effect:
    fn is_conflict(it: plan_changes::Effect) -> bool;
    fn as_str(it: plan_changes::Effect) -> &'static str;
}

functions! { seat_history::SeatEntry:
    fn is_owned(it: &seat_history::SeatEntry) -> bool;
}

implements! {
    plan::change::DateComparison: [Data];
}

functions! { plan::change::DateComparison:
    fn new(
        current: &seat_map::SeatMap, hall: &seat_map::SeatMap, edited: &seat_map::SeatMap, renames: &plan::change::Renames,
    ) -> plan::change::DateComparison;
    fn choose(
        it: &plan::change::DateComparison, removed: &BTreeSet<u32>,
    ) -> Option<Result<plan::change::PlanChange, plan::PlanErrors>>;
}

functions! { plan::change::Renames:
    fn label(it: plan::change::Renames, from: Vec<String>, to: Vec<String>) -> Option<plan::change::Renames>;
}

functions! { Client:
    async removed_seats(it: &Client, event: EventId) -> Result<BTreeSet<u32>, Error>;
    async blocked_with_removed(it: &Client, event: EventId) -> Answer<(blocked::Blocked, BTreeSet<u32>)>;
    async preview_plan(it: &Client, event: &Event, change: plan::change::PlanChange) -> Result<plan_changes::PlanPreview, Error>;
    async change_plan(it: &Client, preview: &plan_changes::PlanPreview, user: UserId, key: RequestKey) -> Answer<()>;
    async restore_seats(it: &Client, preview: &plan_changes::PlanPreview, user: UserId) -> Result<(), Error>;
    async seat_history(it: &Client, event: EventId, seats: &[u32], after_seq: u32) -> Answer<seat_history::SeatHistory>;
}

functions! { plan:
    fn longest_row(map: &seat_map::SeatMap) -> Option<String>;
}

functions! { plan::csv::ColumnRules:
    fn set_category_rule(it: &mut plan::csv::ColumnRules, rule: plan::csv::CategoryRule) -> Result<(), String>;
}
