/* The connectors' topics under names that only a separate `ottla web` has been given. No broker knows these
 * names, so the workers note them in the store (store.h), where a survey finds them. A copy then treats the
 * topics like those with the usual names.
 *
 * 1. The names are noted before their topics are created, so that a running link mirrors none of them.
 * 2. A note counts only while one of its topics exists.
 * 3. A copy carries the connectors of one set of topics: the brokers' if it exists, else the newest note's.
 * 4. Every renamed topic also has a mark (client/state/topic.h). A copy leaves a marked topic out even if it
 *    does not carry its connectors, and then says so. Only a user who lists it by name gets its records.
 * 5. Workers may lack the right to mark a topic. So a copy also recognizes the one with the configurations,
 *    which has the secrets, by its records (config_scan.h), and treats it as marked.
 *
 * The functions that take a cluster need a survey, and the cluster's thread (cluster.h). */
#ifndef OTTLA_CLIENT_SERVICE_COPY_RENAMED_H
#define OTTLA_CLIENT_SERVICE_COPY_RENAMED_H

#include "client/service_copy/cluster.h"

/* Rule 4: why a topic is left out. */
#define RENAMED_LEFT_OUT                                                                                     \
    "it holds the state of connectors that this copy does not carry. To copy it, with any passwords in it, " \
    "list its name in --topics"

/* Rule 4: what follows the name of one that is copied all the same. */
#define RENAMED_COPIED                                                                                       \
    "holds the state of connectors. Whoever may read its copy sees any passwords in it, and the offsets in " \
    "it "                                                                                                    \
    "may be ahead of the copied records: check them before you resume the connectors"

/* Rule 4: is the name one of the alternatives of this expression, which may be NULL? Pure. */
bool renamed_is_listed(const char *pattern, struct kstr name);

/* Rule 3. If a note counts, it replaces the brokers' names by that note's, which last until the next survey,
 * and returns true. No I/O. */
bool renamed_choose(struct service_cluster *cluster, const struct state_table *store,
                    const char *names[CONNECT_TOPICS]);
/* Warns of each set of topics that rule 3 has passed over. No I/O. */
void renamed_warn_of_others(struct service_cluster *cluster, const struct state_table *store);

/* For a worker, on any thread that may block: notes its names, unless they are known without that. Returns
 * false with a sentence in *problem if it cannot. */
bool renamed_announce(struct admin *admin, const char *const names[CONNECT_TOPICS],
                      struct state_message *problem);

/* Before connectors arrive that had these topics at their source. The target's `ottla web` may not have run
 * yet, so a cluster that shows no sign of other names takes the same ones. Returns a status. */
int renamed_adopt(struct service_cluster *cluster, const char *const names[CONNECT_TOPICS], bool dry_run);

#endif
