{{- define "nexadb.name" -}}
{{ .Release.Name }}{{ if not (contains "nexadb" .Release.Name) }}-nexadb{{ end }}
{{- end }}

{{- define "nexadb.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- /* The prefix of the Secrets of the release that `sharesSecretsWith` names, if any. */}}
{{- define "nexadb.sibling" -}}
{{ with .Values.sharesSecretsWith }}{{ include "nexadb.name" (dict "Release" (dict "Name" .)) }}{{ end }}
{{- end }}

{{- /* Empty if this release generates its users. */}}
{{- define "nexadb.existingAuth" -}}
{{ with include "nexadb.sibling" . }}{{ . }}-auth{{ else }}{{ .Values.auth.existingSecret }}{{ end }}
{{- end }}

{{- define "nexadb.authSecret" -}}
{{ include "nexadb.existingAuth" . | default (print (include "nexadb.name" .) "-auth") }}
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

{{- /* Not empty if the nodes log in with their certificate. */}}
{{- define "nexadb.certificateLogin" -}}
{{ if eq (.Values.auth.nodeLogin | default "") "certificate" }}true{{ end }}
{{- end }}

{{- /* The name of the trust bundle's ConfigMap or Secret, if there is one. */}}
{{- define "nexadb.trustBundle" -}}
{{ with .Values.tls.trustBundle }}{{ .configMap | default .secret }}{{ end }}
{{- end }}

{{- /*
A container that runs the scripts. It ends in `env`, to which the caller adds. Takes `root`, the
`users` whose credentials it gets, of whom the tools use the first, and whether these are `optional`.
*/}}
{{- define "nexadb.scriptContainer" -}}
{{- $root := .root }}
{{- $values := $root.Values }}
{{- $users := .users -}}
image: {{ printf "%s:%s" $values.image.repository ($values.image.tag | default $root.Chart.AppVersion) | quote }}
imagePullPolicy: {{ $values.image.pullPolicy }}
{{ include "nexadb.container" $root }}
env:
  - {name: RELEASE, value: {{ include "nexadb.name" $root }}}
  - {name: DOMAIN, value: {{ include "nexadb.domain" $root }}}
  {{- if include "nexadb.certificateLogin" $root }}
  {{- $users = without $users "node" }}
  - {name: NODE_USERNAME, value: {{ include "nexadb.name" $root }}}
  {{- end }}
  {{- range $user := $users }}
  {{- range $key := list (print $user "-username") (print $user "-password") }}
  - name: {{ upper $key | replace "-" "_" }}
    valueFrom:
      secretKeyRef: {name: {{ include "nexadb.authSecret" $root | quote }}, key: {{ $key }}, optional: {{ or $.optional (hasPrefix "previous" $user) }}}
  {{- end }}
  {{- end }}
  # For the tools, also under `kubectl exec`.
  {{- with first $users }}
  - {name: NEXADB_USER, value: $({{ upper . }}_USERNAME)}
  - {name: NEXADB_PASSWORD, value: $({{ upper . }}_PASSWORD)}
  {{- end }}
  - {name: NEXADB_TLS, value: "1"}
  {{- $authority := include "nexadb.trustBundle" $root | empty | ternary "/tls/ca.crt" "/trust/ca.crt" }}
  - {name: NEXADB_TLS_AUTHORITY, value: {{ $authority }}}
  {{- $settings := merge dict ($values.settings | default dict) }}
  {{- if $values.tls.mutual }}
  - {name: NEXADB_TLS_CLIENT_CERT, value: /tls/tls.crt}
  - {name: NEXADB_TLS_CLIENT_KEY, value: /tls/tls.key}
  {{- $_ := set $settings "tls-ca" $authority }}
  {{- end }}
  {{- with $values.directory }}{{ $_ := set $settings "directory" . }}{{ end }}
  {{- if $values.tls.login }}{{ $_ := set $settings "tls-login" true }}{{ end }}
  {{- if ($values.audit).enabled }}{{ $_ := set $settings "audit-log" "stdout" }}{{ end }}
  {{- range $setting, $value := $settings }}
  - {name: NEXADB_{{ upper $setting | replace "-" "_" }}, value: {{ include "nexadb.literal" $value }}}
  {{- end }}
{{- end }}

{{- define "nexadb.tlsMounts" -}}
- {name: tls, mountPath: /tls}
{{- if include "nexadb.trustBundle" . }}
- {name: trust, mountPath: /trust}
{{- end }}
{{- end }}

{{- /* Takes the root context, and whether the pod may start without these volumes' sources. */}}
{{- define "nexadb.tlsVolumes" -}}
{{- $root := first . -}}
- name: tls
  secret: {secretName: {{ include "nexadb.tlsSecret" $root | quote }}, defaultMode: 288, optional: {{ last . }}}
{{- with include "nexadb.trustBundle" $root }}
{{- $bundle := $root.Values.tls.trustBundle }}
- name: trust
  {{ if $bundle.configMap }}configMap{{ else }}secret{{ end }}:
    {{ if $bundle.configMap }}name{{ else }}secretName{{ end }}: {{ quote . }}
    items: [{key: {{ $bundle.key | default "ca.crt" | quote }}, path: ca.crt}]
    optional: {{ last $ }}
{{- end }}
{{- end }}

{{- /* Changes when an upgrade restarts members. Empty if the user deletes the pods. */}}
{{- define "nexadb.rollout" -}}
{{ if ne (.Values.members.updateStrategy | default "") "OnDelete" }}{{ include "nexadb.nodePod" (list . "member") | sha256sum }}{{ end }}
{{- end }}
