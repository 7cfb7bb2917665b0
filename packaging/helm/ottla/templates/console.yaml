{{- if .Values.console.enabled }}
{{- $labels := include "ottla.labels" (list . "console") }}
{{- $name := print .Release.Name "-console" }}
{{- $host := print $name "." .Release.Namespace }}
{{- $names := concat (list $name $host (print $host ".svc") (print $host ".svc." .Values.clusterDomain)) .Values.console.hostNames }}
{{- $bootstrap := include "ottla.hosts" (list . .Values.controllers ":9092") }}
{{- $https := include "ottla.consoleTlsSecret" . }}
{{- $isScraped := (.Values.monitoring | default dict).podMonitor }}
{{- $password := "" }}
{{- if and .Values.auth.enabled (not .Values.console.passwordSecretName) }}
{{- $secret := include "ottla.consolePasswordSecret" . }}
{{- $password = lookup "v1" "Secret" .Release.Namespace $secret | dig "data" "password" (randAlphaNum 40 | b64enc) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  labels: {{- $labels | nindent 4 }}
data:
  password: {{ $password }}
{{- end }}
{{- if .Values.auth.enabled }}
{{- $pod := include "ottla.consoleUserPod" . }}
---
# No hook, because the console needs its user before an upgrade has ended. A job cannot change, so each revision has its own.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-user-{{ print .Release.Revision $pod $password | sha256sum | trunc 8 }}
  labels: {{- include "ottla.labels" (list . "console-user") | nindent 4 }}
spec:
  template: {{- $pod | nindent 4 }}
{{- end }}
---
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
      labels: {{- merge (fromYaml $labels) (.Values.console.podLabels | default dict) | toYaml | nindent 8 }}
      annotations:
        checksum/config: {{ print (include "ottla.consoleProperties" .) $password | sha256sum | quote }}
        {{- with .Values.console.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "ottla.pod" . | nindent 6 }}
      {{- with .Values.console.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      containers:
        - name: console
          {{- include "ottla.container" . | nindent 10 }}
          {{- if or .Values.auth.enabled .Values.console.env }}
          env:
            {{- if .Values.auth.enabled }}
            - {name: CLIENT_BOOTSTRAP, value: {{ quote $bootstrap }}}
            - {name: CONSOLE_USER, value: {{ include "ottla.consoleUser" . | quote }}}
            {{- end }}
            {{- with .Values.console.env }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- end }}
          command:
            {{- if .Values.auth.enabled }}
            - sh
            - -c
            - {{ include "ottla.consoleStart" . | quote }}
            - start
            {{- end }}
            - ottla
            - web
            - --bootstrap-server={{ $bootstrap }}
            - --config-file={{ .Values.auth.enabled | ternary "/tmp" "/mnt/shared/config" }}/console.properties
          {{- if $isScraped }}
            - --metrics=:9644
          {{- end }}
          {{- if .Values.console.service }}
            - --name={{ join "," $names }}
            {{- if $https }}
            - --listen=HTTPS://:8080
            - --certificate=/mnt/https
            {{- else }}
            - --listen=HTTP://:8080
            {{- end }}
            {{- if not .Values.auth.enabled }}
            - --open-to-all
            {{- end }}
          readinessProbe:
            tcpSocket: {port: web} # it is needed most when the cluster does not answer
          {{- end }}
          {{- if or .Values.console.service $isScraped }}
          ports:
            {{- if .Values.console.service }}
            - {name: web, containerPort: 8080}
            {{- end }}
            {{- if $isScraped }}
            - {name: metrics, containerPort: 9644}
            {{- end }}
          {{- end }}
          resources: {{- toYaml .Values.console.resources | nindent 12 }}
          volumeMounts:
            {{- include "ottla.mounts" . | nindent 12 }}
            {{- if .Values.auth.enabled }}
            - {name: password, mountPath: /mnt/password, readOnly: true}
            {{- end }}
            {{- if $https }}
            - {name: https, mountPath: /mnt/https, readOnly: true}
            {{- end }}
      volumes: {{- include "ottla.consoleVolumes" . | nindent 8 }}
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
