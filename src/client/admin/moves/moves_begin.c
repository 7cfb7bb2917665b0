/* See moves.h. The limits are those of KIP-73: each broker has a rate, and each topic lists the replicas to
 * which it applies, both the sending and the receiving ones. */
#include <stdlib.h>

#include "api/alter_partition_reassignments.h"
#include "api/incremental_alter_configs.h"
#include "base/id_list.h"
#include "base/strbuf.h"
#include "client/admin/access/hidden.h"
#include "client/admin/configs.h"
#include "client/admin/moves/moves.h"
#include "client/admin/send.h"
#include "kafka/wire/kerr.h"

enum { AT_ONCE = 1000 };       /* partitions in one request */
enum { LIST_MAX = INT16_MAX }; /* bytes of a setting's value */

static int limit_moves(struct admin *a, const struct move_to *planned, int n, int64_t bytes, bool *found);

/* ---- beginning ---- */

/* Reports one line for each refused partition. *begun: how many were not refused. */
static int refuse_all(struct admin *a, const struct alter_partition_reassignments_response *r, int *begun) {
    int status = r->error_code ? admin_reject(a, "reassign", r->error_code, r->error_message) : 0;
    for (int32_t t = 0; t < r->responses_n; t++)
        for (int32_t p = 0; p < r->responses[t].partitions_n; p++) {
            const struct alter_partition_reassignments_response_reassignable_partition_response *one =
                &r->responses[t].partitions[p];
            *begun += !one->error_code;
            if (!one->error_code) continue;
            const char *what = arena_printf(&a->arena, "%.*s:%d", r->responses[t].name.len,
                                            r->responses[t].name.s, one->partition_index);
            status = admin_reject(a, what, one->error_code, one->error_message);
        }
    return status;
}

static int begin_some(struct admin *a, const struct move_to *v, int n, bool same_factor, int *begun) {
    struct alter_partition_reassignments_request q;
    struct alter_partition_reassignments_response r = {0};
    alter_partition_reassignments_request_init(&q);
    q.allow_replication_factor_change = !same_factor;
    q.topics = arena_calloc(&a->arena, (size_t)n + 1, sizeof *q.topics);
    struct alter_partition_reassignments_request_reassignable_partition *parts =
        arena_calloc(&a->arena, (size_t)n + 1, sizeof *parts);
    if (!q.topics || !parts) return admin_fail(a, "too many partitions");
    for (int i = 0; i < n; i++, q.topics_n++) {
        parts[i].partition_index = v[i].partition;
        parts[i].replicas = v[i].replicas;
        parts[i].replicas_n = v[i].replicas_n;
        q.topics[i].name = v[i].topic;
        q.topics[i].partitions = &parts[i];
        q.topics[i].partitions_n = 1;
    }
    int status = admin_done(a, admin_send(a, API_ALTER_PARTITION_REASSIGNMENTS, &q, &r));
    return status ? status : refuse_all(a, &r, begun);
}

static int begin_all(struct admin *a, const struct move_to *v, int n, bool same_factor, int *begun) {
    int worst = 0;
    for (int i = 0; i < n; i += AT_ONCE) {
        int status = begin_some(a, v + i, n - i < AT_ONCE ? n - i : AT_ONCE, same_factor, begun);
        if (status) worst = status;
    }
    return worst;
}

int moves_begin(struct admin *a, const struct move_to *v, int n, bool same_factor, int64_t bytes) {
    int begun = 0;
    if (bytes <= 0) return begin_all(a, v, n, same_factor, &begun);

    /* The limit comes first, or the copies would start at full speed. */
    struct saved_limits before;
    bool is_moving = false;
    if (moves_save_limits(a, v, n, &before)) return ADMIN_FAILED;
    int status = limit_moves(a, v, n, bytes, &is_moving);
    if (!status) status = begin_all(a, v, n, same_factor, &begun);

    /* Moves may have been refused, or be over already. */
    if (begun && limit_moves(a, NULL, 0, bytes, &is_moving)) return ADMIN_FAILED;
    if ((!begun || !is_moving) && moves_restore_limits(a, &before)) return ADMIN_FAILED;
    return status;
}

/* ---- limits ---- */

static const char *const rates[] = {"leader.replication.throttled.rate",
                                    "follower.replication.throttled.rate"};
static const char *const lists[] = {"leader.replication.throttled.replicas",
                                    "follower.replication.throttled.replicas"};

typedef struct metadata_response_metadata_response_topic topic_metadata;

/* The moves that a limit is for; both in move_order. */
struct limited {
    struct move_to *planned;
    const struct move_progress *going;
    int32_t planned_n, going_n;
};

static void list_replica(struct strbuf *list, int32_t partition, int32_t broker) {
    strbuf_addf(list, "%s%d:%d", list->len ? "," : "", partition, broker);
}

/* If the partition moves, adds its receiving replicas, or the existing ones. */
static void list_partition(struct strbuf *list, const struct limited *l, struct move_to now, bool coming) {
    const struct move_to *to = bsearch(&now, l->planned, (size_t)l->planned_n, sizeof *to, move_order);
    const struct move_progress *runs = bsearch(&now, l->going, (size_t)l->going_n, sizeof *runs, move_order);
    if (!to && !runs) return;

    move_going g = runs ? *runs->going : (move_going){.replicas = now.replicas, .replicas_n = now.replicas_n};
    for (int32_t i = 0; i < g.replicas_n; i++)
        if (id_list_has(g.adding_replicas, g.adding_replicas_n, g.replicas[i]) == coming)
            list_replica(list, now.partition, g.replicas[i]);
    for (int32_t i = 0; to && coming && i < to->replicas_n; i++)
        if (to->replicas[i] >= 0 && !id_list_has(g.replicas, g.replicas_n, to->replicas[i]))
            list_replica(list, now.partition, to->replicas[i]);
}

/* The same for a topic: "0:1,0:2", or "*" if that would be too long. NULL: there are none. */
static const char *replicas_text(struct admin *a, const struct limited *l, const topic_metadata *t,
                                 bool coming) {
    struct strbuf list;
    strbuf_init(&list, LIST_MAX);
    for (int32_t i = 0; i < t->partitions_n; i++) {
        const struct metadata_response_metadata_response_partition *p = &t->partitions[i];
        struct move_to now = {t->name, p->partition_index, p->replica_nodes, p->replica_nodes_n};
        list_partition(&list, l, now, coming);
    }

    const char *text = list.len ? arena_strndup(&a->arena, strbuf_str(&list), list.len) : NULL;
    if (!strbuf_ok(&list) || (list.len && !text)) text = "*";
    strbuf_free(&list);
    return text;
}

/* Adds two changes for one resource. values NULL: removes them. */
static void set_both(struct admin *a, config_resource *to, int8_t type, struct kstr name,
                     const char *const keys[2], const char *first, const char *second) {
    to->resource_type = type;
    to->resource_name = name;
    to->configs = arena_calloc(&a->arena, 2, sizeof *to->configs);
    for (int i = 0; to->configs && i < 2; i++) {
        const char *value = i ? second : first;
        to->configs[to->configs_n++] =
            (config_change){kstr_of(keys[i]), value ? CONFIG_SET : CONFIG_DELETE, kstr_of(value)};
    }
}

/* A copy in move_order. NULL: no memory. */
static struct move_to *sort_moves(struct admin *a, const struct move_to *v, int n) {
    struct move_to *sorted = arena_calloc(&a->arena, (size_t)n + 1, sizeof *sorted);
    if (sorted && n > 0) qsort(memcpy(sorted, v, (size_t)n * sizeof *v), (size_t)n, sizeof *v, move_order);
    return sorted;
}

/* Limits the planned moves and those in progress. *found: there are any; otherwise it sets nothing. */
static int limit_moves(struct admin *a, const struct move_to *planned, int n, int64_t bytes, bool *found) {
    struct list_partition_reassignments_response going = {0};
    struct metadata_response all = {0};
    if (moves_ask(a, &going) || admin_metadata(a, NULL, 0, &all)) return ADMIN_FAILED;

    struct limited l = {.planned = sort_moves(a, planned, n), .planned_n = n};
    l.going = moves_going(a, &going, NULL, -1, &l.going_n);
    config_resource *v = arena_calloc(&a->arena, (size_t)all.topics_n + 1, sizeof *v);
    const char *rate = arena_printf(&a->arena, "%lld", (long long)bytes);
    if (!l.planned || !l.going || !v || !rate) return admin_fail(a, "too many partitions");
    *found = l.planned_n + l.going_n > 0;
    if (!*found) return 0;

    int32_t changed = 0;
    for (int32_t i = 0; i < all.topics_n; i++) {
        const topic_metadata *t = &all.topics[i];
        const char *senders = replicas_text(a, &l, t, false);
        if (senders)
            set_both(a, &v[changed++], CONFIG_TOPIC, t->name, lists, senders, replicas_text(a, &l, t, true));
    }
    set_both(a, &v[changed++], CONFIG_BROKER, KSTR(""), rates, rate, rate); /* for all brokers */
    return config_send_changes(a, "throttle", v, changed);
}

/* NULL: the resource has no value of its own, or hides it. */
static const char *own_value(struct admin *a,
                             const struct describe_configs_response_describe_configs_result *of,
                             const char *key) {
    for (int32_t i = 0; i < of->configs_n; i++)
        if (kstr_is(of->configs[i].name, key) && config_is_own(of->configs[i].config_source))
            return of->configs[i].value.len < 0 ? NULL : admin_cstr(a, of->configs[i].value);
    return NULL;
}

static int remove_limits(struct admin *a) {
    struct metadata_response all = {0};
    if (admin_metadata(a, NULL, 0, &all)) return ADMIN_FAILED;
    config_resource *v = arena_calloc(&a->arena, (size_t)all.topics_n + 1, sizeof *v);
    struct kstr *names = arena_calloc(&a->arena, (size_t)all.topics_n + 1, sizeof *names);
    if (!v || !names) return admin_fail(a, "too many topics");

    struct describe_configs_response r = {0};
    for (int32_t t = 0; t < all.topics_n; t++) names[t] = all.topics[t].name;
    if (all.topics_n && config_ask(a, CONFIG_TOPIC, names, all.topics_n, false, &r)) return ADMIN_FAILED;

    int32_t n = 0;
    for (int32_t t = 0; t < r.results_n && t < all.topics_n; t++)
        if (own_value(a, &r.results[t], lists[0]) || own_value(a, &r.results[t], lists[1]))
            set_both(a, &v[n++], CONFIG_TOPIC, r.results[t].resource_name, lists, NULL, NULL);
    set_both(a, &v[n++], CONFIG_BROKER, KSTR(""), rates, NULL, NULL);
    return config_send_changes(a, "throttle", v, n);
}

int moves_limit(struct admin *a, int64_t bytes) {
    bool found;
    return bytes > 0 ? limit_moves(a, NULL, 0, bytes, &found) : remove_limits(a);
}

/* Passes over what cannot be read, such as an unknown topic: it cannot be changed either. */
static int save_resources(struct admin *a, enum config_type type, const struct kstr *names, int n,
                          struct saved_limits *saved) {
    const char *const *keys = type == CONFIG_TOPIC ? lists : rates;
    struct describe_configs_response r = {0};
    if (n > 0 && admin_done(a, config_try(a, type, names, n, false, &r))) return ADMIN_FAILED;

    for (int32_t i = 0; i < r.results_n && i < n; i++) {
        if (r.results[i].error_code) continue;
        const char *first = own_value(a, &r.results[i], keys[0]),
                   *second = own_value(a, &r.results[i], keys[1]);
        set_both(a, &saved->at[saved->n++], (int8_t)type, r.results[i].resource_name, keys, first, second);
        saved->has_rate |= type == CONFIG_BROKER && (first || second);
    }
    return 0;
}

int moves_save_limits(struct admin *a, const struct move_to *v, int n, struct saved_limits *saved) {
    const struct move_to *sorted = sort_moves(a, v, n);
    struct kstr *names = arena_calloc(&a->arena, (size_t)n + 1, sizeof *names);
    *saved = (struct saved_limits){.at = arena_calloc(&a->arena, (size_t)n + 1, sizeof *saved->at)};
    if (!sorted || !names || !saved->at) return admin_fail(a, "too many partitions");

    int names_n = 0;
    for (int i = 0; i < n; i++)
        if (i == 0 || !kstr_equal(sorted[i - 1].topic, sorted[i].topic)) names[names_n++] = sorted[i].topic;
    if (save_resources(a, CONFIG_TOPIC, names, names_n, saved)) return ADMIN_FAILED;
    return save_resources(a, CONFIG_BROKER, &KSTR(""), 1, saved);
}

int moves_restore_limits(struct admin *a, const struct saved_limits *saved) {
    struct incremental_alter_configs_request q = {.resources = saved->at, .resources_n = saved->n};
    struct incremental_alter_configs_response r = {0};
    if (saved->n == 0) return 0;
    if (admin_done(a, admin_send_controller(a, API_INCREMENTAL_ALTER_CONFIGS, &q, &r))) return ADMIN_FAILED;

    /* A topic may have been deleted meanwhile. */
    for (int32_t i = 0; i < r.responses_n; i++)
        if (r.responses[i].error_code && r.responses[i].error_code != KERR_UNKNOWN_TOPIC_OR_PARTITION)
            return admin_reject(a, "restoring the throttle", r.responses[i].error_code,
                                r.responses[i].error_message);
    return 0;
}

int64_t moves_rate(struct admin *a) {
    struct describe_configs_response r;
    if (hidden_on_cluster(a, ACL_DESCRIBE_CONFIGS)) return 0;
    if (config_try(a, CONFIG_BROKER, &KSTR(""), 1, false, &r) || !r.results_n) return 0;
    for (int32_t i = 0; i < r.results[0].configs_n; i++)
        if (kstr_is(r.results[0].configs[i].name, rates[1]))
            return strtoll(admin_cstr(a, r.results[0].configs[i].value), NULL, 10);
    return 0;
}
