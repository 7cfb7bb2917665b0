# Three nodes and the console, without logins (docs/guides/deploy/containers.md).
#
#     docker compose -f packaging/compose/compose.yaml up --wait
#
#                              Kafka                                             console, REST, schema registry
#     from this machine        localhost:19092,localhost:29092,localhost:39092   http://localhost:8080
#     from other containers    ottla-1:9092,ottla-2:9092,ottla-3:9092            http://console:8080
#
# Clients may resolve localhost to 127.0.0.1 or to ::1, so the ports are published on both. On a machine without IPv6, Docker refuses
# ::1 ("listen tcp6 [::1]:19092"), and Compose has no optional ports. There, set SECOND_LOOPBACK=127.0.0.2.
name: ottla

x-image: &image
  image: ottla
  pull_policy: never # `make image` builds it
  restart: unless-stopped

x-node: &node
  <<: *image
  stop_grace_period: 6m
  healthcheck:
    test: [CMD, /etc/kafka/docker/health, in-sync]
    interval: 2s
    timeout: 5s
    start_period: 10m

x-settings: &settings
  OTTLA_PEERS: ottla-1,ottla-2,ottla-3
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_LISTENERS: CONTAINERS://:9092,CONTROLLER://:9093,HOST://:9094
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTAINERS:PLAINTEXT,CONTROLLER:PLAINTEXT,HOST:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: CONTAINERS
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: ottla-1:9093,ottla-2:9093,ottla-3:9093
  KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE: "true"
  KAFKA_OTTLA_HTTP_LISTENERS: HTTP://:9644
  KAFKA_LOG_DIRS: /var/lib/kafka/data/kafka-logs
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2

services:
  ottla-1:
    <<: *node
    hostname: ottla-1
    ports: ["127.0.0.1:19092:9094", "${SECOND_LOOPBACK:-[::1]}:19092:9094"]
    volumes: ["data-1:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: CONTAINERS://ottla-1:9092,CONTROLLER://ottla-1:9093,HOST://127.0.0.1:19092

  ottla-2:
    <<: *node
    hostname: ottla-2
    ports: ["127.0.0.1:29092:9094", "${SECOND_LOOPBACK:-[::1]}:29092:9094"]
    volumes: ["data-2:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: CONTAINERS://ottla-2:9092,CONTROLLER://ottla-2:9093,HOST://127.0.0.1:29092

  ottla-3:
    <<: *node
    hostname: ottla-3
    ports: ["127.0.0.1:39092:9094", "${SECOND_LOOPBACK:-[::1]}:39092:9094"]
    volumes: ["data-3:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: CONTAINERS://ottla-3:9092,CONTROLLER://ottla-3:9093,HOST://127.0.0.1:39092

  console:
    <<: *image
    hostname: console
    command: >-
      ottla web -b ottla-1:9092,ottla-2:9092,ottla-3:9092 --listen HTTP://0.0.0.0:8080 --name console --open-to-all
      -X ottla.sql.continuous.max=32
    ports: ["127.0.0.1:8080:8080", "${SECOND_LOOPBACK:-[::1]}:8080:8080"]
    healthcheck:
      test: [CMD, wget, -Y, "off", -q, -O, /dev/null, "http://127.0.0.1:8080/"]
      interval: 2s
      start_period: 1m
    depends_on:
      ottla-1: {condition: service_healthy}
      ottla-2: {condition: service_healthy}
      ottla-3: {condition: service_healthy}

volumes:
  data-1:
  data-2:
  data-3:
