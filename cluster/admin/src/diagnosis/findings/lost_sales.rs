//! Checks for money that fits no booking, such as the charge of one that is lost.

use rowlock_proto::backup::RESTORE_CONSUMER;

use super::{Checks, Finding, Severity};

const MANUAL: &str = "operate/backups.md#lost-sales";

impl Checks<'_> {
    pub(super) fn lost_sales(&mut self) {
        let facts = self.facts;
        let series = |name| facts.later.readings().flat_map(move |(_, it)| it.metrics.series(name));
        let count = series("rowlock_lost_sales").map(|it| it.value).fold(0.0, f64::max);
        let list = self.rowctl("lost-sale list");
        if count > 0.0 {
            let money = match count > 1.0 {
                true => "charges, refunds or disputes fit",
                false => "charge, refund or dispute fits",
            };
            let what = format!("{count} {money} no booking");
            let why = "Customers may have paid without getting tickets, or still wait for a refund. Or the reports lack \
                       money that a bank has taken.";
            self.findings.push(
                Finding::new("lost-sales", MANUAL, &what, why)
                    .look("List them", &list)
                    .step(
                        "Tick off those that you have settled",
                        &self.rowctl("lost-sale resolve ID"),
                    )
                    .step("Refund the other charges", &self.rowctl("lost-sale refund --all")),
            );
        }
        if series("rowlock_consumer_lag")
            .any(|it| it.label("consumer").starts_with(RESTORE_CONSUMER))
        {
            let what =
                "the payments since a restore or a loss are not compared with the provider's yet";
            let why =
                "Until an API server has done that, lost sales may be missing from their list.";
            let finding = Finding::new("restore-not-reconciled", MANUAL, what, why)
                .step("Start an API server, and watch the list", &list);
            self.findings.push(finding.severity(Severity::Advice));
        }
    }
}
