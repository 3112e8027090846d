{{- $name := include "nexadb.name" . }}
apiVersion: v1
kind: ConfigMap
{{ include "nexadb.metadata" (list . "-scripts") }}
data: {{- (.Files.Glob "scripts/*").AsConfig | nindent 2 }}

{{- range $kind, $nodes := dict "member" .Values.members "replica" .Values.replicas }}
{{- $suffix := eq $kind "replica" | ternary "-replica" "" }}
{{- $labels := printf "%s, app.kubernetes.io/component: %s" (include "nexadb.labels" $) $kind }}
{{- $selector := printf "{matchLabels: {%s}}" $labels }}
---
# A pod has its name here only while it is ready, so no client reaches a replica that is catching up.
apiVersion: v1
kind: Service
{{ include "nexadb.metadata" (list $ $suffix) }}
spec:
  clusterIP: None
  selector: { {{ $labels }} }
  ports: [{name: nexa, port: 6970}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "nexadb.metadata" (list $ $suffix) }}
spec:
  maxUnavailable: 1
  selector: {{ $selector }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "nexadb.metadata" (list $ $suffix) }}
spec:
  serviceName: {{ $name }}{{ $suffix }}
  {{- if not ($nodes.autoscaling).enabled }}
  replicas: {{ $nodes.count }}
  {{- else if $.Release.IsUpgrade }}
  {{- /* Without the field, the count would fall to 1 when autoscaling is enabled. */}}
  replicas: {{ lookup "apps/v1" "StatefulSet" $.Release.Namespace (print $name $suffix) | dig "spec" "replicas" 1 | max 1 }}
  {{- end }}
  # No member is ready before a majority runs. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  {{- if eq $kind "replica" }}
  persistentVolumeClaimRetentionPolicy: {whenScaled: Delete, whenDeleted: Delete}
  {{- end }}
  selector: {{ $selector }}
  template:
    metadata:
      labels: { {{ $labels }}, nexadb/node: "true" }
      annotations:
        checksum/start: {{ list ($.Files.Glob "scripts/*").AsConfig $.Values.auth.generation | toJson | sha256sum | quote }}
        {{- with $.Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "nexadb.pod" $ | nindent 6 }}
      {{- include "nexadb.antiAffinity" (list $selector $nodes.antiAffinity) | nindent 6 }}
      serviceAccountName: {{ $.Values.serviceAccountName | default "default" | quote }}
      nodeSelector: {{ toJson $nodes.nodeSelector }}
      tolerations: {{ toJson $nodes.tolerations }}
      terminationGracePeriodSeconds: 60
      containers:
        - name: nexadb
          command: [bash, /scripts/start.sh, {{ $kind }}]
          {{- include "nexadb.scriptContainer" $ | nindent 10 }}
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - name: MEMORY_LIMIT_MIB
              valueFrom:
                resourceFieldRef: {resource: limits.memory, divisor: 1Mi}
            - {name: MEMORY_PERCENT, value: {{ quote $.Values.memoryPercent }}}
            - {name: REPOSITORY, value: {{ include "nexadb.literal" $.Values.backup.repository }}}
            - {name: RESTORE_REPOSITORY, value: {{ include "nexadb.literal" $.Values.restore.repository }}}
            - {name: RESTORE_TO, value: {{ quote $.Values.restore.to }}}
            - {name: KEY_FILE, value: "{{ if $.Values.backup.keySecret }}/backup/key{{ end }}"}
          {{- with $.Values.backup.environmentSecret }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          ports:
            - {name: http, containerPort: 6969}
            - {name: nexa, containerPort: 6970}
            - {name: admin, containerPort: 6971}
          # A day, for a restore or a snapshot.
          startupProbe:
            exec: {command: [bash, /scripts/current.sh]}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 43200
          # Not /health: a restart does not fix a full disk.
          livenessProbe:
            tcpSocket: {port: admin}
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{ toJson $nodes.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/nexadb}
            - {name: scripts, mountPath: /scripts}
            - {name: tls, mountPath: /tls}
            - {name: tmp, mountPath: /tmp}
            {{- if $.Values.backup.keySecret }}
            - {name: backup, mountPath: /backup}
            {{- end }}
      volumes:
        {{- include "nexadb.scriptVolumes" $ | nindent 8 }}
        - name: tmp
          emptyDir: {medium: Memory, sizeLimit: 16Mi}
        {{- with $.Values.backup.keySecret }}
        - name: backup
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $nodes.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote $nodes.storage.size }}}
{{- end }}

{{- with .Values.replicas.autoscaling }}
{{- if .enabled }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
{{ include "nexadb.metadata" (list $ "-replica") }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: {{ $name }}-replica}
  minReplicas: {{ .min }}
  maxReplicas: {{ .max }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: {{ .cpuPercent }}}
{{- end }}
{{- end }}
