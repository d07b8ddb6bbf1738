apiVersion: v2
name: rowlock
description: A seat inventory replicated by Raft, and the ticketing platform on it
type: application
version: 0.4.0
appVersion: 0.4.0
# The numbers of a StatefulSet's pods can start at 1 since then.
kubeVersion: ">=1.31.0-0"
