{{/* With logins, the console does its own work (the registry, alerts and connectors) as a user with only the rights for that. */}}

{{- define "ottla.consoleUser" -}}
{{ .Release.Name }}-console
{{- end }}

{{/* The user that runs continuous queries, if there are logins and somebody may own one. It has the password of the console's user. */}}
{{- define "ottla.queryUser" -}}
{{ if and .Values.auth.enabled .Values.console.queryOwners }}{{ .Release.Name }}-queries{{ end }}
{{- end }}

{{- define "ottla.consolePasswordSecret" -}}
{{ .Values.console.passwordSecretName | default (print .Release.Name "-console-password") }}
{{- end }}

{{/* The secret with the certificate of HTTPS, if the console has one. */}}
{{- define "ottla.consoleTlsSecret" -}}
{{ if .Values.console.service }}{{ .Values.console.tlsSecretName | default .Values.tls.secretName }}{{ end }}
{{- end }}

{{/* Not empty if that is the nodes' certificate, and therefore a super user's. */}}
{{- define "ottla.consoleHasNodeKey" -}}
{{ if and .Values.console.enabled .Values.auth.enabled (eq (include "ottla.consoleTlsSecret" .) .Values.tls.secretName) }}true{{ end }}
{{- end }}

{{/* (list $ KEY DEFAULT): a setting of connectors in console.config. */}}
{{- define "ottla.connectSetting" -}}
{{- $prefix := print "ottla.connect." (index . 1) "=" }}
{{- $value := index . 2 }}
{{- range include "ottla.properties" (list "" (index . 0).Values.console.config) | splitList "\n" }}
{{- if hasPrefix $prefix . }}{{ $value = trimPrefix $prefix . }}{{ end }}
{{- end }}
{{- $value }}
{{- end }}

{{/* Runs its arguments with the password among the settings. The scripts are here, and not in the image, which may be older. */}}
{{- define "ottla.consoleStart" -}}
umask 077
for login in schemas.client.sasl alerts.client.sasl{{ if include "ottla.queryUser" . }} sql.continuous{{ end }}; do
    printf 'ottla.%s.password=%s\n' $login "$(sed 's/\\/\\\\/g' /mnt/password/password)"
done >/tmp/console.properties
cat /mnt/shared/config/console.properties >>/tmp/console.properties

# During an upgrade, the pod before this one serves until the user exists. A cluster that does not answer delays nothing.
tries=0
while [ $((tries += 1)) -le 60 ] && ottla cluster describe -b "$CLIENT_BOOTSTRAP" --timeout-ms 2000 --ca /etc/kafka/secrets/ca.crt \
    -X sasl.mechanism=SCRAM-SHA-512 --login "$CONSOLE_USER" --login-file /mnt/password/password 2>&1 | grep -qi 'authentication'; do
    sleep 2
done
exec "$@"
{{- end }}

{{/* Creates the users. Its arguments are the owners of queries. It connects as a node does, and tries until the cluster is up. */}}
{{- define "ottla.consoleUserScript" -}}
allow() { ottla acl add "$CONSOLE_USER" "$@" >/dev/null; }

# The last record of a deleted connector has no value.
has_connectors() {
    printf '%s\n' "$configs" | awk -F '\t' '/^connector-/ { exists[$1] = $2 ~ /^[{]/ } END { for (key in exists) if (exists[key]) exit 0; exit 1 }'
}

set_up_queries() {
    for owner; do
        ottla acl add "$QUERY_USER" create-tokens user "User:$owner" && ottla acl add "User:$owner" read topic _schemas &&
            ottla acl add "User:$owner" create,read,write topic __ottla_queries && ottla acl add "User:$owner" read group 'ottla-sql-*' &&
            ottla acl add "User:$owner" write transactional-id 'ottla-sql-*' || return
    done
    ottla acl add "$QUERY_USER" read,write topic __ottla_queries &&
        ottla user add "$QUERY_USER" -m SCRAM-SHA-512 --password-file /mnt/password/password
}

set_up() {
    # Connectors that exist before the user have run with the nodes' rights, and must keep their topics.
    configs=
    users=$(ottla user list --json) && topics=$(ottla topic list --internal) || return
    if ! echo "$users" | grep -qF "\"$CONSOLE_USER\"" && echo "$topics" | grep -qxF -- "$CONFIGS_TOPIC"; then
        configs=$(ottla consume "$CONFIGS_TOPIC" -e -f key-value) || return
    fi
    if has_connectors; then
        echo "the cluster has connectors, so $CONSOLE_USER may read, write and create all topics; narrow that with ottla acl"
        allow read,write,create topic '*' || return
    fi

    for topic in _schemas __ottla_alerts "$CONFIGS_TOPIC" "$OFFSETS_TOPIC" "$STATUS_TOPIC"; do
        allow create,read,write,alter-configs topic "$topic" || return
    done
    allow describe,describe-configs cluster && allow describe,describe-configs topic '*' &&
        allow describe group '*' && allow describe transactional-id '*' &&
        allow read topic __ottla_backups && allow read topic __ottla_queries && allow read group __ottla_doors &&
        allow read group "$CONNECT_GROUP" && allow read,delete group 'connect-*' && allow write transactional-id "$CONNECT_GROUP-*" &&
        ottla user add "$CONSOLE_USER" -m SCRAM-SHA-512 --password-file /mnt/password/password
}

trap 'exit 143' TERM INT
[ $# = 0 ] || until set_up_queries "$@" >/dev/null; do sleep 2; done
until set_up; do sleep 2; done
{{- end }}

{{/* The pod of the job that runs it. */}}
{{- define "ottla.consoleUserPod" -}}
metadata: {{- include "ottla.toolMetadata" (list . "console-user") | nindent 2 }}
spec:
  {{- include "ottla.pod" . | nindent 2 }}
  restartPolicy: OnFailure
  containers:
    - name: console-user
      {{- include "ottla.container" . | nindent 6 }}
      command:
        - sh
        - -c
        - {{ include "ottla.consoleUserScript" . | quote }}
        {{- with .Values.console.queryOwners }}
        {{- prepend . "set-up" | toYaml | nindent 8 }}
        {{- end }}
      env:
        {{- with include "ottla.queryUser" . }}
        - {name: QUERY_USER, value: {{ quote . }}}
        {{- end }}
        - {name: OTTLA_BOOTSTRAP, value: {{ include "ottla.bootstrap" . | quote }}}
        - {name: OTTLA_CONFIG, value: /mnt/shared/config/client.properties}
        - {name: CONSOLE_USER, value: {{ include "ottla.consoleUser" . | quote }}}
        - {name: CONNECT_GROUP, value: {{ include "ottla.connectSetting" (list . "group.id" "ottla-connect") | quote }}}
        - {name: CONFIGS_TOPIC, value: {{ include "ottla.connectSetting" (list . "config.storage.topic" "__ottla_connect_configs") | quote }}}
        - {name: OFFSETS_TOPIC, value: {{ include "ottla.connectSetting" (list . "offset.storage.topic" "__ottla_connect_offsets") | quote }}}
        - {name: STATUS_TOPIC, value: {{ include "ottla.connectSetting" (list . "status.storage.topic" "__ottla_connect_status") | quote }}}
      resources: {{- toYaml .Values.toolResources | nindent 8 }}
      volumeMounts:
        {{- include "ottla.mounts" . | nindent 8 }}
        - {name: password, mountPath: /mnt/password, readOnly: true}
  volumes:
    {{- include "ottla.volumes" (list . false) | nindent 4 }}
    - name: password
      secret: {secretName: {{ include "ottla.consolePasswordSecret" . | quote }}}
{{- end }}

{{/* With logins it gets neither the nodes' key nor their settings. */}}
{{- define "ottla.consoleVolumes" -}}
{{- if .Values.auth.enabled -}}
- name: config
  secret: {secretName: {{ .Release.Name }}-config, items: [{key: console.properties, path: console.properties}]}
- name: tmp
  emptyDir: {}
- name: tls
  secret: {secretName: {{ quote .Values.tls.secretName }}, items: [{key: ca.crt, path: ca.crt}]}
- name: password
  secret: {secretName: {{ include "ottla.consolePasswordSecret" . | quote }}}
{{- else }}
{{- include "ottla.volumes" (list . false) }}
{{- end }}
{{- with include "ottla.consoleTlsSecret" . }}
- name: https
  secret: {secretName: {{ quote . }}}
{{- end }}
{{- end }}
