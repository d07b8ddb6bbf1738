//! Tells `src/web.rs` where the files of `web/` come from: a release has them built in, a development build reads them
//! from disk.

#[path = "src/web/listing.rs"]
mod listing;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{env, fs};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let package = env::var("CARGO_MANIFEST_DIR")?;
    // Clones may share a build directory, and cargo doesn't track `CARGO_MANIFEST_DIR`. It does compare the watched
    // paths relative to the package, so an absolute one runs this script again in another clone.
    println!("cargo:rerun-if-changed={package}/build.rs");
    let web = format!("{package}/web");
    let mut embedded = String::new();
    // Not `debug_assertions`: they are off in every profile.
    let folder = if env::var("PROFILE")? == "debug" {
        Some(&web)
    } else {
        println!("cargo:rerun-if-changed=web");
        for (name, _) in listing::files(Path::new(&web))? {
            writeln!(embedded, "({name:?}, include_bytes!({:?})),", format!("{web}/{name}"))?;
        }
        None
    };
    let code = format!(
        "const FOLDER: Option<&str> = {folder:?};\n\
         const EMBEDDED: &[(&str, &[u8])] = &[\n{embedded}];\n"
    );
    let out = env::var_os("OUT_DIR").ok_or("cargo names the folder for what is made")?;
    fs::write(PathBuf::from(out).join("web.rs"), code)?;
    Ok(())
}
