//! All rules that give an order risk points. docs/sell/on-sales.md explains them to organisers.
//!
//! Cases in which legitimate buyers could be refused, and the safeguard for each:
//! - They change their seats, and let a few holds expire: fewer than five unpaid holds give no points.
//! - They buy several times, for friends too: paid holds never give points.
//! - A school, an office or a mobile network has one address for thousands: an address gives points only where hardly
//!   anything that is held is paid for, and never enough to refuse: one bot must not shut out a whole dormitory.
//! - The browser fills in the form and the card: paying within seconds gives a few points, never enough on their own to
//!   refuse the order.
//! - Their email domain is on the list of throwaway services: that alone never refuses an order either.
//! - The parents pay for their grown children: up to three accounts may share a card.
//! - One rule gives a false positive: with the limits that the manual advises, no single rule refuses an order,
//!   except twenty or more unpaid holds in an hour.

use rowlock_client::risk::Reason;

/// Inputs of the risk rules for one order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Signals {
    /// Holds for this event that the buyer did not pay for, within the hour.
    pub unpaid: u32,
    /// Number of holds from the buyer's IP address, by any user, that ended unpaid within the hour. `address_paid`
    /// counts the paid ones.
    pub address_unpaid: u32,
    pub address_paid: u32,
    /// Time from the hold to the payment.
    pub paid_after_ms: Option<u64>,
    pub throwaway_email: bool,
    /// Accounts that paid with the same card within the hour.
    pub same_card: u32,
    /// The payment provider's risk score, 0 to 100.
    pub provider: Option<u32>,
}

pub struct Rule {
    pub name: &'static str,
    /// Explanation of the rule, shown to organisers.
    pub description: &'static str,
    pub points: fn(&Signals) -> u32,
}

impl std::fmt::Debug for Rule {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}

const SAME_CARD: &str = "same-card";
const PROVIDER: &str = "payment-provider";

/// Returns true if a rule uses data that the payment provider only has after the payment.
pub(crate) fn uses_provider_data(rule: &str) -> bool {
    [SAME_CARD, PROVIDER].contains(&rule)
}

pub const RULES: &[Rule] = &[
    Rule {
        name: "unpaid-holds",
        description: "The buyer held places for this event again and again within an hour, and did not pay for them",
        points: |it| match it.unpaid {
            0..5 => 0,
            5..10 => 20,
            10..20 => 50,
            20.. => 100,
        },
    },
    Rule {
        name: "unpaid-holds-at-address",
        description: "Hardly any of the places that were held from the buyer's internet address within an hour were paid for",
        points: |it| {
            let hardly_any = it.address_paid.saturating_mul(20) < it.address_unpaid;
            match it.address_unpaid {
                30..100 if hardly_any => 40,
                100.. if hardly_any => 70,
                _ => 0,
            }
        },
    },
    Rule {
        name: "speed",
        description: "The places were paid for within two seconds",
        points: |it| if it.paid_after_ms.is_some_and(|ms| ms < 2_000) { 10 } else { 0 },
    },
    Rule {
        name: "throwaway-email",
        description: "The email address is at a service for addresses that are used once",
        points: |it| if it.throwaway_email { 30 } else { 0 },
    },
    Rule {
        name: SAME_CARD,
        description: "Several accounts paid with the same card within an hour",
        points: |it| match it.same_card {
            0..4 => 0,
            4..8 => 40,
            8.. => 80,
        },
    },
    Rule {
        name: PROVIDER,
        description: "The payment provider reckons with fraud",
        points: |it| match it.provider {
            None | Some(0..65) => 0,
            Some(65..75) => 40,
            Some(75..) => 80,
        },
    },
];

/// Returns the reasons against an order: the rules that apply, with their points.
pub fn reasons(signals: &Signals) -> Vec<Reason> {
    let reason = |rule: &Rule| {
        let points = (rule.points)(signals);
        (points > 0).then(|| Reason { rule: rule.name.to_owned(), points })
    };
    RULES.iter().filter_map(reason).collect()
}
