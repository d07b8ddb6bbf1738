//! Checks for operations that make no progress.

use rowlock_proto::ErrorCode;

use super::{Checks, Finding};
use crate::operations::{DESCRIBED_MAX, Overdue};

const KIND: &str = "operation-overdue";
const MANUAL: &str = "operate/api-servers.md#overdue-operations";

impl Checks<'_> {
    pub(super) fn overdue_operations(&mut self) {
        let all = &self.facts.overdue_operations;
        let mut findings = Vec::from_iter(all.iter().take(DESCRIBED_MAX).map(|it| self.stuck(it)));

        if let Some(last) = findings.last_mut().filter(|_| all.len() > DESCRIBED_MAX) {
            last.what += &format!(", and {} later ones are overdue too", all.len() - DESCRIBED_MAX);
        }
        self.findings.extend(findings);
    }

    fn stuck(&self, overdue: &Overdue) -> Finding {
        let what = overdue.describe(self.facts.now_ms());
        let why = format!(
            "{} Its change is half done, and further changes of the same subject wait for it. The API servers try \
             again every 30 seconds.",
            overdue.reason()
        );
        let finding = Finding::new(KIND, MANUAL, &what, &why);

        let outages = [ErrorCode::Unavailable, ErrorCode::UnknownOutcome, ErrorCode::Overloaded];
        let status = self.rowctl("status");
        let finding = match overdue.failure() {
            None => finding.look("Check that an API server runs, and reaches all shards", &status),
            Some(code) if outages.iter().any(|outage| outage.as_str() == code) => finding
                .look("Bring back the shard or the mail server that does not answer", &status),
            Some(_) => finding.look(
                "Remove the cause of that error. If you can't, report it with a bundle",
                &self.rowctl("debug bundle"),
            ),
        };

        self.servers.iter().fold(finding, |finding, server| {
            let log = self.commands.api_server(server).log();
            finding.look("Look for the operation's id in the API servers' logs", &log)
        })
    }
}
