/* See moves.h. Makes plans for the cluster's brokers and partitions with spread.h. */
#include "api/describe_cluster.h"
#include "base/id_list.h"
#include "base/strbuf.h"
#include "client/admin/brokers.h"
#include "client/admin/moves/moves.h"
#include "client/admin/moves/spread.h"
#include "client/admin/why.h"
#include "client/text/words.h"

#define TOPIC struct metadata_response_metadata_response_topic

enum {
    ROUNDS = 3 /* the first makes each topic even, the others the total */,
    TIMEOUT_MS = 3000,
    ADVICE_MAX = 6000 /* bytes; the next attempt names the remaining topics */
};

struct plan {
    struct admin *a;
    const struct plan_goal *goal;
    struct spread spread;
    int32_t cap; /* room for brokers */
    struct metadata_response all;
    struct spread_partition **topics; /* the partitions of each, in the order of `all` */
};

static int32_t place_of(const struct plan *p, int32_t id) {
    int32_t i = 0;
    while (i < p->spread.n && p->spread.v[i].id != id) i++;
    return i;
}

/* ---- brokers ---- */

/* Are all its log directories closed to new replicas? (KIP-1066) */
static bool is_cordoned(struct admin *a, int32_t id) {
    struct describe_log_dirs_response r;
    int32_t cordoned = 0;
    if (broker_try_logs(a, id, NULL, 0, TIMEOUT_MS, &r)) return false;
    for (int32_t i = 0; i < r.results_n; i++) cordoned += r.results[i].is_cordoned;
    return cordoned > 0 && cordoned == r.results_n;
}

static int ask_brokers(struct plan *p) {
    const struct plan_goal *w = p->goal;
    struct describe_cluster_request q;
    struct describe_cluster_response r = {0};
    describe_cluster_request_init(&q);
    q.include_fenced_brokers = true;
    int status = admin_ask(p->a, API_DESCRIBE_CLUSTER, &q, &r);
    if (!status && r.error_code) status = admin_reject(p->a, "plan", r.error_code, r.error_message);
    if (status) return status;
    p->cap = 2 * r.brokers_n + 16;
    p->spread.v = arena_calloc(&p->a->arena, (size_t)p->cap, sizeof *p->spread.v);
    if (!p->spread.v) return admin_fail(p->a, "too many brokers");
    for (int32_t i = 0; i < r.brokers_n; i++) {
        int32_t id = r.brokers[i].broker_id;
        bool wanted = w->brokers_n ? id_list_has(w->brokers, w->brokers_n, id) : id != w->gone;
        p->spread.v[p->spread.n++] =
            (struct spread_broker){.id = id,
                                   .rack = r.brokers[i].rack,
                                   .keeps = wanted,
                                   .takes = wanted && !r.brokers[i].is_fenced && !is_cordoned(p->a, id)};
    }
    for (int32_t i = 0; i < w->brokers_n; i++)
        if (place_of(p, w->brokers[i]) == p->spread.n)
            return admin_object(p->a, "there is no broker %d", w->brokers[i]);
    return w->gone < 0 || place_of(p, w->gone) < p->spread.n
               ? 0
               : admin_object(p->a, "there is no broker %d", w->gone);
}

/* A broker that was unregistered while it had replicas. It keeps them, unless everything is to be evened
 * out. */
static int32_t add_unknown(struct plan *p, int32_t id) {
    if (p->spread.n == p->cap) {
        struct spread_broker *more = arena_calloc(&p->a->arena, (size_t)p->cap * 2, sizeof *more);
        if (!more) return -1;
        for (int32_t i = 0; i < p->spread.n; i++) more[i] = p->spread.v[i];
        p->spread.v = more;
        p->cap *= 2;
    }
    p->spread.v[p->spread.n] = (struct spread_broker){.id = id, .keeps = !p->goal->even};
    return p->spread.n++;
}

/* ---- partitions ---- */

static int take_topic(struct plan *p, const TOPIC *t, struct spread_partition **to) {
    struct spread_partition *v = arena_calloc(&p->a->arena, (size_t)t->partitions_n + 1, sizeof *v);
    for (int32_t i = 0; v && i < t->partitions_n; i++) {
        int32_t n = t->partitions[i].replica_nodes_n, most = n > p->goal->factor ? n : p->goal->factor;
        v[i].replicas = arena_calloc(&p->a->arena, (size_t)most + 1, sizeof *v[i].replicas);
        if (!v[i].replicas) return admin_fail(p->a, "too many partitions");
        for (int32_t k = 0; k < n; k++) {
            int32_t id = t->partitions[i].replica_nodes[k], at = place_of(p, id);
            if (at == p->spread.n) at = add_unknown(p, id);
            if (at < 0) return admin_fail(p->a, "too many brokers");
            v[i].replicas[v[i].n++] = at;
        }
    }
    *to = v;
    return v ? 0 : admin_fail(p->a, "too many partitions");
}

static int take_partitions(struct plan *p) {
    int status = admin_metadata(p->a, NULL, 0, &p->all);
    if (status) return status;
    p->topics = arena_calloc(&p->a->arena, (size_t)p->all.topics_n + 1, sizeof(struct spread_partition *));
    if (!p->topics) return admin_fail(p->a, "too many topics");
    for (int32_t t = 0; t < p->all.topics_n && !status; t++) {
        status = take_topic(p, &p->all.topics[t], &p->topics[t]);
        if (!status) spread_count(&p->spread, p->topics[t], p->all.topics[t].partitions_n, 1);
    }
    return status;
}

/* ---- placing ---- */

static bool is_wanted(const struct plan *p, struct kstr topic) {
    for (int i = 0; i < p->goal->topics_n; i++)
        if (kstr_is(topic, p->goal->topics[i])) return true;
    return p->goal->topics_n == 0;
}

static int check_names(const struct plan *p) {
    for (int i = 0; i < p->goal->topics_n; i++) {
        int32_t t = 0;
        while (t < p->all.topics_n && !kstr_is(p->all.topics[t].name, p->goal->topics[i])) t++;
        if (t == p->all.topics_n) return admin_lacks_topic(p->a, p->goal->topics[i]);
    }
    return 0;
}

/* Writes the command that leaves topics with as many replicas as there are brokers to take them. Writes
 * nothing if that would not help, or would leave no second copy. */
static void advise_fewer_replicas(const struct plan *p, struct strbuf *advice) {
    int32_t takers = 0, named = 0;
    strbuf_adds(advice,
                ", or first keep fewer replicas, which survive fewer failures: ottla reassign apply --watch "
                "$(ottla reassign propose --brokers ");
    for (int32_t i = 0; i < p->spread.n; i++)
        if (p->spread.v[i].takes) strbuf_addf(advice, "%s%d", takers++ ? "," : "", p->spread.v[i].id);
    strbuf_addf(advice, " -r %d", takers);

    bool has_leaders = true;
    for (const TOPIC *t = p->all.topics; t < p->all.topics + p->all.topics_n && advice->len < ADVICE_MAX;
         t++) {
        bool has_too_many = false, is_led = true;
        for (int32_t i = 0; i < t->partitions_n; i++) {
            has_too_many |= t->partitions[i].replica_nodes_n > takers;
            is_led &= t->partitions[i].leader_id >= 0;
        }
        if (!has_too_many || !is_wanted(p, t->name)) continue;

        strbuf_addf(advice, " %s", format_shell_word(&p->a->arena, t->name));
        has_leaders &= is_led;
        named++;
    }

    strbuf_adds(advice, ")");
    if (takers < 2 || !named || !has_leaders) strbuf_reset(advice);
}

static int refuse_for_lack_of_brokers(const struct plan *p, const TOPIC *topic, int32_t partition) {
    char replicas[COUNT_TEXT];
    struct strbuf advice;
    strbuf_init(&advice, (size_t)2 * ADVICE_MAX);
    if (p->goal->factor)
        strbuf_adds(&advice, ", or ask for fewer replicas");
    else
        advise_fewer_replicas(p, &advice);

    int32_t n = p->goal->factor ? p->goal->factor : topic->partitions[partition].replica_nodes_n;
    int status = admin_object(
        p->a, "%.*s:%d should have %s, but there are not enough brokers; start or add one%s", topic->name.len,
        topic->name.s, partition, format_count(replicas, n, "replica"), strbuf_str(&advice));
    strbuf_free(&advice);
    return status;
}

static int place_all(struct plan *p) {
    for (int round = 0; round < (p->goal->even ? ROUNDS : 1); round++)
        for (int32_t t = 0; t < p->all.topics_n; t++) {
            const TOPIC *topic = &p->all.topics[t];
            if (!is_wanted(p, topic->name)) continue;
            int32_t failed =
                spread_topic(&p->spread, p->topics[t], topic->partitions_n, p->goal->factor, p->goal->even);
            if (failed >= 0) return refuse_for_lack_of_brokers(p, topic, failed);
        }
    return 0;
}

static bool is_changed(const struct plan *p, const struct spread_partition *now, const int32_t *was,
                       int32_t was_n) {
    bool changed = now->n != was_n;
    for (int32_t i = 0; i < now->n && !changed; i++) changed = p->spread.v[now->replicas[i]].id != was[i];
    return changed;
}

static int list_moves(struct plan *p, struct move_to **v, int32_t *n) {
    size_t most = 1;
    for (int32_t t = 0; t < p->all.topics_n; t++) most += (size_t)p->all.topics[t].partitions_n;
    *n = 0;
    *v = arena_calloc(&p->a->arena, most, sizeof **v);
    if (!*v) return admin_fail(p->a, "too many partitions");
    for (int32_t t = 0; t < p->all.topics_n; t++)
        for (int32_t i = 0; i < p->all.topics[t].partitions_n; i++) {
            struct spread_partition *now = &p->topics[t][i];
            const struct metadata_response_metadata_response_partition *was = &p->all.topics[t].partitions[i];
            if (!is_changed(p, now, was->replica_nodes, was->replica_nodes_n)) continue;
            for (int32_t k = 0; k < now->n; k++) now->replicas[k] = p->spread.v[now->replicas[k]].id;
            (*v)[(*n)++] =
                (struct move_to){p->all.topics[t].name, was->partition_index, now->replicas, now->n};
        }
    return 0;
}

int moves_plan(struct admin *a, const struct plan_goal *goal, struct move_to **v, int32_t *n) {
    struct plan p = {.a = a, .goal = goal};
    int status = ask_brokers(&p);
    if (!status) status = take_partitions(&p);
    if (!status) status = check_names(&p);
    if (!status) status = place_all(&p);
    return status ? status : list_moves(&p, v, n);
}
