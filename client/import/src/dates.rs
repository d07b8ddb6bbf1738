//! Parses local dates and times as people and spreadsheets write them.
//!
//! Every word and number of the text must be understood. A date that can be read in two ways is refused, unless the
//! caller or the other dates of its list say which way is meant.

use std::ops::RangeInclusive;
use std::str::FromStr;

use jiff::Timestamp;
use jiff::civil::{Date, Time};
use jiff::tz::{AmbiguousOffset, TimeZone};

use crate::cell::{clean, is_digits, shown};
use crate::names::is_among;

/// Maximum length of a date with its time, in bytes.
const TEXT_BYTES_MAX: usize = 100;
const YEARS: RangeInclusive<i16> = 1970..=2999;

/// Names of the months. A name may be shortened to three letters or more.
const MONTHS: [&str; 12] = [
    "january|januar|jänner|janvier|enero|gennaio|janeiro|januari",
    "february|februar|février|fevrier|febrero|febbraio|fevereiro|februari",
    "march|märz|maerz|mrz|mars|marzo|março|maart|mrt",
    "april|avril|abril|aprile",
    "may|mai|mayo|maggio|maio|mei|maj",
    "june|juni|juin|junio|giugno|junho",
    "july|juli|juillet|julio|luglio|julho",
    "august|août|aout|agosto|augustus|augusti",
    "september|septembre|septiembre|settembre|setembro",
    "october|oktober|octobre|octubre|ottobre|outubro",
    "november|novembre|noviembre|novembro",
    "december|dezember|décembre|decembre|diciembre|dicembre|dezembro",
];
/// Names of the weekdays from Monday on. A name may be shortened to two letters or more.
const WEEKDAYS: [&str; 7] = [
    "monday|montag|lundi|lunes|lunedì|segunda|maandag|måndag|mandag|poniedziałek|pn|pondělí|пн|月|월",
    "tuesday|dienstag|mardi|martes|martedì|terça|dinsdag|tisdag|tirsdag|wtorek|úterý|вт|火|화",
    "wednesday|mittwoch|mercredi|miércoles|mercoledì|quarta|woensdag|onsdag|środa|středa|ср|水|수",
    "thursday|donnerstag|jeudi|jueves|giovedì|quinta|donderdag|torsdag|czwartek|čtvrtek|чт|木|목",
    "friday|freitag|vendredi|viernes|venerdì|sexta|vrijdag|fredag|piątek|pt|pátek|пт|金|금",
    "saturday|samstag|sonnabend|samedi|sábado|sabato|zaterdag|lördag|lørdag|sobota|сб|土|토",
    "sunday|sonntag|dimanche|domingo|domenica|zondag|söndag|søndag|niedziela|nd|neděle|вс|日|일",
];
/// Words that are attached to a number of a date, as in `3rd` and `2027年`.
const ENDINGS: &str = "st|nd|rd|th|er|º|年|月|日|년|월|일";
/// Words of a date that carry no information.
const FILLERS: &str = "the|of|den|le|de|feira|r|г";
/// Words that may stand before a time.
const BEFORE_TIME: &str = "t|at|um|à|om|kl|klo|alle|ore";
/// Words that may stand between hours and minutes, as in `19h30`.
const AFTER_HOURS: &str = "h|u|uhr|時|시";
/// Words that may follow a time, as in `19.30 Uhr`.
const AFTER_TIME: &str =
    "h|m|min|hod|hs|hr|hrs|hours|u|ur|uhr|uur|heures|horas|óra|ч|год|น|開演|時|分|시|분";

/// The order of day and month in a date such as `03/04/2027`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Order {
    /// Dates with dots begin with the day. Others are only read if just one order gives a date.
    #[default]
    Unknown,
    DayFirst,
    MonthFirst,
}

impl FromStr for Order {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "day-first" => Ok(Self::DayFirst),
            "month-first" => Ok(Self::MonthFirst),
            _ => Err(format!("'{}' is neither day-first nor month-first", shown(text))),
        }
    }
}

/// Parses a date such as `2027-03-27`, `Sat, 27.03.2027` or `12 Nov 2027`. The error quotes the text and says how to
/// write it.
pub fn parse_date(text: &str, order: Order) -> Result<Date, String> {
    Habits::new(order).parse_date(&clean(text))
}

/// Parses a local time such as `19:30`, `19.30 Uhr`, `19h30` or `7:30 pm`. A time with a zone is refused.
pub fn parse_time(text: &str) -> Result<Time, String> {
    Habits::new(Order::Unknown).parse_time(&clean(text))
}

/// The way in which a list writes dates and times. It decides cells that are ambiguous by themselves.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Habits {
    stated: Order,
    dotted: OrdersSeen,
    slashed: OrdersSeen,
    has_am_or_pm: bool,
}

#[derive(Clone, Copy, Debug)]
struct OrdersSeen {
    day_first: bool,
    month_first: bool,
}

impl Habits {
    pub(crate) fn new(stated: Order) -> Self {
        Self {
            stated,
            dotted: OrdersSeen { day_first: true, month_first: false },
            slashed: OrdersSeen { day_first: false, month_first: false },
            has_am_or_pm: false,
        }
    }

    pub(crate) fn observe_date(&mut self, text: &str) {
        if let Some(Written { day: Day::Open { day_first, month_first, has_dots }, .. }) =
            read_date(text)
        {
            let seen = if has_dots { &mut self.dotted } else { &mut self.slashed };
            seen.day_first |= day_first.is_some() && month_first.is_none();
            seen.month_first |= month_first.is_some() && day_first.is_none();
        }
    }

    pub(crate) fn observe_time(&mut self, text: &str) {
        self.has_am_or_pm |= read_time(text).is_some_and(|(_, has_am_or_pm)| has_am_or_pm);
    }

    pub(crate) fn parse_date(&self, text: &str) -> Result<Date, String> {
        let refuse = |reason: &str| format!("'{}' {reason}", shown(text));
        let wrong = || refuse("is not a date; write it as 2027-03-27");
        let written = read_date(text).ok_or_else(wrong)?;
        let date = match (written.day, self.stated) {
            (Day::Certain(date), _) => date,
            (Day::Open { day_first, .. }, Order::DayFirst) => day_first.ok_or_else(wrong)?,
            (Day::Open { month_first, .. }, Order::MonthFirst) => month_first.ok_or_else(wrong)?,
            (Day::Open { day_first, month_first, has_dots }, Order::Unknown) => {
                let seen = if has_dots { self.dotted } else { self.slashed };
                match (day_first, month_first) {
                    (Some(date), None) => date,
                    (None, Some(date)) if !has_dots => date,
                    (None, _) => return Err(wrong()),
                    (Some(one), Some(other)) => match (seen.day_first, seen.month_first) {
                        _ if one == other => one,
                        (true, false) => one,
                        (false, true) => other,
                        _ => {
                            return Err(refuse(&format!(
                                "may begin with the day or the month; write it as {one} or {other}, \
                                 or give the date order: day-first or month-first"
                            )));
                        }
                    },
                }
            }
        };
        let names = WEEKDAYS[usize::from(date.weekday().to_monday_zero_offset().unsigned_abs())];
        if written.weekday.is_some_and(|word| !abbreviates(&word, names, 2)) {
            let weekday = date.strftime("%A");
            return Err(refuse(&format!(
                "is {date}, a {weekday}; correct the weekday or the date"
            )));
        }
        Ok(date)
    }

    pub(crate) fn parse_time(&self, text: &str) -> Result<Time, String> {
        let reason = match read_time(text) {
            Some((time, false)) if self.has_am_or_pm && (1..12).contains(&time.hour()) => {
                "lacks am or pm, which other times of the list have; add one"
            }
            Some((time, _)) => return Ok(time),
            None => {
                "is not a time; write it as 19:30, by the venue's clock and without a time zone"
            }
        };
        Err(format!("'{}' {reason}", shown(text)))
    }
}

/// Splits a text such as `2027-03-27 19:30` into its date and its time. The time is empty if there is none.
pub(crate) fn split_time(text: &str) -> (&str, &str) {
    if text.len() > TEXT_BYTES_MAX || read_date(text).is_some() {
        return (text, "");
    }
    let mut parts = text.rmatch_indices([' ', 'T']).map(|(at, _)| text.split_at(at));
    let found = parts.find(|(date, _)| read_date(date).is_some());
    found.map_or((text, ""), |(date, time)| (date, time.trim_start()))
}

/// Returns true if `text` has the form of a date, with or without a time.
pub(crate) fn is_date(text: &str) -> bool {
    read_date(split_time(text).0).is_some()
}

/// Returns the instant at which the clocks of `zone` show this time. Times that they skip or repeat are refused.
pub(crate) fn to_instant(day: Date, time: Time, zone: &TimeZone) -> Result<Timestamp, String> {
    let instant = zone.to_ambiguous_timestamp(day.to_datetime(time));
    let reason = match instant.offset() {
        AmbiguousOffset::Unambiguous { .. } => {
            return instant.unambiguous().map_err(|error| error.to_string());
        }
        AmbiguousOffset::Gap { .. } => {
            "does not exist, because the clocks skip it; correct the time"
        }
        AmbiguousOffset::Fold { .. } => {
            "is ambiguous, because the clocks show it twice; write another time, or create this \
             event by itself with its UTC offset"
        }
    };
    let (time, zone) = (time.strftime("%H:%M"), zone.iana_name().unwrap_or("the venue"));
    Err(format!("{time} on {day} in {zone} {reason}"))
}

/// Returns the months, counted from 1, that a word in lower case can stand for.
pub(crate) fn months_named(word: &str) -> impl Iterator<Item = i8> {
    (1..).zip(MONTHS).filter(move |(_, names)| abbreviates(word, names, 3)).map(|(month, _)| month)
}

fn abbreviates(word: &str, names: &str, letters_min: usize) -> bool {
    let may_be_short = word.chars().count() >= letters_min;
    names.split('|').any(|name| name == word || (may_be_short && name.starts_with(word)))
}

/// A run of digits or of letters, with the punctuation and spaces before it.
#[derive(Clone, Copy, Debug)]
struct Token<'a> {
    gap: &'a str,
    text: &'a str,
}

impl Token<'_> {
    fn is_number(&self) -> bool {
        self.text.starts_with(|letter: char| letter.is_ascii_digit())
    }

    /// Returns the value of a number that has one or two digits.
    fn small(&self) -> Option<i8> {
        self.text.parse().ok().filter(|_| self.text.len() <= 2)
    }

    fn year(&self) -> Option<i16> {
        let number: i16 = self.text.parse().ok()?;
        match self.text.len() {
            2 => Some(2_000 + number),
            4 => YEARS.contains(&number).then_some(number),
            _ => None,
        }
    }
}

/// Splits `text` into tokens. Returns `None` if it has a character that is neither in a token nor in `punctuation`.
fn tokens<'a>(text: &'a str, punctuation: &[char]) -> Option<Vec<Token<'a>>> {
    let (mut rest, mut tokens) = (text, Vec::new());
    loop {
        let start = rest.trim_start_matches(punctuation);
        let gap = &rest[..rest.len() - start.len()];
        rest = match start.chars().next() {
            None => return Some(tokens),
            Some('0'..='9') => start.trim_start_matches(|letter: char| letter.is_ascii_digit()),
            Some(letter) if letter.is_alphabetic() => start.trim_start_matches(char::is_alphabetic),
            Some(_) => return None,
        };
        tokens.push(Token { gap, text: &start[..start.len() - rest.len()] });
    }
}

/// A date as it is written.
#[derive(Debug)]
struct Written {
    day: Day,
    weekday: Option<String>,
}

#[derive(Clone, Copy, Debug)]
enum Day {
    Certain(Date),
    /// The year is last, and day and month are numbers. A reading is `None` if there is no such date.
    Open {
        day_first: Option<Date>,
        month_first: Option<Date>,
        has_dots: bool,
    },
}

fn read_date(text: &str) -> Option<Written> {
    let small = (text.len() <= TEXT_BYTES_MAX).then(|| text.to_lowercase())?;
    let (mut numbers, mut words) = (Vec::new(), Vec::new());
    for token in tokens(&small, &[' ', ',', '.', '/', '-', '–', '‑', '(', ')'])? {
        let is_ending =
            token.gap.is_empty() && !numbers.is_empty() && is_among(ENDINGS, token.text);
        if token.is_number() {
            numbers.push(token);
        } else if !is_ending && !is_among(FILLERS, token.text) {
            words.push((numbers.len(), token.text));
        }
    }
    let date = |year: i16, month: i8, day: i8| Date::new(year, month, day).ok();
    let day = match numbers.as_slice() {
        [all] if all.text.len() == 8 => {
            let part = |from: usize, to: usize| Token { gap: "", text: &all.text[from..to] };
            Day::Certain(date(part(0, 4).year()?, part(4, 6).small()?, part(6, 8).small()?)?)
        }
        [first, second] => {
            // The month is the last word before the second number: `mar` may also be a weekday.
            let (_, name) = words.remove(words.iter().rposition(|(before, _)| *before < 2)?);
            let [month] = months_named(name).collect::<Vec<_>>()[..] else { return None };
            let (year, day) = if first.text.len() == 4 { (first, second) } else { (second, first) };
            Day::Certain(date(year.year()?, month, day.small()?)?)
        }
        [_, second, third] if second.gap.trim() != third.gap.trim() => return None,
        [year, month, day] if year.text.len() == 4 => {
            Day::Certain(date(year.year()?, month.small()?, day.small()?)?)
        }
        [first, second, year] if !second.gap.trim().is_empty() => {
            let has_dots = second.gap.trim() == ".";
            let (first, second, year) = (first.small()?, second.small()?, year.year()?);
            let (day_first, month_first) = (date(year, second, first), date(year, first, second));
            Day::Open { day_first, month_first, has_dots }
        }
        _ => return None,
    };
    let weekday = match words.as_slice() {
        [] => None,
        [(_, word)] if WEEKDAYS.iter().any(|names| abbreviates(word, names, 2)) => Some(*word),
        _ => return None,
    };
    Some(Written { day, weekday: weekday.map(str::to_owned) })
}

/// Returns the time, and true if it is written with am or pm.
fn read_time(text: &str) -> Option<(Time, bool)> {
    let small = (text.len() <= TEXT_BYTES_MAX).then(|| text.to_lowercase())?;
    let tokens = tokens(&small, &[' ', ':', '.'])?;
    let tokens = match tokens.as_slice() {
        [word, rest @ ..] if is_among(BEFORE_TIME, word.text) => rest,
        [hour, ..] if !hour.gap.is_empty() => return None,
        all => all,
    };
    let (hour, rest) = tokens.split_first()?;
    let is_part = |it: &Token<'_>| it.is_number() && matches!(it.gap.trim(), ":" | ".");
    let (minute, rest) = match rest {
        [minute, rest @ ..] if is_part(minute) => (Some(minute), rest),
        [word, minute, rest @ ..] if is_among(AFTER_HOURS, word.text) && minute.is_number() => {
            (Some(minute), rest)
        }
        rest => (None, rest),
    };
    // Seconds and their fractions must be zero: `12.05.27` is a date.
    let is_zero = |it: &&Token<'_>| is_part(it) && it.text.bytes().all(|digit| digit == b'0');
    let words: String = rest.iter().skip_while(is_zero).map(|word| word.text).collect();
    let minute = match minute {
        // A spreadsheet writes the number 19.30 as `19.3`.
        Some(minute) => minute.small().filter(|_| minute.text.len() == 2)?,
        None if words.is_empty() || is_among("m|min|分|분", &words) => return None,
        None => 0,
    };
    let (hour, has_am_or_pm) = match (hour.small()?, words.as_str()) {
        (hour @ 0..=12, "am" | "a") => (hour % 12, true),
        (hour @ 1..=23, "pm" | "p") => (hour % 12 + 12, true),
        (hour, words) if words.is_empty() || is_among(AFTER_TIME, words) => (hour, false),
        _ => return None,
    };
    Some((Time::new(hour, minute, 0, 0).ok()?, has_am_or_pm))
}

/// Returns true for dates such as `12-Jan`, `Jan 12` and `2027-01-12`. Spreadsheets turn a seat range such as `1-12`
/// into these.
pub(super) fn is_converted_range(text: &str) -> bool {
    let parts: Vec<_> = text.split(['-', '.', ' ', '/']).filter(|part| !part.is_empty()).collect();
    let [first, second] = match parts.as_slice() {
        [first, second] => [first, second],
        [year, rest @ ..] => {
            return year.len() == 4 && rest.len() == 2 && parts.iter().all(|part| is_digits(part));
        }
        [] => return false,
    };
    let is_day = |part: &str| part.len() <= 2 && is_digits(part);
    let is_month = |part: &str| {
        part.chars().count() <= 5 && months_named(&part.to_lowercase()).next().is_some()
    };
    (is_day(first) && is_month(second)) || (is_month(first) && is_day(second))
}

#[cfg(test)]
mod tests;
