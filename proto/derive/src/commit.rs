//! Asks git for the commit that is being compiled.
//!
//! A build script could ask too, but Cargo would then compile the package's library again after each commit. A macro
//! affects only the file that uses it.

use std::path::Path;
use std::process::Command;

use proc_macro2::TokenStream;
use quote::quote;

/// Returns an expression of type `Option<&str>`.
pub(crate) fn checked_out() -> TokenStream {
    let is_given = std::env::var_os("ROWLOCK_COMMIT").is_some_and(|commit| !commit.is_empty());
    let expression = if is_given { None } else { from_git() };
    expression.unwrap_or_else(|| quote!(None))
}

fn from_git() -> Option<TokenStream> {
    // An unpacked source archive may lie inside the repository of another project.
    git(&["ls-files", "--error-unmatch", "Cargo.toml"])?;
    let commit = git(&["rev-parse", "--short=12", "HEAD"])?;

    // Cargo watches included files. HEAD changes with the branch, and its log with each commit.
    let watched = ["HEAD", "logs/HEAD"]
        .into_iter()
        .filter_map(|file| git(&["rev-parse", "--path-format=absolute", "--git-path", file]))
        .filter(|path| Path::new(path).exists());

    Some(quote!({
        #(const _: &[u8] = include_bytes!(#watched);)*
        Some(#commit)
    }))
}

fn git(args: &[&str]) -> Option<String> {
    let package = std::env::var_os("CARGO_MANIFEST_DIR")?;
    let output = Command::new("git").args(args).current_dir(package).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
