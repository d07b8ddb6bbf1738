//! Lists the API servers: those that announce themselves to the nodes, and those that the operator expects.
//!
//! An administrator's computer may not reach the servers' ports. So announcements decide whether a server runs, and a
//! direct probe only adds to them: one that gets no answer shows nothing.
//!
//! A server is recognised by the name in its certificate, or else by its address.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;
use reqwest::StatusCode;
use reqwest::redirect::Policy;
use rowlock_cluster_base::socket;
use rowlock_cluster_base::table::{or_dash, row, table};
use rowlock_proto::v1;
use rowlock_proto::v1::api_server_health::Readiness;
use rowlock_registry::presence;
use serde::Serialize;

use super::facts::{Facts, ask};
use super::target::Target;
use super::{printable, reach, span};
use crate::majority::named;

/// Calls to a provider that fail for this long are more than a lost connection.
const PAYMENTS_FAILING_MS_MAX: u64 = 10_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum State {
    Ready,
    /// The server runs, but its readiness is unknown.
    #[default]
    Running,
    NotReady,
    PaymentsFailing,
    /// The server reaches some nodes, but not the leaders of all shards.
    CutOff,
    /// The server's announcements have ended without an orderly shutdown.
    Silent,
    Stopped,
    /// The server is expected, but no node has heard of it lately.
    Missing,
}

impl State {
    const fn label(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Running => "running",
            Self::NotReady => "not ready",
            Self::PaymentsFailing => "payments failing",
            Self::CutOff => "cut off",
            Self::Silent => "silent",
            Self::Stopped => "stopped",
            Self::Missing => "missing",
        }
    }

    pub(super) const fn is_selling(self) -> bool {
        matches!(self, Self::Ready | Self::Running)
    }
}

/// A value is `None` if the server does not tell it.
#[derive(Clone, Debug, Default, Serialize)]
pub struct ApiServer {
    pub name: String,
    pub version: Option<String>,
    pub running: bool,
    keys_fit: Option<bool>,
    /// Its machine in the cluster file.
    pub machine: Option<String>,
    pub state: State,
    /// The reason why a running server can't sell.
    pub reason: Option<String>,
    /// Nodes with replicas that it can't reach, although it reaches others.
    pub unreached_nodes: BTreeSet<u64>,
    certificate_expires: Option<Timestamp>,
    /// Its position among the servers of the cluster file or the playground, from 1.
    #[serde(skip)]
    pub(super) number: Option<usize>,
    /// The address or host name of its machine.
    #[serde(skip)]
    pub(super) host: Option<String>,
    #[serde(skip)]
    pub(super) announcement: Option<v1::ApiServer>,
    /// True if it has answered a probe. Only a server that does not announce itself is probed.
    #[serde(skip)]
    pub(super) answers: bool,
}

/// A server of the cluster file or the playground.
struct Expected {
    number: usize,
    machine: Option<String>,
    host: String,
    url: String,
}

/// Returns `None` if only the cluster knows whether it should have servers.
fn expected(target: &Target) -> Option<Vec<Expected>> {
    let mut all = Vec::new();
    if let Some(inventory) = &target.inventory {
        for machine in &inventory.machines {
            let Some(api) = &machine.api else { continue };
            all.push(Expected {
                number: all.len() + 1,
                machine: Some(machine.name.clone()),
                host: machine.address.clone(),
                url: api.url.clone(),
            });
        }
        return Some(all);
    }

    let (_, running) = target.processes.as_ref()?;
    for (number, api) in (1..).zip(&running.apis) {
        let host = api.http.rsplit_once(':').map_or("", |(host, _)| host).to_owned();
        all.push(Expected { number, machine: None, host, url: format!("http://{}", api.http) });
    }
    Some(all)
}

/// Returns the host name and the listening address in the name of an announcement.
fn place_of(server: &v1::ApiServer) -> Option<(&str, SocketAddr)> {
    let (host_name, listen) = server.name.rsplit_once('/')?;
    Some((host_name, listen.parse().ok()?))
}

fn first_label(host_name: &str) -> &str {
    host_name.split('.').next().unwrap_or_default()
}

impl Expected {
    fn has_certificate_of(&self, server: &v1::ApiServer) -> bool {
        let name = server.health.as_ref().map(|health| &health.certificate_name);
        name.is_some() && name == self.machine.as_ref()
    }

    fn has_address_of(&self, server: &v1::ApiServer) -> bool {
        let Some((host_name, listen)) = place_of(server) else { return false };
        let is_host = match self.host.parse::<IpAddr>() {
            Ok(address) => address == listen.ip(),
            Err(_) => first_label(&self.host).eq_ignore_ascii_case(first_label(host_name)),
        };
        is_host && self.url.ends_with(&format!(":{}", listen.port()))
    }

    /// Returns true if the announcement is of this server, and not of another among `all`.
    fn is(&self, server: &v1::ApiServer, all: &[Self]) -> bool {
        match all.iter().any(|it| it.has_certificate_of(server)) {
            true => self.has_certificate_of(server),
            false => self.has_address_of(server),
        }
    }

    /// Returns the row of this server while no announcement is known to be its own.
    fn unannounced(&self) -> ApiServer {
        let name = printable(self.url.trim_start_matches("http://"));
        ApiServer { name, state: State::Missing, ..ApiServer::default() }
    }

    /// Adds the facts from the cluster file or the playground to a row.
    fn complete(&self, mut server: ApiServer, facts: &Facts) -> ApiServer {
        server.number = Some(self.number);
        server.machine.clone_from(&self.machine);
        server.host = Some(self.host.clone());
        server.answers = facts.answering_urls.contains(&self.url);
        server
    }
}

fn is_running(server: &v1::ApiServer) -> bool {
    !server.stopped && presence::is_running(server)
}

/// Returns the state of a running server, and the reason if it can't sell.
fn condition(health: &v1::ApiServerHealth) -> (State, Option<String>) {
    let unready = match health.readiness() {
        Readiness::Unknown | Readiness::Ready => None,
        Readiness::Stopping => Some("it is stopping"),
        Readiness::IndexLost => Some("it has lost its search index"),
        Readiness::IndexBuilding => Some("it is still building its search index"),
        Readiness::NoShard => Some("no shard answers it"),
    };
    if let Some(reason) = unready {
        return (State::NotReady, Some(reason.to_owned()));
    }

    if !health.down_providers.is_empty() {
        let providers = named("payment provider", &health.down_providers);
        return (State::PaymentsFailing, Some(printable(&format!("it can't use {providers}"))));
    }
    if health.payments_failing_ms > PAYMENTS_FAILING_MS_MAX {
        let time = span(Duration::from_millis(health.payments_failing_ms).as_secs_f64());
        let reason = format!("its calls to a payment provider have failed for {time}");
        return (State::PaymentsFailing, Some(reason));
    }

    (if health.readiness() == Readiness::Ready { State::Ready } else { State::Running }, None)
}

impl ApiServer {
    pub(super) fn announced(server: &v1::ApiServer) -> Self {
        let (state, reason) = match &server.health {
            _ if server.stopped => (State::Stopped, None),
            _ if !is_running(server) => (State::Silent, None),
            Some(health) => condition(health),
            None => (State::Running, None),
        };
        let expires_s = server.health.as_ref().map(|health| health.certificate_expires_unix_s);
        let expires_s = expires_s.filter(|&it| it > 0).and_then(|it| i64::try_from(it).ok());

        // A server behind a proxy on its own machine listens at an address that does not name that machine.
        let host = place_of(server).map(|(host_name, listen)| match listen.ip() {
            address if address.is_unspecified() || address.is_loopback() => host_name.to_owned(),
            address => address.to_string(),
        });

        Self {
            name: printable(&server.name),
            version: Some(printable(&server.build)),
            running: is_running(server),
            keys_fit: Some(server.missing_keys.is_empty()),
            state,
            reason,
            certificate_expires: expires_s.and_then(|it| Timestamp::from_second(it).ok()),
            host,
            announcement: Some(server.clone()),
            ..Self::default()
        }
    }

    /// Adds the nodes that it can't reach. They stop its sales only where they lead.
    fn check_reach(&mut self, facts: &Facts) {
        let Some(newest) = self.announcement.as_ref().filter(|_| self.running) else { return };
        self.unreached_nodes = reach::unreached_nodes(facts, newest);

        let led = self.unreached_nodes.iter().flat_map(|&node| reach::shards_led_by(facts, node));
        let shards: BTreeSet<u32> = led.collect();
        let has_no_shard = self.health().is_some_and(|it| it.readiness() == Readiness::NoShard);
        if !shards.is_empty() && (self.state.is_selling() || has_no_shard) {
            self.state = State::CutOff;
            self.reason = Some(format!("it can't reach the leader of {}", named("shard", shards)));
        }
    }

    pub(super) fn health(&self) -> Option<&v1::ApiServerHealth> {
        self.announcement.as_ref()?.health.as_ref()
    }

    /// Returns `the API server of machine a`, or `API server web-1/0.0.0.0:8080`.
    pub(super) fn title(&self) -> String {
        match &self.machine {
            Some(machine) => format!("the API server of machine {machine}"),
            None => format!("API server {}", self.name),
        }
    }
}

/// Returns true if a cluster file or a playground says which servers the cluster should have.
pub(super) const fn are_listed(target: &Target) -> bool {
    target.inventory.is_some() || target.processes.is_some()
}

pub(super) fn list(facts: &Facts) -> Vec<ApiServer> {
    let expected = expected(&facts.target).filter(|_| !facts.lacks_announcements);
    let expected = expected.unwrap_or_default();

    // A server that has moved to another name leaves its last announcement behind, so the newest counts.
    let mut others: Vec<&v1::ApiServer> = facts.api_servers.iter().collect();
    others.sort_by_key(|server| (!is_running(server), server.age_ms));
    let mut servers = Vec::new();
    for one in &expected {
        let server = match others.iter().position(|server| one.is(server, &expected)) {
            Some(at) => ApiServer::announced(others.remove(at)),
            None => one.unannounced(),
        };
        servers.push(one.complete(server, facts));
    }

    let is_left_behind = |server: &v1::ApiServer| {
        server.stopped
            || (!is_running(server) && expected.iter().any(|one| one.is(server, &expected)))
    };
    others.retain(|server| !is_left_behind(server));
    others.sort_by(|one, other| one.name.cmp(&other.name));
    servers.extend(others.into_iter().map(ApiServer::announced));

    for server in &mut servers {
        server.check_reach(facts);
    }
    servers
}

/// Asks the expected servers that don't announce themselves as running. Returns the URLs of those that answer.
pub(super) async fn probe(target: &Target, announced: &[v1::ApiServer]) -> BTreeSet<String> {
    let expected = expected(target).unwrap_or_default();
    let telling = || announced.iter().filter(|it| is_running(it));
    let untold = expected.iter().filter(|one| !telling().any(|server| one.is(server, &expected)));
    let urls: Vec<&str> = untold.map(|one| one.url.as_str()).collect();
    if urls.is_empty() {
        return BTreeSet::new();
    }

    let Ok(http) = socket::http().redirect(Policy::none()).build() else { return BTreeSet::new() };
    let answers = join_all(urls.iter().map(|url| ask(check_answer(&http, url)))).await;
    let by_url = urls.into_iter().zip(answers);
    by_url.filter(|(_, answer)| answer.is_ok()).map(|(url, _)| url.to_owned()).collect()
}

/// Fails unless the answer is that of an API server: a proxy or another program may have its port.
async fn check_answer(http: &reqwest::Client, url: &str) -> anyhow::Result<()> {
    let mut reply = http.get(format!("{url}/readyz")).send().await?;
    let body = reply.chunk().await?.unwrap_or_default();
    if reply.status() == StatusCode::OK && body.starts_with(b"ready") {
        return Ok(());
    }

    let problem: serde_json::Value = serde_json::from_slice(&body)?;
    anyhow::ensure!(problem["code"] == "unavailable", "the answer says nothing of readiness");
    Ok(())
}

/// Formats up to `rows_max` servers, followed by a blank line. If some are left out, those that can't sell come first.
pub(super) fn text(servers: &[ApiServer], now: Timestamp, rows_max: usize) -> String {
    if servers.is_empty() {
        return String::new();
    }

    let mut shown: Vec<&ApiServer> = servers.iter().collect();
    let mut rest = String::new();
    if shown.len() > rows_max {
        rest = format!("\n and {} more; --rows shows them", shown.len() - rows_max);
        shown.sort_by_key(|server| server.state.is_selling());
        shown.truncate(rows_max);
    }

    let head = ["API SERVER", "MACHINE", "VERSION", "KEYS", "CERTIFICATE", "STATE"];
    let rows = table(&head, shown.into_iter().map(|server| cells(server, now)));
    format!("{rows}{rest}\n\n")
}

fn cells(server: &ApiServer, now: Timestamp) -> Vec<String> {
    let keys = server.keys_fit.map(|fit| if fit { "fit" } else { "differ" });
    let certificate = server.certificate_expires.map(|expires| {
        let left_s = expires.duration_since(now).as_secs_f64();
        if left_s > 0.0 { format!("{} left", span(left_s)) } else { "expired".to_owned() }
    });
    let reason = server.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();

    row![
        server.name,
        or_dash(server.machine.as_deref().map(printable)),
        or_dash(server.version.as_deref()),
        or_dash(keys),
        or_dash(certificate),
        format_args!("{}{reason}", server.state.label())
    ]
}
