{{- if or .Values.name .Values.workers.count (not (or .Values.frontEnds.count .Values.admission.enabled)) }}
{{- $pod := dict "Values" .Values "builds" (not .Values.workers.count) "disk" .Values.disk -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: &labels
    app.kubernetes.io/name: quorate-node
    app.kubernetes.io/instance: {{ .Release.Name }}
spec:
  # Two nodes with one key would sign two histories.
  replicas: 1
  selector: { matchLabels: *labels }
  template:
    metadata: { labels: *labels }
    spec:
      {{- include "quorate.pod" $pod | nindent 6 }}
      containers:
        - name: node
          {{- include "quorate.container" $pod | nindent 10 }}
          args:
            - start-node
            - --name={{ required "name: the operator's name in policies" .Values.name }}
            {{- with .Values.join }}
            - --join={{ . }}
            {{- end }}
            {{- range .Values.watch }}
            - --watch={{ . }}
            {{- end }}
            {{- range .Values.gitMirrors }}
            - {{ printf "--git-mirror=%s" . | quote }}
            {{- end }}
          env:
            {{- include "quorate.env" $ | indent 12 }}
            - { name: QUORATE_GIT_DIRECT, value: {{ .Values.gitDirect | quote }} }
            {{- with .Values.feeds }}
            - { name: QUORATE_FEEDS, value: {{ toJson . | quote }} }
            {{- end }}
            - name: QUORATE_SECTIONS
              value: |
                {{- if .Values.workers.count }}
                [build]
                jobs = 0
                [workers]
                listen = "0.0.0.0:7900"
                address = "{{ .Release.Name }}:7900"
                {{- end }}
                {{- with .Values.queue.url }}
                [queue.postgres]
                url = {{ quote . }}
                password_file = "/mnt/queue/password"
                {{- if $.Values.queue.ownAuthority }}
                authority_file = "/mnt/queue/authority.pem"
                {{- end }}
                {{- end }}
                {{- with .Values.sections }}
                {{- nindent 16 . }}
                {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          ports:
            - { name: monitoring, containerPort: 7880 }
          readinessProbe:
            httpGet: { path: /readyz, port: monitoring }
          volumeMounts:
            - { name: home, mountPath: /home/quorate }
            - { name: tmp, mountPath: /tmp }
            {{- if .Values.queue.url }}
            - { name: queue, mountPath: /mnt/queue }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        {{- if .Values.queue.url }}
        - { name: queue, secret: { secretName: {{ .Release.Name }}-queue } }
        {{- end }}
  {{- include "quorate.home" $pod | nindent 2 }}
{{- end }}
