{{- /*
Only these Jobs have the admin's password. `users` is no hook: pods that restart with new
credentials wait for it, while a post-upgrade hook would wait for them.

Argo CD runs pre-upgrade hooks before its first sync too, so those need no other object.
*/}}
{{- define "nexadb.job" -}}
{{- $phase := last . }}
{{- $ := first . }}
{{- $early := hasPrefix "pre-" $phase }}
{{- $script := $.Files.Get "scripts/hook.sh" | replace ". /scripts/common.sh\n" ($.Files.Get "scripts/common.sh") -}}
metadata:
  labels: { {{ include "nexadb.labels" $ }}, app.kubernetes.io/component: hook }
spec:
  {{- include "nexadb.pod" $ | nindent 2 }}
  restartPolicy: Never
  nodeSelector: {{ toJson $.Values.members.nodeSelector }}
  tolerations: {{ toJson $.Values.members.tolerations }}
  containers:
    - name: hook
      command: [bash, -c, {{ include "nexadb.literal" $script }}, hook.sh, {{ $phase }}]
      {{- include "nexadb.scriptContainer" (dict "root" $ "users" (list "admin" "app" "node" "previous-admin") "optional" $early) | nindent 6 }}
        {{- if eq $phase "users" }}
        - {name: GENERATION, value: {{ int $.Values.auth.generation | quote }}}
        {{- else }}
        - {name: MEMBERS, value: {{ quote $.Values.members.count }}}
        - {name: OLDEST_GENERATION, value: {{ int $.Values.auth.oldestGeneration | quote }}}
        - {name: GENERATED_ADMIN, value: "{{ if not (include "nexadb.existingAuth" $) }}chart-admin-{{ int $.Values.auth.generation }}{{ end }}"}
        {{- end }}
        {{- if $early }}
        - {name: ROLLOUT, value: {{ include "nexadb.rollout" $ | quote }}}
        - name: CURRENT_ROLLOUT
          valueFrom:
            configMapKeyRef: {name: {{ include "nexadb.name" $ }}-scripts, key: rollout, optional: true}
        {{- end }}
      resources:
        requests: {cpu: 50m, memory: 64Mi}
        limits: {memory: 256Mi}
      volumeMounts: {{- include "nexadb.tlsMounts" $ | nindent 8 }}
  volumes: {{- include "nexadb.tlsVolumes" (list $ $early) | nindent 4 }}
{{- end }}

{{- range $phase, $events := dict "pre-upgrade" "pre-upgrade" "pre-rollback" "pre-rollback" "users" "" "post" "post-install,post-upgrade,post-rollback" }}
{{- $pod := include "nexadb.job" (list $ $phase) }}
{{- /*
A Job is immutable. Helm replaces its hooks, but `kubectl apply` needs a new name for a new pod, and
`helm template` always renders an installation. A name has at most 63 characters.
*/}}
{{- $hashed := or $.Release.IsInstall (not $events) }}
---
apiVersion: batch/v1
kind: Job
{{ include "nexadb.metadata" (list $ (print "-" $phase ($hashed | ternary (print "-" (sha256sum $pod | trunc 5)) ""))) }}
  {{- with $events }}
  annotations:
    helm.sh/hook: {{ . }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  {{- end }}
spec:
  {{- if $events }}
  backoffLimit: 0
  activeDeadlineSeconds: 3600
  # Under `kubectl apply`, a finished Job keeps one with the same values from running.
  ttlSecondsAfterFinished: {{ $hashed | ternary 600 86400 }}
  {{- else }}
  # As long as the startup probe waits for a restore.
  activeDeadlineSeconds: 86400
  {{- end }}
  template: {{- $pod | nindent 4 }}
{{- end }}
