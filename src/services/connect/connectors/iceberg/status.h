/* What users see of a table. Its task commits this as the metadata of the group's offset for partition 0 of
 * the topic. So any web process can show it, without access to the store or the catalog. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_STATUS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_ICEBERG_STATUS_H

#include "base/arena.h"
#include "base/kstr.h"
#include "base/uuid.h"

/* A count that another engine has left out of its snapshot is -1. */
struct iceberg_status {
    const char *table; /* NAMESPACE.TABLE */
    int64_t rows, files, bytes;
    int64_t commit_ms;          /* time of the current snapshot, since 1970; -1: there is none */
    int64_t misfits, misfit_ms; /* as in position.h */
    struct uuid topic_id;       /* in the cluster where it was committed, even if a link has copied it */
};

/* The caller frees it. */
char *iceberg_status_print(const struct iceberg_status *status);
/* false: the text is something else, or the arena is full. */
bool iceberg_status_parse(struct kstr text, struct arena *arena, struct iceberg_status *status);

#endif
