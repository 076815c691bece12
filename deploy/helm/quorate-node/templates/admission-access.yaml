{{- /* The webhook's identity, its rights, and who may reach it. */}}
{{- $given := .Values.admission }}
{{- if and $given.enabled (not $given.url) }}
{{- $name := printf "%s-admission" .Release.Name }}
{{- if not $given.serviceAccountName }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  annotations: {{ $given.serviceAccountAnnotations | default dict | toJson }}
automountServiceAccountToken: false
{{- end }}
{{- range $given.pullSecretsOf | default list | uniq }}
{{- $role := printf "%s-%s" $.Release.Namespace $name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: {{ $role }}, namespace: {{ quote . }} }
rules: [{ apiGroups: [""], resources: [secrets, serviceaccounts], verbs: [get] }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: {{ $role }}, namespace: {{ quote . }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $role }} }
subjects: [{ kind: ServiceAccount, name: {{ include "quorate.admission-account" $ | quote }}, namespace: {{ quote $.Release.Namespace }} }]
{{- end }}
{{- if $given.callers }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: {{ $name }} }
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: quorate-admission, app.kubernetes.io/instance: {{ .Release.Name }} }
  policyTypes: [Ingress]
  ingress: [{ from: {{ toJson $given.callers }}, ports: [{ port: https }] }]
{{- else if $given.pullSecretsOf }}
{{- fail "admission.callers: name the API servers, or any pod can ask the webhook about the private images of `pullSecretsOf`" }}
{{- end }}
{{- end }}
