# The rules of `monitoring.rules`. JOB stands for the selector of this release's brokers.
- alert: OttlaBrokerDown
  expr: up{JOB} == 0
  for: 5m
  labels: {severity: warning}
  annotations: {summary: "The broker {{ $labels.pod }} does not answer."}
- alert: OttlaNotScraped
  expr: absent(up{JOB})
  for: 10m
  labels: {severity: critical}
  annotations: {summary: "Prometheus finds no broker of {{ $labels.job }}, so the other rules cannot fire."}
- alert: OttlaNoActiveController
  expr: sum by (job) (kafka_controller_kafkacontroller_activecontrollercount{JOB}) != 1 or max by (job) (up{JOB}) == 0
  for: 2m
  labels: {severity: critical}
  annotations: {summary: "{{ $labels.job }} cannot elect leaders or change settings."}
- alert: OttlaPartitionsOffline
  expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount{JOB}) > 0
  for: 1m
  labels: {severity: critical}
  annotations: {summary: "{{ $value }} partitions of {{ $labels.job }} can be neither read nor written."}
- alert: OttlaPartitionsUnderMinIsr
  expr: sum by (job) (kafka_server_replicamanager_underminisrpartitioncount{JOB}) > 0
  for: 2m
  labels: {severity: critical}
  annotations: {summary: "{{ $value }} partitions of {{ $labels.job }} refuse writes with acks=all."}
- alert: OttlaPartitionsUnderReplicated
  expr: sum by (job) (kafka_server_replicamanager_underreplicatedpartitions{JOB}) > 0
  for: 15m
  labels: {severity: warning}
  annotations: {summary: "{{ $value }} partitions of {{ $labels.job }} have a replica that is behind."}
- alert: OttlaBrokersFenced
  expr: max by (job) (kafka_controller_kafkacontroller_fencedbrokercount{JOB}) > 0
  for: 15m
  labels: {severity: warning}
  annotations: {summary: "{{ $value }} brokers of {{ $labels.job }} are down, or cannot reach the controller."}
- alert: OttlaTransactionHangs
  expr: sum by (job) (kafka_server_replicamanager_partitionswithlatetransactionscount{JOB}) > 0
  for: 5m
  labels: {severity: warning}
  annotations: {summary: "A transaction stops the read_committed consumers of {{ $labels.job }}. `ottla txn find-hanging` names it."}
- alert: OttlaVolumeNearlyFull
  expr: ottla_log_directory_usablebytes{JOB} / ottla_log_directory_totalbytes{JOB} < 0.15
  for: 5m
  labels: {severity: warning}
  annotations: {summary: "The volume of {{ $labels.pod }} has {{ $value | humanizePercentage }} left."}
- alert: OttlaRecordsDamaged
  expr: sum by (job, pod) (ottla_log_damaged_records{JOB}) > 0
  for: 15m
  labels: {severity: warning}
  annotations: {summary: "{{ $value }} damaged records on {{ $labels.pod }} are waiting for an intact copy."}
- alert: OttlaRecordsLost
  expr: sum by (job, pod) (ottla_log_lost_records{JOB}) > 0
  labels: {severity: critical}
  annotations: {summary: "{{ $value }} records on {{ $labels.pod }} could not be repaired."}
