/* The records of the topic with the statuses. N is a connector's name, I a task's number, T a topic.
 *
 *   status-connector-N, status-task-N-I   {"state":…,"trace":…,"worker_id":…,"generation":…,"version":…}
 *   status-topic-T:connector-N            {"topic":{"name":…,"connector":…,"task":…,"discoverTimestamp":…}}
 *
 * A note says who has written the status and for which revision, and a task's also its progress.
 *
 * RUNNING is written again every few seconds, and goes stale otherwise: a worker that cannot write here
 * cannot tell that a task has failed. Functions that take the table need its lock. Any thread. */
#ifndef OTTLA_SERVICES_CONNECT_STORE_STATUSES_H
#define OTTLA_SERVICES_CONNECT_STORE_STATUSES_H

#include "services/connect/store/state.h"
#include "services/connect/store/store.h"

enum { CONNECT_NO_TASK = -1 }; /* in place of a task's number: the connector itself */

/* What a worker has said. */
struct connect_report {
    struct connect_status status;
    int64_t revision; /* -1: not known */
    /* In the workers' group. Unlike the worker's id, the member's differs between hosts and between
     * starts. */
    int32_t generation;
    const char *member_id; /* "": not known */
    bool is_stale;         /* set when a report is read: it says RUNNING, and is too old to be believed */
};

/* Whose status it is. */
struct connect_subject {
    struct kstr connector;
    int task;
};

/* false: the entry is of another kind. *out borrows from it. */
bool connect_statuses_subject(const struct state_entry *entry, struct connect_subject *out);
/* Copies into the arena. false: there is none that can be read, and *out says UNASSIGNED. */
bool connect_statuses_find(const struct state_table *table, const char *connector, int task,
                           struct arena *arena, struct connect_report *out);
/* Adds a record unless the table says just this, and that need not be renewed. A caller that comes back often
 * keeps a *memo, from 0, which saves building the record only to compare it. It may be NULL. */
void connect_statuses_add(struct state_batch *records, const struct state_table *table, const char *connector,
                          int task, const struct connect_report *report, uint64_t *memo);

/* The connector that the entry says has used *topic. Both borrow from it. NULL: it is of another kind. */
const char *connect_statuses_topic_user(const struct state_entry *entry, struct kstr *topic);
/* The topics that a connector has used, sorted, in the arena. false: that is full. */
bool connect_statuses_list_topics(const struct state_table *table, const char *connector, struct arena *arena,
                                  const char ***topics, int *n);
/* Adds a record unless the table has one. */
void connect_statuses_add_topic(struct state_batch *records, const struct state_table *table,
                                const char *connector, int task, const char *topic);

/* Adds tombstones for a connector's topics, and for its statuses too unless `only_topics`. */
void connect_statuses_add_deletion(struct state_batch *records, const struct state_table *table,
                                   const char *connector, bool only_topics);

#endif
