//! The benchmark: the loads of `rowctl workload` on Rowlock, on its previous release and on other designs.
//!
//! Owns: which runs are made ([`plan`]) and at which fixed rates ([`rates`]), making them ([`mod@bench`]) on servers of its
//! own ([`servers`]), the delay between replicas ([`proxy`]), the file of results ([`results`]) and its tables ([`table`]).
//! For the other designs it also owns holds on PostgreSQL ([`postgres`]), with locks in Redis if wanted ([`locks`]), and
//! the clients ([`load`]), which are paced and whose CPU time is counted by the code of `rowctl workload`.
//!
//! Must not: be linked by anything that is shipped.

mod bench;
#[expect(dead_code, reason = "of a server's memory `rowctl` alone asks")]
#[path = "../../../../cluster/load/src/workload/cpu.rs"]
mod cpu;
mod load;
mod locks;
mod plan;
mod postgres;
mod proxy;
mod rates;
mod results;
#[path = "../../../../cluster/load/src/workload/schedule.rs"]
mod schedule;
mod servers;
mod table;

use std::path::PathBuf;

use clap::Parser as _;

/// Compares Rowlock with its previous release, and with designs on PostgreSQL and Redis.
#[derive(Debug, clap::Parser)]
#[command(name = "rowlock-comparison")]
enum Command {
    /// Run the loads on all contestants in turns, and print tables in Markdown. scripts/bench/holds calls this.
    Bench(bench::Args),
    /// Load a database and print a line of JSON, like `rowctl workload`.
    Load(load::Args),
    /// Print the tables of earlier runs of the benchmark, taken together.
    Table {
        #[arg(required = true)]
        results: Vec<PathBuf>,
    },
}

fn main() -> anyhow::Result<()> {
    match Command::parse() {
        Command::Bench(args) => bench::run(&args),
        Command::Load(args) => {
            // One thread, as `rowctl workload` has: clients that wake together send their next calls together.
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            runtime.block_on(load::run(&args))
        }
        Command::Table { results } => table::print(&results),
    }
}
