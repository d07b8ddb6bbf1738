//! Makes a backup, of a healthy cluster or of the survivors of a lost one.

use std::path::PathBuf;
use std::time::Instant;

use anyhow::Context as _;
use rowlock_cluster_admin as admin;
use rowlock_cluster_base::context::Context;
use serde::Serialize;

use crate::create::{BackupSettings, create};
use crate::defaults::Defaults;
use crate::destination::{self, Destination};
use crate::{Manifest, api_files, survivor};

#[derive(Clone, Debug, clap::Args)]
pub struct CreateArgs {
    #[command(flatten)]
    pub(crate) destination: destination::Args,
    #[command(flatten)]
    pub api_files: api_files::Args,
    /// Maximum rate at which the cluster is read, in MiB per second.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..), conflicts_with = "from_survivor")]
    pub(crate) mib_per_second: Option<u32>,
    /// Do not ask before saving an empty, sealed or replaced cluster. Without a terminal, that is only a warning.
    #[arg(long, short)]
    pub yes: bool,
    #[command(flatten)]
    pub survivor: survivor::Args,
}

impl CreateArgs {
    /// Fills in the location and the keys that were not given.
    pub fn or_defaults(mut self, defaults: &Defaults) -> anyhow::Result<Self> {
        let given = &self.destination;
        let location = defaults.location(given.location.as_deref())?;
        self.destination = destination::Args {
            add: given.add || given.location.is_none(),
            recipients: defaults.recipients(&location, &given.recipients),
            location: Some(location),
        };

        let survivor = &mut self.survivor;
        if let (Some(place), None) = (&survivor.lost_shards_from, &survivor.identity) {
            survivor.identity = defaults.identity(place);
        }
        Ok(self)
    }
}

#[derive(Debug, Serialize)]
pub struct Created {
    pub dir: PathBuf,
    pub seconds: f64,
    pub bytes: u64,
    #[serde(flatten)]
    pub manifest: Manifest,
}

pub async fn save(args: &CreateArgs, context: &Context) -> anyhow::Result<Created> {
    let began = Instant::now();
    let settings = BackupSettings {
        mib_per_second: args.mib_per_second,
        reporter: context.reporter,
        yes: args.yes,
    };
    let destination =
        Destination::open(&args.destination, api_files::Source::new(context, &args.api_files))
            .await?;
    let dir = destination.name().to_owned();
    let manifest = if args.survivor.from_survivor {
        // A stopped node's directory needs no cluster, and the default playground is not meant.
        let is_named = context.data.is_some() || !context.endpoints.is_empty();
        let endpoints = match (args.survivor.node_data.is_empty(), is_named) {
            (true, _) => context.endpoints().context("for a stopped node, use --node-data DIR")?,
            (false, true) => context.endpoints().unwrap_or_default(),
            (false, false) => Vec::new(),
        };
        survivor::create(&args.survivor, &endpoints, destination, context.reporter).await?
    } else {
        let map = admin::map(&context.endpoints()?).await?;
        create(&context.connect().await?, &map, destination, &settings).await?
    };
    let (seconds, bytes) = (began.elapsed().as_secs_f64(), manifest.bytes());
    Ok(Created { dir, seconds, bytes, manifest })
}
