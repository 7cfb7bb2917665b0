/* The three topics in which Kafka Connect keeps its state, and so does ottla. configs.h, offsets.h and
 * statuses.h have their records. Any thread. */
#ifndef OTTLA_SERVICES_CONNECT_STORE_STORE_H
#define OTTLA_SERVICES_CONNECT_STORE_STORE_H

#include "services/connect/store/table.h"

struct connect_store {
    struct connect_table configs, offsets, statuses;
};

/* Creates those that are missing, and checks that all are compacted. 0 or OE_AGAIN. */
int connect_store_prepare(const struct connect_store *store, struct admin *admin,
                          struct connect_error *error);
/* A broker's offsets.retention.minutes; 0 if the login may not see it. Returns 0 or OE_AGAIN. */
int connect_store_ask_retention(struct admin *admin, int64_t *minutes);

#endif
