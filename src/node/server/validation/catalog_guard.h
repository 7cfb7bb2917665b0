/* Authorizes each record that a client writes into SQL's catalog, by the rules of
 * client/state/catalog_rights.h. The thread that handles the request. */
#ifndef OTTLA_NODE_SERVER_VALIDATION_CATALOG_GUARD_H
#define OTTLA_NODE_SERVER_VALIDATION_CATALOG_GUARD_H

#include "client/state/catalog_rights.h"
#include "node/server/network/security/access.h"
#include "node/storage/log_config.h"

static inline bool catalog_guard_applies(const struct request *r, struct kstr topic) {
    return access_on(r->node) && kstr_is(topic, SQL_CATALOG_TOPIC);
}

/* batch: one whole batch of magic 2, with len bytes. Returns 0, or the code that refuses all of it. */
int16_t catalog_guard_check(struct request *r, const struct log_config *config, const uint8_t *batch,
                            size_t len);

#endif
