//! The `rowlock-node` process: arguments in, exit code out.

use std::io::Write as _;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitCode};
use std::time::Duration;

use clap::{CommandFactory as _, Parser as _};
use rowlock_node::args::Args;
use rowlock_node::backup::{audit, divide, replay, survivor};
use rowlock_node::base::memory::limit::data_limit;
use rowlock_node::config::Config;
use rowlock_node::run::{DiskFull, is_lasting_fault};
use rowlock_node::{join, log};
use rowlock_process::{hangup, open_files, stderr};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Pause before a node starts again after a write to a full disk.
const RESTART_PAUSE: Duration = Duration::from_secs(1);

/// Names the exit status after a fault that no restart mends. The systemd unit sets it, and does not restart such a node.
const LASTING_FAULT_STATUS: &str = "ROWLOCK_LASTING_FAULT_STATUS";

/// Options that make mimalloc map memory only as it needs it. It reads them only when the process starts.
const MAP_ON_DEMAND: [(&str, &str); 2] =
    [("MIMALLOC_ARENA_EAGER_COMMIT", "0"), ("MIMALLOC_PAGE_COMMIT_ON_DEMAND", "1")];

fn main() -> ExitCode {
    rowlock_proto::name_commit!();

    // Set by scripts/build/package.
    if let Some(dir) = std::env::var_os("ROWLOCK_MAN_PAGES") {
        return ExitCode::from(u8::from(clap_mangen::generate_to(Args::command(), dir).is_err()));
    }
    match std::env::args_os().nth(1).unwrap_or_default().to_str() {
        Some(audit::NAME) => return audit_backup(),
        Some(replay::NAME) => return exit_code(replay::run(&subcommand_args())),
        Some(divide::NAME) => return exit_code(divide::run(&subcommand_args())),
        Some(survivor::NAME) => return exit_code(survivor::run(&subcommand_args())),
        _ => {}
    }
    let args = Args::parse();
    fit_allocator_to_data_limit();

    let _flush = stderr::start_queue();
    log::start();
    hangup::ignore();
    open_files::raise_limit(open_files::SERVER_LIMIT_MIN);

    let args = match join::complete_args(args) {
        Ok(args) => args,
        Err(error) => {
            tracing::error!(error = format!("{error:#}"), "can't join the cluster");
            return exit_code_of_fault(&error);
        }
    };
    let config = match Config::try_from(args) {
        Ok(config) => config,
        Err(error) => {
            tracing::error!(%error, "bad arguments");
            return ExitCode::from(2);
        }
    };
    match rowlock_node::run::run(config) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!(error = format!("{error:#}"), "stopped by a fault");
            if error.is::<DiskFull>() {
                start_again();
            }
            exit_code_of_fault(&error)
        }
    }
}

/// Under `RLIMIT_DATA`, starts the program again with `MAP_ON_DEMAND`. Otherwise mimalloc claims up to 1 GiB of the
/// limit in advance, and RocksDB aborts while the node is far below its budget.
fn fit_allocator_to_data_limit() {
    let is_set = MAP_ON_DEMAND.iter().all(|(name, _)| std::env::var_os(name).is_some());
    if is_set || data_limit().is_none() {
        return;
    }

    let mut args = std::env::args_os();
    let (Ok(program), Some(name)) = (std::env::current_exe(), args.next()) else { return };
    let error = Command::new(program).arg0(name).args(args).envs(MAP_ON_DEMAND).exec();
    writeln!(std::io::stderr(), "can't restart with options for RLIMIT_DATA: {error}").ok();
}

fn exit_code_of_fault(error: &anyhow::Error) -> ExitCode {
    if !is_lasting_fault(error) {
        return ExitCode::FAILURE;
    }

    tracing::error!("a restart can't mend this fault: correct it, and then start the node");
    let status = std::env::var(LASTING_FAULT_STATUS).ok().and_then(|it| it.parse::<u8>().ok());
    status.filter(|it| *it != 0).map_or(ExitCode::FAILURE, ExitCode::from)
}

/// Replaces this process by a new start, which recovers from the disk as after a crash. Returns only if that fails.
fn start_again() {
    let mut args = std::env::args_os();
    let Some(program) = args.next() else { return };
    tracing::warn!("restarting, using the reserved disk space");
    std::thread::sleep(RESTART_PAUSE);
    stderr::flush();
    let error = Command::new(program).args(args).exec();
    tracing::error!(%error, "failed to restart");
}

fn subcommand_args<T: clap::Parser>() -> T {
    T::parse_from(std::env::args_os().skip(1))
}

fn audit_backup() -> ExitCode {
    let args = subcommand_args();
    log::start();
    match audit::run(&args) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!(error = format!("{error:#}"), "failed to check the backup");
            ExitCode::FAILURE
        }
    }
}

/// Writes an error as plain text, since `rowctl` passes it on.
fn exit_code(result: anyhow::Result<()>) -> ExitCode {
    let Err(error) = result else { return ExitCode::SUCCESS };
    writeln!(std::io::stderr(), "{error:#}").ok();
    ExitCode::FAILURE
}
