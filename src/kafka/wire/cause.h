/* Why a group is behind: the one judgement that the commands, the console, /metrics and the alerts use. Pure.
 * Times are durations in ms; -1: not known. */
#ifndef OTTLA_KAFKA_WIRE_CAUSE_H
#define OTTLA_KAFKA_WIRE_CAUSE_H

#include <stdbool.h>
#include <stdint.h>

/* A group has the last of these that any of its partitions has. */
enum lag_cause {
    CAUSE_NONE,            /* it keeps up */
    CAUSE_UNSUBSCRIBED,    /* it has offsets of a topic that its members no longer read */
    CAUSE_BEHIND,          /* slow or stuck: nobody knows when its offsets last moved */
    CAUSE_SLOW,            /* its offsets move, but the records that it reads are old */
    CAUSE_NEVER_COMMITTED, /* it has members, and records to read, but no offsets */
    CAUSE_GONE,            /* records wait, and it has no members */
    CAUSE_STUCK,           /* it has members, but an offset stays at one record */
    CAUSE_REBALANCING,     /* now, or so often that it is behind */
    LAG_CAUSES
};
extern const char *const lag_cause_names[LAG_CAUSES]; /* "none", "unsubscribed", …, "never-committed" */

enum { CAUSE_PATIENCE_MS = 60000 }; /* the default of ottla.group.patience.ms */

struct group_facts {
    int32_t members;
    int32_t recent_rebalances; /* of its last three, those that began within five times its patience */
    bool rebalancing, has_offsets;
    int64_t awake_ms;    /* for how long it has had members, short gaps aside */
    int64_t patience_ms; /* how long a record may wait, and an offset stay, before that needs a cause */
};

struct partition_facts {
    int64_t records;     /* that wait; without an offset: all that the partition has. -1: not known */
    int64_t age_ms;      /* of the next one */
    int64_t still_ms;    /* since the committed offset last changed */
    bool subscribed;     /* the members read the topic */
    bool from_outside;   /* a consumer that is no member, as with assign(), last moved the offset forward */
    bool is_marker;      /* the next offset holds the end of a transaction, which consumers do not get */
    bool in_transaction; /* the next record comes after the start of a transaction that is still open */
};

enum lag_cause lag_cause_of(const struct group_facts *g, const struct partition_facts *p);

/* Of a whole group. */
struct lag_verdict {
    enum lag_cause cause;
    int64_t records; /* of the partitions where that is known */
    int64_t age_ms;  /* of the oldest record that waits, in the topics that the group reads; 0: none waits */
    int32_t worst;   /* the partition that shows the cause best, counted as they were added; -1: none */
    int32_t added, unknown; /* partitions; those whose lag is not known */
    /* private */
    enum lag_cause worst_cause;
    int64_t worst_age_ms;
};

struct lag_verdict lag_verdict_begin(const struct group_facts *g);
void lag_verdict_add(struct lag_verdict *v, const struct group_facts *g, const struct partition_facts *p);

#endif
