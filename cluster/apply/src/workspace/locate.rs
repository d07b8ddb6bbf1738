//! Finds the cluster's folder, its file, and the certificate with which this computer calls the nodes.

use std::fs;
use std::path::{Path, PathBuf};

use rowlock_cluster_admin::diagnosis::target;
use rowlock_cluster_base::context::Context;
use rowlock_cluster_base::context::inventory::Folder;
use rowlock_cluster_base::context::saved::Contexts;
use rowlock_cluster_base::error::usage;
use rowlock_cluster_init::{Site, cluster_file_of};
use rowlock_tls::Files;

use crate::args::Args;

const USUAL_FILE: &str = "cluster.toml";

pub(super) fn folder(args: &Args, context: &Context) -> anyhow::Result<PathBuf> {
    let dir = match &args.dir {
        Some(dir) => Some(dir.clone()),
        None => context.folder()?.map(|it| it.dir),
    };

    let Some(dir) = dir else {
        usage!(
            "no context leads to the folder of a cluster: name one with --context, or the folder with --dir. For a new \
             cluster, run `rowctl cluster init`"
        );
    };
    if !dir.join(Folder::RECORD).is_file() {
        usage!(
            "{} is not a cluster's folder. For a new cluster, run `rowctl cluster init`",
            dir.display()
        );
    }
    Ok(dir)
}

pub(super) fn file(args: &Args, dir: &Path) -> anyhow::Result<PathBuf> {
    if let Some(file) = &args.file {
        return Ok(file.clone());
    }

    // A stored folder may not know its file, which usually lies beside it.
    let beside = fs::canonicalize(dir)?.with_file_name(USUAL_FILE);
    let mut candidates = cluster_file_of(dir)?.into_iter().chain([beside, USUAL_FILE.into()]);
    match candidates.find(|it| it.is_file()) {
        Some(file) => Ok(file),
        None => usage!(
            "the cluster file of {} was not found: run `rowctl cluster apply FILE`",
            dir.display()
        ),
    }
}

/// Returns the operator's own context if that is for this folder, and otherwise one with the folder's certificate.
pub(super) fn context(given: &Context, dir: &Path, sites: &[Site]) -> Context {
    let certs = dir.join("certs");
    let ca = certs.join("ca.crt");
    let is_own = given.tls.as_ref().is_some_and(|it| is_same_file(&it.ca, &ca));

    let mut endpoints: Vec<String> = sites.iter().filter_map(|it| it.endpoint.clone()).collect();
    endpoints.extend(given.endpoints.iter().filter(|_| is_own).cloned());
    endpoints.sort();
    endpoints.dedup();

    let (cert, key) = (certs.join("operator-admin.crt"), certs.join("operator-admin.key"));
    let tls = given.tls.clone().filter(|_| is_own).unwrap_or(Files { ca, cert, key });
    let named = given.named.clone().filter(|_| is_own);
    Context { data: None, endpoints, tls: Some(tls), named, reporter: given.reporter }
}

/// Returns the flags that lead another command to the cluster in `dir`. The current context may be another cluster's.
pub(super) fn flags(context: &Context, dir: &Path) -> String {
    let ca = dir.join("certs/ca.crt");
    let mut saved = Contexts::read().unwrap_or_default().contexts.into_iter();
    let own = saved.find(|(_, it)| it.tls_ca.as_ref().is_some_and(|file| is_same_file(file, &ca)));

    let named = context.named.clone().or_else(|| own.map(|(name, _)| name));
    target::flags(&Context { named, ..context.clone() })
}

pub(crate) fn is_same_file(one: &Path, other: &Path) -> bool {
    fs::canonicalize(one).is_ok_and(|one| fs::canonicalize(other).is_ok_and(|other| one == other))
}
