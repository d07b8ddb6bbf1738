{{/* The prefix of all names. A StatefulSet's name may have 52 characters, and "-node" is added. */}}
{{- define "rowlock.name" -}}
{{- $name := contains "rowlock" .Release.Name | ternary .Release.Name (printf "%s-rowlock" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name -}}
{{- end -}}

{{/* Takes the root and a component. Selectors use `app` alone. */}}
{{- define "rowlock.labels" -}}
{{- $root := index . 0 -}}
app: {{ include "rowlock.name" $root }}-{{ index . 1 }}
app.kubernetes.io/name: rowlock
app.kubernetes.io/instance: {{ $root.Release.Name | quote }}
app.kubernetes.io/component: {{ index . 1 }}
{{- end -}}

{{/* Takes the root and a component. */}}
{{- define "rowlock.metadata" -}}
{{- $root := index . 0 -}}
name: {{ include "rowlock.name" $root }}-{{ index . 1 }}
labels:
  {{- include "rowlock.labels" . | nindent 2 }}
{{- end -}}

{{/* Takes the root and a pod's number. */}}
{{- define "rowlock.nodeAddress" -}}
{{- $root := index . 0 -}}
{{- $set := printf "%s-node" (include "rowlock.name" $root) -}}
{{ $set }}-{{ index . 1 }}.{{ $set }}.{{ $root.Release.Namespace }}.svc.{{ $root.Values.clusterDomain }}:6800
{{- end -}}

{{/* Nodes through which the others are found. The list does not depend on node.replicas, so that no pod restarts. */}}
{{- define "rowlock.endpoints" -}}
{{- $endpoints := .Values.cluster.endpoints -}}
{{- if .Values.node.enabled -}}
  {{- range until (int .Values.cluster.founders) -}}
    {{- $endpoints = append $endpoints (include "rowlock.nodeAddress" (list $ (add1 .))) -}}
  {{- end -}}
{{- end -}}
{{- join "," $endpoints -}}
{{- end -}}

{{/*
The text of a setting in a container's arguments or environment. Helm reads numbers as floats, which it would print as
1e+06, and Kubernetes expands $(NAME) and $$.
*/}}
{{- define "rowlock.setting" -}}
{{- if kindIs "slice" . -}}
  {{- join "," . | replace "$" "$$" -}}
{{- else if kindIs "float64" . -}}
  {{- int64 . -}}
{{- else -}}
  {{- toString . | replace "$" "$$" -}}
{{- end -}}
{{- end -}}

{{/*
The metadata of a pod. Takes the root, a component, and its metrics port or 0. A pod with metrics gets the label
`cluster`, by which alerts tell clusters apart. Its podLabels can give that label another value.
*/}}
{{- define "rowlock.podMetadata" -}}
{{- $own := index (index . 0).Values (index . 1) -}}
{{- $annotations := deepCopy $own.podAnnotations -}}
{{- $labels := merge (include "rowlock.labels" . | fromYaml) $own.podLabels -}}
{{- $release := (index . 0).Release -}}
{{- with index . 2 -}}
  {{- $cluster := regexReplaceAll "[-.]+$" (printf "%s-%s" $release.Namespace $release.Name | trunc 63) "" -}}
  {{- $labels = merge $labels (dict "cluster" $cluster) -}}
  {{- $annotations = merge $annotations (dict "prometheus.io/scrape" "true" "prometheus.io/port" (toString .)) -}}
{{- end -}}
labels:
  {{- toYaml $labels | nindent 2 }}
{{- with $annotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* The fields that all pods have. Takes the root and the component's values. */}}
{{- define "rowlock.pod" -}}
{{- $values := (index . 0).Values -}}
{{- $own := index . 1 -}}
automountServiceAccountToken: false
# The variables for the service would begin with ROWLOCK_API_, like the API server's settings.
enableServiceLinks: false
securityContext:
  {{- toYaml $values.podSecurityContext | nindent 2 }}
{{- with $values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $field := list "serviceAccountName" "priorityClassName" "nodeSelector" "tolerations" }}
{{- with index $own $field }}
{{ dict $field . | toYaml }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The fields that all containers have. Takes the root and the component's values. */}}
{{- define "rowlock.container" -}}
{{- $root := index . 0 -}}
{{- $own := index . 1 -}}
{{- $image := $root.Values.image -}}
image: {{ printf "%s:%s" $image.repository (coalesce $own.imageTag $image.tag $root.Chart.AppVersion) | quote }}
imagePullPolicy: {{ $image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
resources:
  {{- toYaml $own.resources | nindent 2 }}
{{- end -}}

{{/* The variables by which rowctl finds the cluster. */}}
{{- define "rowlock.operatorEnv" -}}
- {name: ROWLOCK_ENDPOINTS, value: {{ include "rowlock.endpoints" . | quote }}}
- {name: ROWLOCK_TLS_CA, value: /keys/ca.crt}
- {name: ROWLOCK_TLS_CERT, value: /keys/operator.crt}
- {name: ROWLOCK_TLS_KEY, value: /keys/operator.key}
{{- end -}}

{{/* The public keys in backup.recipient, as a JSON list. */}}
{{- define "rowlock.recipients" -}}
{{- $text := regexReplaceAll "#.*" ((.Values.backup).recipient | default "") "" -}}
{{- regexFindAll "age1[0-9a-z]+" $text -1 | default list | toJson -}}
{{- end -}}

{{/*
The number of zones that the nodes require. Without a value, an upgrade keeps that of the running StatefulSet, which
may require none. Asking for more zones than there are would leave a restarted pod pending.
*/}}
{{- define "rowlock.minZones" -}}
{{- $zones := min 3 (int .Values.cluster.replicasPerShard) -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-node" (include "rowlock.name" .)) -}}
{{- range dig "spec" "template" "spec" "topologySpreadConstraints" list $running -}}
  {{- if and (eq .topologyKey "topology.kubernetes.io/zone") (eq .whenUnsatisfiable "DoNotSchedule") -}}
    {{- $zones = .minDomains | default 1 -}}
  {{- end -}}
{{- end -}}
{{- .Values.node.spread.minZones | default $zones | int -}}
{{- end -}}
