/* The coordinator is asked as handlers ask it, some groups at a time, and this thread waits for its answers.
 * For a partition with an in-sync replica on this node, the high watermark is read here, and if the group is
 * behind, the header of the batch that comes next. The others are noted, and at the end each leader gets one
 * MeasureLags for all of its own. These requests have connections to themselves: a leader whose disk is slow
 * to give a header must not hold up the markers of transactions. */
#include "node/server/coordination/lags.h"

#include <stdlib.h>

#include "api/offset_fetch.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "base/sort.h"
#include "kafka/config/own.h"
#include "kafka/record/batch.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/runtime/coord.h"
#include "node/replica/remote/reader.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/coordination/awaited.h"
#include "node/server/coordination/coordinators.h"
#include "node/server/coordination/lag_times.h"
#include "node/server/network/peers.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"
#include "node/storage/log.h"
#include "node/storage/log_lock.h"

enum { GROUPS_AT_ONCE = 16, ANSWERS_MAX = 256 << 20, HURRIED_MS = 2, LEADER_MS = 1000 };
enum { IDLE_GROUPS_LEAST = 50 }; /* that are measured, however large they are */

/* What one leader is asked. */
struct question {
    struct peer_call call;
    struct measure_lags_request in;
    VEC(struct measure_lags_request_position) positions;
    VEC(int) places;                           /* for each position, its index in group_lags.at */
    struct measure_lags_response_lag *answers; /* NULL: there are none */
    struct awaited *awaited;
};

struct gathering {
    struct node *node;
    struct lags_options o;
    struct group_lags *lags;
    struct awaited awaited;
    VEC(struct question) questions;
};

/* ---- a replica of this node ---- */

/* When the batch at the slice's start was written, as far as it says: LogAppendTime, else the producer's time
 * of its first record. −1: not known. */
static int64_t time_of(const struct log_slice *slice) {
    uint8_t head[BATCH_HEADER];
    if (file_pread(slice->file, head, sizeof head, slice->position) != (int64_t)sizeof head) return -1;
    if (batch_magic(head) != 2) return -1;
    return batch_attrs(head) & BATCH_LOG_APPEND_TIME ? batch_max_timestamp_v2(head)
                                                     : batch_base_timestamp(head);
}

bool lag_in_replica(struct replica *p, int64_t offset, struct lag_times *times, int *lock_timeout_ms,
                    struct measure_lags_response_lag *lag) {
    struct log_slice slice = {0};
    measure_lags_response_lag_init(lag);
    if (!p->log || replica_recovers(p)) return true;
    if (!log_lock_to_read_within(p->log, *lock_timeout_ms)) {
        *lock_timeout_ms = HURRIED_MS;
        return false;
    }
    int64_t end = 0;
    if (!p->deleted) {
        int64_t start = log_start_offset(p->log);
        end = replica_known_watermark(p);
        if (end < 0) end = log_high_watermark(p->log);
        lag->next_offset = offset > start ? offset : start;
        lag->records = end > lag->next_offset ? end - lag->next_offset : 0;
    }
    struct uuid topic = log_topic_id(p->log);
    bool must_read = lag->records > 0 &&
                     !(times && lag_times_get(times, &topic, p->index, lag->next_offset, &lag->timestamp)) &&
                     log_is_open(p->log);
    if (must_read && remote_has(p->log, lag->next_offset))
        remote_peek(p, lag->next_offset, &slice, &lag->timestamp);
    else if (must_read && log_read(p->log, lag->next_offset, 1, end, true, NULL, &slice))
        slice.file = NULL;
    log_unlock(p->log);
    if (!slice.file) return true;
    lag->timestamp = time_of(&slice);
    file_unref(slice.file);
    if (times && lag->timestamp >= 0)
        lag_times_put(times, &topic, p->index, lag->next_offset, lag->timestamp);
    return true;
}

static void set_lag(struct lag *lag, const struct measure_lags_response_lag *found) {
    int64_t now = clock_wall_ms();
    if (found->records < 0) return;
    lag->records = found->records;
    if (!found->records || found->timestamp >= now)
        lag->seconds = 0;
    else if (found->timestamp >= 0)
        lag->seconds = (double)(now - found->timestamp) / 1000;
}

/* ---- partitions that are elsewhere ---- */

static void ask_later(struct gathering *g, const struct topic *t, int place) {
    const struct lag *lag = &g->lags->at[place];
    const struct partition *p = topic_partition(t, lag->partition);
    if (p && p->leader == NO_LEADER) g->lags->incomplete = true;
    if (!p || p->leader == NO_LEADER || p->leader == g->node->id) return;
    int32_t i = 0;
    while (i < g->questions.n && g->questions.at[i].call.broker != p->leader) i++;
    if (i == g->questions.n)
        vec_push(&g->questions, (struct question){.call.broker = p->leader, .awaited = &g->awaited});

    struct question *q = &g->questions.at[i];
    vec_push(&q->places, place);
    vec_push(&q->positions, (struct measure_lags_request_position){.topic_id = t->id,
                                                                   .partition_index = lag->partition,
                                                                   .offset = lag->committed});
}

static void on_answer(struct peer_call *c, int err, const void *response) { /* coordinator's thread */
    struct question *q = (struct question *)c;
    const struct measure_lags_response *out = response;
    if (!err && !out->error_code && out->lags_n == q->in.positions_n) {
        q->answers = xcalloc((size_t)out->lags_n, sizeof *q->answers);
        memcpy(q->answers, out->lags, (size_t)out->lags_n * sizeof *q->answers);
    }
    awaited_arrive(q->awaited);
}

/* A leader does not open a closed log for a batch's time, so the time that it reported before stays in
 * use. */
static void take_answers(struct gathering *g, const struct question *q) {
    for (int32_t i = 0; i < q->in.positions_n; i++) {
        const struct measure_lags_request_position *at = &q->in.positions[i];
        struct measure_lags_response_lag *found = &q->answers[i];
        if (found->records > 0 && found->timestamp >= 0)
            lag_times_put(g->o.times, &at->topic_id, at->partition_index, found->next_offset,
                          found->timestamp);
        if (found->records > 0)
            lag_times_get(g->o.times, &at->topic_id, at->partition_index, found->next_offset,
                          &found->timestamp);
        g->lags->incomplete |= found->records < 0;
        set_lag(&g->lags->at[q->places.at[i]], found);
    }
}

static void ask_leaders(struct gathering *g) {
    g->awaited.left = g->questions.n;
    vec_each (q, &g->questions) {
        q->in.positions = q->positions.at;
        q->in.positions_n = q->positions.n;
        q->call = (struct peer_call){.broker = q->call.broker,
                                     .key = API_MEASURE_LAGS,
                                     .request = &q->in,
                                     .deadline_ms = clock_mono_ms() + LEADER_MS,
                                     .done = on_answer};
        peers_send(coordinators_lag_peers(g->node->coordinators), &q->call);
    }
    awaited_wait(&g->awaited);
    vec_each (q, &g->questions) {
        if (q->answers) take_answers(g, q);
        g->lags->incomplete |= !q->answers;
        free(q->answers);
        vec_free(&q->places);
        vec_free(&q->positions);
    }
    vec_free(&g->questions);
}

/* ---- committed offsets ---- */

static void on_done(struct coord_op *op) { awaited_arrive(op->owner); }

/* Returns when all are answered. */
static void ask_coordinator(struct gathering *g, struct coord_op *ops, int count) {
    g->awaited.left = count;
    for (int i = 0; i < count; i++) {
        ops[i].hurries = true;
        ops[i].done = on_done;
        ops[i].owner = &g->awaited;
    }
    coord_submit(coordinators_get(g->node->coordinators, COORDINATOR_GROUP), ops, count);
    awaited_wait(&g->awaited);
}

/* A replica that is out of sync has an old high watermark, which would make the lag look too small. */
static bool is_in_sync_here(const struct gathering *g, const struct partition *p) {
    for (int32_t i = 0; p && p->leader != NO_LEADER && i < p->isr_n; i++)
        if (p->isr[i] == g->node->id) return true;
    return false;
}

/* t: NULL if the metadata does not have the topic. */
static void add_lag(struct gathering *g, const struct topic *t, int32_t partition, int64_t committed) {
    struct group_lags *l = g->lags;
    struct measure_lags_response_lag found;
    if (committed < 0) return;
    vec_push(l, (struct lag){.partition = partition, .committed = committed, .records = -1, .seconds = -1});
    if (!t) return;

    struct replica *p = NULL;
    if (is_in_sync_here(g, topic_partition(t, partition)))
        p = replicas_get(g->node->partitions->replicas, t->name, (size_t)t->name_len, partition);
    if (!p) {
        ask_later(g, t, l->n - 1);
        return;
    }
    if (!lag_in_replica(p, committed, g->o.times, &g->o.lock_timeout_ms, &found)) {
        l->incomplete = true;
        l->locked++;
    }
    set_lag(&l->at[l->n - 1], &found);
    replica_unref(p);
}

static struct kstr copy_name(struct group_lags *l, struct kstr s) {
    char *copy = arena_strndup(&l->arena, s.s ? s.s : "", s.len > 0 ? (size_t)s.len : 0);
    return (struct kstr){copy ? copy : "", copy ? s.len : 0};
}

static void add_group(struct gathering *g, const struct offset_fetch_response_offset_fetch_response_group *of,
                      struct kstr group) {
    struct group_lags *l = g->lags;
    l->incomplete |= !of || of->error_code;
    for (int32_t k = 0; of && !of->error_code && k < of->topics_n; k++) {
        struct kstr name = of->topics[k].name;
        const struct topic *t = image_topic_by_name(g->o.image, name.s, (size_t)name.len);
        for (int32_t i = 0; i < of->topics[k].partitions_n; i++)
            add_lag(g, t, of->topics[k].partitions[i].partition_index,
                    of->topics[k].partitions[i].committed_offset);
        vec_push(&l->topics, (struct lag_topic){
                                 group, t ? (struct kstr){t->name, t->name_len} : copy_name(l, name), l->n});
    }
}

/* At most GROUPS_AT_ONCE groups. */
static void ask_offsets(struct gathering *g, const struct group_activity *groups, int count) {
    struct coord_op ops[GROUPS_AT_ONCE];
    struct group_offset_fetch asked[GROUPS_AT_ONCE];
    struct offset_fetch_request_offset_fetch_request_group which[GROUPS_AT_ONCE];
    struct arena answers[GROUPS_AT_ONCE];
    for (int i = 0; i < count; i++) {
        arena_init(&answers[i], ANSWERS_MAX);
        offset_fetch_request_offset_fetch_request_group_init(&which[i]);
        which[i].group_id = groups[i].group_id;
        which[i].topics_n = -1;
        asked[i] = (struct group_offset_fetch){.group = &which[i]};
        ops[i] = (struct coord_op){
            .api = GROUP_API_OFFSET_FETCH, .version = 9, .request = &asked[i], .arena = &answers[i]};
    }
    ask_coordinator(g, ops, count);
    for (int i = 0; i < count; i++) {
        add_group(g, ops[i].response, groups[i].group_id);
        arena_free(&answers[i]);
    }
}

/* ---- progress ---- */

/* At most GROUPS_AT_ONCE groups, from the one at `first` on. */
static void ask_progress(struct gathering *g, int32_t first, int count) {
    struct group_lags *l = g->lags;
    struct coord_op ops[GROUPS_AT_ONCE];
    for (int i = 0; i < count; i++)
        ops[i] = (struct coord_op){
            .api = GROUP_API_PROGRESS, .request = &l->groups[first + i].group_id, .arena = &l->arena};
    ask_coordinator(g, ops, count);
    for (int i = 0; i < count; i++) {
        struct describe_causes_response_progress *p = (void *)(uintptr_t)ops[i].response;
        l->progress[first + i] = p && !p->error_code ? p : NULL;
    }
}

/* ---- all groups ---- */

static int by_latest_activity(const void *a, const void *b) {
    const struct group_activity *one = a, *other = b;
    return compare_numbers(other->active_until_ms, one->active_until_ms);
}

/* Moves the groups that are measured to the front, and returns their number. Jobs with random group names
 * leave more groups behind than a monitoring system takes series. */
static int32_t choose_groups(struct group_activity *groups, int32_t n, int64_t idle_offsets_max) {
    int64_t now_ms = clock_wall_ms(), room = idle_offsets_max;
    int32_t idle = 0;
    if (n > 1) qsort(groups, (size_t)n, sizeof *groups, by_latest_activity);

    for (int32_t i = 0; i < n; i++) {
        if (groups[i].active_until_ms > now_ms) continue;

        room -= 1 + groups[i].offsets_n; /* 1: the series of the group itself */
        if (++idle > IDLE_GROUPS_LEAST && room < 0) return i;
    }
    return n;
}

static void list_groups(struct gathering *g) {
    struct group_lags *l = g->lags;
    struct coord_op op = {.api = GROUP_API_ACTIVITY, .arena = &l->arena};
    ask_coordinator(g, &op, 1);

    const struct group_activities *out = op.response;
    l->incomplete = !out || out->error;
    l->groups = out ? out->groups : NULL;
    l->all_groups_n = out ? out->groups_n : 0;
    l->groups_n = choose_groups(l->groups, l->all_groups_n,
                                config_own_number(g->node->config, OWN_METRICS_IDLE_OFFSETS_MAX));
    l->progress = xcalloc((size_t)l->groups_n + 1, sizeof(struct describe_causes_response_progress *));
}

struct group_lags *group_lags_gather(struct node *n, const struct lags_options *o) {
    struct group_lags *l = xcalloc(1, sizeof *l);
    struct gathering g = {.node = n, .o = *o, .lags = l};
    arena_init(&l->arena, ANSWERS_MAX);
    awaited_init(&g.awaited);
    list_groups(&g);
    for (int32_t i = 0; i < l->groups_n; i += GROUPS_AT_ONCE) {
        int count = l->groups_n - i < GROUPS_AT_ONCE ? l->groups_n - i : GROUPS_AT_ONCE;
        ask_offsets(&g, &l->groups[i], count);
        if (o->progress) ask_progress(&g, i, count);
    }
    if (g.questions.n) ask_leaders(&g);
    awaited_destroy(&g.awaited);
    lag_times_end(o->times);
    return l;
}

int group_lags_next_group(const struct group_lags *l, int t) {
    const char *group = l->topics.at[t].group.s;
    while (t < l->topics.n && l->topics.at[t].group.s == group) t++;
    return t;
}

void group_lags_free(struct group_lags *l) {
    if (!l) return;
    arena_free(&l->arena);
    free(l->progress);
    free(l->causes);
    vec_free(l);
    vec_free(&l->topics);
    vec_free(&l->losses);
    free(l);
}
