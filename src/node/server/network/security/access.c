/* The authorizer in force is replaced when rules change. A thread of a network loop keeps a reference to it,
 * and what it has allowed lately: the same client writes to the same topics again and again. It forgets both
 * when `version` has moved. Denials are not kept: they are rare, and each has its line in the log.
 *
 * Kafka's log of the authorizer has lines of its own (audit.h). */
#include "node/server/network/security/access.h"

#include <stdlib.h>
#include <string.h>

#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/net/socket.h"
#include "base/io/thread.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/metrics/counter.h"
#include "kafka/config/config.h"
#include "kafka/security/authorizer.h"
#include "kafka/wire/acl_host.h"
#include "node/cluster/image/acls.h"
#include "node/cluster/image/image.h"
#include "node/server/network/net.h"
#include "node/server/network/refusal.h"
#include "node/server/network/security/audit.h"
#include "node/server/network/security/principal.h"
#include "node/server/observe/clients/complaints.h"

enum { CACHED = 1024, KEY_MAX = 118, WINDOW_MS = 30000, MINUTE_MS = 60000, INVALID_HOSTS_LOGGED = 20 };

/* What was decided until then. */
struct decided {
    int64_t at_ms, n[2]; /* denied, allowed */
};

struct access {
    struct mutex lock; /* guards `authorizer` and the list of caches */
    struct authorizer *authorizer;
    _Atomic uint64_t version; /* the version of `authorizer`; never 0 */
    _Atomic bool ready;
    struct audit *audit;
    struct access_cache *caches;   /* they last as long as the node serves */
    _Atomic int64_t elsewhere[2];  /* decided by threads without one */
    struct decided before, latest; /* samples taken for /metrics, at least WINDOW_MS apart */
    int32_t node_id;
    const char *open_topic; /* the open topic that the log has warned of last, or NULL; control thread */
    int32_t lagging_broker; /* that the log has named last for ignoring networks, or -1; control thread */
};

/* An allowed question. */
struct allowed {
    uint64_t version; /* the version of the authorizer that allowed it; 0: the slot is empty */
    uint8_t len, key[KEY_MAX];
};

struct access_cache {
    struct access *of;
    struct access_cache *next; /* the next cache of the same struct access */
    struct counter decided[2];
    struct authorizer *authorizer;
    uint64_t version, seed;
    struct allowed slots[CACHED]; /* by hash */
};

/* ---- the authorizer in force ---- */

bool access_create(struct node *n, struct strbuf *error) {
    const char *super_users = config_raw(n->config, "super.users"),
               *everyone = config_raw(n->config, "allow.everyone.if.no.acl.found");
    if (!*config_string(n->config, CFG_AUTHORIZER_CLASS_NAME)) return true;
    if (!authorizer_check_super_users(super_users, error)) return false;
    struct access *a = xcalloc(1, sizeof *a);
    mutex_init(&a->lock);
    a->authorizer = authorizer_create(super_users, authorizer_allows_everyone(everyone));
    a->version = 1;
    a->node_id = n->id;
    a->lagging_broker = -1;
    a->before.at_ms = a->latest.at_ms = clock_mono_ms();
    a->audit = audit_create(n);
    n->access = a;
    return true;
}

void access_free(struct access *a) {
    if (!a) return;
    authorizer_unref(a->authorizer);
    audit_free(a->audit);
    mutex_destroy(&a->lock);
    free(a);
}

static void warn_of_invalid_hosts(const struct image *image) {
    int logged = 0;
    pmap_each (const struct acl, acl, &image->acls) {
        if (acl_host_read(kstr_of(acl->host), NULL) != ACL_HOST_INVALID) continue;
        if (logged++ == INVALID_HOSTS_LOGGED) return;
        LOG_WARN("authorizer",
                 "the rule %s %s for %s on %s %s has no effect, because no client has the host '%s' "
                 "(" ACL_HOST_EXPECTED "); `ottla acl list` shows all such rules",
                 acl_permission_name(acl->permission), acl_operation_name(acl->operation), acl->principal,
                 acl_resource_name(acl->resource_type), acl->resource, acl->host);
    }
}

/* This node's own registration may still be that of the program that it replaces. */
void access_check_brokers(struct access *a, const struct image *image) {
    int32_t rules = authorizer_networks_n(a->authorizer);
    bool only_cidr = rules == authorizer_cidrs_n(a->authorizer);
    int32_t broker = rules ? acls_find_broker_without_networks(image, a->node_id, only_cidr) : -1;
    if (broker >= 0 && broker != a->lagging_broker)
        LOG_WARN(
            "authorizer",
            "broker %d runs Apache Kafka or an older ottla, and ignores the ACLs whose host is a network, "
            "also those that deny; there are %d",
            broker, rules);
    a->lagging_broker = broker;
}

static void warn_of_open_topics(struct access *a) {
    static const char *const topics[] = {"__ottla_connect_configs", "_schemas"};
    struct acl_question q = {.who = {KSTR("User"), KSTR("a user without rules")},
                             .host = KSTR("0.0.0.0"),
                             .operation = ACL_WRITE,
                             .type = ACL_TOPIC};
    const char *open = NULL;
    for (size_t i = 0; i < sizeof topics / sizeof *topics && !open; i++) {
        q.name = kstr_of(topics[i]);
        struct verdict verdict = authorizer_decide(a->authorizer, &q);
        if (verdict.allowed && verdict.by == VERDICT_DEFAULT) open = topics[i];
    }

    if (open == topics[0] && open != a->open_topic)
        LOG_WARN("authorizer",
                 "allow.everyone.if.no.acl.found lets everybody read and write ottla's own topics, "
                 "which hold connectors' passwords. Add a rule on the cluster, and one on _schemas");
    else if (open && open != a->open_topic)
        LOG_WARN("authorizer",
                 "allow.everyone.if.no.acl.found lets everybody write _schemas. Add a rule on it");
    a->open_topic = open;
}

void access_follow(struct access *a, const struct image *image) {
    struct authorizer *before = a->authorizer;
    struct authorizer *next = authorizer_follow(before, &image->acls, image_acl_rule);
    mutex_lock(&a->lock);
    a->authorizer = next;
    a->version++;
    mutex_unlock(&a->lock);

    if (authorizer_invalid_hosts_n(next) > authorizer_invalid_hosts_n(before)) warn_of_invalid_hosts(image);
    if (a->ready) warn_of_open_topics(a);
    authorizer_unref(before);
}

bool access_has_invalid_hosts(struct access *a) {
    mutex_lock(&a->lock);
    bool has_some = authorizer_invalid_hosts_n(a->authorizer) > 0;
    mutex_unlock(&a->lock);
    return has_some;
}

void access_ready(struct access *a) {
    if (atomic_exchange(&a->ready, true)) return;
    LOG_INFO("authorizer", "the authorizer decides; ACLs: %zu", authorizer_rules_n(a->authorizer));
    warn_of_open_topics(a);
}

bool access_is_ready(const struct access *a) { return a->ready; }

static struct authorizer *newest(struct access *a, uint64_t *version) {
    mutex_lock(&a->lock);
    struct authorizer *now = authorizer_ref(a->authorizer);
    *version = a->version;
    mutex_unlock(&a->lock);
    return now;
}

/* This thread's; NULL: it runs no network loop. */
static struct access_cache *cache_here(struct access *a) {
    struct burst *b = burst_here();
    if (!b || !b->net) return NULL;
    struct access_cache *c = b->allowed;
    if (!c) {
        c = b->allowed = xcalloc(1, sizeof *c);
        c->seed = b->net->node->seed;
        mutex_lock(&a->lock);
        c->of = a;
        c->next = a->caches;
        a->caches = c;
        mutex_unlock(&a->lock);
    }
    if (c->version != atomic_load_explicit(&a->version, memory_order_acquire)) {
        authorizer_unref(c->authorizer);
        c->authorizer = newest(a, &c->version);
    }
    return c;
}

void access_cache_free(struct access_cache *c) {
    if (!c) return;
    authorizer_unref(c->authorizer);
    struct access *a = c->of;
    mutex_lock(&a->lock);
    struct access_cache **p = &a->caches;
    while (*p != c) p = &(*p)->next;
    *p = c->next;
    for (int k = 0; k < 2; k++) atomic_fetch_add(&a->elsewhere[k], counter_get(&c->decided[k]));
    mutex_unlock(&a->lock);
    free(c);
}

/* ---- metrics ---- */

static struct decided count(const struct access *a) {
    struct decided d = {.at_ms = clock_mono_ms()};
    for (int k = 0; k < 2; k++) {
        d.n[k] = atomic_load_explicit(&a->elsewhere[k], memory_order_relaxed);
        for (const struct access_cache *c = a->caches; c; c = c->next) d.n[k] += counter_get(&c->decided[k]);
    }
    return d;
}

struct access_rates access_rates(struct access *a) {
    mutex_lock(&a->lock);
    struct decided now = count(a);
    if (now.at_ms - a->latest.at_ms >= WINDOW_MS) {
        a->before = a->latest;
        a->latest = now;
    }
    int64_t ms = now.at_ms - a->before.at_ms;
    double minutes = (double)(ms < WINDOW_MS ? WINDOW_MS : ms) / MINUTE_MS;
    struct access_rates r = {.rules = authorizer_rules_n(a->authorizer),
                             .denied = (double)(now.n[0] - a->before.n[0]) / minutes,
                             .allowed = (double)(now.n[1] - a->before.n[1]) / minutes};
    mutex_unlock(&a->lock);
    return r;
}

/* ---- questions ---- */

/* A request may have null for a name, which no rule has. Rules have addresses as Java writes them; host: room
 * for one. */
static struct acl_question question(const struct request *r, enum acl_operation op, enum acl_resource type,
                                    struct kstr name, char host[48]) {
    if (name.len < 0) name = KSTR("");
    return (struct acl_question){request_principal(r), kstr_of(socket_address_java(request_host(r), host)),
                                 op, type, name};
}

static size_t add_text(uint8_t *key, size_t at, struct kstr s) {
    key[at++] = (uint8_t)s.len;
    if (s.len) memcpy(key + at, s.s, (size_t)s.len);
    return at + (size_t)s.len;
}

/* Its length, or 0: the question is too long to be kept. */
static size_t write_key(uint8_t key[KEY_MAX], const struct acl_question *q) {
    size_t at = 0;
    if ((size_t)q->who.type.len + (size_t)q->who.name.len + (size_t)q->host.len + (size_t)q->name.len + 6 >
        KEY_MAX)
        return 0;
    key[at++] = (uint8_t)q->operation;
    key[at++] = (uint8_t)q->type;
    at = add_text(key, at, q->who.type);
    at = add_text(key, at, q->who.name);
    at = add_text(key, at, q->host);
    return add_text(key, at, q->name);
}

static bool fails_request(enum access_why why) { return why == ACCESS_ASKED || why == ACCESS_NEEDED; }

/* Nothing that a client says about itself has a part in this, so it cannot keep a denial out of the log. */
static enum log_level level_of(enum access_why why, bool allowed) {
    if (why == ACCESS_LOOK) return LOG_TRACE;
    if (allowed || why == ACCESS_FOUND) return LOG_DEBUG;
    return fails_request(why) ? LOG_INFO : LOG_TRACE;
}

/* In the metrics, as in the log, a client is denied only what it has asked for. */
static bool is_counted(enum access_why why, bool allowed) { return allowed || fails_request(why); }

static bool decide(const struct authorizer *a, struct request *r, const struct acl_question *q, int32_t uses,
                   enum access_why why) {
    struct verdict v = authorizer_decide(a, q);
    enum log_level level = level_of(why, v.allowed);
    if (log_is_wanted(level, "authorizer")) audit_add(r->node->access->audit, level, r, q, &v, uses);
    if (!v.allowed && why == ACCESS_ASKED)
        complain_of_denial(r, q->operation, q->type, q->name, v.is_reserved);
    return v.allowed;
}

bool access_check(struct request *r, enum acl_operation op, enum acl_resource type, struct kstr name,
                  int32_t uses, enum access_why why) {
    struct access *a = r->node->access;
    char host[48];
    struct acl_question q = question(r, op, type, name, host);
    struct access_cache *c = cache_here(a);
    uint64_t version;
    if (!c) {
        struct authorizer *now = newest(a, &version);
        bool allowed = decide(now, r, &q, uses, why);
        authorizer_unref(now);
        if (is_counted(why, allowed))
            atomic_fetch_add_explicit(&a->elsewhere[allowed], 1, memory_order_relaxed);
        return allowed;
    }
    uint8_t key[KEY_MAX];
    size_t n = log_is_wanted(LOG_DEBUG, "authorizer") ? 0 : write_key(key, &q);
    struct allowed *slot = n ? &c->slots[hash_bytes(key, n, c->seed) % CACHED] : NULL;
    bool known = slot && slot->version == c->version && slot->len == n && !memcmp(slot->key, key, n);
    bool allowed = known || decide(c->authorizer, r, &q, uses, why);
    if (is_counted(why, allowed)) counter_add(&c->decided[allowed], 1);
    if (known || !allowed) return allowed;
    if (slot) {
        slot->version = c->version;
        slot->len = (uint8_t)n;
        memcpy(slot->key, key, n);
    }
    return true;
}

bool access_is_own(struct request *r, enum acl_operation op, enum acl_resource type, struct kstr name) {
    if (!access_on(r->node) || name.len < 0) return false;

    uint64_t version;
    struct acl_question q = {.operation = op, .type = type, .name = name};
    struct access_cache *cache = cache_here(r->node->access);
    if (cache) return authorizer_is_own(cache->authorizer, &q);

    struct authorizer *now = newest(r->node->access, &version);
    bool is_own = authorizer_is_own(now, &q);
    authorizer_unref(now);
    return is_own;
}

bool access_survives_claim(struct request *r, enum acl_operation op, enum acl_resource type,
                           struct kstr name) {
    if (!access_on(r->node)) return true;

    uint64_t version;
    char host[48];
    struct acl_question q = question(r, op, type, name, host);
    struct authorizer *now = newest(r->node->access, &version);
    bool allowed = authorizer_decide_as_own(now, &q).allowed;
    authorizer_unref(now);
    return allowed;
}

bool access_may_create_topic(struct request *r, struct kstr topic) {
    bool by_cluster = !access_is_own(r, ACL_CREATE, ACL_TOPIC, topic) &&
                      access_allowed_quietly(r, ACL_CREATE, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME));
    return by_cluster || access_allowed(r, ACL_CREATE, ACL_TOPIC, topic);
}

bool access_any(struct request *r, enum acl_operation op, enum acl_resource type) {
    uint64_t version;
    /* As in the reference, and in its log: this name stands for all. */
    if (!access_on(r->node) || access_check(r, op, type, KSTR("hardcode"), 0, ACCESS_FILTER)) return true;
    char host[48];
    struct acl_question q = question(r, op, type, KSTR(""), host);
    struct authorizer *now = newest(r->node->access, &version);
    bool allowed = authorizer_decide_any(now, &q);
    authorizer_unref(now);
    return allowed;
}

int32_t access_operations(struct request *r, enum acl_resource type, struct kstr name) {
    int32_t all = (int32_t)acl_supported(type) & ~(1 << ACL_ALL), bits = 0;
    if (!access_on(r->node)) return all;
    for (int op = ACL_READ; op < ACL_OPERATIONS; op++)
        if (all & 1 << op && access_check(r, (enum acl_operation)op, type, name, 1, ACCESS_LOOK))
            bits |= 1 << op;
    return bits;
}

/* ---- while a controller starts ---- */

static bool asks_for_nothing(int16_t key) {
    return key == API_API_VERSIONS || key == API_SASL_HANDSHAKE || key == API_SASL_AUTHENTICATE;
}

bool access_admits(struct request *r, const void *in) {
    struct access *a = r->node->access;
    uint64_t version;
    if (a->ready || r->handler->listener == API_BROKER || asks_for_nothing(r->handler->key)) return true;
    struct principal who = request_principal(r);
    struct authorizer *now = newest(a, &version);
    bool admitted = authorizer_is_super_user(now, who);
    authorizer_unref(now);
    if (admitted) return true;
    LOG_LIMITED(LOG_WARN, "authorizer",
                "%s from %s by %.*s:%.*s: only super.users are served until this controller has the ACLs; "
                "the other controllers must be super users",
                r->handler->name, request_host(r), who.type.len, who.type.s, who.name.len, who.name.s);
    const void *out = refusal(r->handler->key, in, KERR_UNKNOWN_SERVER_ERROR, NULL, &r->arena);
    request_finish_or_fail(r, out, "the authorizer is not ready");
    return false;
}
