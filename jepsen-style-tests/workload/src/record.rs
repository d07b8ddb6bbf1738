//! The record of a workload besides the carts: its calls with their start, end and outcome.

use std::fmt::Display;

use rowlock_client::{Answered, Error};
use rowlock_jepsen_base::history::Position;
use rowlock_jepsen_base::history::recorder::{Clock, Recorder};
use rowlock_jepsen_checker::deadline::Way;
use rowlock_jepsen_checker::record::{Call, End, Line};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Lines of any type, which many callers write.
#[derive(Debug)]
pub struct Record(Recorder<serde_json::Value>);

impl Record {
    pub(crate) fn new(recorder: Recorder<serde_json::Value>) -> Self {
        Self(recorder)
    }

    pub fn in_memory(clock: Clock) -> Self {
        Self(Recorder::in_memory(clock))
    }

    pub fn clock(&self) -> Clock {
        self.0.clock()
    }

    /// Flushes the record. Returns an error if any line was not written.
    pub fn close(&self) -> std::io::Result<()> {
        self.0.close()
    }

    pub fn write(&self, line: &impl Serialize) {
        let line = serde_json::to_value(line).expect("the maps of a record have string keys");
        self.0.append(|_| line);
    }

    /// Returns the lines that were kept in memory.
    pub fn entries(&self) -> Vec<serde_json::Value> {
        self.0.entries()
    }

    /// Like [`Self::entries`], but decodes the lines.
    pub fn lines<T: DeserializeOwned>(&self) -> std::io::Result<Vec<T>> {
        Ok(self.0.entries().into_iter().map(serde_json::from_value).collect::<Result<_, _>>()?)
    }

    /// Records a call that has just ended.
    pub fn ended<A: Serialize, T: Serialize>(&self, call: Call<A, T>) {
        self.write(&Line::<A, T, ()>::Call(Call { end_ns: self.clock().now_ns(), ..call }));
    }

    /// Waits for the cluster's answer, records what `shows` extracts from it, and returns it.
    pub fn call<A: Serialize, T: Serialize, V>(
        &self,
        of: impl Display,
        ask: A,
        answer: impl Future<Output = Result<Answered<V>, Error>>,
        shows: impl FnOnce(&V) -> T,
    ) -> impl Future<Output = Result<V, Error>> {
        self.call_by(Way::Cluster, of, ask, answer, shows)
    }

    /// Like [`Self::call`], for a request that was sent by `way`.
    pub async fn call_by<A: Serialize, T: Serialize, V>(
        &self,
        way: Way,
        of: impl Display,
        ask: A,
        answer: impl Future<Output = Result<Answered<V>, Error>>,
        shows: impl FnOnce(&V) -> T,
    ) -> Result<V, Error> {
        let start_ns = self.clock().now_ns();
        let answer = answer.await;
        let call = Call::new(of, ask, end_of(&answer, shows));
        self.ended(Call { start_ns, at: place_of(&answer), way, ..call });
        answer.map(|answered| answered.value)
    }
}

/// Returns the outcome of a call, with what `shows` extracts from its answer.
pub fn end_of<V, T>(answer: &Result<Answered<V>, Error>, shows: impl FnOnce(&V) -> T) -> End<T> {
    match answer {
        Ok(answered) => End::Done(shows(&answered.value)),
        Err(Error::Refused(refusal)) => End::Refused(refusal.code.as_str().to_owned()),
        Err(Error::Unavailable { .. }) => End::Undecided,
        Err(Error::Unknown) => End::Unknown,
    }
}

/// Returns the position of an answer in its shard's history, if it decided anything.
pub fn place_of<T>(answer: &Result<Answered<T>, Error>) -> Option<Position> {
    match answer {
        Ok(answered) => Some(answered.at.into()),
        Err(Error::Refused(refusal)) => refusal.at.as_deref().map(|at| Position::from(*at)),
        Err(Error::Unavailable { .. } | Error::Unknown) => None,
    }
}
