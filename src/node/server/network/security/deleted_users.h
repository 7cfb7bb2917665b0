/* The SCRAM users that were deleted while this node has run, so that their connections can be closed. A user
 * is deleted with their last credential; a new password closes nothing.
 *
 * Each deletion gets the next number. A connection remembers the newest number from before its login, so it
 * is closed even if a user of the same name exists again. Any thread, unless stated otherwise. */
#ifndef OTTLA_NODE_SERVER_NETWORK_SECURITY_DELETED_USERS_H
#define OTTLA_NODE_SERVER_NETWORK_SECURITY_DELETED_USERS_H

#include <stdatomic.h>

#include "base/hashmap.h"
#include "base/io/thread.h"
#include "base/kstr.h"

struct image_delta;
struct network;

struct deleted_users {
    _Atomic uint64_t newest; /* 0: there has been no deletion */
    struct mutex lock;
    struct hashmap by_name; /* with the lock */
};

struct deleted_users *deleted_users_create(uint64_t seed);
void deleted_users_free(struct deleted_users *all); /* NULL is allowed */

/* Control thread, after logins have begun to see delta->after. */
void deleted_users_apply(struct network *network, const struct image_delta *delta);

static inline uint64_t deleted_users_newest(const struct deleted_users *all) {
    return atomic_load_explicit(&all->newest, memory_order_acquire);
}
/* Was this user deleted after the deletion with that number? */
bool deleted_users_has(struct deleted_users *all, struct kstr user, uint64_t after);

#endif
