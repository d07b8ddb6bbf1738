{{- /* Refuses values that are missing or don't fit together. values.schema.json checks each value alone. */ -}}
{{- $cluster := .Values.cluster -}}
{{- $node := .Values.node -}}
{{- $api := .Values.api -}}
{{- $faults := list -}}

{{- $name := include "rowlock.name" . -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,45}[a-z0-9])?$" $name) -}}
  {{- $faults = append $faults (printf "%q is too long or no valid prefix for the names of pods and services: set fullnameOverride" $name) -}}
{{- end -}}

{{- /* Settings that the chart makes, with the values that they come from. */ -}}
{{- $owned := dict
  "node" (dict
    "cluster" "cluster.id" "node" "node.ids" "zone" "node.zones" "peers" "cluster.founders" "shards" "cluster.shards"
    "replicas" "cluster.replicasPerShard" "bootstrap" "cluster.bootstrap" "tls-ca" "node.secretName"
    "tls-cert" "node.secretName" "tls-key" "node.secretName" "data" "" "listen" "" "metrics-listen" "" "join" ""
    "join-token" "" "let-anybody-in" "")
  "backup" (dict "keep-days" "backup.keepDays" "recipient" "backup.recipient")
  "api" (dict
    "cluster-endpoints" "cluster.endpoints" "payment" "api.payment" "public-url" "api.publicUrl" "pictures" "api.pictures"
    "trusted-proxies" "api.trustedProxies" "rate-limit-store" "api.rateLimitStore" "stop-delay" "api.stopDelaySeconds"
    "rate-limit-store-password-file" "api.rateLimitStore" "data" "" "listen" "" "metrics-listen" "")
-}}
{{- range $component, $settings := $owned -}}
  {{- range $setting, $value := $settings -}}
    {{- if hasKey ((index $.Values $component | default dict).settings | default dict) $setting -}}
      {{- $advice := empty $value | ternary "remove it" (printf "set %s instead" $value) -}}
      {{- $faults = append $faults (printf "%s.settings.%s belongs to the chart: %s" $component $setting $advice) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{- if $node.enabled -}}
  {{- $founders := int $cluster.founders -}}
  {{- $pods := int $node.replicas -}}
  {{- $copies := int $cluster.replicasPerShard -}}
  {{- if not $cluster.id -}}
    {{- $faults = append $faults "cluster.id is required: `rowctl cert create-ca` prints it" -}}
  {{- end -}}
  {{- if $cluster.endpoints -}}
    {{- $faults = append $faults "cluster.endpoints is for nodes that run elsewhere: remove it, or set node.enabled=false" -}}
  {{- end -}}
  {{- if gt $copies $founders -}}
    {{- $faults = append $faults (printf "cluster.replicasPerShard is %d, which is more than cluster.founders (%d)" $copies $founders) -}}
  {{- else if lt $pods $copies -}}
    {{- $faults = append $faults (printf "node.replicas is %d, which is less than cluster.replicasPerShard (%d)" $pods $copies) -}}
  {{- else if and $cluster.bootstrap (lt $pods $founders) -}}
    {{- $faults = append $faults (printf "node.replicas is %d, and a new cluster needs all %d of cluster.founders. If you removed a founder with rowctl, set cluster.bootstrap=false" $pods $founders) -}}
  {{- end -}}
  {{- range $field := list "ids" "zones" -}}
    {{- range $pod, $_ := index $node $field -}}
      {{- if gt (int $pod) $pods -}}
        {{- $faults = append $faults (printf "node.%s names pod %s, and node.replicas is %d" $field $pod $pods) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
  {{- $podOf := dict -}}
  {{- range until $pods -}}
    {{- $pod := add1 . | toString -}}
    {{- $id := get $node.ids $pod | default $pod | int -}}
    {{- if and (ne (toString $id) $pod) (le $id $founders) -}}
      {{- $faults = append $faults (printf "node.ids gives pod %s the id %d, which is a founder's: use the id that rowctl printed" $pod $id) -}}
    {{- else if hasKey $podOf (toString $id) -}}
      {{- $faults = append $faults (printf "pods %s and %s would both be node %d: give each the id that rowctl printed, in node.ids" (get $podOf (toString $id)) $pod $id) -}}
    {{- else -}}
      {{- $_ := set $podOf (toString $id) $pod -}}
    {{- end -}}
  {{- end -}}
{{- else if not $cluster.endpoints -}}
  {{- $faults = append $faults "cluster.endpoints is required with node.enabled=false" -}}
{{- end -}}

{{- if $api.enabled -}}
  {{- $scaling := $api.autoscaling -}}
  {{- if not $api.payment -}}
    {{- $faults = append $faults "api.payment is required: [stripe], [paypal], both, [sandbox] for a trial, or [none]" -}}
  {{- end -}}
  {{- if and (has "none" $api.payment) (gt (len $api.payment) 1) -}}
    {{- $faults = append $faults "api.payment has none, which can't be combined with a provider" -}}
  {{- end -}}
  {{- if and (has "sandbox" $api.payment) (or $scaling.enabled (gt (int $api.replicas) 1)) -}}
    {{- $faults = append $faults "api.payment has sandbox, whose ledger is a file in one pod: set api.replicas=1, without autoscaling" -}}
  {{- end -}}
  {{- range $provider, $settings := dict "stripe" (list "stripe-key-file") "paypal" (list "paypal-client-id" "paypal-secret-file") -}}
    {{- range $settings -}}
      {{- if and (has $provider $api.payment) (not (get $api.settings .)) -}}
        {{- $faults = append $faults (printf "api.payment has %s, which needs api.settings.%s" $provider .) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
  {{- if and $api.pictures.bucket $api.pictures.claimName -}}
    {{- $faults = append $faults "api.pictures has both a bucket and a claimName: choose one" -}}
  {{- end -}}
  {{- if and $api.pictures.secretName (not $api.pictures.bucket) -}}
    {{- $faults = append $faults "api.pictures.secretName needs api.pictures.bucket" -}}
  {{- end -}}
  {{- if and $api.rateLimitStore.secretName (not $api.rateLimitStore.url) -}}
    {{- $faults = append $faults "api.rateLimitStore.secretName needs api.rateLimitStore.url" -}}
  {{- end -}}
  {{- if and $api.ingress.enabled (not $api.publicUrl) -}}
    {{- $faults = append $faults "api.ingress needs api.publicUrl, whose host it serves" -}}
  {{- end -}}
  {{- $hasProxy := or $api.ingress.enabled (hasPrefix "https://" $api.publicUrl) -}}
  {{- if and $hasProxy (not $api.trustedProxies) (ne (get $api.settings "rate-limit" | toString) "false") -}}
    {{- $faults = append $faults "an ingress or an https:// api.publicUrl needs api.trustedProxies: name the network of the ingress controller or load balancer" -}}
  {{- end -}}
  {{- if and $scaling.enabled (gt (int $scaling.minReplicas) (int $scaling.maxReplicas)) -}}
    {{- $faults = append $faults (printf "api.autoscaling.minReplicas is %d, which is more than maxReplicas (%d)" (int $scaling.minReplicas) (int $scaling.maxReplicas)) -}}
  {{- end -}}
  {{- if and $scaling.enabled (not (dig "requests" "cpu" "" $api.resources)) -}}
    {{- $faults = append $faults "api.autoscaling needs api.resources.requests.cpu" -}}
  {{- end -}}
{{- end -}}

{{- with .Values.backup -}}
  {{- if and .enabled (eq (empty .bucket) (empty .claimName)) -}}
    {{- $faults = append $faults "backup needs either a bucket or a claimName" -}}
  {{- end -}}
  {{- if contains "AGE-SECRET-KEY" .recipient -}}
    {{- $faults = append $faults "backup.recipient has a secret key: give the public one, backup.key.pub" -}}
  {{- else if and .recipient (not (include "rowlock.recipients" $ | fromJsonArray)) -}}
    {{- $faults = append $faults "backup.recipient has no public key (age1…): use --set-file backup.recipient=backup.key.pub" -}}
  {{- end -}}
  {{- if .enabled -}}
    {{- /* Helm forgets a key that was given by a flag, and a location with encrypted data takes no other. */ -}}
    {{- if not (or .recipient .unencrypted) -}}
      {{- $faults = append $faults "backup.recipient is required: copy the public key from backup.key.pub into your values. For backups without encryption, set backup.unencrypted=true" -}}
    {{- else if and .recipient .unencrypted -}}
      {{- $faults = append $faults "backup has both a recipient and unencrypted=true: choose one" -}}
    {{- end -}}
    {{- if not .secretName -}}
      {{- $faults = append $faults "backup.secretName is required: name a secret with the certificate from `rowctl cert issue operator backup --scope backup`" -}}
    {{- else if eq .secretName $.Values.rowctl.secretName -}}
      {{- $faults = append $faults "backup.secretName is that of rowctl, which gives the backup pod all rights of an operator: use the certificate from `rowctl cert issue operator backup --scope backup`" -}}
    {{- end -}}
    {{- if and $api.enabled .bucket -}}
      {{- if and .bucketSecretName (eq .bucketSecretName $api.pictures.secretName) -}}
        {{- $faults = append $faults "api.pictures.secretName is backup.bucketSecretName, so API servers could delete all backups: give them a key that reaches only the pictures" -}}
      {{- else if and (not .bucketSecretName) .serviceAccountName (eq .serviceAccountName $api.serviceAccountName) -}}
        {{- $faults = append $faults "api.serviceAccountName is backup.serviceAccountName, so API servers could delete all backups: give them an account that reaches only the pictures" -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{- with $faults -}}
  {{- fail (printf "\n- %s" (join "\n- " .)) -}}
{{- end -}}
