//! Keeps this server in the cluster's registry. Learns from it which servers run, and which keys are missing or restored.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use api_app::app::App;
use api_app::app::supervisor::supervise;
use api_base::fault_log::Fault;
use api_base::{signing_keys, time};
use futures_util::FutureExt as _;
use rowlock_client::Client;
use rowlock_proto::v1;
use rowlock_proto::v1::api_server_health::Readiness;
use rowlock_registry::presence::{self, Announcer};
use rowlock_registry::{KeyFiles, Kind, PublicKey, Record, Secrets, Setup, Stored, recipients};
use tokio::sync::Mutex;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::config::Config;
use crate::readiness;

/// Short, so that a shard without a leader does not make this server look stopped.
const CALL_TIME_MAX: Duration = Duration::from_secs(2);
/// Pause after another server's write, and until the first read: the cluster may be waiting for its restore.
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// An election causes fewer failures in a row than are needed for the warning.
const RECORDING: Fault = Fault::warning(
    "could not record this server's keys in the cluster; retrying",
    "recorded this server's keys in the cluster",
)
.after_failures(30);
/// Time between two reads of the record by all servers together. Up to 50 servers read it with each announcement.
const READ_SPACING: Duration = Duration::from_millis(40);
/// Longest pause between two reads by one server. A retired key is admitted for so long.
const READ_PAUSE_MAX: Duration = Duration::from_secs(20);
/// Pause between two looks at a search index that is being built.
const INDEX_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// A server as it registers itself.
#[derive(Debug)]
pub struct Registrant {
    /// Unique among the running servers.
    pub name: String,
    /// The name in its certificate for the cluster. Empty without TLS.
    pub certificate_name: String,
    pub setup: Setup,
    pub announcer: Announcer,
}

impl Registrant {
    /// Returns the server that listens at `listen` on this machine.
    pub(crate) fn on_this_host(listen: SocketAddr, setup: Setup, client: &Client) -> Self {
        let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        let dialer = client.dialer();
        let certificate_name = dialer.tls().map(|tls| tls.identity().name().to_owned());

        Self {
            name: format!("{}/{listen}", host.trim()),
            certificate_name: certificate_name.unwrap_or_default(),
            setup,
            announcer: Announcer::new(dialer),
        }
    }
}

/// Reads the keys, and describes them for the cluster.
pub(crate) fn read_keys(config: &Config) -> anyhow::Result<(Secrets, Setup)> {
    let mut files = KeyFiles::from([
        (Kind::Token, config.token_key.clone()),
        (Kind::Ticket, config.ticket_key.clone()),
        (Kind::Webhook, config.webhook_key.clone()),
    ]);
    let secrets = Secrets::read(&files)?;
    for path in files.values_mut().flatten() {
        signing_keys::warn_if_exposed(path);
        *path = PathBuf::from(rowlock_location::name_of(path)?);
    }
    let pictures = config.pictures.as_deref().map(rowlock_location::name_of).transpose()?;
    let recipients = recipients::read("--backup-recipient", &config.backup_recipient)?;
    let setup = Setup::new(&secrets, files, pictures, &recipients, time::now_ms())?;
    Ok((secrets, setup))
}

/// Registers once, so that the first scan knows the restored keys, and then in the background until `stop`.
pub(crate) async fn start(
    app: &App,
    registrant: Registrant,
    stop: CancellationToken,
) -> JoinHandle<()> {
    let Registrant { name, certificate_name, setup, announcer } = registrant;
    let announcement = v1::ApiServer {
        name,
        build: rowlock_proto::build::text().to_owned(),
        setup: setup.id.clone(),
        ..Default::default()
    };
    let mut registration = Registration {
        app: app.clone(),
        certificate_name,
        setup,
        announcer,
        announcement,
        recorded: None,
        recorded_picture: None,
        has_read: false,
        is_failing: false,
    };
    let listed = app.clone();
    tokio::spawn(async move { listed.pictures.find_any().await });
    registration.round().await;
    let registration = Arc::new(Mutex::new(registration));
    tokio::spawn(supervise(app.clone(), "registration", move |_| {
        let (registration, stop) = (Arc::clone(&registration), stop.clone());
        async move { registration.lock().await.run(&stop).await }.boxed()
    }))
}

struct Registration {
    app: App,
    certificate_name: String,
    setup: Setup,
    announcer: Announcer,
    announcement: v1::ApiServer,
    /// Time at which the record last had this server's setup; `None` after a failure.
    recorded: Option<Instant>,
    recorded_picture: Option<String>,
    has_read: bool,
    is_failing: bool,
}

impl Registration {
    async fn run(&mut self, stop: &CancellationToken) {
        let mut uploads = self.app.pictures.latest();
        while let Some(pause) = stop.run_until_cancelled(self.round()).await {
            let announced = self.announcement.health.as_ref().map(v1::ApiServerHealth::readiness);
            let was_building = announced == Some(Readiness::IndexBuilding);

            // A new server announces at once that it is ready, so that `rowctl doctor` agrees with `/readyz`.
            let news = async {
                tokio::select! {
                    biased;
                    _ = uploads.changed() => {}
                    () = until_index_is_built(&self.app), if was_building => {}
                }
            };
            stop.run_until_cancelled(tokio::time::timeout(pause, news)).await;
        }
        self.announcement.stopped = true;
        self.announce().await;
    }

    /// Returns the pause before the next round.
    async fn round(&mut self) -> Duration {
        if !self.is_record_due() {
            self.announce().await;
            return presence::INTERVAL;
        }

        let result = Box::pin(self.register()).await;
        self.recorded = matches!(result, Ok(true)).then(Instant::now);
        self.is_failing = result.is_err();

        let result = result.map_err(|error| format!("{error:#}"));
        self.app.faults.record(RECORDING, "", &result);
        if result.unwrap_or(self.has_read) { presence::INTERVAL } else { RETRY_PAUSE }
    }

    fn is_record_due(&self) -> bool {
        let pause = (READ_SPACING * self.app.fleet.size()).min(READ_PAUSE_MAX);
        let has_upload = *self.app.pictures.latest().borrow() != self.recorded_picture;
        has_upload || self.recorded.is_none_or(|recorded| recorded.elapsed() >= pause)
    }

    /// Returns false if another server changed the record meanwhile.
    async fn register(&mut self) -> anyhow::Result<bool> {
        let client = self.app.inventory.with_call_timeout(CALL_TIME_MAX);
        let stored = match Stored::read(&client).await {
            Ok(stored) => stored,
            Err(error) => {
                self.announce().await;
                return Err(error);
            }
        };
        self.setup.latest_picture.clone_from(&self.app.pictures.latest().borrow());
        let latest = self.setup.latest_picture.clone();
        let mut record = stored.record.clone();
        record.join(&self.setup, latest.as_deref().filter(|_| latest != self.recorded_picture));
        self.learn(&record);
        // A server announces itself before it writes, so this list is newer than every setup that was read.
        // It comes from all nodes that answer, since one alone may have missed a server.
        if let Some(running) = self.announce().await {
            record.setups.retain(|setup| running.contains(&setup.id));
        }
        let is_written = stored.replace(&client, &record).await?;
        if is_written {
            self.recorded_picture = latest;
        }
        Ok(is_written)
    }

    /// Returns the ids of the setups of running servers.
    async fn announce(&mut self) -> Option<BTreeSet<String>> {
        // A shard that gave the record has answered. The others are asked only after a failure, which spares the nodes
        // a query with each announcement.
        let readiness = if self.is_failing {
            Box::pin(readiness::check(&self.app)).await.err().unwrap_or(Readiness::Ready)
        } else {
            readiness::known(&self.app)
        };
        self.announcement.health = Some(health(&self.app, readiness, &self.certificate_name));

        let app = &self.app;
        let nodes = app.inventory.map().nodes.into_iter().map(|node| node.addr).collect();
        let consumers = app.fleet.own_consumers();
        let heard = self.announcer.announce(nodes, &self.announcement, &consumers).await?;

        if let Some(roster) = heard.roster {
            // Servers with the same roster get consecutive positions, which spreads their feeds evenly.
            let own = (0..).zip(roster.keys()).find(|&(_, name)| *name == self.announcement.name);
            if let Some((position, _)) = own {
                app.inventory.set_fleet_position(position);
            }

            app.fleet.set_roster(roster, &self.announcement.name, app.inventory.shard_count());
        }
        app.metrics.set_api_servers(app.fleet.size());
        Some(heard.setups)
    }

    fn learn(&mut self, record: &Record) {
        self.has_read = true;
        self.app.tickets.set_restored(record.restored.iter().filter_map(PublicKey::verifying_key));
        let restored: Vec<_> = record.restored.iter().map(PublicKey::id).collect();
        for key in restored.iter().filter(|it| !self.announcement.restored_keys.contains(it)) {
            tracing::warn!(
                key,
                "this server lacks a ticket key of before the restore; its tickets are admitted until `rowctl keys retire`"
            );
        }
        self.announcement.restored_keys = restored;

        let known = std::mem::take(&mut self.announcement.missing_keys);
        for (kind, key) in record.missing(&self.setup) {
            let missing = v1::ApiServerKey { kind: kind.to_string(), id: key.id() };
            if !known.contains(&missing) {
                tracing::warn!(
                    %kind,
                    key = missing.id,
                    effect = kind.loss(),
                    "this server's keys don't fit the cluster; add the missing key, or give it up with `rowctl keys retire`"
                );
            }
            self.announcement.missing_keys.push(missing);
        }
        self.app.metrics.set_keys_missing(self.announcement.missing_keys.len());
    }
}

async fn until_index_is_built(app: &App) {
    while readiness::known(app) == Readiness::IndexBuilding {
        tokio::time::sleep(INDEX_CHECK_INTERVAL).await;
    }
}

fn health(app: &App, readiness: Readiness, certificate_name: &str) -> v1::ApiServerHealth {
    let down = app.provider.health().into_iter().filter(|&(_, is_up)| !is_up);
    let failing_ms = app.provider.failing_for().as_millis();
    let expiry = app.inventory.certificate_expiry();

    v1::ApiServerHealth {
        readiness: readiness.into(),
        down_providers: down.map(|(name, _)| name.to_owned()).collect(),
        payments_failing_ms: u64::try_from(failing_ms).unwrap_or(u64::MAX),
        certificate_name: certificate_name.to_owned(),
        certificate_expires_unix_s: expiry.map_or(0, |it| it.own_unix_s),
        ca_expires_unix_s: expiry.map_or(0, |it| it.ca_unix_s),
    }
}
