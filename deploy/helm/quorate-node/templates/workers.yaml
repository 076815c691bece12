{{- if .Values.workers.count }}
{{- $pod := dict "Values" .Values "builds" true "disk" .Values.disk -}}
apiVersion: v1
kind: Service
metadata: { name: {{ .Release.Name }} }
spec:
  selector: { app.kubernetes.io/name: quorate-node, app.kubernetes.io/instance: {{ .Release.Name }} }
  # Workers hand in their findings also while the node has a problem.
  publishNotReadyAddresses: true
  ports: [{ name: workers, port: 7900 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}-worker
  labels: &labels
    app.kubernetes.io/name: quorate-worker
    app.kubernetes.io/instance: {{ .Release.Name }}
spec:
  replicas: {{ .Values.workers.count }}
  podManagementPolicy: Parallel
  selector: { matchLabels: *labels }
  template:
    metadata: { labels: *labels }
    spec:
      {{- include "quorate.pod" $pod | nindent 6 }}
      containers:
        - name: worker
          {{- include "quorate.container" $pod | nindent 10 }}
          args:
            - quorate-node
            - worker
            - --join-file=/mnt/line
            - --work-dir=/home/quorate/work
            {{- if .Values.workers.sharedCache }}
            - --shared-cache=/mnt/downloads
            {{- end }}
            {{- range .Values.gitMirrors }}
            - {{ printf "--git-mirror=%s" . | quote }}
            {{- end }}
          env:
            {{- include "quorate.env" $ | indent 12 }}
            - { name: QUORATE_GIT_DIRECT, value: {{ .Values.gitDirect | quote }} }
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: home, mountPath: /home/quorate }
            - { name: tmp, mountPath: /tmp }
            # With the line of another worker, it could confirm its own findings.
            - { name: lines, mountPath: /mnt/line, subPathExpr: $(POD) }
            {{- if .Values.workers.sharedCache }}
            - { name: downloads, mountPath: /mnt/downloads }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: lines, secret: { secretName: {{ .Release.Name }}-workers } }
        {{- with .Values.workers.sharedCache }}
        - { name: downloads, persistentVolumeClaim: { claimName: {{ . }} } }
        {{- end }}
  {{- include "quorate.home" $pod | nindent 2 }}
{{- end }}
