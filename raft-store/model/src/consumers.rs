//! Named consumers of the change feed. Each is leased to one worker at a time.

use rowlock_proto::error_code::ErrorCode;

use crate::data::{Consumer, ConsumerRequest, Consumers, Model, Response, refuse};

const CONSUMERS_MAX: usize = 64;

fn find(all: &mut [Consumer], name: u8) -> Option<&mut Consumer> {
    all.iter_mut().find(|consumer| consumer.name == name)
}

impl Model {
    pub(super) fn apply_consumer(&mut self, request: &ConsumerRequest) -> Response {
        let (now, grace_ms) = (self.clock_ms, 2 * self.bound_ms);
        let Consumers { all, leases, registered, removed } = &mut self.consumers;
        match *request {
            ConsumerRequest::Register { key, name, after, newest } => {
                if let Some(consumer) = find(all, name) {
                    registered.push((key, name));
                    return Response::Consumer(consumer.clone());
                }
                if key != 0 && registered.contains(&(key, name)) {
                    return refuse(ErrorCode::ConsumerNotFound);
                }
                if after.is_some_and(|after| after > newest) {
                    return Response::Refused(ErrorCode::ConsumerPositionAhead, Vec::new(), newest);
                }
                if all.len() == CONSUMERS_MAX {
                    let code = ErrorCode::ConsumerLimitReached;
                    return Response::Refused(code, Vec::new(), CONSUMERS_MAX as u64);
                }
                let consumer =
                    Consumer { name, position: after.unwrap_or(newest + 1), lease: None };
                all.push(consumer.clone());
                registered.push((key, name));
                Response::Consumer(consumer)
            }
            ConsumerRequest::Lease { name, worker, ttl_ms } => {
                let Some(consumer) = find(all, name) else {
                    return refuse(ErrorCode::ConsumerNotFound);
                };
                let live = consumer.lease.filter(|&(_, _, until_ms)| until_ms + grace_ms > now);
                let (number, at_least_ms) = match live {
                    Some((holder, _, until_ms)) if holder != worker => {
                        let code = ErrorCode::ConsumerLeased;
                        return Response::Refused(code, Vec::new(), until_ms + grace_ms);
                    }
                    Some((_, number, until_ms)) => (number, until_ms),
                    None => {
                        *leases += 1;
                        (*leases, 0)
                    }
                };
                consumer.lease = Some((worker, number, (now + ttl_ms).max(at_least_ms)));
                Response::Consumer(consumer.clone())
            }
            ConsumerRequest::Acknowledge { name, worker, lease, revision, newest } => {
                let Some(consumer) = find(all, name) else {
                    return refuse(ErrorCode::ConsumerNotFound);
                };
                if consumer
                    .lease
                    .is_none_or(|(holder, number, _)| (holder, number) != (worker, lease))
                {
                    return refuse(ErrorCode::ConsumerFenced);
                }
                if revision > newest {
                    return Response::Refused(ErrorCode::ConsumerPositionAhead, Vec::new(), newest);
                }
                consumer.position = consumer.position.max(revision);
                Response::Consumer(consumer.clone())
            }
            ConsumerRequest::Yield { name, worker, lease } => {
                if let Some(consumer) = find(all, name)
                    && consumer
                        .lease
                        .is_some_and(|(holder, number, _)| (holder, number) == (worker, lease))
                {
                    consumer.lease = None;
                }
                Response::Done
            }
            ConsumerRequest::Unregister { key, name } => {
                if key == 0 || !removed.contains(&(key, name)) {
                    all.retain(|consumer| consumer.name != name);
                    removed.push((key, name));
                }
                Response::Done
            }
        }
    }
}
