//! `rowctl context`: names for clusters.

use anyhow::Context as _;
use rowlock_cluster_base::context::saved::{Contexts, Entry};
use rowlock_cluster_base::context::{Flags, overriding_variable};
use rowlock_cluster_base::table::{or_dash, row, table};
use serde::Serialize;

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    action: Action,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Action {
    /// Show all contexts.
    List,
    /// Print the name of the current context. Exit code 1 if there is none.
    Current,
    /// Make a context the current one.
    Use {
        /// Name of the context.
        name: String,
    },
    /// Create or change a context with --endpoints and the --tls flags, or with --data for a playground.
    ///
    /// A new context also takes ROWLOCK_ENDPOINTS and the ROWLOCK_TLS variables. An existing one keeps the settings for
    /// which no flag is given.
    Set {
        /// Name of the context.
        name: String,
    },
    /// Have no current context, so that each command must name its cluster.
    Unset,
    /// Rename a context.
    Rename {
        /// Name of the context.
        name: String,
        /// Its new name.
        new_name: String,
    },
    /// Delete a context. Its cluster and certificates stay.
    Delete {
        /// Name of the context.
        name: String,
    },
}

#[derive(Serialize)]
struct Listed {
    current: Option<String>,
    contexts: Vec<Named>,
}

#[derive(Serialize)]
struct Named {
    name: String,
    #[serde(flatten)]
    entry: Entry,
}

pub(super) fn run(args: &Args, flags: Flags, output: Output) -> anyhow::Result<bool> {
    let message = match &args.action {
        Action::List => None,
        Action::Current => Some(
            Contexts::read()?
                .current
                .context("there is no current context: choose one with `rowctl context use`")?,
        ),
        Action::Use { name } => {
            Contexts::change(|it| it.select(name))?;
            Some(format!("The current context is {name}."))
        }
        Action::Set { name } => {
            Contexts::change(|it| it.set(name, flags))?;
            Some(format!("Saved. Select it with --context {name}, or `rowctl context use {name}`."))
        }
        Action::Unset => {
            Contexts::change(|it| Ok(it.current.take()))?;
            Some("There is no current context now.".to_owned())
        }
        Action::Rename { name, new_name } => {
            Contexts::change(|it| it.rename(name, new_name))?;
            Some(format!("Renamed context {name} to {new_name}."))
        }
        Action::Delete { name } => {
            Contexts::change(|it| it.delete(name))?;
            Some(format!("Deleted context {name}."))
        }
    };
    let Contexts { current, contexts } = Contexts::read()?;
    if let Some(warning) = overriding_variable().filter(|_| current.is_some()) {
        output.note(&format!("warning: {warning}"));
    }
    let contexts = contexts.into_iter().map(|(name, entry)| Named { name, entry }).collect();
    output.show(&Listed { current, contexts }, |listed| message.unwrap_or_else(|| text(listed)))?;
    Ok(true)
}

fn text(listed: &Listed) -> String {
    if listed.contexts.is_empty() {
        return "There are no contexts. `rowctl context set` creates one.".to_owned();
    }
    let rows = listed.contexts.iter().map(|Named { name, entry }| {
        let mark = if listed.current.as_ref() == Some(name) { "*" } else { "" };
        let playground = entry.data.as_ref().map(|dir| format!("playground {}", dir.display()));
        let cluster = playground.unwrap_or_else(|| entry.endpoints.join(","));
        row![mark, name, cluster, or_dash(entry.tls_cert.as_ref().map(|it| it.display()))]
    });
    table(&["CURRENT", "NAME", "CLUSTER", "CERTIFICATE"], rows)
}
