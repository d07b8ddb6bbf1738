//! Checks of API servers: that the expected ones run, and that they can sell.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rowlock_proto::v1;
use rowlock_proto::v1::api_server_health::Readiness;
use rowlock_registry::Kind;

use super::upkeep::BELOW_MINIMUM;
use super::{Checks, Finding, Severity, span};
use crate::diagnosis::api_servers::{ApiServer, State, are_listed};
use crate::diagnosis::commands::Service;
use crate::diagnosis::facts::quoted;
use crate::diagnosis::reach;
use crate::majority::named;

const MANUAL: &str = "operate/monitoring.md#an-api-server-does-not-sell";
const KEYS_MANUAL: &str = "operate/security.md#missing-keys";

fn retire<'a>(ids: impl IntoIterator<Item = &'a String>) -> String {
    ids.into_iter().fold("keys retire".to_owned(), |line, id| format!("{line} {}", quoted(id)))
}

impl<'a> Checks<'a> {
    /// Returns the running servers with their announcements.
    fn announcing(&self) -> impl Iterator<Item = (&'a ApiServer, &'a v1::ApiServer)> + use<'a> {
        let running = self.servers.iter().filter(|server| server.running);
        running.filter_map(|server| Some((server, server.announcement.as_ref()?)))
    }

    /// Returns the services of all running servers. Without any, it returns one whose host is not known.
    pub(super) fn api_services(&self) -> Vec<Service<'a>> {
        let running = self.servers.iter().filter(|server| server.running);
        let mut services: Vec<_> = running.map(|it| self.commands.api_server(it)).collect();
        if services.is_empty() && !are_listed(&self.facts.target) {
            services.push(self.commands.api_server_at(None));
        }
        services
    }

    fn is_any_selling(&self) -> bool {
        self.servers.iter().any(|server| server.state.is_selling() || server.state == State::CutOff)
    }

    fn effect(&self) -> &'static str {
        match self.is_any_selling() {
            true => "The other servers sell meanwhile.",
            false => "No other server can sell, so the shop is down.",
        }
    }

    pub(super) fn api_servers(&mut self) {
        self.unreached_nodes();

        let is_below_minimum = self.findings.iter().any(|it| it.kind == BELOW_MINIMUM);
        for server in self.servers {
            let finding = match server.state {
                State::Ready | State::Running | State::CutOff => None,
                // A server that waits for the minimum version answers probes, but does not announce itself.
                State::Stopped | State::Missing if is_below_minimum && server.answers => None,
                State::Stopped | State::Missing => Some(self.down(server)),
                State::Silent => Some(self.silent(server)),
                // A server waits for the shards, and is ready again once they are.
                State::NotReady => self.explained_shards.is_empty().then(|| self.unready(server)),
                State::PaymentsFailing => Some(self.failing_payments(server)),
            };
            self.findings.extend(finding);
        }

        self.no_api_server();
        self.missing_keys();
        self.restored_keys();
        self.mixed_api_versions();
    }

    fn down(&self, server: &ApiServer) -> Finding {
        let service = self.commands.api_server(server);
        let (cause, cure) = match (server.state, server.answers) {
            (State::Stopped, _) => {
                ("It was stopped, or has ended after an error.", service.start())
            }
            (_, true) => (
                "It answers at its address, but no node has heard from it: it reaches none, or serves another cluster.",
                service.restart(),
            ),
            (_, false) => (
                "No node has heard from it lately: it was never started, fails to start, hangs, or reaches no node.",
                service.restart(),
            ),
        };

        let (what, why) =
            (format!("{} is down", server.title()), format!("{cause} {}", self.effect()));
        Finding::new("api-server-down", MANUAL, &what, &why)
            .cure("Start it", &cure)
            .look("If it stops again, its log says why", &service.log())
    }

    fn silent(&self, server: &ApiServer) -> Finding {
        let age_ms = server.announcement.as_ref().map_or(0, |announcement| announcement.age_ms);
        let silence = span(Duration::from_millis(age_ms).as_secs_f64());
        let what = format!("{} has been silent for {silence}", server.title());

        // An orchestrator replaces a server by one of another name, so nobody misses an unlisted one while others run.
        let is_last = !are_listed(&self.facts.target) && !self.servers.iter().any(|it| it.running);
        let (severity, effect) = match server.number.is_some() || is_last {
            true => (Severity::Fault, self.effect()),
            false => (Severity::Advice, "It is forgotten after ten minutes."),
        };

        let service = self.commands.api_server(server);
        let why = format!("It crashed, hangs, or reaches no node. {effect}");
        let finding = Finding::new("api-server-silent", MANUAL, &what, &why);
        let finding = match severity {
            Severity::Fault => finding.cure("Restart it", &service.restart()),
            Severity::Advice => finding,
        };
        finding.look("Read its log", &service.log()).severity(severity)
    }

    fn unready(&self, server: &ApiServer) -> Finding {
        let service = self.commands.api_server(server);
        let reason = server.reason.as_deref().unwrap_or_default();
        let what = format!("{} is not ready: {reason}", server.title());
        let why = format!("Load balancers send it no buyers. {}", self.effect());
        let finding = Finding::new("api-server-not-ready", MANUAL, &what, &why);

        let readiness = server.health().map(v1::ApiServerHealth::readiness);
        if !matches!(readiness, Some(Readiness::IndexBuilding | Readiness::Stopping)) {
            return finding
                .cure("Restart it", &service.restart())
                .look("Read its log", &service.log());
        }

        // Both conditions end by themselves, and a restart would only prolong them.
        let severity = if self.is_any_selling() { Severity::Advice } else { Severity::Fault };
        finding
            .look("Wait for it, and read its log", &service.log())
            .step("If it does not get further, restart it", &service.restart())
            .severity(severity)
    }

    fn failing_payments(&self, server: &ApiServer) -> Finding {
        let service = self.commands.api_server(server);
        let reason = server.reason.as_deref().unwrap_or_default();
        let what = format!("payments fail on {}: {reason}", server.title());
        let why = "The provider is down, can't be reached from there, or refuses the server's key. Buyers can't pay \
                   with it there, and its refunds wait.";

        let manual = "operate/api-servers.md#stuck-payments-and-refunds";
        let finding = Finding::new("payments-failing", manual, &what, why)
            .look("Its log has the provider's answers", &service.log());
        match service.machine() {
            Some(_) => finding.cure(
                "Unless the provider itself is down, give the server the key and settings of the cluster file",
                &service.restart(),
            ),
            None => finding.step("After correcting its key or settings, restart it", &service.restart()),
        }
    }

    /// Makes one finding for each node, because one firewall may block all servers.
    fn unreached_nodes(&mut self) {
        let mut by_node = BTreeMap::<u64, Vec<&ApiServer>>::new();
        for server in self.servers {
            for &node in &server.unreached_nodes {
                by_node.entry(node).or_default().push(server);
            }
        }

        for (&node, servers) in &by_node {
            let Some(first) = servers.first() else { continue };
            if !self.explained_nodes.contains(&node) {
                let finding = self.cut_off(node, first, servers.len() - 1);
                self.findings.push(finding);
            }
        }
    }

    /// Returns the finding about a node that `server` and so many `others` can't reach.
    fn cut_off(&self, node: u64, server: &ApiServer, others: usize) -> Finding {
        let more = if others == 0 { String::new() } else { format!(" and {others} more") };
        let what = format!("{}{more} can't reach {}", server.title(), self.node(node));

        let shards = reach::shards_led_by(self.facts, node);
        let (severity, effect) = match shards.is_empty() {
            true => (Severity::Advice, "Sales go on as long as it leads no shard".to_owned()),
            false => (
                Severity::Fault,
                format!("The events of {} can't be sold there", named("shard", &shards)),
            ),
        };
        let why = format!(
            "This node misses announcements that others get, so a firewall or a route probably blocks the way, and no other node relays. {effect}."
        );

        let mut finding = Finding::new("api-server-cut-off", MANUAL, &what, &why).look(
            "Repair the network between the two. The server's log shows the calls that fail",
            &self.commands.api_server(server).log(),
        );
        if !shards.is_empty() && shards.iter().all(|&shard| self.has_reachable_successor(shard)) {
            finding = finding.cure(
                "Until then, let other nodes lead",
                &self.rowctl(&format!("node drain {node} --leaders-only")),
            );
        }
        finding.severity(severity).nodes([node]).shards(shards)
    }

    /// Returns true if a node that all servers reach could lead the shard.
    fn has_reachable_successor(&self, shard: u32) -> bool {
        let view = &self.facts.view;
        view.voters(shard).iter().any(|node| {
            view.up.contains(node)
                && !view.leaders_drained.contains(node)
                && self.servers.iter().all(|server| !server.unreached_nodes.contains(node))
        })
    }

    /// Finds that the last server is gone, in a cluster whose servers nothing lists.
    fn no_api_server(&mut self) {
        let facts = self.facts;
        if are_listed(&facts.target) || facts.lacks_announcements || !self.servers.is_empty() {
            return;
        }

        if !self.series("rowlock_api_servers_expected").any(|(_, it)| it.value > 0.0) {
            return;
        }

        let why =
            "This cluster has had API servers, and the nodes hear from none. So the shop is down.";
        let mut finding = Finding::new("no-api-server", MANUAL, "no API server runs", why);
        for stopped in facts.api_servers.iter().map(ApiServer::announced) {
            let start = self.commands.api_server(&stopped).start();
            finding = finding.cure(&format!("Start {}", stopped.title()), &start);
        }
        if facts.api_servers.is_empty() {
            let start = self.commands.api_server_at(None).start();
            finding = finding.step("On the machine of each API server, start it", &start);
        }

        let forget = self.rowctl("cluster forget-api-servers");
        self.findings.push(finding.step("If you have removed them all on purpose", &forget));
    }

    fn missing_keys(&mut self) {
        let differing: Vec<_> =
            self.announcing().filter(|(_, it)| !it.missing_keys.is_empty()).collect();
        let missing = differing.iter().flat_map(|&(_, announcement)| &announcement.missing_keys);
        let missing: BTreeMap<&String, &String> = missing.map(|it| (&it.kind, &it.id)).collect();
        if missing.is_empty() {
            return;
        }

        let names: Vec<_> = differing.iter().map(|(server, _)| server.name.as_str()).collect();
        let what = format!("the keys of API server {} don't fit the cluster", names.join(", "));
        let losses = Kind::ALL.into_iter().filter_map(|kind| {
            let id = missing.get(&kind.to_string())?;
            Some(format!("Without {kind} key {id}, {}.", kind.loss()))
        });
        let why = Vec::from_iter(losses).join(" ");
        let mut finding = Finding::new("api-keys-differ", KEYS_MANUAL, &what, &why);

        let folder = &self.facts.target.folder;
        let has_folder_keys = missing.values().all(|&id| folder.key_ids.contains(id));
        if has_folder_keys && differing.iter().all(|(server, _)| server.machine.is_some()) {
            for (server, _) in &differing {
                let action = format!("Give {} the keys of the cluster's folder", server.title());
                finding = finding.cure(&action, &self.commands.api_server(server).restart());
            }
            self.findings.push(finding);
            return;
        }

        // The newest keys in the location may be the wrong ones by now.
        let identity = folder.backup_key.as_deref().unwrap_or("backup.key");
        let wanted: String =
            missing.values().map(|id| format!(" --with-key {}", quoted(id))).collect();
        let unpack = self.rowctl(&format!(
            "backup unpack {} --identity {identity} --keys-to keys{wanted}",
            self.commands.location()
        ));
        let finding = finding
            .step(
                "Restart it with the keys of another server, or those of an encrypted backup",
                &unpack,
            )
            .step(
                "If they are lost, or were replaced on purpose",
                &self.rowctl(&retire(missing.into_values())),
            );
        self.findings.push(finding);
    }

    fn restored_keys(&mut self) {
        let restored: BTreeSet<_> =
            self.announcing().flat_map(|(_, it)| &it.restored_keys).collect();
        // A rehearsal leaves the secret of the ticket key in the backup.
        if restored.is_empty() || self.facts.target.is_rehearsal() {
            return;
        }

        let what = "no API server has a ticket key of before the restore";
        let why = "Its tickets are admitted by its public half. Whoever has its secret can still sign codes.";
        let finding = Finding::new("restored-ticket-keys", KEYS_MANUAL, what, why).step(
            "Once their events are over, or if it was stolen",
            &self.rowctl(&retire(restored)),
        );
        self.findings.push(finding.severity(Severity::Advice));
    }

    fn mixed_api_versions(&mut self) {
        let by_build: BTreeMap<&str, &ApiServer> =
            self.announcing().map(|(server, it)| (it.build.as_str(), server)).collect();
        let Some(&oldest) = by_build.values().next().filter(|_| by_build.len() > 1) else { return };

        let builds = Vec::from_iter(by_build.keys().copied()).join(" and ");
        let what = "the API servers run different versions";
        let why = format!("They run {builds}. This is normal only during an upgrade.");
        let finding = Finding::new("mixed-api-versions", "operate/upgrades.md", what, &why);
        let finding = match self.commands.has_inventory() {
            true => finding.step("Install one release everywhere", &self.commands.upgrade()),
            false => finding.step(
                &format!(
                    "Install the same release on each, and restart it, as for {}",
                    oldest.title()
                ),
                &self.commands.api_server(oldest).restart(),
            ),
        };
        self.findings.push(finding.severity(Severity::Advice));
    }
}
