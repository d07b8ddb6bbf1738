//! Runs cells on all cores. A batch of cells shares a server, and one process for the door page.

use std::sync::Mutex;
use std::thread;

use crate::cell::Cell;
use crate::interruption::Interruption;
use crate::offline_door;
use crate::report::Report;
use crate::scenario::Scenario;
use crate::server::Server;

const BATCH_CELLS_MAX: usize = 32;
const INTERRUPTED_BATCH_CELLS_MAX: usize = 2;
const COMMANDS_MAX: u64 = 100;
/// Unoptimised futures are large.
const STACK_BYTES: usize = 16 << 20;

pub(crate) fn run(mut cells: Vec<Cell>) -> Vec<Report> {
    cells.sort_unstable();

    let is_interrupted = cells.iter().any(|cell| cell.recovery.is_some());
    let batch_size = if is_interrupted { INTERRUPTED_BATCH_CELLS_MAX } else { BATCH_CELLS_MAX };
    let batches = Mutex::new(cells.chunks(batch_size));
    let next_batch = || batches.lock().unwrap().next();

    let reports = Mutex::new(Vec::new());
    let work = || {
        while let Some(batch) = next_batch() {
            // The server's tasks end with their runtime.
            let runtime =
                tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            let finished = runtime.block_on(Box::pin(run_batch(batch)));
            reports.lock().unwrap().extend(finished);
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, work).unwrap();
        }
    });

    let mut reports = reports.into_inner().unwrap();
    reports.sort_by_key(|report| report.cell);
    for cell in &cells {
        assert!(
            reports.binary_search_by_key(cell, |report| report.cell).is_ok(),
            "{cell} never ran"
        );
    }
    reports
}

async fn run_batch(cells: &[Cell]) -> Vec<Report> {
    let shard_count = if cells[0].recovery.is_some() { 3 } else { 1 };
    let mut server = Server::start(shard_count).await;

    let mut reports = Vec::new();
    for &cell in cells {
        for after_commands in 0.. {
            assert!(after_commands < COMMANDS_MAX, "{cell} sends commands without end");
            let interruption =
                cell.recovery.map(|recovery| Interruption { after_commands, recovery });
            let report = Box::pin(Scenario::run(&mut server, cell, interruption)).await;

            let was_interrupted = report.was_interrupted;
            reports.push(report);
            if !was_interrupted {
                break;
            }
        }
    }

    offline_door::check(&server, &mut reports).await;
    reports
}
