//! Waiting rooms: their types, commands, queries and changes.

use bytes::Bytes;
use rowlock_proto::v1::command::Kind;
use rowlock_proto::v1::query::Kind as Query;
use rowlock_proto::v1::query_reply::Kind as Found;
use rowlock_proto::v1::queue_command::Kind as Ask;
use rowlock_proto::v1::reply::Kind as Reply;
use rowlock_proto::{EventId, UserId, v1};
pub use rowlock_types::waiting_room::{
    Admission, Phase as QueuePhase, QueuePlace, QueueRules, Standing as QueueStanding,
};

use crate::model::error::Error;
use crate::model::types::Answered;
pub use crate::model::types::changes::{PassEnd, QueueChange, QueueEntry};
use crate::transport::calls::commands;
use crate::transport::client::Client;
use crate::transport::wire::{FromWire, IntoWire, case, done};

#[derive(Clone, Debug, PartialEq, Eq, FromWire)]
#[wire(message = Queue)]
#[non_exhaustive]
pub struct Queue {
    pub event: EventId,
    pub rules: QueueRules,
    pub phase: QueuePhase,
    /// Entries in the draw.
    pub drawn: u32,
    /// Empty: not fixed yet.
    pub public_value: Vec<u8>,
    pub secret: Option<[u8; 32]>,
    pub seed: Option<[u8; 32]>,
    /// Entries that were ever made.
    pub entries: u32,
    pub waiting: u32,
    pub shopping: u32,
    pub admitted: u64,
}

impl Client {
    commands! {
        principal: UserId;

        /// Opens the event's waiting room: from now on, holds need a pass.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn open_queue(event: EventId, rules: QueueRules) -> () {
            command(event, Ask::Open(rules.into_wire()))
        } => done;

        /// Changes how users are admitted, from now on; pauses and resumes it.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn set_queue_admission(event: EventId, admission: Admission) -> () {
            command(event, Ask::SetAdmission(admission.into_wire()))
        } => done;

        /// Enters `principal` in the waiting room. A repeated call returns the same place.
        ///
        /// Rights: acts for `principal`, whom the caller must have authenticated.
        pub async fn join_queue(event: EventId) -> QueuePlace {
            command(event, Ask::Join(v1::Done {}))
        } => case!(Reply::QueuePlace);

        /// Gives up the place or the pass of `principal`.
        ///
        /// Rights: acts for `principal`, whom the caller must have authenticated.
        pub async fn leave_queue(event: EventId) -> QueuePlace {
            command(event, Ask::Leave(v1::Done {}))
        } => case!(Reply::QueuePlace);

        /// Fixes the public value of the draw, once, after entries have closed.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn fix_public_value(event: EventId, value: &[u8]) -> () {
            command(event, Ask::FixPublicValue(Bytes::copy_from_slice(value)))
        } => done;

        /// Reveals the secret of the draw, after the public value was fixed. This settles the order.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn reveal_secret(event: EventId, secret: [u8; 32]) -> () {
            command(event, Ask::Reveal(secret.into_wire()))
        } => done;

        /// Closes the event's waiting room: holds no longer need a pass.
        ///
        /// Rights: the cluster checks none; the caller must.
        pub async fn close_queue(event: EventId) -> () {
            command(event, Ask::Close(v1::Done {}))
        } => done;
    }

    /// Returns the waiting room of an event: its rules, its draw and how many wait.
    pub async fn queue(&self, event: EventId) -> Result<Answered<Queue>, Error> {
        let kind = Query::GetQueue(v1::GetQueue { event: event.into_wire() });
        self.read(event.slot(), kind, case!(Found::Queue)).await
    }

    /// Returns a user's place. With `stale`, any replica may answer, because waiting users ask often.
    pub async fn queue_place(
        &self,
        event: EventId,
        user: UserId,
        stale: bool,
    ) -> Result<Answered<QueuePlace>, Error> {
        let user = user.into_wire();
        let kind = Query::GetQueuePlace(v1::GetQueuePlace { event: event.into_wire(), user });
        self.query(event.slot(), stale, kind, case!(Found::QueuePlace)).await
    }
}

fn command(event: EventId, ask: Ask) -> Kind {
    Kind::Queue(v1::QueueCommand { event: event.into_wire(), kind: Some(ask) })
}
