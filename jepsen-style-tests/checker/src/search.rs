//! The search for an order of operations that explains what was answered.
//!
//! Owns: Wing and Gong's search with Lowe's memoisation, over any [`Model`]. Must not: know what an
//! operation does.
//!
//! An operation with a known answer must take effect between its invocation and its return. One whose outcome is
//! unknown may take effect at any time after its invocation, or never. In [`SearchOrder::Log`] the answered operations
//! are tried in the order of the shard's log. Operations with an unknown outcome may come anywhere, and those whose
//! answer may repeat an earlier one may come before their place.
//!
//! An answer that fits the current state and changes nothing is placed at once, without alternatives: if an order with
//! that answer at a later point explains the rest, so does the order with it here.
//!
//! Invariants:
//! - The verdict does not depend on the order in which operations are handed in.
//! - A search that runs out of its budget says so; it never guesses.

use std::collections::HashSet;

use rowlock_jepsen_base::history::Place;

/// Orders of the answered operations to try.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SearchOrder {
    /// Every order that real time allows.
    RealTime,
    /// The order of [`Span::place`] alone.
    Log,
}

/// When an operation ran, and where the log says it took effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Span {
    pub invoke_ns: u64,
    /// `None`: the outcome is unknown.
    pub return_ns: Option<u64>,
    pub place: Place,
    /// True if the answer may repeat an earlier one: the effect came at `place` or before.
    pub early: bool,
}

/// A sequential specification.
pub trait Model {
    type State: Clone;

    fn spans(&self) -> &[Span];
    fn start(&self) -> Self::State;
    /// Returns the state after operation `op`, if an effect no later than `before_ns` can explain its answer in
    /// `state`.
    fn step(&self, state: &Self::State, op: usize, before_ns: u64) -> Option<Self::State>;
    /// Equal states have equal fingerprints. Different ones collide with a probability of 2^-128.
    fn fingerprint(&self, state: &Self::State) -> u128;
}

/// Result of the search.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Verdict<S> {
    /// There is an order.
    Explained,
    /// There is none. The longest order was `placed`. It led to `state`, in which none of `stuck` could go next.
    Impossible { placed: Vec<usize>, state: S, stuck: Vec<usize> },
    /// The budget ran out.
    Undecided,
}

struct Level<S> {
    state: S,
    /// Fingerprint of the set of placed operations.
    placed: u128,
    candidates: Vec<usize>,
    next: usize,
    /// The operation that led here.
    by: Option<usize>,
    before_ns: u64,
}

/// Hashes a number to 128 bits, so that `^` over the numbers of a set gives a fingerprint of the set.
pub fn scatter(number: u64) -> u128 {
    let low = rowlock_proto::shard::mix64(number.wrapping_add(0x9e37_79b9_7f4a_7c15));
    let high = rowlock_proto::shard::mix64(low ^ number.rotate_left(32) ^ 0xd1b5_4a32_d192_ed03);
    (u128::from(high) << 64) | u128::from(low)
}

/// Looks for an order, visiting at most `budget` states.
pub fn search<M: Model>(model: &M, order: SearchOrder, budget: usize) -> Verdict<M::State> {
    let spans = model.spans();
    let mut known: Vec<usize> =
        (0..spans.len()).filter(|&op| spans[op].return_ns.is_some()).collect();
    let mut unknown: Vec<usize> =
        (0..spans.len()).filter(|&op| spans[op].return_ns.is_none()).collect();
    match order {
        SearchOrder::RealTime => known.sort_by_key(|&op| (spans[op].invoke_ns, op)),
        SearchOrder::Log => known.sort_by_key(|&op| (spans[op].place, op)),
    }
    unknown.sort_by_key(|&op| (spans[op].invoke_ns, op));
    let tracks = Tracks { spans, order, known, unknown };

    let mut done = vec![false; spans.len()];
    // All of `known` before this index is placed: the search for candidates begins here.
    let mut placed_known = 0_usize;
    let mut seen: HashSet<u128> = HashSet::new();
    let mut furthest = (Vec::new(), model.start(), Vec::new());
    let (state, placed, by, next) = (model.start(), 0, None, 0);
    let print = model.fingerprint(&state);
    let (candidates, before_ns) = tracks.worth_trying(model, &done, &state, print);
    let mut levels = vec![Level { state, placed, candidates, next, by, before_ns }];
    let mut visited = 0_usize;
    loop {
        if placed_known == tracks.known.len() {
            return Verdict::Explained;
        }
        let depth = levels.len() - 1;
        let (level, before) = levels.split_last_mut().expect("the first level is never removed");
        let Some(&op) = level.candidates.get(level.next) else {
            if depth > furthest.0.len() || furthest.0.is_empty() {
                let placed = before.iter().filter_map(|it| it.by).chain(level.by).collect();
                furthest = (placed, level.state.clone(), level.candidates.clone());
            }
            let Some(op) = level.by else {
                let (placed, state, stuck) = furthest;
                return Verdict::Impossible { placed, state, stuck };
            };
            done[op] = false;
            placed_known -= usize::from(spans[op].return_ns.is_some());
            levels.pop();
            continue;
        };
        level.next += 1;
        let before_ns = match order {
            SearchOrder::RealTime => level.before_ns,
            // Real time is compared with the log elsewhere; here only the operation's own return counts.
            SearchOrder::Log => spans[op].return_ns.unwrap_or(level.before_ns),
        };
        let Some(state) = model.step(&level.state, op, before_ns) else { continue };
        let placed = level.placed ^ scatter(op as u64);
        let print = model.fingerprint(&state);
        // An operation that may never have been done, and changes nothing here, explains nothing: each one would
        // double what is left to try.
        if spans[op].return_ns.is_none() && print == model.fingerprint(&level.state) {
            continue;
        }
        if !seen.insert(placed ^ print.rotate_left(1)) {
            continue;
        }
        visited += 1;
        if visited > budget {
            return Verdict::Undecided;
        }
        done[op] = true;
        placed_known += usize::from(spans[op].return_ns.is_some());
        let (candidates, before_ns) = tracks.worth_trying(model, &done, &state, print);
        let (by, next) = (Some(op), 0);
        levels.push(Level { state, placed, candidates, next, by, before_ns });
    }
}

struct Tracks<'a> {
    spans: &'a [Span],
    order: SearchOrder,
    known: Vec<usize>,
    unknown: Vec<usize>,
}

impl Tracks<'_> {
    /// Returns the candidates, or only one of them if it is a read that fits the current state.
    fn worth_trying<M: Model>(
        &self,
        model: &M,
        done: &[bool],
        state: &M::State,
        print: u128,
    ) -> (Vec<usize>, u64) {
        let (candidates, before_ns) = self.candidates(done);
        let fits = |&&op: &&usize| {
            self.spans[op].return_ns.is_some()
                && model
                    .step(state, op, before_ns)
                    .is_some_and(|after| model.fingerprint(&after) == print)
        };
        match candidates.iter().find(fits).filter(|_| self.order == SearchOrder::RealTime) {
            Some(&op) => (vec![op], before_ns),
            None => (candidates, before_ns),
        }
    }

    /// Returns the operations that may go next, and the latest time at which the next can have taken effect. Answered
    /// operations come first: an unknown one is only worth trying where they do not fit.
    fn candidates(&self, done: &[bool]) -> (Vec<usize>, u64) {
        let mut open = self.known.iter().copied().filter(|&op| !done[op]);
        let mut found = Vec::new();
        let mut before_ns = u64::MAX;
        let return_of = |op: usize| self.spans[op].return_ns.unwrap_or(u64::MAX);
        match self.order {
            SearchOrder::RealTime => {
                for op in open {
                    if self.spans[op].invoke_ns > before_ns {
                        break;
                    }
                    before_ns = before_ns.min(return_of(op));
                    found.push(op);
                }
                found.retain(|&op| self.spans[op].invoke_ns <= before_ns);
                found.sort_by_key(|&op| return_of(op));
            }
            SearchOrder::Log => {
                if let Some(op) = open.next() {
                    before_ns = return_of(op);
                    found.push(op);
                }
            }
        }
        let ahead = found.first().copied();
        let early = self.known.iter().copied().filter(|&op| {
            self.order == SearchOrder::Log && self.spans[op].early && Some(op) != ahead
        });
        let floating = self.unknown.iter().copied().chain(early);
        found.extend(floating.filter(|&op| self.spans[op].invoke_ns <= before_ns && !done[op]));
        (found, before_ns)
    }
}
