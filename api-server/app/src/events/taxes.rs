//! The taxes of an event as buyers and organisers need them before a hold: which of them apply.

use api_base::i18n::decimal;
use api_base::money;
use rowlock_client::terms::{EventTerms, Tax};

/// An event's taxes, and the indexes of the additional ones.
#[derive(Clone, Copy, Debug)]
pub struct Taxes<'a> {
    pub all: &'a [Tax],
    pub additional: &'a [u32],
}

const fn applies_to_all(tax: &Tax) -> bool {
    tax.categories.is_empty() && tax.fees.is_empty()
}

impl<'a> Taxes<'a> {
    pub fn of(terms: &'a EventTerms) -> Self {
        Self { all: &terms.taxes, additional: &terms.price_rules.additional_taxes }
    }

    /// Returns the taxes, with their indexes, that are charged on something: the first ordinary one that `names` it or
    /// applies to everything, and each such additional one. A repeated rate is charged once.
    fn charged(self, names: impl Fn(&Tax) -> bool) -> Vec<(u32, &'a Tax)> {
        let (mut charged, mut has_ordinary) = (Vec::<(u32, &Tax)>::new(), false);
        for (at, tax) in (0..).zip(self.all).filter(|(_, tax)| applies_to_all(tax) || names(tax)) {
            let is_same = |(_, it): &(u32, &Tax)| {
                (&it.name, it.rate, it.included) == (&tax.name, tax.rate, tax.included)
            };
            let applies =
                self.additional.contains(&at) || !std::mem::replace(&mut has_ordinary, true);
            if applies && !charged.iter().any(is_same) {
                charged.push((at, tax));
            }
        }
        charged
    }

    /// Returns true if the tax at this index is never charged, since earlier ones take all that it applies to.
    pub fn is_unreachable(self, index: u32) -> bool {
        let Some(tax) = self.all.get(index as usize) else { return false };
        let reaches =
            |names: &dyn Fn(&Tax) -> bool| self.charged(names).iter().any(|it| it.0 == index);
        // A tax on everything also applies to fees that are added later.
        !(reaches(&|_| false)
            || tax
                .categories
                .iter()
                .any(|category| reaches(&|it| it.categories.contains(category)))
            || tax.fees.iter().any(|fee| reaches(&|it| it.fees.contains(fee))))
    }

    /// Returns the taxes that are added to some price, each with its rate.
    pub(crate) fn added(self) -> Vec<String> {
        let added =
            (0..).zip(self.all).filter(|(at, tax)| !tax.included && !self.is_unreachable(*at));
        let name = |tax: &Tax| format!("{} {} %", tax.name, decimal(&money::rate(tax.rate)));
        let mut names: Vec<String> = added.map(|(_, tax)| name(tax)).collect();
        names.dedup();
        names
    }
}
