{{- if .Values.frontEnds.count }}
{{- $pod := dict "Values" .Values "builds" false "disk" "1Gi" }}
{{- $name := printf "%s-coordinator" .Release.Name }}
{{- $given := .Values.frontEnds -}}
apiVersion: v1
kind: ConfigMap
metadata: { name: {{ $name }} }
data:
  policy.toml: {{ quote $given.firstPolicy }}
  coordinator.toml: |
    data_dir = "/home/quorate/data"
    listen = "0.0.0.0:8080"
    address = {{ $given.address | default (printf "http://%s:8080" $name) | quote }}
    policy = "policy.toml"
    [log]
    origin = {{ required "frontEnds.origin: the name of the log" $given.origin | quote }}
    key_file = "/tmp/log.key"
    [mesh]
    listen = ["/ip4/0.0.0.0/tcp/4001"]
    bootstrap = [{{ range until (int $given.count) }}"/dns4/{{ $name }}-{{ . }}.{{ $name }}/tcp/4001", {{ end }}]
    [shared.postgres]
    url = {{ required "frontEnds.postgres: the address of the database" $given.postgres | quote }}
    password_file = "/mnt/secrets/password"
    {{- if $given.ownAuthority }}
    authority_file = "/mnt/secrets/authority.pem"
    {{- end }}
    [shared.bucket]
    url = {{ required "frontEnds.bucket: such as s3://quorate/log" $given.bucket | quote }}
    {{- with $given.endpoint }}
    endpoint = {{ quote . }}
    {{- end }}
    region = {{ quote $given.region }}
    access_key_id = {{ required "frontEnds.accessKeyId: the id of the bucket's key" $given.accessKeyId | quote }}
    secret_key_file = "/mnt/secrets/s3-secret"
    {{- if $given.ownAuthority }}
    authority_file = "/mnt/secrets/authority.pem"
    {{- end }}
    {{- $given.sections | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata: { name: {{ $name }} }
spec:
  clusterIP: None
  selector: { app.kubernetes.io/name: quorate-coordinator, app.kubernetes.io/instance: {{ .Release.Name }} }
  ports: [{ name: http, port: 8080 }, { name: mesh, port: 4001 }]
---
# The volume of a front end has only its key for the mesh, and its peer book.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: &labels
    app.kubernetes.io/name: quorate-coordinator
    app.kubernetes.io/instance: {{ .Release.Name }}
spec:
  replicas: {{ $given.count }}
  serviceName: {{ $name }}
  podManagementPolicy: Parallel
  selector: { matchLabels: *labels }
  template:
    metadata:
      labels: *labels
      annotations: { settings: {{ toYaml $given | sha256sum | quote }} }
    spec:
      {{- include "quorate.pod" $pod | nindent 6 }}
      containers:
        - name: coordinator
          {{- include "quorate.container" $pod | nindent 10 }}
          # A key that a group can read is refused, and Kubernetes mounts secrets so.
          args:
            - sh
            - -c
            - >-
              install -m 600 /mnt/secrets/log.key /tmp/log.key &&
              exec quorate-coordinator run --config /etc/quorate-coordinator/coordinator.toml
          env:
            {{- include "quorate.env" $ | indent 12 }}
          resources: {{- toYaml $given.resources | nindent 12 }}
          ports:
            - { name: http, containerPort: 8080 }
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
          volumeMounts:
            - { name: home, mountPath: /home/quorate }
            - { name: tmp, mountPath: /tmp }
            - { name: settings, mountPath: /etc/quorate-coordinator }
            - { name: secrets, mountPath: /mnt/secrets }
      volumes:
        - { name: tmp, emptyDir: { medium: Memory } }
        - { name: settings, configMap: { name: {{ $name }} } }
        - { name: secrets, secret: { secretName: {{ $name }} } }
  {{- include "quorate.home" $pod | nindent 2 }}
{{- end }}
