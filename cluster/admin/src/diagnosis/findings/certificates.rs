//! Checks of certificates: those that the services use, and those in the folder of the CA.
//!
//! A service whose certificate has expired can't be asked, so only the folder shows that cause.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rowlock_cluster_base::context::inventory::Machine;
use rowlock_tls::Scope;

use super::{Checks, Finding, Severity, span};
use crate::diagnosis::facts::quoted;
use crate::diagnosis::target::Issued;

const MANUAL: &str = "operate/security.md#tls-and-access-control";
const REVOKING_MANUAL: &str = "operate/security.md#renewing-and-revoking";
const DAY_S: f64 = 86_400.0;
// These are the thresholds of the alerts on the same subject.
const ADVICE_S: f64 = 30.0 * DAY_S;
const FAULT_S: f64 = 3.0 * DAY_S;

const NODE_METRIC: &str = "rowlock_certificate_expiration_timestamp_seconds";
const BACKUP_METRIC: &str = "rowlock_backup_certificate_expiration_timestamp_seconds";

/// A certificate that a service or the operator uses.
struct InUse {
    /// Such as `the certificate of node 2`.
    title: String,
    /// Its role and name, as `rowctl cert` takes them, if they are known.
    holder: Option<String>,
    expires_s: f64,
    node: Option<u64>,
    /// True if it belongs to a machine of the inventory.
    is_listed: bool,
}

/// The service for which `rowctl cluster init` issues a certificate of some role and name.
#[derive(Clone, Copy)]
enum Purpose<'a> {
    Node(u64),
    /// This variant and the next contain the machine's name.
    Api(&'a str),
    Backup(&'a str),
}

impl<'a> Purpose<'a> {
    fn of(issued: &'a Issued) -> Option<Self> {
        match issued.role {
            "node" => issued.name.parse().ok().map(Self::Node),
            "api" => Some(Self::Api(&issued.name)),
            "operator" => issued.name.strip_prefix("backup-").map(Self::Backup),
            _ => None,
        }
    }

    fn is_on(self, machine: &Machine) -> bool {
        match self {
            Self::Node(id) => machine.node.as_ref().is_some_and(|node| node.id == id),
            Self::Api(name) => machine.name == name && machine.api.is_some(),
            Self::Backup(name) => machine.name == name && machine.backup.is_some(),
        }
    }

    const fn node(self) -> Option<u64> {
        match self {
            Self::Node(id) => Some(id),
            Self::Api(_) | Self::Backup(_) => None,
        }
    }
}

fn holder_of(issued: &Issued) -> String {
    format!("{} {}", issued.role, quoted(&issued.name))
}

fn seconds(unix_s: u64) -> f64 {
    Duration::from_secs(unix_s).as_secs_f64()
}

impl Checks<'_> {
    pub(super) fn unreadable_folder(&mut self) {
        let Some(error) = &self.facts.target.unreadable else { return };

        let what = "the cluster's folder can't be read";
        let why = format!("{error}. So missing servers and expired certificates may go unnoticed.");
        let finding = Finding::new("folder-unreadable", "operate/install.md", what, &why).step(
            "Put that file back, or remove it if it is a stray one. Then",
            &self.rowctl("doctor"),
        );
        self.findings.push(finding);
    }

    pub(super) fn certificates(&mut self) {
        let mut found = Vec::from_iter(self.expiring_ca());
        let own = self.facts.target.certificate.as_ref();
        let mut reported: BTreeSet<String> = own.iter().map(|(holder, _)| holder.clone()).collect();

        // The operator's own comes before the others, since renewing those needs the cluster.
        found.extend(self.expiring_own());
        for certificate in self.certificates_in_use() {
            if let Some(finding) = self.expiring(&certificate.title, certificate.expires_s) {
                found.push(self.with_renewal(finding, &certificate));
                reported.extend(certificate.holder);
            }
        }

        let current = self.facts.target.issued.iter().filter(|issued| issued.is_current);
        let unreported = current.filter(|issued| !reported.contains(&holder_of(issued)));
        found.extend(unreported.filter_map(|issued| self.expiring_in_folder(issued)));
        self.findings.extend(found);
    }

    fn expiring(&self, title: &str, expires_s: f64) -> Option<Finding> {
        let left_s = -self.since(expires_s);
        let what = match left_s > 0.0 {
            true => format!("{title} expires in {}", span(left_s)),
            false => format!("{title} expired {} ago", span(-left_s)),
        };

        let why = "New connections fail after the expiry, also those of a service that restarts.";
        let severity = if left_s < FAULT_S { Severity::Fault } else { Severity::Advice };
        let finding = Finding::new("certificate-expiring", MANUAL, &what, why).severity(severity);
        (left_s < ADVICE_S).then_some(finding)
    }

    fn expiring_ca(&self) -> Option<Finding> {
        let target = &self.facts.target;
        let of_nodes = self.series(NODE_METRIC).filter(|(_, it)| it.label("certificate") == "ca");
        let of_servers = self.servers.iter().filter(|server| server.running);
        let of_servers = of_servers.filter_map(|server| Some(server.health()?.ca_expires_unix_s));
        let of_operator = target.certificate.iter().map(|(_, expiry)| expiry.ca_unix_s);

        let others = of_servers.filter(|&time| time > 0).chain(of_operator).map(seconds);
        let first_s = of_nodes.map(|(_, series)| series.value).chain(others).reduce(f64::min)?;
        let finding = self.expiring("the CA's certificate", first_s)?;

        if self.commands.has_inventory() {
            let action = "A new CA needs a new cluster. Describe one on other machines in a new file, and follow docs/operate/more-shards.md";
            return Some(
                finding.step(action, &self.commands.init_successor_from("NEW-CLUSTER-FILE")),
            );
        }

        let answered = Some(self.facts.view.cluster.as_str()).filter(|id| !id.is_empty());
        let id = answered.or(target.cluster.as_deref()).unwrap_or("ID");
        let create = format!("rowctl cert create-ca --certs new-certs --cluster {id}");
        Some(finding.step("Create a new CA, and replace the old one as the manual says", &create))
    }

    fn expiring_own(&self) -> Option<Finding> {
        let target = &self.facts.target;
        let (holder, expiry) = target.certificate.as_ref()?;
        let certificate = InUse {
            title: "your own certificate".to_owned(),
            holder: Some(holder.clone()),
            expires_s: seconds(expiry.own_unix_s),
            node: None,
            is_listed: false,
        };

        let finding = self.expiring(&certificate.title, certificate.expires_s)?;
        Some(match target.is_certificate_in_ca_dir {
            true => finding.cure("Renew it", &self.commands.cert(&format!("renew {holder}"))),
            false => self.with_renewal(finding, &certificate),
        })
    }

    fn with_renewal(&self, finding: Finding, certificate: &InUse) -> Finding {
        let finding = finding.nodes(certificate.node);
        if certificate.is_listed {
            return finding.cure("Renew it, and install it", &self.commands.apply());
        }

        let holder = certificate.holder.as_deref().unwrap_or("--all");
        let renew = self.commands.cert(&format!("renew {holder}"));
        let target = &self.facts.target;
        match (&target.playground, &target.ca_dir) {
            (Some(_), _) => finding.cure("Renew it", &renew),
            (None, Some(_)) => finding.step("Renew it, and copy the new files over the old ones", &renew),
            (None, None) => finding.step(
                "Renew it in the folder above the CA's `certs`, and copy the new files over the old ones",
                &renew,
            ),
        }
    }

    fn certificates_in_use(&self) -> Vec<InUse> {
        let mut all = Vec::new();
        let of_nodes = self.series(NODE_METRIC).filter(|(_, it)| it.label("certificate") == "own");
        for (node, series) in of_nodes {
            all.push(InUse {
                title: format!("the certificate of {}", self.node(node)),
                holder: Some(format!("node {node}")),
                expires_s: series.value,
                node: Some(node),
                is_listed: self.commands.node(node).machine().is_some(),
            });
        }

        // Many servers may share one certificate.
        let mut seen = BTreeSet::new();
        for server in self.servers.iter().filter(|server| server.running) {
            let Some(health) = server.health() else { continue };
            let (name, expires_unix_s) =
                (&health.certificate_name, health.certificate_expires_unix_s);
            if expires_unix_s > 0 && seen.insert((name, expires_unix_s)) {
                all.push(InUse {
                    title: format!("the certificate of {}", server.title()),
                    holder: Some(format!("api {}", quoted(name))),
                    expires_s: seconds(expires_unix_s),
                    node: None,
                    is_listed: server.machine.is_some(),
                });
            }
        }

        all.extend(self.backup_certificates());
        all
    }

    fn backup_certificates(&self) -> Vec<InUse> {
        // A node that was down may have a report from before a renewal.
        let mut by_location = BTreeMap::<&str, f64>::new();
        for (_, series) in self.series(BACKUP_METRIC) {
            let latest_s = by_location.entry(series.label("location")).or_default();
            *latest_s = latest_s.max(series.value);
        }

        // The nodes keep the last report about a location that the backups have moved away from.
        if self.commands.has_inventory() {
            by_location.retain(|location, _| self.is_listed_location(location));
        }

        let in_use = |(location, expires_s): (&str, f64)| {
            // The nodes tell only the expiry, so the folder must supply the name.
            let issued = self.facts.target.issued.iter();
            let mut same = issued.filter(|it| (seconds(it.expires_unix_s) - expires_s).abs() < 1.0);
            let issued = same.find(|it| matches!(Purpose::of(it), Some(Purpose::Backup(_))));
            InUse {
                title: format!("the certificate of the backup service for {location}"),
                holder: issued.map(holder_of),
                expires_s,
                node: None,
                is_listed: !self.commands.backup_services().is_empty(),
            }
        };
        by_location.into_iter().map(in_use).collect()
    }

    fn is_listed(&self, purpose: Purpose<'_>) -> bool {
        let inventory = self.facts.target.inventory.iter();
        inventory.flat_map(|it| &it.machines).any(|machine| purpose.is_on(machine))
    }

    fn expiring_in_folder(&self, issued: &Issued) -> Option<Finding> {
        let (purpose, holder) = (Purpose::of(issued), holder_of(issued));
        let certificate = InUse {
            title: format!("the certificate of {holder} in the CA's folder"),
            holder: Some(holder),
            expires_s: seconds(issued.expires_unix_s),
            node: purpose.and_then(Purpose::node),
            is_listed: purpose.is_some_and(|purpose| self.is_listed(purpose)),
        };
        let finding = self.expiring(&certificate.title, certificate.expires_s)?;
        let finding = self.with_renewal(finding, &certificate);

        let answer = certificate.node.and_then(|node| self.facts.later.0.get(&node));
        if certificate.is_listed || matches!(answer, Some(Err(_))) {
            return Some(finding);
        }

        // Nothing is known to need this certificate, so it may be meant to end.
        let has_expired = self.since(certificate.expires_s) > 0.0;
        let is_of_former_machine = purpose.is_some_and(|purpose| self.has_left(purpose));
        (!has_expired && !is_of_former_machine).then(|| finding.severity(Severity::Advice))
    }

    /// Returns true if the cluster file has had this service, and has it no more.
    fn has_left(&self, purpose: Purpose<'_>) -> bool {
        let facts = self.facts;
        let was_in_file = match purpose {
            // A node that has joined with a token is in no file, and still needs its certificate.
            Purpose::Node(id) => facts.map.nodes.iter().all(|entry| entry.node != id),
            // Programs of the operator's own have these roles too.
            Purpose::Api(name) | Purpose::Backup(name) => {
                facts.target.folder.machines.contains(name)
            }
        };
        self.commands.has_inventory() && was_in_file && !self.is_listed(purpose)
    }

    fn is_of_former_service(&self, issued: &Issued) -> bool {
        Purpose::of(issued).is_some_and(|purpose| self.has_left(purpose))
    }

    /// Returns the holders of the unexpired certificates that `is_wanted` selects.
    fn valid_holders(&self, is_wanted: impl Fn(&Issued) -> bool) -> BTreeSet<String> {
        let issued = self.facts.target.issued.iter();
        let valid = issued.filter(|it| self.since(seconds(it.expires_unix_s)) < 0.0);
        valid.filter(|it| is_wanted(it)).map(holder_of).collect()
    }

    pub(super) fn unrevoked_certificates(&mut self) {
        let left = self.valid_holders(|it| self.is_of_former_service(it));
        let replaced = self.valid_holders(|it| {
            it.is_of_predecessor && !it.is_current && !self.is_of_former_service(it)
        });

        let found = [
            self.unrevoked("services that the cluster file does not list", &left, ""),
            self.unrevoked("machines that were replaced", &replaced, " --replaced"),
        ];
        self.findings.extend(found.into_iter().flatten());
    }

    /// `flag` is for `rowctl cert revoke`, and follows a space.
    fn unrevoked(&self, owners: &str, holders: &BTreeSet<String>, flag: &str) -> Option<Finding> {
        if holders.is_empty() {
            return None;
        }

        let names = Vec::from_iter(holders.iter().map(String::as_str)).join(", ");
        let what = format!("{owners} have valid certificates: {names}");
        let why = "Whoever has their machines or disks can still call the cluster with them.";
        let mut finding = Finding::new("certificate-not-revoked", REVOKING_MANUAL, &what, why);
        for holder in holders {
            let revoke = self.commands.cert(&format!("revoke {holder}{flag} --yes"));
            finding = finding.cure("Revoke it", &revoke);
        }
        Some(finding.cure("Tell all machines", &self.commands.apply()))
    }

    pub(super) fn unrestricted_backup_certificates(&mut self) {
        let is_unrestricted = |it: &Issued| {
            // The manual has this name for a service that is set up by hand.
            let is_by_hand = it.role == "operator" && it.name == "backup";
            (is_by_hand || matches!(Purpose::of(it), Some(Purpose::Backup(_))))
                && it.scope == Scope::Unrestricted
                && !it.is_of_predecessor
                && !self.is_of_former_service(it)
        };
        let holders = self.valid_holders(is_unrestricted);
        let in_use = self.valid_holders(|it| it.is_current && is_unrestricted(it));

        for holder in holders {
            let what = format!("a certificate of {holder} has all rights of an operator");
            let why = "Whoever takes the backup service's machine can change the cluster. It needs only the scope `backup`.";
            let kind = "backup-certificate-unrestricted";
            let mut finding = Finding::new(kind, REVOKING_MANUAL, &what, why);

            if in_use.contains(&holder) {
                let renew = self.commands.cert(&format!("renew {holder} --scope backup"));
                finding = finding.step("Renew it with that scope, and install the new one", &renew);
            }
            let revoke = self.commands.cert(&format!("revoke {holder} --replaced"));
            finding = finding.step(
                "Once the service has the new one, revoke the others, and distribute ca.crt",
                &revoke,
            );
            if self.commands.has_inventory() {
                finding =
                    finding.step("This installs and distributes them", &self.commands.apply());
            }
            self.findings.push(finding.severity(Severity::Advice));
        }
    }
}
