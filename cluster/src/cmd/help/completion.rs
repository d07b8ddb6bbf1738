//! `rowctl completion`: shell completion of commands and flags, made from the same texts as `--help`.

use clap_complete::Shell;

use crate::cmd::output::Output;

#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The shell that the script is for.
    #[arg(value_enum)]
    shell: Shell,
}

pub fn run(args: &Args, output: Output) -> anyhow::Result<bool> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut super::command(), "rowctl", &mut script);
    output.line(String::from_utf8(script)?.trim_end())?;
    Ok(true)
}
