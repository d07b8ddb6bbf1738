//! The flags of `rowctl cluster apply`.

use std::path::PathBuf;

#[derive(Clone, Debug, Default, clap::Args)]
#[group(skip)]
pub struct Args {
    /// The cluster file [default: the one that the folder was last written from].
    pub(crate) file: Option<PathBuf>,
    /// The cluster's folder [default: that of the context].
    #[arg(long)]
    pub(crate) dir: Option<PathBuf>,
    /// Only show the differences and the steps.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask before removing or replacing, or before a restart that stops sales. Scripts need it for these.
    #[arg(long, short)]
    pub(crate) yes: bool,
    /// Install this Debian package on every machine that has another version, and restart its services.
    #[arg(long, value_name = "FILE")]
    pub(crate) package: Option<PathBuf>,
    /// Renew the certificates of all machines, and the folder's own. Without this, those that end within 30 days.
    #[arg(long)]
    pub(crate) renew_certificates: bool,
    /// Restart this machine's services, even if nothing has changed. May be repeated.
    #[arg(long, value_name = "MACHINE")]
    pub(crate) restart: Vec<String>,
    /// Give this machine a new node and new keys, because it was rebuilt or has lost its data. May be repeated.
    #[arg(long, value_name = "MACHINE")]
    pub(crate) replace: Vec<String>,
    /// Accept another place for the uploaded pictures, to which you have copied them.
    #[arg(long)]
    pub(crate) pictures_moved: bool,
    /// Do not try new buckets and credentials from this computer, for a store that admits only the machines.
    #[arg(long)]
    pub(crate) no_store_check: bool,
}
