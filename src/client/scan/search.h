/* Searches a topic for records, in steps, so that its owner can show progress and stop at any time. It sees
 * what a consumer with read_committed sees. With a key it reads only what the brokers' key indexes do not
 * rule out; all partitions are searched, because clients differ in where they put a key. */
#ifndef OTTLA_CLIENT_SCAN_SEARCH_H
#define OTTLA_CLIENT_SCAN_SEARCH_H

#include "client/admin/admin.h"
#include "client/scan/filter.h"

enum search_from { SEARCH_END, SEARCH_START, SEARCH_OFFSET, SEARCH_TIME };

/* A place between the records of a topic: for each partition, the first offset after it. */
struct search_position {
    const int64_t *offsets; /* borrowed, by partition; NULL: there is no position */
    int32_t n;              /* later partitions have the offset 0 */
};

struct search_options {
    struct filter filter;  /* what it points to is borrowed until the end */
    int32_t partition;     /* -1: all */
    enum search_from from; /* from the end it goes backwards, unless it is live */
    int64_t at;            /* the offset, or the time in ms */
    int64_t limit;         /* records */
    bool newest; /* backwards: the limit is 1, and no other partition has a newer record that fits */
    bool live;   /* continues with new records as they are written */
    /* Times in ms; 0: none. Each partition ends before its first record of end_ms or later. */
    int64_t since_ms, end_ms;
    /* The next four are not for a live search. */
    struct search_position after;  /* forwards, it begins there, whatever `from` says */
    struct search_position before; /* backwards it begins there, and forwards it ends there */
    /* Another search can continue where this one has stopped (search_span). So it ends at the first open
     * transaction, and a step yields a few MiB at most. With a limit, it must be ordered too. */
    bool resumable;
    bool ordered; /* the partitions are merged by time, also forwards and with a filter */
    /* Appends a record in the form in which it is shown. */
    void (*format)(void *ctx, struct strbuf *to, int32_t partition, const struct record *r);
    /* In place of filter_fits, for an owner that decodes records first. May be NULL. */
    bool (*fits)(void *ctx, int32_t partition, const struct record *r);
    void *ctx;
    /* May be NULL. While `format` runs, it holds the leader epoch of the record's batch, or -1. */
    int32_t *leader_epoch;
};

enum search_state {
    SEARCH_GOES_ON,
    SEARCH_WAITS,  /* for a leader, or for new records: pause before the next step */
    SEARCH_ALL,    /* the rest are ends: there is no more */
    SEARCH_LIMIT,  /* there may be */
    SEARCH_BROKEN, /* see `error` */
    SEARCH_FAILED, /* the reason was passed to the admin's `fail` */
};

struct search_report {
    int64_t shown, seen;       /* records */
    int64_t left;              /* offsets */
    size_t held;               /* bytes of records that wait for their turn */
    int16_t error;             /* Kafka's */
    bool unreadable;           /* damaged batches were left out */
    int32_t damaged_partition; /* where the first damaged batch is */
    int64_t damaged_offset;
    /* A sentence on why the newest records may be missing, which lives as long as the search; or NULL. */
    const char *unconfirmed;
    /* with a key: */
    bool scanned;     /* much had to be read that no index covers */
    bool not_offered; /* a leader has no key indexes */
};

struct search;

/* topic: from a Metadata response, without an error; it is borrowed. NULL: the reason was passed to the
 * admin's `fail`. */
struct search *search_begin(struct admin *a, const struct metadata_response_metadata_response_topic *topic,
                            const struct search_options *o);
void search_end(struct search *s); /* NULL is allowed */
/* Reads one answer of one partition, and appends the records that are ready to be shown. */
enum search_state search_step(struct search *s, struct strbuf *out);
struct search_report search_report(const struct search *s);
/* The partitions that are left out because they have no leader, one at each call. Start with *at 0; -1 at the
 * end. */
int32_t search_next_missing(const struct search *s, int *at);

/* Offsets of one partition. Each record of [from, to) that fits has been shown, and no other. The search's
 * times allow [first, end). Of a partition that is left out, both ranges are empty. */
struct search_span {
    int64_t first, from, to, end;
};
/* Only for a resumable search; call it between any two steps. */
struct search_span search_span(const struct search *s, int32_t partition);

/* Why a key may once have had more records than a search finds. A tombstone says that a key was deleted;
 * these leave no trace. */
struct search_losses {
    bool compaction, retention;
    const char *sentence; /* for people; NULL: there is nothing to say */
};
/* After SEARCH_ALL; asks the cluster. False: the search was not for all records of a key. */
bool search_losses(struct search *s, struct search_losses *l);

#endif
