{{- range $phase, $events := dict "pre-upgrade" "pre-upgrade" "pre-rollback" "pre-rollback" "post" "post-install,post-upgrade,post-rollback" }}
---
apiVersion: batch/v1
kind: Job
{{ include "nexadb.metadata" (list $ (print "-" $phase)) }}
  annotations:
    helm.sh/hook: {{ $events }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 3600
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: { {{ include "nexadb.labels" $ }}, app.kubernetes.io/component: hook }
    spec:
      {{- include "nexadb.pod" $ | nindent 6 }}
      restartPolicy: Never
      nodeSelector: {{ toJson $.Values.members.nodeSelector }}
      tolerations: {{ toJson $.Values.members.tolerations }}
      containers:
        - name: hook
          command: [bash, /scripts/hook.sh, {{ $phase }}]
          {{- include "nexadb.scriptContainer" $ | nindent 10 }}
            - {name: MEMBERS, value: {{ quote $.Values.members.count }}}
            - {name: OLDEST_GENERATION, value: {{ int $.Values.auth.oldestGeneration | quote }}}
            - {name: GENERATED_ADMIN, value: "{{ if not $.Values.auth.existingSecret }}chart-admin-{{ int $.Values.auth.generation }}{{ end }}"}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 256Mi}
          volumeMounts: [{name: scripts, mountPath: /scripts}, {name: tls, mountPath: /tls}]
      volumes: {{- include "nexadb.scriptVolumes" $ | nindent 8 }}
{{- end }}
