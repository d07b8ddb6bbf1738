//! Faults of the product that the matrix finds, and that are not fixed yet.
//!
//! An entry that excuses no cell fails the test, so delete it together with its fault.

use api_oracle::Rule::{self, *};
use api_oracle::Violation;

use crate::cell::Cell;

#[derive(Debug)]
pub(crate) struct KnownFailure {
    pub(crate) cause: &'static str,
    /// Patterns for [`Cell::matches`], of which one must match.
    cells: &'static [&'static str],
    rules: &'static [Rule],
    /// A part of the violation's text.
    detail: &'static str,
}

impl KnownFailure {
    pub(crate) fn excuses(&self, cell: Cell, violation: &Violation) -> bool {
        self.rules.contains(&violation.rule)
            && violation.detail.contains(self.detail)
            && self.cells.iter().any(|pattern| cell.matches(pattern))
    }
}

pub(crate) const KNOWN_FAILURES: &[KnownFailure] = &[
    // Access and personal data.
    KnownFailure {
        cause: "at version 3, a correction keeps the codes that a chargeback has voided",
        cells: &["CorrectWhileVoid/!DeskNoEmail/V3"],
        rules: &[Exclusion],
        detail: "Stranger is admitted",
    },
    KnownFailure {
        cause: "at version 3, new codes leave the link of a date whose tickets are all with friends",
        cells: &["NewCodes/AllSent/V3"],
        rules: &[Exclusion, OldLink],
        detail: "Stranger",
    },
    // Money.
    KnownFailure {
        cause: "at version 3, the remainder of a refund waits while other dates have parts of a chargeback",
        cells: &["!Single/RefundDate|CancelDate/HalfDisputed/V3"],
        rules: &[Payout],
        detail: "",
    },
    KnownFailure {
        cause: "at version 3, a move asks for a goodwill refund back",
        cells: &["Move/Compensated/V3"],
        rules: &[Answer],
        detail: "the amounts differ",
    },
    // Season cards.
    KnownFailure {
        cause: "at version 3, a card is not replaced",
        cells: &["NewCodes|Recoded|CorrectAddress/V3"],
        rules: &[Card],
        detail: "",
    },
    KnownFailure {
        cause: "at version 3, a card does not follow an exchange or a move",
        cells: &["Exchange|ExchangeRemaining|Exchanged|Move|Moved/V3"],
        rules: &[Card],
        detail: "",
    },
    KnownFailure {
        cause: "at version 3, a card does not follow a ticket that is taken back",
        cells: &["Send|TakenBack/V3"],
        rules: &[Card],
        detail: "",
    },
];
