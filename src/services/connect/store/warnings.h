/* A task's warnings: a line for each, the latest first. Many are about a record that the task will not meet
 * again, so they must outlive its run and its status. They have their own record in the statuses' topic:
 *
 *   status-warnings-I-N   {"revision":…,"warnings":…}      I is the task's number, and N its connector
 *
 * Kafka Connect skips that key. Functions that take the table need its lock. Any thread. */
#ifndef OTTLA_SERVICES_CONNECT_STORE_WARNINGS_H
#define OTTLA_SERVICES_CONNECT_STORE_WARNINGS_H

#include "services/connect/store/store.h"

/* Puts those of the newer lines in front that it lacks. The oldest make room. `newer` may be NULL. */
void connect_warnings_merge(struct connect_error *warnings, const char *newer);

/* In the arena. NULL: that revision of the task has none. */
const char *connect_warnings_find(const struct state_table *table, const char *connector, int task,
                                  int64_t revision, struct arena *arena);
/* Adds a record that replaces the task's warnings. */
void connect_warnings_add(struct state_batch *records, const char *connector, int task, int64_t revision,
                          const char *warnings);
/* Adds tombstones for the warnings of all its tasks. */
void connect_warnings_add_deletion(struct state_batch *records, const struct state_table *table,
                                   const char *connector);
/* Whose warnings the entry has; it borrows from that. NULL: the entry is of another kind. */
const char *connect_warnings_connector(const struct state_entry *entry);

#endif
