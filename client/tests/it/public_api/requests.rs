//! Requests of several commands.

use rowlock_client::transport::requests;

use super::*;

implements! {
    requests::Attempt: [Clone, Debug, Send, Sync, Unpin];
}

constants! {
    requests::OUTCOME_BYTES_MAX: usize;
}

functions! { requests::Attempt:
    async begin(client: &Client, home: Slot, request: RequestKey) -> Result<requests::Attempt, Error>;
    fn unrecorded() -> requests::Attempt;
    fn without_record(it: &requests::Attempt) -> requests::Attempt;
    fn current() -> Option<requests::Attempt>;
    async scope[T](attempt: Option<requests::Attempt>, work: impl Future<Output = T> + Send) -> T;
    fn outcome(it: &requests::Attempt) -> Option<&[u8]>;
    fn has_applied(it: &requests::Attempt, key: RequestKey) -> bool;
    fn is_resumed(it: &requests::Attempt) -> bool;
    fn is_overtaken(it: &requests::Attempt, later: &requests::Attempt) -> bool;
    fn is_replay(it: &requests::Attempt) -> bool;
    fn may_have_effect(it: &requests::Attempt) -> bool;
    async finish(it: &requests::Attempt, client: &Client, outcome: Vec<u8>) -> Result<(), Error>;
}

implements! {
    doors::RecordedScan: [Clone, Debug, Default, PartialEq, Eq, Send, Sync, Unpin];
}

functions! { Client:
    fn for_attempt(it: &Client, attempt: Option<requests::Attempt>) -> Client;
    fn attempt(it: &Client) -> Option<&requests::Attempt>;
    async has_hold(it: &Client, event: EventId, user: UserId, key: RequestKey) -> Result<Answered<bool>, Error>;
    async recorded_scans(it: &Client, id: BookingId, key: RequestKey) -> Result<Answered<Vec<doors::RecordedScan>>, Error>;
}

public_fields! {
    doors::RecordedScan { place: u32, is_seat: bool, index: u32, ticket_type: String, door: String, at_ms: u64 }
}
