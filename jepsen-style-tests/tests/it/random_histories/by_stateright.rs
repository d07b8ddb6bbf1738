//! A third opinion: the search of stateright's linearizability tester, on the model of `brute`.

use rowlock_jepsen_base::history::Operation;
use stateright::semantics::{ConsistencyTester as _, LinearizabilityTester, SequentialSpec};

use super::brute::{Item, World, slots};

/// An event in the form that stateright needs. Operations include their answers, so the model only returns whether
/// they can have happened now.
#[derive(Clone, Default, Debug)]
struct Event<'a> {
    world: World,
    of: std::marker::PhantomData<&'a ()>,
}

impl<'a> SequentialSpec for Event<'a> {
    type Op = Item<'a>;
    type Ret = bool;

    fn invoke(&mut self, item: &Item<'a>) -> bool {
        self.world.take(*item)
    }
}

/// True if stateright finds an order that explains every answer.
pub(crate) fn explained(operations: &[Operation]) -> bool {
    let slots = slots(operations);
    let begins = slots.iter().enumerate().map(|(slot, it)| (it.from, false, slot));
    let ends = slots.iter().enumerate().filter_map(|(slot, it)| Some((it.to?, true, slot)));
    let mut moments: Vec<(u64, bool, usize)> = begins.chain(ends).collect();
    // An operation that begins as another ends may have come before it.
    moments.sort_unstable();
    let mut tester = LinearizabilityTester::new(Event::default());
    for (_, is_end, slot) in moments {
        let told = if is_end {
            tester.on_return(slot, true)
        } else {
            tester.on_invoke(slot, slots[slot].item)
        };
        told.expect("each has a thread of its own");
    }
    tester.is_consistent()
}
