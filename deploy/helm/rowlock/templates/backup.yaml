{{- /* Values that were saved by an earlier chart have no `backup`. */ -}}
{{- $backup := .Values.backup | default dict -}}
{{- if $backup.enabled -}}
{{- $pictures := .Values.api.pictures.claimName -}}
# `rowctl backup run`. It has no state and no port: the nodes export its metrics. Two may overlap in an update.
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "rowlock.metadata" (list . "backup") | nindent 2 }}
spec:
  replicas: 1
  {{- if $backup.claimName }}
  # The volume may attach to one machine only.
  strategy: {type: Recreate}
  {{- end }}
  selector:
    matchLabels: {app: {{ include "rowlock.name" . }}-backup}
  template:
    metadata:
      {{- include "rowlock.podMetadata" (list . "backup" 0) | nindent 6 }}
    spec:
      {{- include "rowlock.pod" (list . $backup) | nindent 6 }}
      terminationGracePeriodSeconds: 30
      containers:
        - name: backup
          {{- include "rowlock.container" (list . $backup) | nindent 10 }}
          command: [rowctl, backup, run]
          args:
            - --keep-days={{ int $backup.keepDays }}
            {{- range include "rowlock.recipients" . | fromJsonArray }}
            - --recipient={{ . }}
            {{- end }}
            {{- range $flag, $value := $backup.settings }}
            - {{ printf "--%s=%s" $flag (include "rowlock.setting" $value) | quote }}
            {{- end }}
          {{- with $backup.bucketSecretName }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          env:
            - {name: ROWLOCK_BACKUP_LOCATION, value: {{ include "rowlock.setting" ($backup.bucket | default "/var/backups/rowlock") | quote }}}
            {{- include "rowlock.operatorEnv" . | nindent 12 }}
            {{- with $backup.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/rowlock}
            - {name: keys, mountPath: /keys, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- if $backup.claimName }}
            - {name: backups, mountPath: /var/backups}
            {{- end }}
            {{- if $pictures }}
            - {name: pictures, mountPath: /pictures, readOnly: true}
            {{- end }}
      volumes:
        - {name: data, emptyDir: {}}
        - name: keys
          secret: {secretName: {{ quote $backup.secretName }}, defaultMode: 0440}
        - {name: tmp, emptyDir: {}}
        {{- range $volume, $claim := dict "backups" $backup.claimName "pictures" $pictures }}
        {{- if $claim }}
        - name: {{ $volume }}
          persistentVolumeClaim: {claimName: {{ quote $claim }}}
        {{- end }}
        {{- end }}
{{- end }}
