{{- define "nexadb.name" -}}
{{ .Release.Name }}{{ if not (contains "nexadb" .Release.Name) }}-nexadb{{ end }}
{{- end }}

{{- define "nexadb.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "nexadb.authSecret" -}}
{{ .Values.auth.existingSecret | default (print (include "nexadb.name" .) "-auth") }}
{{- end }}

{{- define "nexadb.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (print (include "nexadb.name" .) "-tls") }}
{{- end }}

{{- /* The hosts of a connection string. Clients discover the other nodes. */}}
{{- define "nexadb.seeds" -}}
{{ range until 3 }}{{ if . }},{{ end }}{{ include "nexadb.name" $ }}-{{ . }}.{{ include "nexadb.domain" $ }}{{ end }}
{{- end }}

{{- /* Entries of a flow mapping. */}}
{{- define "nexadb.labels" -}}
app.kubernetes.io/name: nexadb, app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- /* Takes the root context and the suffix of the object's name. */}}
{{- define "nexadb.metadata" -}}
{{- $ := first . -}}
metadata:
  name: {{ include "nexadb.name" $ }}{{ last . }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: { {{ include "nexadb.labels" $ }} }
{{- end }}

{{- /* The value of an environment variable, in which Kubernetes would expand $(NAME). */}}
{{- define "nexadb.literal" -}}
{{ kindIs "string" . | ternary . (toJson .) | replace "$" "$$" | quote }}
{{- end }}

{{- define "nexadb.pod" -}}
# A node would take the variables of a Service named nexadb for settings.
enableServiceLinks: false
automountServiceAccountToken: false
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
securityContext: {{ .Values.podSecurityContext | default dict | toJson }}
{{- end }}

{{- define "nexadb.container" -}}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- /* Takes a label selector, and `preferred` or `required`. */}}
{{- define "nexadb.antiAffinity" -}}
affinity:
  podAntiAffinity:
    {{- if eq (last .) "required" }}
    requiredDuringSchedulingIgnoredDuringExecution:
      - {topologyKey: kubernetes.io/hostname, labelSelector: {{ first . }}}
    {{- end }}
    preferredDuringSchedulingIgnoredDuringExecution:
      {{- range $key := list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
      - weight: 100
        podAffinityTerm: {topologyKey: {{ $key }}, labelSelector: {{ first $ }}}
      {{- end }}
{{- end }}

{{- /* A container that runs the scripts. It ends in `env`, to which the caller adds. */}}
{{- define "nexadb.scriptContainer" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{ include "nexadb.container" . }}
{{- $secret := include "nexadb.authSecret" . | quote }}
env:
  - {name: RELEASE, value: {{ include "nexadb.name" . }}}
  - {name: DOMAIN, value: {{ include "nexadb.domain" . }}}
  {{- range $user := list "admin" "app" "node" "previous-admin" }}
  {{- range $key := list (print $user "-username") (print $user "-password") }}
  - name: {{ upper $key | replace "-" "_" }}
    valueFrom:
      secretKeyRef: {name: {{ $secret }}, key: {{ $key }}, optional: {{ hasPrefix "previous" $user }}}
  {{- end }}
  {{- end }}
  # For the tools, also under `kubectl exec`.
  - {name: NEXADB_USER, value: $(ADMIN_USERNAME)}
  - {name: NEXADB_PASSWORD, value: $(ADMIN_PASSWORD)}
  - {name: NEXADB_TLS, value: "1"}
  - {name: NEXADB_TLS_AUTHORITY, value: /tls/ca.crt}
  {{- range $setting, $value := .Values.settings }}
  - {name: NEXADB_{{ upper $setting | replace "-" "_" }}, value: {{ include "nexadb.literal" $value }}}
  {{- end }}
{{- end }}

{{- define "nexadb.scriptVolumes" -}}
- name: scripts
  configMap: {name: {{ include "nexadb.name" . }}-scripts}
- name: tls
  secret: {secretName: {{ include "nexadb.tlsSecret" . | quote }}, defaultMode: 288}
{{- end }}
