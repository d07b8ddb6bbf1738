//! Meaning of each column of a season's table.

use csv::StringRecord;
use rowlock_proto::seat_map::TEXT_MAX;

use crate::cell::shown;
use crate::mapping::{missing, without_effect};
use crate::table::{Mapping, is_among, plain};
use crate::{PlanErrors, dates};

const MEANINGS: [&str; 8] = ["date", "time", "name", "home", "away", "hall", "price", "price *"];

/// Headers of the date, in order of preference. Beside a date, a column `Day` has the weekday.
const DATE: [&str; 4] = [
    "date|datum|fecha|data|dato|dátum|päivä|дата|ημερομηνία|tarih|日付|日期|날짜",
    "startdate|eventdate|showdate|gamedate|matchdate|performancedate|datetime|dateandtime|startdatum|spieldatum|\
     veranstaltungsdatum|datumuhrzeit|termin|beginntam",
    "day|tag|dia|día|jour",
    START,
];
/// Headers of the start. The time at which doors open is not among them.
const TIME: &str = "time|starttime|start|starts|begins|showtime|curtain|eventtime|gametime|localtime|kickoff|kickofftime|\
    tipoff|uhrzeit|zeit|startzeit|beginn|beginntum|anfang|anpfiff|anstoß|anstoss|spielbeginn|heure|début|hora|ora|orario|\
    tijd|aanvang|godzina|čas|tid|klo|время|ώρα|saat|時間|開始|開演|时间|時刻|시간";
/// Headers of the start that may also have its date.
const START: &str = "start|starts|begins|beginn|kickoff|début";
const NAME: &str = "name|title|event|show|game|match|titel|veranstaltung|spiel|begegnung|titre|événement|évènement|\
    spectacle|título|titulo|evento|espectáculo|partido|titolo|spettacolo|partita|nome|voorstelling|wydarzenie|название|\
    タイトル|イベント|名称|名稱|이름|공연";
/// Headers of the name in tables that have neither one of [`NAME`] nor teams.
const OTHER_NAME: &str = "subject|summary|eventname|eventtitle|showname|production|performance|fixture|artist|betreff|\
    vorstellung|stück|nom|nombre|naam";
const HOME: &str = "home|hometeam|heim|heimteam|heimmannschaft|gastgeber|domicile|local|equipolocal|casa|squadradicasa|\
    thuis|gospodarz|хозяева|ホーム|主队|主隊|홈|홈팀";
const AWAY: &str = "away|awayteam|guest|visitor|gast|gastteam|gastmannschaft|auswärts|gegner|extérieur|exterieur|\
    visiteur|visitante|equipovisitante|ospite|trasferta|uit|gość|гости|アウェイ|ビジター|客队|客隊|원정|원정팀";
const HALL: [&str; 2] = [
    "venue|hall|stadium|arena|place|location|halle|saal|ort|spielort|spielstätte|stadion|salle|lieu|stade|lugar|recinto|\
     sala|estadio|luogo|teatro|stadio|zaal|miejsce|место|зал|стадион|会場|球場|场馆|場館|球场|장소|구장|경기장",
    "venuename|hallname|ground|ballpark|veranstaltungsort|austragungsort",
];
pub(super) const PRICE: &str = "price|prices|ticketprice|preis|preise|ticketpreis|eintrittspreis|prix|precio|prezzo|preço|\
    prijs|cena|цена|価格|价格|가격";

/// Parses a mapping of a season's columns, such as `date=Spieltag,time=#3,price Stalls=PK 1`. The meanings are `date`,
/// `time`, `name`, `home`, `away`, `hall`, `price` and `price CATEGORY`.
pub fn parse_columns(text: &str) -> Result<Mapping, String> {
    Mapping::parse(text, &MEANINGS)
}

/// The index of the column for each meaning.
#[derive(Debug)]
pub(super) struct Columns {
    pub(super) date: usize,
    /// Index of the time column, or `None` if the time is in the same cell as the date.
    pub(super) time: Option<usize>,
    pub(super) name: Name,
    /// The columns of the home and the away team.
    pub(super) teams: Option<(usize, usize)>,
    pub(super) hall: Option<usize>,
    pub(super) prices: Vec<PriceColumn>,
    /// Columns that have a header, but neither a meaning nor the user's word that they are to be ignored.
    pub(super) unknown: Vec<usize>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Name {
    One(usize),
    Teams { home: usize, away: usize },
}

#[derive(Debug)]
pub(super) struct PriceColumn {
    pub(super) column: usize,
    /// The category as the header writes it. An empty name marks the default price.
    pub(super) name: String,
}

impl Columns {
    pub(super) fn find(headers: &StringRecord, mapping: &Mapping) -> Result<Self, PlanErrors> {
        let find = |meaning: &str, known: &[&str]| mapping.column(headers, meaning, known);
        let date = find("date", &DATE)?;
        // If columns are named by number, a line of data could pass for the headers, and be lost.
        let date = date.filter(|&date| !dates::is_date(&headers[date]));
        let date = date.ok_or_else(|| missing(headers, "date"))?;
        // A column `Start` that has the date is no rival for a column `Time`.
        let is_start =
            !mapping.has("date") && !mapping.has("time") && is_among(START, &plain(&headers[date]));
        let known = if is_start { "time|uhrzeit|zeit|heure" } else { TIME };
        let time = find("time", &[known])?.filter(|&time| time != date);
        let teams = find("home", &[HOME])?.zip(find("away", &[AWAY])?);
        for (team, other) in [("home", "away"), ("away", "home")] {
            if teams.is_none() && mapping.names_column(team) {
                return Err(without_effect(team, &format!("a column for {other}")));
            }
        }
        let name = match (find("name", &[NAME])?, teams) {
            (Some(name), _) => Name::One(name),
            (None, Some((home, away))) => Name::Teams { home, away },
            (None, None) => Name::One(mapping.required(headers, "name", &[OTHER_NAME])?),
        };
        let hall = find("hall", &HALL)?;
        let named = mapping.columns(headers)?;
        let mut columns =
            Self { date, time, name, teams, hall, prices: Vec::new(), unknown: Vec::new() };
        let taken: Vec<_> = columns.meanings().into_iter().map(|(_, column)| column).collect();
        for &(meaning, column) in &named {
            if let Some(name) = meaning.strip_prefix("price") {
                columns.prices.push(PriceColumn { column, name: name.trim().to_owned() });
            }
        }
        for (column, header) in headers.iter().enumerate() {
            let is_named = named.iter().any(|&(_, it)| it == column);
            if header.is_empty() || is_named || taken.contains(&column) {
                continue;
            }
            match priced_category(header) {
                Some(name) if name.len() > TEXT_MAX => {
                    let what = format!(
                        "the header '{}' is longer than a category's name can be; shorten it",
                        shown(header)
                    );
                    return Err(PlanErrors::one(format!("column {}", column + 1), what));
                }
                Some(name) if !mapping.has(format!("price {name}").trim_end()) => {
                    columns.prices.push(PriceColumn { column, name: name.to_owned() });
                }
                Some(_) | None => columns.unknown.push(column),
            }
        }
        Ok(columns)
    }

    pub(super) fn meanings(&self) -> Vec<(&'static str, usize)> {
        let mut all = vec![("date", self.date)];
        all.extend(self.time.map(|time| ("time", time)));
        match self.name {
            Name::One(name) => all.push(("name", name)),
            Name::Teams { home, away } => all.extend([("home", home), ("away", away)]),
        }
        all.extend(self.hall.map(|hall| ("hall", hall)));
        all.extend(self.prices.iter().map(|price| ("price", price.column)));
        all
    }
}

/// Returns the category that a header such as `Price Front`, `price_front` or `Front price` names: an empty one for
/// `Price`, and `None` if the header is not that of a price.
fn priced_category(header: &str) -> Option<&str> {
    let is_price = |word: &str| is_among(PRICE, &plain(word));
    let (rest, start) = (
        header.trim_start_matches(char::is_alphabetic),
        header.trim_end_matches(char::is_alphabetic),
    );
    let punctuation = [' ', ':', '_', '-', '–'];
    if is_price(&header[..header.len() - rest.len()]) {
        Some(rest.trim_start_matches(punctuation))
    } else if is_price(header) {
        Some("")
    } else {
        is_price(&header[start.len()..]).then(|| start.trim_end_matches(punctuation))
    }
}
