/* The routes of the REST proxy. services/http/route.h says what a row means. */
#ifndef OTTLA_SERVICES_REST_ROUTES_H
#define OTTLA_SERVICES_REST_ROUTES_H

#include "services/http/route.h"

/* clang-format off */
#define REST_ROUTES(ROUTE) \
    /* ---- REST v2 ---- */ \
    ROUTE(GET, "/brokers", v2_brokers, 0, "the ids of the running brokers", "") \
    ROUTE(GET, "/topics", v2_topics, 0, "the names of the topics", "Describe on each topic") \
    ROUTE(GET, "/topics/{topic}", v2_one_topic, 0, \
          "a topic, with its configuration and partitions", "Describe and DescribeConfigs on the topic") \
    ROUTE(POST, "/topics/{topic}", v2_produce, ROUTE_LARGE, "write records", "Write on the topic") \
    ROUTE(GET, "/topics/{topic}/partitions", v2_partitions, 0, \
          "the partitions of a topic", "Describe on the topic") \
    ROUTE(GET, "/topics/{topic}/partitions/{partition}", v2_one_partition, 0, \
          "a partition", "Describe on the topic") \
    ROUTE(POST, "/topics/{topic}/partitions/{partition}", v2_produce_to_partition, ROUTE_LARGE, \
          "write records to a partition", "Write on the topic") \
    ROUTE(GET, "/topics/{topic}/partitions/{partition}/offsets", v2_partition_offsets, 0, \
          "the start and end offsets of a partition", "Describe on the topic") \
    ROUTE(POST, "/consumers/{group}", v2_create_consumer, 0, "create a consumer instance", "") \
    ROUTE(DELETE, "/consumers/{group}/instances/{instance}", v2_delete_consumer, 0, \
          "delete a consumer instance", "") \
    ROUTE(POST, "/consumers/{group}/instances/{instance}/subscription", v2_subscribe, 0, \
          "subscribe to topics, or to a pattern", "Read on the group and the topics") \
    ROUTE(GET, "/consumers/{group}/instances/{instance}/subscription", v2_subscription, 0, \
          "the subscribed topics", "") \
    ROUTE(DELETE, "/consumers/{group}/instances/{instance}/subscription", v2_unsubscribe, 0, \
          "leave the group", "") \
    ROUTE(POST, "/consumers/{group}/instances/{instance}/assignments", v2_assign, 0, \
          "read these partitions, without joining the group", "Read on the topics") \
    ROUTE(GET, "/consumers/{group}/instances/{instance}/assignments", v2_assignment, 0, \
          "the assigned partitions", "") \
    ROUTE(DELETE, "/consumers/{group}/instances/{instance}/assignments", v2_unassign, 0, \
          "stop reading the assigned partitions", "") \
    ROUTE(POST, "/consumers/{group}/instances/{instance}/positions", v2_seek, 0, \
          "seek to offsets or timestamps", "Describe on the topic") \
    ROUTE(POST, "/consumers/{group}/instances/{instance}/positions/beginning", v2_seek_beginning, 0, \
          "seek to the beginning of partitions", "Describe on the topic") \
    ROUTE(POST, "/consumers/{group}/instances/{instance}/positions/end", v2_seek_end, 0, \
          "seek to the end of partitions", "Describe on the topic") \
    ROUTE(GET, "/consumers/{group}/instances/{instance}/records", v2_records, ROUTE_CONSUMES, \
          "read the next records", "Read on the group and the topics") \
    ROUTE(POST, "/consumers/{group}/instances/{instance}/offsets", v2_commit, 0, \
          "commit offsets; without a body, those of all records read", "Read on the group and the topics") \
    ROUTE(GET, "/consumers/{group}/instances/{instance}/offsets", v2_committed, 0, \
          "the committed offsets of the partitions in the body", "Describe on the group and the topics") \
    /* ---- REST v3 ---- */ \
    ROUTE(GET, "/v3/clusters", v3_clusters, 0, "the cluster that this server connects to", "") \
    ROUTE(GET, "/v3/clusters/{cluster}", v3_one_cluster, 0, "the cluster", "") \
    ROUTE(GET, "/v3/clusters/{cluster}/brokers", v3_brokers, 0, "the running brokers", "") \
    ROUTE(GET, "/v3/clusters/{cluster}/brokers/{broker}", v3_one_broker, 0, "a broker", "") \
    ROUTE(GET, "/v3/clusters/{cluster}/brokers/{broker}/partition-replicas", v3_broker_replicas, 0, \
          "the replicas on a broker", "Describe on each topic") \
    ROUTE(GET, "/v3/clusters/{cluster}/topics", v3_topics, 0, "the topics", "Describe on each topic") \
    ROUTE(POST, "/v3/clusters/{cluster}/topics", v3_create_topic, 0, \
          "create a topic", "Create on the topic or the cluster") \
    ROUTE(GET, "/v3/clusters/{cluster}/topics/-/partitions/-/reassignment", v3_all_moves, 0, \
          "the partitions that are being moved", "Describe on the cluster") \
    ROUTE(GET, "/v3/clusters/{cluster}/topics/-/configs", v3_all_topic_configs, 0, \
          "the configurations of all topics", "DescribeConfigs on each topic") \
    ROUTE(GET, "/v3/clusters/{cluster}/brokers/-/configs", v3_all_broker_configs, 0, \
          "the configurations of all running brokers", "DescribeConfigs on the cluster") \
    ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}", v3_one_topic, 0, "a topic", "Describe on the topic") \
    ROUTE(PATCH, "/v3/clusters/{cluster}/topics/{topic}", v3_change_topic, 0, \
          "add partitions to a topic", "Alter on the topic") \
    ROUTE(DELETE, "/v3/clusters/{cluster}/topics/{topic}", v3_delete_topic, 0, \
          "delete a topic", "Delete on the topic") \
    ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/partitions", v3_partitions, 0, \
          "the partitions of a topic", "Describe on the topic") \
    ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/partitions/-/reassignment", v3_topic_moves, 0, \
          "the partitions of a topic that are being moved", "Describe on the cluster") \
    ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/partitions/{partition}", v3_one_partition, 0, \
          "a partition", "Describe on the topic") \
    ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/partitions/{partition}/offset", v3_partition_offset, \
          0, \
          "the start and end offsets of a partition", "Describe on the topic") \
    ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/partitions/{partition}/reassignment", v3_one_move, 0, \
          "where a partition is being moved", "Describe on the cluster") \
    ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/partitions/{partition}/replicas", v3_replicas, 0, \
          "the replicas of a partition", "Describe on the topic") \
    ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/partitions/{partition}/replicas/{broker}", \
          v3_one_replica, 0, \
          "a replica", "Describe on the topic") \
    ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/configs", v3_topic_configs, 0, \
          "the configuration of a topic", "DescribeConfigs on the topic") \
    ROUTE(POST, "/v3/clusters/{cluster}/topics/{topic}/configs:alter", v3_alter_topic_configs, 0, \
          "change the configuration of a topic", "AlterConfigs on the topic") \
    ROUTE(GET, "/v3/clusters/{cluster}/topics/{topic}/configs/{name}", v3_topic_config, 0, \
          "a value in the configuration of a topic", "DescribeConfigs on the topic") \
    ROUTE(PUT, "/v3/clusters/{cluster}/topics/{topic}/configs/{name}", v3_set_topic_config, 0, \
          "set a value in the configuration of a topic", "AlterConfigs on the topic") \
    ROUTE(DELETE, "/v3/clusters/{cluster}/topics/{topic}/configs/{name}", v3_reset_topic_config, 0, \
          "reset a value of a topic to its default", "AlterConfigs on the topic") \
    ROUTE(GET, "/v3/clusters/{cluster}/brokers/{broker}/configs", v3_broker_configs, 0, \
          "the configuration of a broker", "DescribeConfigs on the cluster") \
    ROUTE(POST, "/v3/clusters/{cluster}/brokers/{broker}/configs:alter", v3_alter_broker_configs, \
          ROUTE_ACCESS, \
          "change the configuration of a broker", "AlterConfigs on the cluster") \
    ROUTE(GET, "/v3/clusters/{cluster}/brokers/{broker}/configs/{name}", v3_broker_config, 0, \
          "a value in the configuration of a broker", "DescribeConfigs on the cluster") \
    ROUTE(PUT, "/v3/clusters/{cluster}/brokers/{broker}/configs/{name}", v3_set_broker_config, ROUTE_ACCESS, \
          "set a value in the configuration of a broker", "AlterConfigs on the cluster") \
    ROUTE(DELETE, "/v3/clusters/{cluster}/brokers/{broker}/configs/{name}", v3_reset_broker_config, \
          ROUTE_ACCESS, \
          "reset a value of a broker to its default", "AlterConfigs on the cluster") \
    ROUTE(GET, "/v3/clusters/{cluster}/broker-configs", v3_cluster_configs, 0, \
          "the configuration of all brokers", "DescribeConfigs on the cluster") \
    ROUTE(POST, "/v3/clusters/{cluster}/broker-configs:alter", v3_alter_cluster_configs, ROUTE_ACCESS, \
          "change the configuration of all brokers", "AlterConfigs on the cluster") \
    ROUTE(GET, "/v3/clusters/{cluster}/broker-configs/{name}", v3_cluster_config, 0, \
          "a value in the configuration of all brokers", "DescribeConfigs on the cluster") \
    ROUTE(PUT, "/v3/clusters/{cluster}/broker-configs/{name}", v3_set_cluster_config, ROUTE_ACCESS, \
          "set a value in the configuration of all brokers", "AlterConfigs on the cluster") \
    ROUTE(DELETE, "/v3/clusters/{cluster}/broker-configs/{name}", v3_reset_cluster_config, ROUTE_ACCESS, \
          "reset a value of all brokers to its default", "AlterConfigs on the cluster") \
    ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups", v3_groups, 0, \
          "the consumer groups", "Describe on each group") \
    ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups/{group}", v3_one_group, 0, \
          "a consumer group", "Describe on the group") \
    ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups/{group}/consumers", v3_members, 0, \
          "the members of a group", "Describe on the group") \
    ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups/{group}/consumers/{consumer}", v3_one_member, 0, \
          "a member of a group", "Describe on the group") \
    ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups/{group}/consumers/{consumer}/assignments", \
          v3_assignments, 0, \
          "the partitions of a member", "Describe on the group") \
    ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups/{group}/consumers/{consumer}/assignments/{topic}/" \
          "partitions/{partition}", v3_one_assignment, 0, \
          "one partition of a member", "Describe on the group") \
    ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups/{group}/lag-summary", v3_lag_summary, 0, \
          "the total lag of a group", "Describe on the group and the topics") \
    ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups/{group}/lags", v3_lags, 0, \
          "the lag of a group in each partition", "Describe on the group and the topics") \
    ROUTE(GET, "/v3/clusters/{cluster}/consumer-groups/{group}/lags/{topic}/partitions/{partition}", \
          v3_one_lag, 0, \
          "the lag of a group in one partition", "Describe on the group and the topics") \
    ROUTE(GET, "/v3/clusters/{cluster}/acls", v3_acls, 0, \
          "ACLs, filtered by the query", "Describe on the cluster") \
    ROUTE(POST, "/v3/clusters/{cluster}/acls", v3_create_acl, ROUTE_ACCESS, \
          "create an ACL", "Alter on the cluster") \
    ROUTE(POST, "/v3/clusters/{cluster}/acls:batch", v3_create_acls, ROUTE_ACCESS, \
          "create several ACLs", "Alter on the cluster") \
    ROUTE(DELETE, "/v3/clusters/{cluster}/acls", v3_delete_acls, ROUTE_ACCESS, \
          "delete the ACLs that match the query", "Alter on the cluster") \
    ROUTE(POST, "/v3/clusters/{cluster}/topics/{topic}/records", v3_produce, ROUTE_LARGE | ROUTE_STREAM, \
          "write one record, or a stream of records", "Write on the topic") \
    ROUTE(POST, "/v3/clusters/{cluster}/topics/{topic}/records:batch", v3_produce_batch, ROUTE_LARGE, \
          "write a batch of records, each with an id", "Write on the topic")
/* clang-format on */

REST_ROUTES(ROUTE_DECLARE)

#endif
