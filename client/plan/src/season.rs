//! Parses a season's schedule from a CSV table, with one event per line: its date, its time, and its name or teams.
//!
//! Times are in the venue's local time. The caller converts them to timestamps with the venue's time zone.

use jiff::civil::{Date, Time};

use super::PlanErrors;
use super::table::{Line, Table, is_among, plain};

const DATE: &str = "date|day|datum|tag|fecha|data|dia|día|jour|dato|dátum|päivä|дата|ημερομηνία|tarih|日付|日期|날짜";
const TIME: &str = "time|starttime|start|kickoff|doors|uhrzeit|zeit|beginn|anpfiff|anstoß|spielbeginn|heure|début|hora|ora|\
    orario|tijd|aanvang|godzina|čas|tid|klo|время|ώρα|saat|時間|開始|时间|時刻|시간";
const NAME: &str = "name|title|event|show|game|match|titel|veranstaltung|spiel|begegnung|titre|événement|évènement|\
    spectacle|título|titulo|evento|espectáculo|partido|titolo|spettacolo|partita|nome|voorstelling|wydarzenie|название|\
    タイトル|イベント|名称|名稱|이름|공연";
const HOME: &str = "home|hometeam|heim|heimteam|heimmannschaft|gastgeber|domicile|local|equipolocal|casa|squadradicasa|\
    thuis|gospodarz|хозяева|ホーム|主队|主隊|홈|홈팀";
const AWAY: &str = "away|awayteam|guest|visitor|gast|gastteam|auswärts|gegner|extérieur|exterieur|visiteur|visitante|\
    equipovisitante|ospite|trasferta|uit|gość|гости|アウェイ|ビジター|客队|客隊|원정|원정팀";
const HALL: &str = "venue|hall|stadium|arena|place|location|halle|saal|ort|spielort|spielstätte|stadion|salle|lieu|stade|\
    lugar|recinto|sala|estadio|luogo|teatro|stadio|zaal|miejsce|место|зал|стадион|会場|球場|场馆|場館|球场|장소|구장|경기장";
const PRICE: &[&str] = &[
    "price", "preis", "prix", "precio", "prezzo", "preço", "prijs", "cena", "цена", "価格", "价格",
    "가격",
];

/// Letters that may appear within or after a time, as in `19h30` or `19.30 Uhr`. Each entry lists all letters of the
/// cell, without digits or punctuation.
const CLOCK: &str = "h|hm|hmin|hod|hs|hr|hrs|hours|u|ur|uhr|uur|heures|horas|óra|ч|год|น|開演";

/// The events of a season, with local dates and times that have no time zone yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Season {
    pub events: Vec<Result<Listed, BadLine>>,
    /// Meaning of each column, as `date=Datum`.
    pub columns: Vec<String>,
}

/// An event as parsed from one line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    pub line: u64,
    pub name: String,
    /// Name of the venue. Empty if the table has no venue column.
    pub hall: String,
    pub day: Date,
    pub time: Time,
    /// The prices, as pairs of category name and cell text. An empty category name marks the default price.
    pub prices: Vec<(String, String)>,
}

/// A line that could not be parsed as an event, and the reason. `line` is 0 if the line number is unknown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BadLine {
    pub line: u64,
    pub reason: String,
}

/// The index of the column for each meaning.
#[derive(Debug)]
struct Columns {
    date: usize,
    /// Index of the time column, or `None` if the time is in the same cell as the date.
    time: Option<usize>,
    name: Name,
    hall: Option<usize>,
    /// The price columns, as pairs of column index and category name. An empty name marks the default price.
    prices: Vec<(usize, String)>,
}

#[derive(Debug)]
enum Name {
    One(usize),
    Teams { home: usize, away: usize },
}

impl Columns {
    fn from_headers(headers: &csv::StringRecord) -> Result<Self, PlanErrors> {
        let wrong = |what: String| {
            let headers: Vec<_> = headers.iter().map(|header| format!("'{header}'")).collect();
            PlanErrors::one("", format!("{what} (the columns are {})", headers.join(", ")))
        };
        let find = |what: &str, words: &str| {
            let found = headers.iter().enumerate().filter(|(_, it)| is_among(words, &plain(it)));
            match found.map(|(column, _)| column).collect::<Vec<_>>().as_slice() {
                [] => Ok(None),
                [column] => Ok(Some(*column)),
                _ => Err(wrong(format!("several columns could be the {what}"))),
            }
        };
        let date = find("date", DATE)?
            .ok_or_else(|| wrong("no column is known to be the date; call it 'date'".to_owned()))?;
        let name = match (find("name", NAME)?, find("home team", HOME)?, find("away team", AWAY)?) {
            (Some(name), ..) => Name::One(name),
            (None, Some(home), Some(away)) => Name::Teams { home, away },
            _ => return Err(wrong("no column is known to be the name; call it 'name'".to_owned())),
        };
        let price = |(column, header): (usize, &str)| {
            let word = header.split_whitespace().next()?;
            let is_price = PRICE.contains(&word.to_lowercase().as_str());
            is_price.then(|| (column, header[word.len()..].trim().to_owned()))
        };
        let prices = headers.iter().enumerate().filter_map(price).collect();
        Ok(Self { date, time: find("time", TIME)?, name, hall: find("hall", HALL)?, prices })
    }

    fn meanings(&self) -> Vec<(&str, usize)> {
        let name = match self.name {
            Name::One(name) => vec![("name", name)],
            Name::Teams { home, away } => vec![("home", home), ("away", away)],
        };
        let mut all = vec![("date", self.date)];
        all.extend(self.time.map(|time| ("time", time)));
        all.extend(name);
        all.extend(self.hall.map(|hall| ("hall", hall)));
        all.extend(self.prices.iter().map(|(column, _)| ("price", *column)));
        all
    }
}

/// Reads the table. Errors of single lines are in [`Season::events`].
pub fn read(text: &str) -> Result<Season, PlanErrors> {
    let (table, columns) = Table::find(text, Columns::from_headers)?;
    let lines: Vec<_> = table.lines().collect();
    let dates = lines.iter().flatten().map(|line| line.cell(columns.date));
    let order = SlashOrder::of(dates.filter_map(|date| split_date(&date)));
    let read = |line: Result<Line, PlanErrors>| match line {
        Ok(line) => parse_event(&line, &columns, order)
            .map_err(|reason| BadLine { line: line.number, reason }),
        Err(errors) => Err(BadLine { line: 0, reason: errors.to_string() }),
    };
    let header = |column: usize| table.headers().get(column).unwrap_or_default();
    let meaning = |(meaning, column)| format!("{meaning}={}", header(column));
    let columns = columns.meanings().into_iter().map(meaning).collect();
    Ok(Season { events: lines.into_iter().map(read).collect(), columns })
}

fn parse_event(line: &Line, columns: &Columns, order: SlashOrder) -> Result<Listed, String> {
    let date = line.cell(columns.date);
    let day = parse_date(&date, order)?;
    let time = match columns.time {
        Some(column) => line.cell(column).into_owned(),
        // Take the time from the date cell, as in `2027-03-27 19:30`.
        None => date.find(':').map_or_else(String::new, |colon| {
            let before = date[..colon].rfind(['T', ' ']).map_or(0, |space| space + 1);
            date[before..].to_owned()
        }),
    };
    let time =
        parse_time(&time).ok_or_else(|| format!("'{time}' is not a time; a right one is 19:30"))?;
    let name = match columns.name {
        Name::One(name) => line.cell(name).into_owned(),
        Name::Teams { home, away } => format!("{} – {}", line.cell(home), line.cell(away)),
    };
    if name.is_empty() {
        return Err("the name is empty".to_owned());
    }
    let hall = columns.hall.map(|hall| line.cell(hall).into_owned()).unwrap_or_default();
    let price = |(column, name): &(usize, String)| (name.clone(), line.cell(*column).into_owned());
    let prices = columns.prices.iter().map(price).filter(|(_, price)| !price.is_empty());
    Ok(Listed { line: line.number, name, hall, day, time, prices: prices.collect() })
}

/// The order of day and month in dates such as `3/4`, which can mean 3 April or 4 March.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SlashOrder {
    Unknown,
    DayFirst,
    MonthFirst,
}

impl SlashOrder {
    /// Finds the order of day and month: one number above 12 decides it for all dates.
    fn of(dates: impl Iterator<Item = (char, [i16; 3])>) -> Self {
        let mut order = Self::Unknown;
        for (_, [first, second, _]) in
            dates.filter(|(sign, [first, ..])| *sign != '.' && *first < 100)
        {
            if first > 12 {
                order = Self::DayFirst;
            } else if second > 12 {
                order = Self::MonthFirst;
            }
        }
        order
    }
}

/// Splits a date into its separator and its three numbers.
fn split_date(text: &str) -> Option<(char, [i16; 3])> {
    // Skip a leading weekday, as in `Sat, 27.03.2027`.
    let text = text.trim_start_matches(|letter: char| !letter.is_ascii_digit());
    let text = text.split(['T', ' ']).next()?.trim_end_matches(['.', ',']);
    let sign = text.chars().find(|letter| matches!(letter, '-' | '/' | '.'))?;
    let numbers: Vec<i16> =
        text.split(sign).map(|part| part.parse().ok()).collect::<Option<_>>()?;
    Some((sign, numbers.try_into().ok()?))
}

fn parse_date(text: &str, order: SlashOrder) -> Result<Date, String> {
    let wrong = || format!("'{text}' is not a date; a right one is 2027-03-27");
    let (sign, [first, second, third]) = split_date(text).ok_or_else(wrong)?;
    let full = |year: i16| if year < 100 { year + 2_000 } else { year };
    let (year, month, day) = match (first, sign, order) {
        (1000.., ..) => (first, second, third),
        (_, '.', _) | (_, _, SlashOrder::DayFirst) => (full(third), second, first),
        (_, _, SlashOrder::MonthFirst) => (full(third), first, second),
        (_, _, SlashOrder::Unknown) => {
            return Err(format!(
                "'{text}' may begin with the day or the month; write it as 2027-03-27"
            ));
        }
    };
    let small = |number: i16| i8::try_from(number).map_err(|_| wrong());
    Date::new(year, small(month)?, small(day)?).map_err(|_| wrong())
}

/// Parses a time such as `19:30`, `19.30 Uhr`, `19h30` or `7:30 pm`. Returns `None` if it has a time zone, as in
/// `18:30Z`, because it must be in the venue's local time.
fn parse_time(text: &str) -> Option<Time> {
    let lower = text.to_lowercase();
    let letters: String = lower.chars().filter(|letter| letter.is_alphabetic()).collect();
    let (is_evening, is_morning) = (letters == "pm", letters == "am");
    let is_known = letters.is_empty() || is_evening || is_morning || is_among(CLOCK, &letters);
    if !is_known || lower.contains(['+', '-']) {
        return None;
    }
    let small = lower.replace(['.', 'h'], ":");
    let number = small.trim_end_matches(|letter: char| !letter.is_ascii_digit());
    let mut parts = number.split(':').map(|part| part.trim().parse::<i8>());
    let hour = parts.next()?.ok()?;
    let minute = parts.next().unwrap_or(Ok(0)).ok()?;
    if !small.contains(':') && !is_evening && !is_morning {
        return None;
    }
    let hour = match hour {
        1..=11 if is_evening => hour + 12,
        12 if is_morning => 0,
        hour => hour,
    };
    Time::new(hour, minute, 0, 0).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hours_are_read_as_people_write_them() {
        for same in [
            "19:30",
            "19:30:00",
            "19.30 Uhr",
            "19h30",
            "19:30 uur",
            "19:30 u.",
            "19:30 hod.",
            "7:30 pm",
            "7.30 p.m.",
            "07:30 p. m.",
        ] {
            assert_eq!(parse_time(same), Some(Time::constant(19, 30, 0, 0)), "{same}");
        }
        assert_eq!(parse_time("12 am"), Some(Time::midnight()));
        for wrong in ["", "soon", "19", "25:00", "19:61", "7:30 μ.μ."] {
            assert_eq!(parse_time(wrong), None, "{wrong}");
        }
        for elsewhere in ["18:30:00Z", "18:30:00+00:00", "18:30:00-05:00", "7:30 pm EST"] {
            assert_eq!(parse_time(elsewhere), None, "{elsewhere}");
        }
    }
}
