{{- /* `helm upgrade --reuse-values` leaves out the defaults of values that the installed chart did not have. */}}
{{- $wanted := .Values.monitoring | default dict }}
{{- $labels := merge (include "ottla.labels" (list . "monitoring") | fromYaml) ($wanted.labels | default dict) }}
{{- /* The Prometheus operator names a job after its PodMonitor. */}}
{{- $job := printf "job=\"%s/%s\"" .Release.Namespace .Release.Name }}
{{- if and (or $wanted.rules $wanted.dashboard) (not $wanted.podMonitor) }}
{{- fail "monitoring.rules and monitoring.dashboard select the job of the chart's PodMonitor: also set monitoring.podMonitor" }}
{{- end }}
{{- if $wanted.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "ottla.labels" (list . "broker") | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
{{- if .Values.console.enabled }}
---
# Its own job, because the rules take each target of the other for a broker.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}-console
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "ottla.labels" (list . "console") | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
{{- end }}
{{- end }}
{{- if $wanted.rules }}
{{- $rules := .Files.Get "files/alerts.yaml" | replace "JOB" $job | fromYamlArray }}
{{- /* An AlertmanagerConfig routes only the alerts of its namespace. */}}
{{- range $rules }}{{ $_ := set .labels "namespace" $.Release.Namespace }}{{ end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  groups:
    - name: ottla
      rules: {{- toYaml $rules | nindent 8 }}
{{- end }}
{{- if $wanted.dashboard }}
{{- $panels := list }}
{{- range $i, $panel := .Files.Get "files/panels.yaml" | replace "JOB" $job | fromYamlArray }}
{{- $panels = append $panels (dict
    "id" (add1 $i) "type" "timeseries" "title" $panel.title "datasource" (dict "type" "prometheus" "uid" "${source}")
    "gridPos" (dict "x" (mul (mod $i 3) 8) "y" (mul (div $i 3) 8) "w" 8 "h" 8)
    "fieldConfig" (dict "defaults" (dict "unit" ($panel.unit | default "short") "min" 0))
    "targets" (list (dict "refId" "A" "expr" $panel.query "legendFormat" ($panel.legend | default $panel.title)))) }}
{{- end }}
{{- $source := dict "name" "source" "label" "Prometheus" "type" "datasource" "query" "prometheus" }}
{{- $dashboard := dict "uid" (sha1sum $job) "title" (printf "ottla %s/%s" .Release.Namespace .Release.Name) "schemaVersion" 39
    "time" (dict "from" "now-3h" "to" "now") "templating" (dict "list" (list $source)) "panels" $panels }}
---
# Grafana's sidecar finds it by this label, and keeps all dashboards in one folder.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-dashboard
  labels: {{- merge (deepCopy $labels) (dict "grafana_dashboard" "1") | toYaml | nindent 4 }}
data:
  ottla-{{ .Release.Namespace }}-{{ .Release.Name }}.json: {{ toJson $dashboard | quote }}
{{- end }}
