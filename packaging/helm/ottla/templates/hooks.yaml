{{- /* Scaling down. The scripts are in the image (packaging/image/kubernetes), and need no access to Kubernetes' API. */}}
{{- range $script, $events := dict "before-upgrade" "pre-upgrade,pre-rollback" "after-upgrade" "post-upgrade,post-rollback" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $.Release.Name }}-{{ $script }}
  labels: {{- include "ottla.labels" (list $ "hook") | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $events }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata: {{- include "ottla.toolMetadata" (list $ "hook") | nindent 6 }}
    spec:
      {{- include "ottla.pod" $ | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: hook
          {{- include "ottla.container" $ | nindent 10 }}
          command: [/etc/kafka/kubernetes/{{ $script }}]
          env:
            - {name: BOOTSTRAP, value: {{ include "ottla.bootstrap" $ | quote }}}
            - {name: OTTLA_CONFIG, value: /mnt/shared/config/client.properties}
            - {name: REPLICAS, value: {{ quote $.Values.replicas }}}
            {{- if eq $script "before-upgrade" }}
            - {name: THROTTLE, value: {{ quote $.Values.throttle }}}
            - {name: FIXED, value: {{ include "ottla.fixed" $ | quote }}}
            - name: OLD_FIXED
              valueFrom: {configMapKeyRef: {name: {{ $.Release.Name }}-layout, key: fixed, optional: true}}
            - name: OLD_REPLICAS
              valueFrom: {configMapKeyRef: {name: {{ $.Release.Name }}-layout, key: replicas, optional: true}}
            {{- else }}
            - {name: CONTROLLER_BOOTSTRAP, value: {{ include "ottla.hosts" (list $ $.Values.controllers ":9093") | quote }}}
            {{- end }}
          resources: {{- toYaml $.Values.toolResources | nindent 12 }}
          volumeMounts: {{- include "ottla.mounts" $ | nindent 12 }}
      volumes: {{- include "ottla.volumes" (list $ true) | nindent 8 }}
{{- end }}
