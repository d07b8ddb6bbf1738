//! Finds the column for a meaning: by a mapping that the user gave, or by well-known headers.

use csv::{ReaderBuilder, StringRecord};

use crate::PlanErrors;
use crate::cell::{clean, shown};
use crate::names::{is_among, list_headers, plain};
use crate::status::Status;

/// The meaning of columns that are not to be read.
pub(crate) const IGNORE: &str = "ignore";
/// Stands in place of a header to say that a meaning has no column.
const NO_COLUMN: &str = "-";

/// Gives every ticket a price, in a table that has none.
pub(crate) const FIXED_PRICE: &str = "fixedprice";
/// These rules say what a word in a status column means. They can be repeated.
const STATUSES: [(&str, Status); 3] = [
    ("paidstatus", Status::Sold),
    ("unpaidstatus", Status::Unpaid),
    ("cancelledstatus", Status::Cancelled),
];

fn status_of(meaning: &str) -> Option<Status> {
    STATUSES.iter().find(|it| it.0 == meaning).map(|it| it.1)
}

/// Returns true if the rule for `meaning` gives a value instead of a header.
pub(crate) fn takes_value(meaning: &str) -> bool {
    meaning == FIXED_PRICE || status_of(meaning).is_some()
}

/// Columns that the user has named, as in `date=Spieltag,time=#3,hall=-,ignore=Price 2026`.
///
/// `#3` is the third column, `-` is none, and `ignore` can be repeated. A rule with a comma is put in double quotes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Mapping(Vec<(String, String)>);

impl Mapping {
    /// Parses a mapping. One of the `meanings` that ends in `*` stands for all that begin like it.
    pub fn parse(text: &str, meanings: &[&str]) -> Result<Self, String> {
        let mut reader = ReaderBuilder::new().has_headers(false).from_reader(text.as_bytes());
        let rules = match reader.records().collect::<Vec<_>>().as_slice() {
            [Ok(rules)] => rules.clone(),
            _ => {
                return Err(
                    "the column mapping must be one line of the form MEANING=HEADER,…".to_owned()
                );
            }
        };
        let mut mapping = Self::default();
        for rule in &rules {
            let (meaning, header) = rule
                .split_once('=')
                .map(|(meaning, header)| (clean(meaning), clean(header)))
                .filter(|(_, header)| !header.is_empty())
                .ok_or_else(|| format!("'{}' is not of the form MEANING=HEADER", shown(rule)))?;
            let fits = |known: &&str| match known.strip_suffix('*') {
                Some(start) => meaning.starts_with(start),
                None => *known == meaning,
            };
            if meaning != IGNORE && !meanings.iter().any(fits) {
                let known = meanings.join(", ");
                return Err(format!("'{}' is not one of {known}, {IGNORE}", shown(&meaning)));
            }
            if status_of(&meaning).is_some() {
                if mapping.status(&header).is_some() {
                    return Err(format!("the status '{}' is given twice", shown(&header)));
                }
            } else if meaning != IGNORE && mapping.has(&meaning) {
                return Err(format!("'{}' is given twice", shown(&meaning)));
            }
            mapping.0.push((meaning.into_owned(), header.into_owned()));
        }
        Ok(mapping)
    }

    /// Returns the column for `meaning`. Unless the mapping names it, it is the one whose [`plain`] header is in the
    /// first list of `known` that has any. Several such columns are an error.
    pub fn column(
        &self,
        headers: &StringRecord,
        meaning: &str,
        known: &[&str],
    ) -> Result<Option<usize>, PlanErrors> {
        let named = self.columns(headers)?;
        if self.has(meaning) {
            return Ok(named.iter().find(|(of, _)| *of == meaning).map(|&(_, column)| column));
        }
        let is_free = |(column, _): &(usize, &str)| named.iter().all(|(_, it)| it != column);
        let free = headers.iter().enumerate().filter(is_free);
        let free: Vec<_> = free.map(|(column, header)| (column, plain(header))).collect();
        for words in known {
            let mut found = free.iter().filter(|(_, it)| !it.is_empty() && is_among(words, it));
            match (found.next(), found.next()) {
                (None, _) => {}
                (Some((column, _)), None) => return Ok(Some(*column)),
                (Some((one, _)), Some((other, _))) => {
                    let what = format!(
                        "'{}' and '{}' could each be the {meaning}; choose one with the column mapping \
                         {meaning}=HEADER or {meaning}=#{}",
                        shown(&headers[*one]),
                        shown(&headers[*other]),
                        one + 1
                    );
                    return Err(PlanErrors::one("", what));
                }
            }
        }
        Ok(None)
    }

    /// Like [`column`](Self::column), for a meaning that must have one.
    pub fn required(
        &self,
        headers: &StringRecord,
        meaning: &str,
        known: &[&str],
    ) -> Result<usize, PlanErrors> {
        self.column(headers, meaning, known)?.ok_or_else(|| missing(headers, meaning))
    }

    pub(crate) fn has(&self, meaning: &str) -> bool {
        self.0.iter().any(|(of, _)| of == meaning)
    }

    pub(crate) fn fixed_price(&self) -> Option<&str> {
        self.0.iter().find(|(of, _)| of == FIXED_PRICE).map(|(_, price)| price.as_str())
    }

    /// Returns the meaning that the mapping gives to a cell of a status column.
    pub(crate) fn status(&self, cell: &str) -> Option<Status> {
        self.0.iter().find_map(|(of, word)| {
            status_of(of).filter(|_| word.to_lowercase() == cell.to_lowercase())
        })
    }

    /// Returns the first rule that says what a status means.
    pub(crate) fn status_rule(&self) -> Option<&str> {
        self.0.iter().map(|(of, _)| of.as_str()).find(|of| status_of(of).is_some())
    }

    /// Returns true if the mapping gives `meaning` a column, rather than `-`.
    pub(crate) fn names_column(&self, meaning: &str) -> bool {
        self.0.iter().any(|(of, header)| of == meaning && header != NO_COLUMN)
    }

    /// Returns each column that the mapping names, with its meaning.
    pub(crate) fn columns(&self, headers: &StringRecord) -> Result<Vec<(&str, usize)>, PlanErrors> {
        let named = self.0.iter().filter(|(of, header)| header != NO_COLUMN && !takes_value(of));
        named.map(|(of, header)| Ok((of.as_str(), find(headers, of, header)?))).collect()
    }
}

/// Returns the error for a meaning that needs a column and has none.
pub(crate) fn missing(headers: &StringRecord, meaning: &str) -> PlanErrors {
    let what = format!(
        "no column was found for the {meaning}; call it '{meaning}', or choose one with the column mapping \
         {meaning}=HEADER ({})",
        list_headers(headers)
    );
    PlanErrors::one("", what)
}

/// Returns the error for a rule that the user gave, and that would be dropped because the table lacks something.
pub(crate) fn without_effect(meaning: &str, needs: &str) -> PlanErrors {
    let what = format!(
        "the column mapping of {meaning} has no effect without {needs}; add or map that column, or remove the rule"
    );
    PlanErrors::one("", what)
}

fn find(headers: &StringRecord, meaning: &str, wanted: &str) -> Result<usize, PlanErrors> {
    let number = wanted.strip_prefix('#').and_then(|number| number.parse::<usize>().ok());
    let matching = |is_meant: &dyn Fn(usize, &str) -> bool| -> Vec<usize> {
        let all = headers.iter().enumerate();
        all.filter(|&(column, it)| !it.is_empty() && is_meant(column, it)).map(|it| it.0).collect()
    };
    let mut found = matching(&|_, header| header == wanted);
    if found.is_empty() {
        let small = wanted.to_lowercase();
        found = matching(&|at, header| number == Some(at + 1) || header.to_lowercase() == small);
    }
    let (wanted, meaning) = (shown(wanted), shown(meaning));
    let what = match found.as_slice() {
        [column] => return Ok(*column),
        [] => format!("there is no column '{wanted}' for {meaning} ({})", list_headers(headers)),
        [first, ..] => {
            format!(
                "several columns are called '{wanted}'; choose one by its number, as in {meaning}=#{}",
                first + 1
            )
        }
    };
    Err(PlanErrors::one("", what))
}
