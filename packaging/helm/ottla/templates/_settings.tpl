{{/* The properties files. None depends on `replicas`, so scaling restarts no pod. */}}

{{/* (list PREFIX MAP) as properties. `--set config.a.b=1` makes nested maps, which mean the key a.b. */}}
{{- define "ottla.properties" -}}
{{- $prefix := index . 0 }}
{{- range $key, $value := index . 1 }}
{{- if kindIs "slice" $value }}{{ $value = join "," $value }}{{ end }}
{{- if kindIs "map" $value }}
{{- include "ottla.properties" (list (print $prefix $key ".") $value) }}
{{- else if kindIs "string" $value }}
{{ $prefix }}{{ $key }}={{ $value | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}
{{- else if and (kindIs "float64" $value) (gt (float64 $value) 9e15) }}
{{- fail (printf "%s%s: put this number in quotes, because Helm would round it" $prefix $key) }}
{{- else if not (kindIs "invalid" $value) }}
{{- /* Printed plainly, 604800000 would be 6.048e+08. */}}
{{ $prefix }}{{ $key }}={{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* What a rolling restart cannot change, because old and new pods would not work together. */}}
{{- define "ottla.fixed" -}}
controllers={{ .Values.controllers }} tls={{ not (empty .Values.tls.secretName) }} auth={{ .Values.auth.enabled }}
{{- print " clusterDomain=" .Values.clusterDomain }}
{{- end }}

{{/* As it is written in the values. In a claim, Kubernetes turns 1.5Gi into 1536Mi. */}}
{{- define "ottla.storage" -}}
size={{ .Values.storage.size }}{{ with .Values.storage.className }} className={{ . }}{{ end }}
{{- end }}

{{- define "ottla.nodeProtocol" -}}
{{ if .Values.tls.secretName }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{- define "ottla.clientProtocol" -}}
{{ if .Values.auth.enabled }}SASL_{{ end }}{{ include "ottla.nodeProtocol" . }}
{{- end }}

{{- define "ottla.truststore" -}}
ssl.truststore.type=PEM
ssl.truststore.location=/etc/kafka/secrets/ca.crt
{{- end }}

{{- define "ottla.keystore" -}}
ssl.keystore.type=PEM
ssl.keystore.location=/etc/kafka/secrets
{{- end }}

{{/* The image's script kubernetes/start adds the node's id, roles and listeners. Of two equal keys the last counts. */}}
{{- define "ottla.serverProperties" -}}
{{- $nodes := include "ottla.nodeProtocol" . }}
{{- $clients := include "ottla.clientProtocol" . }}
{{- $factor := min 3 .Values.controllers }}
{{- $inSync := min 2 .Values.controllers -}}
log.dirs=/var/lib/kafka/data/kafka-logs
controller.quorum.bootstrap.servers={{ include "ottla.hosts" (list . .Values.controllers ":9093") }}
controller.listener.names=CONTROLLER
inter.broker.listener.name=BROKERS
listener.security.protocol.map=CLIENTS:{{ $clients }},EXTERNAL:{{ $clients }},BROKERS:{{ $nodes }},CONTROLLER:{{ $nodes }}
ottla.http.listeners=HTTP://:9644
default.replication.factor={{ $factor }}
min.insync.replicas={{ $inSync }}
offsets.topic.replication.factor={{ $factor }}
transaction.state.log.replication.factor={{ $factor }}
transaction.state.log.min.isr={{ $inSync }}
share.coordinator.state.topic.replication.factor={{ $factor }}
share.coordinator.state.topic.min.isr={{ $inSync }}
{{- if .Values.tls.secretName }}
{{ include "ottla.keystore" . }}
{{ include "ottla.truststore" . }}
listener.name.brokers.ssl.client.auth=required
listener.name.controller.ssl.client.auth=required
{{- end }}
{{- if .Values.auth.enabled }}
sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.clients.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
{{- if .Values.external.domain }}
listener.name.external.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
{{- end }}
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
{{- $users := prepend .Values.auth.superUsers .Values.auth.nodeSubject | join ";User:" | print "User:" }}
{{- include "ottla.properties" (list "" (dict "super.users" $users)) }}
{{- end }}
{{- include "ottla.properties" (list "" .Values.config) }}
{{- end }}

{{/* For the hooks, the balancer and `kubectl exec`: they connect as a node does. */}}
{{- define "ottla.clientProperties" -}}
security.protocol={{ include "ottla.nodeProtocol" . }}
{{- if .Values.tls.secretName }}
{{ include "ottla.keystore" . }}
{{ include "ottla.truststore" . }}
{{- end }}
{{- end }}

{{/* With logins, visitors connect under their own names, and the registry, alerts and connectors as the console's user. */}}
{{- define "ottla.consoleProperties" -}}
{{- if .Values.auth.enabled -}}
security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
{{ include "ottla.truststore" . }}
{{- range $service := list "schemas" "alerts" }}
ottla.{{ $service }}.client.sasl.mechanism=SCRAM-SHA-512
ottla.{{ $service }}.client.sasl.username={{ include "ottla.consoleUser" $ }}
{{- end }}
{{- with include "ottla.queryUser" . }}
ottla.sql.continuous.username={{ . }}
{{- end }}
{{- else }}
{{- include "ottla.clientProperties" . }}
{{- end }}
{{- $given := include "ottla.properties" (list "" .Values.console.config) }}
{{- if not (contains "ottla.sql.continuous.max=" $given) }}
ottla.sql.continuous.max=32
{{- end }}
{{- $given }}
{{- end }}
