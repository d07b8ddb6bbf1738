//! Operations on a folder with a CA and its certificates.

use std::path::{Path, PathBuf};

use anyhow::ensure;
use rowlock_cluster_base::context::inventory::Folder;
use rowlock_cluster_base::context::{Context, Flags, Sources};
use rowlock_cluster_base::error::{Usage, usage};
use rowlock_tls::{Certificate, Role, Scope};
use serde::Serialize;

use crate::certs::machine::Machine;
use crate::certs::{self, Authority, Issued, Listed, State, ca_cert};

/// Remaining validity from which `list` says that a certificate expires soon, and the alert fires.
pub const SOON_S: i64 = 30 * 24 * 60 * 60;
/// The folder of a command that names none, and has no context.
const DEFAULT_DIR: &str = "certs";

#[derive(Debug, Serialize)]
pub struct Shown {
    pub role: Option<&'static str>,
    pub name: String,
    pub cluster: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scope: Option<&'static str>,
    pub state: &'static str,
    #[serde(skip)]
    pub has_expired: bool,
    pub expires: String,
    pub hosts: Vec<String>,
    pub certificate: PathBuf,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<PathBuf>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new: Option<bool>,
}

impl Shown {
    fn new(certificate: Certificate, path: PathBuf, state: State) -> Self {
        let left_s = i64::try_from(certificate.expires_unix_s).unwrap_or(i64::MAX)
            - jiff::Timestamp::now().as_second();
        let has_expired = state == State::Current && left_s <= 0;
        let state = match left_s {
            _ if state == State::Revoked => "revoked",
            _ if state == State::Replaced => "replaced",
            ..=0 => "expired",
            1..SOON_S => "ends soon",
            SOON_S.. => "good",
        };
        let Certificate { identity, scope, subject, expires, hosts, .. } = certificate;
        let identity = identity.ok();
        Self {
            role: identity.as_ref().map(|it| it.role().as_str()),
            name: identity.as_ref().map_or(subject, |it| it.name().to_owned()),
            cluster: identity.map(|it| it.cluster().to_owned()),
            scope: scope.name(),
            state,
            has_expired,
            expires,
            hosts,
            certificate: path,
            key: None,
            new: None,
        }
    }
}

impl From<Issued> for Shown {
    fn from(issued: Issued) -> Self {
        let shown = Self::new(issued.certificate, issued.cert, State::Current);
        Self { key: Some(issued.key), new: Some(issued.is_new), ..shown }
    }
}

#[derive(Debug, Serialize)]
pub struct Made {
    pub cluster: String,
    pub ca: PathBuf,
    pub new: bool,
}

#[derive(Debug, Serialize)]
pub struct Revoked {
    pub revoked: String,
    pub ca: PathBuf,
}

#[derive(Debug, Serialize)]
pub struct RevokedMachine {
    pub machine: String,
    /// The names in its certificates.
    pub identities: Vec<String>,
    pub ca: PathBuf,
}

/// Returns the folder of the CA that a command's flags mean.
pub fn named_by(context: &Context) -> PathBuf {
    match context.data {
        Some(_) => context.directory().certs(),
        None => context.certs(),
    }
}

/// Finds the CA of a command without `--certs`, and returns it with the context that leads to it.
///
/// Flags come first, and then a folder `certs` in the working directory. So a script that has made its own CA never
/// works on another because somebody has selected a context.
pub fn find(context: &Context) -> anyhow::Result<(PathBuf, Context)> {
    if context.named.is_some() || context.data.is_some() || Path::new(DEFAULT_DIR).exists() {
        return Ok((named_by(context), context.clone()));
    }

    let tls = context.tls.clone();
    let flags = Flags {
        endpoints: context.endpoints.clone(),
        tls_ca: tls.as_ref().map(|it| it.ca.clone()),
        tls_cert: tls.as_ref().map(|it| it.cert.clone()),
        tls_key: tls.map(|it| it.key),
        ..Flags::default()
    };
    let implied = flags.choose(Sources::CurrentContext, context.reporter)?;

    let dir = of_context(&implied);
    if !ca_cert(&dir).exists() {
        return Ok((DEFAULT_DIR.into(), context.clone()));
    }
    context.reporter.note(&format!("using the CA in {}", dir.display()));
    Ok((dir, implied))
}

/// Returns the folder of the CA of the cluster that a context reaches.
pub fn of_context(context: &Context) -> PathBuf {
    if context.endpoints.is_empty() {
        return context.directory().certs();
    }
    match context.folder() {
        Ok(Some(folder)) if context.named.is_none() && !Path::new(DEFAULT_DIR).exists() => {
            folder.dir.join("certs")
        }
        Ok(_) | Err(_) => context.certs(),
    }
}

/// Returns the cluster's folder, if `rowctl cluster init` has made the CA in `dir`.
pub fn of_cluster(dir: &Path) -> Option<Folder> {
    let dir = std::path::absolute(dir).ok()?;
    // A damaged inventory must not stop a revocation, and the machines' own folders name them too.
    Folder::of_ca(&ca_cert(&dir))
        .unwrap_or_else(|_| Some(Folder { dir: dir.parent()?.to_owned(), inventory: None }))
}

/// Refuses a scope for a role that could use none of it.
fn check_scope(role: Role, scope: Option<Scope>) -> Result<(), Usage> {
    if scope.is_some() && role != Role::Operator {
        usage!("--scope is only for the role operator");
    }
    Ok(())
}

/// Creates the CA of `cluster`, or of a new cluster, unless the folder has it.
pub fn create_ca(dir: &Path, cluster: Option<String>, days: u32) -> anyhow::Result<Made> {
    let cluster = match cluster {
        Some(cluster) => cluster.to_ascii_lowercase(),
        // An existing CA stays, and says which cluster it belongs to.
        None => match Authority::open(dir) {
            Ok(there) => there.cluster().to_owned(),
            Err(_) => hex::encode(rand::random::<[u8; 16]>()),
        },
    };
    if let Err(error) = rowlock_tls::Identity::new(&cluster, Role::Node, "1") {
        return Err(Usage(error.to_string()).into());
    }
    let (_, new) = Authority::create(dir, &cluster, days)?;
    Ok(Made { cluster, ca: dir.join("ca.crt"), new })
}

pub fn issue(
    dir: &Path,
    role: Role,
    name: &str,
    scope: Option<Scope>,
    hosts: &[String],
    days: u32,
) -> anyhow::Result<Shown> {
    check_scope(role, scope)?;
    let authority = Authority::open(dir)?;
    let issued =
        authority.issue_with_scope(&authority.identity(role, name)?, scope, hosts, days)?;
    Ok(issued.into())
}

/// Without `scope` or `hosts`, the new certificate has those of the old one.
pub fn renew(
    dir: &Path,
    role: Role,
    name: &str,
    scope: Option<Scope>,
    hosts: &[String],
    days: u32,
) -> anyhow::Result<Shown> {
    check_scope(role, scope)?;
    let authority = Authority::open(dir)?;
    let hosts = (!hosts.is_empty()).then_some(hosts);
    let issued =
        authority.renew_with_scope(&authority.identity(role, name)?, scope, hosts, days)?;
    Ok(issued.into())
}

/// Passes each certificate to `renewed` at once, so that the caller knows of it even if a later one fails.
pub fn renew_all(
    dir: &Path,
    days: u32,
    renewed: impl Fn(&Shown) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let authority = Authority::open(dir)?;
    let there = certs::list(dir)?.into_iter().filter(|it| it.state == State::Current);
    for identity in there.filter_map(|it| it.certificate.identity.ok()) {
        renewed(&authority.renew(&identity, None, days)?.into())?;
    }
    Ok(())
}

pub fn revoke(dir: &Path, role: Role, name: &str) -> anyhow::Result<Revoked> {
    let authority = Authority::open(dir)?;
    let identity = authority.identity(role, name)?;
    let ca = authority.revoke(&identity)?;
    Ok(Revoked { revoked: identity.to_string(), ca })
}

/// Revokes the certificates of a name that were replaced. The operator vouches that the current one is installed.
pub fn revoke_replaced(dir: &Path, role: Role, name: &str) -> anyhow::Result<Revoked> {
    let authority = Authority::open(dir)?;
    let identity = authority.identity(role, name)?;
    let current = authority.require_current(&identity)?;

    authority.revoke_replaced(&identity, &current.certificate.serial)?;
    Ok(Revoked { revoked: identity.to_string(), ca: ca_cert(dir) })
}

pub fn revoke_machine(dir: &Path, name: &str) -> anyhow::Result<RevokedMachine> {
    let authority = Authority::open(dir)?;
    let Some(folder) = of_cluster(dir) else {
        usage!(
            "{} was not made by `rowctl cluster init`, so it knows no machines: revoke each certificate by its role and \
             name",
            dir.display()
        );
    };

    let machines = Machine::all_in(&folder);
    let machine = match machines.iter().find(|it| it.name == name) {
        Some(machine) => machine.clone(),
        // The machine's folder may be deleted, while certificates still have its name.
        None => Machine { name: name.to_owned(), node: None },
    };
    check_predecessor_has_ended(&authority, &folder, &machine)?;

    let revoked = authority.revoke_machine(&machine)?;
    if revoked.is_empty() {
        let names: Vec<_> = machines.iter().map(|it| it.name.as_str()).collect();
        usage!("no machine named {name:?} has certificates: choose one of {}", names.join(", "));
    }

    let identities = revoked.iter().map(ToString::to_string).collect();
    Ok(RevokedMachine { machine: machine.name, identities, ca: ca_cert(dir) })
}

/// Refuses to revoke a successor while its predecessor's certificates are valid, since the operator may mean those.
fn check_predecessor_has_ended(
    authority: &Authority,
    folder: &Folder,
    machine: &Machine,
) -> anyhow::Result<()> {
    let Some(inventory) = &folder.inventory else { return Ok(()) };
    if inventory.machines.iter().all(|it| it.name != machine.name) {
        return Ok(());
    }

    let is_predecessors = |it: &Listed| {
        it.state == State::Replaced
            && inventory.predecessor_serials.contains(&hex::encode(&it.certificate.serial))
    };
    let mut commands = String::new();
    for identity in machine.identities(authority)? {
        if authority.certificates_of(&identity)?.iter().any(is_predecessors) {
            let (role, name) = (identity.role(), identity.name());
            commands += &format!("\n  rowctl cert revoke {role} {name} --replaced");
        }
    }

    ensure!(
        commands.is_empty(),
        "machine {} has a successor of the same name, which this would revoke too. Nothing was changed. Repeat it \
         only if the successor is lost as well. First end the earlier machine's certificates, with the same --context \
         or --certs:{commands}",
        machine.name
    );
    Ok(())
}

pub fn list(dir: &Path) -> anyhow::Result<Vec<Shown>> {
    Ok(certs::list(dir)?
        .into_iter()
        .map(|it| Shown::new(it.certificate, it.path, it.state))
        .collect())
}
