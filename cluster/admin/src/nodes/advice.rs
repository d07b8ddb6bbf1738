//! The commands that are printed for a cluster whose folder `rowctl cluster init` wrote.

use std::fs;

use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::context::inventory::Folder;
use rowlock_registry::Kind;

use crate::diagnosis::facts::quoted;

/// Returns the command that brings the folder's changes to the machines.
pub fn apply_command(context: &Context, folder: &Folder) -> String {
    match context_name(context, folder) {
        Some(name) => format!("rowctl cluster apply --context {name}"),
        None => format!("rowctl cluster apply --dir {}", quoted(&folder.dir.to_string_lossy())),
    }
}

/// Returns the command that revokes all certificates of a machine.
pub fn revoke_command(context: &Context, folder: &Folder, machine: &str) -> String {
    let place = match context_name(context, folder) {
        Some(name) => format!("--context {name}"),
        None => format!("--certs {}", quoted(&folder.dir.join("certs").to_string_lossy())),
    };
    format!("rowctl cert revoke --machine {} {place}", quoted(machine))
}

/// Returns lines that name the secrets which a lost machine had besides its certificates, if it had any.
pub fn other_secrets(context: &Context, folder: &Folder, machine: &str) -> Vec<String> {
    // The machine's own files also tell this after it has left the cluster file.
    let config = folder.dir.join("machines").join(machine).join("config");
    let has_credentials = |file: &str| {
        fs::read_to_string(config.join(file)).is_ok_and(|it| it.contains("AWS_SECRET_ACCESS_KEY="))
    };

    let mut lines = Vec::new();
    if config.join("token.key").exists() {
        let flag = context_name(context, folder).map(|name| format!(" --context {name}"));
        let flag = flag.unwrap_or_default();
        lines.push("- the API servers' keys. Rotate each, and then retire the old one:".to_owned());
        lines.extend(Kind::ALL.map(|kind| format!("    rowctl keys rotate {kind}{flag}")));
        lines.push("- any credentials of payment providers and mail servers".to_owned());
    }
    if has_credentials("api.env") {
        // Until its first `apply`, a folder of release 0.3.0 may have given the API servers the key of the backups.
        lines.push(
            "- the access key in [api.env], or without that table in [backup.env]".to_owned(),
        );
    }
    if has_credentials("backup.conf") {
        lines.push("- the access key in [backup.env], which can delete all backups".to_owned());
    }

    if !lines.is_empty() {
        lines.insert(
            0,
            format!("If somebody else may have the disks of machine {machine}, also replace:"),
        );
    }
    lines
}

/// Returns the context's name if it leads to this folder. `--certs` may have named that of another cluster.
fn context_name(context: &Context, folder: &Folder) -> Option<String> {
    let own = context.folder().ok().flatten()?;
    context.named.as_deref().filter(|_| own.dir == folder.dir).map(quoted)
}
