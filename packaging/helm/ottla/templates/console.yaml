{{- if .Values.console.enabled }}
{{- $labels := include "ottla.labels" (list . "console") }}
{{- $name := print .Release.Name "-console" }}
{{- $host := print $name "." .Release.Namespace }}
{{- $names := concat (list $name $host (print $host ".svc") (print $host ".svc." .Values.clusterDomain)) .Values.console.hostNames -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  replicas: 1 # sessions live in its memory
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
      annotations:
        checksum/config: {{ include "ottla.consoleProperties" . | sha256sum | quote }}
    spec:
      {{- include "ottla.pod" . | nindent 6 }}
      containers:
        - name: console
          {{- include "ottla.container" . | nindent 10 }}
          command:
            - ottla
            - web
            - --bootstrap-server={{ include "ottla.hosts" (list . .Values.controllers ":9092") }}
            - --config-file=/mnt/shared/config/console.properties
          {{- if .Values.console.service }}
            - --name={{ join "," $names }}
            {{- if .Values.tls.secretName }}
            - --listen=HTTPS://:8080
            - --certificate=/etc/kafka/secrets
            {{- else }}
            - --listen=HTTP://:8080
            {{- end }}
            {{- if not .Values.auth.enabled }}
            - --open-to-all
            {{- end }}
          ports:
            - {name: web, containerPort: 8080}
          readinessProbe:
            tcpSocket: {port: web} # it is needed most when the cluster does not answer
          {{- end }}
          resources: {{- toYaml .Values.console.resources | nindent 12 }}
          volumeMounts: {{- include "ottla.mounts" . | nindent 12 }}
      volumes: {{- include "ottla.volumes" (list . false) | nindent 8 }}
{{- if .Values.console.service }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  selector: {{- $labels | nindent 4 }}
  ports:
    - {name: web, port: 8080}
{{- end }}
{{- end }}
