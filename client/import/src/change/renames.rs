//! New labels of sections, rows, seats and areas, and the matching of two lists of labels.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use crate::PlanErrors;

/// Section, row and number of a seat. An area has only the first.
pub(super) type Label<'a> = [&'a str; 3];

/// The first parts of a label, before and after.
type Rule = (Vec<String>, Vec<String>);

/// The labels that an edit has changed. All apply at once, so two can be swapped. A seat's new label goes before that of
/// its row, and that before the one of its section.
// Operations store it as JSON, so its fields keep their names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Renames {
    seats: Vec<Rule>,
    areas: Vec<Rule>,
}

/// What becomes of a seat or an area.
#[derive(Clone, Copy)]
pub(super) struct Match<'a> {
    /// Its label after renaming.
    pub(super) label: Label<'a>,
    /// Its position in the edited plan, unless it is removed.
    pub(super) to: Option<usize>,
    /// Number of the label's parts that a rule has replaced.
    parts: usize,
}

fn rule<const N: usize>(from: [&str; N], to: [&str; N]) -> Rule {
    (from.map(str::to_owned).into(), to.map(str::to_owned).into())
}

impl Renames {
    #[must_use]
    pub fn section(mut self, from: &str, to: &str) -> Self {
        self.seats.push(rule([from], [to]));
        self
    }

    /// Renames a row, given as its section and its label.
    #[must_use]
    pub fn row(mut self, from: [&str; 2], to: [&str; 2]) -> Self {
        self.seats.push(rule(from, to));
        self
    }

    /// Renames a seat, given as its section, row and number.
    #[must_use]
    pub fn seat(mut self, from: [&str; 3], to: [&str; 3]) -> Self {
        self.seats.push(rule(from, to));
        self
    }

    #[must_use]
    pub fn area(mut self, from: &str, to: &str) -> Self {
        self.areas.push(rule([from], [to]));
        self
    }

    /// Renames a section, a row or a seat, given by one, two or three parts. `None` unless both have equally many.
    pub fn label(mut self, from: Vec<String>, to: Vec<String>) -> Option<Self> {
        let is_valid = from.len() == to.len() && (1..=3).contains(&from.len());
        self.seats.push((from, to));
        is_valid.then_some(self)
    }

    pub(super) fn match_seats<'a>(
        &'a self,
        old: &[Label<'a>],
        new: &[Label<'a>],
    ) -> Result<Vec<Match<'a>>, PlanErrors> {
        assign(rename(&self.seats, old, new)?, new)
    }

    pub(super) fn match_areas<'a>(
        &'a self,
        old: &[Label<'a>],
        new: &[Label<'a>],
    ) -> Result<Vec<Match<'a>>, PlanErrors> {
        assign(rename(&self.areas, old, new)?, new)
    }
}

fn shown(label: &[&str]) -> String {
    let parts = ["", ", row ", ", seat "].into_iter().zip(label).filter(|(_, it)| !it.is_empty());
    parts.flat_map(|(before, part)| [before, *part]).collect()
}

fn borrowed(parts: &[String]) -> Vec<&str> {
    parts.iter().map(String::as_str).collect()
}

fn prefixes<'a>(labels: &'a [Label<'a>]) -> BTreeSet<&'a [&'a str]> {
    labels.iter().flat_map(|label| [&label[..1], &label[..2], &label[..]]).collect()
}

/// Applies the rules to `old`. A rule with an unknown label is refused: it is a typing error that would remove seats.
fn rename<'a>(
    rules: &'a [Rule],
    old: &[Label<'a>],
    new: &[Label<'a>],
) -> Result<Vec<Match<'a>>, PlanErrors> {
    let (sources, targets) = (prefixes(old), prefixes(new));
    let (mut by_source, mut errors) = (BTreeMap::new(), PlanErrors::default());
    for (from, to) in rules {
        let (from, to) = (borrowed(from), borrowed(to));
        if !sources.contains(from.as_slice()) {
            errors.push(shown(&from), "it is to be renamed, but the event does not have it");
        } else if !targets.contains(to.as_slice()) {
            errors.push(shown(&from), format!("its new label {:?} is not in the plan", shown(&to)));
        } else if by_source.insert(from.clone(), to).is_some() {
            errors.push(shown(&from), "it is renamed twice");
        }
    }
    let renamed = |mut label: Label<'a>| {
        let found = (1..=label.len()).rev().find_map(|parts| by_source.get(&label[..parts]));
        let prefix = found.map_or(&[][..], Vec::as_slice);
        label[..prefix.len()].copy_from_slice(prefix);
        Match { label, to: None, parts: prefix.len() }
    };
    errors.or(old.iter().copied().map(renamed).collect())
}

/// Finds each label in `new`. If two have the same, the one with the more exact rule gets it, and the other is removed.
fn assign<'a>(
    mut matches: Vec<Match<'a>>,
    new: &[Label<'a>],
) -> Result<Vec<Match<'a>>, PlanErrors> {
    // Areas may share a name. They are matched in their order.
    let mut open = BTreeMap::<Label<'a>, VecDeque<usize>>::new();
    for (at, &label) in new.iter().enumerate() {
        open.entry(label).or_default().push_back(at);
    }
    let mut ordered: Vec<&mut Match<'a>> = matches.iter_mut().collect();
    ordered.sort_by_key(|it| Reverse(it.parts));
    let (mut given, mut errors) = (BTreeSet::new(), PlanErrors::default());
    for it in ordered {
        it.to = open.get_mut(&it.label).and_then(VecDeque::pop_front);
        if it.parts > 0 && !given.insert((it.label, it.parts)) && it.to.is_none() {
            errors.push(shown(&it.label), "two places are renamed to it");
        }
    }

    // A retyped name means the same seats. Otherwise a blocked seat would be replaced by one that is on sale.
    let mut left = BTreeMap::<[String; 3], VecDeque<usize>>::new();
    for (label, positions) in open.into_iter().filter(|(_, it)| !it.is_empty()) {
        left.entry(label.map(str::to_lowercase)).or_default().extend(positions);
    }
    for it in matches.iter_mut().filter(|it| it.to.is_none()) {
        it.to = left.get_mut(&it.label.map(str::to_lowercase)).and_then(VecDeque::pop_front);
    }
    errors.or(matches)
}
