//! Prices by rule, for events whose file has none.

use std::str::FromStr;

use rowlock_proto::seat_map::Category;

use crate::cell::shown;
use crate::money;

/// A currency with the most decimals. A rule is checked against it, because its own currency is given separately.
const FINEST_CURRENCY: &str = "KWD";

/// A rule for the prices of categories: `Stalls=120,Balcony=60,*=40`, where the star is for all that are not named, or
/// `base=80,step=-15`, where each category costs a step more than the one before.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PriceRule(Kind);

/// Amounts are kept as text, because their value in minor units depends on the currency.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Kind {
    ByName(Vec<(String, String)>),
    Steps { base: String, step: String },
}

impl FromStr for PriceRule {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let mut named: Vec<(String, String)> = Vec::new();
        for rule in text.split(',') {
            let (name, amount) = rule
                .rsplit_once('=')
                .map(|(name, amount)| (name.trim(), amount.trim()))
                .ok_or_else(|| format!("'{}' is not of the form CATEGORY=AMOUNT", shown(rule)))?;
            if named.iter().any(|(known, _)| known == name) {
                return Err(format!("'{}' is given twice", shown(name)));
            }
            parse_signed(amount, FINEST_CURRENCY)
                .map_err(|_| format!("'{}' is not an amount such as 80 or 79.50", shown(amount)))?;
            named.push((name.to_owned(), amount.to_owned()));
        }
        let amount = |name: &str| amount_of(&named, name).map(str::to_owned);
        if let (Some(base), Some(step), 2) = (amount("base"), amount("step"), named.len()) {
            return Ok(Self(Kind::Steps { base, step }));
        }
        if let Some((name, _)) = named.iter().find(|(_, amount)| amount.starts_with('-')) {
            return Err(format!("the price of '{}' is negative", shown(name)));
        }
        Ok(Self(Kind::ByName(named)))
    }
}

fn amount_of<'a>(named: &'a [(String, String)], wanted: &str) -> Option<&'a str> {
    named.iter().find(|(name, _)| name == wanted).map(|(_, amount)| amount.as_str())
}

fn parse_signed(amount: &str, currency: &str) -> Result<i128, String> {
    match amount.strip_prefix('-') {
        Some(amount) => money::parse(amount, currency).map(|minor| -i128::from(minor)),
        None => money::parse(amount, currency).map(i128::from),
    }
}

impl PriceRule {
    /// Returns a price for each category, in minor units.
    pub fn prices(&self, categories: &[Category], currency: &str) -> Result<Vec<u64>, String> {
        let prices = (0..).zip(categories).map(|(index, it)| self.price(index, &it.name, currency));
        prices.collect()
    }

    pub(crate) fn price(&self, index: u32, name: &str, currency: &str) -> Result<u64, String> {
        let minor = match &self.0 {
            Kind::Steps { base, step } => {
                parse_signed(base, currency)? + i128::from(index) * parse_signed(step, currency)?
            }
            Kind::ByName(named) => {
                let amount = amount_of(named, name).or_else(|| amount_of(named, "*"));
                let amount = amount.ok_or_else(|| format!("the rule has no price for '{name}'"))?;
                parse_signed(amount, currency)?
            }
        };
        u64::try_from(minor).map_err(|_| format!("'{name}' would cost {minor} minor units"))
    }

    /// Returns the names that the rule gives a price to. One that no map has is a typing error.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let named = match &self.0 {
            Kind::ByName(named) => named.as_slice(),
            Kind::Steps { .. } => &[],
        };
        named.iter().map(|(name, _)| name.as_str()).filter(|&name| name != "*")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(rule: &str, currency: &str, expected: Result<&[u64], &str>) {
        let category = |name: &str| Category { name: name.to_owned(), colour: 0 };
        let rule: PriceRule = rule.parse().expect("a rule");
        let prices = rule.prices(&["Stalls", "Balcony", "Gallery"].map(category), currency);
        assert_eq!(prices.as_deref().map_err(String::as_str), expected);
    }

    #[test]
    fn rules_give_each_category_its_price() {
        check("Stalls=120,Balcony=60.5,*=40", "EUR", Ok(&[12_000, 6_050, 4_000]));
        check("base=80,step=-15", "USD", Ok(&[8_000, 6_500, 5_000]));
        check("base=8000,step=500", "JPY", Ok(&[8_000, 8_500, 9_000]));
        check("*=1.125", "KWD", Ok(&[1_125; 3]));
        check("*=0", "EUR", Ok(&[0; 3]));
    }

    #[test]
    fn invalid_prices_are_refused() {
        check("Stalls=1,Balcony=2", "EUR", Err("the rule has no price for 'Gallery'"));
        check("base=20,step=-15", "EUR", Err("'Gallery' would cost -1000 minor units"));
        check("*=1.5", "JPY", Err("'1.5' has more decimals than JPY has (0); round it"));
        let unsure = "'12.000' may have thousands or decimals; write it as 12000 or as 12.00";
        check("*=12.000", "JPY", Err(unsure));
        for wrong in ["", "*", "*=", "*=x", "*=-1", "*=1,*=2", "*=1.2345", "*=1e3", "*=99999999999"]
        {
            wrong.parse::<PriceRule>().expect_err(wrong);
        }
    }
}
