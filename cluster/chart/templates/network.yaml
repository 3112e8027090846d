{{- $labels := include "nexadb.labels" . }}
{{- range until (int .Values.members.count) }}
---
# A member keeps this address when its pod is replaced. A pod's own DNS record may be cached for
# longer than clients wait for a leader.
apiVersion: v1
kind: Service
{{ include "nexadb.metadata" (list $ (print "-" .)) }}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: {{ include "nexadb.name" $ }}-{{ . }}}
  ports: [{name: http, port: 6969}, {name: nexa, port: 6970}, {name: admin, port: 6971}]
{{- end }}
---
apiVersion: v1
kind: Service
{{ include "nexadb.metadata" (list . "-read") }}
spec:
  selector: { {{ $labels }}, nexadb/node: "true" }
  ports: [{name: http, port: 6969}, {name: nexa, port: 6970}]
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "nexadb.metadata" (list . "") }}
spec:
  podSelector:
    matchLabels: { {{ $labels }} }
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 6969}, {port: 6970}]
      from:
        - podSelector:
            matchLabels: { {{ $labels }} }
        {{- with .Values.networkPolicy.clients }}{{ toYaml . | nindent 8 }}{{ end }}
    # Metrics, for a Prometheus in any namespace.
    - ports: [{port: 6971}]
{{- end }}
