{{- if .Values.rowctl.enabled -}}
{{- $rowctl := .Values.rowctl -}}
# An idle pod for `kubectl exec`. It does nothing by itself.
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "rowlock.metadata" (list . "rowctl") | nindent 2 }}
spec:
  replicas: 1
  selector:
    matchLabels: {app: {{ include "rowlock.name" . }}-rowctl}
  template:
    metadata:
      {{- include "rowlock.podMetadata" (list . "rowctl" 0) | nindent 6 }}
    spec:
      {{- include "rowlock.pod" (list . $rowctl) | nindent 6 }}
      # As a container's first process, `sleep` ignores SIGTERM.
      terminationGracePeriodSeconds: 1
      containers:
        - name: rowctl
          {{- include "rowlock.container" (list . $rowctl) | nindent 10 }}
          command: [sleep, infinity]
          env:
            {{- include "rowlock.operatorEnv" . | nindent 12 }}
            {{- with $rowctl.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/rowlock}
            - {name: keys, mountPath: /keys, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: data, emptyDir: {}}
        - name: keys
          secret: {secretName: {{ quote $rowctl.secretName }}, defaultMode: 0440}
        - {name: tmp, emptyDir: {}}
{{- end }}
