/* The routes that the console's pages call. services/http/route.h says what a row means. */
#ifndef OTTLA_SERVICES_CONSOLE_ROUTES_H
#define OTTLA_SERVICES_CONSOLE_ROUTES_H

#include "services/http/route.h"

/* clang-format off */
#define CONSOLE_ROUTES(ROUTE) \
    ROUTE(GET, "/api/overview", api_overview, 0, \
          "the brokers, their disks, and the cluster's totals", "Describe on the cluster, for disks") \
    ROUTE(GET, "/api/health", api_health, 0, \
          "problems, and how to fix them", "Describe on the cluster, and on each topic and group") \
    ROUTE(GET, "/api/cluster", api_cluster, 0, "the cluster's name, id and version", "") \
    ROUTE(GET, "/api/events", api_events, 0, \
          "brokers that have stopped or returned, and rebalances", \
          "Describe on the cluster, and on each topic and group") \
    ROUTE(GET, "/api/rights/{kind}", api_rights, 0, \
          "what the user may not do with the cluster, or with a topic, group or other resource", "") \
    ROUTE(GET, "/api/topics", api_topics, 0, \
          "the topics, with their sizes", "Describe on each topic; on the cluster, for sizes") \
    ROUTE(GET, "/api/contents", api_contents, 0, \
          "the records, retention and validation of topics", \
          "Describe on each topic; DescribeConfigs, for its settings") \
    ROUTE(POST, "/api/topics/{topic}/purge", api_purge, 0, \
          "delete the records before given offsets", "Delete on the topic") \
    ROUTE(GET, "/api/topics/{topic}/partitions", api_partitions, 0, \
          "the partitions of a topic, with their replicas, offsets and sizes", "Describe on the topic") \
    ROUTE(GET, "/api/topics/{topic}/read-only", api_read_only, 0, \
          "whether a topic refuses writes, and why", "Describe on the topic") \
    ROUTE(GET, "/api/topics/{topic}/groups", api_readers, 0, \
          "the groups that read a topic, with their lags", "Describe on each group and topic") \
    ROUTE(GET, "/api/subjects", api_subjects, 0, \
          "the subjects, each with its format and newest version", "Describe on each topic") \
    ROUTE(GET, "/api/quorum", api_quorum, 0, "the controllers", "Describe on the cluster") \
    ROUTE(GET, "/api/written", api_written, 0, \
          "how many records were written to each topic", "Describe on each topic") \
    ROUTE(GET, "/api/lag", api_lag, 0, \
          "how many records each group is behind", "Describe on each group and topic") \
    ROUTE(GET, "/api/nodes/{broker}/logs", api_node_logs, 0, \
          "the logs on the disks of a broker", "Describe on the cluster") \
    ROUTE(PUT, "/api/nodes/{broker}/maintenance", api_start_maintenance, 0, \
          "put a broker into maintenance", "Describe and AlterConfigs on the cluster") \
    ROUTE(DELETE, "/api/nodes/{broker}/maintenance", api_stop_maintenance, 0, \
          "end the maintenance of a broker", "Describe and AlterConfigs on the cluster") \
    ROUTE(DELETE, "/api/nodes/{broker}", api_unregister_node, 0, \
          "unregister a broker that will not return", "Alter on the cluster") \
    ROUTE(GET, "/api/clients", api_clients, 0, \
          "the connected clients; query: q, internal, limit", "Describe on the cluster") \
    ROUTE(GET, "/api/moves", api_moves, 0, \
          "the running replica moves, with their progress", "Describe on the cluster") \
    ROUTE(POST, "/api/moves/plan", api_plan_moves, ROUTE_READS, \
          "plan moves that balance the brokers, or empty one", "Describe on the cluster and the topics") \
    ROUTE(POST, "/api/moves", api_begin_moves, ROUTE_LARGE, \
          "start replica moves", "Alter on the cluster; AlterConfigs, for a throttle") \
    ROUTE(PUT, "/api/moves/throttle", api_throttle_moves, 0, \
          "limit the rate of moves, or remove the limit", "AlterConfigs on the cluster") \
    ROUTE(DELETE, "/api/moves", api_cancel_moves, 0, "cancel all moves", "Alter on the cluster") \
    ROUTE(DELETE, "/api/moves/{topic}/{partition}", api_cancel_move, 0, \
          "cancel the move of a partition", "Alter on the cluster") \
    ROUTE(POST, "/api/elections", api_elect, 0, "elect the preferred leaders", "Alter on the cluster") \
    ROUTE(GET, "/api/acl/test", api_test_acl, 0, \
          "whether a user may do something, and why", "Describe and DescribeConfigs on the cluster") \
    ROUTE(POST, "/api/configs/preview", api_preview_configs, ROUTE_READS, \
          "convert units, and see what retention would delete", \
          "Describe on the topic, for the effect of retention") \
    ROUTE(GET, "/api/users", api_users, 0, \
          "the users who have SCRAM credentials", "Describe on the cluster") \
    ROUTE(POST, "/api/users", api_set_user, ROUTE_ACCESS, \
          "add a user, or set the password", "Alter on the cluster") \
    ROUTE(DELETE, "/api/users/{user}", api_delete_user, ROUTE_ACCESS, \
          "delete a user's password, for all mechanisms", "Alter on the cluster") \
    ROUTE(DELETE, "/api/users/{user}/{mechanism}", api_delete_credential, ROUTE_ACCESS, \
          "delete a user's password for one mechanism", "Alter on the cluster") \
    ROUTE(GET, "/api/quotas", api_quotas, 0, \
          "the quotas of users, clients and addresses", "DescribeConfigs on the cluster") \
    ROUTE(POST, "/api/quotas", api_set_quotas, 0, "set or remove quotas", "AlterConfigs on the cluster") \
    ROUTE(GET, "/api/groups", api_groups, 0, "the groups of all kinds", "Describe on each group") \
    ROUTE(GET, "/api/groups/{group}", api_group, 0, \
          "a group with its members and lags", "Describe on the group and the topics") \
    ROUTE(POST, "/api/groups/{group}/reset", api_reset_group, ROUTE_READS, \
          "preview or apply new offsets for a group", "Read on the group and the topics") \
    ROUTE(DELETE, "/api/groups/{group}", api_delete_group, 0, "delete a group", "Delete on the group") \
    ROUTE(GET, "/api/topics/{topic}/messages", api_messages, 0, \
          "search the records of a topic", "Read on the topic") \
    ROUTE(POST, "/api/topics/{topic}/copy", api_copy_messages, ROUTE_READS, \
          "preview or copy a range of records to another topic", "Read on the topic, Write on the target") \
    ROUTE(POST, "/api/topics/{topic}/replay", api_replay_messages, ROUTE_READS, \
          "preview or replay a range of dead letters", \
          "Read on the topic, Write on the targets; Read and Write on __ottla_replays") \
    ROUTE(GET, "/api/topics/{topic}/replayed", api_replayed, 0, \
          "the dead letters that were replayed", "Read on the topic and on __ottla_replays") \
    /* ---- history; the query may have span and end (ms), and points ---- */ \
    ROUTE(GET, "/api/history", api_history, 0, \
          "the cluster's metrics over time, and its busiest topics", "Describe on the cluster") \
    ROUTE(GET, "/api/nodes/{node}/history", api_node_history, 0, \
          "a node's metrics over time", "Describe on the cluster") \
    ROUTE(GET, "/api/topics/{topic}/history", api_topic_history, 0, \
          "a topic's traffic over time", "Describe on the topic") \
    ROUTE(GET, "/api/groups/{group}/history", api_group_history, 0, \
          "a group's lag over time", "Describe on the group") \
    /* ---- causes ---- */ \
    ROUTE(GET, "/api/why/groups/{group}", api_why_group, 0, \
          "why a group is behind, and its last rebalances", "Describe on the group and the topics") \
    ROUTE(GET, "/api/why/topics/{topic}", api_why_topic, 0, \
          "why replicas of a topic left the ISR", "Describe on the topic") \
    ROUTE(GET, "/api/why/nodes/{node}", api_why_node, 0, \
          "why a broker is down or out of sync", "Describe on the cluster") \
    ROUTE(GET, "/api/why/clients", api_why_clients, 0, \
          "why clients were refused or throttled", \
          "Describe on the cluster, for the clients of other users") \
    ROUTE(GET, "/api/why/addresses", api_why_addresses, 0, \
          "clients that never connected to an advertised address", \
          "Describe on the cluster, for the clients of other users") \
    /* ---- transactions ---- */ \
    ROUTE(GET, "/api/transactions", api_transactions, 0, \
          "the open and the hanging transactions", "Describe on each transactional id; Read on each topic") \
    ROUTE(POST, "/api/transactions/abort", api_abort_transaction, 0, \
          "abort a transaction", "Write on the transactional id; Alter on the cluster if it hangs") \
    /* ---- SQL ---- */ \
    ROUTE(POST, "/api/sql", api_sql, ROUTE_READS, \
          "run an SQL statement", "Read on the topics that it reads, Write on those that it writes") \
    ROUTE(GET, "/api/sql/statements", api_sql_statements, 0, \
          "the running statements", "Alter on the cluster for those of other users") \
    ROUTE(DELETE, "/api/sql/statements/{process}", api_cancel_sql, ROUTE_READS, \
          "cancel a statement", "Alter on the cluster for that of another user") \
    /* ---- links ---- */ \
    ROUTE(GET, "/api/links", api_links, 0, \
          "the links to other clusters, with their lags", "Describe on the cluster") \
    ROUTE(POST, "/api/links", api_create_link, 0, "create a link", "Alter on the cluster") \
    ROUTE(GET, "/api/links/{link}", api_link, 0, "a link and its mirrors", "Describe on the cluster") \
    ROUTE(POST, "/api/links/{link}/{verb}", api_change_link, 0, \
          "preview or execute pause, resume, promote, failover, reverse or delete", "Alter on the cluster") \
    /* ---- backups ---- */ \
    ROUTE(GET, "/api/backups", api_backups, 0, \
          "each URL's last backup, restore points and last drill", "Read on __ottla_backups") \
    /* ---- the audit log ---- */ \
    ROUTE(GET, "/api/audit", api_audit, 0, \
          "who has changed what; query: q, from, to, limit", "Describe on the cluster") \
    /* ---- alerts ---- */ \
    ROUTE(GET, "/api/alerts", api_alerts, 0, \
          "the alerts, the silences, and the receivers", \
          "Describe on the cluster, and on each topic and group") \
    ROUTE(GET, "/api/alerts/history", api_alert_history, 0, \
          "the alerts that have fired; query: from, to", \
          "Describe on the cluster, and on each topic and group") \
    ROUTE(POST, "/api/alerts/test", api_test_alerts, 0, \
          "send a test alert to each receiver", "Write on __ottla_alerts") \
    ROUTE(GET, "/api/alerts/rules", api_alert_rules, 0, "the rules and their settings", "") \
    ROUTE(PATCH, "/api/alerts/rules/{rule}", api_set_alert_rule, 0, \
          "change settings of a rule", "Write on __ottla_alerts") \
    ROUTE(POST, "/api/alerts/silences", api_silence, 0, \
          "add a silence, or replace it", "Write on __ottla_alerts") \
    ROUTE(DELETE, "/api/alerts/silences/{silence}", api_unsilence, 0, \
          "remove a silence", "Write on __ottla_alerts")
/* clang-format on */

CONSOLE_ROUTES(ROUTE_DECLARE)

#endif
