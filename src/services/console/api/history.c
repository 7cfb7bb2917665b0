/* The history of the cluster, of a node, a topic or a group: every node is asked for its own
 * (node/server/handlers/describe_history.c), and the answers are put together. The answer has
 *
 *   start, step   ms; value i of a series stands for the time from start + i * step to the next value
 *   series        {name: [number or null]}: of all brokers together, by the rules below
 *   at_least      like series, for the points that are null there because a broker's part is missing:
 *                 what the others know. Absent if there are none
 *   nodes         [{id, state, series}]: state is one of `states`; series only for the cluster, and only some
 *   partial       a node had no room for the topic or group in some steps: values are too low, or null
 *   allowed       false: the user may not describe the cluster, so there are only topics
 *   topics        [{name, bytes_in, bytes_out, records_in}]: the users' busiest in the range, per second
 *
 * Nodes may answer with different steps. The finest is used, and the values of the others are repeated. */
#include <stdlib.h>
#include <string.h>

#include "api/describe_cluster.h"
#include "api/describe_history.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/sort.h"
#include "base/time/duration.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"
#include "services/console/api/period.h"
#include "services/console/routes.h"

enum { TIMEOUT_MS = 2500, POINTS = 360, POINTS_MAX = 2000, TOP_ASKED = 50, TOP = 10, CONTROLLERS_MAX = 32 };
enum { NONE = -1, LEFT_OUT = -2 }; /* node/server/observe/history/series.h */
enum { END_CURRENT = -1 };         /* the range includes the step in progress */
#define HOUR_MS INT64_C(3600000)
#define TIME_MAX (INT64_C(1) << 50)

typedef struct describe_history_response_series series;
typedef struct describe_history_response_topic topic;

enum state { KEEPS, AWAY, DISABLED, UNSUPPORTED, NO_FILE, REFUSES };
static const char *const states[] = {"ok", "away", "disabled", "unsupported", "no_file", "refuses"};

struct answer {
    int32_t node;
    bool is_broker;
    enum state state;
    struct describe_history_response r;
};

struct history {
    struct web_request *q;
    struct describe_history_request in;
    struct answer *answers;
    int32_t n;
    const struct describe_history_response *grid; /* the finest answer that has series; NULL: none has */
    bool partial, denied;
    int64_t whole_from_ms; /* earlier sums lack the part of a broker that is down */
};

/* ---- asking ---- */

static enum state state_of(int err, const struct describe_history_response *r) {
    if (err) return err == OE_UNSUPPORTED ? UNSUPPORTED : AWAY;
    switch (r->error_code) {
    case KERR_NONE: return r->enabled ? KEEPS : DISABLED;
    case KERR_UNSUPPORTED_VERSION: return UNSUPPORTED;
    case KERR_BROKER_NOT_AVAILABLE: return AWAY;
    case KERR_KAFKA_STORAGE_ERROR: return NO_FILE;
    default: return REFUSES;
    }
}

/* Asks `node`, by way of another broker if `via` is one. */
static void ask(struct history *h, int32_t node, int32_t via) {
    struct answer *a = &h->answers[h->n++];
    struct describe_history_request in = h->in;
    a->node = node;
    a->is_broker = via == node;
    if (!a->is_broker) {
        in.controller_id = node;
        in.top = 0;
    }

    struct admin *admin = &h->q->admin;
    struct client_call call = {.key = API_DESCRIBE_HISTORY,
                               .target = CLIENT_NODE,
                               .node = via,
                               .request = &in,
                               .response = &a->r,
                               .arena = &admin->arena,
                               .timeout_ms = TIMEOUT_MS};
    int err = client_do(admin->client, &call);
    if (!err && a->r.error_code == KERR_INVALID_REQUEST && in.end_ms == END_CURRENT) {
        in.end_ms = 0; /* an older node has only complete steps */
        err = client_do(admin->client, &call);
    }

    a->state = state_of(err, &a->r);
    if (err) describe_history_response_init(&a->r);
    const struct describe_history_response *r = &a->r;
    if (r->start_ms < -TIME_MAX * 4 || r->start_ms > TIME_MAX || r->step_ms <= 0 ||
        r->step_ms > TIME_MAX * 2 || (r->series_n > 0 && r->series[0].points_n > POINTS_MAX))
        a->r.series_n = 0;
    if (r->series_n > 0 && (!h->grid || r->step_ms < h->grid->step_ms)) h->grid = r;
}

static void ask_controllers(struct history *h) {
    const struct answer *via = h->answers;
    while (via < h->answers + h->n && via->r.controllers_n <= 0) via++;
    if (via == h->answers + h->n) return;
    for (int32_t i = 0; i < via->r.controllers_n && i < CONTROLLERS_MAX; i++)
        ask(h, via->r.controllers[i], via->node);
}

/* only: a node, or -1 for all brokers. False: an error answer is set. */
static bool ask_brokers(struct history *h, int32_t only) {
    struct describe_cluster_request d;
    struct describe_cluster_response r;
    int32_t running = -1;
    describe_cluster_request_init(&d);
    d.include_fenced_brokers = true;
    if (!web_call_any(h->q, API_DESCRIBE_CLUSTER, &d, &r)) return false;
    h->answers = arena_calloc(&h->q->admin.arena, (size_t)r.brokers_n + CONTROLLERS_MAX, sizeof *h->answers);
    if (!h->answers) {
        web_refuse(h->q, 507, 0, "too many brokers");
        return false;
    }
    for (int32_t i = 0; i < r.brokers_n; i++) {
        int32_t id = r.brokers[i].broker_id;
        if (!r.brokers[i].is_fenced) running = id;
        if (only >= 0 && id != only) continue;
        if (r.brokers[i].is_fenced)
            h->answers[h->n++] = (struct answer){.node = id, .is_broker = true, .state = AWAY};
        else
            ask(h, id, id);
    }
    if (only >= 0 && !h->n && running >= 0) ask(h, only, running);
    return true;
}

/* False: no broker has reported anything, and one has refused; that is then the answer. */
static bool is_allowed(struct history *h, const char *what) {
    for (const struct answer *a = h->answers; !h->grid && a < h->answers + h->n; a++) {
        if (a->state != REFUSES) continue;
        h->denied = a->r.error_code == KERR_CLUSTER_AUTHORIZATION_FAILED && h->in.top;
        if (h->denied) break;
        web_refuse_kafka(h->q, what, a->r.error_code, KSTR_NULL);
        return false;
    }
    return true;
}

/* ---- putting together ---- */

/* The node that has run longest knows best. INT64_MAX: it is not fenced, and may be serving. */
static int64_t departure_of(const struct history *h, int32_t broker) {
    int64_t earliest = INT64_MAX;
    for (const struct answer *a = h->answers; a < h->answers + h->n; a++)
        for (int32_t i = 0; i < a->r.departures_n; i++)
            if (a->r.departures[i].broker_id == broker && a->r.departures[i].time_ms < earliest)
                earliest = a->r.departures[i].time_ms;
    return earliest;
}

static void miss_broker(struct history *h, int32_t broker) {
    for (const struct answer *a = h->answers; a < h->answers + h->n; a++)
        if (a->node == broker && a->state != AWAY) return; /* it has just returned */

    int64_t time_ms = departure_of(h, broker);
    if (time_ms > h->whole_from_ms) h->whole_from_ms = time_ms;
}

static void find_missing_past(struct history *h) {
    for (const struct answer *a = h->answers; a < h->answers + h->n; a++) {
        if (a->is_broker) miss_broker(h, a->node);
        for (int32_t i = 0; i < a->r.departures_n; i++) miss_broker(h, a->r.departures[i].broker_id);
    }
}

static const series *series_named(const struct answer *a, struct kstr name) {
    for (int32_t i = 0; i < a->r.series_n; i++)
        if (kstr_equal(a->r.series[i].name, name)) return &a->r.series[i];
    return NULL;
}

/* At a point of the grid. s may be NULL. */
static double value_at(const struct history *h, const struct answer *a, const series *s, int32_t point) {
    int64_t since = h->grid->start_ms + point * h->grid->step_ms - a->r.start_ms;
    if (!s || since < 0 || since / a->r.step_ms >= s->points_n) return NONE;
    double v = s->points[since / a->r.step_ms].value;
    return v >= LEFT_OUT && v < 1e18 ? v : NONE;
}

enum rule { SUM, HIGHEST, LOWEST };

/* A group is at one coordinator at a time, but may be at two within a step. */
static enum rule rule_of(const struct history *h, struct kstr name) {
    static const char *const highest[] = {"produce_p50_ms", "produce_p99_ms", "fetch_p99_ms", "disk_percent",
                                          "lag_seconds"};
    for (size_t i = 0; i < sizeof highest / sizeof *highest; i++)
        if (kstr_is(name, highest[i])) return HIGHEST;
    if (kstr_is(name, "disk_free")) return LOWEST;
    return h->in.group.len >= 0 ? HIGHEST : SUM;
}

static bool is_lag(const series *s) {
    return kstr_is(s->name, "lag_records") || kstr_is(s->name, "lag_seconds");
}

/* The node lacks this point. Is it one of the newest, and has the node counted something just before? */
static bool is_late(const struct history *h, const struct answer *a, const series *s, int32_t point) {
    int32_t unsettled = h->in.end_ms == END_CURRENT ? 2 : 1;
    for (int32_t p = h->grid->series[0].points_n - unsettled; p <= point; p++)
        if (p > 0 && value_at(h, a, s, p - 1) > 0) return true;
    return false;
}

/* Combines the nodes' values at one point by `rule`. `of` has the series in each answer. */
static double together(struct history *h, const series *const *of, enum rule rule, int32_t point) {
    double all = NONE;
    bool left_out = false;
    for (int32_t i = 0; i < h->n; i++) {
        const struct answer *a = &h->answers[i];
        double v = a->is_broker || h->n == 1 ? value_at(h, a, of[i], point) : NONE;
        left_out |= v <= LEFT_OUT;
        /* A node that is late with its last step must not look like a drop in traffic. */
        if (v < 0 && rule == SUM && a->is_broker && is_late(h, a, of[i], point)) return NONE;
        /* Nor must groups seem to have caught up because their node ran but could not tell their lag, or had
         * just died and was not replaced yet. */
        if (v < 0 && of[i] && a->is_broker && is_lag(of[i])) {
            const series *memory = series_named(a, KSTR("memory"));
            if (value_at(h, a, memory, point) >= 0 || value_at(h, a, memory, point - 1) >= 0) return NONE;
        }
        if (v < 0) continue;
        if (all >= 0 && rule == SUM)
            all += v;
        else if (all < 0 || (rule == HIGHEST ? v > all : v < all))
            all = v;
    }
    if (!left_out || (rule != SUM && all >= 0)) return all;
    h->partial = true;
    return all > 0 ? all : NONE;
}

/* With no more digits than a node keeps. */
static void add_value(struct json *j, double v) {
    json_begin_value(j, NULL);
    if (v < 0)
        strbuf_adds(&j->out, "null");
    else
        strbuf_addf(&j->out, v < 1000 ? "%.4g" : "%.0f", v);
}

/* lower_bounds: the points that lack a broker's part, instead of the others. */
static void add_series(struct history *h, const char *key, bool lower_bounds) {
    struct json *j = &h->q->json;
    const series **of = arena_calloc(&h->q->admin.arena, (size_t)h->n + 1, sizeof(const series *));
    json_open_member(j, key, '{');
    for (int32_t k = 0; of && h->grid && k < h->grid->series_n; k++) {
        struct kstr name = h->grid->series[k].name;
        enum rule rule = rule_of(h, name);
        if (lower_bounds && rule == LOWEST) continue;

        for (int32_t i = 0; i < h->n; i++) of[i] = series_named(&h->answers[i], name);
        json_open_member(j, admin_cstr(&h->q->admin, name), '[');
        for (int32_t p = 0; p < h->grid->series[0].points_n; p++) {
            bool is_complete = h->grid->start_ms + p * h->grid->step_ms >= h->whole_from_ms;
            add_value(j, is_complete == lower_bounds ? NONE : together(h, of, rule, p));
        }
        json_close(j, ']');
    }
    json_close(j, '}');
}

static void add_node(struct history *h, const struct answer *a) {
    static const char *const each[] = {"cpu", "disk_percent"};
    struct json *j = &h->q->json;
    json_open(j, '{');
    json_int(j, "id", a->node);
    json_text(j, "state", states[a->state]);
    json_open_member(j, "series", '{');
    for (size_t k = 0; h->in.top && k < sizeof each / sizeof *each; k++) {
        const series *s = series_named(a, kstr_of(each[k]));
        if (!s) continue;
        json_open_member(j, each[k], '[');
        for (int32_t p = 0; p < h->grid->series[0].points_n; p++) add_value(j, value_at(h, a, s, p));
        json_close(j, ']');
    }
    json_close(j, '}');
    json_close(j, '}');
}

static int by_name(const void *x, const void *y) {
    const topic *a = x, *b = y;
    if (a->name.len != b->name.len) return a->name.len < b->name.len ? -1 : 1;
    return a->name.len > 0 ? memcmp(a->name.s, b->name.s, (size_t)a->name.len) : 0;
}

static int busiest_first(const void *x, const void *y) {
    const topic *a = x, *b = y;
    double of_a = a->bytes_in + a->bytes_out, of_b = b->bytes_in + b->bytes_out;
    return of_a > of_b ? -1 : of_a < of_b ? 1 : by_name(x, y);
}

static double or_zero(double v) { return v > 0 && v < 1e18 ? v : 0; }

static void add_topics(struct history *h) {
    struct json *j = &h->q->json;
    topic *all = arena_calloc(&h->q->admin.arena, (size_t)h->n * TOP_ASKED + 1, sizeof *all);
    size_t n = 0, merged = 0;
    for (const struct answer *a = h->answers; all && a < h->answers + h->n; a++)
        for (int32_t i = 0; i < a->r.topics_n && i < TOP_ASKED; i++)
            if (!internal_topic_holds(a->r.topics[i].name.s, a->r.topics[i].name.len))
                all[n++] = a->r.topics[i];
    if (n) qsort(all, n, sizeof *all, by_name);
    for (size_t i = 0; i < n; i++) {
        const topic one = all[i];
        if (!merged || by_name(&all[merged - 1], &one)) all[merged++] = (topic){.name = one.name};
        all[merged - 1].bytes_in += or_zero(one.bytes_in);
        all[merged - 1].bytes_out += or_zero(one.bytes_out);
        all[merged - 1].records_in += or_zero(one.records_in);
    }
    if (merged) qsort(all, merged, sizeof *all, busiest_first);
    json_open_member(j, "topics", '[');
    for (size_t i = 0; i < merged && i < TOP; i++) {
        json_open(j, '{');
        json_str(j, "name", all[i].name);
        json_double(j, "bytes_in", all[i].bytes_in);
        json_double(j, "bytes_out", all[i].bytes_out);
        json_double(j, "records_in", all[i].records_in);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void add_nodes(struct history *h) {
    const struct answer **all =
        arena_calloc(&h->q->admin.arena, (size_t)h->n + 1, sizeof(const struct answer *));
    for (int32_t i = 0; all && i < h->n; i++) all[i] = &h->answers[i];
    if (all) sort_pointers_by(all, h->n, node);
    json_open_member(&h->q->json, "nodes", '[');
    for (int32_t i = 0; all && i < h->n; i++) add_node(h, all[i]);
    json_close(&h->q->json, ']');
}

/* ---- routes ---- */

/* A number counts milliseconds. */
static bool read_span(struct history *h) {
    const struct target *t = &h->q->target;
    if (!target_number(t, "span", 1, TIME_MAX, HOUR_MS, &h->in.span_ms)) return true;

    const char *wrong = duration_parse(target_value(t, "span"), &h->in.span_ms);
    if (!wrong && (h->in.span_ms < 1 || h->in.span_ms > TIME_MAX))
        wrong = "it is out of range; write 1h or 7d";
    if (wrong) web_refuse(h->q, 400, 0, "span must be a duration or a number of milliseconds: %s", wrong);
    return !wrong;
}

static bool read_query(struct history *h) {
    int64_t points;
    h->in.end_ms = 0; /* now */
    if (!read_span(h) || !web_query_time(h->q, "end", clock_wall_ms(), &h->in.end_ms)) return false;
    if (h->in.end_ms > TIME_MAX || target_number(&h->q->target, "points", 1, POINTS_MAX, POINTS, &points)) {
        web_refuse(h->q, 400, 0, "end must be at most %lld, and points from 1 to %d", (long long)TIME_MAX,
                   POINTS_MAX);
        return false;
    }
    h->in.points = (int32_t)points;
    if (!h->in.end_ms && kstr_is(target_value(&h->q->target, "current"), "true")) h->in.end_ms = END_CURRENT;
    return true;
}

/* in: says what it is about. */
static void answer(struct web_request *q, const struct describe_history_request *in, int32_t node,
                   const char *what) {
    struct history h = {.q = q, .in = *in, .whole_from_ms = INT64_MIN};
    struct json *j = &q->json;
    if (in->topic.len > INT16_MAX || in->group.len > INT16_MAX) {
        web_refuse(q, 400, 0, "the name is too long");
        return;
    }
    if (!read_query(&h) || !ask_brokers(&h, node) || !is_allowed(&h, what)) return;
    if (in->top) ask_controllers(&h);

    /* The figures of a node or a group come from one node at a time, so they are complete or missing. */
    if (node < 0 && in->group.len < 0) find_missing_past(&h);

    json_open(j, '{');
    json_int(j, "start", h.grid ? h.grid->start_ms : 0);
    json_int(j, "step", h.grid ? h.grid->step_ms : 0);
    add_series(&h, "series", false);
    if (h.grid && h.grid->start_ms < h.whole_from_ms) add_series(&h, "at_least", true);
    json_bool(j, "partial", h.partial);
    json_bool(j, "allowed", !h.denied);
    add_nodes(&h);
    add_topics(&h);
    json_close(j, '}');
}

void api_history(struct web_request *q) {
    struct describe_history_request in;
    describe_history_request_init(&in);
    in.top = TOP_ASKED;
    answer(q, &in, -1, "the cluster");
}

void api_node_history(struct web_request *q) {
    struct describe_history_request in;
    int64_t node;
    describe_history_request_init(&in);
    if (number_parse(q->args[0], 0, INT32_MAX, &node))
        web_refuse(q, 404, 0, "a node is named by its id");
    else
        answer(q, &in, (int32_t)node, "the node");
}

void api_topic_history(struct web_request *q) {
    struct describe_history_request in;
    describe_history_request_init(&in);
    in.topic = q->args[0];
    answer(q, &in, -1, "the topic");
}

void api_group_history(struct web_request *q) {
    struct describe_history_request in;
    describe_history_request_init(&in);
    in.group = q->args[0];
    answer(q, &in, -1, "the group");
}
