/* Kafka's own names: NAME(name without "kafka-", function, summary). When ottla is started by a symbolic link
 * with one of them (`kafka-topics`, `kafka-topics.sh`), it acts as that tool. A new tool is one file here and
 * one row. No include guard, because the list is included in several places. */
NAME("topics", kafka_topics_main, "create, list, describe, alter, delete topics")
NAME("consumer-groups", kafka_consumer_groups_main,
     "list, describe, delete consumer groups, reset their offsets")
NAME("configs", kafka_configs_main, "show and change configurations, quotas, credentials")
NAME("console-producer", kafka_console_producer_main, "send lines of standard input")
NAME("console-consumer", kafka_console_consumer_main, "read records to standard output")
NAME("cluster", kafka_cluster_main, "the cluster's id, its endpoints, unregister a broker")
NAME("metadata-quorum", kafka_metadata_quorum_main, "the quorum of the metadata")
NAME("groups", kafka_groups_main, "list the groups of all kinds")
NAME("get-offsets", kafka_get_offsets_main, "offsets of partitions")
NAME("log-dirs", kafka_log_dirs_main, "what is in the log directories of brokers")
NAME("delete-records", kafka_delete_records_main, "delete records below an offset")
NAME("storage", kafka_storage_main, "prepare and inspect log directories")
NAME("features", kafka_features_main, "show and change the levels of features")
NAME("broker-api-versions", kafka_broker_api_versions_main, "the APIs that brokers know, and their versions")
NAME("client-metrics", kafka_client_metrics_main, "choose which metrics clients push")
NAME("transactions", kafka_transactions_main, "list and describe transactions, find and abort hanging ones")
NAME("share-groups", kafka_share_groups_main, "list, describe, delete share groups, reset their offsets")
NAME("streams-groups", kafka_streams_groups_main,
     "list, describe, delete streams groups, reset their offsets")
NAME("acls", kafka_acls_main, "add, remove, list ACLs")
NAME("delegation-tokens", kafka_delegation_tokens_main, "create, renew, expire, describe delegation tokens")
NAME("streams-application-reset", kafka_streams_application_reset_main,
     "let a Streams application start from scratch")
NAME("dump-log", kafka_dump_log_main, "what is in segments, indexes and snapshots")
NAME("producer-perf-test", kafka_producer_perf_main, "how fast records can be sent")
NAME("consumer-perf-test", kafka_consumer_perf_main, "how fast records can be read")
NAME("e2e-latency", kafka_e2e_latency_main, "how long a record takes from producer to consumer")
NAME("reassign-partitions", kafka_reassign_partitions_main, "move partitions between brokers and directories")
NAME("leader-election", kafka_leader_election_main, "elect leaders of partitions")
NAME("verifiable-producer", kafka_verifiable_producer_main,
     "send numbers, a JSON object for each acknowledgement")
NAME("verifiable-consumer", kafka_verifiable_consumer_main, "read records, a JSON object for each event")
NAME("server-start", kafka_server_start_main, "start a node")
NAME("server-stop", kafka_server_stop_main, "stop nodes")
NAME("console-share-consumer", kafka_console_share_consumer_main,
     "read records with a share group to standard output")
NAME("share-consumer-perf-test", kafka_share_consumer_perf_main, "how fast a share group reads")
NAME("verifiable-share-consumer", kafka_verifiable_share_consumer_main,
     "read with a share group, a JSON object for each event")
NAME("replica-verification", kafka_replica_verification_main, "compare the replicas of topics")
