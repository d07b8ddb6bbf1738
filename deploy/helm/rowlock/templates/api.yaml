{{- if .Values.api.enabled -}}
{{- $name := printf "%s-api" (include "rowlock.name" .) -}}
{{- $api := .Values.api -}}
{{- $settings := dict
  "listen" "0.0.0.0:8080"
  "metrics-listen" "0.0.0.0:9100"
  "data" "/var/lib/rowlock/api"
  "cluster-endpoints" (include "rowlock.endpoints" .)
  "tls-ca" "/keys/ca.crt"
  "tls-cert" "/keys/api.crt"
  "tls-key" "/keys/api.key"
  "token-key" "/keys/token.key"
  "ticket-key" "/keys/ticket.key"
  "webhook-key" "/keys/webhook.key"
  "payment" $api.payment
  "sandbox-ledger" (has "sandbox" $api.payment | ternary "/var/lib/rowlock/sandbox-ledger.jsonl" "")
  "public-url" $api.publicUrl
  "trusted-proxies" $api.trustedProxies
  "pictures" (empty $api.pictures.claimName | ternary $api.pictures.bucket "/pictures")
  "rate-limit-store" $api.rateLimitStore.url
  "rate-limit-store-password-file" (empty $api.rateLimitStore.secretName | ternary "" "/rate-limit-store/password")
  "stop-delay" $api.stopDelaySeconds
-}}
{{- range $setting, $value := $api.settings -}}
  {{- $_ := set $settings $setting $value -}}
{{- end -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "rowlock.metadata" (list . "api") | nindent 2 }}
spec:
  {{- if not $api.autoscaling.enabled }}
  replicas: {{ int $api.replicas }}
  {{- end }}
  selector:
    matchLabels: {app: {{ $name }}}
  strategy:
    rollingUpdate: {maxSurge: 25%, maxUnavailable: 0}
  template:
    metadata:
      {{- include "rowlock.podMetadata" (list . "api" 9100) | nindent 6 }}
    spec:
      {{- include "rowlock.pod" (list . $api) | nindent 6 }}
      # Stop delay, running requests, and a margin.
      terminationGracePeriodSeconds: {{ add (int $api.stopDelaySeconds) 55 }}
      # One lost zone or machine should not take many servers. In a peak, a server anywhere is better than none.
      topologySpreadConstraints:
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: {{ $name }}}
        {{- end }}
      containers:
        - name: api
          {{- include "rowlock.container" (list . $api) | nindent 10 }}
          command: [rowlock-api]
          {{- with include "rowlock.recipients" . | fromJsonArray }}
          args:
            {{- range . }}
            - --backup-recipient={{ . }}
            {{- end }}
          {{- end }}
          {{- with $api.pictures.secretName }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          env:
            {{- range $setting, $value := $settings }}
            {{- with include "rowlock.setting" $value }}
            - {name: ROWLOCK_API_{{ $setting | upper | replace "-" "_" }}, value: {{ quote . }}}
            {{- end }}
            {{- end }}
            {{- with $api.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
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
            {{- if $api.pictures.claimName }}
            - {name: pictures, mountPath: /pictures}
            {{- end }}
            {{- if $api.rateLimitStore.secretName }}
            - {name: rate-limit-store, mountPath: /rate-limit-store, readOnly: true}
            {{- end }}
      volumes:
        - {name: data, emptyDir: {}}
        - name: keys
          secret: {secretName: {{ quote $api.secretName }}, defaultMode: 0440}
        - {name: tmp, emptyDir: {}}
        {{- with $api.pictures.claimName }}
        - name: pictures
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        {{- with $api.rateLimitStore.secretName }}
        - name: rate-limit-store
          secret:
            secretName: {{ quote . }}
            defaultMode: 0440
            items:
              - {key: {{ quote $api.rateLimitStore.secretKey }}, path: password}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "rowlock.metadata" (list . "api") | nindent 2 }}
  {{- with $api.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $api.service.type }}
  selector: {app: {{ $name }}}
  ports:
    - {name: http, port: {{ int $api.service.port }}, targetPort: http}
---
# A tenth of the servers may be away at a time. Kubernetes rounds that up.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "rowlock.metadata" (list . "api") | nindent 2 }}
spec:
  maxUnavailable: 10%
  # No server is ready while the cluster is silent, and that must not block the maintenance of machines.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app: {{ $name }}}
{{- with $api.autoscaling }}
{{- if .enabled }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  {{- include "rowlock.metadata" (list $ "api") | nindent 2 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ $name }}}
  # A crowd comes faster than servers start: raise the minimum an hour before a large sale.
  minReplicas: {{ int .minReplicas }}
  maxReplicas: {{ int .maxReplicas }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: {{ int .cpuPercent }}}
    {{- with .streamsPerServer }}
    # Open pages: a server takes 8,000. This metric needs prometheus-adapter.
    - type: Pods
      pods:
        metric: {name: rowlock_streams}
        target: {type: AverageValue, averageValue: "{{ int . }}"}
    {{- end }}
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
{{- end }}
{{- end }}
{{- with $api.ingress }}
{{- if .enabled }}
{{- $hosts := prepend .otherHosts (urlParse $api.publicUrl).hostname | uniq }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "rowlock.metadata" (list $ "api") | nindent 2 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with .tlsSecretName }}
  tls:
    - secretName: {{ quote . }}
      hosts: {{ toJson $hosts }}
  {{- end }}
  rules:
    {{- range $hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: {name: {{ $name }}, port: {name: http}}
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
