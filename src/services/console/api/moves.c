/* Moves of replicas. A plan changes nothing: the console shows it, and sends it back to start it. The web
 * process keeps no state, so the moves continue without it, and any page or `ottla reassign` can follow
 * them. */
#include <stdlib.h>

#include "client/admin/brokers.h"
#include "client/admin/moves/moves.h"
#include "services/console/routes.h"

enum { REPLICAS_MAX = INT16_MAX };
static const int64_t rate_max = INT64_C(1) << 53;

/* Room for n things. NULL: an error answer is set. */
static void *room(struct web_request *q, size_t n, size_t size) {
    void *v = arena_calloc(&q->admin.arena, n + 1, size);
    if (!v) web_refuse(q, 507, 0, "too many partitions");
    return v;
}

/* A member that lists broker ids. Absent: *n stays. false: an error answer is set. */
static bool read_brokers(struct web_request *q, const struct jvalue *object, const char *name, int32_t **v,
                         int32_t *n) {
    const struct jvalue *list = NULL;
    if (!web_member_list(q, object, name, &list)) return false;
    if (!list) return true;
    size_t size = jvalue_count(list);
    bool good = size > 0 && size <= REPLICAS_MAX;
    if (good && !(*v = room(q, size, sizeof **v))) return false;
    for (*n = 0; good && (size_t)*n < size; (*n)++) {
        int64_t id = -1;
        good = web_whole(jvalue_item(list, (size_t)*n), &id) && id >= 0 && id <= INT32_MAX;
        (*v)[*n] = (int32_t)id;
    }
    if (!good) web_refuse(q, 400, 400, "%s must list the ids of one or more brokers", name);
    return good;
}

/* Where the replicas of all partitions are now, in move_order. NULL: an error answer is set. */
static struct move_to *ask_places(struct web_request *q, size_t *n) {
    struct metadata_response m;
    if (admin_metadata(&q->admin, NULL, 0, &m)) return NULL;
    *n = 0;
    for (int32_t t = 0; t < m.topics_n; t++) *n += (size_t)m.topics[t].partitions_n;
    struct move_to *v = room(q, *n, sizeof *v), *at = v;
    for (int32_t t = 0; v && t < m.topics_n; t++)
        for (int32_t i = 0; i < m.topics[t].partitions_n; i++) {
            const struct metadata_response_metadata_response_partition *p = &m.topics[t].partitions[i];
            *at++ =
                (struct move_to){m.topics[t].name, p->partition_index, p->replica_nodes, p->replica_nodes_n};
        }
    if (v) qsort(v, *n, sizeof *v, move_order);
    return v;
}

static void open_move(struct json *j, const struct move_progress *p) {
    json_open(j, '{');
    json_str(j, "topic", p->at.topic);
    json_int(j, "partition", p->at.partition);
    json_int(j, "size", (int64_t)p->size);
}

static void answer_count(struct web_request *q, const char *name, int64_t n) {
    json_open(&q->json, '{');
    json_int(&q->json, name, n);
    json_close(&q->json, '}');
}

/* ---- planning ---- */

static bool read_topics(struct web_request *q, const struct jvalue *body, struct plan_goal *w) {
    const struct jvalue *list = NULL;
    if (!web_member_list(q, body, "topics", &list)) return false;
    char **names = room(q, jvalue_count(list), sizeof *names);
    for (size_t i = 0; names && i < jvalue_count(list); i++) {
        names[w->topics_n++] = (char *)(uintptr_t)jvalue_text(jvalue_item(list, i));
        if (names[i]) continue;
        web_refuse(q, 400, 400, "topics must list names");
        return false;
    }
    w->topics = names;
    return names != NULL;
}

/* {"decommission":ID} moves what that broker has. Without it the plan evens out "topics" over "brokers", with
 * "replication_factor" replicas; each of the three may be left out. */
static bool read_goal(struct web_request *q, struct plan_goal *w) {
    int64_t gone = -1, factor = 0;
    int32_t *brokers = NULL;
    const struct jvalue *body = web_body(q);
    if (!body || !web_member_int(q, body, "decommission", 0, INT32_MAX, &gone)) return false;
    *w = (struct plan_goal){.gone = (int32_t)gone, .even = gone < 0};
    if (gone >= 0) return true;
    if (!web_member_int(q, body, "replication_factor", 1, REPLICAS_MAX, &factor) ||
        !read_brokers(q, body, "brokers", &brokers, &w->brokers_n))
        return false;
    w->factor = (int32_t)factor;
    w->brokers = brokers;
    return read_topics(q, body, w);
}

void api_plan_moves(struct web_request *q) {
    struct plan_goal goal;
    struct move_to *v;
    struct json *j = &q->json;
    size_t places_n;
    int32_t n;
    if (!read_goal(q, &goal) || moves_none(&q->admin) || moves_plan(&q->admin, &goal, &v, &n)) return;
    const struct move_to *places = ask_places(q, &places_n);
    struct move_progress *sizes = places ? room(q, (size_t)n, sizeof *sizes) : NULL;
    if (!sizes) return;
    qsort(v, (size_t)n, sizeof *v, move_order);
    for (int32_t i = 0; i < n; i++)
        sizes[i].at = (struct move_to){.topic = v[i].topic, .partition = v[i].partition};
    moves_count_bytes(&q->admin, sizes, n);
    json_open(j, '{');
    json_open_member(j, "moves", '[');
    for (int32_t i = 0; i < n; i++) {
        const struct move_to *now = bsearch(&v[i], places, places_n, sizeof *places, move_order);
        if (!now) continue; /* deleted meanwhile */
        open_move(j, &sizes[i]);
        json_ints(j, "from", now->replicas, now->replicas_n);
        json_ints(j, "to", v[i].replicas, v[i].replicas_n);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
}

/* ---- starting ---- */

/* A move with "from" starts only if the partition is still there: its plan may have been made an hour ago. */
static bool read_move(struct web_request *q, const struct jvalue *object, const struct move_to *places,
                      size_t places_n, struct move_to *to) {
    int64_t partition = -1;
    int32_t *from = NULL, from_n = 0;
    *to = (struct move_to){.topic = KSTR_NULL};
    if (!web_member_text(q, object, "topic", &to->topic) ||
        !web_member_int(q, object, "partition", 0, INT32_MAX, &partition) ||
        !read_brokers(q, object, "to", &to->replicas, &to->replicas_n) ||
        !read_brokers(q, object, "from", &from, &from_n))
        return false;
    if (to->topic.len < 0 || partition < 0 || !to->replicas_n) {
        web_refuse(q, 400, 400, "each move needs topic, partition and to");
        return false;
    }
    to->partition = (int32_t)partition;
    const struct move_to *now = bsearch(to, places, places_n, sizeof *places, move_order);
    if (!from ||
        (now && now->replicas_n == from_n && !memcmp(now->replicas, from, (size_t)from_n * sizeof *from)))
        return true;
    web_refuse(q, 409, 0,
               "%s:%d has changed since the plan was made, so nothing was started; make a new plan",
               to->topic.s, to->partition);
    return false;
}

/* {"moves":[{"topic","partition","to":[…],"from":[…]}],"throttle":BYTES,"decommission":ID}. The broker of
 * "decommission" gets no new replicas from now on. */
void api_begin_moves(struct web_request *q) {
    const struct jvalue *body = web_body(q), *list = NULL;
    int64_t rate = 0, gone = -1;
    size_t places_n;
    if (!body || !web_member_list(q, body, "moves", &list) ||
        !web_member_int(q, body, "throttle", 0, rate_max, &rate) ||
        !web_member_int(q, body, "decommission", 0, INT32_MAX, &gone))
        return;
    size_t n = jvalue_count(list);
    if (!n) {
        web_refuse(q, 400, 400, "moves is missing or empty");
        return;
    }
    const struct move_to *places = ask_places(q, &places_n);
    struct move_to *v = places ? room(q, n, sizeof *v) : NULL;
    if (!v) return;
    for (size_t i = 0; i < n; i++)
        if (!read_move(q, jvalue_item(list, i), places, places_n, &v[i])) return;
    if (moves_begin(&q->admin, v, (int)n, false, rate)) return;
    json_open(&q->json, '{');
    json_int(&q->json, "begun", (int64_t)n);
    if (gone >= 0) json_bool(&q->json, "cordoned", broker_cordon(&q->admin, (int32_t)gone));
    json_close(&q->json, '}');
}

/* {"throttle":BYTES}; 0 removes it. */
void api_throttle_moves(struct web_request *q) {
    const struct jvalue *body = web_body(q);
    int64_t rate = -1;
    if (!body || !web_member_int(q, body, "throttle", 0, rate_max, &rate)) return;
    if (rate < 0)
        web_refuse(q, 400, 400, "throttle is missing: bytes a second for each broker, or 0 for no limit");
    else if (!moves_limit(&q->admin, rate))
        q->status = 204;
}

/* ---- in progress ---- */

/* NULL: an error answer is set. */
static struct move_progress *ask_going(struct web_request *q, int32_t *n) {
    struct list_partition_reassignments_response r = {0};
    if (moves_ask(&q->admin, &r)) return NULL;
    struct move_progress *v = moves_going(&q->admin, &r, NULL, 0, n);
    if (!v) web_refuse(q, 507, 0, "too many partitions");
    return v;
}

void api_moves(struct web_request *q) {
    struct json *j = &q->json;
    int32_t n;
    struct move_progress *v = ask_going(q, &n);
    if (!v) return;
    moves_count_bytes(&q->admin, v, n);
    moves_find_stuck(&q->admin, v, n);
    if (q->status != 200) return;
    json_open(j, '{');
    json_int(j, "throttle", moves_rate(&q->admin));
    json_open_member(j, "moves", '[');
    for (int32_t i = 0; i < n; i++) {
        const move_going *g = v[i].going;
        open_move(j, &v[i]);
        json_ints(j, "replicas", g->replicas, g->replicas_n);
        json_ints(j, "adding", g->adding_replicas, g->adding_replicas_n);
        json_ints(j, "removing", g->removing_replicas, g->removing_replicas_n);
        json_int(j, "copied", (int64_t)v[i].have);
        json_bool(j, "stuck", v[i].stuck);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
}

void api_cancel_moves(struct web_request *q) {
    int32_t n;
    const struct move_progress *going = ask_going(q, &n);
    struct move_to *v = going ? room(q, (size_t)n, sizeof *v) : NULL;
    if (!v) return;
    for (int32_t i = 0; i < n; i++)
        v[i] = (struct move_to){going[i].at.topic, going[i].at.partition, NULL, -1};
    if (!moves_begin(&q->admin, v, n, false, 0)) answer_count(q, "cancelled", n);
}

void api_cancel_move(struct web_request *q) {
    int64_t partition;
    if (number_parse(q->args[1], 0, INT32_MAX, &partition))
        web_refuse(q, 404, 0, "there is no such partition");
    else if (!moves_begin(&q->admin, &(struct move_to){q->args[0], (int32_t)partition, NULL, -1}, 1, false,
                          0))
        answer_count(q, "cancelled", 1);
}

/* ---- leaders ---- */

void api_elect(struct web_request *q) {
    int64_t elected;
    if (!brokers_elect(&q->admin, NULL, 0, &elected)) answer_count(q, "elected", elected);
}
