/* DescribeHistory, a request of ottla's own: a range of this node's history
 * (node/server/observe/history/recorder.h).
 *
 * The range is spanMs long and ends at endMs. 0 stands for the last complete step, and -1 for the step in
 * progress, whose values may still change. The answer has at most `points` values in each series;
 * negative ones are those of node/server/observe/history/series.h. The series are those of the topic or group
 * that is named, which the sender must be allowed to describe. With neither they are the node's own, for a
 * sender who may describe the cluster. `top` asks for that many of the topics with the most traffic in the
 * range, among those that the sender may describe. It needs no right on the cluster: without that, the answer
 * has this list and CLUSTER_AUTHORIZATION_FAILED.
 *
 * wantsReport asks for what a bug report needs instead (node/server/observe/endpoints/report.h).
 *
 * controllerId names a node that is only a controller (node/server/control/pure_controllers.h). The work is
 * done on a worker, because it waits for the disk or for that node. */
#include "node/server/handlers/handlers.h"

#include <math.h>
#include <stdlib.h>

#include "api/describe_history.h"
#include "base/err.h"
#include "base/hashmap.h"
#include "base/io/clock.h"
#include "base/io/worker.h"
#include "base/mem.h"
#include "node/server/control/pure_controllers.h"
#include "node/server/network/security/access.h"
#include "node/server/observe/endpoints/report.h"
#include "node/server/observe/history/departures.h"
#include "node/server/observe/history/recorder.h"
#include "node/server/observe/history/series.h"

enum { POINTS_MAX = 2000, TOP_MAX = 100, END_CURRENT = -1 };
#define TIME_MAX (INT64_C(1) << 50)

struct describe {
    struct job job;
    struct request *request;
    const struct image *image;
    const struct describe_history_request *in;
    struct describe_history_response out;
    const struct topic *topic; /* NULL: none is named */
    bool no_memory;
};

static void *array(struct describe *d, size_t n, size_t size) {
    void *p = request_array(d->request, n, size);
    d->no_memory |= !p;
    return p;
}

/* ---- series ---- */

static bool has_replica(const struct topic *t, int32_t node) {
    for (int32_t i = 0; i < t->partitions_n; i++) {
        const struct partition *p = topic_partition(t, i);
        for (int32_t k = 0; p && k < p->replicas_n; k++)
            if (p->replicas[k] == node) return true;
    }
    return false;
}

/* total: may be NULL. */
static void add_series(struct describe *d, const struct recording *from, struct row *total) {
    const struct describe_history_request *in = d->in;
    struct series_query q = {.step_ms = from->step_ms,
                             .now_ms = clock_wall_ms(),
                             .end_ms = in->end_ms,
                             .span_ms = in->span_ms,
                             .points = in->points,
                             .kind = d->topic             ? ROW_TOPICS
                                     : in->group.len >= 0 ? ROW_GROUPS
                                                          : ROW_KINDS,
                             .total = total};
    /* The end of the last step that all nodes have had the time to write. */
    if (!q.end_ms) q.end_ms = (q.now_ms - q.step_ms / 3) / q.step_ms * q.step_ms;

    struct row *current = NULL;
    if (in->end_ms == END_CURRENT) {
        q.end_ms = q.now_ms + 1;
        current = xmalloc(sizeof *current);
        if (q.kind != ROW_GROUPS && recorder_peek(d->request->node->recorder, current)) q.current = current;
    }

    q.key = d->topic ? rings_topic_key(from->rings, &d->topic->id) : rings_group_key(from->rings, in->group);
    int n = q.kind == ROW_KINDS ? FIGURES : ROW_VALUES;
    struct series s = {.values = xcalloc((size_t)n * (size_t)q.points, sizeof *s.values)};
    series_read(from->rings, &q, &s);
    free(current);

    d->out.start_ms = s.start_ms;
    d->out.step_ms = s.step_ms;
    d->out.series = array(d, (size_t)n, sizeof *d->out.series);
    /* A busy node that does not have the topic has not left it out. */
    bool elsewhere = d->topic && !has_replica(d->topic, d->request->node->id);
    for (int i = 0; i < n && !d->out.error_code && !d->no_memory; i++) {
        struct describe_history_response_series *to = &d->out.series[d->out.series_n++];
        to->name = kstr_of(q.kind == ROW_KINDS ? row_figures[i].name : row_values[q.kind][i].name);
        to->points = array(d, (size_t)s.points, sizeof *to->points);
        for (; to->points && to->points_n < s.points; to->points_n++) {
            double v = s.values[i * q.points + to->points_n];
            to->points[to->points_n].value = elsewhere && v <= SERIES_LEFT_OUT ? 0 : v;
        }
    }
    free(s.values);
}

/* ---- the busiest topics ---- */

static double known(float v) { return isnan(v) ? SERIES_NONE : (double)v; }

/* Rows have keys instead of names, so a topic that was deleted is not listed. */
static void add_topics(struct describe *d, const struct rings *keys, struct row *total) {
    const struct row_list *list = &total->lists[ROW_TOPICS];
    const struct topic *topics[ROW_ENTRIES] = {0};
    struct hashmap places;
    struct pmap_iter it;
    row_trim(total, ROW_TOPICS, ROW_ENTRIES);
    hashmap_init(&places, d->request->node->seed);
    for (int i = 0; i < list->n; i++)
        hashmap_put(&places, &list->v[i].key, sizeof list->v[i].key, &topics[i]);
    pmap_iterate(&d->image->topics_by_name, &it);
    for (const struct topic *t; list->n && (t = pmap_next(&it));) {
        uint64_t key = rings_topic_key(keys, &t->id);
        const struct topic **place = hashmap_get(&places, &key, sizeof key);
        if (place) *place = t;
    }
    hashmap_free(&places);
    d->out.topics = array(d, (size_t)list->n + 1, sizeof *d->out.topics);
    for (int i = 0; d->out.topics && i < list->n; i++) {
        if (!topics[i]) continue;
        const float *v = list->v[i].values;
        struct kstr name = {topics[i]->name, topics[i]->name_len};
        d->out.topics[d->out.topics_n++] =
            (struct describe_history_response_topic){.name = name,
                                                     .bytes_in = known(v[TOPIC_BYTES_IN]),
                                                     .bytes_out = known(v[TOPIC_BYTES_OUT]),
                                                     .records_in = known(v[TOPIC_RECORDS_IN])};
    }
}

static void read_history(struct describe *d) {
    struct recording from;
    /* A sender without any right gets here, too, and must not set the node to work for good. */
    int err = recorder_open(d->request->node->recorder, !d->out.error_code, &from);
    d->out.enabled = err != OE_UNSUPPORTED;
    if (err && d->out.enabled && !d->out.error_code) d->out.error_code = KERR_KAFKA_STORAGE_ERROR;
    if (err) return;
    struct row *total = d->in->top ? xmalloc(sizeof *total) : NULL;
    add_series(d, &from, total);
    if (total && !d->no_memory) add_topics(d, from.rings, total);
    free(total);

    struct request *r = d->request;
    if (!d->out.error_code && r->handler->listener == API_BROKER)
        d->no_memory |= !departures_list(r->node->event_log, d->image, &r->arena, &d->out);
}

/* ---- nodes that are only controllers ---- */

/* The controller sees the broker as the sender, so it is asked for nothing that has a name. */
static void ask_controller_node(struct describe *d) {
    struct describe_history_request in = *d->in;
    in.controller_id = -1;
    in.top = 0;

    int16_t code = pure_controller_ask(d->request, d->image,
                                       &(struct passed_request){d->in->controller_id, &in, &d->out});
    if (!code) return;
    describe_history_response_init(&d->out);
    d->out.error_code = code;
}

/* ---- the request ---- */

static void finish(struct request *r) {
    struct describe *d = r->state;
    int32_t n = d->out.topics_n;
    d->out.topics_n = 0;
    for (int32_t i = 0; i < n && d->out.topics_n < d->in->top; i++)
        if (access_allowed_quietly(r, ACL_DESCRIBE, ACL_TOPIC, d->out.topics[i].name))
            d->out.topics[d->out.topics_n++] = d->out.topics[i];
    if (d->no_memory)
        request_fail(r, "the response exceeds the memory limit for one request");
    else
        request_finish(r, &d->out);
}

static void work(struct job *j) { /* a worker */
    struct describe *d = (struct describe *)j;
    if (d->in->controller_id >= 0)
        ask_controller_node(d);
    else if (d->in->wants_report)
        d->no_memory |= !report_fill(d->request->node, &d->request->arena, &d->out);
    else
        read_history(d);
    request_resume(d->request, finish);
}

static bool is_valid(const struct request *r, const struct describe_history_request *in) {
    bool passed_on = in->controller_id >= 0;
    /* These would replace the check of the right on the cluster. */
    if (in->wants_report && (in->topic.len >= 0 || in->group.len >= 0 || in->top)) return false;

    return in->end_ms >= END_CURRENT && in->end_ms <= TIME_MAX && in->span_ms > 0 &&
           in->span_ms <= TIME_MAX && in->points > 0 && in->points <= POINTS_MAX && in->top >= 0 &&
           in->top <= TOP_MAX &&
           (in->topic.len >= 0) + (in->group.len >= 0) + passed_on + (in->top > 0) <= 1 &&
           (!passed_on || r->handler->listener == API_BROKER);
}

static int16_t check(struct describe *d) {
    struct request *r = d->request;
    const struct describe_history_request *in = d->in;
    if (!is_valid(r, in)) return KERR_INVALID_REQUEST;
    if (in->group.len >= 0)
        return access_allowed(r, ACL_DESCRIBE, ACL_GROUP, in->group) ? 0 : KERR_GROUP_AUTHORIZATION_FAILED;
    if (in->topic.len >= 0) {
        if (!access_allowed(r, ACL_DESCRIBE, ACL_TOPIC, in->topic)) return KERR_TOPIC_AUTHORIZATION_FAILED;
        d->topic = image_topic_by_name(d->image, in->topic.len ? in->topic.s : "", (size_t)in->topic.len);
        return d->topic ? 0 : KERR_UNKNOWN_TOPIC_OR_PARTITION;
    }
    /* The second is the right of a broker that passes the request on. */
    bool may = access_allowed_quietly(r, ACL_DESCRIBE, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME)) ||
               access_allowed_quietly(r, ACL_CLUSTER_ACTION, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME));
    /* Pages ask for the history of their own accord, but a denied report belongs in the log. */
    if (!may && in->wants_report)
        may = access_allowed_needed(r, ACL_DESCRIBE, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME));

    if (may && in->controller_id < 0) {
        d->out.controllers = pure_controllers_list(r, d->image, &d->out.controllers_n);
        d->no_memory |= !d->out.controllers;
    }
    return may ? 0 : KERR_CLUSTER_AUTHORIZATION_FAILED;
}

void handle_describe_history(struct request *r, const struct describe_history_request *in) {
    struct describe *d = request_alloc(r, sizeof *d);
    describe_history_response_init(&d->out);
    d->request = r;
    d->image = request_image(r);
    d->in = in;
    r->state = d;
    d->out.error_code = check(d);
    if (d->out.error_code && !(d->out.error_code == KERR_CLUSTER_AUTHORIZATION_FAILED && in->top)) {
        finish(r);
        return;
    }
    request_keep_host(r);
    d->job = (struct job){.work = work, .lane = r->node->recorder};
    workers_submit(r->node->workers, &d->job);
}
