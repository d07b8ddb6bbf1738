//! Build script of the crates that link RocksDB. If it is prebuilt, this refuses any version but the bundled one, and
//! lets programs find the library without `LD_LIBRARY_PATH`.
//!
//! Cargo passes linker arguments only to the package whose script names them, so each of these crates runs it. The
//! node has a symbolic link to it, because a published package has only the files of its own folder.

use std::env;
use std::path::Path;

/// The version that `librocksdb-sys` bundles. Its bindings come from that version's headers, and `src/engine/wal.rs`
/// reads that version's write-ahead log.
const LIBRARY: &str = "librocksdb.so.11.8.1";

fn main() {
    println!("cargo::rerun-if-env-changed=ROCKSDB_COMPILE");
    println!("cargo::rerun-if-env-changed=ROCKSDB_LIB_DIR");
    println!("cargo::rerun-if-env-changed=ROCKSDB_STATIC");
    // The test kit builds these two without RocksDB, perhaps in a project that has another version of it.
    let is_linked = match env!("CARGO_PKG_NAME") {
        "rowlock-raft-store" => env::var_os("CARGO_FEATURE_ROCKSDB").is_some(),
        "rowlock-node" => env::var_os("CARGO_FEATURE_PROGRAM").is_some(),
        _ => true,
    };
    if !is_linked {
        return;
    }
    // The values that `librocksdb-sys` accepts.
    let compiled = env::var("ROCKSDB_COMPILE")
        .is_ok_and(|value| value == "1" || value.eq_ignore_ascii_case("true"));
    let (false, Ok(folder)) = (compiled, env::var("ROCKSDB_LIB_DIR")) else { return };

    // `scripts/build/static-rocksdb` marks its library with the version that it has compiled.
    let version = LIBRARY.trim_start_matches("librocksdb.so.");
    let is_marked = Path::new(&folder).join(format!("version-{version}")).exists();
    if is_marked && env::var_os("ROCKSDB_STATIC").is_some() {
        return;
    }

    let linked = Path::new(&folder).join("librocksdb.so").canonicalize();
    if linked.is_ok_and(|path| path.ends_with(LIBRARY)) {
        println!("cargo::rustc-link-arg=-Wl,-rpath,{folder}");
    } else {
        println!(
            "cargo::error=librocksdb.so in {folder} is not {LIBRARY}: unset ROCKSDB_LIB_DIR and run make build"
        );
    }
}
