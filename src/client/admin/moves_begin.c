/* See moves.h. The limits are those of KIP-73: each broker has a rate, and each topic lists the replicas to
 * which it applies, both the sending and the receiving ones. */
#include <stdlib.h>

#include "api/alter_partition_reassignments.h"
#include "api/incremental_alter_configs.h"
#include "base/id_list.h"
#include "base/strbuf.h"
#include "client/admin/configs.h"
#include "client/admin/moves.h"
#include "client/admin/send.h"

enum { AT_ONCE = 1000 }; /* partitions in one request */
enum { LIMITS_MAX = 1 << 20 };

/* ---- beginning ---- */

/* Tells a line for each refused partition. *begun: how many were not refused. */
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

int moves_begin(struct admin *a, const struct move_to *v, int n, bool same_factor, int64_t bytes) {
    int worst = 0, begun = 0;
    for (int i = 0; i < n; i += AT_ONCE) {
        int status = begin_some(a, v + i, n - i < AT_ONCE ? n - i : AT_ONCE, same_factor, &begun);
        if (status) worst = status;
    }
    int limited = begun && bytes > 0 ? moves_limit(a, bytes) : 0;
    return worst ? worst : limited;
}

/* ---- limits ---- */

static const char *const rates[] = {"leader.replication.throttled.rate",
                                    "follower.replication.throttled.rate"};
static const char *const lists[] = {"leader.replication.throttled.replicas",
                                    "follower.replication.throttled.replicas"};

/* "0:1,0:2": the receiving replicas of a topic's partitions, or the existing ones. */
static const char *replicas_text(struct admin *a, const move_going *v, int32_t n, bool coming) {
    struct strbuf b;
    strbuf_init(&b, LIMITS_MAX);
    for (int32_t p = 0; p < n; p++)
        for (int32_t i = 0; i < v[p].replicas_n; i++)
            if (id_list_has(v[p].adding_replicas, v[p].adding_replicas_n, v[p].replicas[i]) == coming)
                strbuf_addf(&b, "%s%d:%d", b.len ? "," : "", v[p].partition_index, v[p].replicas[i]);
    const char *text = arena_strndup(&a->arena, strbuf_str(&b), b.len);
    strbuf_free(&b);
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

/* Finds the topics whose replicas are limited, or were. */
static int limited_topics(struct admin *a, const struct list_partition_reassignments_response *going,
                          const struct metadata_response *all, int64_t bytes, config_resource *v,
                          int32_t *n) {
    struct describe_configs_response r = {0};
    struct kstr *names = arena_calloc(&a->arena, (size_t)all->topics_n + 1, sizeof *names);
    if (!names) return admin_fail(a, "too many topics");
    for (int32_t t = 0; t < going->topics_n && bytes > 0; t++)
        set_both(a, &v[(*n)++], CONFIG_TOPIC, going->topics[t].name, lists,
                 replicas_text(a, going->topics[t].partitions, going->topics[t].partitions_n, false),
                 replicas_text(a, going->topics[t].partitions, going->topics[t].partitions_n, true));
    if (bytes > 0) return 0;
    for (int32_t t = 0; t < all->topics_n; t++) names[t] = all->topics[t].name;
    int status = all->topics_n ? config_ask(a, CONFIG_TOPIC, names, all->topics_n, false, &r) : 0;
    for (int32_t t = 0; t < r.results_n && !status; t++) {
        bool any = false;
        for (int32_t i = 0; i < r.results[t].configs_n; i++)
            any |= r.results[t].configs[i].config_source == 1 &&
                   (kstr_is(r.results[t].configs[i].name, lists[0]) ||
                    kstr_is(r.results[t].configs[i].name, lists[1]));
        if (any) set_both(a, &v[(*n)++], CONFIG_TOPIC, r.results[t].resource_name, lists, NULL, NULL);
    }
    return status;
}

int moves_limit(struct admin *a, int64_t bytes) {
    struct list_partition_reassignments_response going = {0};
    struct metadata_response all = {0};
    int status = moves_ask(a, &going);
    if (!status && bytes > 0 && !going.topics_n) return 0;
    if (!status) status = admin_metadata(a, NULL, 0, &all);
    if (status) return status;
    config_resource *v =
        arena_calloc(&a->arena, (size_t)all.topics_n + (size_t)going.topics_n + 1, sizeof *v);
    if (!v) return admin_fail(a, "too many topics");
    const char *rate = bytes > 0 ? arena_printf(&a->arena, "%lld", (long long)bytes) : NULL;
    int32_t n = 0;
    status = limited_topics(a, &going, &all, bytes, v, &n);
    set_both(a, &v[n++], CONFIG_BROKER, KSTR(""), rates, rate, rate); /* for all brokers */
    return status ? status : config_send_changes(a, "throttle", v, n);
}

int64_t moves_rate(struct admin *a) {
    struct describe_configs_response r;
    if (config_try(a, CONFIG_BROKER, &KSTR(""), 1, false, &r) || !r.results_n) return 0;
    for (int32_t i = 0; i < r.results[0].configs_n; i++)
        if (kstr_is(r.results[0].configs[i].name, rates[1]))
            return strtoll(admin_cstr(a, r.results[0].configs[i].value), NULL, 10);
    return 0;
}
