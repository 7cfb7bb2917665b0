/* Reads a range of a node's history as points at equal distances. Any thread that may wait for the disk. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_HISTORY_SERIES_H
#define OTTLA_NODE_SERVER_OBSERVE_HISTORY_SERIES_H

#include "node/server/observe/history/rings.h"

/* In the place of a value: */
enum {
    SERIES_NONE = -1,     /* the node was down, or had nothing to measure */
    SERIES_LEFT_OUT = -2, /* the row had no room for this topic or group */
};

struct series_query {
    int64_t step_ms, now_ms;   /* the file's step; the wall clock */
    int64_t end_ms, span_ms;   /* both above 0 */
    int32_t points;            /* at most; above 0 */
    enum row_kind kind;        /* ROW_KINDS: the node's own figures */
    uint64_t key;              /* identifies the topic or group */
    struct row *total;         /* becomes the row of the whole range; may be NULL */
    const struct row *current; /* the step in progress at now_ms; may be NULL */
};

struct series {
    int64_t start_ms, step_ms; /* point i stands for the time from start_ms + i * step_ms to the next point */
    int32_t points;
    double *values; /* the caller's: for each figure or value of an entry, room for query.points in a row */
};

void series_read(struct rings *r, const struct series_query *q, struct series *s);

#endif
