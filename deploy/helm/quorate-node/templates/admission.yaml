{{- if .Values.admission.enabled }}
{{- $given := .Values.admission }}
{{- $pod := dict "Values" .Values "builds" false "disk" $given.disk "account" (include "quorate.admission-account" .) }}
{{- $name := printf "%s-admission" .Release.Name }}
{{- $helpers := $given.credentialHelpers | default dict }}
{{- $authority := $given.authority | b64enc }}
{{- if not $given.url }}
{{- if not $given.tlsSecret }}
{{- /* An upgrade keeps the certificate, so that no pod has another one than the API server expects. */}}
{{- $tls := (lookup "v1" "Secret" .Release.Namespace $name).data }}
{{- if not $tls }}
{{- $own := genCA $name 3650 }}
{{- $host := printf "%s.%s.svc" $name .Release.Namespace }}
{{- $made := genSignedCert $host nil (list $host) 3650 $own }}
{{- $tls = dict "ca.crt" ($own.Cert | b64enc) "tls.crt" ($made.Cert | b64enc) "tls.key" ($made.Key | b64enc) }}
{{- end }}
{{- $authority = get $tls "ca.crt" }}
apiVersion: v1
kind: Secret
metadata: { name: {{ $name }} }
type: kubernetes.io/tls
data: {{- toYaml $tls | nindent 2 }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata: { name: {{ $name }} }
spec:
  selector: { app.kubernetes.io/name: quorate-admission, app.kubernetes.io/instance: {{ .Release.Name }} }
  ports: [{ name: https, port: 443, targetPort: https }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: &labels
    app.kubernetes.io/name: quorate-admission
    app.kubernetes.io/instance: {{ .Release.Name }}
spec:
  replicas: {{ $given.count }}
  serviceName: {{ $name }}
  podManagementPolicy: Parallel
  selector: { matchLabels: *labels }
  template:
    metadata:
      labels:
        <<: *labels
        {{- range $key, $value := $given.podLabels }}
        {{ $key }}: {{ quote $value }}
        {{- end }}
    spec:
      {{- include "quorate.pod" $pod | nindent 6 }}
      {{- if $helpers.programs }}
      initContainers:
        - name: credential-helpers
          {{- $image := required "admission.credentialHelpers.image: the image that has the programs" $helpers.image }}
          {{- include "quorate.container" (dict "Values" (dict "image" $image) "builds" false) | nindent 10 }}
          command: {{ concat (list "cp") $helpers.programs (list "/mnt/helpers/") | toJson }}
          resources: {{- toYaml $given.resources | nindent 12 }}
          volumeMounts: [{ name: helpers, mountPath: /mnt/helpers }]
      {{- end }}
      containers:
        - name: admission
          {{- include "quorate.container" $pod | nindent 10 }}
          args:
            - quorate
            - admission
            - --listen=0.0.0.0:8443
            - --tls-certificate=/mnt/tls/tls.crt
            - --tls-key=/mnt/tls/tls.key
            - --policy=/mnt/policy/policy.toml
            - {{ printf "--server=%s" (required "admission.server: the address of the coordinator" $given.server) | quote }}
            {{- if $given.observe }}
            - --observe
            {{- end }}
            {{- range $given.pullSecretsOf }}
            - --pull-secrets-of={{ . }}
            {{- end }}
            {{- range $given.options }}
            - {{ quote . }}
            {{- end }}
          env:
            {{- include "quorate.env" $ | indent 12 }}
            - { name: DOCKER_CONFIG, value: /mnt/logins }
            {{- if $helpers.programs }}
            - { name: PATH, value: "/usr/local/bin:/usr/bin:/bin:/mnt/helpers" }
            {{- end }}
            {{- range $given.env }}
            - {{ toJson . }}
            {{- end }}
          resources: {{- toYaml $given.resources | nindent 12 }}
          ports:
            - { name: https, containerPort: 8443 }
          readinessProbe:
            httpGet: { path: /healthz, port: https, scheme: HTTPS }
            periodSeconds: 2
          volumeMounts:
            - { name: home, mountPath: /home/quorate }
            - { name: tmp, mountPath: /tmp }
            - { name: tls, mountPath: /mnt/tls }
            - { name: policy, mountPath: /mnt/policy }
            {{- if $given.pullSecret }}
            - { name: logins, mountPath: /mnt/logins }
            {{- end }}
            {{- if $helpers.programs }}
            - { name: helpers, mountPath: /mnt/helpers, readOnly: true }
            {{- end }}
            {{- if $given.pullSecretsOf }}
            - { name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
            {{- end }}
      volumes:
        {{- if $helpers.programs }}
        - { name: helpers, emptyDir: {} }
        {{- end }}
        {{- if $given.pullSecretsOf }}
        - name: account
          projected:
            sources:
              - serviceAccountToken: { path: token, expirationSeconds: 3600 }
              - configMap: { name: kube-root-ca.crt, items: [{ key: ca.crt, path: ca.crt }] }
        {{- end }}
        - { name: tmp, emptyDir: {} }
        - { name: tls, secret: { secretName: {{ $given.tlsSecret | default $name }} } }
        - { name: policy, configMap: { name: {{ $name }} } }
        {{- with $given.pullSecret }}
        - { name: logins, secret: { secretName: {{ . }}, items: [{ key: .dockerconfigjson, path: config.json }] } }
        {{- end }}
  {{- include "quorate.home" $pod | nindent 2 }}
{{- end }}
{{- range $path, $kind := dict "mutate" "Mutating" "validate" "Validating" }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: {{ $kind }}WebhookConfiguration
metadata:
  name: {{ $name }}
  annotations: {{ $given.webhookAnnotations | default dict | toJson }}
webhooks:
  - name: {{ $path }}.admission.quorate.internal
    admissionReviewVersions: [v1]
    # It writes down its decisions, and changes nothing else.
    sideEffects: None
    timeoutSeconds: 25
    failurePolicy: {{ if and $given.observe (not $given.url) }}Ignore{{ else }}{{ $given.failurePolicy }}{{ end }}
    clientConfig:
      {{- if or $authority (not $given.webhookAnnotations) }}
      caBundle: {{ required "admission.authority: the certificate authority of `admission.url` or `admission.tlsSecret`" $authority }}
      {{- end }}
      {{- if $given.url }}
      url: {{ trimSuffix "/" $given.url }}/{{ $path }}
      {{- else }}
      service: { namespace: {{ $.Release.Namespace }}, name: {{ $name }}, path: /{{ $path }} }
      {{- end }}
    namespaceSelector:
      matchLabels: { quorate/admission: enabled }
      {{- if not $given.url }}
      # The webhook must be able to start while it is away.
      matchExpressions: [{ key: kubernetes.io/metadata.name, operator: NotIn, values: [{{ $.Release.Namespace }}] }]
      {{- end }}
    {{- if eq $path "mutate" }}
    # Other webhooks may add containers.
    reinvocationPolicy: IfNeeded
    {{- end }}
    rules:
      - { operations: [CREATE, UPDATE], apiGroups: [""], apiVersions: [v1], resources: [pods, pods/ephemeralcontainers] }
      {{- if eq $path "validate" }}
      - { operations: [CREATE, UPDATE], apiGroups: [""], apiVersions: [v1], resources: [replicationcontrollers] }
      - { operations: [CREATE, UPDATE], apiGroups: [apps], apiVersions: [v1], resources: [daemonsets, deployments, replicasets, statefulsets] }
      - { operations: [CREATE, UPDATE], apiGroups: [batch], apiVersions: [v1], resources: [cronjobs, jobs] }
      {{- end }}
{{- end }}
{{- end }}
