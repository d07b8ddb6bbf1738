# API servers that grow and shrink with the crowd, for nodes that run outside Kubernetes (docs/operate/install.md).
#
# Make the keys and certificates once, and give them to the servers:
#   kubectl create secret generic rowlock-api --from-file=token.key --from-file=ticket.key --from-file=webhook.key \
#     --from-file=stripe.key --from-file=stripe-webhook.secret --from-file=smtp.password \
#     --from-file=ca.crt --from-file=api.crt --from-file=api.key
# Logos and posters are kept in a bucket. Outside AWS, add AWS_ENDPOINT_URL:
#   kubectl create secret generic rowlock-pictures --from-literal=AWS_ACCESS_KEY_ID=… \
#     --from-literal=AWS_SECRET_ACCESS_KEY=… --from-literal=AWS_REGION=…
# Then set the image, the addresses, the bucket, the publishable key and the sender below.
image: {tag: latest}
cluster:
  endpoints: ["10.0.0.1:6800", "10.0.0.2:6800", "10.0.0.3:6800"]
node: {enabled: false}
rowctl: {enabled: false}
api:
  payment: [stripe]
  publicUrl: https://tickets.example
  trustedProxies: [10.0.0.0/8]
  pictures: {bucket: "s3://REPLACE/pictures", secretName: rowlock-pictures}
  settings:
    stripe-key-file: /keys/stripe.key
    stripe-publishable-key: pk_live_REPLACE
    stripe-webhook-secret-file: /keys/stripe-webhook.secret
    smtp-url: smtps://tickets@mail.example
    smtp-password-file: /keys/smtp.password
    mail-from: Tickets <tickets@tickets.example>
    proof-of-work-from: 1000
  autoscaling: {enabled: true, streamsPerServer: 5000}
