//! Callers race to claim names. A name gets at most one owner.

use std::collections::BTreeMap;

use rand::RngExt as _;
use rowlock_client::Error;
use rowlock_client::attributes::{AttributePatch, Holder};
use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_checker::record::Call;
use rowlock_proto::UserId;

use super::Caller;

pub(super) async fn step(caller: &mut Caller) -> Result<(), Error> {
    // Old names are tried again, which reveals a lost claim.
    let newest = caller.shared.env.clock.elapsed().as_millis() / 50;
    let name = format!("name-{:06}", caller.random.random_range(0..=newest));
    let (owner, key) = (caller.name(), caller.key());
    let claim = AttributePatch::default().only_if("owner", None).set("owner", &owner);
    let answer = caller.client.set_attributes(Holder::name("claim", &name), claim, UserId(1), key);
    caller.shared.record.call(name, owner, answer, |()| ()).await
}

pub(super) fn check(calls: &[Call<String, ()>]) -> Vec<Violation> {
    let (mut owners, mut found) = (BTreeMap::new(), Vec::new());
    for call in calls.iter().filter(|call| call.end.done().is_some()) {
        if let Some(first) = owners.insert(&call.of, &call.ask) {
            let twice = Violation::new("claims", format!("{} has two owners", call.of));
            found.push(twice.at(call.end_ns).with_state([("owner", first)]));
        }
    }
    found
}
