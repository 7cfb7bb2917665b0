# The panels of `monitoring.dashboard`, three in a row. JOB stands for the selector of this release's brokers.
- title: Brokers that answer
  query: sum(up{JOB})
- title: Offline partitions
  query: max(kafka_controller_kafkacontroller_offlinepartitionscount{JOB})
- title: Partitions with a replica that is behind
  query: sum(kafka_server_replicamanager_underreplicatedpartitions{JOB})
- title: Bytes from producers
  query: sum by (pod) (rate(kafka_server_brokertopicmetrics_bytesin_total{JOB, topic=""}[$__rate_interval]))
  legend: "{{pod}}"
  unit: Bps
- title: Bytes to consumers
  query: sum by (pod) (rate(kafka_server_brokertopicmetrics_bytesout_total{JOB, topic=""}[$__rate_interval]))
  legend: "{{pod}}"
  unit: Bps
- title: Time to produce, 99th percentile
  query: >-
    histogram_quantile(0.99,
    sum by (pod, le) (rate(kafka_network_requestmetrics_totaltimems_bucket{JOB, request="Produce"}[$__rate_interval])))
  legend: "{{pod}}"
  unit: ms
- title: Groups with the most lag
  query: topk(10, sum by (consumergroup) (kafka_consumergroup_lag_sum{JOB}))
  legend: "{{consumergroup}}"
- title: Largest topics, with their replicas
  query: topk(10, sum by (topic) (kafka_log_log_size{JOB}))
  legend: "{{topic}}"
  unit: bytes
- title: Free space
  query: min by (pod) (ottla_log_directory_usablebytes{JOB})
  legend: "{{pod}}"
  unit: bytes
- title: Partitions that each broker leads
  query: kafka_server_replicamanager_leadercount{JOB}
  legend: "{{pod}}"
- title: Cores in use
  query: rate(process_cpu_seconds_total{JOB}[$__rate_interval])
  legend: "{{pod}}"
- title: Memory
  query: process_resident_memory_bytes{JOB}
  legend: "{{pod}}"
  unit: bytes
