{{- /*
Generated values are read back from the cluster, so an upgrade keeps them. They outlive the release,
as its volumes do. Each generation has its own users, so that old and new passwords overlap.
*/}}
{{- $name := include "nexadb.name" . }}
{{- if not .Values.auth.existingSecret }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (print $name "-auth")).data | default dict }}
{{- $data := pick $old "previous-admin-username" "previous-admin-password" }}
{{- range $role := list "admin" "app" "node" }}
{{- $user := printf "chart-%s-%d" $role (int $.Values.auth.generation) | b64enc }}
{{- $oldUser := get $old (print $role "-username") }}
{{- $password := get $old (print $role "-password") }}
{{- if ne $user $oldUser }}
{{- if and $oldUser (eq $role "admin") }}
{{- $stored := b64dec $oldUser | trimPrefix "chart-admin-" | int }}
{{- if lt (int $.Values.auth.generation) $stored }}
{{- fail (printf "auth.generation must be at least %d, which the cluster uses" $stored) }}
{{- end }}
{{- $data = dict "previous-admin-username" $oldUser "previous-admin-password" $password }}
{{- end }}
{{- $password = randAlphaNum 32 | b64enc }}
{{- end }}
{{- $_ := merge $data (dict (print $role "-username") $user (print $role "-password") $password) }}
{{- end }}
{{- $uri := printf "nexadbs://%s:%s@%s" (get $data "app-username" | b64dec) (get $data "app-password" | b64dec) (include "nexadb.seeds" .) }}
---
apiVersion: v1
kind: Secret
{{ include "nexadb.metadata" (list . "-auth") }}
  annotations: {helm.sh/resource-policy: keep}
data: {{ set $data "uri" (b64enc $uri) | toJson }}
{{- end }}

{{- if not .Values.tls.existingSecret }}
{{- $ca := (lookup "v1" "Secret" .Release.Namespace (print $name "-ca")).data }}
{{- if $ca }}
{{- $ca = buildCustomCert (get $ca "tls.crt") (get $ca "tls.key") }}
{{- else }}
{{- $ca = genCAWithKey (print $name " CA") 7300 (genPrivateKey "ecdsa") }}
{{- end }}
{{- $domain := include "nexadb.domain" . }}
{{- $names := concat (list "localhost" (printf "*.%s-replica.%s" $name $domain)) .Values.tls.extraNames }}
{{- range $suffix := concat (list "write" "read") (until 7) }}
{{- range list "" (print "." $.Release.Namespace) (print "." $.Release.Namespace ".svc") (print "." $domain) }}
{{- $names = append $names (printf "%s-%v%s" $name $suffix .) }}
{{- end }}
{{- end }}
{{- $request := list $names $ca.Cert .Values.tls.generation .Values.tls.days | toJson | sha256sum }}
{{- $old := lookup "v1" "Secret" .Release.Namespace (print $name "-tls") }}
{{- $data := $old.data }}
{{- if ne $request (dig "metadata" "annotations" "checksum/request" "" $old) }}
{{- $new := genSignedCertWithKey $name (list "127.0.0.1") $names (int .Values.tls.days) $ca (genPrivateKey "ecdsa") }}
{{- $data = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) "ca.crt" (b64enc $ca.Cert) }}
{{- end }}
---
apiVersion: v1
kind: Secret
{{ include "nexadb.metadata" (list . "-ca") }}
  annotations: {helm.sh/resource-policy: keep}
type: kubernetes.io/tls
data: {{ dict "tls.crt" (b64enc $ca.Cert) "tls.key" (b64enc $ca.Key) | toJson }}
---
apiVersion: v1
kind: Secret
{{ include "nexadb.metadata" (list . "-tls") }}
  annotations: {checksum/request: {{ quote $request }}}
type: kubernetes.io/tls
data: {{ toJson $data }}
{{- end }}
