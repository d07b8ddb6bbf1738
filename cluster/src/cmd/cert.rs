//! `rowctl cert`: certificates for a cluster whose owner has no CA.

use std::path::PathBuf;

use rowlock_cluster_admin::certs::folder::{self, Shown};
use rowlock_cluster_admin::certs::{CA_DAYS, DAYS};
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::table::{row, table};
use rowlock_tls::Role;

use crate::cmd::output::Output;

const DAYS_MAX: i64 = 3650;

const RENEWED: &str = "Replace the files that the process uses with the new ones, keeping the old file names. A node that joined with \
    a token has node.crt and node.key in its data directory.";

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// Folder of the CA and its certificates [default: certs, or a playground's with --data].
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
        /// Subject alternative names, for tools that verify host names. Rowlock itself checks only the role.
        #[arg(long = "host")]
        hosts: Vec<String>,
        /// Days for which the certificate is valid.
        #[arg(long, default_value_t = DAYS, value_parser = clap::value_parser!(u32).range(1..=DAYS_MAX))]
        days: u32,
    },
    /// Replace a certificate with a new one. The old one stays valid until it expires, or its name is revoked.
    ///
    /// Replace the files that the process uses with the new ones, keeping the old file names: a node that joined with a
    /// token has node.crt and node.key in its data directory. Processes read their files again by themselves.
    Renew {
        /// node, api, operator or read-only.
        #[arg(required_unless_present = "all", requires = "name")]
        role: Option<Role>,
        /// The name that the certificate was issued for.
        name: Option<String>,
        /// Renew every certificate in the folder.
        #[arg(long, conflicts_with_all = ["role", "hosts"])]
        all: bool,
        /// New addresses and names, in place of the old ones.
        #[arg(long = "host")]
        hosts: Vec<String>,
        /// Days for which the new certificate is valid.
        #[arg(long, default_value_t = DAYS, value_parser = clap::value_parser!(u32).range(1..=DAYS_MAX))]
        days: u32,
    },
    /// Revoke all certificates that were ever issued for a name, for example after a theft.
    ///
    /// Then copy ca.crt, which has the list of revoked certificates, to every node and API server. They read it by
    /// themselves, and end the connections of whoever is on the list. A certificate that is issued for the name
    /// afterwards is valid.
    Revoke {
        /// node, api, operator or read-only.
        role: Role,
        /// The name that the certificate was issued for.
        name: String,
    },
    /// Show the certificates of the folder. Exit code 1: one has expired.
    List,
}

pub fn run(args: Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let dir = match (args.dir, &context.data) {
        (Some(dir), _) => dir,
        (None, Some(_)) => context.directory().certs(),
        (None, None) => context.certs(),
    };
    match args.action {
        Action::CreateCa { cluster, days } => {
            output.show(&folder::create_ca(&dir, cluster, days)?, |made| {
                let what = if made.new { "created" } else { "already exists" };
                format!("{}: {what}. Nodes need --cluster {}", made.ca.display(), made.cluster)
            })?;
        }
        Action::Issue { role, name, hosts, days } => {
            output.show(&folder::issue(&dir, role, &name, &hosts, days)?, describe)?;
        }
        Action::Renew { role: Some(role), name: Some(name), all: _, hosts, days } => {
            output.show(&folder::renew(&dir, role, &name, &hosts, days)?, describe)?;
            output.note(RENEWED);
        }
        Action::Renew { days, .. } => {
            folder::renew_all(&dir, days, |shown| output.show(shown, describe))?;
            output.note(RENEWED);
        }
        Action::Revoke { role, name } => {
            output.show(&folder::revoke(&dir, role, &name)?, |it| {
                let ca = it.ca.display();
                format!("{}: revoked, with all its earlier certificates. Copy {ca} to every node and API server", it.revoked)
            })?;
        }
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
                        it.role.unwrap_or(""),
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
    format!("{}{key}: {what}, valid until {}", shown.certificate.display(), shown.expires)
}
