/* Moves replicas between brokers: plans moves, starts them, limits their rate, and reports their progress.
 * All memory is from the admin's arena. */
#ifndef OTTLA_CLIENT_ADMIN_MOVES_MOVES_H
#define OTTLA_CLIENT_ADMIN_MOVES_MOVES_H

#include "api/list_partition_reassignments.h"
#include "client/admin/admin.h"

/* A partition and the brokers to which it should move. */
struct move_to {
    struct kstr topic;
    int32_t partition;
    int32_t *replicas, replicas_n; /* replicas_n -1: back to where it was */
};

/* The wanted distribution of partitions over the brokers (spread.h). */
struct plan_goal {
    int32_t gone;           /* this broker should have no replicas; -1: no such broker */
    const int32_t *brokers; /* only these should have replicas; NULL: all others */
    int32_t brokers_n;
    char *const *topics; /* change only these; NULL: all */
    int topics_n;
    int32_t factor; /* how many replicas each partition should have; 0: as now */
    bool even;      /* false: moves only replicas that must move */
};
/* Orders by topic and partition, for qsort and bsearch: anything that begins with a struct move_to. */
int move_order(const void *x, const void *y);

/* ---- planning and starting ---- */

/* Finds the partitions that must change. 0 or ADMIN_FAILED. */
int moves_plan(struct admin *a, const struct plan_goal *goal, struct move_to **v, int32_t *n);
/* Starts the moves, and limits each broker to this many bytes a second (0: no limit). 0, or ADMIN_FAILED
 * after a line for each refused partition; the others still move. */
int moves_begin(struct admin *a, const struct move_to *v, int n, bool same_factor, int64_t bytes);
/* 0 if no moves are in progress, otherwise ADMIN_FAILED: a plan would count replicas that will
 * disappear. */
int moves_none(struct admin *a);
/* Limits how fast replicas that are not in sync may copy, if any move is in progress: bytes a second for each
 * broker. 0: removes all limits, including those of topics whose moves have ended. 0 or ADMIN_FAILED. */
int moves_limit(struct admin *a, int64_t bytes);
/* That limit; 0 if there is none, or the user may not see it. */
int64_t moves_rate(struct admin *a);

/* The limits of all brokers and of some topics, as the changes that bring them back. */
struct saved_limits {
    struct incremental_alter_configs_request_alter_configs_resource *at;
    int32_t n;
    bool has_rate;
};
/* Saves the limits that these moves would replace, and restores them. 0 or ADMIN_FAILED. */
int moves_save_limits(struct admin *a, const struct move_to *v, int n, struct saved_limits *saved);
int moves_restore_limits(struct admin *a, const struct saved_limits *saved);

/* ---- moves in progress ---- */

/* Gets all moves in progress in the cluster. 0 or ADMIN_FAILED. */
int moves_ask(struct admin *a, struct list_partition_reassignments_response *r);
/* Like moves_ask, but reports nothing when no controller answers in time. */
bool moves_try(struct admin *a, struct list_partition_reassignments_response *r, int timeout_ms);

typedef struct list_partition_reassignments_response_ongoing_partition_reassignment move_going;

struct move_progress {
    struct move_to at; /* replicas: the new ones */
    const move_going *going;
    double size, have; /* bytes in the largest old log, and in all new logs together */
    bool stuck;        /* it has no leader, or the broker of a new replica is down */
};

/* Returns the moves in r that are among the n entries of v, which must be in move_order; v NULL: all. The
 * result is in that order, too, and borrows from r. NULL: no memory. */
struct move_progress *moves_going(struct admin *a, const struct list_partition_reassignments_response *r,
                                  const struct move_to *v, int n, int32_t *found);
/* Sets `size` and `have`. A broker that does not answer counts as empty. */
void moves_count_bytes(struct admin *a, struct move_progress *v, int32_t n);
/* Sets `stuck`, and returns how many are. */
int32_t moves_find_stuck(struct admin *a, struct move_progress *v, int32_t n);

#endif
