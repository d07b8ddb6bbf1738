//! Build script of the programs that link RocksDB.

// These are symbolic links, because a package has only the files of its own folder.
#[path = "build/commit.rs"]
mod commit;
#[path = "build/rocksdb.rs"]
mod rocksdb;

fn main() {
    commit::main();
    rocksdb::main();
}
