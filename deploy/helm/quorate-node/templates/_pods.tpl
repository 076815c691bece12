{{/* What all pods have. Those that build (`.builds`) may make sandboxes. */}}
{{- define "quorate.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
# Kubernetes allows `procMount: Unmasked` only to pods with users of their own.
hostUsers: false
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    {{- if not .builds }}
    type: RuntimeDefault
    {{- else if .Values.seccompProfile }}
    type: Localhost
    localhostProfile: {{ .Values.seccompProfile }}
    {{- else }}
    type: Unconfined
    {{- end }}
  {{- if .builds }}
  # The usual profile forbids mounts, which the sandbox of each build has.
  appArmorProfile: { type: Unconfined }
  {{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "quorate.container" -}}
image: {{ .Values.image }}
securityContext:
  allowPrivilegeEscalation: false
  capabilities: { drop: [ALL] }
  {{- if .builds }}
  # Builds get a `/proc` of their own, which the kernel refuses if a part of this one is covered.
  procMount: Unmasked
  {{- end }}
  readOnlyRootFilesystem: true
{{- end }}

{{- define "quorate.home" -}}
volumeClaimTemplates:
  - metadata: { name: home }
    spec:
      accessModes: [ReadWriteOnce]
      storageClassName: {{ .Values.storageClassName }}
      resources: { requests: { storage: {{ .disk }} } }
{{- end }}
