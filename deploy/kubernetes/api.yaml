# API servers that grow and shrink with the crowd. They keep no state, so any number may run. Nodes do: run those as
# services on machines with disks (docs/INSTALL.md), and name them below.
#
# Make the keys and certificates once (docs/INSTALL.md), and give them to the servers:
#   kubectl create secret generic rowlock-api --from-file=token.key --from-file=ticket.key --from-file=webhook.key \
#     --from-file=stripe.key --from-file=stripe-webhook.secret --from-file=smtp.password \
#     --from-file=ca.crt --from-file=api.crt --from-file=api.key
# Logos and posters are kept in a bucket. Outside AWS, add AWS_ENDPOINT_URL:
#   kubectl create secret generic rowlock-pictures --from-literal=AWS_ACCESS_KEY_ID=… \
#     --from-literal=AWS_SECRET_ACCESS_KEY=… --from-literal=AWS_REGION=…
# Then set the image, the addresses, the bucket, the publishable key and the sender below.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rowlock-api
  labels: {app: rowlock-api}
spec:
  # The autoscaler below sets the number.
  selector:
    matchLabels: {app: rowlock-api}
  strategy:
    rollingUpdate: {maxSurge: 25%, maxUnavailable: 0}
  template:
    metadata:
      labels: {app: rowlock-api}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9100"
    spec:
      # The variables for the service would begin with ROWLOCK_API_, like the server's settings.
      enableServiceLinks: false
      # Stop delay, running requests, and a margin.
      terminationGracePeriodSeconds: 75
      # So that the server, which is not root, can read its keys.
      securityContext: {fsGroup: 1000}
      # One lost machine should not take many of them.
      topologySpreadConstraints:
        - maxSkew: 5
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: rowlock-api}
      containers:
        - name: api
          image: rowlock
          command: [rowlock-api]
          envFrom:
            - secretRef: {name: rowlock-pictures}
          env:
            - {name: ROWLOCK_API_LISTEN, value: "0.0.0.0:8080"}
            - {name: ROWLOCK_API_METRICS_LISTEN, value: "0.0.0.0:9100"}
            - {name: ROWLOCK_API_CLUSTER_ENDPOINTS, value: "10.0.0.1:6800,10.0.0.2:6800,10.0.0.3:6800"}
            - {name: ROWLOCK_API_PUBLIC_URL, value: "https://tickets.example"}
            - {name: ROWLOCK_API_TRUSTED_PROXIES, value: "10.0.0.0/8"}
            - {name: ROWLOCK_API_PICTURES, value: "s3://REPLACE/pictures"}
            - {name: ROWLOCK_API_PAYMENT, value: stripe}
            - {name: ROWLOCK_API_STRIPE_KEY_FILE, value: /keys/stripe.key}
            # Without it the checkout has no card form.
            - {name: ROWLOCK_API_STRIPE_PUBLISHABLE_KEY, value: pk_live_REPLACE}
            - {name: ROWLOCK_API_STRIPE_WEBHOOK_SECRET_FILE, value: /keys/stripe-webhook.secret}
            # Guests get their tickets by email.
            - {name: ROWLOCK_API_SMTP_URL, value: "smtps://tickets@mail.example"}
            - {name: ROWLOCK_API_SMTP_PASSWORD_FILE, value: /keys/smtp.password}
            - {name: ROWLOCK_API_MAIL_FROM, value: "Tickets <tickets@tickets.example>"}
            - {name: ROWLOCK_API_TOKEN_KEY, value: /keys/token.key}
            - {name: ROWLOCK_API_TICKET_KEY, value: /keys/ticket.key}
            - {name: ROWLOCK_API_WEBHOOK_KEY, value: /keys/webhook.key}
            - {name: ROWLOCK_API_TLS_CA, value: /keys/ca.crt}
            - {name: ROWLOCK_API_TLS_CERT, value: /keys/api.crt}
            - {name: ROWLOCK_API_TLS_KEY, value: /keys/api.key}
            # At a peak, people do a small calculation before they enter a waiting room.
            - {name: ROWLOCK_API_PROOF_OF_WORK_FROM, value: "1000"}
            # More than the time between two readiness checks.
            - {name: ROWLOCK_API_STOP_DELAY, value: "20"}
          ports:
            - {name: http, containerPort: 8080}
            - {name: metrics, containerPort: 9100}
          # It runs. Nothing else counts here: a restart would not help where the cluster is silent.
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 3
            failureThreshold: 6
          # It has read all events, and the cluster answers.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 10
            # The server waits up to two seconds for the cluster.
            timeoutSeconds: 3
            failureThreshold: 1
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {memory: 2Gi}
          volumeMounts:
            - {name: keys, mountPath: /keys, readOnly: true}
      volumes:
        - name: keys
          secret: {secretName: rowlock-api, defaultMode: 0440}
---
apiVersion: v1
kind: Service
metadata:
  name: rowlock-api
spec:
  selector: {app: rowlock-api}
  ports:
    - {name: http, port: 80, targetPort: http}
---
# A tenth may be away at a time, whatever is done to the machines.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rowlock-api
spec:
  maxUnavailable: 10%
  selector:
    matchLabels: {app: rowlock-api}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: rowlock-api
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: rowlock-api}
  # A crowd comes faster than servers start: raise the minimum an hour before a large sale.
  minReplicas: 10
  maxReplicas: 500
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: 60}
    # Open pages: a server takes 8,000. Needs prometheus-adapter; without it, delete this one.
    - type: Pods
      pods:
        metric: {name: rowlock_streams}
        target: {type: AverageValue, averageValue: "5000"}
  behavior:
    scaleUp:
      stabilizationWindowSeconds: 0
      policies:
        - {type: Percent, value: 100, periodSeconds: 30}
    # Each server that goes sends its open pages to the others.
    scaleDown:
      stabilizationWindowSeconds: 900
      policies:
        - {type: Percent, value: 10, periodSeconds: 60}
