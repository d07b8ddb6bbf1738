//! Kafka, and all brokers that speak its protocol. A topic's partitions keep their records in order. The subject of an
//! event decides its partition: the one that Kafka's Java client chooses for this key.
//!
//! Owns: sending and retrying (`producer`), the batches that wait for each partition (`queues`), the cluster's brokers
//! and leaders (`cluster`), the connection to one broker (`connection`), and the login with a password (`scram`).
//!
//! Invariants:
//! - Each partition has one batch in flight, and the next one only follows when all in-sync replicas have it. A batch
//!   may be stored twice, but the first copies of a partition's records are in order.
//! - A failure of one partition does not send the records of another again.

mod cluster;
mod connection;
mod failure;
mod producer;
mod queues;
pub mod scram;

pub use self::producer::Producer;
pub use self::queues::hash;
pub use self::scram::Mechanism;
use super::Access;

/// Default port of Kafka.
pub const PORT: u16 = 9092;

/// A Kafka cluster, and the form that events have in it.
#[derive(Clone, Debug)]
pub struct Kafka {
    pub access: Access,
    /// Mechanism for a login with a password.
    pub mechanism: Mechanism,
    pub topics: Topics,
    /// A record's value is the event's data alone, and its attributes are headers.
    pub flat: bool,
}

#[derive(Clone, Debug)]
pub enum Topics {
    One(String),
    /// Each type of event has a topic, which is named by the prefix and the type.
    PerType {
        prefix: String,
    },
}
