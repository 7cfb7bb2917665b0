{{/* Names, and what all pods have in common. */}}

{{/* The headless service. Each broker is POD.DOMAIN. */}}
{{- define "ottla.domain" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* (list $ COUNT SUFFIX): the host names of the first pods, each with the suffix, separated by commas. */}}
{{- define "ottla.hosts" -}}
{{- $root := index . 0 }}
{{- $suffix := index . 2 }}
{{- range $i := until (int (index . 1)) }}
{{- if $i }},{{ end }}{{ $root.Release.Name }}-{{ $i }}.{{ include "ottla.domain" $root }}{{ $suffix }}
{{- end }}
{{- end }}

{{/* Where the chart's own tools connect. These pods exist at every size. */}}
{{- define "ottla.bootstrap" -}}
{{ include "ottla.hosts" (list . .Values.controllers ":9094") }}
{{- end }}

{{/* (list $ COMPONENT). They have no version, because selectors cannot change. */}}
{{- define "ottla.labels" -}}
app.kubernetes.io/name: ottla
app.kubernetes.io/instance: {{ (index . 0).Release.Name | quote }}
app.kubernetes.io/component: {{ index . 1 }}
{{- end }}

{{/* (list $ COMPONENT): the metadata of a tool's pod. It has what the brokers have, since a service mesh or a policy goes by that. But it
serves no metrics. */}}
{{- define "ottla.toolMetadata" -}}
{{- $values := (index . 0).Values }}
{{- $annotations := dict }}
{{- range $key, $value := $values.podAnnotations }}
{{- if not (hasPrefix "prometheus.io/" $key) }}{{ $_ := set $annotations $key $value }}{{ end }}
{{- end }}
{{- range $key, $value := $values.toolPodAnnotations }}{{ $_ := set $annotations $key $value }}{{ end -}}
labels: {{- merge (include "ottla.labels" . | fromYaml) ($values.toolPodLabels | default dict) ($values.podLabels | default dict) | toYaml | nindent 2 }}
{{- with $annotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "ottla.pod" -}}
{{- /* A service called kafka would add variables such as KAFKA_PORT, which the image takes for settings. */ -}}
enableServiceLinks: false
automountServiceAccountToken: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "ottla.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "ottla.mounts" -}}
- {name: config, mountPath: /mnt/shared/config, readOnly: true}
- {name: tmp, mountPath: /tmp}
{{- if .Values.tls.secretName }}
- {name: tls, mountPath: /etc/kafka/secrets, readOnly: true}
{{- end }}
{{- end }}

{{/* (list $ OPTIONAL): a hook may run before the secrets exist. */}}
{{- define "ottla.volumes" -}}
{{- $root := index . 0 }}
{{- $optional := index . 1 -}}
- name: config
  secret: {secretName: {{ $root.Release.Name }}-config, optional: {{ $optional }}}
- name: tmp
  emptyDir: {}
{{- with $root.Values.tls.secretName }}
- name: tls
  secret: {secretName: {{ quote . }}, optional: {{ $optional }}}
{{- end }}
{{- end }}
