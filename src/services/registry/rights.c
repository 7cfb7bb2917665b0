/* The cluster is asked as the user: Metadata reports the operations that are allowed on a topic, whether it
 * exists or not (KIP-430). So the cluster's authorizer decides, whichever it is. A cluster that has none is
 * not asked.
 *
 * What was granted is remembered, but used only for as long as the ask allows, which is usually not at
 * all. */
#include "services/registry/rights.h"

#include <stdlib.h>

#include "api/describe_acls.h"
#include "api/describe_cluster.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/sort.h"
#include "client/admin/access/acls.h"
#include "client/admin/access/hidden.h"
#include "data/subjects/subject.h"
#include "kafka/wire/kerr.h"
#include "services/registry/service.h"

enum {
    TOPICS = 500, /* in one request */
    TOPIC_MAX = 2 * SUBJECT_MAX,
    GRANTS_MAX = 100000,
    AUTHORIZER_MS = 2000, /* for which the cluster is taken to have none; to have one, 30 times as long */
    MEMORY_MAX = 256 << 20,
    EVERYTHING = INT32_MAX,
};

struct grant {
    uint64_t key[2];    /* hash of user and topic */
    int32_t operations; /* a bit for each */
    int64_t asked_ms;
};

static struct kstr topic_of(const char *subject) {
    size_t len;
    const char *topic = subject_topic(subject, &len);
    return (struct kstr){topic, len < TOPIC_MAX ? (int32_t)len : TOPIC_MAX};
}

static bool allows(int32_t operations, enum acl_operation operation) { return operations & 1 << operation; }

/* ---- remembering ---- */

void rights_forget(struct web_registry *w) {
    struct hashmap_entry *e;
    for (size_t i = 0; (e = hashmap_next(&w->grants, &i));) free(e->value);
    hashmap_free(&w->grants);
    hashmap_init(&w->grants, clock_entropy());
}

static void remember(struct ask *k, struct kstr topic, int32_t operations) {
    struct web_registry *w = k->q->services->registry;
    struct grant *g = xmalloc(sizeof *g);
    *g = (struct grant){.operations = operations, .asked_ms = clock_mono_ms()};
    web_user_digest(k->q->users, k->q->user, topic, g->key);
    mutex_lock(&w->lock);
    if (w->grants.count >= GRANTS_MAX) rights_forget(w);
    free(hashmap_del(&w->grants, g->key, sizeof g->key));
    if (operations) hashmap_put(&w->grants, g->key, sizeof g->key, g);
    mutex_unlock(&w->lock);
    if (!operations) free(g);
}

/* 0: nothing. */
static int32_t recall(struct ask *k, const char *subject) {
    struct web_registry *w = k->q->services->registry;
    int64_t since = clock_mono_ms() - k->remembers_ms;
    uint64_t key[2];
    if (!k->remembers_ms) return 0;
    mutex_lock(&w->lock);
    int32_t operations = w->authorizer == AUTHORIZER_NONE && w->authorizer_ms > since ? EVERYTHING : 0;
    if (!operations) {
        web_user_digest(k->q->users, k->q->user, topic_of(subject), key);
        const struct grant *g = hashmap_get(&w->grants, key, sizeof key);
        operations = g && g->asked_ms > since ? g->operations : 0;
    }
    mutex_unlock(&w->lock);
    return operations;
}

bool rights_remembered(struct ask *k, const char *subject) {
    return allows(recall(k, subject), ACL_DESCRIBE);
}

/* ---- asking ---- */

/* It probes: a subject's topic need not exist, and the cluster need not have ACLs. */
static bool call(struct ask *k, int16_t key, const void *request, void *response, struct arena *memory) {
    struct client *c = k->q->admin.client;
    client_set_probing(c, true);
    return !client_do(c,
                      &(struct client_call){
                          .key = key, .request = request, .response = response, .arena = memory}) ||
           registry_refuse(&k->answer, REGISTRY_TIMED_OUT, "The cluster does not say what you may do: %s",
                           client_why(c));
}

static bool ask_cluster(struct ask *k, int32_t *operations) {
    struct describe_cluster_request q;
    struct describe_cluster_response r;
    describe_cluster_request_init(&q);
    q.include_cluster_authorized_operations = true;
    if (!call(k, API_DESCRIBE_CLUSTER, &q, &r, &k->answer.arena)) return false;
    *operations = r.error_code || r.cluster_authorized_operations < 0 ? 0 : r.cluster_authorized_operations;
    return true;
}

/* Only a user who may list ACLs is asked for them, so that no denial is logged. */
static bool ask_is_open(struct ask *k, bool *is_open) {
    struct web_registry *w = k->q->services->registry;
    struct describe_acls_request q = {
        ACL_TOPIC, KSTR(SCHEMAS_TOPIC), ACL_LITERAL, KSTR_NULL, KSTR_NULL, ACL_ANY, ACL_ANY};
    struct describe_acls_response r = {0};
    int32_t operations = 0;
    int64_t now = clock_mono_ms();
    mutex_lock(&w->lock);
    *is_open = w->authorizer == AUTHORIZER_NONE;
    int64_t lasts = k->failure.code ? k->remembers_ms : *is_open ? AUTHORIZER_MS : 30 * AUTHORIZER_MS;
    bool is_known = w->authorizer != AUTHORIZER_UNKNOWN && now < w->authorizer_ms + lasts;
    mutex_unlock(&w->lock);
    if (is_known) return true;
    if (!hidden_on_cluster(&k->q->admin, ACL_DESCRIBE) && !ask_cluster(k, &operations)) return false;
    if (allows(operations, ACL_DESCRIBE) && !call(k, API_DESCRIBE_ACLS, &q, &r, &k->answer.arena))
        return false;
    *is_open = r.error_code == KERR_SECURITY_DISABLED;
    mutex_lock(&w->lock);
    w->authorizer = *is_open ? AUTHORIZER_NONE : AUTHORIZER_MAYBE;
    w->authorizer_ms = now;
    mutex_unlock(&w->lock);
    return true;
}

/* Finds the user's rights on at most TOPICS subjects. Cached rights are used if they include `wanted`.
 * is_listing: the user has not named these subjects, so the brokers are not to log a denial. */
static bool ask_topics(struct ask *k, const char *const *subjects, size_t n, enum acl_operation wanted,
                       bool is_listing, int32_t *operations) {
    struct metadata_request_metadata_request_topic topics[TOPICS];
    struct metadata_request q = {.topics = topics, .include_topic_authorized_operations = true};
    struct metadata_response r;
    struct arena memory;
    bool is_open;
    if (!ask_is_open(k, &is_open)) return false;

    struct kstr names[TOPICS];
    int32_t names_n = 0;
    for (size_t i = 0; i < n; i++) {
        operations[i] = is_open ? EVERYTHING : recall(k, subjects[i]);
        if (!allows(operations[i], wanted)) names[names_n++] = topic_of(subjects[i]);
    }

    q.topics_n = is_listing ? hidden_move_last(&k->q->admin, ACL_TOPIC, names, names_n) : names_n;
    for (int32_t i = 0; i < q.topics_n; i++)
        topics[i] = (struct metadata_request_metadata_request_topic){.name = names[i]};
    for (int32_t i = q.topics_n; i < names_n; i++) remember(k, names[i], 0);
    if (!q.topics_n) return true;

    arena_init(&memory, MEMORY_MAX);
    bool ok = call(k, API_METADATA, &q, &r, &memory);
    if (ok) sort_by(r.topics, r.topics_n, name);
    for (size_t i = 0; ok && r.topics_n > 0 && i < n; i++) {
        struct kstr topic = topic_of(subjects[i]);
        const struct metadata_response_metadata_response_topic *t =
            sorted_find(r.topics, r.topics_n, name, topic);
        if (!t) continue;
        operations[i] = t->topic_authorized_operations < 0 ? 0 : t->topic_authorized_operations;
        remember(k, topic, operations[i]);
    }
    arena_free(&memory);
    return ok;
}

static bool deny(struct ask *k, const char *subject, enum acl_operation operation) {
    char word[ACL_WORD];
    struct kstr topic = topic_of(subject);
    acl_word(acl_operation_name(operation), word);
    if (subject_is_context(subject))
        return registry_refuse(&k->answer, REGISTRY_DENIED,
                               "User is denied: this needs the right %s on the cluster", word);
    return registry_refuse(
        &k->answer, REGISTRY_DENIED,
        "User is denied operation on subject '%.300s': it needs the right %s on the topic %.*s", subject,
        word, topic.len < 300 ? (int)topic.len : 300, topic.s);
}

bool rights_need(struct ask *k, const char *subject, enum acl_operation operation) {
    int32_t operations = EVERYTHING;
    bool ok = !subject_is_context(subject) ? ask_topics(k, &subject, 1, operation, false, &operations)
                                           : operation == ACL_DESCRIBE || ask_cluster(k, &operations);
    return ok && (allows(operations, operation) || deny(k, subject, operation));
}

bool rights_filter(struct ask *k, const char **subjects, size_t *count) {
    int32_t operations[TOPICS];
    size_t kept = 0;
    for (size_t at = 0; at < *count; at += TOPICS) {
        size_t n = *count - at < TOPICS ? *count - at : TOPICS;
        if (!ask_topics(k, subjects + at, n, ACL_DESCRIBE, true, operations)) return false;
        for (size_t i = 0; i < n; i++)
            if (allows(operations[i], ACL_DESCRIBE)) subjects[kept++] = subjects[at + i];
    }
    *count = kept;
    return true;
}

/* ---- a search for one version that the user may see ---- */

struct search {
    struct ask *ask;
    const struct registry_version *versions[TOPICS];
    size_t count;
    const struct registry_version *found;
};

/* Like a visit, returns whether to continue. */
static bool flush(struct search *s) {
    const char *subjects[TOPICS];
    int32_t operations[TOPICS];
    size_t n = s->count;
    s->count = 0;
    for (size_t i = 0; i < n; i++) subjects[i] = s->versions[i]->subject;
    if (n && !ask_topics(s->ask, subjects, n, ACL_DESCRIBE, false, operations)) return false;
    for (size_t i = 0; i < n && !s->found; i++)
        if (allows(operations[i], ACL_DESCRIBE)) s->found = s->versions[i];
    return !s->found;
}

static bool try_version(void *context, const struct registry_version *v) {
    struct search *s = context;
    s->versions[s->count++] = v;
    return s->count < TOPICS || flush(s);
}

static bool try_dependents(void *context, const struct registry_version *v) {
    struct search *s = context;
    return registry_each_dependent(s->ask->snapshot, v, try_version, s);
}

bool rights_see_version(struct ask *k, const struct registry_version *v) {
    struct search s = {k, {v}, 1};
    if (flush(&s) && try_dependents(&s, v) && flush(&s)) return deny(k, v->subject, ACL_DESCRIBE);
    return s.found != NULL;
}

const struct registry_version *rights_see_id(struct ask *k, const struct registry_version *v) {
    struct search s = {k, {v}, 1};
    if (!flush(&s) || !registry_each_with_id(k->snapshot, v, try_version, &s) || !flush(&s)) return s.found;
    if (registry_each_with_id(k->snapshot, v, try_dependents, &s) && flush(&s))
        registry_refuse(
            &k->answer, REGISTRY_DENIED,
            "User is denied operation on schema %d: it needs the right describe on a topic that uses it",
            v->id);
    return s.found ? v : NULL;
}
