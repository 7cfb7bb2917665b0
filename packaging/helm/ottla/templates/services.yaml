{{- $labels := include "ottla.labels" (list . "broker") -}}
# Readiness only paces restarts. A pod that is not ready must be reachable: it votes, and may lead partitions.
apiVersion: v1
kind: Service
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- $labels | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- $labels | nindent 4 }}
  ports:
    - {name: clients, port: 9092}
    - {name: controller, port: 9093}
    - {name: brokers, port: 9094}
    - {name: metrics, port: 9644}
{{- if .Values.external.domain }}
{{- range until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" $.Release.Name . }}
{{- $host := print $pod "." $.Values.external.domain }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-external
  labels: {{- $labels | nindent 4 }}
  # ExternalDNS reads only the first before its version 0.22, and only the second since.
  {{- $names := dict "external-dns.alpha.kubernetes.io/hostname" $host "external-dns.kubernetes.io/hostname" $host }}
  annotations: {{- merge (dict) ($.Values.external.annotations | default dict) $names | toYaml | nindent 4 }}
spec:
  type: LoadBalancer
  {{- if not $.Values.auth.enabled }}
  # The source ranges do not cover a node port, so whoever reaches a node would have full access.
  allocateLoadBalancerNodePorts: false
  {{- end }}
  publishNotReadyAddresses: true
  {{- with $.Values.external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - {name: external, port: 9095}
{{- end }}
{{- end }}
