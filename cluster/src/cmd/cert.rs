//! `rowctl cert`: certificates for a cluster whose owner has no CA.

use std::path::{Path, PathBuf};

use rowlock_cluster_admin::certs::folder::{self, Shown};
use rowlock_cluster_admin::certs::{CA_DAYS, DAYS};
use rowlock_cluster_admin::nodes::advice;
use rowlock_cluster_admin::nodes::revoked_machines::share_revocations;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::error::usage;
use rowlock_cluster_base::table::{row, table};
use rowlock_tls::{Role, Scope};

use crate::cmd::output::Output;

const DAYS_MAX: i64 = 3650;

const RENEWED: &str = "Replace the files that the process uses with the new ones, keeping the old file names. A node that joined with \
    a token has node.crt and node.key in its data directory.";

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// Folder of the CA and its certificates [default: that of --context or --data; else certs, if it exists; else that
    /// of the current context].
    #[arg(long = "certs", visible_alias = "dir", global = true)]
    dir: Option<PathBuf>,
    #[command(subcommand)]
    action: Action,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Action {
    /// Make the CA of a cluster.
    CreateCa {
        /// The cluster's id, as nodes have it in --cluster [default: a new one].
        #[arg(long)]
        cluster: Option<String>,
        /// Days for which the CA is valid.
        #[arg(long, default_value_t = CA_DAYS, value_parser = clap::value_parser!(u32).range(1..=DAYS_MAX))]
        days: u32,
    },
    /// Issue a certificate.
    ///
    /// Roles: node, api (API servers), operator (may do everything that rowctl does), read-only (may look at the
    /// cluster's state, and not at what it sells).
    Issue {
        /// node, api, operator or read-only.
        role: Role,
        /// The holder's name in logs. For a node, use its id, so that the certificate is refused once the node is removed.
        name: String,
        /// Restrict an operator's certificate. With `backup`, it can make backups and archive the log, and change nothing.
        #[arg(long, value_parser = parse_scope)]
        scope: Option<Scope>,
        /// Subject alternative names, for tools that verify host names. Rowlock itself checks only the role.
        #[arg(long = "host")]
        hosts: Vec<String>,
        /// Days for which the certificate is valid.
        #[arg(long, default_value_t = DAYS, value_parser = clap::value_parser!(u32).range(1..=DAYS_MAX))]
        days: u32,
    },
    /// Replace a certificate with a new one. The old one stays valid until it expires, or is revoked.
    ///
    /// In a cluster from `rowctl cluster init`, `rowctl cluster apply` then installs it. Otherwise replace the files that
    /// the process uses, keeping the old file names: a node that joined with a token has node.crt and node.key in its
    /// data directory. Processes read their files again by themselves.
    Renew {
        /// node, api, operator or read-only.
        #[arg(required_unless_present = "all", requires = "name")]
        role: Option<Role>,
        /// The name that the certificate was issued for.
        name: Option<String>,
        /// Renew every certificate in the folder.
        #[arg(long, conflicts_with_all = ["role", "hosts", "scope"])]
        all: bool,
        /// Restrict an operator's certificate to `backup` [default: the scope of the old one].
        #[arg(long, value_parser = parse_scope)]
        scope: Option<Scope>,
        /// New addresses and names, in place of the old ones.
        #[arg(long = "host")]
        hosts: Vec<String>,
        /// Days for which the new certificate is valid.
        #[arg(long, default_value_t = DAYS, value_parser = clap::value_parser!(u32).range(1..=DAYS_MAX))]
        days: u32,
    },
    /// Revoke all certificates that were ever issued for a name or a machine, for example after a theft.
    ///
    /// Then run `rowctl cluster apply`, or copy ca.crt to every node and API server. They read its list of revoked
    /// certificates by themselves, and end the connections of whoever is on it. A certificate that is issued for the
    /// name afterwards is valid.
    Revoke {
        /// node, api, operator or read-only.
        #[arg(required_unless_present = "machine", requires = "name")]
        role: Option<Role>,
        /// The name that the certificate was issued for.
        name: Option<String>,
        /// Revoke the certificates of a machine in the cluster file: those of its node, API server and backup service.
        #[arg(long, value_name = "NAME", conflicts_with_all = ["role", "replaced"])]
        machine: Option<String>,
        /// Revoke only the certificates that a renewal has replaced. Install the new one first.
        #[arg(long)]
        replaced: bool,
        /// Do not ask for confirmation. Required without a terminal.
        #[arg(long, short)]
        yes: bool,
    },
    /// Show the certificates of the folder. Exit code 1: one has expired.
    List,
}

pub fn run(args: Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let (dir, context) = match (args.dir, &args.action) {
        (Some(dir), _) => (dir, context.clone()),
        // A new CA is for another cluster than the current one.
        (None, Action::CreateCa { .. }) => (folder::named_by(context), context.clone()),
        (None, _) => folder::find(context)?,
    };

    let cluster_folder = folder::of_cluster(&dir);
    let apply = cluster_folder.as_ref().map(|folder| advice::apply_command(&context, folder));
    let after_renewal = match &apply {
        Some(apply) => format!("To install new certificates on the machines, run: {apply}"),
        None => RENEWED.to_owned(),
    };
    let after_revocation = |ca: &Path| match &apply {
        Some(apply) => format!("The machines learn of this with: {apply}"),
        None => format!("Copy {} to every node and API server", ca.display()),
    };

    if let Action::Revoke { yes, .. } = &args.action {
        let warning = "a revocation can't be undone, and locks out every process that uses such a certificate";
        context.reporter.confirm(warning, "Revoke?", *yes)?;
    }

    match args.action {
        Action::CreateCa { cluster, days } => {
            output.show(&folder::create_ca(&dir, cluster, days)?, |made| {
                let what = if made.new { "created" } else { "already exists" };
                format!("{}: {what}. Nodes need --cluster {}", made.ca.display(), made.cluster)
            })?;
        }
        Action::Issue { role, name, scope, hosts, days } => {
            output.show(&folder::issue(&dir, role, &name, scope, &hosts, days)?, describe)?;
        }
        Action::Renew { role: Some(role), name: Some(name), all: _, scope, hosts, days } => {
            output.show(&folder::renew(&dir, role, &name, scope, &hosts, days)?, describe)?;
            output.note(&after_renewal);
        }
        Action::Renew { days, .. } => {
            folder::renew_all(&dir, days, |shown| output.show(shown, describe))?;
            output.note(&after_renewal);
        }
        Action::Revoke { machine: Some(machine), .. } => {
            output.show(&folder::revoke_machine(&dir, &machine)?, |it| {
                let (names, next) = (it.identities.join(", "), after_revocation(&it.ca));
                format!("{names}: revoked, with all their earlier certificates. {next}")
            })?;
            if let Some(folder) = &cluster_folder {
                share_revocations(folder, context.reporter);
                advice::other_secrets(&context, folder, &machine)
                    .iter()
                    .for_each(|it| output.note(it));
            }
        }
        Action::Revoke { role: Some(role), name: Some(name), replaced: true, .. } => {
            output.show(&folder::revoke_replaced(&dir, role, &name)?, |it| {
                let next = after_revocation(&it.ca);
                format!("{}: only its newest certificate is valid. {next}", it.revoked)
            })?;
        }
        Action::Revoke { role: Some(role), name: Some(name), replaced: false, .. } => {
            output.show(&folder::revoke(&dir, role, &name)?, |it| {
                let next = after_revocation(&it.ca);
                format!("{}: revoked, with all its earlier certificates. {next}", it.revoked)
            })?;
            if let Some(folder) = &cluster_folder {
                share_revocations(folder, context.reporter);
            }
        }
        Action::Revoke { .. } => usage!("give a role and a name, or --machine"),
        Action::List => {
            let shown = folder::list(&dir)?;
            if shown.is_empty() {
                output.note(&format!(
                    "{} has no certificates: add --certs or --context",
                    dir.display()
                ));
            }
            output.show(&shown, |shown| {
                let rows = shown.iter().map(|it| {
                    row![
                        it.role.unwrap_or("").to_owned() + &restriction(it),
                        it.name,
                        it.state,
                        it.expires,
                        it.certificate.display()
                    ]
                });
                table(&["ROLE", "NAME", "STATE", "UNTIL", "FILE"], rows)
            })?;
            return Ok(shown.iter().all(|it| !it.has_expired));
        }
    }
    Ok(true)
}

fn describe(shown: &Shown) -> String {
    let what = if shown.new == Some(true) { "created" } else { "already exists" };
    let key = shown.key.as_ref().map_or_else(String::new, |key| format!(" and {}", key.display()));
    let (file, restriction) = (shown.certificate.display(), restriction(shown));
    format!("{file}{key}: {what}{restriction}, valid until {}", shown.expires)
}

fn restriction(shown: &Shown) -> String {
    shown.scope.map_or_else(String::new, |scope| format!(" (scope {scope})"))
}

fn parse_scope(text: &str) -> Result<Scope, &'static str> {
    if text == "backup" { Ok(Scope::Backup) } else { Err("the only scope is backup") }
}
