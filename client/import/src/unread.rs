//! Warns of columns that a reader does not use, although they may change what a line means.
//!
//! No list of headers is complete, so a column is judged by parts of its header and by its values. A wrong guess costs
//! only a needless warning: nothing here changes what is imported.

use std::collections::BTreeMap;

use csv::StringRecord;

use crate::dates;
use crate::status::{Status, is_no, is_yes};
use crate::table::{Line, column_letters, is_among, plain, shown};

/// Distinct values that are examined in a column. One with more has names or numbers, not states.
const VALUES_MAX: usize = 100;

// A header matches these lists by a whole word, or by containing an entry of at least `STEM_CHARS_MIN` letters.
const STEM_CHARS_MIN: usize = 5;
const NEGATIVE: &str = "cancel|refund|void|voided|return|blocked|deleted|removed|revoked|expired|chargeback|dispute|\
    transfer|exchanged|resold|invalid|inactive|unpaid|unavailable|not|nicht|checkedin|scanned|redeemed|used|hold|held|kill|killed|reserv|\
    postponed|private|soldout|test|storn|erstatt|sperr|ungültig|abgesagt|entfällt|verschoben|eingecheckt|annul|anulad|rembours|kündig|lapsed";
const POSITIVE: &str = "status|statut|estado|stato|état|zustand|valid|activ|aktiv|confirmed|approved|attending|admission|\
    availab|sellable|saleable|bookable|forsale|onsale|inuse|enabled|public|publish|gültig|bestätigt|verfügbar|verkäuflich|buchbar|renew|verläng";
const COUNT: &str = "qty|qté|quanti|cantidad|aantal|antal|anzahl|anz|menge|stück|stk|numberof|tickets|tix|seats|places|\
    plätze|karten|billets|entradas|persons|personen|people|guests|attendees|pax|adults|children|admit|units|size|capacity|\
    kapazität|lastseat|toseat|seatto|bisplatz|platzbis|performances|vorstellungen|repeat|recurr|wiederhol";
const WHEN: &str = "date|dates|datum|day|days|time|zeit|uhrzeit|when|termin|session|slot|performance|showing|showtime|night|\
    evening|vorstellung|spieltag|until|fecha|jour|séance";
const AMOUNT: &str = "total|totaal|sum|summe|gesamt|amount|betrag|gross|brutto|paid|bezahlt|balance|due|outstanding|\
    discount|rabatt|fee|fees|gebühr|montant|importe|addonsquantity";
const EVENT: &str = "eventid|eventslug|eventcode|subevent|production|show|venue|veranstaltung";
/// Headers of the series for which a line is.
pub(crate) const SERIES: &str = "serie|season|saison|package|subscription|abo|aboreihe|abonnement";
const WHERE: &str =
    "floor|side|etage|ebene|seite|seat2|platz2|secondseat|otherseat|extraseat|weitereplätze";
const WHOM: &str =
    "holder|subscriber|patron|onbehalf|beneficiary|recipient|abonnent|inhaber|empfänger";
/// Values that set a line apart in any column.
const EXCEPTIONS: &str = "cancelled|canceled|refund|refunded|void|voided|unpaid|blocked|killed|removed|postponed|transferred|\
    notforsale|unavailable|donation|merchandise|addon|parking|fee|shipping|giftcard|storniert|storno|gesperrt|abgesagt|\
    entfällt|verschoben|spende|gebühr|versand";
/// Headers of times at which a record was made, and of facts about people.
const HISTORY: &str = "order|bestell|purchas|kaufdatum|booking|booked|buchung|saledate|sold|payment|zahlung|transaction|\
    created|updated|modified|erstellt|geändert|birth|geburt|followup|wiedervorlage|mail|email|newsletter|marketing|optin|consent";

/// Returns true if a header matches one of `words`, which are separated by `|`.
pub(crate) fn mentions(header: &str, words: &str) -> bool {
    let whole = plain(header);
    let is_stem = |word: &str| word.chars().count() >= STEM_CHARS_MIN && whole.contains(word);
    words.split('|').any(is_stem) || has_word(header, words)
}

fn has_word(text: &str, words: &str) -> bool {
    let mut parts = text.split(|it: char| !it.is_alphanumeric()).chain([text]);
    parts.any(|part| is_among(words, &plain(part)))
}

/// The unused columns of a table, each with its values and their first lines.
#[derive(Debug)]
pub(crate) struct Unread(Vec<(usize, BTreeMap<String, u64>)>);

impl Unread {
    pub(crate) fn new(columns: impl Iterator<Item = usize>) -> Self {
        Self(columns.map(|column| (column, BTreeMap::new())).collect())
    }

    /// Records the values of a line that is imported.
    pub(crate) fn observe(&mut self, line: &Line) {
        for (column, values) in self.0.iter_mut().filter(|(_, values)| values.len() < VALUES_MAX) {
            let cell = line.cell(*column);
            let cell = shown(&cell);
            if !values.contains_key(&*cell) {
                values.insert(cell.into_owned(), line.number);
            }
        }
    }

    /// Returns a clause for each suspicious column. It begins with the column's letter.
    pub(crate) fn warnings(&self, headers: &StringRecord) -> impl Iterator<Item = String> {
        self.0.iter().filter_map(|(column, values)| {
            let header = headers.get(*column).unwrap_or_default();
            let (topic, value, line) = suspect(header, values)?;
            let (letter, header) = (column_letters(*column), shown(header));
            Some(format!(
                "{letter} ({header}) is not read, but may say {topic}: line {line} has '{value}'"
            ))
        })
    }
}

/// Returns what a column may say, and the first value that suggests it, with its line.
fn suspect<'a>(
    header: &str,
    values: &'a BTreeMap<String, u64>,
) -> Option<(&'static str, &'a str, u64)> {
    let filled = || values.keys().filter(|it| !it.is_empty());
    filled().next()?;
    let [negative, positive, count, when, amount, history] =
        [NEGATIVE, POSITIVE, COUNT, WHEN, AMOUNT, HISTORY].map(|words| mentions(header, words));
    let count = count || has_word(header, "count|headcount");
    let names_events = mentions(header, EVENT) && filled().count() > 1;
    let names_series = mentions(header, SERIES) && filled().count() > 1;
    let [names_places, names_people] = [WHERE, WHOM].map(|words| mentions(header, words));
    // Longer headers of such columns are questions to the buyer.
    let is_flag = !history
        && !count
        && header.split(' ').count() <= 2
        && filled().all(|it| is_yes(it) || is_no(it))
        && values.keys().any(|it| is_no(it));
    let says_when = |it: &str| {
        let is_date = !it.bytes().all(|byte| byte.is_ascii_digit()) && dates::is_date(it);
        let is_time = it.contains(':') && dates::parse_time(it).is_ok();
        !history && !negative && !it.is_empty() && (when || is_date || is_time)
    };
    let says_whether = |it: &str| match Status::parse(it) {
        _ if negative => !is_no(it),
        Some(status) => status != Status::Sold,
        None if positive => !is_yes(it) && !is_among("available|scheduled|onsale|frei", &plain(it)),
        None => has_word(it, EXCEPTIONS) || (is_flag && is_yes(it)),
    };
    let first = |topic, fits: &dyn Fn(&str) -> bool| {
        let found = values.iter().filter(|(value, _)| fits(value)).min_by_key(|(_, line)| **line);
        found.map(|(value, line)| (topic, value.as_str(), *line))
    };
    first("for which date or time a line is", &says_when)
        .or_else(|| first("for which event a line is", &|it| names_events && !it.is_empty()))
        .or_else(|| first("whether a line counts", &says_whether))
        .or_else(|| first("for how many a line stands", &|it| count && it != "1" && !is_no(it)))
        .or_else(|| {
            first("what a line costs in total", &|it| {
                amount && !is_no(it) && it.contains(char::is_numeric)
            })
        })
        .or_else(|| first("for which series a line is", &|it| names_series && !it.is_empty()))
        .or_else(|| first("where a line's place is", &|it| names_places && !it.is_empty()))
        .or_else(|| first("for whom a line is", &|it| names_people && !it.is_empty()))
}
