//! Commands that only a leader may propose: racing changes of the cluster record, and checksums.
//!
//! Each change names the epoch that it has read from any replica, and appends its own number to the record. So the last
//! record lists all changes that took effect. Simulated nodes don't act on it.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::record::End;
use rowlock_jepsen_workload::driver::RunningWorkload;
use rowlock_proto::{NodeId, ShardId};
use rowlock_types::CommandKind;

use super::calls::OpenCall;
use super::people::{People, Scene};
use crate::coverage::{DONE, REFUSED, REPEATED};
use crate::world::{World, finding};

const SHARD: ShardId = ShardId(0);
const OPERATORS: usize = 2;
const PAUSE_MS: std::ops::Range<u64> = 50..1_500;
const TIMEOUT: Duration = Duration::from_secs(2);

/// The number of a change, and the answers to it and to its repeat.
pub type Change = (u64, [End<()>; 2]);

pub(super) fn open(mut people: People) -> RunningWorkload {
    let changes = Arc::<Mutex<Vec<Change>>>::default();
    for number in 0..OPERATORS {
        let (mut caller, changes) = (people.caller(number, ()), Arc::clone(&changes));
        let world = Arc::clone(&caller.shared.state);
        people.callers.spawn(async move {
            while !caller.is_over() {
                let read =
                    world.nodes().choose(&mut caller.random).and_then(|&id| record(&world, id));
                caller.rest(PAUSE_MS).await;
                let Some((epoch, mut record)) = read else { continue };
                let nonce: u64 = caller.random.random();
                record.extend(nonce.to_be_bytes());
                let change = CommandKind::SetClusterRecord { epoch, record };
                let ends = propose_twice(&caller.shared, change, nonce, &mut caller.random).await;
                lock(&changes).push((nonce, ends));
                let checksum = CommandKind::Checksum { nonce };
                propose_twice(&caller.shared, checksum, nonce, &mut caller.random).await;
            }
        });
    }
    people.ending_with(|scene, _, _| async move {
        let world = &scene.state;
        let newest = world.nodes().into_iter().filter_map(|id| record(world, id)).max();
        let (epoch, bytes) = newest.unwrap_or_default();
        let listed: Vec<u64> =
            bytes.as_chunks().0.iter().copied().map(u64::from_be_bytes).collect();
        if let Err(what) = check(epoch, &listed, &lock(&changes)) {
            world.report(finding(what).with("epoch", &epoch).with("changes", &listed));
        }
        Ok(())
    })
}

/// Returns the epoch and the bytes of a node's record.
fn record(world: &World, id: NodeId) -> Option<(u64, Vec<u8>)> {
    let state = world.running(id)?.1.state(SHARD)?;
    state.read(|it| (it.cluster_record().epoch, it.cluster_record().bytes.clone())).ok()
}

async fn propose_twice(
    scene: &Scene,
    kind: CommandKind,
    number: u64,
    random: &mut StdRng,
) -> [End<()>; 2] {
    let world = &scene.state;
    let (mut ends, mut is_answered) = ([End::Undecided, End::Undecided], false);
    for end in &mut ends {
        let leader = world.members(SHARD).0.choose(random).and_then(|&id| world.running(id));
        let Some((machine, node)) = leader else { continue };
        let proposed = machine.run(node.propose(SHARD, kind.clone(), TIMEOUT));
        let call = OpenCall::begin(&scene.record, "cluster record", kind.code().name(), number);
        *end = End::Unknown;
        let Ok(Some(answer)) = tokio::time::timeout(TIMEOUT, proposed).await else { continue };
        let outcome = if answer.is_ok() { DONE } else { REFUSED };
        world.meter().count(kind.code().name(), if is_answered { REPEATED } else { outcome }, 1);
        is_answered = true;
        *end =
            answer.map_or_else(|it| End::Refused(it.code.as_str().to_owned()), |_| End::Done(()));
        call.end(end.clone().and_then(|()| Some(String::new())));
    }
    ends
}

/// Compares the answers with the changes that the last record has `listed`.
pub fn check(epoch: u64, listed: &[u64], changes: &[Change]) -> Result<(), String> {
    if epoch != listed.len() as u64 {
        return Err(format!("the cluster record has {} changes at epoch {epoch}", listed.len()));
    }
    for (number, ends) in changes {
        let effects = listed.iter().filter(|it| *it == number).count();
        let least = ends.iter().filter_map(End::done).count();
        let most = usize::from(ends.iter().any(End::may_be_done));
        if !(least..=most).contains(&effects) {
            return Err(format!(
                "the cluster record has change {number} {effects} times, after the answers {ends:?}"
            ));
        }
    }
    Ok(())
}
