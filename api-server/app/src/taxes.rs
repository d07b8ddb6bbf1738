//! The taxes of an event as buyers and organisers need them before a hold: which apply, and what they add to a price.

use api_base::i18n::{decimal, t};
use api_base::money;
use rowlock_client::terms::{EventTerms, PriceRules, Tax};
use rowlock_proto::currency::steps;

use crate::layout::Layout;

/// 100 %, in thousandths of a percent.
const WHOLE_RATE: u128 = 100_000;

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
    pub fn of((terms, rules): &'a (EventTerms, PriceRules)) -> Self {
        Self { all: &terms.taxes, additional: &rules.additional_taxes }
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

    /// Returns what a booking of one place costs before fees: its price, and the taxes on top of it.
    pub fn price_with_taxes(self, price: u64, category: u32, currency: &str) -> u64 {
        let steps = steps(currency.as_bytes());
        let round = |part: u128, whole: u128, step: u64| {
            let whole = whole * u128::from(step);
            u64::try_from((part + whole / 2) / whole * u128::from(step)).unwrap_or(u64::MAX)
        };
        let charged = self.charged(|tax| tax.categories.contains(&category));
        let rates = |included: bool| {
            let its = charged.iter().filter(move |(_, tax)| tax.included == included);
            its.map(|(_, tax)| u128::from(tax.rate))
        };
        let included: u128 = rates(true).sum();
        let inside = round(u128::from(price) * included, WHOLE_RATE + included, steps.counted);
        let net = u128::from(price.saturating_sub(inside));
        let on_top = rates(false).map(|rate| round(net * rate, WHOLE_RATE, steps.charged));
        on_top.fold(price, u64::saturating_add)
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

    pub fn has_any_on_top(self) -> bool {
        self.all.iter().any(|tax| !tax.included)
    }

    /// Returns the note on taxes that is shown beside prices; empty if none comes on top.
    pub fn note(self, layout: &Layout) -> String {
        let on_top =
            (0..).zip(self.all).filter(|(at, tax)| !tax.included && !self.is_unreachable(*at));
        let note = |(_, tax): (u32, &Tax)| {
            let categories = tax.categories.iter().map(|&it| layout.category_name(it));
            let only: Vec<&str> = categories.chain(tax.fees.iter().map(String::as_str)).collect();
            let only =
                if only.is_empty() { String::new() } else { format!(" ({})", only.join(", ")) };
            format!("{} {} %{only}", tax.name, decimal(&money::rate(tax.rate)))
        };
        let all: Vec<String> = on_top.map(note).collect();
        if all.is_empty() { String::new() } else { t!("Plus taxes: {0}", all.join(" · ")) }
    }
}
