//! The models again, searched by stateright: a second opinion on what [`super::explore()`] says.
//!
//! Owns: the adapter from a [`Model`] to stateright. Must not: search, or know what is modelled.
//!
//! Termination is not checked here: stateright does not detect cycles.

use stateright::{Checker as _, HasDiscoveries, Model as _, Path, Property};

use super::explore::{Broken, Explored, Model};

const NEVER: &str = "no promise is broken on the way";
const LAST: &str = "every final state is valid";

#[derive(Debug)]
struct Shown<M>(M);

impl<M: Model> Shown<M> {
    /// Returns the promise that `state` breaks, if it is the end of a path.
    fn bad_end(&self, state: &M::State) -> Option<&'static str> {
        let goes_on = |action: &M::Action| {
            self.0.is_sure(state, action) && self.0.next(state, action) != *state
        };
        if self.0.actions(state).iter().any(goes_on) { None } else { self.0.end(state).err() }
    }
}

impl<M: Model> stateright::Model for Shown<M> {
    type State = M::State;
    type Action = M::Action;

    fn init_states(&self) -> Vec<M::State> {
        vec![self.0.start()]
    }
    fn actions(&self, state: &M::State, actions: &mut Vec<M::Action>) {
        actions.extend(self.0.actions(state));
    }
    fn next_state(&self, last: &M::State, action: M::Action) -> Option<M::State> {
        let next = self.0.next(last, &action);
        (next != *last).then_some(next)
    }
    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(NEVER, |shown, state| shown.0.broken(state).is_none()),
            Property::always(LAST, |shown, state| shown.bad_end(state).is_none()),
        ]
    }
}

/// Visits every state until a promise is broken, or until `steps_max` steps or a few more. Ends are not counted.
pub fn explore<M>(model: M, steps_max: usize) -> Explored
where
    M: Model + Send + Sync + 'static,
    M::State: Send + Sync + 'static,
{
    let builder = Shown(model).checker().target_state_count(steps_max);
    let checker = builder.finish_when(HasDiscoveries::Any).spawn_bfs().join();
    let Shown(model) = checker.model();
    let way = checker.discoveries().into_values().min_by_key(|way| way.clone().into_vec().len());
    let broken = way.map(|way: Path<M::State, M::Action>| {
        let last = way.last_state();
        let promise = model.broken(last).or_else(|| checker.model().bad_end(last));
        let steps = way.clone().into_vec();
        let steps = steps.iter().filter_map(|(state, action)| Some((state, action.as_ref()?)));
        Broken {
            promise: promise.unwrap_or(NEVER),
            way: steps.map(|(state, action)| model.tell(state, action)).collect(),
        }
    });
    Explored {
        states: checker.unique_state_count(),
        // stateright counts the start state as a step.
        steps: checker.state_count().saturating_sub(1),
        depth: u32::try_from(checker.max_depth()).unwrap_or(u32::MAX),
        cut_short: broken.is_none() && checker.state_count() >= steps_max,
        broken,
        ..Explored::default()
    }
}
