/* A task's topics, mostly those that it writes to: a source's, and that of dead letters.
 * Errors are those of data/error.h.
 * The task's thread. */
#ifndef OTTLA_SERVICES_CONNECT_RUNTIME_TOPICS_H
#define OTTLA_SERVICES_CONNECT_RUNTIME_TOPICS_H

#include "services/connect/runtime/run.h"

/* A record's content may choose its topic, so it must not name one that holds the cluster's own state. 0 or
 * OE_MALFORMED. */
int connect_topic_check_name(const struct connect_worker *worker, const char *topic,
                             struct connect_error *error);
/* Creates the topic if it is missing, and returns when the task's client sees it. */
int connect_topic_ensure(struct connect_run *run, const char *topic, const struct connect_new_topic *how,
                         struct connect_error *error);
int connect_topic_count_partitions(struct connect_run *run, const char *topic, int *n,
                                   struct connect_error *error);
/* How the task's records are compressed. */
enum compression connect_topic_compression(const struct connect_run *run);
/* After a write: will the topic never take this record? Then *error says why. */
bool connect_topic_rejects(const struct connect_run *run, const char *topic,
                           const struct producer_record *record, struct connect_error *error);

#endif
