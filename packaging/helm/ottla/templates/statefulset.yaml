{{- $labels := include "ottla.labels" (list . "broker") -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- $labels | nindent 4 }}
  annotations:
    ottla/storage: {{ include "ottla.storage" . | quote }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ quote .Release.Name }}
  # No pod is ready without a quorum, so they must start together. Updates still go one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (fromYaml $labels) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        checksum/config: {{ include "ottla.serverProperties" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "ottla.pod" . | nindent 6 }}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      # After the preStop hook, handing over the partitions may take five minutes.
      terminationGracePeriodSeconds: {{ add .Values.stopWaitSeconds 360 }}
      affinity:
        podAntiAffinity:
          {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (fromYaml $labels)) }}
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 12 }}
          {{- end }}
          {{- if or (ne .Values.antiAffinity "required") (eq .Values.racks "zone") }}
          preferredDuringSchedulingIgnoredDuringExecution:
          {{- end }}
            {{- if ne .Values.antiAffinity "required" }}
            - weight: 100
              podAffinityTerm: {{- toYaml $term | nindent 16 }}
            {{- end }}
            {{- if eq .Values.racks "zone" }}
            # The quorum survives a zone only if the controllers are spread, too. A strict rule would keep pods pending whose volumes
            # already share a zone; `ottla cluster health` reports that. A second spread constraint would replace the first in a patch.
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {{- $labels | nindent 20 }}
                  matchExpressions:
                    - key: statefulset.kubernetes.io/pod-name
                      operator: In
                      values:
                        {{- range until (int .Values.controllers) }}
                        - {{ $.Release.Name }}-{{ . }}
                        {{- end }}
            {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq .Values.racks "zone" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels: {{- $labels | nindent 14 }}
      containers:
        - name: ottla
          {{- include "ottla.container" . | nindent 10 }}
          command: [/etc/kafka/kubernetes/start]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: PODS_DOMAIN, value: {{ include "ottla.domain" . | quote }}}
            - {name: CONTROLLERS, value: {{ quote .Values.controllers }}}
            - name: OTTLA_PEERS
              valueFrom: {configMapKeyRef: {name: {{ .Release.Name }}-layout, key: peers}}
            - {name: OTTLA_BOOTSTRAP, value: {{ include "ottla.bootstrap" . | quote }}}
            - {name: OTTLA_CONFIG, value: /mnt/shared/config/client.properties}
            {{- with .Values.external.domain }}
            - {name: EXTERNAL_DOMAIN, value: {{ quote . }}}
            {{- end }}
            {{- if eq .Values.racks "zone" }}
            - name: KAFKA_BROKER_RACK
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- else if eq .Values.racks "node" }}
            - name: KAFKA_BROKER_RACK
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- end }}
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: clients, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: brokers, containerPort: 9094}
            {{- if .Values.external.domain }}
            - {name: external, containerPort: 9095}
            {{- end }}
            - {name: metrics, containerPort: 9644}
          # A day: a node may be recovering its logs or waiting for the others, and a restart helps with neither.
          startupProbe:
            httpGet: {path: /health/live, port: metrics}
            periodSeconds: 2
            failureThreshold: 43200
          livenessProbe:
            httpGet: {path: /health/live, port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/in-sync, port: metrics}
            # DNS caches keep this pod's old address for 30 s. Until then it catches up, but nobody could reach it as a leader.
            initialDelaySeconds: {{ eq (int .Values.controllers) 1 | ternary 0 35 }}
            periodSeconds: 2
            timeoutSeconds: 5
          lifecycle:
            preStop:
              exec:
                command: [/etc/kafka/kubernetes/before-stop, {{ int .Values.stopWaitSeconds | quote }}]
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            {{- include "ottla.mounts" . | nindent 12 }}
            - {name: generated, mountPath: /opt/kafka/config}
            - {name: data, mountPath: /var/lib/kafka/data}
      volumes:
        {{- include "ottla.volumes" (list . false) | nindent 8 }}
        - name: generated
          emptyDir: {}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- $labels | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- $labels | nindent 6 }}
