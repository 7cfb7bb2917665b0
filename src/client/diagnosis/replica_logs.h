/* What the replicas of one partition hold, as their brokers report it. Memory is from the caller's arena. */
#ifndef OTTLA_CLIENT_DIAGNOSIS_REPLICA_LOGS_H
#define OTTLA_CLIENT_DIAGNOSIS_REPLICA_LOGS_H

#include "client/admin/admin.h"
#include "kafka/wire/log_summary.h"

enum replica_reply {
    REPLICA_REPORTED,
    /* Apache Kafka, an older ottla, or the user may not describe the cluster. The log counts as intact. */
    REPLICA_OFFSETS_ONLY,
    REPLICA_SILENT, /* its broker is listed, but did not answer */
    REPLICA_DOWN    /* its broker is fenced or not registered */
};

struct replica_logs {
    struct kstr topic;
    int32_t partition;
    int32_t leader, leader_epoch; /* leader -1: none */
    bool controller_ranks;        /* an unclean election is sure to take the best replica */

    /* One of each for every replica, in the order of the assignment. A log whose broker has not answered is
     * SUMMARY_UNAVAILABLE. */
    int32_t n;
    enum replica_reply *replies;
    struct log_summary *logs;
};

/* Asks for the partition's state and, if it has no leader or only one replica, asks its replicas; otherwise n
 * is 0. So it is for a partition that does not exist. 0 or ADMIN_FAILED. */
int replica_logs_ask(struct admin *a, struct kstr topic, int32_t partition, struct replica_logs *out);
/* The partition's leader as some broker knows it; -1: it has none, or does not exist. 0 or ADMIN_FAILED. */
int replica_logs_ask_leader(struct admin *a, const struct replica_logs *of, int32_t *leader);
/* Makes what is left of that broker's log the whole log; that may outlast this call. 0,
 * ADMIN_FAILED, or, without a line, REPLICA_LOGS_OUTDATED: the leader has changed since `of` was asked. */
enum { REPLICA_LOGS_OUTDATED = 3 };
int replica_logs_accept_loss(struct admin *a, const struct replica_logs *of, int32_t broker);

#endif
