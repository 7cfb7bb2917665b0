/* What a node has measured in one step of time: its own figures, and those of its busiest topics and of the
 * groups that are furthest behind. A row has a fixed size on disk, so it holds as many topics and groups as
 * fit. Pure. */
#ifndef OTTLA_NODE_SERVER_OBSERVE_HISTORY_ROW_H
#define OTTLA_NODE_SERVER_OBSERVE_HISTORY_ROW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Their order is that on disk. Traffic, requests and errors are per second. */
enum figure {
    FIGURE_BYTES_IN,
    FIGURE_BYTES_OUT,
    FIGURE_RECORDS_IN,
    FIGURE_REPLICATION_IN,
    FIGURE_REQUESTS,
    FIGURE_ERRORS,      /* partitions of Produce and Fetch requests that failed */
    FIGURE_PRODUCE_P50, /* ms, from reading the request to the answer */
    FIGURE_PRODUCE_P99,
    FIGURE_FETCH_P99, /* ms in the handler: without the wait for records, which the client chooses */
    FIGURE_CPU,       /* cores */
    FIGURE_MEMORY,    /* resident bytes */
    FIGURE_CONNECTIONS,
    FIGURE_DISK_PERCENT, /* used, of the fullest directory */
    FIGURE_DISK_FREE,    /* bytes, of the directory that has least */
    FIGURE_LAG_RECORDS,  /* summed over all groups that the node coordinates */
    FIGURE_LAG_SECONDS,  /* the lag of the group that is furthest behind */
    FIGURE_UNDER_REPLICATED,
    FIGURES
};

enum row_kind { ROW_TOPICS, ROW_GROUPS, ROW_KINDS };
enum { TOPIC_BYTES_IN, TOPIC_BYTES_OUT, TOPIC_RECORDS_IN };
enum { GROUP_LAG_RECORDS, GROUP_LAG_SECONDS, GROUP_RECORDS_READ };
enum { ROW_VALUES = 3, ROW_ENTRIES = 256, ROW_KEY_BITS = 48 };

struct figure_kind {
    const char *name;
    bool peak; /* when steps are merged, the highest value counts; otherwise their mean */
};
extern const struct figure_kind row_figures[FIGURES], row_values[ROW_KINDS][ROW_VALUES];

/* Here and in `figures`, a value is NaN if it is not known, and never negative. */
struct row_entry {
    uint64_t key; /* ROW_KEY_BITS that stand for the topic or group */
    float values[ROW_VALUES];
};

struct row_list {
    struct row_entry v[2 * ROW_ENTRIES]; /* the second half is room to work in */
    int n;
    bool cut; /* there were more. Otherwise a topic that is not here had no traffic */
};

struct row {
    int32_t samples; /* how many it was built from; 0: it is empty */
    float figures[FIGURES];
    struct row_list lists[ROW_KINDS];
};

void row_clear(struct row *r);
/* Adds an entry whose key is not there yet. When the list is full, the lightest entries go. */
void row_add(struct row *r, enum row_kind kind, const struct row_entry *e);
/* NULL: it is not there. */
const struct row_entry *row_find(const struct row *r, enum row_kind kind, uint64_t key);
/* Sorts a list, heaviest first, and cuts it to `most` entries. */
void row_trim(struct row *r, enum row_kind kind, int most);
/* `to` becomes the row of both times together. */
void row_merge(struct row *to, const struct row *more);

/* Writes `size` bytes, from 128 to 3,000; sorts r's lists. Values keep 11 significant bits. The row can be
 * read only with the same seal. */
void row_encode(struct row *r, uint64_t seal, uint8_t *to, size_t size);
/* False: these bytes are not a whole row with that seal. */
bool row_decode(struct row *r, uint64_t seal, const uint8_t *from, size_t size);

#endif
