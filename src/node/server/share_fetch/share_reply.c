/* See share_reply.h. Used by handlers/share_fetch. */
#include "node/server/share_fetch/share_reply.h"

#include <stdatomic.h>
#include <string.h>

#include "api/share_fetch.h"
#include "base/assert.h"
#include "base/hashmap.h"
#include "node/replica/replica.h"
#include "node/server/network/measure.h"
#include "node/server/network/net.h"
#include "node/server/network/request.h"
#include "node/server/node.h"
#include "node/server/partitions/current_leader.h"
#include "node/server/share_fetch/share_ack.h"
#include "node/server/share_fetch/share_take.h"

/* Partitions are added to their topic, wherever it stands. */
struct filling {
    const struct share_reply *from;
    struct request *request;
    struct share_fetch_response *out;
    struct hashmap places; /* from 1: a topic's in out, by its id; a partition's in its topic, by PLACE_KEY */
    int32_t *room;         /* for each topic of out */
    int32_t topics_max;
    struct leader_nodes leaders; /* that the answer names */
};
enum { PLACE_KEY = offsetof(struct share_item, named) };

/* ---- places ---- */

static uintptr_t place_of(const struct filling *f, const void *key, size_t len) {
    return (uintptr_t)hashmap_get(&f->places, key, len);
}

static struct share_fetch_response_partition_data *find_partition(const struct filling *f,
                                                                  const struct share_item *i) {
    uintptr_t at = place_of(f, i, PLACE_KEY);
    return at ? &f->out->responses[place_of(f, &i->topic, sizeof i->topic) - 1].partitions[at - 1] : NULL;
}

static struct share_fetch_response_share_fetchable_topic_response *topic_for(struct filling *f,
                                                                             const struct uuid *id) {
    struct share_fetch_response *out = f->out;
    uintptr_t known = place_of(f, id, sizeof *id);
    if (known) return &out->responses[known - 1];
    ASSERT(out->responses_n < f->topics_max);
    struct share_fetch_response_share_fetchable_topic_response *topic = &out->responses[out->responses_n++];
    share_fetch_response_share_fetchable_topic_response_init(topic);
    topic->topic_id = *id;
    hashmap_put(&f->places, &topic->topic_id, sizeof topic->topic_id, (void *)(uintptr_t)out->responses_n);
    return topic;
}

/* NULL: no memory. */
static struct share_fetch_response_partition_data *add_partition(struct filling *f,
                                                                 const struct share_item *i) {
    struct share_fetch_response_share_fetchable_topic_response *topic = topic_for(f, &i->topic);
    int32_t *room = &f->room[topic - f->out->responses];
    const void *key = arena_memdup(&f->request->arena, i, PLACE_KEY);
    if (!key) return NULL;
    if (topic->partitions_n == *room) {
        int32_t larger = *room ? 2 * *room : 4;
        void *more = request_array(f->request, (size_t)larger, sizeof *topic->partitions);
        if (!more) return NULL;
        if (topic->partitions_n)
            memcpy(more, topic->partitions, (size_t)topic->partitions_n * sizeof *topic->partitions);
        topic->partitions = more;
        *room = larger;
    }
    hashmap_put(&f->places, key, PLACE_KEY, (void *)(uintptr_t)(topic->partitions_n + 1));
    struct share_fetch_response_partition_data *o = &topic->partitions[topic->partitions_n++];
    share_fetch_response_partition_data_init(o);
    o->partition_index = i->partition;
    o->records = (struct krecords){0};
    return o;
}

/* ---- what was fetched ---- */

/* By topics. */
static void measure_topics(struct measures *m, const struct share_take *t) {
    bool failed = false;
    for (int32_t i = 0; m && i < t->parts_n; i++) {
        const struct share_part *p = &t->parts[i];
        bool last = i + 1 == t->parts_n || !uuid_equal(&p->item.topic, &p[1].item.topic);
        failed |= p->error != 0;
        if (!last) continue;
        counter_add(&m->share_fetched, 1);
        counter_add(&m->share_fetch_failed, failed);
        failed = false;
    }
}

static void measure_part(struct measures *m, const struct share_part *p) {
    if (!m) return;
    counter_add(&m->bytes_out, p->len);
    atomic_fetch_add_explicit(&p->shared->replica->bytes_out, p->len, memory_order_relaxed);
}

static bool fill_acquired(struct request *r, const struct share_part *p,
                          struct share_fetch_response_partition_data *o) {
    o->acquired_records = request_array(r, p->acquired.n, sizeof *o->acquired_records);
    if (!o->acquired_records) return false;
    for (int i = 0; i < p->acquired.n; i++)
        o->acquired_records[o->acquired_records_n++] = (struct share_fetch_response_acquired_records){
            .first_offset = p->acquired.at[i].first,
            .last_offset = p->acquired.at[i].last,
            .delivery_count = p->acquired.at[i].delivery_count,
        };
    return true;
}

static bool fill_part(struct filling *f, struct share_part *p) {
    struct request *r = f->request;
    struct share_fetch_response_partition_data *o = add_partition(f, &p->item);
    if (!o) return false;
    o->error_code = p->error;
    if (error_names_leader(p->error)) {
        current_leader(r, &p->item.topic, KSTR_NULL, p->item.partition, &o->current_leader.leader_id,
                       &o->current_leader.leader_epoch);
        leader_nodes_add(r, &f->leaders, o->current_leader.leader_id);
    }
    if (!p->has_records) return true;
    measure_part(r->net->measures, p);
    o->records =
        (struct krecords){.len = (int32_t)p->len, .file = p->slice.file, .pos = p->slice.position + p->from};
    p->slice.file = NULL; /* the answer's now */
    return fill_acquired(r, p, o);
}

/* Which parts are in the answer; the session remembers. 0 or the error for all. */
static int16_t choose(const struct share_reply *from, bool *kept) {
    struct request *r = from->request;
    const struct share_take *t = from->take;
    if (!from->session->incremental) {
        for (int32_t i = 0; i < t->parts_n; i++) kept[i] = true;
        return 0;
    }
    struct share_answer *answers = request_array(r, (size_t)t->parts_n, sizeof *answers);
    int32_t n = 0, *of = request_array(r, (size_t)t->parts_n, sizeof *of);
    bool *chosen = request_array(r, (size_t)t->parts_n, sizeof *chosen);
    if (!answers || !of || !chosen) return KERR_UNKNOWN_SERVER_ERROR;
    for (int32_t i = 0; i < t->parts_n; i++) {
        const struct share_part *p = &t->parts[i];
        if (!p->answered) continue;
        of[n] = i;
        answers[n++] = (struct share_answer){p->item, p->has_records, p->error != 0};
    }
    int16_t error = share_sessions_answer(shares_sessions(r->node->shares), from->group, from->member,
                                          from->session, answers, n, chosen);
    for (int32_t i = 0; i < n; i++) kept[of[i]] = chosen[i];
    return error;
}

/* ---- all ---- */

static bool fill_acks(struct filling *f) {
    const struct share_acks *acks = f->from->acks;
    for (int32_t i = 0; i < acks->n; i++) {
        const struct share_ack *ack = &acks->acks[i];
        struct share_item item = {ack->topic, ack->index};
        if (!share_ack_shown(ack)) continue;
        struct share_fetch_response_partition_data *o = find_partition(f, &item);
        if (!o) o = add_partition(f, &item);
        if (!o) return false;
        o->acknowledge_error_code = ack->error;
        o->acknowledge_error_message = share_ack_message(ack);
    }
    return true;
}

static void fill_leaders(const struct filling *f) {
    struct share_fetch_response *out = f->out;
    out->node_endpoints = request_array(f->request, (size_t)f->leaders.n, sizeof *out->node_endpoints);
    for (int32_t i = 0; out->node_endpoints && i < f->leaders.n; i++) {
        const struct leader_node *n = &f->leaders.v[i];
        out->node_endpoints[out->node_endpoints_n++] = (struct share_fetch_response_node_endpoint){
            .node_id = n->id, .host = n->host, .port = n->port, .rack = n->rack};
    }
}

static bool fill(struct filling *f) {
    struct request *r = f->request;
    struct share_take *t = f->from->take;
    struct share_fetch_response *out = f->out;
    bool *kept = request_array(r, (size_t)t->parts_n, sizeof *kept);
    f->room = request_array(r, (size_t)f->topics_max, sizeof *f->room);
    out->responses = request_array(r, (size_t)f->topics_max, sizeof *out->responses);
    if (!kept || !f->room || !out->responses) return false;
    out->error_code = choose(f->from, kept);
    out->acquisition_lock_timeout_ms = t->settings->limits.lock_duration_ms;
    for (int32_t i = 0; i < t->parts_n && !out->error_code; i++)
        if (t->parts[i].answered && kept[i] && !fill_part(f, &t->parts[i])) return false;
    fill_leaders(f);
    return fill_acks(f);
}

static void take_back(struct share_fetch_response *out) {
    for (int32_t t = 0; t < out->responses_n; t++)
        for (int32_t i = 0; i < out->responses[t].partitions_n; i++)
            file_unref(out->responses[t].partitions[i].records.file);
    out->responses_n = 0;
}

bool share_reply_fill(const struct share_reply *r, struct share_fetch_response *out) {
    struct filling f = {
        .from = r, .request = r->request, .out = out, .topics_max = r->take->parts_n + r->acks->n};
    measure_topics(r->request->net->measures, r->take);
    hashmap_init(&f.places, r->request->node->seed);
    bool ok = fill(&f);
    hashmap_free(&f.places);
    if (!ok) take_back(out);
    return ok;
}
