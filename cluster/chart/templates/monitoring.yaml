{{- $name := include "nexadb.name" . }}
{{- $labels := printf "{%s}" (include "nexadb.labels" .) | fromYaml }}
{{- $metadata := dict "name" $name "namespace" .Release.Namespace "labels" (merge dict .Values.monitoring.labels $labels) }}
{{- if .Values.monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{ toJson $metadata }}
spec:
  selector:
    matchLabels: { {{ include "nexadb.labels" . }}, nexadb/node: "true" }
  podMetricsEndpoints:
    - port: admin
      interval: 15s
      # The labels on which the rules and the dashboard depend.
      relabelings:
        - {targetLabel: job, replacement: nexadb}
        - {targetLabel: cluster, replacement: {{ .Release.Namespace }}/{{ .Release.Name }}}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{ toJson $metadata }}
spec: {{ .Files.Get "files/nexadb.rules.yml" | fromYaml | toJson }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{ merge (dict "name" (print $name "-dashboard") "labels" (dict "grafana_dashboard" "1")) $metadata | toJson }}
data:
  nexadb.json: {{ .Files.Get "files/nexadb.json" | toJson }}
{{- end }}
