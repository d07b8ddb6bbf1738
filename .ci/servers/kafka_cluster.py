"""Runs librdkafka's mock cluster: several Kafka brokers on loopback, which fail on command.

    .ci/servers/message-broker kafka-cluster BROKERS

The first line of output has the brokers' addresses, separated by commas. Their ids count from 1. Each line of input is
a command: the name of a public method of `Cluster`, and its arguments. It is answered with one line once it is in
force. A command that fails ends the program, and so does the end of the input.
"""

import ctypes
import sys
from ctypes import c_char_p, c_size_t, c_void_p

PRODUCER = 0
# The API key of Kafka's Produce request.
PRODUCE = 0
# librdkafka's own errors are negative, and Kafka's are positive.
ERROR_CODES = range(-199, 100)


class Cluster:
    def __init__(self, library: str, brokers: int) -> None:
        self._library = ctypes.CDLL(library)
        self._brokers = brokers
        for name in ["conf_new", "new", "mock_cluster_new"]:
            getattr(self._library, f"rd_kafka_{name}").restype = c_void_p
        for name in ["err2name", "mock_cluster_bootstraps"]:
            getattr(self._library, f"rd_kafka_{name}").restype = c_char_p
        self._error_codes = {self._error_name(code): code for code in ERROR_CODES}

        # The mock cluster needs a client to live in. That client connects to nothing, and would say so in its log.
        config = c_void_p(self._library.rd_kafka_conf_new())
        self._library.rd_kafka_conf_set(config, b"log_level", b"4", None, c_size_t(0))
        client = c_void_p(self._library.rd_kafka_new(PRODUCER, config, None, c_size_t(0)))
        self._cluster = c_void_p(self._library.rd_kafka_mock_cluster_new(client, brokers))
        if not self._cluster:
            sys.exit("error: librdkafka could not start its mock cluster")

    def _error_name(self, code: int) -> str:
        return bytes(self._library.rd_kafka_err2name(code)).decode()

    def _call(self, name: str, *arguments: object) -> None:
        code = getattr(self._library, f"rd_kafka_mock_{name}")(self._cluster, *arguments)
        if code != 0:
            sys.exit(f"error: rd_kafka_mock_{name} returned {self._error_name(code)}")

    def addresses(self) -> str:
        return bytes(self._library.rd_kafka_mock_cluster_bootstraps(self._cluster)).decode()

    def topic(self, topic: str, partitions: str) -> None:
        """Creates a topic. Broker 1 leads partition 0, broker 2 the next, and so on in turn."""
        self._call("topic_create", topic.encode(), int(partitions), self._brokers)
        for partition in range(int(partitions)):
            self._call("partition_set_leader", topic.encode(), partition, partition % self._brokers + 1)

    def delete_topic(self, topic: str) -> None:
        self._call("topic_delete", topic.encode())

    def leader(self, topic: str, partition: str, broker: str) -> None:
        """Moves a partition to a broker. With -1, the partition has no leader."""
        self._call("partition_set_leader", topic.encode(), int(partition), int(broker))

    def stale_leaders(self, topic: str, partition: str, *brokers: str) -> None:
        """Makes the next responses with metadata name these leaders, one each, instead of the true one."""
        for broker in brokers:
            self._call("partition_push_leader_response", topic.encode(), int(partition), int(broker), 0)

    def down(self, broker: str) -> None:
        """Closes a broker's connections and its port. Its partitions get no other leader."""
        self._call("broker_set_down", int(broker))

    def up(self, broker: str) -> None:
        self._call("broker_set_up", int(broker))

    def advertise(self, broker: str, port: str) -> None:
        """Changes a broker's port in the metadata. It still listens at its old one."""
        self._library.rd_kafka_mock_broker_set_host_port(self._cluster, int(broker), b"127.0.0.1", int(port))

    def delay(self, broker: str, milliseconds: str) -> None:
        """Delays all responses of a broker."""
        self._call("broker_set_rtt", int(broker), int(milliseconds))

    def broker_errors(self, broker: str, *errors: str) -> None:
        """Makes a broker reject its next Produce requests, each with one of the errors, and store nothing of them.

        Errors have librdkafka's names. _TRANSPORT closes the connection instead of answering.
        """
        for error in errors:
            code, delay_ms = self._error_codes[error], 0
            self._call("broker_push_request_error_rtts", int(broker), PRODUCE, c_size_t(1), code, delay_ms)

    def partition_errors(self, topic: str, partition: str, *errors: str) -> None:
        """Makes a partition reject its next batches, while the other partitions of the same request store theirs."""
        for error in errors:
            code = self._error_codes[error]
            self._call("partition_push_request_errors", topic.encode(), int(partition), PRODUCE, c_size_t(1), code)

    def topic_error(self, topic: str, error: str) -> None:
        """Puts an error into a topic's metadata, until NO_ERROR removes it."""
        self._library.rd_kafka_mock_topic_set_error(self._cluster, topic.encode(), self._error_codes[error])

    def partition_of(self, key: str, partitions: str) -> str:
        """Answers with the partition that librdkafka's murmur2 partitioner chooses for a key."""
        partitioner = self._library.rd_kafka_msg_partitioner_murmur2
        encoded = key.encode()
        return str(partitioner(None, encoded, c_size_t(len(encoded)), int(partitions), None, None))


def main() -> None:
    library, brokers = sys.argv[1:]
    cluster = Cluster(library, int(brokers))
    print(cluster.addresses(), flush=True)

    for line in sys.stdin:
        command, *arguments = line.split()
        print(getattr(cluster, command)(*arguments) or "ok", flush=True)


if __name__ == "__main__":
    main()
