//! Requests of named consumers, sent to both the inventory and the model.

use rowlock_types::consumers::Lease;
use rowlock_types::{ConsumerCommand, ConsumerView};

use super::ops::{op, with_time_steps};
use super::*;

/// A consumer operation whose revision and lease are relative to the current state.
#[derive(Clone, Debug)]
pub(super) enum ConsumerOp {
    /// Registers a consumer that starts `back` revisions before the newest one, or at the newest if `back` is `None`.
    Register {
        name: u8,
        back: Option<i64>,
    },
    Lease {
        name: u8,
        worker: u8,
        ttl_ms: u64,
    },
    /// An acknowledgement. It usually names the latest lease and its holder, and sometimes a wrong one.
    Acknowledge {
        name: u8,
        worker: Option<u8>,
        off_by: u64,
        back: i64,
    },
    Yield {
        name: u8,
        worker: Option<u8>,
        off_by: u64,
    },
    Unregister {
        name: u8,
    },
}

pub(super) fn consumer_op() -> impl Strategy<Value = ConsumerOp> {
    let name = || 0_u8..3;
    let worker = || prop_oneof![4 => Just(None), 1 => (0_u8..2).prop_map(Some)];
    let off_by = || prop_oneof![4 => Just(0_u64), 1 => Just(1)];
    prop_oneof![
        4 => (name(), prop_oneof![2 => Just(None), 1 => (-1_i64..5).prop_map(Some)])
            .prop_map(|(name, back)| ConsumerOp::Register { name, back }),
        8 => (name(), 0_u8..2, prop_oneof![Just(1_000_u64), Just(3_000)])
            .prop_map(|(name, worker, ttl_ms)| ConsumerOp::Lease { name, worker, ttl_ms }),
        8 => (name(), worker(), off_by(), -1_i64..5)
            .prop_map(|(name, worker, off_by, back)| {
                ConsumerOp::Acknowledge { name, worker, off_by, back }
            }),
        2 => (name(), worker(), off_by())
            .prop_map(|(name, worker, off_by)| ConsumerOp::Yield { name, worker, off_by }),
        1 => name().prop_map(|name| ConsumerOp::Unregister { name }),
    ]
}

/// Histories of a few consumers, mixed with other operations.
pub(super) fn consumer_history() -> BoxedStrategy<Vec<(i64, Op)>> {
    with_time_steps(prop_oneof![4 => consumer_op().prop_map(Op::Consumer), 1 => op()])
}

impl Harness {
    pub(super) fn resolve_consumer(&self, op: ConsumerOp) -> Request {
        let newest = self.revision;
        // With so few keys, some requests are late copies. Zero stands for no key.
        let key = newest % 3;
        let lease_of = |name: u8, worker: Option<u8>, off_by: u64| {
            let consumer = self.model.consumers.all.iter().find(|consumer| consumer.name == name);
            let (holder, number, _) = consumer.and_then(|it| it.lease).unwrap_or((0, 1, 0));
            (worker.unwrap_or(holder), number.saturating_sub(off_by))
        };
        Request::Consumer(match op {
            ConsumerOp::Register { name, back } => {
                let after = back.map(|back| newest.saturating_add_signed(-back));
                ConsumerRequest::Register { key, name, after, newest }
            }
            ConsumerOp::Lease { name, worker, ttl_ms } => {
                ConsumerRequest::Lease { name, worker, ttl_ms }
            }
            ConsumerOp::Acknowledge { name, worker, off_by, back } => {
                let (worker, lease) = lease_of(name, worker, off_by);
                let revision = newest.saturating_add_signed(-back);
                ConsumerRequest::Acknowledge { name, worker, lease, revision, newest }
            }
            ConsumerOp::Yield { name, worker, off_by } => {
                let (worker, lease) = lease_of(name, worker, off_by);
                ConsumerRequest::Yield { name, worker, lease }
            }
            ConsumerOp::Unregister { name } => ConsumerRequest::Unregister { key, name },
        })
    }

    pub(super) fn compare_consumers(&self) {
        let mut all = self.model.consumers.all.clone();
        all.sort_by_key(|consumer| consumer.name);
        let actual: Vec<Consumer> = self.state.consumers().iter().map(consumer).collect();
        assert_eq!(actual, all);
    }
}

fn consumer_name(name: u8) -> String {
    format!("consumer-{name}")
}

fn holder(worker: u8) -> String {
    format!("api-{worker}")
}

fn number_in_name(name: &str) -> u8 {
    name.rsplit('-').next().unwrap().parse().unwrap()
}

pub(super) fn consumer(view: &ConsumerView) -> Consumer {
    let lease = |lease: &Lease| (number_in_name(&lease.holder), lease.number, lease.until_ms);
    let (position, lease) = (view.position, view.lease.as_ref().map(lease));
    Consumer { name: number_in_name(&view.name), position, lease }
}

pub(super) fn key(request: &ConsumerRequest) -> u64 {
    match *request {
        ConsumerRequest::Register { key, .. } | ConsumerRequest::Unregister { key, .. } => key,
        ConsumerRequest::Lease { .. }
        | ConsumerRequest::Acknowledge { .. }
        | ConsumerRequest::Yield { .. } => 0,
    }
}

pub(super) fn command(request: ConsumerRequest) -> CommandKind {
    CommandKind::Consumer(match request {
        ConsumerRequest::Register { name, after, .. } => {
            ConsumerCommand::Register { name: consumer_name(name), after }
        }
        ConsumerRequest::Lease { name, worker, ttl_ms } => {
            ConsumerCommand::Lease { name: consumer_name(name), holder: holder(worker), ttl_ms }
        }
        ConsumerRequest::Acknowledge { name, worker, lease, revision, .. } => {
            ConsumerCommand::Acknowledge {
                name: consumer_name(name),
                holder: holder(worker),
                lease,
                revision,
            }
        }
        ConsumerRequest::Yield { name, worker, lease } => {
            ConsumerCommand::Yield { name: consumer_name(name), holder: holder(worker), lease }
        }
        ConsumerRequest::Unregister { name, .. } => {
            ConsumerCommand::Unregister { name: consumer_name(name) }
        }
    })
}
