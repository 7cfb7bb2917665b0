/* How far a sink has read a partition, for a sink that keeps this in its target. An offset is not enough:
 * after a restore, a failover or an unclean election, other records may have the offsets that it has
 * passed. */
#ifndef OTTLA_SERVICES_CONNECT_INTERFACES_BOOKMARK_H
#define OTTLA_SERVICES_CONNECT_INTERFACES_BOOKMARK_H

#include <stdbool.h>
#include <stdint.h>

struct sink_bookmark {
    int64_t offset;       /* the next to read */
    int64_t gap;          /* how many offsets just before that had no record, such as markers */
    int64_t first_offset; /* where it began to read */

    /* -1: not known. */
    int64_t epoch;     /* the leader epoch of the last record */
    int64_t checksum;  /* of that record */
    int64_t newest_ms; /* the highest timestamp of all its records */
};

static inline struct sink_bookmark sink_bookmark_at(int64_t offset) {
    return (struct sink_bookmark){offset, .first_offset = offset, .epoch = -1, .checksum = -1,
                                  .newest_ms = -1};
}

/* What a partition's log says about a bookmark. */
struct sink_finding {
    enum sink_verdict {
        SINK_LOG_AGREES,      /* it has the last record, or its leader epochs vouch for it */
        SINK_LOG_IS_UNKNOWN,  /* a topic with a new id has nothing to compare */
        SINK_LOG_WAS_CUT,     /* its leader epochs show where */
        SINK_LOG_SEEMS_CUT,   /* its end or newer timestamps show where at the latest */
        SINK_LOG_IS_DIFFERENT /* it has another record in place of the last, and nothing shows since when */
    } verdict;
    struct sink_bookmark next; /* at the first record that is known to be unread; never further than before */
    int64_t log_start, log_end; /* -1: the partition has no leader */
};

#endif
