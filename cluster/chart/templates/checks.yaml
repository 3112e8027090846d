{{- /* What the schema cannot express. */}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,43}$" (include "nexadb.name" .)) }}
{{- fail "the release name must begin with a letter, and have no dot and at most 37 characters" }}
{{- end }}
{{- if gt (int .Values.auth.oldestGeneration) (int .Values.auth.generation) }}
{{- fail "auth.oldestGeneration must not exceed auth.generation" }}
{{- end }}
{{- if gt (int .Values.replicas.autoscaling.min) (int .Values.replicas.autoscaling.max) }}
{{- fail "replicas.autoscaling.min must not exceed its max" }}
{{- end }}
{{- if and .Values.restore.repository (eq .Values.restore.repository .Values.backup.repository) }}
{{- fail "backup.repository must differ from restore.repository, or replicas could start from the old cluster's timeline" }}
{{- end }}
{{- if and (ne .Values.restore.to "latest") (not .Values.restore.repository) }}
{{- fail "restore.to needs restore.repository" }}
{{- end }}
{{- $stored := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-1" (include "nexadb.name" .)) }}
{{- if and .Release.IsInstall .Values.restore.repository $stored }}
{{- fail "restore.repository would be ignored, because this release has volumes: delete them, or choose another name" }}
{{- end }}
{{- if and .Values.tls.login (not .Values.tls.mutual) }}
{{- fail "tls.login needs tls.mutual" }}
{{- end }}
{{- if and (include "nexadb.certificateLogin" .) (not .Values.tls.login) }}
{{- fail "auth.nodeLogin=certificate needs tls.login" }}
{{- end }}
{{- if and (include "nexadb.trustBundle" .) (not .Values.tls.existingSecret) }}
{{- fail "tls.trustBundle needs tls.existingSecret" }}
{{- end }}
{{- if and (.Values.tls.trustBundle).configMap (.Values.tls.trustBundle).secret }}
{{- fail "tls.trustBundle takes a configMap or a secret, not both" }}
{{- end }}
{{- if and .Values.tls.existingSecret (ne (.Values.tls.authorities | default (list 1) | toJson) "[1]") }}
{{- fail "tls.authorities has no effect with tls.existingSecret" }}
{{- end }}
{{- if and .Values.sharesSecretsWith (or .Values.auth.existingSecret .Values.tls.existingSecret) }}
{{- fail "sharesSecretsWith is for generated Secrets: give both releases your own instead" }}
{{- end }}
{{- if eq (include "nexadb.sibling" .) (include "nexadb.name" .) }}
{{- fail "sharesSecretsWith must name another release" }}
{{- end }}
{{- range $name, $managed := dict "directory" .Values.directory "tls-ca" .Values.tls.mutual "tls-login" .Values.tls.login "audit-log" (.Values.audit).enabled }}
{{- if and $managed (hasKey ($.Values.settings | default dict) $name) }}
{{- fail (printf "settings.%s is managed by the chart with these values" $name) }}
{{- end }}
{{- end }}
{{- $flags := .Files.Get "scripts/start.sh" | replace ")" " " }}
{{- range $name, $_ := .Values.settings }}
{{- if or (contains (printf "--%s " $name) $flags) (has $name (list "port" "admin-port" "commit-quorum" "coordination")) }}
{{- fail (printf "settings.%s is managed by the chart" $name) }}
{{- end }}
{{- end }}
