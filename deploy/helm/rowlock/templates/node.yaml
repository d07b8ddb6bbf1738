{{- /*
The nodes. Nothing here changes the cluster's members: only rowctl does.

| event                        | result                                                                              |
|------------------------------|-------------------------------------------------------------------------------------|
| node.replicas is raised      | The pod template does not depend on it, so nothing restarts. A later pod never gets |
|                              | --peers or --bootstrap, and can't start until `rowctl node add` has admitted it.    |
| node.replicas is lowered     | The last pod stops. Its node stays a member, and its volume stays.                  |
| a pod has lost its volume    | The others refuse its new store. It is not ready until `rowctl node repair`.        |
| all founders have lost theirs| They would create an empty cluster, unless cluster.bootstrap is false.              |
| first start, or all restart  | Readiness needs a majority, so pods start together and have addresses while unready.|
| a pod restarts               | It is not ready until its replicas have caught up, so an update waits for that.     |
| no majority                  | Liveness does not depend on other nodes, so nobody is restarted for it.             |
*/ -}}
{{- if .Values.node.enabled -}}
{{- $name := printf "%s-node" (include "rowlock.name" .) -}}
{{- $cluster := .Values.cluster -}}
{{- $node := .Values.node -}}
{{- $peers := list -}}
{{- range until (int $cluster.founders) -}}
  {{- $peers = append $peers (printf "%d=%s" (add1 .) (include "rowlock.nodeAddress" (list $ (add1 .)))) -}}
{{- end -}}
# Pods read this when they start. It is not in their template, so that a change for one pod does not restart the others.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "rowlock.metadata" (list . "node") | nindent 2 }}
data:
  bootstrap: "{{ $cluster.bootstrap }}\n"
  {{- range $pod, $id := $node.ids }}
  id-{{ $pod }}: "{{ int $id }}\n"
  {{- end }}
  {{- range $pod, $zone := $node.zones }}
  zone-{{ $pod }}: "{{ $zone }}\n"
  {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "rowlock.metadata" (list . "node") | nindent 2 }}
spec:
  clusterIP: None
  # A node gets ready only after it has reached the others.
  publishNotReadyAddresses: true
  selector: {app: {{ $name }}}
  ports:
    - {name: grpc, port: 6800, targetPort: grpc}
    - {name: metrics, port: 6900, targetPort: metrics}
---
# Any two nodes may share a shard, so only one may be away, however many there are.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "rowlock.metadata" (list . "node") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: {{ $name }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "rowlock.metadata" (list . "node") | nindent 2 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ int $node.replicas }}
  # Like the ids of nodes.
  ordinals: {start: 1}
  # No node gets ready alone, so the second pod must not wait for the first. Updates still go one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy: {type: {{ $node.updateStrategy }}}
  minReadySeconds: {{ int $node.minReadySeconds }}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      {{- include "rowlock.podMetadata" (list . "node" 6900) | nindent 6 }}
    spec:
      {{- include "rowlock.pod" (list . $node) | nindent 6 }}
      # On SIGTERM a node transfers its leaderships and closes its store.
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: {{ eq $node.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          {{- $minZones := include "rowlock.minZones" . | int }}
          {{- if and (eq $node.spread.zones "required") (gt $minZones 1) }}
          # The skew alone counts only zones that have machines. With three, none has a shard's majority.
          minDomains: {{ $minZones }}
          {{- end }}
          labelSelector:
            matchLabels: {app: {{ $name }}}
      affinity:
        podAntiAffinity:
          {{- if eq $node.spread.machines "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: {{ $name }}}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: {{ $name }}}
          {{- end }}
      # All pods of a StatefulSet mount the same secrets. This sidecar, which has no port, passes on the pod's own key and
      # no other. A subPath mount would do neither renewals nor node.ids.
      initContainers:
        - name: keys
          restartPolicy: Always
          {{- $small := dict "cpu" "50m" "memory" "32Mi" }}
          {{- $sidecar := dict "imageTag" $node.imageTag "resources" (dict "requests" $small "limits" $small) }}
          {{- include "rowlock.container" (list . $sidecar) | nindent 10 }}
          command:
            - sh
            - -euc
            - |
              trap 'exit 0' TERM
              pod=${POD_NAME##*-}
              cd /run/all
              while true; do
                id=$pod
                [ ! -e /etc/rowlock/pods/id-$pod ] || read -r id </etc/rowlock/pods/id-$pod
                for file in *; do
                  case $file in
                    node-$id.*) ;;
                    node-*) continue ;;
                  esac
                  cmp -s "$file" "/keys/$file" || { cp -f "$file" /keys/.new; mv -f /keys/.new "/keys/$file"; }
                done
                : >/keys/.copied
                sleep 2 & wait
              done
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          startupProbe:
            exec: {command: [test, -e, /keys/.copied]}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 60
          volumeMounts:
            - {name: all-keys, mountPath: /run/all, readOnly: true}
            - {name: keys, mountPath: /keys}
            - {name: pods, mountPath: /etc/rowlock/pods, readOnly: true}
      containers:
        - name: node
          {{- include "rowlock.container" (list . $node) | nindent 10 }}
          # All pods have one template, so the script adds the flags that differ between them.
          command:
            - sh
            - -euc
            - |
              pod=${POD_NAME##*-}
              id=$pod
              [ ! -e /etc/rowlock/pods/id-$pod ] || read -r id </etc/rowlock/pods/id-$pod
              [ ! -e /etc/rowlock/pods/zone-$pod ] || read -r ZONE </etc/rowlock/pods/zone-$pod
              read -r bootstrap </etc/rowlock/pods/bootstrap
              if [ "$id" -le {{ int $cluster.founders }} ]; then
                set -- "$@" --peers={{ join "," $peers }}
                set -- "$@" --shards={{ $cluster.shards | default $cluster.founders | int }} --replicas={{ int $cluster.replicasPerShard }}
                [ "$bootstrap" = false ] || set -- "$@" --bootstrap
              else
                set -- "$@" --join={{ include "rowlock.endpoints" . }}
              fi
              exec rowlock-node "$@" --node="$id" --zone="$ZONE" \
                --tls-cert=/keys/node-$id.crt --tls-key=/keys/node-$id.key
            - start-node
          args:
            - --cluster={{ $cluster.id }}
            - --data=/var/lib/rowlock/node
            - --listen=0.0.0.0:6800
            - --metrics-listen=0.0.0.0:6900
            - --tls-ca=/keys/ca.crt
            {{- range $flag, $value := $node.settings }}
            - {{ printf "--%s=%s" $flag (include "rowlock.setting" $value) | quote }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # Kubernetes 1.35 and later copy this label from the machine to the pod. Without it the variable is empty.
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            {{- with $node.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: grpc, containerPort: 6800}
            - {name: metrics, containerPort: 6900}
          # A node that joins opens its ports only once it is admitted. /healthz answers while a node loads its data.
          startupProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # No traffic depends on this. It paces updates and evictions, and outlasts an election.
          readinessProbe:
            httpGet: {path: "/readyz?caught-up", port: metrics}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 3
          volumeMounts:
            - {name: data, mountPath: /var/lib/rowlock}
            - {name: keys, mountPath: /keys, readOnly: true}
            - {name: pods, mountPath: /etc/rowlock/pods, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: keys, emptyDir: {medium: Memory}}
        - name: all-keys
          secret: {secretName: {{ quote $node.secretName }}, defaultMode: 0440}
        - name: pods
          configMap: {name: {{ $name }}}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $node.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ $node.storage.size }}}
{{- end }}
