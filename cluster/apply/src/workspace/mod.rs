//! All that one run works with: the folder, the sessions with the machines, and the latest facts.
//!
//! Invariant: unless it is a dry run, it has the lock of the folder, and those of all machines of the file that answer.

mod locate;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use futures_util::future::join_all;
use rowlock_cluster_admin as admin;
use rowlock_cluster_admin::certs::Authority;
use rowlock_cluster_admin::diagnosis::facts::{self as questions, ask};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::context::inventory::{Folder, Inventory};
use rowlock_cluster_base::error::{causes, usage};
use rowlock_cluster_base::reporter::Reporter;
use rowlock_cluster_init::{ClusterFile, Rendered, Service, Setup, Site, lock, system_resolver};
use rowlock_tls::Role;

pub(crate) use self::locate::is_same_file;
use crate::args::Args;
use crate::cluster::{Cluster, NodeState};
use crate::difference::Difference;
use crate::facts::{Facts, Failure, Request};
use crate::package::PackageFile;
use crate::pending::Pending;
use crate::plan::Members;
use crate::session::Session;
use crate::session::report::{Report, UnitState};

/// The operator whose certificate `init` has made.
pub(crate) const OPERATOR: &str = "admin";
/// An agent whose run has just ended is gone within this time.
const LOCK_SECONDS_UNNOTED: u32 = 1;
/// Longer than an agent outlives a lost connection.
const LOCK_SECONDS_MAX: u32 = 150;
/// The exit status of `flock` if another process has the lock.
const LOCK_IS_HELD: i32 = 1;

#[derive(Debug)]
pub(crate) struct Workspace {
    pub(crate) dir: PathBuf,
    pub(crate) file: PathBuf,
    pub(crate) setup: Setup,
    pub(crate) sites: Vec<Site>,
    /// The inventory before this run. `None` if the folder has none that can be read.
    pub(crate) old_inventory: Option<Inventory>,
    /// Contains the addresses of all nodes that the file, the folder or the operator's context names.
    pub(crate) context: Context,
    pub(crate) package: Option<PackageFile>,
    pub(crate) sessions: BTreeMap<String, Result<Session, Failure>>,
    pub(crate) facts: Facts,
    /// This and the next two fields belong to the latest plan.
    pub(crate) members: Members,
    pub(crate) rendered: Option<Rendered>,
    pub(crate) differences: Vec<Difference>,
    _lock: Option<File>,
}

impl Workspace {
    pub(crate) async fn open(args: &Args, given: &Context) -> anyhow::Result<Self> {
        let dir = locate::folder(args, given)?;
        let folder_lock = (!args.dry_run).then(|| lock(&dir)).transpose()?;

        let file = locate::file(args, &dir)?;
        let mut setup =
            Setup::open(ClusterFile::read(&file)?, &dir, system_resolver, given.reporter)?;
        setup.pictures_moved = args.pictures_moved;
        let sites = setup.sites();

        let package = args.package.as_deref().map(PackageFile::read).transpose()?;
        let context = locate::context(given, &dir, &sites);
        let facts = Facts {
            cluster_flags: locate::flags(&context, &dir),
            replicas: setup.replicas(),
            has_lost_its_context: setup.has_lost_its_context(),
            pending: Pending::read(&dir)?,
            request: request(args, &sites, package.as_ref())?,
            ..Facts::default()
        };

        if !args.dry_run && context.tls().is_err() {
            renew_expired_operator(&dir.join("certs"))?;
        }
        if let Some(tls) = context.tls()? {
            admin::act_as(tls);
        }

        let mut workspace = Self {
            old_inventory: Folder::read(&dir).ok().and_then(|it| it.inventory),
            sessions: connect(&sites, given.reporter).await,
            members: Members::default(),
            rendered: None,
            differences: Vec::new(),
            _lock: folder_lock,
            dir,
            file,
            setup,
            sites,
            context,
            package,
            facts,
        };
        if !args.dry_run {
            workspace.lock_machines().await;
        }
        Ok(workspace)
    }

    /// Takes the locks in the order of the names, so that two operators never wait for each other.
    /// A machine that can't be locked loses its session, so the plan is refused, but the others still get revocations.
    async fn lock_machines(&mut self) {
        let (reporter, mut seconds) = (self.reporter(), LOCK_SECONDS_MAX);
        for (name, entry) in &mut self.sessions {
            let is_listed = self.sites.iter().any(|it| it.name == *name && !it.runs.is_empty());
            let Some(session) = entry.as_ref().ok().filter(|_| is_listed) else { continue };

            let outcome = lock_machine(name, session, seconds, reporter).await;
            if let Err(error) = outcome {
                *entry = Err(Failure::Unusable(causes(&error)));
                seconds = LOCK_SECONDS_UNNOTED;
            }
        }
    }

    pub(crate) const fn reporter(&self) -> Reporter {
        self.context.reporter
    }

    pub(crate) fn certs(&self) -> PathBuf {
        self.dir.join("certs")
    }

    pub(crate) fn site(&self, machine: &str) -> anyhow::Result<&Site> {
        self.sites
            .iter()
            .find(|it| it.name == machine)
            .with_context(|| format!("there is no machine {machine}"))
    }

    pub(crate) fn session(&self, machine: &str) -> anyhow::Result<&Session> {
        let session = self.sessions.get(machine).and_then(|it| it.as_ref().ok());
        session.with_context(|| format!("machine {machine} can't be reached"))
    }

    pub(crate) fn rendered(&self) -> anyhow::Result<&Rendered> {
        self.rendered.as_ref().context("no files were rendered yet")
    }

    pub(crate) fn unit_name(&self, machine: &str, service: Service) -> anyhow::Result<&str> {
        Ok(self.site(machine)?.units[&service].as_str())
    }

    pub(crate) fn save_pending(&self) -> anyhow::Result<()> {
        self.facts.pending.save(&self.dir)
    }

    /// Asks a machine for the present state of one service.
    pub(crate) async fn unit_state(
        &self,
        machine: &str,
        service: Service,
    ) -> anyhow::Result<UnitState> {
        let request = format!("state {} {}", service.name(), self.unit_name(machine, service)?);
        Ok(Report::parse(&self.session(machine)?.call(&request).await?).unit(service))
    }

    /// Asks all nodes. Returns `None` if none answers.
    pub(crate) async fn ask_cluster(&self) -> anyhow::Result<Option<Cluster>> {
        let Ok(map) = Box::pin(questions::map(&self.context.endpoints)).await else {
            return Ok(None);
        };
        let (found, own) = (hex::encode(&map.cluster), self.setup.cluster_id());
        ensure!(
            found == own,
            "the nodes belong to cluster {found}, and this folder to cluster {own}"
        );

        // A node that has just joined or moved may be missing from the map.
        let listed = self.sites.iter().filter(|it| it.runs.contains(&Service::Node));
        let mut addresses: BTreeSet<&str> =
            listed.filter_map(|it| it.endpoint.as_deref()).collect();
        addresses.extend(map.nodes.iter().map(|it| it.addr.as_str()));

        let asked = addresses.into_iter().map(|address| async move {
            let (status, look) =
                tokio::join!(ask(admin::status(address)), ask(admin::look(address)));
            status.ok().zip(look.ok())
        });
        let answers = join_all(asked).await.into_iter().flatten().collect();
        Ok(Cluster::of(&map, answers))
    }

    /// Returns a context with the nodes that were up at the last look, so that no call waits for a lost one.
    pub(crate) fn live_context(&self) -> Context {
        let nodes = self.facts.cluster.iter().flat_map(|it| it.nodes.values());
        let live: Vec<_> =
            nodes.filter(|it| it.state == NodeState::Up).map(|it| it.address.clone()).collect();

        let endpoints = if live.is_empty() { self.context.endpoints.clone() } else { live };
        Context { endpoints, named: None, ..self.context.clone() }
    }
}

/// All certificates of `init` end on one day, and the plan that renews them needs this one.
fn renew_expired_operator(certs: &Path) -> anyhow::Result<()> {
    let authority = Authority::open(certs)?;
    let operator = authority.identity(Role::Operator, OPERATOR)?;
    if authority.current(&operator)?.is_some() {
        authority.refresh(&operator, 0)?;
    }
    Ok(())
}

/// Waits at most the given number of seconds for another run on a machine.
async fn lock_machine(
    name: &str,
    session: &Session,
    seconds: u32,
    reporter: Reporter,
) -> anyhow::Result<()> {
    let mut status = session.attempt(&format!("lock {LOCK_SECONDS_UNNOTED}")).await?.status;
    if status == LOCK_IS_HELD {
        reporter.note(&format!("waiting for another `rowctl cluster apply` on machine {name}"));
        status = session.attempt(&format!("lock {seconds}")).await?.status;
    }

    ensure!(
        status != LOCK_IS_HELD,
        "another `rowctl cluster apply` is changing machine {name}. Repeat this command when that one has ended"
    );
    ensure!(status == 0, "machine {name} can't be locked: it needs `flock` from util-linux");
    Ok(())
}

fn request(args: &Args, sites: &[Site], package: Option<&PackageFile>) -> anyhow::Result<Request> {
    let listed: Vec<&Site> = sites.iter().filter(|it| !it.runs.is_empty()).collect();
    for name in args.restart.iter().chain(&args.replace) {
        if listed.iter().all(|it| it.name != *name) {
            let names: Vec<_> = listed.iter().map(|it| it.name.as_str()).collect();
            usage!("the cluster file has no machine {name:?}: choose among {}", names.join(", "));
        }
    }

    let mut restarts = BTreeSet::new();
    for site in listed.iter().filter(|it| args.restart.contains(&it.name)) {
        restarts.extend(site.runs.iter().map(|service| (site.name.clone(), *service)));
    }
    Ok(Request {
        restarts,
        replacements: args.replace.iter().cloned().collect(),
        renews_certificates: args.renew_certificates,
        package: package.map(|it| it.package.clone()),
    })
}

async fn connect(sites: &[Site], reporter: Reporter) -> BTreeMap<String, Result<Session, Failure>> {
    let _connecting = reporter.spinner("connecting to the machines");
    let opened = sites
        .iter()
        .map(|site| async move { (site.name.clone(), open_session(site, sites).await) });
    join_all(opened).await.into_iter().collect()
}

async fn open_session(site: &Site, all: &[Site]) -> Result<Session, Failure> {
    if site.address.is_none() {
        return Err(Failure::Unreachable("its address is not known".to_owned()));
    }

    let is_successor = |it: &Site| {
        !it.runs.is_empty() && it.host() == site.host() && it.config_dir == site.config_dir
    };
    if site.runs.is_empty() && all.iter().any(is_successor) {
        return Err(Failure::Succeeded);
    }
    Session::open(site).await
}
