//! Build script of the programs that link RocksDB.

#[path = "../cluster/build.rs"]
mod commit;
#[path = "../raft-store/build.rs"]
mod rocksdb;

fn main() {
    commit::main();
    rocksdb::main();
}
