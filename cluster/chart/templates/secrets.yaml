{{- /*
Generated values are read back from the cluster, so an upgrade keeps them. They outlive the release,
as its volumes do. Each generation has its own users, so that old and new passwords overlap.

Without a cluster, as under `helm template`, lookup returns nothing, not even an empty list. Such
Secrets are immutable: Kubernetes then refuses a second rendering, which would lock everybody out.
*/}}
{{- $name := include "nexadb.name" . }}
{{- $generates := not (and .Values.auth.existingSecret .Values.tls.existingSecret) }}
{{- $immutable := and $generates (not (lookup "v1" "Secret" .Release.Namespace "")) | ternary "immutable: true" "" }}
{{- if not (include "nexadb.existingAuth" .) }}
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
{{ $immutable }}
data: {{ set $data "uri" (b64enc $uri) | toJson }}
{{- end }}

{{- if not .Values.tls.existingSecret }}
{{- $old := lookup "v1" "Secret" .Release.Namespace (print $name "-tls") }}
{{- $numbers := .Values.tls.authorities | default (list 1) | toStrings }}
{{- $signer := dict }}
{{- $bundle := "" }}
{{- range $number := $numbers }}
{{- $suffix := eq $number "1" | ternary "-ca" (print "-ca-" $number) }}
{{- $sibling := include "nexadb.sibling" $ }}
{{- $ca := (lookup "v1" "Secret" $.Release.Namespace (print ($sibling | default $name) $suffix)).data }}
{{- if $ca }}
{{- $ca = buildCustomCert (get $ca "tls.crt") (get $ca "tls.key") }}
{{- else if $sibling }}
{{- fail (printf "sharesSecretsWith: this namespace has no Secret %s%s" $sibling $suffix) }}
{{- else }}
{{- $ca = genCAWithKey (print $name " CA" (eq $number "1" | ternary "" (print " " $number))) 7300 (genPrivateKey "ecdsa") }}
{{- end }}
{{- if not $bundle }}{{ $signer = $ca }}{{ end }}
{{- $bundle = print $bundle $ca.Cert }}
{{- if not $sibling }}
---
apiVersion: v1
kind: Secret
{{ include "nexadb.metadata" (list $ $suffix) }}
  annotations: {helm.sh/resource-policy: keep}
type: kubernetes.io/tls
{{ $immutable }}
data: {{ dict "tls.crt" (b64enc $ca.Cert) "tls.key" (b64enc $ca.Key) | toJson }}
{{- end }}
{{- end }}

{{- /* Pods get a Secret at different times, so the old and the new one must trust each other. */}}
{{- $oldNumber := dig "metadata" "annotations" "nexadb/authority" "1" $old }}
{{- if and $old (ne $oldNumber (first $numbers)) }}
{{- if not (and (has $oldNumber $numbers) (contains $signer.Cert (get $old.data "ca.crt" | b64dec))) }}
{{- fail (printf "tls.authorities must change in three upgrades: {%s,%s}, {%[2]s,%[1]s}, {%[2]s}" $oldNumber (first $numbers)) }}
{{- end }}
{{- end }}

{{- $domain := include "nexadb.domain" . }}
{{- $names := concat (list "localhost" (printf "*.%s-replica.%s" $name $domain)) .Values.tls.extraNames }}
{{- range $suffix := concat (list "write" "read") (until 7) }}
{{- range list "" (print "." $.Release.Namespace) (print "." $.Release.Namespace ".svc") (print "." $domain) }}
{{- $names = append $names (printf "%s-%v%s" $name $suffix .) }}
{{- end }}
{{- end }}
{{- /* With tls.login, a certificate's common name is its user. */}}
{{- $certificates := dict "-tls" (dict "user" $name "addresses" (list "127.0.0.1") "names" $names) }}
{{- if .Values.tls.mutual }}
{{- $user := include "nexadb.existingAuth" . | empty | ternary (printf "chart-app-%d" (int .Values.auth.generation)) (print $name "-client") }}
{{- $_ := set $certificates "-client" (dict "user" $user "addresses" list "names" list) }}
{{- end }}
{{- range $suffix, $subject := $certificates }}
{{- $request := list ($subject.names | default $subject.user) $signer.Cert $.Values.tls.generation $.Values.tls.days | toJson | sha256sum }}
{{- $stored := lookup "v1" "Secret" $.Release.Namespace (print $name $suffix) }}
{{- $data := $stored.data }}
{{- if ne $request (dig "metadata" "annotations" "checksum/request" "" $stored) }}
{{- $new := genSignedCertWithKey $subject.user $subject.addresses $subject.names (int $.Values.tls.days) $signer (genPrivateKey "ecdsa") }}
{{- $data = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) }}
{{- end }}
---
apiVersion: v1
kind: Secret
{{ include "nexadb.metadata" (list $ $suffix) }}
  annotations: {checksum/request: {{ quote $request }}, nexadb/authority: {{ first $numbers | quote }}}
type: kubernetes.io/tls
{{ $immutable }}
data: {{ set $data "ca.crt" (b64enc $bundle) | toJson }}
{{- end }}
{{- end }}
