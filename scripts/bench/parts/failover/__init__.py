"""The parts of `scripts/bench/failover`.

idle.py      kills the leader of one idle shard, and of etcd
loaded.py    kills a leader while three shards are under load
rounds.py    lets the designs take turns, and prints their table
"""
