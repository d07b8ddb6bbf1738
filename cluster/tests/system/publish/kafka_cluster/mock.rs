//! librdkafka's mock cluster with three brokers, and kcat as its consumer.

use std::io::{BufRead as _, BufReader, PipeReader};
use std::process::Command;

use rowlock_cluster_base::socket::Server;
use rowlock_testing::Process;
use serde_json::{Map, Value, json};

use super::super::read_back;

pub(super) const TOPIC: &str = "rowlock";

/// At first, the topic has six partitions. Broker 1 leads 0 and 3, broker 2 leads 1 and 4, and broker 3 leads 2 and 5.
pub(super) struct MockCluster {
    process: Process,
    answers: BufReader<PipeReader>,
    addresses: String,
    partitions: u32,
}

impl MockCluster {
    pub(super) fn start() -> Self {
        let (reader, writer) = std::io::pipe().unwrap();
        let mut command = Command::new("../.ci/servers/message-broker");
        command.args(["kafka-cluster", "3"]);
        let mut cluster = Self {
            process: Process::with_stdout(command, writer),
            answers: BufReader::new(reader),
            addresses: String::new(),
            partitions: 0,
        };
        cluster.addresses = cluster.next_line();
        cluster.create_topic(6);
        cluster
    }

    fn next_line(&mut self) -> String {
        let mut line = String::new();
        if self.answers.read_line(&mut line).unwrap() == 0 {
            // The program is ending, and this shows its error once it has.
            self.process.ready(|_| false);
        }
        line.trim_end().to_owned()
    }

    /// Runs a command of `.ci/servers/kafka_cluster.py`, and returns its answer.
    pub(super) fn run(&mut self, command: &str) -> String {
        self.process.write(&format!("{command}\n"));
        self.next_line()
    }

    pub(super) fn create_topic(&mut self, partitions: u32) {
        self.run(&format!("topic {TOPIC} {partitions}"));
        self.partitions = partitions;
    }

    /// Returns the address at which a broker listens. Ids count from 1.
    pub(super) fn broker(&self, id: usize) -> Server {
        Server::parse(self.addresses.split(',').nth(id - 1).unwrap(), 0).unwrap()
    }

    /// Makes `broker` the leader of all partitions.
    pub(super) fn move_leaders(&mut self, broker: u32) {
        for partition in 0..self.partitions {
            self.run(&format!("leader {TOPIC} {partition} {broker}"));
        }
    }

    /// Returns all records, those of a partition in order. Fails if a checksum is wrong, or if librdkafka would have
    /// chosen another partition for a key.
    pub(super) fn read(&mut self) -> Vec<Value> {
        let mut records = Vec::new();
        for record in read_back(&["kcat", &self.addresses, TOPIC]) {
            let key = record["key"].as_str().unwrap();
            let expected = self.run(&format!("partition_of {key} {}", self.partitions));
            assert_eq!(record["partition"].to_string(), expected, "the partition of {key}");

            // kcat lists names and values in turn.
            let (pairs, _) = record["headers"].as_array().unwrap().as_chunks::<2>();
            let headers: Map<String, Value> = pairs
                .iter()
                .map(|[name, value]| (name.as_str().unwrap().to_owned(), value.clone()))
                .collect();
            let event: Value = serde_json::from_str(record["payload"].as_str().unwrap()).unwrap();
            let partition = &record["partition"];
            records.push(
                json!({"key": key, "partition": partition, "headers": headers, "event": event}),
            );
        }
        records
    }
}
