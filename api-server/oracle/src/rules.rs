//! The rules. They are divided finely, so that a known fault of one does not hide a new fault of another.

use std::collections::{BTreeMap, BTreeSet};

use crate::observation::{Delivery, Observation, Scan};
use crate::people::{Credential, Person};
use crate::purchase::Oracle;
use crate::seat::Night;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    /// A request is accepted or refused as expected. In particular, an offered seat is payable until its deadline.
    Answer,
    /// Everyone entitled gets in with what they received, or through the desk.
    Admission,
    /// A subscriber has a card for whatever seat they hold that night.
    Card,
    /// Nobody else gets in, even by following old links and taking tickets back.
    Exclusion,
    /// A link that was lost or misdirected opens nothing.
    OldLink,
    /// An offline door with a fresh list agrees with the server.
    OfflineDoor,
    /// The charge equals the sum agreed, and its statement shows that sum.
    Charge,
    /// No more goes back than the greater of refunds and chargebacks, unless the refund was paid first.
    Overpayment,
    /// The part of the refunds that no chargeback covers is paid exactly.
    Payout,
    /// An export or a list of the purchase has every night.
    Export,
    /// Erased details appear on no night.
    Erasure,
    /// Until then, they stay on every night.
    Retention,
    /// Next year's list changes only on purpose.
    Subscribers,
    /// Each person gets at most one email for a change, even if it is interrupted.
    EmailCount,
    /// An email that replaces the buyer's tickets has a link for every night.
    EmailLinks,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    pub rule: Rule,
    pub detail: String,
}

impl Rule {
    pub fn broken(self, detail: String) -> Violation {
        Violation { rule: self, detail }
    }
}

pub fn check_offline_door(
    server_admits: bool,
    page_admits: bool,
    verdict: &str,
) -> Option<Violation> {
    (server_admits != page_admits)
        .then(|| Rule::OfflineDoor.broken(format!("only the page says {verdict:?}")))
}

impl Oracle {
    pub fn check(&self, seen: &Observation) -> Vec<Violation> {
        let mut violations = self.check_admission(seen);
        violations.extend(self.check_exclusion(seen));
        violations.extend(self.check_money(seen));
        violations.extend(self.check_details(seen));
        violations.extend(self.check_subscribers(seen));
        violations
    }

    /// True if a quick run may skip a code: only the buyer has it, its night has no more codes than the buyer has
    /// seats, and cards have admitted to all of those.
    pub fn is_proven_by_cards(&self, code: &Credential, scans: &[Scan]) -> bool {
        let Credential::Code(night, _) = code else { return false };
        let mut seats = self.seats_of(Person::Buyer);
        seats.retain(|seat| seat.night == *night);
        let mut codes = self.people.all_credentials();
        codes.retain(|other| matches!(other, Credential::Code(own_night, _) if own_night == night));

        self.people.owners_of(code).eq([Person::Buyer])
            && codes.len() == seats.len()
            && seats.iter().all(|seat| scans.iter().any(|scan| scan.admitted_to == Some(*seat)))
    }

    fn check_admission(&self, seen: &Observation) -> Vec<Violation> {
        let mut violations = Vec::new();
        for person in [Person::Buyer, Person::Friend] {
            let own = self.people.credentials_of(person);
            let needs_card = person == Person::Buyer && self.subscription.is_some();

            for seat in self.seats_of(person) {
                let admits =
                    |scan: &&Scan| scan.admitted_to == Some(seat) && own.contains(&scan.shown);
                let admissions: Vec<&Scan> = seen.scans.iter().filter(admits).collect();
                let has_card =
                    admissions.iter().any(|scan| matches!(scan.shown, Credential::Card(_)));

                if admissions.is_empty() {
                    violations.push(
                        Rule::Admission.broken(format!("{person:?} has nothing for {seat:?}")),
                    );
                }
                if needs_card && !has_card {
                    violations.push(Rule::Card.broken(format!("Buyer has no card for {seat:?}")));
                }
            }
        }
        violations
    }

    fn check_exclusion(&self, seen: &Observation) -> Vec<Violation> {
        let mut violations = Vec::new();
        for scan in &seen.scans {
            let Some(seat) = scan.admitted_to else { continue };
            for person in self.people.owners_of(&scan.shown) {
                if !self.seats_of(person).contains(&seat) {
                    violations.push(
                        Rule::Exclusion.broken(format!("{person:?} is admitted to {seat:?}")),
                    );
                }
            }
        }

        for seat in &seen.seized_seats {
            violations.push(Rule::Exclusion.broken(format!("Stranger took back {seat:?}")));
        }

        for (night, link) in &seen.open_links {
            for person in self.people.owners_of(link).filter(|owner| *owner != Person::Buyer) {
                violations.push(Rule::OldLink.broken(format!("{person:?} opens night {night}")));
            }
        }
        violations
    }

    fn check_money(&self, seen: &Observation) -> Vec<Violation> {
        let mut violations = Vec::new();
        let agreed = self.money.agreed;
        if seen.charged != agreed {
            violations
                .push(Rule::Charge.broken(format!("charged {} instead of {agreed}", seen.charged)));
        }

        let due = self.money.payout;
        let detail = format!("paid back {} instead of {due}", seen.paid_back);
        if seen.paid_back > due {
            violations.push(Rule::Overpayment.broken(detail.clone()));
        }
        if due > 0 && seen.paid_back != due {
            violations.push(Rule::Payout.broken(detail));
        }
        violations
    }

    fn check_details(&self, seen: &Observation) -> Option<Violation> {
        let (night, _) = seen.shows_buyer.iter().find(|(_, shows)| **shows == self.is_erased)?;
        Some(match self.is_erased {
            true => Rule::Erasure.broken(format!("night {night} still shows the buyer")),
            false => Rule::Retention.broken(format!("night {night} has lost its buyer")),
        })
    }

    fn check_subscribers(&self, seen: &Observation) -> Option<Violation> {
        // Staff decide what becomes of an erased subscriber's seats.
        let seats = self.subscription.clone().filter(|_| !self.is_erased)?;

        let is_listed = !seats.is_empty() && !self.is_void;
        let expected = Vec::from_iter(is_listed.then_some(seats));
        let listed = &seen.subscriptions;
        (*listed != expected)
            .then(|| Rule::Subscribers.broken(format!("lists {listed:?} instead of {expected:?}")))
    }

    pub fn check_export(&self, exported: &BTreeSet<Night>) -> Option<Violation> {
        (*exported != self.nights)
            .then(|| Rule::Export.broken(format!("has nights {exported:?} of {:?}", self.nights)))
    }

    pub fn check_statement(&self, text: &str) -> Option<Violation> {
        let sum = format!("{}.{:02}", self.money.agreed / 100, self.money.agreed % 100);
        (!text.contains(&sum)).then(|| Rule::Charge.broken(format!("the statement lacks {sum}")))
    }

    /// Checks the emails that one change caused.
    pub fn check_email_count(&self, emails: &[Delivery]) -> Vec<Violation> {
        let mut inboxes = BTreeMap::<Person, Vec<&str>>::new();
        for email in emails {
            inboxes.entry(self.people.reader_of(&email.address)).or_default().push(&email.subject);
        }

        let crowded = inboxes.iter().filter(|(_, subjects)| subjects.len() > 1);
        crowded
            .map(|(person, subjects)| {
                Rule::EmailCount.broken(format!("{person:?} got {subjects:?}"))
            })
            .collect()
    }

    /// Checks the emails of a change that replaces the buyer's tickets.
    pub fn check_email_links(&self, emails: &[Delivery]) -> Option<Violation> {
        let nights: BTreeSet<Night> =
            self.seats_of(Person::Buyer).iter().map(|seat| seat.night).collect();
        let mut own =
            emails.iter().filter(|email| self.people.reader_of(&email.address) == Person::Buyer);

        let is_due = self.people.buyer_has_address() && !nights.is_empty();
        let is_complete = !is_due || own.any(|email| email.linked_nights.is_superset(&nights));
        (!is_complete)
            .then(|| Rule::EmailLinks.broken(format!("no email links to all of nights {nights:?}")))
    }
}
