//! The commands that are printed for a cluster whose folder `rowctl cluster init` wrote.

use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::context::inventory::Folder;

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

/// Returns the context's name if it leads to this folder. `--certs` may have named that of another cluster.
fn context_name(context: &Context, folder: &Folder) -> Option<String> {
    let own = context.folder().ok().flatten()?;
    context.named.as_deref().filter(|_| own.dir == folder.dir).map(quoted)
}
