{{- if .Values.balance.enabled }}
{{- $labels := include "ottla.labels" (list . "balance") -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-balance
  labels: {{- $labels | nindent 4 }}
spec:
  replicas: 1
  strategy: {type: Recreate} # never two balancers at once
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata: {{- include "ottla.toolMetadata" (list . "balance") | nindent 6 }}
    spec:
      {{- include "ottla.pod" . | nindent 6 }}
      containers:
        - name: balance
          {{- include "ottla.container" . | nindent 10 }}
          command:
            - ottla
            - cluster
            - balance
            - --continuous
            - --throttle={{ .Values.throttle }}
            - --bootstrap-server={{ include "ottla.bootstrap" . }}
            - --config-file=/mnt/shared/config/client.properties
          resources: {{- toYaml .Values.toolResources | nindent 12 }}
          volumeMounts: {{- include "ottla.mounts" . | nindent 12 }}
      volumes: {{- include "ottla.volumes" (list . false) | nindent 8 }}
{{- end }}
