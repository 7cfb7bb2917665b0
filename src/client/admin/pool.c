#include "client/admin/pool.h"

#include <stdio.h>

#include "base/io/clock.h"
#include "base/mem.h"
#include "client/known_brokers.h"

void client_pool_init(struct client_pool *pool, const struct client_options *options, int idle_max) {
    *pool = (struct client_pool){.options = *options, .idle_max = idle_max};
    mutex_init(&pool->lock);
    if (options->known) return;

    /* A new client must find the cluster also if the bootstrap servers have gone meanwhile. */
    pool->options.known = pool->own_brokers = xmalloc(sizeof *pool->own_brokers);
    known_brokers_init(pool->own_brokers);
}

void client_pool_free(struct client_pool *pool) {
    vec_each (idle, &pool->idle) client_destroy(idle->client);
    vec_free(&pool->idle);
    mutex_destroy(&pool->lock);

    if (pool->own_brokers) known_brokers_destroy(pool->own_brokers);
    free(pool->own_brokers);
}

/* The newest is taken, so that clients which a burst has left over grow old. */
struct client *client_pool_take(struct client_pool *pool) {
    mutex_lock(&pool->lock);
    struct client *client = pool->idle.n ? pool->idle.at[--pool->idle.n].client : NULL;
    mutex_unlock(&pool->lock);
    if (client) return client;

    int err = client_create(&pool->options, &client);
    ASSERT(!err);
    return client;
}

/* With the lock. NULL: none has been idle for that long. */
static struct client *remove_oldest(struct client_pool *pool, int64_t idle_since_ms) {
    if (!pool->idle.n || pool->idle.at[0].since_ms > idle_since_ms) return NULL;

    struct client *client = pool->idle.at[0].client;
    vec_remove(&pool->idle, 0);
    return client;
}

void client_pool_close_idle(struct client_pool *pool, int idle_ms) {
    int64_t idle_since_ms = clock_mono_ms() - idle_ms;
    for (;;) {
        mutex_lock(&pool->lock);
        struct client *old = remove_oldest(pool, idle_since_ms);
        mutex_unlock(&pool->lock);
        if (!old) return;
        client_destroy(old);
    }
}

void client_pool_return(struct client_pool *pool, struct client *client) {
    /* Otherwise the next request would act with the rights of another user. */
    ASSERT(client_options_of(client)->security == pool->options.security);
    client_set_origin(client, NULL);
    client_set_probing(client, false);

    mutex_lock(&pool->lock);
    bool is_kept = !pool->is_closed && pool->idle.n < pool->idle_max && client_is_reached(client);
    if (is_kept) vec_push(&pool->idle, (struct idle_client){client, clock_mono_ms()});
    mutex_unlock(&pool->lock);

    if (!is_kept) client_destroy(client);
    client_pool_close_idle(pool, CLIENT_POOL_IDLE_MS);
}

void client_pool_close(struct client_pool *pool) {
    mutex_lock(&pool->lock);
    pool->is_closed = true;
    mutex_unlock(&pool->lock);
    client_pool_close_idle(pool, 0);
}

/* ---- a client with an arena ---- */

static void keep_failure(struct admin *admin, const char *line) {
    struct pooled_client *pooled = (struct pooled_client *)admin;
    pooled->why = admin_why();

    /* The line for a failed connection ends with advice about options of the commands. */
    if (pooled->why.err) line = client_why(admin->client);
    snprintf(pooled->failure, sizeof pooled->failure, "%s", line);
}

struct pooled_client *pooled_client_take(struct client_pool *pool) {
    struct pooled_client *pooled = xcalloc(1, sizeof *pooled);
    pooled->pool = pool;
    pooled->admin = (struct admin){.client = client_pool_take(pool),
                                   .security = pool->options.security,
                                   .timeout_ms = pool->options.timeout_ms,
                                   .fail = keep_failure};
    arena_init(&pooled->admin.arena, pool->options.max_response);
    return pooled;
}

void pooled_client_return(struct pooled_client *pooled) {
    client_pool_return(pooled->pool, pooled->admin.client);
    arena_free(&pooled->admin.arena);
    free(pooled);
}
