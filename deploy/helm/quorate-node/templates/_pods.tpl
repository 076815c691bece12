{{/* What all pods have. Those that build (`.builds`) may make sandboxes. */}}
{{- define "quorate.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- if .builds }}
# Kubernetes allows `procMount: Unmasked` only to pods with users of their own.
hostUsers: false
{{- end }}
{{- with .account | default .Values.serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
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
  {{- with .Values.appArmorProfile }}
  appArmorProfile: { type: Localhost, localhostProfile: {{ quote . }} }
  {{- else }}
  appArmorProfile: { type: Unconfined }
  {{- end }}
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

{{/* The variables that all containers have, as items of a list. Programs differ in the spelling that they read. */}}
{{- define "quorate.env" -}}
{{- $proxy := .Values.proxy | default dict }}
{{- if $proxy.url }}
{{- $own := list "localhost" "127.0.0.1" ".svc" ".cluster.local" .Release.Name (printf "%s-coordinator" .Release.Name) }}
{{- $except := concat $own ($proxy.except | default list) | join "," }}
{{- range $name, $value := dict "http_proxy" $proxy.url "https_proxy" $proxy.url "no_proxy" $except }}
- { name: {{ $name }}, value: {{ quote $value }} }
- { name: {{ upper $name }}, value: {{ quote $value }} }
{{- end }}
{{- end }}
{{- range .Values.env }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* The service account of the webhook. */}}
{{- define "quorate.admission-account" -}}
{{ .Values.admission.serviceAccountName | default (printf "%s-admission" .Release.Name) }}
{{- end }}

{{- define "quorate.home" -}}
volumeClaimTemplates:
  - metadata: { name: home }
    spec:
      accessModes: [ReadWriteOnce]
      storageClassName: {{ .Values.storageClassName }}
      resources: { requests: { storage: {{ .disk }} } }
{{- end }}
