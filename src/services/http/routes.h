/* What the web process answers: ROUTE(method, path, function, flags, summary). The first that fits is taken.
 * A new route is a function void f(struct web_request *q) and a row here, which declares it. No include
 * guard, because the list is included in several places. */

/* ---- the schema registry; first, because a schema by id is asked for most often ---- */
ROUTE(GET, "/schemas/ids/{id}", sr_by_id, ROUTE_REGISTRY, "a schema by its id")
ROUTE(GET, "/schemas/ids/{id}/schema", sr_text_by_id, ROUTE_REGISTRY, "its bare text")
ROUTE(GET, "/schemas/ids/{id}/subjects", sr_subjects_of_id, ROUTE_REGISTRY, "the subjects that have it")
ROUTE(GET, "/schemas/ids/{id}/versions", sr_versions_of_id, ROUTE_REGISTRY, "the same with their versions")
ROUTE(GET, "/schemas/guids/{guid}", sr_by_guid, ROUTE_REGISTRY, "a schema by its guid")
ROUTE(GET, "/schemas/guids/{guid}/ids", sr_ids_of_guid, ROUTE_REGISTRY, "its id in each context")
ROUTE(GET, "/schemas/types", sr_types, ROUTE_REGISTRY, "the formats of schemas")
ROUTE(GET, "/schemas", sr_schemas, ROUTE_REGISTRY, "the versions of all subjects")
ROUTE(GET, "/subjects", sr_subjects, ROUTE_REGISTRY, "the subjects")
ROUTE(POST, "/subjects/{subject}", sr_look_up, ROUTE_REGISTRY | ROUTE_LARGE, "find a schema in a subject")
ROUTE(DELETE, "/subjects/{subject}", sr_delete_subject, ROUTE_REGISTRY, "delete a subject")
ROUTE(GET, "/subjects/{subject}/metadata", sr_with_metadata, ROUTE_REGISTRY,
      "the latest version with some metadata")
ROUTE(GET, "/subjects/{subject}/versions", sr_versions, ROUTE_REGISTRY, "the versions of a subject")
ROUTE(POST, "/subjects/{subject}/versions", sr_register, ROUTE_REGISTRY | ROUTE_LARGE, "register a schema")
ROUTE(GET, "/subjects/{subject}/versions/{version}", sr_version, ROUTE_REGISTRY, "a version")
ROUTE(DELETE, "/subjects/{subject}/versions/{version}", sr_delete_version, ROUTE_REGISTRY, "delete a version")
ROUTE(GET, "/subjects/{subject}/versions/{version}/schema", sr_version_text, ROUTE_REGISTRY, "its bare text")
ROUTE(GET, "/subjects/{subject}/versions/{version}/referencedby", sr_referenced_by, ROUTE_REGISTRY,
      "the ids that refer to it")
ROUTE(POST, "/subjects/{subject}/versions/{version}/tags", sr_tag, ROUTE_REGISTRY | ROUTE_LARGE,
      "register it again with other tags or rules")
ROUTE(POST, "/compatibility/subjects/{subject}/versions", sr_check_all, ROUTE_REGISTRY | ROUTE_LARGE,
      "check a schema as a registration would")
ROUTE(POST, "/compatibility/subjects/{subject}/versions/{version}", sr_check, ROUTE_REGISTRY | ROUTE_LARGE,
      "check a schema against one version")
ROUTE(GET, "/config", sr_config, ROUTE_REGISTRY, "the registry's configuration")
ROUTE(PUT, "/config", sr_set_config, ROUTE_REGISTRY, "change it")
ROUTE(DELETE, "/config", sr_delete_config, ROUTE_REGISTRY, "set it back")
ROUTE(GET, "/config/{subject}", sr_subject_config, ROUTE_REGISTRY, "a subject's configuration")
ROUTE(PUT, "/config/{subject}", sr_set_subject_config, ROUTE_REGISTRY, "change it")
ROUTE(DELETE, "/config/{subject}", sr_delete_subject_config, ROUTE_REGISTRY, "remove it")
ROUTE(GET, "/mode", sr_mode, ROUTE_REGISTRY, "the registry's mode")
ROUTE(PUT, "/mode", sr_set_mode, ROUTE_REGISTRY, "change it")
ROUTE(DELETE, "/mode", sr_delete_mode, ROUTE_REGISTRY, "set it back")
ROUTE(GET, "/mode/{subject}", sr_subject_mode, ROUTE_REGISTRY, "a subject's mode")
ROUTE(PUT, "/mode/{subject}", sr_set_subject_mode, ROUTE_REGISTRY, "change it")
ROUTE(DELETE, "/mode/{subject}", sr_delete_subject_mode, ROUTE_REGISTRY, "remove it")
ROUTE(GET, "/contexts", sr_contexts, ROUTE_REGISTRY, "the contexts")
ROUTE(DELETE, "/contexts/{context}", sr_delete_context, ROUTE_REGISTRY, "delete an empty context")
ROUTE(GET, "/associations/subjects/{subject}", sr_associations_of_subject, ROUTE_REGISTRY,
      "the topics that use a subject")
ROUTE(GET, "/associations/resources/{namespace}/{topic}", sr_associations_of_name, ROUTE_REGISTRY,
      "the subjects that a topic uses")
ROUTE(GET, "/associations/resources/{resource}", sr_associations_of_id, ROUTE_REGISTRY, "the same by its id")
ROUTE(PUT, "/associations/resources/{resource}", sr_set_associations, ROUTE_REGISTRY,
      "create or change its associations")
ROUTE(DELETE, "/associations/resources/{resource}", sr_dissociate, ROUTE_REGISTRY, "delete them")
ROUTE(POST, "/associations", sr_associate, ROUTE_REGISTRY, "associate a topic with subjects")
ROUTE(POST, "/associations:batchGet", sr_get_associations, ROUTE_REGISTRY, "the associations of many topics")
ROUTE(POST, "/associations:batchMutate", sr_change_associations, ROUTE_REGISTRY, "change them")
ROUTE(GET, "/v1/metadata/id", sr_cluster_id, ROUTE_REGISTRY, "the id of the registry's cluster")
ROUTE(GET, "/v1/metadata/version", sr_release, ROUTE_REGISTRY, "the registry's release")

/* ---- what this is ---- */
ROUTE(GET, "/", web_root, 0, "version and cluster")
ROUTE(GET, "/openapi.json", web_openapi, ROUTE_OPEN, "this list")

/* ---- the reader ---- */
ROUTE(GET, "/api/session", web_show_session, 0, "the logged-in user")
ROUTE(POST, "/api/session", web_log_in, ROUTE_OPEN, "log in with a Kafka user name and password")
ROUTE(DELETE, "/api/session", web_log_out, ROUTE_OPEN, "log out")

/* ---- the console's own ---- */
ROUTE(GET, "/api/overview", api_overview, 0, "the brokers, their disks, and the cluster's totals")
ROUTE(GET, "/api/health", api_health, 0, "problems, and how to fix them")
ROUTE(GET, "/api/topics", api_topics, 0, "the topics, with their sizes")
ROUTE(GET, "/api/topics/{topic}/partitions", api_partitions, 0,
      "the partitions of a topic, with their replicas, offsets and sizes")
ROUTE(GET, "/api/topics/{topic}/groups", api_readers, 0, "the groups that read a topic, with their lags")
ROUTE(GET, "/api/subjects", api_subjects, 0, "the subjects, each with its format and newest version")
ROUTE(GET, "/api/quorum", api_quorum, 0, "the controllers")
ROUTE(GET, "/api/written", api_written, 0, "how many records were written to each topic")
ROUTE(GET, "/api/lag", api_lag, 0, "how many records each group is behind")
ROUTE(GET, "/api/nodes/{broker}/logs", api_node_logs, 0, "the logs on the disks of a broker")
ROUTE(DELETE, "/api/nodes/{broker}", api_unregister_node, 0, "forget a broker that will not come back")
ROUTE(GET, "/api/moves", api_moves, 0, "the moves of replicas, with their progress")
ROUTE(POST, "/api/moves/plan", api_plan_moves, 0, "plan moves that balance the brokers, or empty one")
ROUTE(POST, "/api/moves", api_begin_moves, ROUTE_LARGE, "start moves")
ROUTE(PUT, "/api/moves/throttle", api_throttle_moves, 0, "limit the rate of moves, or remove the limit")
ROUTE(DELETE, "/api/moves", api_cancel_moves, 0, "cancel all moves")
ROUTE(DELETE, "/api/moves/{topic}/{partition}", api_cancel_move, 0, "cancel the move of a partition")
ROUTE(POST, "/api/elections", api_elect, 0, "elect the preferred leaders")
ROUTE(GET, "/api/acl/test", api_test_acl, 0, "whether a user may do something, and why")
ROUTE(POST, "/api/configs/preview", api_preview_configs, 0,
      "convert units, and see what retention would delete")
ROUTE(GET, "/api/users", api_users, 0, "the users whose passwords the cluster knows")
ROUTE(POST, "/api/users", api_set_user, ROUTE_ACCESS, "add a user, or set the password")
ROUTE(DELETE, "/api/users/{user}", api_delete_user, ROUTE_ACCESS,
      "delete a user's password, for all mechanisms")
ROUTE(DELETE, "/api/users/{user}/{mechanism}", api_delete_credential, ROUTE_ACCESS,
      "delete it for one mechanism")
ROUTE(GET, "/api/quotas", api_quotas, 0, "the quotas of users, clients and addresses")
ROUTE(POST, "/api/quotas", api_set_quotas, 0, "set or remove quotas")
ROUTE(GET, "/api/groups", api_groups, 0, "the groups of all kinds")
ROUTE(GET, "/api/groups/{group}", api_group, 0, "a group with its members and lags")
ROUTE(POST, "/api/groups/{group}/reset", api_reset_group, 0, "preview or apply new offsets for a group")
ROUTE(DELETE, "/api/groups/{group}", api_delete_group, 0, "delete a group")
ROUTE(GET, "/api/topics/{topic}/messages", api_messages, 0, "search the records of a topic")

/* ---- history; the query may have span and end (ms), and points ---- */
ROUTE(GET, "/api/history", api_history, 0, "the cluster's figures over time, and its busiest topics")
ROUTE(GET, "/api/nodes/{node}/history", api_node_history, 0, "a node's figures over time")
ROUTE(GET, "/api/topics/{topic}/history", api_topic_history, 0, "a topic's traffic over time")
ROUTE(GET, "/api/groups/{group}/history", api_group_history, 0, "a group's lag over time")

/* ---- causes ---- */
ROUTE(GET, "/api/why/groups/{group}", api_why_group, 0, "why a group is behind, and its last rebalances")
ROUTE(GET, "/api/why/topics/{topic}", api_why_topic, 0, "why replicas of a topic left the ISR")
ROUTE(GET, "/api/why/nodes/{node}", api_why_node, 0, "why a broker is down or out of sync")
ROUTE(GET, "/api/why/clients", api_why_clients, 0, "what clients were refused or throttled for")
ROUTE(GET, "/api/why/addresses", api_why_addresses, 0, "clients that never arrived at an advertised address")
/* ---- alerts ---- */
ROUTE(GET, "/api/alerts", api_alerts, 0, "the alerts, the silences, and the receivers")
ROUTE(GET, "/api/alerts/rules", api_alert_rules, 0, "the rules and their settings")
ROUTE(PATCH, "/api/alerts/rules/{rule}", api_set_alert_rule, 0, "change settings of a rule")
ROUTE(POST, "/api/alerts/silences", api_silence, 0, "add a silence, or replace it")
ROUTE(DELETE, "/api/alerts/silences/{silence}", api_unsilence, 0, "remove a silence")

/* ---- REST v2 ---- */
ROUTE(GET, "/brokers", v2_brokers, 0, "the ids of the running brokers")
ROUTE(GET, "/topics", v2_topics, 0, "the names of the topics")
ROUTE(GET, "/topics/{topic}", v2_one_topic, 0, "a topic, with its configuration and partitions")
ROUTE(POST, "/topics/{topic}", v2_produce, ROUTE_LARGE, "write records")
ROUTE(GET, "/topics/{topic}/partitions", v2_partitions, 0, "the partitions of a topic")
ROUTE(GET, "/topics/{topic}/partitions/{partition}", v2_one_partition, 0, "a partition")
ROUTE(POST, "/topics/{topic}/partitions/{partition}", v2_produce_to_partition, ROUTE_LARGE,
      "write records to a partition")
ROUTE(GET, "/topics/{topic}/partitions/{partition}/offsets", v2_partition_offsets, 0,
      "the start and end offsets of a partition")
ROUTE(POST, "/consumers/{group}", v2_create_consumer, 0, "create a consumer instance")
ROUTE(DELETE, "/consumers/{group}/instances/{instance}", v2_delete_consumer, 0, "delete a consumer instance")
ROUTE(POST, "/consumers/{group}/instances/{instance}/subscription", v2_subscribe, 0,
      "subscribe to topics, or to a pattern")
ROUTE(GET, "/consumers/{group}/instances/{instance}/subscription", v2_subscription, 0,
      "the subscribed topics")
ROUTE(DELETE, "/consumers/{group}/instances/{instance}/subscription", v2_unsubscribe, 0, "leave the group")
ROUTE(POST, "/consumers/{group}/instances/{instance}/assignments", v2_assign, 0,
      "read these partitions, without joining the group")
ROUTE(GET, "/consumers/{group}/instances/{instance}/assignments", v2_assignment, 0,
      "the partitions that it reads")
ROUTE(DELETE, "/consumers/{group}/instances/{instance}/assignments", v2_unassign, 0,
      "stop reading the assigned partitions")
ROUTE(POST, "/consumers/{group}/instances/{instance}/positions", v2_seek, 0, "go to offsets or times")
ROUTE(POST, "/consumers/{group}/instances/{instance}/positions/beginning", v2_seek_beginning, 0,
      "go to the start of partitions")
ROUTE(POST, "/consumers/{group}/instances/{instance}/positions/end", v2_seek_end, 0,
      "go to the end of partitions")
ROUTE(GET, "/consumers/{group}/instances/{instance}/records", v2_records, ROUTE_CONSUMES,
      "read the next records")
ROUTE(POST, "/consumers/{group}/instances/{instance}/offsets", v2_commit, 0,
      "commit offsets; without a body, those of all records read")
ROUTE(GET, "/consumers/{group}/instances/{instance}/offsets", v2_committed, 0,
      "the committed offsets of the partitions in the body")

/* ---- REST v3 ---- */
ROUTE(GET, "/v3/clusters", v3_clusters, 0, "the cluster that this server connects to")
ROUTE(GET, "/v3/clusters/{cluster}", v3_one_cluster, 0, "the cluster")
ROUTE(GET, "/v3/clusters/{cluster}/brokers", v3_brokers, 0, "the running brokers")
ROUTE(GET, "/v3/clusters/{cluster}/brokers/{broker}", v3_one_broker, 0, "a broker")
ROUTE(GET, "/v3/clusters/{cluster}/brokers/{broker}/partition-replicas", v3_broker_replicas, 0,
      "the replicas that a broker has")
ROUTE(GET, "/v3/clusters/{cluster}/topics", v3_topics, 0, "the topics")
ROUTE(POST, "/v3/clusters/{cluster}/topics", v3_create_topic, 0, "create a topic")
ROUTE(GET, "/v3/clusters/{cluster}/topics/-/partitions/-/reassignment", v3_all_moves, 0,
      "the partitions that are being moved")
ROUTE(GET, "/v3/clusters/{cluster}/topics/-/configs", v3_all_topic_configs, 0,
      "the configurations of all topics")
ROUTE(GET, "/v3/clusters/{cluster}/brokers/-/configs", v3_all_broker_configs, 0,
      "the configurations of all running brokers")
ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}", v3_one_topic, 0, "a topic")
ROUTE(PATCH, "/v3/clusters/{cluster}/topics/{topic}", v3_change_topic, 0, "add partitions to a topic")
ROUTE(DELETE, "/v3/clusters/{cluster}/topics/{topic}", v3_delete_topic, 0, "delete a topic")
ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/partitions", v3_partitions, 0, "the partitions of a topic")
ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/partitions/-/reassignment", v3_topic_moves, 0,
      "the partitions of a topic that are being moved")
ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/partitions/{partition}", v3_one_partition, 0, "a partition")
ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/partitions/{partition}/offset", v3_partition_offset, 0,
      "the start and end offsets of a partition")
ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/partitions/{partition}/reassignment", v3_one_move, 0,
      "where a partition is being moved")
ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/partitions/{partition}/replicas", v3_replicas, 0,
      "the replicas of a partition")
ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/partitions/{partition}/replicas/{broker}", v3_one_replica,
      0, "a replica")
ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/configs", v3_topic_configs, 0,
      "the configuration of a topic")
ROUTE(POST, "/v3/clusters/{cluster}/topics/{topic}/configs:alter", v3_alter_topic_configs, 0,
      "change the configuration of a topic")
ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/configs/{name}", v3_topic_config, 0,
      "a value in the configuration of a topic")
ROUTE(PUT, "/v3/clusters/{cluster}/topics/{topic}/configs/{name}", v3_set_topic_config, 0,
      "set a value in the configuration of a topic")
ROUTE(DELETE, "/v3/clusters/{cluster}/topics/{topic}/configs/{name}", v3_reset_topic_config, 0,
      "set a value of a topic back to its default")
ROUTE(GET, "/v3/clusters/{cluster}/brokers/{broker}/configs", v3_broker_configs, 0,
      "the configuration of a broker")
ROUTE(POST, "/v3/clusters/{cluster}/brokers/{broker}/configs:alter", v3_alter_broker_configs, ROUTE_ACCESS,
      "change the configuration of a broker")
ROUTE(GET, "/v3/clusters/{cluster}/brokers/{broker}/configs/{name}", v3_broker_config, 0,
      "a value in the configuration of a broker")
ROUTE(PUT, "/v3/clusters/{cluster}/brokers/{broker}/configs/{name}", v3_set_broker_config, ROUTE_ACCESS,
      "set a value in the configuration of a broker")
ROUTE(DELETE, "/v3/clusters/{cluster}/brokers/{broker}/configs/{name}", v3_reset_broker_config, ROUTE_ACCESS,
      "set a value of a broker back to its default")
ROUTE(GET, "/v3/clusters/{cluster}/broker-configs", v3_cluster_configs, 0, "the configuration of all brokers")
ROUTE(POST, "/v3/clusters/{cluster}/broker-configs:alter", v3_alter_cluster_configs, ROUTE_ACCESS,
      "change the configuration of all brokers")
ROUTE(GET, "/v3/clusters/{cluster}/broker-configs/{name}", v3_cluster_config, 0,
      "a value in the configuration of all brokers")
ROUTE(PUT, "/v3/clusters/{cluster}/broker-configs/{name}", v3_set_cluster_config, ROUTE_ACCESS,
      "set a value in the configuration of all brokers")
ROUTE(DELETE, "/v3/clusters/{cluster}/broker-configs/{name}", v3_reset_cluster_config, ROUTE_ACCESS,
      "set a value of all brokers back to its default")
ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups", v3_groups, 0, "the consumer groups")
ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups/{group}", v3_one_group, 0, "a consumer group")
ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups/{group}/consumers", v3_members, 0, "its members")
ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups/{group}/consumers/{consumer}", v3_one_member, 0,
      "a member")
ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups/{group}/consumers/{consumer}/assignments", v3_assignments,
      0, "the partitions of a member")
ROUTE(GET,
      "/v3/clusters/{cluster}/consumer-groups/{group}/consumers/{consumer}/assignments/{topic}/partitions/"
      "{partition}",
      v3_one_assignment, 0, "one of them")
ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups/{group}/lag-summary", v3_lag_summary, 0,
      "the total lag of a group")
ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups/{group}/lags", v3_lags, 0,
      "the lag of a group in each partition")
ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups/{group}/lags/{topic}/partitions/{partition}", v3_one_lag,
      0, "the lag of a group in one partition")
ROUTE(GET, "/v3/clusters/{cluster}/acls", v3_acls, 0, "ACLs, filtered by the query")
ROUTE(POST, "/v3/clusters/{cluster}/acls", v3_create_acl, ROUTE_ACCESS, "create an ACL")
ROUTE(POST, "/v3/clusters/{cluster}/acls:batch", v3_create_acls, ROUTE_ACCESS, "create several ACLs")
ROUTE(DELETE, "/v3/clusters/{cluster}/acls", v3_delete_acls, ROUTE_ACCESS,
      "delete the ACLs that match the query")
ROUTE(POST, "/v3/clusters/{cluster}/topics/{topic}/records", v3_produce, ROUTE_LARGE | ROUTE_STREAM,
      "write records: one object, or many in a row")
ROUTE(POST, "/v3/clusters/{cluster}/topics/{topic}/records:batch", v3_produce_batch, ROUTE_LARGE,
      "write a batch of records, each with an id")
