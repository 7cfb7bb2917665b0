#include "node/server/network/security/deleted_users.h"

#include <stdlib.h>

#include "base/log.h"
#include "base/mem.h"
#include "client/security.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/scram.h"
#include "node/server/network/network.h"

struct deletion {
    uint64_t number;
    char user[];
};

struct deleted_users *deleted_users_create(uint64_t seed) {
    struct deleted_users *all = xcalloc(1, sizeof *all);
    mutex_init(&all->lock);
    hashmap_init(&all->by_name, seed);
    return all;
}

void deleted_users_free(struct deleted_users *all) {
    if (!all) return;

    hashmap_free_with_values(&all->by_name);
    mutex_destroy(&all->lock);
    free(all);
}

bool deleted_users_has(struct deleted_users *all, struct kstr user, uint64_t after) {
    mutex_lock(&all->lock);
    const struct deletion *deletion = hashmap_get(&all->by_name, user.s, (size_t)user.len);
    bool is_deleted = deletion && deletion->number > after;
    mutex_unlock(&all->lock);
    return is_deleted;
}

static void add_deletion(struct deleted_users *all, const char *user) {
    size_t len = strlen(user);

    mutex_lock(&all->lock);
    struct deletion *deletion = hashmap_get(&all->by_name, user, len);
    if (!deletion) {
        deletion = xmalloc(sizeof *deletion + len + 1);
        memcpy(deletion->user, user, len + 1);
        hashmap_put(&all->by_name, deletion->user, len, deletion);
    }
    deletion->number = atomic_fetch_add(&all->newest, 1) + 1;
    mutex_unlock(&all->lock);
}

static bool logs_in_as(const struct client_security *security, const char *user) {
    return security && security->mechanism && sasl_mechanism_scram(security->mechanism) &&
           security->who.user && !strcmp(security->who.user, user);
}

struct comparison {
    struct network *network;
    const struct image *after;
};

static void on_credential_changed(void *context, void *before, void *after) {
    const struct comparison *comparison = context;
    struct network *network = comparison->network;
    if (after) return;

    const char *user = ((const struct scram_credential *)before)->user;
    if (image_scram(comparison->after, SCRAM_SHA_256, user, strlen(user)) ||
        image_scram(comparison->after, SCRAM_SHA_512, user, strlen(user)))
        return;

    /* Cutting the nodes off from each other would stop the cluster, over a mistake that can be undone. */
    if (logs_in_as(network->to_brokers, user) || logs_in_as(network->to_controllers, user))
        LOG_ERROR("server",
                  "the user %s was deleted, but this node logs in with that name: it cannot make new "
                  "connections to other nodes. Add the user again, with the same password",
                  user);
    else
        add_deletion(network->deleted_users, user);
}

void deleted_users_apply(struct network *network, const struct image_delta *delta) {
    pmap_diff(&delta->before->scram, &delta->after->scram, on_credential_changed,
              &(struct comparison){network, delta->after});
}
