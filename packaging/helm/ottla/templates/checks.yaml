{{- /* Mistakes that values.schema.json cannot explain. This file makes no object. */}}
{{- $replicas := int .Values.replicas }}
{{- $controllers := int .Values.controllers }}

{{- if not .Values.image.repository }}
{{- fail "image.repository is missing: push the image of `make image` to your registry, and name it here" }}
{{- end }}

{{- if not (regexMatch "^[a-z][a-z0-9-]{0,46}$" .Release.Name) }}
{{- fail "the release's name becomes part of host names: begin it with a letter, and use no dot and at most 47 characters" }}
{{- end }}

{{- if lt $replicas $controllers }}
{{- fail (printf "replicas is %d, but the first %d pods are the controllers. For a single node, also set controllers=1" $replicas $controllers) }}
{{- end }}

{{- if and (eq $controllers 1) (gt $replicas 1) }}
{{- fail "controllers=1 is for a single node, whose topics have one replica: set replicas=1, or install with controllers=3" }}
{{- end }}

{{- if and .Values.auth.enabled (not .Values.tls.secretName) }}
{{- fail "auth.enabled needs tls.secretName, because the nodes know each other by their certificate" }}
{{- end }}

{{- /* An upgrade must keep working, so there the notes only warn. `helm template` calls everything an installation. */}}
{{- if and (include "ottla.consoleHasNodeKey" .) (not .Values.console.tlsSecretName) .Release.IsInstall }}
{{- fail "console.service with auth.enabled needs console.tlsSecretName: a certificate of the console's own, because the nodes' key is a super user's. To keep that key in a release that exists, name the nodes' secret there" }}
{{- end }}

{{- if and .Values.external.domain (not .Values.auth.enabled) (not .Values.external.sourceRanges) }}
{{- fail "external.domain would give everyone outside full access: set auth.enabled, or external.sourceRanges" }}
{{- end }}

{{- if include "ottla.queryUser" . }}
{{- range .Values.console.queryOwners }}
{{- if or (has . $.Values.auth.superUsers) (eq . $.Values.auth.nodeSubject) }}
{{- fail (printf "console.queryOwners: %s is a super user, and the console could act as one. Create queries as another user" .) }}
{{- else if or (contains "*" .) (hasPrefix "User:" .) }}
{{- fail (printf "console.queryOwners: write the plain name of each user, not %s" .) }}
{{- end }}
{{- end }}
{{- $hasKey := include "ottla.properties" (list "" .Values.config) | contains "\ndelegation.token.secret.key=" }}
{{- range .Values.env }}{{ $hasKey = or $hasKey (eq .name "KAFKA_DELEGATION_TOKEN_SECRET_KEY") }}{{ end }}
{{- if not $hasKey }}
{{- fail "console.queryOwners needs delegation tokens: add KAFKA_DELEGATION_TOKEN_SECRET_KEY to env, with a long random text from a secret" }}
{{- end }}
{{- end }}

{{- range .Values.console.env }}
{{- if has .name (list "CLIENT_BOOTSTRAP" "CONSOLE_USER") }}
{{- fail (printf "console.env: the chart sets %s from its other values; remove it" .name) }}
{{- end }}
{{- end }}

{{- /* Kubernetes refuses the next two as well, but only after the hook has drained brokers and other objects have changed. */}}
{{- $storage := include "ottla.storage" . }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "metadata" "annotations" "ottla/storage" $storage }}
{{- if ne $storage $installed }}
{{- fail (printf "storage was installed with %s, and cannot change. To enlarge the volumes, edit the claims data-%s-N" $installed .Release.Name) }}
{{- end }}

{{- $variables := list "POD_NAME" "PODS_DOMAIN" "CONTROLLERS" "OTTLA_PEERS" "OTTLA_BOOTSTRAP" "OTTLA_CONFIG" "EXTERNAL_DOMAIN" }}
{{- if ne .Values.racks "none" }}{{ $variables = append $variables "KAFKA_BROKER_RACK" }}{{ end }}
{{- range .Values.env }}
{{- if has .name $variables }}
{{- fail (printf "env: the chart sets %s from its other values; remove it" .name) }}
{{- end }}
{{- end }}

{{- $reserved := list "node.id" "broker.id" "broker.rack" "process.roles" "log.dir" "log.dirs" "metadata.log.dir" "super.users"
    "listeners" "advertised.listeners" "listener.security.protocol.map" "inter.broker.listener.name" "ottla.http.listeners"
    "controller.listener.names" "controller.quorum.voters" "controller.quorum.bootstrap.servers" "controller.quorum.auto.join.enable" }}
{{- range include "ottla.properties" (list "" .Values.config) | splitList "\n" }}
{{- $setting := splitn "=" 2 . }}
{{- if has $setting._0 $reserved }}
{{- fail (printf "config: the chart sets %s from its other values; remove it" $setting._0) }}
{{- end }}
{{- $isOfClients := has $setting._0 (list "sasl.enabled.mechanisms" "listener.name.clients.sasl.enabled.mechanisms") }}
{{- if and $isOfClients $.Values.auth.enabled $.Values.console.enabled (not (contains "SCRAM-SHA-512" .)) }}
{{- fail (printf "config: add SCRAM-SHA-512 to %s, because the console's own user logs in with it" $setting._0) }}
{{- end }}
{{- if and (regexMatch "(replication.factor|min.insync.replicas|min.isr)$" $setting._0) (gt (int $setting._1) $replicas) }}
{{- fail (printf "config: %s needs more brokers than replicas=%d" . $replicas) }}
{{- end }}
{{- end }}
