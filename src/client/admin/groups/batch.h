/* Asks about many groups with few requests: a batch takes one request to each coordinator for each kind of
 * fact, and one to each leader.
 *
 * A batch is only a shortcut. It neither retries nor reports an error. A group about which it has not learnt
 * everything is asked about alone (groups.h), which does both. That also serves brokers that are too old to
 * answer for several groups at once.
 *
 * The thread that owns the admin. Blocks. */
#ifndef OTTLA_CLIENT_ADMIN_GROUPS_BATCH_H
#define OTTLA_CLIENT_ADMIN_GROUPS_BATCH_H

#include "api/list_groups.h"
#include "client/admin/groups/groups.h"

enum { GROUP_BATCH_MAX = 500 };

enum group_fact {
    GROUP_MEMBERS = 1,   /* as group_ask */
    GROUP_OFFSETS = 2,   /* as group_ask_committed, or share_ask_starts for a share group */
    GROUP_ENDS = 4,      /* as group_ask_ends */
    GROUP_POSITIONS = 8, /* as share_ask_positions; only for a batch of share groups */
};

/* Moves the groups that have members to the front. Both parts stay sorted by name. */
void groups_put_members_first(struct list_groups_response_listed_group *groups, int32_t n);

/* ---- one group after the other ---- */

/* A group of a walk. It is valid until the visitor returns. */
struct group_visit {
    const struct list_groups_response_listed_group *listed;
    int status;             /* ADMIN_FAILED: the admin has reported why, and the view is incomplete */
    struct group_view view; /* its name need not end with a NUL */
    int32_t coordinator;    /* -1: not known */
};

/* false: ends the walk. What it takes from the admin's arena is freed when it returns. */
typedef bool group_visitor(void *context, const struct group_visit *visit);

/* Visits the groups in their order, but not those that turn out to have been deleted. facts: bits of enum
 * group_fact. Returns how many groups it has not come to, because the visitor has ended the walk. */
int32_t groups_walk(struct admin *a, const struct list_groups_response_listed_group *groups, int32_t n,
                    unsigned facts, group_visitor *visit, void *context);

/* ---- a batch, for a caller that adds requests of its own ---- */

struct batched_group {
    const struct list_groups_response_listed_group *listed;
    int32_t coordinator;
    bool is_answered; /* false: some request has failed for it, so it must be asked about alone */
    struct group_view view;
};

struct group_batch {
    struct admin admin; /* has the batch's memory, and reports nothing */
    struct batched_group *groups;
    int32_t n;
};

/* n: at most GROUP_BATCH_MAX. The batch borrows the groups, and keeps their order. */
void group_batch_ask(struct group_batch *batch, const struct admin *a,
                     const struct list_groups_response_listed_group *groups, int32_t n, unsigned facts);
/* Adds GROUP_ENDS later. */
void group_batch_ask_ends(struct group_batch *batch);
void group_batch_free(struct group_batch *batch);

/* The groups of a batch that have the same coordinator and type, sorted by name. */
struct group_run {
    struct admin *admin; /* the batch's */
    struct batched_group **groups;
    struct kstr *names;
    int32_t n;
};

/* Calls `ask` for each run of the groups that are answered so far. They stay so only if `ask` sets
 * is_answered again. */
void group_batch_ask_runs(struct group_batch *batch, void (*ask)(const struct group_run *run, void *context),
                          void *context);
/* Sends a request to the run's coordinator, once. at_most: as in struct client_call. 0 or an error of
 * client_do. */
int group_run_send(const struct group_run *run, int16_t key, int16_t at_most, const void *request,
                   void *response);

#endif
