# Three small nodes and one API server in test mode, on a Kubernetes cluster that may have one machine and no zones.
# Add --set-string cluster.id=ID. The ledger of the test payments is lost with the API server's pod.
node:
  spread: {zones: preferred, machines: preferred}
  storage: {size: 5Gi}
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 1Gi}
api:
  replicas: 1
  payment: [sandbox]
  stopDelaySeconds: 0
  resources:
    requests: {cpu: 250m, memory: 256Mi}
