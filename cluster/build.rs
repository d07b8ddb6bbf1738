//! Tells a program its commit, and whether it is optimised. The build scripts of the other programs include this one.
//!
//! `ROWLOCK_COMMIT` names the commit where git can't, as in a container. Without both, the commit is `unknown`.
//! Only optimised builds ask git: each commit would otherwise compile the programs and their tests again.

use std::path::Path;
use std::process::Command;

pub(crate) fn main() {
    println!("cargo:rerun-if-env-changed=ROWLOCK_COMMIT");
    let given = std::env::var("ROWLOCK_COMMIT").ok().filter(|commit| !commit.is_empty());
    let commit = given.or_else(from_git).unwrap_or_else(|| "unknown".to_owned());
    println!("cargo:rustc-env=ROWLOCK_BUILD_COMMIT={commit}");
    println!("cargo:rustc-env=ROWLOCK_BUILD_IS_DEVELOPMENT={}", is_development_build());
}

fn is_development_build() -> bool {
    std::env::var("PROFILE").is_ok_and(|profile| profile == "debug")
}

fn from_git() -> Option<String> {
    if is_development_build() {
        return None;
    }

    // An unpacked source archive may lie inside the repository of another project.
    git(&["ls-files", "--error-unmatch", "Cargo.toml"])?;
    // HEAD changes with the branch, and its log with each commit. A missing file would rerun this script every time.
    for file in ["HEAD", "logs/HEAD"] {
        let path = git(&["rev-parse", "--git-path", file])?;
        if Path::new(&path).exists() {
            println!("cargo:rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "--short=12", "HEAD"])
}

fn git(args: &[&str]) -> Option<String> {
    let output = Command::new("git").args(args).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
