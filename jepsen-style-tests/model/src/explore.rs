//! Exhaustive search through everything that can happen.
//!
//! Owns: visiting each state of a [`Model`] once, the shortest path to a fault, and the check that every path ends.
//! Must not: know what is modelled.
//!
//! Liveness is two questions: does every path end, which is so if there is no cycle, and is each end good? Both are
//! answered exactly, so no fairness is assumed.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Debug;
use std::hash::Hash;
use std::rc::Rc;

/// A system with finitely many states.
pub trait Model {
    type State: Clone + Eq + Hash + Debug;
    type Action: Clone + PartialEq + Debug;

    fn start(&self) -> Self::State;
    /// Returns the actions that can happen next, in an order that depends on the state alone.
    fn actions(&self, state: &Self::State) -> Vec<Self::Action>;
    /// Returns the state after the action. If it is the same state, the action had no effect, and does not count as a
    /// step.
    fn next(&self, state: &Self::State, action: &Self::Action) -> Self::State;
    /// Returns the promise that this state breaks, if any.
    fn broken(&self, state: &Self::State) -> Option<&'static str>;
    /// Returns true if the action eventually happens if nothing else does. Faults don't, nor do people's actions.
    fn is_sure(&self, state: &Self::State, action: &Self::Action) -> bool;
    /// Called for a state after which nothing is sure to happen. Returns the name of this end, or the promise that it
    /// breaks.
    fn end(&self, state: &Self::State) -> Result<&'static str, &'static str>;
    /// Describes a step for people.
    fn tell(&self, _state: &Self::State, action: &Self::Action) -> String {
        format!("{action:?}")
    }
}

/// The promise that a model with an endless path breaks.
pub const ENDS: &str = "every execution terminates";

/// A promise that does not hold, and the shortest path to the state that breaks it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Broken {
    pub promise: &'static str,
    pub way: Vec<String>,
}

/// Result of a search.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Explored {
    pub states: usize,
    /// Transitions from one state to another.
    pub steps: usize,
    /// Steps to the state that is farthest from the start.
    pub depth: u32,
    /// Number of times that each end was reached.
    pub ends: BTreeMap<&'static str, usize>,
    pub broken: Option<Broken>,
    /// The search reached its limit before it had seen everything.
    pub cut_short: bool,
}

struct Visited<M: Model> {
    state: Rc<M::State>,
    depth: u32,
    by: Option<(usize, M::Action)>,
}

/// Visits every state, `states_max` at most, until a promise is broken.
pub fn explore<M: Model>(model: &M, states_max: usize) -> Explored {
    let start = Rc::new(model.start());
    let mut numbers: HashMap<Rc<M::State>, usize> = HashMap::from([(Rc::clone(&start), 0)]);
    let mut visited: Vec<Visited<M>> = vec![Visited { state: start, depth: 0, by: None }];
    // For each state, the end of its successors in `follow`.
    let mut ends_at: Vec<usize> = Vec::new();
    let mut follow: Vec<usize> = Vec::new();
    let mut seen = Explored::default();
    while let Some(Visited { state, depth, .. }) = visited.get(ends_at.len()) {
        let (number, state, depth) = (ends_at.len(), Rc::clone(state), *depth);
        (seen.states, seen.depth) = (number + 1, depth);
        let mut promise = model.broken(&state);
        let mut goes_on = false;
        for action in model.actions(&state) {
            let next = model.next(&state, &action);
            if next == *state {
                continue;
            }
            goes_on |= model.is_sure(&state, &action);
            let found = numbers.len();
            let next = Rc::new(next);
            let next_number = *numbers.entry(Rc::clone(&next)).or_insert(found);
            if next_number == found {
                visited.push(Visited { state: next, depth: depth + 1, by: Some((number, action)) });
            }
            follow.push(next_number);
        }
        ends_at.push(follow.len());
        seen.steps = follow.len();
        if !goes_on {
            match model.end(&state) {
                Ok(end) => *seen.ends.entry(end).or_default() += 1,
                Err(wrong) => promise = promise.or(Some(wrong)),
            }
        }
        if let Some(promise) = promise {
            seen.broken = Some(Broken { promise, way: way_to(model, &visited, number) });
            return seen;
        }
        if visited.len() > states_max {
            seen.cut_short = true;
            return seen;
        }
    }
    seen.broken = circle(&ends_at, &follow).map(|number| {
        let mut way = way_to(model, &visited, number);
        way.push("and so on, in an endless loop".to_owned());
        Broken { promise: ENDS, way }
    });
    seen
}

fn way_to<M: Model>(model: &M, visited: &[Visited<M>], number: usize) -> Vec<String> {
    let mut way = Vec::new();
    let mut by = visited[number].by.as_ref();
    while let Some((before, action)) = by {
        let before = &visited[*before];
        way.push(model.tell(&before.state, action));
        by = before.by.as_ref();
    }
    way.reverse();
    way
}

/// Returns a state that is on a cycle, found by depth-first search.
fn circle(ends_at: &[usize], follow: &[usize]) -> Option<usize> {
    #[derive(Clone, Copy, PartialEq, Eq)]
    enum Mark {
        New,
        OnTheWay,
        Done,
    }
    let first = |state: usize| state.checked_sub(1).map_or(0, |before| ends_at[before]);
    let mut marks = vec![Mark::New; ends_at.len()];
    let mut way = vec![(0, 0)];
    while let Some((state, next)) = way.last_mut() {
        marks[*state] = Mark::OnTheWay;
        if *next == ends_at[*state] {
            marks[*state] = Mark::Done;
            way.pop();
            continue;
        }
        let after = follow[*next];
        *next += 1;
        match marks[after] {
            Mark::New => way.push((after, first(after))),
            Mark::OnTheWay => return Some(after),
            Mark::Done => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Steps between numbers: 9 breaks a promise, 7 is a bad end, and a step to 5 may never happen.
    struct Steps(&'static [(u8, u8)]);

    impl Model for Steps {
        type State = u8;
        type Action = u8;

        fn start(&self) -> u8 {
            0
        }
        fn actions(&self, state: &u8) -> Vec<u8> {
            self.0.iter().filter(|(from, _)| from == state).map(|(_, to)| *to).collect()
        }
        fn next(&self, _state: &u8, action: &u8) -> u8 {
            *action
        }
        fn broken(&self, state: &u8) -> Option<&'static str> {
            (*state == 9).then_some("never 9")
        }
        fn is_sure(&self, _state: &u8, action: &u8) -> bool {
            *action != 5
        }
        fn end(&self, state: &u8) -> Result<&'static str, &'static str> {
            if *state == 7 { Err("7 is no end") } else { Ok("ended") }
        }
    }

    fn broken(steps: &'static [(u8, u8)]) -> Option<(&'static str, Vec<String>)> {
        explore(&Steps(steps), 100).broken.map(|broken| (broken.promise, broken.way))
    }

    fn way(steps: &[&str]) -> Vec<String> {
        steps.iter().map(|&step| step.to_owned()).collect()
    }

    #[test]
    fn every_state_is_visited_once() {
        let seen = explore(&Steps(&[(0, 1), (0, 2), (1, 3), (2, 3), (3, 3), (3, 4)]), 100);
        assert_eq!((seen.states, seen.steps, seen.depth), (5, 5, 3));
        assert_eq!(seen.ends, BTreeMap::from([("ended", 1)]));
        assert_eq!((seen.broken, seen.cut_short), (None, false));
        assert!(explore(&Steps(&[(0, 1), (1, 2), (2, 3)]), 2).cut_short);
    }

    #[test]
    fn violation_is_found_by_the_shortest_path() {
        let steps = &[(0, 1), (1, 2), (2, 9), (0, 3), (3, 9)];
        assert_eq!(broken(steps), Some(("never 9", way(&["3", "9"]))));
        assert_eq!(broken(&[(0, 1), (0, 7)]), Some(("7 is no end", way(&["7"]))));
    }

    #[test]
    fn nothing_waits_for_what_may_never_come() {
        let steps = &[(0, 7), (7, 5)];
        assert_eq!(broken(steps), Some(("7 is no end", way(&["7"]))));
        assert_eq!(broken(&[(0, 7), (7, 4)]), None);
    }

    #[test]
    fn cycle_is_not_termination() {
        let endless = way(&["1", "and so on, in an endless loop"]);
        assert_eq!(broken(&[(0, 1), (1, 2), (2, 1), (2, 4)]), Some((ENDS, endless)));
    }
}
