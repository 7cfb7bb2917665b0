# A secret, because settings may have passwords and the addresses of webhooks.
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-config
  labels: {{- include "ottla.labels" (list . "broker") | nindent 4 }}
data:
  server.properties: {{ include "ottla.serverProperties" . | b64enc }}
  client.properties: {{ include "ottla.clientProperties" . | b64enc }}
  console.properties: {{ include "ottla.consoleProperties" . | b64enc }}
---
# What is installed. Pods read it when they start, and the hook before the next upgrade compares it with the new values.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-layout
  labels: {{- include "ottla.labels" (list . "broker") | nindent 4 }}
data:
  peers: {{ include "ottla.hosts" (list . .Values.replicas "") | quote }}
  replicas: {{ quote .Values.replicas }}
  fixed: {{ include "ottla.fixed" . | quote }}
