/* Gathers the facts that kafka/diagnosis/cause.h judges. Kafka's requests give members, offsets and ends.
 * DescribeCauses adds when the offsets moved (the coordinator) and how long records have waited (the
 * leaders); kafka/diagnosis/progress.h reads its answers. */
#include "client/diagnosis/lag.h"

#include <stdlib.h>

#include "api/describe_causes.h"
#include "api/fetch.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "client/admin/groups/batch.h"
#include "client/admin/groups/shares.h"
#include "client/admin/send.h"
#include "client/diagnosis/held_back.h"
#include "kafka/diagnosis/progress.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"

enum {
    FETCHED_MAX = 32,
    FETCH_BY_NAME = 12,
    TIMEOUT_MS = 2000,
    POSITIONS_A_REQUEST = 10000,
    BATCH_MEMORY = 256 << 20
};

/* A partition that its leader is asked about. */
struct question {
    const struct group_lag *of;
    struct group_partition *at;
    struct partition_facts *facts;
};

static int64_t next_offset(const struct group_partition *p) {
    return p->committed > p->start ? p->committed : p->start;
}

/* ---- the coordinator ---- */

static bool is_rebalancing(struct kstr state) {
    return kstr_is(state, "PreparingRebalance") || kstr_is(state, "CompletingRebalance") ||
           kstr_is(state, "Assigning") || kstr_is(state, "Reconciling") || kstr_is(state, "NotReady");
}

/* The members read a topic if they have any partition of it. While they rebalance, they may have none. */
static void take_view(struct group_lag *l) {
    const struct group_view *g = &l->view;
    l->facts = (struct group_facts){.members = g->members_n,
                                    .rebalancing = is_rebalancing(g->state),
                                    .is_share = kstr_is(g->type, "share"),
                                    .awake_ms = -1,
                                    .left_ms = -1,
                                    .rebalanced_ms = -1,
                                    .stall_threshold_ms = CAUSE_STALL_THRESHOLD_MS};
    for (int32_t i = 0; i < g->partitions_n; i++) l->facts.has_offsets |= g->partitions[i].committed >= 0;
    l->facts.has_offsets |= l->facts.is_share; /* its members commit nothing */
    for (int32_t i = 0, end; i < g->partitions_n; i = end) {
        bool subscribed = l->facts.rebalancing;
        for (end = i; end < g->partitions_n && kstr_equal(g->partitions[end].topic, g->partitions[i].topic);)
            subscribed |= g->partitions[end++].member >= 0;
        for (int32_t k = i; k < end; k++) {
            const struct group_partition *p = &g->partitions[k];
            int64_t records = group_partition_lag(p);
            if (!l->facts.has_offsets && p->start >= 0 && p->end >= 0) records = p->end - p->start;
            l->partitions[k] = (struct partition_facts){.offset = p->committed,
                                                        .records = records,
                                                        .member = p->member + 1,
                                                        .timestamp_age_ms = records ? -1 : 0,
                                                        .age_ms = records ? -1 : 0,
                                                        .still_ms = -1,
                                                        .subscribed = subscribed,
                                                        .is_unreachable = p->committed >= 0 && p->end < 0};

            /* A share group may have acknowledged any of the records after its start offset. */
            if (p->committed >= 0 && !l->facts.is_share)
                l->partitions[k].deleted = next_offset(p) - p->committed;
        }
    }
}

static int16_t progress_code(const void *response) {
    const struct describe_causes_response *r = response;
    return r->progress ? r->progress->error_code : 0;
}

static int keep_progress(struct admin *a, struct group_lag *l,
                         const struct describe_causes_response_progress *progress) {
    l->progress = progress;
    l->reported_ms = clock_mono_ms();

    /* Kafka's requests do not list a partition that has neither an offset nor a member. */
    for (int32_t t = 0; t < progress->topics_n; t++) {
        const struct describe_causes_response_topic *topic = &progress->topics[t];
        for (int32_t i = 0; i < topic->partitions_n; i++) {
            const struct describe_causes_response_partition *p = &topic->partitions[i];
            if (p->offset < 0 && !p->member && !group_partition(a, &l->view, topic->name, p->partition))
                return admin_fail(a, "too many partitions");
        }
    }
    return 0;
}

static int ask_progress(struct admin *a, struct group_lag *l) {
    struct describe_causes_request q;
    struct describe_causes_response r;
    describe_causes_request_init(&q);
    q.group_id = l->view.name;
    int status = admin_call_own(a, &(struct client_call){.key = API_DESCRIBE_CAUSES,
                                                         .target = CLIENT_GROUP,
                                                         .name = l->view.name.s,
                                                         .request = &q,
                                                         .response = &r,
                                                         .arena = &a->arena,
                                                         .error = progress_code});
    if (status) return status == ADMIN_NOT_OFFERED ? 0 : status;
    if (!r.progress || r.progress->error_code == KERR_GROUP_ID_NOT_FOUND) return 0;
    if (r.progress->error_code) return admin_reject(a, l->view.name.s, r.progress->error_code, KSTR_NULL);

    return keep_progress(a, l, r.progress);
}

/* Members and state stay as the view has them, which the words refer to. */
static void take_progress(struct group_lag *l) {
    struct group_facts reported = progress_group_facts(l->progress, l->facts.is_share);
    reported.members = l->facts.members;
    reported.rebalancing = l->facts.rebalancing;
    l->facts = reported;

    for (int32_t t = 0; t < l->progress->topics_n; t++) {
        const struct describe_causes_response_topic *topic = &l->progress->topics[t];
        for (int32_t i = 0; i < topic->partitions_n; i++) {
            const struct describe_causes_response_partition *p = &topic->partitions[i];
            const struct group_partition *at = group_find_partition(&l->view, topic->name, p->partition);
            if (!at) continue;

            struct partition_facts *facts = &l->partitions[at - l->view.partitions];
            /* OffsetFetch answers 0 for an added partition, but that is no commit by which to judge a
             * member. */
            if (p->offset < 0 && !l->facts.is_share) {
                facts->offset = -1;
                facts->deleted = 0;
            }
            progress_take_commit(&l->facts, facts, topic, p);
            facts->is_unreachable = at->end < 0;
        }
    }
}

int lag_of_progress(struct admin *a, const struct list_groups_response_listed_group *group,
                    const struct describe_causes_response_progress *progress, struct group_lag *l) {
    *l = (struct group_lag){.view = {group->group_id, group->group_state, group->group_type},
                            .facts = progress_group_facts(progress, kstr_is(group->group_type, "share")),
                            .progress = progress,
                            .reported_ms = clock_mono_ms()};
    struct group_view *view = &l->view;
    size_t n = 0;
    for (int32_t t = 0; t < progress->topics_n; t++) n += (size_t)progress->topics[t].partitions_n;
    view->members = arena_calloc(&a->arena, (size_t)progress->readers_n + 1, sizeof *view->members);
    view->partitions = arena_calloc(&a->arena, n + 1, sizeof *view->partitions);
    l->partitions = arena_calloc(&a->arena, n + 1, sizeof *l->partitions);
    if (!view->members || !view->partitions || !l->partitions) return admin_fail(a, "too many partitions");

    l->facts.members = view->members_n = progress->readers_n;
    for (int32_t i = 0; i < view->members_n; i++)
        view->members[i] =
            (struct group_member){.client = progress->readers[i].client, .host = progress->readers[i].host};

    for (int32_t t = 0; t < progress->topics_n; t++) {
        const struct describe_causes_response_topic *topic = &progress->topics[t];
        for (int32_t i = 0; i < topic->partitions_n; i++) {
            const struct describe_causes_response_partition *p = &topic->partitions[i];
            int32_t member = p->member > 0 && p->member <= view->members_n ? p->member : 0;
            struct partition_facts *facts = &l->partitions[view->partitions_n];

            *facts = (struct partition_facts){
                .offset = -1, .records = -1, .member = member, .is_unreachable = true};
            progress_take_commit(&l->facts, facts, topic, p);
            view->partitions[view->partitions_n++] = (struct group_partition){
                topic->name, p->partition, .leader = -1,        .committed = p->offset,
                .start = -1, .end = -1,    .member = member - 1};
        }
    }
    return 0;
}

/* For a coordinator that reports no progress. Kafka Streams purges records right after it has committed them,
 * so an offset that was read before the partition's start proves no loss unless it is still the same. */
static int confirm_deleted(struct admin *a, struct group_lag *l) {
    bool any = false;
    for (int32_t i = 0; i < l->view.partitions_n; i++) any |= l->partitions[i].deleted > 0;
    if (!any) return 0;

    struct group_view again = {.name = l->view.name};
    int status = group_ask_committed(a, &again);
    for (int32_t i = 0; !status && i < again.partitions_n; i++) {
        const struct group_partition *now = &again.partitions[i];
        const struct group_partition *then = group_find_partition(&l->view, now->topic, now->partition);
        if (then && then->committed != now->committed) l->partitions[then - l->view.partitions].deleted = 0;
    }
    return status;
}

/* ---- the leaders ---- */

/* 0, or an error of client_do. */
static int ask_leader(struct admin *a, struct question *v, int32_t n, lag_sender *send, void *context) {
    struct describe_causes_request q;
    struct describe_causes_response r;
    describe_causes_request_init(&q);
    q.positions = arena_calloc(&a->arena, (size_t)n, sizeof *q.positions);
    if (!q.positions) return OE_LIMIT;
    q.positions_n = n;
    for (int32_t i = 0; i < n; i++) {
        q.positions[i] = progress_question(&v[i].of->facts, v[i].facts, v[i].of->view.name, v[i].at->topic,
                                           v[i].at->partition);

        /* An older node lists no readers, and takes no -1 for the partition's start. */
        const struct describe_causes_response_progress *reported = v[i].of->progress;
        if (reported && reported->members > reported->readers_n) q.positions[i].offset = next_offset(v[i].at);
    }

    int64_t asked_ms = clock_mono_ms();
    int err = send(context, a, v->at->leader, &q, &r);
    for (int32_t i = 0; !err && i < n && i < r.records_n; i++) {
        const struct describe_causes_response_record *answer = &r.records[i];
        progress_take_answer(&v[i].of->facts, v[i].facts, answer, r.now_ms, asked_ms - v[i].of->reported_ms);
        if (answer->error_code || answer->end_offset < 0) continue;

        v[i].at->committed = v[i].facts->offset;
        v[i].at->start = answer->start_offset;
        v[i].at->end = answer->end_offset;
    }
    return err;
}

/* The smallest fetch gets one batch, whose header has the time. */
static void fetch_next(struct admin *a, struct question *b) {
    struct fetch_request_fetch_partition partition;
    struct fetch_request_fetch_topic topic = {
        .topic = b->at->topic, .partitions = &partition, .partitions_n = 1};
    struct fetch_request q;
    struct fetch_response r;
    struct arena memory;
    fetch_request_init(&q);
    fetch_request_fetch_partition_init(&partition);
    partition.partition = b->at->partition;
    partition.fetch_offset = next_offset(b->at);
    partition.partition_max_bytes = q.max_bytes = 1;
    q.topics = &topic;
    q.topics_n = 1;
    arena_init(&memory, BATCH_MEMORY);
    int err = client_do(a->client, &(struct client_call){.key = API_FETCH,
                                                         .at_most = FETCH_BY_NAME,
                                                         .target = CLIENT_NODE,
                                                         .node = b->at->leader,
                                                         .request = &q,
                                                         .response = &r,
                                                         .arena = &memory,
                                                         .timeout_ms = TIMEOUT_MS});
    const struct fetch_response_partition_data *p =
        !err && r.responses_n == 1 && r.responses[0].partitions_n == 1 ? r.responses[0].partitions : NULL;
    int64_t size = p && !p->error_code && p->records.len >= BATCH_HEADER ? batch_size(p->records.p) : 0;
    if (size > 0 && size <= p->records.len && !batch_check(p->records.p, (size_t)size)) {
        b->facts->age_ms = b->facts->timestamp_age_ms =
            progress_timestamp_age(batch_first_time(p->records.p), clock_wall_ms());
        b->facts->is_marker = batch_magic(p->records.p) == 2 && batch_is_control(p->records.p);
        b->facts->in_transaction = p->last_stable_offset >= 0 &&
                                   p->last_stable_offset <= partition.fetch_offset + b->facts->is_marker &&
                                   p->last_stable_offset < p->high_watermark;
    }
    arena_free(&memory);
}

static int by_leader(const void *x, const void *y) {
    const struct question *a = x, *b = y;
    return (a->at->leader > b->at->leader) - (a->at->leader < b->at->leader);
}

static int by_records(const void *x, const void *y) {
    const struct question *a = x, *b = y;
    return (a->facts->records < b->facts->records) - (a->facts->records > b->facts->records);
}

static void judge(struct group_lag *l) {
    lag_compare_partitions(&l->facts, l->partitions, l->view.partitions_n);
    l->verdict = lag_verdict_of(&l->facts, l->partitions, l->view.partitions_n);
}

/* If a leader does not answer, the ages in its partitions stay unknown. */
int lag_ask_leaders(struct admin *a, struct group_lag *lags, int32_t lags_n, lag_sender *send,
                    void *context) {
    size_t most = 1;
    for (int32_t i = 0; i < lags_n; i++) most += (size_t)lags[i].view.partitions_n;
    struct question *v = arena_calloc(&a->arena, most, sizeof *v);
    int32_t n = 0, left = 0;
    if (!v) return admin_fail(a, "too many partitions");

    for (struct group_lag *l = lags; l < lags + lags_n; l++)
        for (int32_t i = 0; i < l->view.partitions_n; i++) {
            struct question q = {l, &l->view.partitions[i], &l->partitions[i]};
            if (q.at->leader >= 0 && (q.facts->reported || q.facts->records > 0)) v[n++] = q;
        }

    qsort(v, (size_t)n, sizeof *v, by_leader);
    for (int32_t i = 0, end; i < n; i = end) {
        for (end = i; end < n && end - i < POSITIONS_A_REQUEST && v[end].at->leader == v[i].at->leader;)
            end++;
        if (ask_leader(a, v + i, end - i, send, context) != OE_UNSUPPORTED) continue;
        memmove(v + left, v + i, (size_t)(end - i) * sizeof *v);
        left += end - i;
    }

    qsort(v, (size_t)left, sizeof *v, by_records);
    for (int32_t i = 0; i < left && i < FETCHED_MAX && v[i].facts->records > 0; i++) fetch_next(a, &v[i]);
    for (int32_t i = 0; i < lags_n; i++) judge(&lags[i]);
    return 0;
}

/* ---- groups that are shown ---- */

struct shown_groups {
    struct group_lag *lags;
    int32_t n;
};

/* The groups' ages by timestamps are shown, so all headers are read. A leader that has reported no end is not
 * waited for again. */
static int send_for_shown(void *context, struct admin *a, int32_t node, const void *request, void *response) {
    const struct shown_groups *shown = context;
    const struct describe_causes_request *q = request;
    bool has_answered = false;
    for (const struct group_lag *l = shown->lags; l < shown->lags + shown->n; l++)
        for (int32_t i = 0; i < l->view.partitions_n; i++)
            has_answered |= l->view.partitions[i].leader == node && l->view.partitions[i].end >= 0;
    if (!has_answered) return OE_TIMEOUT;

    for (int32_t i = 0; i < q->positions_n; i++) q->positions[i].header_after_ms = 0;
    return admin_send_node(a, node, 0, API_DESCRIBE_CAUSES, q, response);
}

static int ask_leaders_of_shown(struct admin *a, struct group_lag *lags, int32_t n) {
    return lag_ask_leaders(a, lags, n, send_for_shown, &(struct shown_groups){lags, n});
}

/* The events of the brokers that have been asked. A list in the admin's arena. */
struct broker_events {
    struct broker_events *next;
    int32_t node;
    struct describe_causes_response response;
};

/* Asks each broker once. One that does not answer has no events. NULL: the arena is full. */
static const struct describe_causes_response *events_of(struct admin *a, struct broker_events **known,
                                                        int32_t node) {
    for (const struct broker_events *events = *known; events; events = events->next)
        if (events->node == node) return &events->response;

    struct broker_events *events = arena_calloc(&a->arena, 1, sizeof *events);
    if (!events) return NULL;
    *events = (struct broker_events){*known, node};
    *known = events;

    struct describe_causes_request q;
    describe_causes_request_init(&q);
    q.chapters = LAG_OBSTACLE_CHAPTERS;
    if (admin_send_node(a, node, TIMEOUT_MS, API_DESCRIBE_CAUSES, &q, &events->response))
        events->response.events_n = 0;
    return &events->response;
}

/* The leader refuses or delays fetches, and the coordinator commits. */
static void ask_obstacle(struct admin *a, struct group_lag *l, int32_t coordinator,
                         struct broker_events **known) {
    if (!l->progress || !lag_may_have_obstacle(l)) return;

    int32_t nodes[] = {coordinator, l->view.partitions[l->verdict.worst].leader};
    for (int i = nodes[0] == nodes[1]; i < 2 && !l->obstacle; i++) {
        const struct describe_causes_response *events = events_of(a, known, nodes[i]);
        if (events) lag_find_obstacle(a, l, events);
    }
}

/* The view has its offsets and ends. */
static int gather_facts(struct admin *a, struct group_lag *l) {
    l->partitions = arena_calloc(&a->arena, (size_t)l->view.partitions_n + 1, sizeof *l->partitions);
    if (!l->partitions) return admin_fail(a, "too many partitions");

    take_view(l);
    if (!l->progress) return confirm_deleted(a, l);
    take_progress(l);
    return 0;
}

int lag_ask(struct admin *a, const char *group, struct group_lag *l, bool *missing) {
    *l = (struct group_lag){.verdict.worst = -1};
    int status = group_ask(a, group, &l->view, missing);
    if (status || *missing) return status;

    status =
        kstr_is(l->view.type, "share") ? share_ask_starts(a, &l->view) : group_ask_committed(a, &l->view);
    if (!status) status = ask_progress(a, l);
    if (!status) status = group_ask_ends(a, &l->view);
    if (!status) status = gather_facts(a, l);
    if (!status) status = ask_leaders_of_shown(a, l, 1);
    if (!status) ask_obstacle(a, l, client_coordinator(a->client), &(struct broker_events *){NULL});
    return status;
}

/* ---- a batch of groups that are shown ---- */

struct lag_batch {
    struct group_batch *batch;
    struct group_lag *lags; /* in the order of its groups */
};

static void ask_progress_of_run(const struct group_run *run, void *context) {
    const struct lag_batch *all = context;
    struct describe_causes_request q;
    struct describe_causes_response r;
    describe_causes_request_init(&q);
    q.group_ids = run->names;
    q.group_ids_n = run->n;
    int err = group_run_send(run, API_DESCRIBE_CAUSES, 0, &q, &r);

    for (int32_t i = 0; i < run->n; i++) {
        struct batched_group *group = run->groups[i];
        group->is_answered = err == OE_UNSUPPORTED; /* Apache Kafka reports no progress */
        if (err || r.progresses_n != run->n || r.progresses[i].error_code) continue;

        struct group_lag *l = &all->lags[group - all->batch->groups];
        l->view = group->view;
        group->is_answered = !keep_progress(run->admin, l, &r.progresses[i]);
        group->view = l->view; /* it may have more partitions */
    }
}

void lag_ask_batch(struct group_batch *batch, struct group_lag *lags) {
    struct admin *a = &batch->admin;
    for (int32_t i = 0; i < batch->n; i++) lags[i] = (struct group_lag){.verdict.worst = -1};
    group_batch_ask_runs(batch, ask_progress_of_run, &(struct lag_batch){batch, lags});
    group_batch_ask_ends(batch);

    bool has_all_progress = true;
    for (int32_t i = 0; i < batch->n; i++) {
        struct batched_group *group = &batch->groups[i];
        lags[i].view = group->view;
        lags[i].view.name = kstr_of(admin_cstr(a, group->view.name));
        if (group->is_answered) group->is_answered = !gather_facts(a, &lags[i]);

        if (group->is_answered)
            has_all_progress &= lags[i].progress != NULL;
        else
            lags[i] = (struct group_lag){.verdict.worst = -1};
    }

    /* Apache Kafka tells an age only for a fetch, and each group has its own allowance of those. */
    int32_t step = has_all_progress ? batch->n : 1;
    for (int32_t first = 0; first < batch->n; first += step)
        if (ask_leaders_of_shown(a, lags + first, step))
            for (int32_t i = first; i < first + step; i++) batch->groups[i].is_answered = false;

    struct broker_events *known = NULL;
    for (int32_t i = 0; i < batch->n; i++)
        if (batch->groups[i].is_answered) ask_obstacle(a, &lags[i], batch->groups[i].coordinator, &known);
}

/* ---- about a lag ---- */

void lag_ask_transaction(struct admin *a, struct group_lag *l) {
    int32_t worst = l->verdict.worst;
    if (worst < 0 || !l->partitions[worst].in_transaction) return;

    const struct group_partition *p = &l->view.partitions[worst];
    l->held_back = held_back_ask(a, admin_cstr(a, p->topic), p->partition);
}

int64_t lag_records(const struct group_lag *l) {
    const struct lag_verdict *v = &l->verdict;
    return v->unreachable || (v->unknown && v->unknown == v->added) ? -1 : v->records;
}

void lag_compare(struct group_lag *l, const struct group_lag *earlier, int64_t ms) {
    if (ms < l->facts.stall_threshold_ms) l->facts.stall_threshold_ms = ms;

    for (int32_t i = 0; i < l->view.partitions_n; i++) {
        const struct group_partition *now = &l->view.partitions[i];
        const struct group_partition *then = group_find_partition(&earlier->view, now->topic, now->partition);
        if (!then || l->partitions[i].still_ms >= 0) continue;
        l->partitions[i].still_ms = then->committed == now->committed ? ms : 0;
        l->partitions[i].from_outside = !earlier->facts.members && now->committed > then->committed;
        l->partitions[i].was_in_backlog =
            earlier->partitions[then - earlier->view.partitions].age_ms >= l->facts.stall_threshold_ms;
    }

    judge(l);
}

struct loss_account lag_topic_losses(const struct group_lag *l, struct kstr topic) {
    struct loss_account sum = {0};
    for (int32_t i = 0; i < l->view.partitions_n; i++) {
        if (!kstr_equal(l->view.partitions[i].topic, topic)) continue;

        struct loss_account one = lag_losses(&l->facts, &l->partitions[i], l->view.partitions[i].partition);
        loss_account_merge(&sum, &one);
    }
    return sum;
}
