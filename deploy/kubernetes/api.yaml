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
#
# This file is rendered from deploy/helm/rowlock with deploy/helm/examples/api-only.yaml.
---
# A tenth of the servers may be away at a time. Kubernetes rounds that up.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rowlock-api
  labels:
    app: rowlock-api
    app.kubernetes.io/name: rowlock
    app.kubernetes.io/instance: "rowlock"
    app.kubernetes.io/component: api
spec:
  maxUnavailable: 10%
  # No server is ready while the cluster is silent, and that must not block the maintenance of machines.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: rowlock-api}
---
apiVersion: v1
kind: Service
metadata:
  name: rowlock-api
  labels:
    app: rowlock-api
    app.kubernetes.io/name: rowlock
    app.kubernetes.io/instance: "rowlock"
    app.kubernetes.io/component: api
spec:
  type: ClusterIP
  selector: {app: rowlock-api}
  ports:
    - {name: http, port: 80, targetPort: http}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rowlock-api
  labels:
    app: rowlock-api
    app.kubernetes.io/name: rowlock
    app.kubernetes.io/instance: "rowlock"
    app.kubernetes.io/component: api
spec:
  selector:
    matchLabels: {app: rowlock-api}
  strategy:
    rollingUpdate: {maxSurge: 25%, maxUnavailable: 0}
  template:
    metadata:
      labels:
        app: rowlock-api
        app.kubernetes.io/component: api
        app.kubernetes.io/instance: rowlock
        app.kubernetes.io/name: rowlock
        cluster: default-rowlock
      annotations:
        prometheus.io/port: "9100"
        prometheus.io/scrape: "true"
    spec:
      automountServiceAccountToken: false
      # The variables for the service would begin with ROWLOCK_API_, like the API server's settings.
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      # Stop delay, running requests, and a margin.
      terminationGracePeriodSeconds: 75
      # One lost zone or machine should not take many servers. In a peak, a server anywhere is better than none.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: rowlock-api}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: rowlock-api}
      containers:
        - name: api
          image: "rowlock:latest"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
              memory: 1Gi
          command: [rowlock-api]
          envFrom:
            - secretRef: {name: "rowlock-pictures"}
          env:
            - {name: ROWLOCK_API_CLUSTER_ENDPOINTS, value: "10.0.0.1:6800,10.0.0.2:6800,10.0.0.3:6800"}
            - {name: ROWLOCK_API_DATA, value: "/var/lib/rowlock/api"}
            - {name: ROWLOCK_API_LISTEN, value: "0.0.0.0:8080"}
            - {name: ROWLOCK_API_MAIL_FROM, value: "Tickets <tickets@tickets.example>"}
            - {name: ROWLOCK_API_METRICS_LISTEN, value: "0.0.0.0:9100"}
            - {name: ROWLOCK_API_PAYMENT, value: "stripe"}
            - {name: ROWLOCK_API_PICTURES, value: "s3://REPLACE/pictures"}
            - {name: ROWLOCK_API_PROOF_OF_WORK_FROM, value: "1000"}
            - {name: ROWLOCK_API_PUBLIC_URL, value: "https://tickets.example"}
            - {name: ROWLOCK_API_SMTP_PASSWORD_FILE, value: "/keys/smtp.password"}
            - {name: ROWLOCK_API_SMTP_URL, value: "smtps://tickets@mail.example"}
            - {name: ROWLOCK_API_STOP_DELAY, value: "20"}
            - {name: ROWLOCK_API_STRIPE_KEY_FILE, value: "/keys/stripe.key"}
            - {name: ROWLOCK_API_STRIPE_PUBLISHABLE_KEY, value: "pk_live_REPLACE"}
            - {name: ROWLOCK_API_STRIPE_WEBHOOK_SECRET_FILE, value: "/keys/stripe-webhook.secret"}
            - {name: ROWLOCK_API_TICKET_KEY, value: "/keys/ticket.key"}
            - {name: ROWLOCK_API_TLS_CA, value: "/keys/ca.crt"}
            - {name: ROWLOCK_API_TLS_CERT, value: "/keys/api.crt"}
            - {name: ROWLOCK_API_TLS_KEY, value: "/keys/api.key"}
            - {name: ROWLOCK_API_TOKEN_KEY, value: "/keys/token.key"}
            - {name: ROWLOCK_API_TRUSTED_PROXIES, value: "10.0.0.0/8"}
            - {name: ROWLOCK_API_WEBHOOK_KEY, value: "/keys/webhook.key"}
          ports:
            - {name: http, containerPort: 8080}
            - {name: metrics, containerPort: 9100}
          # A server answers once it has reached the cluster, and exits if that takes 30 seconds.
          startupProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 60
          # It does not depend on the cluster, since a restart would not help while the cluster is silent.
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 3
            failureThreshold: 6
          # The server has read all events, and the cluster answers. It waits up to two seconds for the cluster.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 3
            failureThreshold: 1
          volumeMounts:
            - {name: data, mountPath: /var/lib/rowlock}
            - {name: keys, mountPath: /keys, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: data, emptyDir: {}}
        - name: keys
          secret: {secretName: "rowlock-api", defaultMode: 0440}
        - {name: tmp, emptyDir: {}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: rowlock-api
  labels:
    app: rowlock-api
    app.kubernetes.io/name: rowlock
    app.kubernetes.io/instance: "rowlock"
    app.kubernetes.io/component: api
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
    # Open pages: a server takes 8,000. This metric needs prometheus-adapter.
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
