{{- /* A Service selects by labels, and no label names the leader. TLS passes through HAProxy. */}}
{{- define "nexadb.haproxy" -}}
global
    maxconn 4096
    hard-stop-after 5s
resolvers cluster
    parse-resolv-conf
defaults
    mode tcp
    option tcpka
    clitcpka-idle 60s
    srvtcpka-idle 60s
    timeout connect 2s
    timeout check 2s
    timeout client 1h
    timeout server 1h
    option httpchk
    http-check send meth GET uri /leader ver HTTP/1.1 hdr Host localhost
    default-server check port 6971 inter 500ms fall 2 rise 1 on-marked-down shutdown-sessions resolvers cluster init-addr none
# A server without a port is reached on the port to which the client connected. All possible members
# are listed, so that a change of their number restarts no proxy.
listen leader
    bind "${POD_IP}:6969-6970,127.0.0.1:6969-6970"
    {{- range until 7 }}
    server member-{{ . }} {{ include "nexadb.name" $ }}-{{ . }}.{{ include "nexadb.domain" $ }}
    {{- end }}
frontend readiness
    mode http
    bind "${POD_IP}:6971"
    monitor-uri /readyz
    monitor fail if !{ nbsrv(leader) eq 1 }
{{ end }}

{{- if .Values.proxy.count }}
{{- $labels := printf "%s, app.kubernetes.io/component: proxy" (include "nexadb.labels" .) }}
{{- $selector := printf "{matchLabels: {%s}}" $labels }}
apiVersion: v1
kind: Service
{{ include "nexadb.metadata" (list . "-write") }}
spec:
  selector: { {{ $labels }} }
  ports: [{name: http, port: 6969}, {name: nexa, port: 6970}]
---
apiVersion: v1
kind: ConfigMap
{{ include "nexadb.metadata" (list . "-proxy") }}
data:
  haproxy.cfg: {{ include "nexadb.haproxy" . | quote }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "nexadb.metadata" (list . "-proxy") }}
spec:
  maxUnavailable: 1
  selector: {{ $selector }}
---
apiVersion: apps/v1
kind: Deployment
{{ include "nexadb.metadata" (list . "-proxy") }}
spec:
  replicas: {{ .Values.proxy.count }}
  selector: {{ $selector }}
  template:
    metadata:
      labels: { {{ $labels }} }
      annotations: {checksum/config: {{ include "nexadb.haproxy" . | sha256sum | quote }}}
    spec:
      {{- include "nexadb.pod" . | nindent 6 }}
      {{- include "nexadb.antiAffinity" (list $selector "preferred") | nindent 6 }}
      nodeSelector: {{ toJson .Values.members.nodeSelector }}
      tolerations: {{ toJson .Values.members.tolerations }}
      containers:
        - name: haproxy
          image: {{ quote .Values.proxy.image }}
          command: [haproxy, -W, -db, -f, /config/haproxy.cfg]
          {{- include "nexadb.container" . | nindent 10 }}
          env:
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
          readinessProbe:
            httpGet: {path: /readyz, port: 6971}
            periodSeconds: 2
            failureThreshold: 10
          resources: {{ toJson .Values.proxy.resources }}
          volumeMounts: [{name: config, mountPath: /config}]
      volumes:
        - name: config
          configMap: {name: {{ include "nexadb.name" . }}-proxy}
{{- end }}
