//! Commands that a restore or a take-over advises. Two clusters are at hand then, so each command names its own.

use std::path::Path;

use rowlock_cluster_admin::diagnosis::facts::quoted;
use rowlock_cluster_base::context::saved::Contexts;
use rowlock_cluster_base::context::{Context, Flags, Sources};
use rowlock_cluster_base::reporter::Reporter;

use crate::Manifest;
use crate::defaults::Defaults;
use crate::keys::{RecipientArgs, Recipients};

/// Returns a saved context of the cluster with this id. Without a certificate, only an address shows which it is.
pub fn saved_context(cluster: &str, nodes: &[String]) -> Option<Context> {
    let open = |name: String| {
        let flags = Flags { context: Some(name), ..Flags::default() };
        flags.choose(Sources::Flags, Reporter::SILENT).ok()
    };
    let is_of_cluster = |context: &Context| match context.tls() {
        Ok(Some(tls)) => tls.identity().cluster() == cluster,
        Ok(None) => context.endpoints().is_ok_and(|all| all.iter().any(|it| nodes.contains(it))),
        Err(_) => false,
    };

    let matching =
        Contexts::read().ok()?.contexts.into_keys().filter_map(open).filter(is_of_cluster);
    matching.max_by_key(|context| context.folder().is_ok_and(|it| it.is_some()))
}

/// Returns the flags, each after a space, with which a later command reaches `cluster` as `context` does now.
pub fn flags_of(context: &Context, cluster: &str) -> String {
    // The script `restore` passes addresses and certificates, for which `rowctl cluster init` has saved a name.
    let name = context.named.clone().or_else(|| saved_context(cluster, &context.endpoints)?.named);
    if let Some(name) = name {
        return format!(" --context {}", quoted(&name));
    }

    let flag = |name: &str, path: &Path| format!(" --{name} {}", quoted(&path.to_string_lossy()));
    if context.endpoints.is_empty() {
        return context.data.as_deref().map(|dir| flag("data", dir)).unwrap_or_default();
    }
    let mut flags = format!(" --endpoints {}", quoted(&context.endpoints.join(",")));
    if let Some(files) = &context.tls {
        flags += &flag("tls-ca", &files.ca);
        flags += &flag("tls-cert", &files.cert);
        flags += &flag("tls-key", &files.key);
    }
    flags
}

/// The cluster that a take-over replaces.
#[derive(Debug)]
pub struct OldCluster<'a> {
    pub location: &'a str,
    pub backup: &'a Manifest,
    /// Addresses of its nodes; empty if the location does not know them.
    pub nodes: &'a [String],
    pub context: Option<Context>,
}

impl OldCluster<'_> {
    /// Returns the command that seals it on an indented line, followed by anything that the operator must add.
    /// `identity` is the file with the secret key.
    pub fn seal_instructions(&self, identity: Option<&Path>) -> String {
        let mut command = format!("    rowctl backup seal {}", quoted(self.location));
        let mut additions = Vec::new();

        match self.context.as_ref().and_then(|it| it.named.as_deref()) {
            Some(name) => command += &format!(" --context {}", quoted(name)),
            None if self.nodes.is_empty() => {
                additions.push("Add the old cluster's --endpoints and any --tls-… flags.");
            }
            None => {
                command += &format!(" --endpoints {}", quoted(&self.nodes.join(",")));
                additions.push(
                    "If the old cluster uses TLS, add its --tls-ca, --tls-cert and --tls-key.",
                );
            }
        }

        let defaults =
            self.context.as_ref().and_then(|it| Defaults::read(it).ok()).unwrap_or_default();
        let has_default_keys =
            defaults.covers(Path::new(self.location)) && defaults.recipients_file().is_some();
        if self.backup.is_encrypted() && !has_default_keys {
            let beside = identity.map(|file| file.with_added_extension("pub"));
            let mut files = defaults.recipients_file().into_iter().chain(beside.as_deref());
            match files.find(|file| self.has_recipients(file)) {
                Some(file) => {
                    command += &format!(" --recipient {}", quoted(&file.to_string_lossy()))
                }
                None => additions.push("Add --recipient with the public key of the backups."),
            }
        }

        additions.into_iter().fold(command, |text, addition| format!("{text}\n{addition}"))
    }

    fn has_recipients(&self, file: &Path) -> bool {
        let args = RecipientArgs { recipient: vec![file.display().to_string()] };
        Recipients::read(&args).is_ok_and(|it| it.names() == self.backup.recipients)
    }
}
