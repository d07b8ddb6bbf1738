//! "Certificates" of docs/operate/by-hand.md: all certificates are renewed, and copied over the old ones. Nothing is
//! restarted for it.

use std::io;

use rowlock_cluster_admin::certs::Issued;
use rowlock_jepsen_base::history::faults::Kind;
use rowlock_jepsen_checker::recovery::Line;
use rowlock_jepsen_workload::retry::PAUSE;
use rowlock_jepsen_workload::web::Web;
use rowlock_tls::Role;
use tokio::time::{Instant, sleep};

use super::{Operator, STEP_MAX, Site, found, succeeded};
use crate::nemesis::{Error, Targets};
use crate::recovery::tool::Rowctl;
use crate::supervisor::Cluster;
use crate::{admin, credentials};

/// An API server presents its certificate only to nodes, so its own account of it has to do.
const API_METRIC: &str = "rowlock_certificate_expiration_timestamp_seconds{certificate=\"own\"} ";

/// The new certificates of all holders.
#[derive(Debug)]
pub(crate) struct Renewal {
    certificates: Vec<Renewed>,
}

#[derive(Debug)]
struct Renewed {
    old_expiry_s: u64,
    new: Issued,
}

/// A server that must use a new certificate.
#[derive(Clone, Copy, Debug)]
enum Server<'a> {
    Node(&'a admin::Address),
    Api(&'a Web, usize),
}

impl Renewal {
    /// Runs the command, and kills and repeats it. `step` is the number of the fault that the renewal accompanies.
    pub(crate) async fn issue(
        cluster: &Cluster,
        site: &Site,
        step: usize,
        seed: u64,
    ) -> Result<Self, Error> {
        let issuer = cluster.credentials();
        let dir = issuer.dir().ok_or_else(|| Error::Tool("the cluster has no TLS".to_owned()))?;
        let nodes = cluster.ids().into_iter().map(|node| (Role::Node, node.to_string()));
        let others = [Role::Api, Role::Operator].map(|role| (role, credentials::NAME.to_owned()));
        let holders = Vec::from_iter(nodes.chain(others));
        let newest = || {
            let all = holders.iter().map(|(role, name)| issuer.newest(*role, name));
            all.collect::<anyhow::Result<Vec<_>>>().map_err(|error| found(format!("{error:#}")))
        };
        let old = newest()?;

        // Certificates are told apart by their expiry, so each renewal has a length of its own.
        let days = format!("--days={}", u64::from(credentials::DAYS) + 1 + step as u64);
        let certs = format!("--certs={}", dir.display());
        let command = ["cert", "renew", "--all", &days, &certs];
        let (mut operator, rowctl) = (Operator::new(site, seed), Rowctl::of(cluster)?);
        succeeded(rowctl.run_interrupted(&command, &mut operator.random).await)?;

        let pairs = old.into_iter().zip(newest()?);
        let certificates = pairs
            .map(|(old, new)| Renewed { old_expiry_s: old.certificate.expires_unix_s, new })
            .collect();
        Ok(Self { certificates })
    }

    pub(crate) fn install(&self) -> io::Result<()> {
        self.certificates.iter().try_for_each(|it| credentials::install(&it.new).map(drop))
    }

    /// Records the certificate that each server uses, once that is the new one or the time is up.
    pub(crate) async fn observe(&self, cluster: &Cluster, site: &Site, during: Kind) -> Targets {
        let (addresses, deadline) = (cluster.direct_addresses(), Instant::now() + STEP_MAX);
        let mut servers = Vec::new();
        for (node, address) in &addresses {
            let renewed = self.of(Role::Node, &node.to_string())?;
            servers.push((format!("node {node}"), Server::Node(address), renewed));
        }
        if let Some(tier) = &site.api_tier {
            let renewed = self.of(Role::Api, credentials::NAME)?;
            for number in 0..tier.web.servers() {
                servers.push((
                    format!("API server {number}"),
                    Server::Api(&tier.web, number),
                    renewed,
                ));
            }
        }

        for (name, server, renewed) in servers {
            let new_expiry_s = renewed.new.certificate.expires_unix_s;
            let mut used_expiry_s = None;
            loop {
                used_expiry_s = Box::pin(server.expiry_in_use()).await.or(used_expiry_s);
                if used_expiry_s == Some(new_expiry_s) || Instant::now() >= deadline {
                    break;
                }
                sleep(4 * PAUSE).await;
            }

            site.record.append(|at_ns| Line::Renewed {
                server: name,
                at_ns,
                during,
                old_expiry_s: renewed.old_expiry_s,
                new_expiry_s,
                used_expiry_s,
            });
        }
        Ok(cluster.ids())
    }

    fn of(&self, role: Role, name: &str) -> Result<&Renewed, Error> {
        let is_theirs =
            |it: &&Renewed| it.new.identity.role() == role && it.new.identity.name() == name;
        let renewed = self.certificates.iter().find(is_theirs);
        renewed.ok_or_else(|| Error::Tool(format!("{role}/{name} joined after the renewal")))
    }
}

impl Server<'_> {
    /// Returns `None` if the server does not answer.
    async fn expiry_in_use(self) -> Option<u64> {
        match self {
            Self::Node(address) => admin::presented_expiry(address).await.ok(),
            Self::Api(web, number) => {
                let metrics = Box::pin(web.metrics(number)).await?;
                metrics.lines().find_map(|line| line.strip_prefix(API_METRIC)?.parse().ok())
            }
        }
    }
}
