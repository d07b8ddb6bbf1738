# docs/operate/kubernetes.md has the steps of an installation. The chart creates no secrets: it refers to them by name.

# Prefix of all names. By default the release's name, with "-rowlock" unless it contains that.
fullnameOverride: ""
# DNS suffix of the Kubernetes cluster.
clusterDomain: cluster.local

image:
  # Built from deploy/docker/Dockerfile.
  repository: rowlock
  # By default the chart's appVersion. node.imageTag and api.imageTag override it, for an upgrade in two steps.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# For all pods. Any user but root will do: the volumes belong to fsGroup.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

cluster:
  # The first four values are fixed when the cluster is created. A node refuses to start on its data with others.
  # Required: the id that `rowctl cert create-ca` printed, in quotes.
  id: ""
  # Pods 1 to this number create the cluster. All later pods only join it.
  founders: 3
  # 0 means one for each founder. A shard has one leader, so choose as many as the cluster may get nodes.
  shards: 0
  replicasPerShard: 3
  # Lets the founders create an empty cluster on empty volumes. Set it to false once the cluster runs, and for a cluster
  # that a backup is restored into. Changing it restarts nothing.
  bootstrap: true
  # With node.enabled=false: HOST:PORT of some nodes that run elsewhere.
  endpoints: []

node:
  enabled: true
  # Number of pods. It changes no membership: a further pod waits for `rowctl node add`, and the last pod must be drained
  # and removed with rowctl before it goes.
  replicas: 3
  # Pod N is node N, unless rowctl gave it another id: {"3": 5}. Changing this restarts nothing.
  ids: {}
  # A pod's zone is that of its Kubernetes node. Before Kubernetes 1.35 pods don't learn it, so name it here:
  # {"1": zone-a, "2": zone-b}. Changing this restarts nothing.
  zones: {}
  # Secret with ca.crt, and with node-ID.crt and node-ID.key for each node. A node's container gets only its own key.
  secretName: rowlock-node
  # Further flags of rowlock-node, without the dashes: {client-threads: 2}. A node keeps within its memory limit by itself.
  settings: {}
  storage:
    # Kubernetes does not let these change on an existing StatefulSet.
    size: 100Gi
    # By default the default class. It should bind volumes late (WaitForFirstConsumer), or it chooses the zones.
    className: ""
  # `required` leaves a pod pending rather than put it beside another, or on a machine without a zone label.
  spread:
    zones: required
    # The number of zones that `required` needs. With 0, a new cluster needs three, or one for each replica of a shard if
    # those are fewer, and `helm upgrade` keeps the number in force.
    minZones: 0
    machines: required
  # With OnDelete, a pod gets new settings or a new image only when you delete it.
  updateStrategy: RollingUpdate
  # Pause after a restarted node has caught up, before the next one is restarted. Kubernetes before 1.34 ignores it.
  minReadySeconds: 30
  # There is no CPU limit, because a throttled leader delays its shards.
  resources:
    requests: {cpu: "2", memory: 8Gi}
    limits: {memory: 8Gi}
  imageTag: ""
  serviceAccountName: ""
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  env: []

api:
  enabled: true
  # Number of pods, unless autoscaling is enabled.
  replicas: 2
  # Secret with ca.crt, api.crt, api.key, token.key, ticket.key and webhook.key, and with the files that api.settings
  # names. All its files are in /keys.
  secretName: rowlock-api
  # Required: stripe, paypal, sandbox or none. There is no default, so that a shop never runs in test mode by accident.
  payment: []
  # The shop's address, such as https://tickets.example.
  publicUrl: ""
  # Networks of the ingress controller or load balancer, whose X-Forwarded-For is trusted. Required with an ingress, or
  # with an https:// publicUrl.
  trustedProxies: []
  # Logos and posters are kept in a bucket or on a volume. Without either, uploads are refused.
  pictures:
    # s3://BUCKET/PREFIX
    bucket: ""
    # Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and, outside AWS, AWS_ENDPOINT_URL. Not needed if
    # the service account has access.
    secretName: ""
    # An existing PersistentVolumeClaim that all servers can write to (ReadWriteMany).
    claimName: ""
  # Valkey or Redis, in which all servers share the rate limits. Without it, each server counts alone.
  rateLimitStore:
    # redis://[USER@]HOST[:PORT][/DB] or rediss://…, without a password.
    url: ""
    # Secret with the password, and its key there.
    secretName: ""
    secretKey: password
    # For a client certificate, add its files to api.secretName, and name them in settings:
    # {rate-limit-store-cert: /keys/limits.crt, rate-limit-store-key: /keys/limits.key}.
  # Further settings, named as in docs/reference/settings.md: {stripe-key-file: /keys/stripe.key}. The server refuses to start
  # with a name that it does not know. An empty value removes a default, such as that of webhook-key. Rate limits are changed
  # here too: {quota: "shop=50000/1m"}.
  settings: {}
  # Seconds for which a server that stops still accepts connections, while load balancers learn of it.
  stopDelaySeconds: 20
  service:
    type: ClusterIP
    port: 80
    annotations: {}
  ingress:
    # For the host of api.publicUrl.
    enabled: false
    className: ""
    annotations: {}
    # Further host names, such as those of organisations' own shops.
    otherHosts: []
    # Secret with the certificate for all these hosts.
    tlsSecretName: ""
  autoscaling:
    enabled: false
    # A crowd comes faster than servers start: raise the minimum an hour before a large sale.
    minReplicas: 10
    maxReplicas: 500
    # Target, in percent of the requested CPU.
    cpuPercent: 60
    # Target of open seat maps and waiting rooms; a server takes 8,000. It needs prometheus-adapter. 0 turns it off.
    streamsPerServer: 0
  resources:
    requests: {cpu: "1", memory: 1Gi}
    limits: {memory: 2Gi}
  imageTag: ""
  serviceAccountName: ""
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  env: []

# An idle pod in which operators run rowctl, since the nodes' addresses work only inside Kubernetes.
rowctl:
  enabled: true
  # Secret with ca.crt, operator.crt and operator.key.
  secretName: rowlock-operator
  resources:
    requests: {cpu: 10m, memory: 64Mi}
  imageTag: ""
  serviceAccountName: ""
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  # For example the credentials of the bucket with backups.
  env: []

# `rowctl backup run`: archives the log, and makes, verifies and prunes backups.
backup:
  enabled: false
  # The location: s3://BUCKET/PREFIX, or else an existing PersistentVolumeClaim.
  bucket: ""
  claimName: ""
  # Secret with the AWS_ variables, other than that of api.pictures. They must also allow reading api.pictures.bucket.
  bucketSecretName: ""
  # Required: the public keys to encrypt for, as in backup.key.pub.
  recipient: ""
  # Allows backups without a recipient. They are not encrypted, and lack the API servers' keys.
  unencrypted: false
  keepDays: 14
  # Further flags, without the dashes: {backup-every: 6h, backup-at: "03:00"}.
  settings: {}
  # Required: secret with ca.crt, operator.crt and operator.key, from `rowctl cert issue operator backup --scope backup`.
  secretName: ""
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  imageTag: ""
  serviceAccountName: ""
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  env: []
