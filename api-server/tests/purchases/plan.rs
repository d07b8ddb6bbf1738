//! Chooses the cells of a run.

use std::collections::BTreeSet;
use std::env;
use std::sync::LazyLock;

use rowlock_testing::slices::{self, Slice};

use crate::cell::{Cell, Channel, Entry, Operation, Product, Recovery, State};
use crate::outcome::{self, Outcome};

/// Cells that have shown a fault which takes more than two dimensions. Every run has them.
const PINNED: &[&str] = &[
    "Season/Guest/NewCodes/Used/ViaFirst",
    "Season/Guest/NewCodes/Used/ViaLater",
    "Season/Guest/NewCodes/TakenBack/ViaFirst",
    "Season/Guest/NewCodes/AllSent/ViaFirst",
    "Season/Guest/NewCodes/Moved/ViaFirst",
    "Season/Account/NewCodes/Recoded/ViaLater",
    "ThreeDates/Guest/NewCodes/Fresh/ViaFirst",
    "ThreeDates/Guest/CorrectAddress/Fresh/ViaFirst",
    "ThreeDates/Guest/Erase/Fresh/ViaFirst",
    "Season/Guest/CancelDate/Disputed/ViaLater",
    "Season/Guest/CancelDate/HalfDisputed/ViaLater",
    "Season/Desk/RefundDate/HalfDisputed/ViaLater",
    "ThreeDates/OwnShop/RefundDate/HalfDisputed/ViaLater",
    "Single/Guest/Move/Compensated/ViaFirst",
    "Season/Desk/RefundDate/Disputed/ViaLater",
    "ThreeDates/OwnShop/RefundDate/Disputed/ViaLater",
    "Season/Guest/RetainMidway/Fresh/ViaFirst",
    "PaidRenewal/DeskNoEmail/Exchange/Fresh/ViaLater",
    "PaidRenewal/DeskNoEmail/NewCodes/Fresh/ViaFirst",
    "Single/Guest/CorrectWhileVoid/Fresh/ViaFirst",
    "Single/Guest/NewCodes/SteppedOut/ViaFirst",
    "ThreeDates/Guest/NewCodes/SteppedOut/ViaFirst",
    "Single/Guest/NewCodes/Inside/ViaFirst",
    "Single/Guest/NewCodes/Sent/ViaFirst",
    "Single/Guest/NewCodes/AllSent/ViaFirst",
    "Single/Desk/CorrectWhileVoid/TakenBack/ViaFirst",
    "Season/Desk/Exchange/Fresh/ViaLater",
    "Season/Guest/RefundSeatRemaining/Concession/ViaFirst",
    "OldRenewal/Guest/RemoveSeat/Fresh/ViaFirst",
    "OldRenewal/Desk/RemoveSeat/Fresh/ViaFirst",
    "OldRenewal/DeskNoEmail/RemoveSeat/Fresh/ViaFirst",
    "OldRenewal/Guest/RemoveSeat/Completed/ViaFirst",
    "OldRenewal/Guest/Renew/Fresh/ViaFirst",
    "OldRenewal/Desk/Renew/Fresh/ViaFirst",
];

/// Each interrupted cell runs once for each of its commands, so there are few of them.
const INTERRUPTED: &[&str] = &[
    "Season/Guest/Fresh/ViaLater/Repeat",
    "Season/Guest/Sent/ViaLater/NoRepeat",
    "OpenRenewal/Guest/Fresh/NoRepeat/RenewOneSeat|CorrectPrice|OfferAgain",
    "ThreeDates/Guest/Fresh/ViaFirst/NewCodes|Erase",
];
const INTERRUPTED_LONG: &str = "ThreeDates|Season|OpenRenewal/Guest|DeskNoEmail/Fresh|Sent|Moved";

/// Two values, each with the index of its dimension.
type Pair = [usize; 4];

/// True if the run leaves out cells of the default plan, so that its coverage says nothing.
pub(crate) fn is_partial() -> bool {
    env::var_os("CELLS").is_some()
}

/// True if the cell shows every code at every door. To save time, the usual cells leave out what cards have proven.
pub(crate) fn is_thorough(cell: Cell) -> bool {
    static USUAL: LazyLock<BTreeSet<Cell>> = LazyLock::new(|| {
        let interrupted = usual_interrupted(&all_interrupted());
        pairwise(&possible_cells(None)).into_iter().chain(interrupted).collect()
    });
    Slice::given().is_some() && (slices::is_whole() || !USUAL.contains(&cell))
}

pub(crate) fn matrix() -> Vec<Cell> {
    let all = possible_cells(None);
    let cells = select(&pairwise(&all), &all);

    eprintln!("running {} of {} cells", cells.len(), all.len());
    cells
}

pub(crate) fn interrupted() -> Vec<Cell> {
    let all = all_interrupted();
    select(&usual_interrupted(&all), &all)
}

fn all_interrupted() -> Vec<Cell> {
    let all = Recovery::ALL.iter().flat_map(|recovery| possible_cells(Some(*recovery)));
    all.filter(|cell| cell.matches(INTERRUPTED_LONG)).collect()
}

fn usual_interrupted(all: &[Cell]) -> Vec<Cell> {
    INTERRUPTED.iter().flat_map(|pattern| matching(all, pattern)).collect()
}

fn matching(cells: &[Cell], pattern: &str) -> Vec<Cell> {
    cells.iter().copied().filter(|cell| cell.matches(pattern)).collect()
}

/// Applies `SLICE` and `CELLS`. A full name selects its cell even if a usual run lacks it.
fn select(usual: &[Cell], all: &[Cell]) -> Vec<Cell> {
    // Every slice has the usual cells too, so that it calls all routes.
    let planned = slices::with_usual(all.iter().copied(), usual);
    let Ok(patterns) = env::var("CELLS") else { return planned };

    let patterns: Vec<&str> = patterns.split(',').collect();
    let mut selected = named(all, &patterns);
    selected.extend(patterns.iter().flat_map(|pattern| matching(&planned, pattern)));
    selected.sort_unstable();
    selected.dedup();
    selected
}

fn named(cells: &[Cell], names: &[&str]) -> Vec<Cell> {
    cells.iter().copied().filter(|cell| names.contains(&cell.to_string().as_str())).collect()
}

/// Returns all cells that have an outcome. Those of one kind and operation are adjacent.
fn possible_cells(recovery: Option<Recovery>) -> Vec<Cell> {
    let mut cells = Vec::new();
    for (product, channel) in combinations(Product::ALL, Channel::ALL) {
        for (operation, state) in combinations(Operation::ALL, State::ALL) {
            for &entry in Entry::ALL {
                cells.push(Cell { product, channel, operation, state, entry, recovery });
            }
        }
    }

    cells.retain(|cell| outcome::of(*cell).is_ok());
    cells
}

fn combinations<A: Copy, B: Copy>(left: &[A], right: &[B]) -> impl Iterator<Item = (A, B)> {
    left.iter().flat_map(move |first| right.iter().map(move |second| (*first, *second)))
}

/// Returns a cell for each kind and operation, and as many more as it takes to have each possible pair of values.
fn pairwise(all: &[Cell]) -> Vec<Cell> {
    let mut chosen = named(all, PINNED);
    assert_eq!(chosen.len(), PINNED.len(), "a pinned cell is misspelt or excluded");
    let mut covered: BTreeSet<Pair> = chosen.iter().flat_map(|cell| pairs(*cell)).collect();

    let key = |cell: &Cell| (cell.product, cell.channel, cell.operation);
    for variants in all.chunk_by(|left, right| key(left) == key(right)) {
        if chosen.iter().any(|cell| key(cell) == key(&variants[0])) {
            continue;
        }

        // Rotating the variants spreads ties over all states. A refusal shows little, so it is the last choice.
        let rotated = variants.iter().cycle().skip(chosen.len()).take(variants.len());
        let merit = |cell: &Cell| {
            (outcome::of(*cell) == Ok(Outcome::Accepted), count_new_pairs(*cell, &covered))
        };
        let best = rotated.copied().max_by_key(merit).unwrap();
        covered.extend(pairs(best));
        chosen.push(best);
    }

    for &cell in all {
        if count_new_pairs(cell, &covered) > 0 {
            covered.extend(pairs(cell));
            chosen.push(cell);
        }
    }
    chosen
}

fn count_new_pairs(cell: Cell, covered: &BTreeSet<Pair>) -> usize {
    pairs(cell).filter(|pair| !covered.contains(pair)).count()
}

fn pairs(cell: Cell) -> impl Iterator<Item = Pair> {
    let values = [
        cell.product as usize,
        cell.channel as usize,
        cell.operation as usize,
        cell.state as usize,
        cell.entry as usize,
    ];
    (0..values.len()).flat_map(move |first| {
        (0..first).map(move |second| [first, values[first], second, values[second]])
    })
}
