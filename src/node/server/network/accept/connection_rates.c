/* Acceptors take the lock for each connection. So what is set is gathered before the lock is
 * taken: there may be very many quotas, few of them of addresses. */
#include "node/server/network/accept/connection_rates.h"

#include <stdlib.h>
#include <string.h>

#include "base/container_of.h"
#include "base/io/loop.h"
#include "base/io/net/connect.h"
#include "base/io/thread.h"
#include "base/io/worker.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "kafka/config/config.h"
#include "node/cluster/image/image.h"
#include "node/quota/connections.h"
#include "node/server/network/hosts.h"
#include "node/server/network/net.h"
#include "node/server/node.h"

struct connection_rates {
    struct node *node;
    struct mutex lock; /* guards the fields below */
    struct connections *counted;
    struct job ask;      /* for the addresses of hosts in quotas, while `asking` */
    struct image *named; /* which has them; owned */
    bool asking;
};

/* ---- counting ---- */

static int64_t now_of(const struct connection_rates *r) {
    return loop_now(r->node->network->accept_net->loop);
}

int32_t connection_rates_wait(struct connection_rates *r, struct connection_source *l, bool exempt) {
    mutex_lock(&r->lock);
    int32_t ms = connections_wait_ms(r->counted, l, exempt, now_of(r));
    mutex_unlock(&r->lock);
    return ms;
}

int32_t connection_rates_refuse(struct connection_rates *r, struct connection_source *l, bool exempt,
                                const char *address) {
    mutex_lock(&r->lock);
    int32_t ms = connections_refuse_ms(r->counted, l, exempt, address, now_of(r));
    mutex_unlock(&r->lock);
    return ms;
}

/* ---- the configuration ---- */

struct connection_source *connection_rates_listener(struct connection_rates *r) {
    mutex_lock(&r->lock);
    struct connection_source *l = connections_listener(r->counted);
    mutex_unlock(&r->lock);
    return l;
}

void connection_rates_set(struct connection_rates *r, const struct config *config) {
    mutex_lock(&r->lock);
    connections_limit_all(r->counted, (int32_t)config_int(config, CFG_MAX_CONNECTION_CREATION_RATE));
    mutex_unlock(&r->lock);
}

void connection_rates_set_listener(struct connection_rates *r, struct connection_source *l, const char *name,
                                   const struct config *config) {
    const char *own = config_for_listener(config, name, NULL, CFG_MAX_CONNECTION_CREATION_RATE);
    mutex_lock(&r->lock);
    connections_limit_listener(l, own ? (int32_t)strtol(own, NULL, 10) : CONNECTION_RATE_UNLIMITED);
    mutex_unlock(&r->lock);
}

/* ---- the quotas of addresses ---- */

struct address_quota {
    const char *host; /* as in the quota; NULL: the default of all */
    int32_t rate;
    bool known; /* the host has an address */
    char address[HOST_ADDRESS];
};

static bool is_of_address(const struct quota_entity *q) {
    return q->parts_n == 1 && !strcmp(q->parts[0].type, "ip");
}

static const struct quota_value *rate_of(const struct quota_entity *q) {
    for (int32_t i = 0; i < q->values_n; i++)
        if (!strcmp(q->values[i].key, "connection_creation_rate")) return &q->values[i];
    return NULL;
}

/* As far as hosts' addresses are known. The caller frees the array; what it holds is the image's. */
static struct address_quota *collect_quotas(const struct connection_rates *r, const struct image *image,
                                            size_t *n) {
    VEC(struct address_quota) all = {0};

    pmap_each (const struct quota_entity, q, &image->quotas) {
        const struct quota_value *rate = is_of_address(q) ? rate_of(q) : NULL;
        if (!rate) continue;

        struct address_quota a = {.host = q->parts[0].name, .rate = (int32_t)rate->value};
        a.known = !a.host || hosts_find(r->node->network->hosts, a.host, &a.address);
        vec_push(&all, a);
    }

    *n = (size_t)all.n;
    return all.at;
}

static void put_in_force(struct connection_rates *r, const struct address_quota *all, size_t n) {
    mutex_lock(&r->lock);
    connections_forget_addresses(r->counted);
    for (size_t i = 0; i < n; i++)
        if (all[i].known)
            connections_limit_address(r->counted, all[i].host ? all[i].address : NULL, all[i].rate);
    mutex_unlock(&r->lock);
}

/* The newest image whose hosts were not asked for yet, or NULL: then the job is over. */
static struct image *next_named(struct connection_rates *r) {
    mutex_lock(&r->lock);
    struct image *image = r->named;
    r->named = NULL;
    r->asking = image != NULL;
    mutex_unlock(&r->lock);
    return image;
}

static void ask_for_hosts(struct connection_rates *r, const struct image *image) {
    size_t n;
    struct address_quota *all = collect_quotas(r, image, &n);
    for (size_t i = 0; i < n; i++)
        if (all[i].host && !hosts_ask(r->node->network->hosts, all[i].host))
            LOG_WARN("server", "the connection quota of %s has no effect: the name cannot be resolved",
                     all[i].host);
    free(all);
    all = collect_quotas(r, image, &n);
    put_in_force(r, all, n);
    free(all);
}

static void resolve_on_worker(struct job *j) {
    struct connection_rates *r = container_of(j, struct connection_rates, ask);
    for (struct image *image; (image = next_named(r)); image_unref(image)) ask_for_hosts(r, image);
}

void connection_rates_set_addresses(struct connection_rates *r, struct image *image) {
    size_t n;
    struct address_quota *all = collect_quotas(r, image, &n);
    bool names = false;
    for (size_t i = 0; i < n; i++) names |= all[i].host && !connect_is_numeric(all[i].host);
    put_in_force(r, all, n);
    free(all);
    mutex_lock(&r->lock);
    bool begin = names && !r->asking;
    if (begin || r->asking) { /* the running job puts the newest image in force last */
        image_unref(r->named);
        r->named = image_ref(image);
        r->asking = true;
    }
    mutex_unlock(&r->lock);
    if (begin) workers_submit(r->node->workers, &r->ask);
}

/* ---- life ---- */

struct connection_rates *connection_rates_create(struct node *n) {
    struct connection_rates *r = xcalloc(1, sizeof *r);
    struct rate_window window = {(int32_t)config_int(n->config, CFG_QUOTA_WINDOW_NUM),
                                 config_int(n->config, CFG_QUOTA_WINDOW_SIZE_SECONDS) * 1000};
    r->node = n;
    r->ask.work = resolve_on_worker;
    r->counted = connections_new(&window, n->seed);
    mutex_init(&r->lock);
    return r;
}

void connection_rates_free(struct connection_rates *r) {
    connections_free(r->counted);
    image_unref(r->named);
    mutex_destroy(&r->lock);
    free(r);
}
