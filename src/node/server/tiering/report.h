/* How tiered storage is doing on this broker, for /metrics and DescribeTiers. The figures are those of each
 * partition's last job, so they may be remote.log.manager.task.interval.ms old. Any thread. */
#ifndef OTTLA_NODE_SERVER_TIERING_REPORT_H
#define OTTLA_NODE_SERVER_TIERING_REPORT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"
#include "kafka/wire/tier_finding.h"

struct tiering;

enum { TIER_PROBLEM_MAX = 600 }; /* bytes */

enum tier_figure {
    TIER_LOCAL_START,
    TIER_LOCAL_BYTES,
    TIER_REMOTE_BYTES, /* this one and the following: -1 until the metadata has been read */
    TIER_REMOTE_SEGMENTS,
    TIER_COPY_LAG_BYTES, /* closed segments that are due, and not copied */
    TIER_COPY_LAG_SEGMENTS,
    TIER_DELETE_LAG_BYTES,
    TIER_DELETE_LAG_SEGMENTS,
    TIER_RETENTION_PERCENT, /* the size as a percentage of retention.bytes; 0 without a limit */
    TIER_LOCAL_RETENTION_PERCENT,
    TIER_FIGURES
};

struct tier_status {
    int64_t figures[TIER_FIGURES];
    int64_t waiting_since_ms; /* wall clock: since when the oldest of the copy lag is due; -1: none */
    bool leads;
};

enum tier_counter {
    TIER_COPY_BYTES,
    TIER_COPY_REQUESTS,
    TIER_COPY_ERRORS,
    TIER_DELETE_REQUESTS,
    TIER_DELETE_ERRORS,
    TIER_COUNTERS
};

struct topic_counters {
    int64_t counts[TIER_COUNTERS];
    char topic[256];
};

struct reported_tier {
    const char *topic;
    int32_t partition;
    struct tier_status status;
    const char *problem; /* why a job has failed, until it succeeds; or NULL */
};

struct tier_finding {
    enum tier_finding_kind kind;
    char topic[256], folder[256];          /* folder: of the topic in the store; both are empty for a clone */
    int32_t partition, partitions;         /* partitions: as many as the store knows the topic to have */
    int64_t retention_ms, retention_bytes; /* as the store knows them; -1: no limit, or it does not */
};

struct tiering_report {
    struct reported_tier *tiers; /* by topic and partition */
    struct topic_counters *topics;
    struct tier_finding *findings;
    int tiers_n, topics_n, findings_n;
    int64_t totals[TIER_COUNTERS];
};

/* Everything is in the arena. 0 or OE_LIMIT. */
int tiering_report(struct tiering *t, struct arena *arena, struct tiering_report *report);

#endif
