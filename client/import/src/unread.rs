//! Warns of columns that a reader does not use, although they may change what a line means.
//!
//! No list of headers is complete, so a column is judged by parts of its header and by its values. A wrong guess costs
//! only a needless warning: nothing here changes what is imported.

use std::collections::BTreeSet;

use csv::StringRecord;
use rowlock_proto::seat_map::SeatMap;

use crate::dates;
use crate::status::{Status, has_exception, is_no, is_yes, mentions_calling_off};
use crate::table::{Line, column_letters, is_among, plain, shown};
use crate::values::Values;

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
/// Headers of a hall's parts, unless they are those of [`RANKS`], as `Price level` is.
const PARTS: &str = "level|seatlevel|seatarea|tier|area|zone|block|section|sector|stand|balcony|gallery|box|loge|rang|niveau|étage|nivel|piso|\
    planta|piano|verdieping|stock|stockwerk|geschoss|bereich|tribüne|table|tisch|room|raum|saal";
const RANKS: &str = "price|preis|prix|ticket|member|donor|access|time|code";
/// Usual names of a hall's parts.
const PART_NAMES: &str = "stalls|orchestra|floor|balcony|gallery|circle|dresscircle|uppercircle|mezzanine|parterre|parkett|\
    balkon|galerie|empore|loge|rang|1rang|2rang|orchestre|balcon|corbeille|platea|galleria|anfiteatro|patiodebutacas";
/// Headers of details that only some people have, so that a mostly empty column is no surprise.
const OPTIONAL: &str = "company|firma|organi|address|adresse|street|straße|zip|plz|postcode|city|country|phone|telefon|mobil|\
    fax|title|titel|anrede|name|vat|tax|mwst|url|link|image|description|beschreibung";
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

/// The unused columns of a table, each with its values.
#[derive(Debug)]
pub(crate) struct Unread {
    columns: Vec<(usize, Values)>,
    /// Columns that are read as names or labels, each with those of its values that call a line off.
    texts: Vec<(usize, Values)>,
    /// The [`plain`] names that would make a column one of sections.
    sections: BTreeSet<String>,
}

impl Unread {
    pub(crate) fn new(columns: impl Iterator<Item = usize>) -> Self {
        let columns = columns.map(|column| (column, Values::default())).collect();
        Self { columns, texts: Vec::new(), sections: BTreeSet::new() }
    }

    /// Also watches columns that are read as text. People write "cancelled" into any cell.
    pub(crate) fn with_texts(mut self, columns: impl Iterator<Item = usize>) -> Self {
        self.texts =
            BTreeSet::from_iter(columns).into_iter().map(|it| (it, Values::default())).collect();
        self
    }

    /// Also looks for the sections of `map`, and for usual names of sections. It is for a table that seems to have none.
    pub(crate) fn with_sections(mut self, map: &SeatMap) -> Self {
        let names = map.sections.iter().map(|it| plain(&it.name));
        // A number or a single letter may be anything.
        let names = names.filter(|it| it.chars().count() > 1 && it.contains(char::is_alphabetic));
        self.sections = names.chain(PART_NAMES.split('|').map(str::to_owned)).collect();
        self
    }

    /// Records the values of a line that is imported.
    pub(crate) fn observe(&mut self, line: &Line) {
        for (column, values) in &mut self.columns {
            values.add(&line.cell(*column), line.number);
        }
        for (column, values) in &mut self.texts {
            let cell = line.cell(*column);
            if mentions_calling_off(&cell) {
                values.add(&cell, line.number);
            }
        }
    }

    /// Returns a clause for each suspicious column. It begins with the column's letter.
    pub(crate) fn warnings(&self, headers: &StringRecord) -> impl Iterator<Item = String> {
        let header = |column: usize| headers.get(column).unwrap_or_default();
        let name = move |column| format!("{} ({})", column_letters(column), shown(header(column)));

        let unread = self.columns.iter().filter_map(move |(column, values)| {
            let (topic, values) = suspect(header(*column), values, &self.sections)?;
            Some(format!("{} is not read, but may say {topic}: it has {values}", name(*column)))
        });
        let texts = self.texts.iter().filter(|(_, values)| values.distinct().next().is_some());
        unread.chain(texts.map(move |(column, values)| {
            let values = values.describe(|_| true);
            format!("{} may also say that a line does not count: it has {values}", name(*column))
        }))
    }
}

/// Returns what a column may say, and a list of its values, beginning with those that suggest it.
fn suspect(
    header: &str,
    values: &Values,
    sections: &BTreeSet<String>,
) -> Option<(&'static str, String)> {
    let filled = || values.distinct().filter(|it| !it.is_empty());
    filled().next()?;
    let [negative, positive, count, when, amount, history] =
        [NEGATIVE, POSITIVE, COUNT, WHEN, AMOUNT, HISTORY].map(|words| mentions(header, words));
    let count = count || has_word(header, "count|headcount");
    let names_events = mentions(header, EVENT) && filled().count() > 1;
    let names_series = mentions(header, SERIES) && filled().count() > 1;
    let [names_places, names_people] = [WHERE, WHOM].map(|words| mentions(header, words));
    let names_places = names_places || (has_word(header, PARTS) && !mentions(header, RANKS));
    let says_where = |it: &str| (names_places && !it.is_empty()) || sections.contains(&plain(it));
    // Longer headers of such columns are questions to the buyer.
    let is_flag = !history
        && !count
        && header.split(' ').count() <= 2
        && filled().all(|it| is_yes(it) || is_no(it))
        && values.distinct().any(is_no);
    // This needs no word of the file's language. Signs such as `-:-` stand for an empty cell.
    let is_sparse = !history && !mentions(header, OPTIONAL) && values.are_mostly(is_no);
    let says_when = |it: &str| {
        let is_date = !it.bytes().all(|byte| byte.is_ascii_digit()) && dates::is_date(it);
        let is_time = it.contains(':') && dates::parse_time(it).is_ok();
        !history && !negative && !it.is_empty() && (when || is_date || is_time)
    };
    let says_whether = |it: &str| match Status::parse(it) {
        _ if negative => !is_no(it),
        Some(status) => status != Status::Sold,
        None if positive => !is_yes(it) && !is_among("available|scheduled|onsale|frei", &plain(it)),
        None => has_exception(it) || (is_flag && is_yes(it)),
    };
    let first = |topic, fits: &dyn Fn(&str) -> bool| {
        values
            .distinct()
            .any(fits)
            .then(|| (topic, values.describe(|it| fits(it) && !it.is_empty())))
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
        .or_else(|| first("where a line's place is", &says_where))
        .or_else(|| first("for whom a line is", &|it| names_people && !it.is_empty()))
        .or_else(|| first("that some lines are not like the others", &|it| is_sparse && !is_no(it)))
}
