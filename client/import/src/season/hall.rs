//! The hall of an event, and the prices that a line gives to its categories.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::tz::TimeZone;
use rowlock_proto::seat_map::SeatMap;

use super::Options;
use super::columns::PRICE;
use super::lines::{Reading, Refusal};
use crate::cell::{clean, is_digits, is_formula_error, shown};
use crate::money;
use crate::table::{Line, is_among, list, plain};

/// Words in the header of a price that name no category, as in `Base price` and `Price per ticket`.
const ANY_CATEGORY: &str = "|ticket|base|default|perticket|perseat|in";
/// Words beside a category's name that may mean its price, but not surely enough to read it.
const COST: &str = "cost|costs|admission|rate|kosten|eintritt|tarif|tarifa";
/// Words that stand for a price of 0.
const FREE: &str = "free|frei|kostenlos|gratis|gratuit|gratuito";
/// Most letters beside a number that are taken for its unit, as in `ca. 45 CHF`.
const UNIT_LETTERS_MAX: usize = 5;

/// The properties of a venue that a season's events depend on. It is cheap to clone.
#[derive(Clone, Debug)]
pub struct Hall {
    pub(super) zone: TimeZone,
    categories: Arc<[Category]>,
}

#[derive(Debug)]
struct Category {
    name: String,
    has_places: bool,
}

impl Hall {
    pub fn new(map: &SeatMap, zone: TimeZone) -> Self {
        let mut has_places = [false; 256];
        let of_seats = map.seats().map(|(.., seat)| seat.category);
        for category in of_seats.chain(map.areas.iter().map(|area| area.category)) {
            has_places[usize::from(category)] = true;
        }
        let categories = map.categories.iter().zip(has_places);
        let categories =
            categories.map(|(it, has_places)| Category { name: it.name.clone(), has_places });
        Self { zone, categories: categories.collect() }
    }

    pub(super) fn category_count(&self) -> usize {
        self.categories.len()
    }

    /// Returns the category with this name. Case and then punctuation are ignored, as long as only one fits.
    fn category(&self, name: &str) -> Option<usize> {
        // Punctuation inside a name may tell categories apart, as in `A` and `A+`.
        let forms: [fn(&str) -> String; 3] = [
            |name| clean(name).into_owned(),
            |name| clean(name).to_lowercase(),
            |name| name.to_lowercase().replace([' ', '_', '-', '(', ')', '[', ']'], ""),
        ];
        forms.into_iter().find_map(|form| {
            let (name, all) = (form(name), self.categories.iter().enumerate());
            let mut found = all.filter(|(_, it)| form(&it.name) == name).map(|(index, _)| index);
            found.next().filter(|_| found.next().is_none())
        })
    }

    /// Returns the category of a price column, or `None` for the default price.
    fn target(&self, name: &str, currency: &str) -> Result<Option<usize>, String> {
        let words = name.split([' ', '_', '(', ')', '[', ']']);
        let words: Vec<_> =
            words.filter(|it| !it.is_empty() && !money::is_sign_of(it, currency)).collect();
        let without_currency = words.strip_suffix(&["in"]).unwrap_or(&words).join(" ");
        match self.category(name).or_else(|| self.category(&without_currency)) {
            Some(category) => Ok(Some(category)),
            None if is_among(ANY_CATEGORY, &without_currency.to_lowercase().replace(' ', "")) => {
                Ok(None)
            }
            None => Err(format!(
                "the hall has no category '{}'; there are {}. Correct the header, or use the \
                 columns price CATEGORY=HEADER or ignore=HEADER",
                shown(name),
                list(self.categories.iter().map(|category| category.name.as_str()))
            )),
        }
    }
}

/// Returns the unused columns in which some cell may be meant as a price, even one that can't be parsed.
pub(super) fn columns_with_amounts(reading: &Reading<'_>, currency: &str) -> BTreeSet<usize> {
    let may_be_amount = |cell: &str| match cell.find(char::is_numeric) {
        _ if is_formula_error(cell) => true,
        None => is_among(FREE, &plain(cell)),
        Some(0) => true,
        Some(_) => {
            let mut words = cell.split(|it: char| it.is_numeric() || it == ' ');
            cell.matches(char::is_alphabetic).count() <= UNIT_LETTERS_MAX
                || words.any(|word| !word.is_empty() && money::is_sign_of(word, currency))
        }
    };
    let mut found = BTreeSet::new();
    for line in reading.lines().flatten().take_while(|_| !reading.columns.unknown.is_empty()) {
        let unknown = reading.columns.unknown.iter().copied();
        found.extend(unknown.filter(|&column| may_be_amount(&line.cell(column))));
    }
    found
}

/// The price columns of a table, matched with the categories of one hall.
#[derive(Debug)]
pub(super) struct Pricing {
    pub(super) hall: Hall,
    /// The result of [`Hall::target`] for each price column.
    targets: Vec<Result<Option<usize>, String>>,
    /// Unused columns with amounts whose header names a category. Its price would be lost unnoticed.
    suspects: Vec<(usize, usize)>,
}

impl Pricing {
    pub(super) fn new(
        hall: Hall,
        reading: &Reading<'_>,
        with_amounts: &BTreeSet<usize>,
        options: &Options,
    ) -> Self {
        let prices = reading.columns.prices.iter();
        let targets: Vec<_> = prices.map(|it| hall.target(&it.name, &options.currency)).collect();
        let names: Vec<_> = hall.categories.iter().map(|it| plain(&it.name)).collect();
        let suspect = |&column: &usize| {
            let header = plain(reading.header(column));
            let is_named = |name: &String| {
                let rest = header
                    .strip_prefix(name.as_str())
                    .or_else(|| header.strip_suffix(name.as_str()));
                let is_price = |rest: &str| {
                    rest.is_empty()
                        || is_among(PRICE, rest)
                        || is_among(COST, rest)
                        || rest.eq_ignore_ascii_case(&options.currency)
                };
                !name.is_empty() && rest.is_some_and(is_price)
            };
            let category = names.iter().position(is_named)?;
            (!targets.contains(&Ok(Some(category)))).then_some((column, category))
        };
        let suspects = with_amounts.iter().filter_map(suspect).collect();
        Self { hall, targets, suspects }
    }

    /// Returns a price for each category: from its own column, else from the default column, else by the rule. A
    /// category without places gets the lowest price, so that it doesn't change the event's price range. Columns
    /// whose prices are left out are added to `skipped`.
    pub(super) fn prices(
        &self,
        reading: &Reading<'_>,
        line: &Line,
        options: &Options,
        skipped: &mut BTreeSet<usize>,
    ) -> Result<Vec<u64>, Refusal> {
        let categories = &self.hall.categories;
        let filled = self.suspects.iter().find(|(column, _)| !line.cell(*column).is_empty());
        if let Some(&(column, category)) = filled {
            let (name, header) = (&categories[category].name, shown(reading.header(column)));
            let reason = format!(
                "the column may have prices of '{name}'; call it 'price {name}', or use the columns \
                 ignore={header}"
            );
            return Err(reading.refuse(line, column, reason));
        }
        let (mut own, mut default) = (vec![None; categories.len()], None);
        let mut unmatched = Vec::new();
        for (price, target) in reading.columns.prices.iter().zip(&self.targets) {
            let (cell, next) = (line.cell(price.column), price.column + 1);
            if cell.is_empty() {
                continue;
            }
            let refuse = |reason: String| reading.refuse(line, price.column, reason);
            let target = match target {
                Ok(target) => *target,
                Err(reason) => {
                    unmatched.push((price.column, reason));
                    continue;
                }
            };
            let minor = money::parse(&cell, &options.currency).map_err(refuse)?;
            if reading.header(next).is_empty() && is_digits(&cell) && is_digits(&line.cell(next)) {
                let cents = "is followed by a number without a header; if those are its decimals";
                return Err(refuse(format!("'{}' {cents}, put the price in quotes", shown(&cell))));
            }
            let slot = match target {
                Some(category) => &mut own[category],
                None => &mut default,
            };
            if slot.replace(minor).is_some_and(|earlier| earlier != minor) {
                return Err(refuse(
                    "an earlier column has another price for the same seats; remove one".to_owned(),
                ));
            }
        }
        // An unknown category may be a misspelling of one that has no price of its own.
        if let Some(&(column, reason)) = unmatched.first()
            && categories.iter().zip(&own).any(|(it, price)| it.has_places && price.is_none())
        {
            return Err(reading.refuse(line, column, reason.clone()));
        }
        skipped.extend(unmatched.iter().map(|&(column, _)| column));
        for (index, (category, price)) in (0..).zip(categories.iter().zip(&mut own)) {
            *price = match (price.or(default), &options.prices) {
                _ if !category.has_places => None,
                (Some(price), _) => Some(price),
                (None, Some(rule)) => {
                    let price = rule.price(index, &category.name, &options.currency);
                    Some(price.map_err(|reason| Refusal::of_line(line.number, reason))?)
                }
                (None, None) => return Err(self.no_price(reading, line, index as usize)),
            };
        }
        let lowest = own.iter().flatten().min().copied().unwrap_or(0);
        Ok(own.into_iter().map(|price| price.unwrap_or(lowest)).collect())
    }

    /// Returns the refusal of a line that has no price for a category. It names the empty cell, if there is one.
    fn no_price(&self, reading: &Reading<'_>, line: &Line, category: usize) -> Refusal {
        let name = &self.hall.categories[category].name;
        let reason = format!(
            "there is no price for '{name}'; write it in a column 'price {name}' or 'price', or \
             give prices for all lines"
        );
        let position = |target| self.targets.iter().position(|it| *it == Ok(target));
        match position(Some(category)).or_else(|| position(None)) {
            Some(at) => reading.refuse(line, reading.columns.prices[at].column, reason),
            None => Refusal::of_line(line.number, reason),
        }
    }

    pub(super) fn has_category(&self, name: &str) -> bool {
        self.hall.categories.iter().any(|category| category.name == name)
    }
}
