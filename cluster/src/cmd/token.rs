//! `rowctl token`: a bearer token on one line.

use std::path::PathBuf;

use anyhow::Context as _;
use rowlock_cluster_admin::token::{self, Role};
use rowlock_cluster_base::context::Context;

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// What the holder of the token may do.
    #[arg(long, value_enum)]
    pub role: Role,
    /// Subject of the token: a user id or any name.
    #[arg(long)]
    pub subject: String,
    /// Hours for which the token is valid. It can't be revoked before that.
    #[arg(long, default_value_t = token::HOURS, value_parser = clap::value_parser!(u64).range(1..=token::HOURS))]
    pub hours: u64,
    /// Key that signs it: the --token-key of the API servers that are to accept it [default: the
    /// playground's, or that of --context].
    #[arg(long, value_name = "FILE")]
    pub key: Option<PathBuf>,
}

pub fn run(args: &Args, context: &Context, output: Output) -> anyhow::Result<bool> {
    let path = args.key.clone().unwrap_or_else(|| context.token_key());
    let key = token::read_key(&path).context("read the token key; --key names its file")?;
    output.line(&key.sign_for(args.hours, args.role, &args.subject)?)?;
    Ok(true)
}
