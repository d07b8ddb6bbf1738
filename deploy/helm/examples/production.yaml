# Six nodes in three zones, which can grow to twelve, and 10 to 500 API servers behind an ingress. Replace every value
# that names something of yours, and add cluster.id.
image:
  repository: registry.example/rowlock
cluster:
  founders: 6
  shards: 12
node:
  replicas: 6
  storage: {size: 500Gi, className: ssd}
  settings: {memory: 16Gi}
  resources:
    requests: {cpu: "4", memory: 16Gi}
    limits: {memory: 16Gi}
api:
  payment: [stripe]
  publicUrl: https://tickets.example
  trustedProxies: [10.0.0.0/8]
  pictures: {bucket: "s3://tickets/pictures", secretName: rowlock-pictures}
  rateLimitStore: {url: "redis://valkey:6379", secretName: valkey}
  settings:
    stripe-key-file: /keys/stripe.key
    stripe-publishable-key: pk_live_REPLACE
    stripe-webhook-secret-file: /keys/stripe-webhook.secret
    smtp-url: smtps://tickets@mail.example
    smtp-password-file: /keys/smtp.password
    mail-from: Tickets <tickets@tickets.example>
    proof-of-work-from: 1000
  ingress: {enabled: true, tlsSecretName: tickets-tls}
  autoscaling: {enabled: true}
# Add `recipient`, with the public key in backup.key.pub.
backup:
  enabled: true
  bucket: s3://tickets-backups/shop
  bucketSecretName: rowlock-backups
  secretName: rowlock-backup-certificate
  settings: {backup-at: "03:00"}
