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
    int64_t epoch;     /* no record that was read has a higher leader epoch */
    int64_t checksum;  /* of the last record */
    int64_t newest_ms; /* the highest timestamp of all its records */
};

/* One that has read nothing yet. leader_epoch: the partition's, or -1. */
static inline struct sink_bookmark sink_bookmark_at(int64_t offset, int32_t leader_epoch) {
    return (struct sink_bookmark){offset, .first_offset = offset, .epoch = leader_epoch, .checksum = -1,
                                  .newest_ms = -1};
}

/* What a partition's log says about a bookmark. */
struct sink_finding {
    enum sink_verdict {
        SINK_LOG_UNCHECKED,   /* no check was due, or it must be repeated later */
        SINK_LOG_AGREES,      /* nothing shows that it has lost a record that was read */
        SINK_LOG_IS_UNKNOWN,  /* a topic with a new id has nothing to compare */
        SINK_LOG_WAS_CUT,     /* its leader epochs show where */
        SINK_LOG_SEEMS_CUT,   /* its end or newer timestamps show where at the latest */
        SINK_LOG_IS_DIFFERENT /* it has another record in place of the last, and nothing shows since when */
    } verdict;
    struct sink_bookmark next; /* at the first record that is known to be unread; never further than before */
    int64_t log_start, log_end;
    int32_t leader_epoch;
    bool has_old_records; /* some are no newer than those that were read */
};

/* A part of a log that has just been checked. */
struct sink_log_range {
    const char *topic;
    int32_t partition;
    int64_t from, to; /* offsets; `to` is not in it */
};

#endif
