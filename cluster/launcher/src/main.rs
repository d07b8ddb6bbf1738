//! Makes `cargo run -- playground --sample` work.
//!
//! Cargo builds only the program that it runs, but `rowctl playground` starts the two servers that lie beside it. They
//! would be missing, or stale. This program builds all three, and then becomes `rowctl`.

use std::convert::Infallible;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitCode};
use std::{env, io};

#[expect(clippy::print_stderr, reason = "it has no log")]
fn main() -> ExitCode {
    let Err(error) = build_and_run();
    eprintln!("error: {error}");
    ExitCode::FAILURE
}

fn build_and_run() -> io::Result<Infallible> {
    let cargo =
        env::var_os("CARGO").ok_or_else(|| io::Error::other("start this with `cargo run`"))?;
    let launcher = env::current_exe()?;

    // The folder of a program has the name of its profile, and lies in the build folder.
    let mut build = Command::new(cargo);
    build.arg("programs");
    if let Some(folder) = launcher.parent() {
        if let Some(profile) = folder.file_name().filter(|name| *name != "debug") {
            build.arg("--profile").arg(profile);
        }
        if let Some(target) = folder.parent() {
            build.arg("--target-dir").arg(target);
        }
    }

    // Some build scripts watch these, and would run again for values that describe this package.
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            build.env_remove(&name);
        }
    }

    if !build.status()?.success() {
        return Err(io::Error::other(
            "the build failed. If a tool is missing, run `make build` once",
        ));
    }
    Err(Command::new(launcher.with_file_name("rowctl")).args(env::args_os().skip(1)).exec())
}
