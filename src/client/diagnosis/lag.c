/* Gathers the facts that kafka/wire/cause.h judges. Kafka's requests give members, offsets and ends.
 * DescribeCauses adds when the offsets moved (the coordinator) and when the next records were written (the
 * leaders).
 *
 * A loss that the group has moved past needs both: the leader tells that a consumer has asked for deleted
 * records, and the coordinator that this group's offset jumped over them afterwards. */
#include "client/diagnosis/lag.h"

#include <stdlib.h>

#include "api/describe_causes.h"
#include "api/fetch.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "client/admin/groups/shares.h"
#include "client/admin/send.h"
#include "client/diagnosis/held_back.h"
#include "kafka/record/batch.h"
#include "kafka/wire/kerr.h"

enum { FETCHED_MAX = 32, FETCH_BY_NAME = 12, PATIENCE_MS = 2000, ROUNDING_MS = 2, BATCH_MEMORY = 256 << 20 };

/* A record that its leader is asked about. */
struct question {
    const struct group_partition *at;
    struct partition_facts *facts;
    struct commits *commits;
    bool is_last_read; /* otherwise it is the next one to read */
};

/* What is known of a partition's commits while the facts are gathered. */
struct commits {
    const struct describe_causes_response_partition *told; /* by the coordinator; may be NULL */
    int64_t told_ms;                                       /* monotonic: when its answer came */
    bool was_in_backlog;                                   /* the last one was for an old record */
};

static int64_t next_offset(const struct group_partition *p) {
    return p->committed > p->start ? p->committed : p->start;
}

static int64_t age_of(int64_t timestamp, int64_t now) {
    return timestamp < 0 ? -1 : timestamp < now ? now - timestamp : 0;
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
                                    .awake_ms = -1,
                                    .left_ms = -1,
                                    .rebalanced_ms = -1,
                                    .patience_ms = CAUSE_PATIENCE_MS};
    for (int32_t i = 0; i < g->partitions_n; i++) l->facts.has_offsets |= g->partitions[i].committed >= 0;
    l->facts.has_offsets |= kstr_is(g->type, "share"); /* its members commit nothing */
    for (int32_t i = 0, end; i < g->partitions_n; i = end) {
        bool subscribed = l->facts.rebalancing;
        for (end = i; end < g->partitions_n && kstr_equal(g->partitions[end].topic, g->partitions[i].topic);)
            subscribed |= g->partitions[end++].member >= 0;
        for (int32_t k = i; k < end; k++) {
            const struct group_partition *p = &g->partitions[k];
            int64_t records = group_partition_lag(p);
            if (!l->facts.has_offsets && p->start >= 0 && p->end >= 0) records = p->end - p->start;
            l->partitions[k] = (struct partition_facts){.records = records,
                                                        .age_ms = records ? -1 : 0,
                                                        .still_ms = -1,
                                                        .subscribed = subscribed,
                                                        .is_unreachable = p->committed >= 0 && p->end < 0};

            /* A share group may have acknowledged any of the records after its start offset. */
            if (p->committed >= 0 && !kstr_is(g->type, "share"))
                l->partitions[k].deleted = next_offset(p) - p->committed;
        }
    }
}

static int16_t progress_code(const void *response) {
    const struct describe_causes_response *r = response;
    return r->progress ? r->progress->error_code : 0;
}

static int ask_progress(struct admin *a, struct group_lag *l, struct commits *commits) {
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

    /* Members and state stay as the view has them, which the words refer to. */
    struct group_facts told = group_facts_of(r.progress);
    told.members = l->facts.members;
    told.rebalancing = l->facts.rebalancing;
    told.has_offsets = l->facts.has_offsets;
    l->facts = told;
    l->progress = r.progress;

    int64_t now = clock_mono_ms();
    for (int32_t t = 0; t < r.progress->topics_n; t++)
        for (int32_t i = 0; i < r.progress->topics[t].partitions_n; i++) {
            const struct describe_causes_response_topic *topic = &r.progress->topics[t];
            const struct describe_causes_response_partition *p = &topic->partitions[i];
            const struct group_partition *at = group_find_partition(&l->view, topic->name, p->partition);
            if (!at) continue;
            struct partition_facts *f = &l->partitions[at - l->view.partitions];
            f->subscribed = topic->subscribed;
            f->was_unsubscribed = topic->was_unsubscribed;
            f->still_ms = p->still_ms;
            f->from_outside = p->from_outside;
            if (p->offset != at->committed) f->deleted = 0; /* it has just committed */
            commits[at - l->view.partitions] = (struct commits){.told = p, .told_ms = now};
        }
    return 0;
}

/* For a coordinator that tells no progress. Kafka Streams purges records right after it has committed them,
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

/* asked_ms: monotonic, when the leader was asked. The clocks of the two nodes play no part. */
static void take_missed_reads(const struct question *q, const struct describe_causes_response_record *r,
                              int64_t asked_ms) {
    for (int32_t i = 0; i < r->missed_reads_n; i++)
        q->facts->was_missed |= r->missed_reads[i].offset >= q->at->committed;

    for (int32_t k = 0; q->commits->told && k < q->commits->told->jumps_n; k++) {
        const struct describe_causes_response_jump *jump = &q->commits->told->jumps[k];
        int64_t jumped_ms = q->commits->told_ms - jump->ago_ms + ROUNDING_MS, most = 0;

        for (int32_t i = 0; i < r->missed_reads_n; i++) {
            const struct describe_causes_response_missed_read *m = &r->missed_reads[i];
            bool is_passed = jump->first_offset <= m->offset && m->log_start_offset <= jump->end_offset;
            if (is_passed && asked_ms - m->ago_ms <= jumped_ms && m->log_start_offset - m->offset > most)
                most = m->log_start_offset - m->offset;
        }
        q->facts->passed += most;
    }
}

/* 0, or an error of client_do. */
static int ask_leader(struct admin *a, struct question *v, int32_t n, int64_t patience_ms) {
    struct describe_causes_request q;
    struct describe_causes_response r;
    describe_causes_request_init(&q);
    q.positions = arena_calloc(&a->arena, (size_t)n, sizeof *q.positions);
    if (!q.positions) return OE_LIMIT;
    for (; q.positions_n < n; q.positions_n++) {
        const struct group_partition *p = v[q.positions_n].at;
        q.positions[q.positions_n] = (struct describe_causes_request_position){
            .topic = p->topic,
            .partition = p->partition,
            .offset = next_offset(p) - v[q.positions_n].is_last_read};
    }

    int64_t asked_ms = clock_mono_ms();
    int err = admin_send_node(a, v->at->leader, 0, API_DESCRIBE_CAUSES, &q, &r);
    for (int32_t i = 0; !err && i < n && i < r.records_n; i++) {
        int64_t age_ms = age_of(r.records[i].timestamp, r.now_ms);
        if (v[i].is_last_read) {
            v[i].commits->was_in_backlog = age_ms - v[i].facts->still_ms >= patience_ms;
            continue;
        }

        take_missed_reads(&v[i], &r.records[i], asked_ms);
        if (v[i].facts->records <= 0) continue;
        v[i].facts->age_ms = age_ms;
        v[i].facts->is_marker = r.records[i].is_marker;
        v[i].facts->is_rest_aborted = r.records[i].is_rest_aborted;
        v[i].facts->in_transaction = r.records[i].in_transaction;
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
                                                         .timeout_ms = PATIENCE_MS});
    const struct fetch_response_partition_data *p =
        !err && r.responses_n == 1 && r.responses[0].partitions_n == 1 ? r.responses[0].partitions : NULL;
    int64_t size = p && !p->error_code && p->records.len >= BATCH_HEADER ? batch_size(p->records.p) : 0;
    if (size > 0 && size <= p->records.len && !batch_check(p->records.p, (size_t)size)) {
        b->facts->age_ms = age_of(batch_first_time(p->records.p), clock_wall_ms());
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

static bool any_stands_still(const struct group_lag *l) {
    for (int32_t i = 0; i < l->view.partitions_n; i++)
        if (l->partitions[i].records > 0 && l->partitions[i].still_ms >= l->facts.patience_ms) return true;
    return false;
}

/* If a leader does not answer, the ages in its partitions stay unknown. */
static int ask_leaders(struct admin *a, struct group_lag *l, struct commits *commits) {
    struct question *v = arena_calloc(&a->arena, 2 * (size_t)l->view.partitions_n + 1, sizeof *v);
    int32_t n = 0, left = 0;
    if (!v) return admin_fail(a, "too many partitions");

    bool may_be_stuck = any_stands_still(l);
    for (int32_t i = 0; i < l->view.partitions_n; i++) {
        struct question q = {&l->view.partitions[i], &l->partitions[i], &commits[i]};
        if (q.facts->records < 0 || (!q.facts->records && !q.commits->told)) continue;
        v[n++] = q;
        q.is_last_read = true;
        if (may_be_stuck && q.at->committed > q.at->start) v[n++] = q;
    }

    qsort(v, (size_t)n, sizeof *v, by_leader);
    for (int32_t i = 0, end; i < n; i = end) {
        for (end = i; end < n && v[end].at->leader == v[i].at->leader;) end++;
        if (ask_leader(a, v + i, end - i, l->facts.patience_ms) != OE_UNSUPPORTED) continue;
        memmove(v + left, v + i, (size_t)(end - i) * sizeof *v);
        left += end - i;
    }
    qsort(v, (size_t)left, sizeof *v, by_records);
    for (int32_t i = 0; i < left && i < FETCHED_MAX && v[i].facts->records > 0; i++) fetch_next(a, &v[i]);
    return 0;
}

/* ---- the verdict ---- */

/* Tells each partition when its consumer last committed in a backlog. Partitions that are assigned to no
 * member count as those of one consumer. */
static void find_other_backlogs(struct group_lag *l, const struct commits *commits) {
    int64_t *still_ms = xcalloc((size_t)l->view.members_n + 1, sizeof *still_ms); /* by member, from -1 on */
    for (int32_t i = 0; i <= l->view.members_n; i++) still_ms[i] = INT64_MAX;

    for (int32_t i = 0; i < l->view.partitions_n; i++) {
        const struct partition_facts *p = &l->partitions[i];
        int64_t *least = &still_ms[l->view.partitions[i].member + 1];
        bool is_backlog = p->age_ms >= l->facts.patience_ms || commits[i].was_in_backlog;
        if (is_backlog && p->still_ms >= 0 && p->still_ms < *least) *least = p->still_ms;
    }

    for (int32_t i = 0; i < l->view.partitions_n; i++) {
        struct partition_facts *p = &l->partitions[i];
        p->other_still_ms = still_ms[l->view.partitions[i].member + 1];
        p->has_other_backlog = p->other_still_ms < p->still_ms;
    }
    free(still_ms);
}

static void judge(struct group_lag *l, const struct commits *commits) {
    find_other_backlogs(l, commits);
    l->verdict = lag_verdict_begin(&l->facts);
    for (int32_t i = 0; i < l->view.partitions_n; i++)
        lag_verdict_add(&l->verdict, &l->facts, &l->partitions[i]);
}

int lag_ask(struct admin *a, const char *group, struct group_lag *l, bool *missing) {
    *l = (struct group_lag){.verdict.worst = -1};
    int status = group_ask(a, group, &l->view, missing);
    if (status || *missing) return status;
    status =
        kstr_is(l->view.type, "share") ? share_ask_starts(a, &l->view) : group_ask_committed(a, &l->view);
    if (!status) status = group_ask_ends(a, &l->view);
    if (status) return status;
    l->partitions = arena_calloc(&a->arena, (size_t)l->view.partitions_n + 1, sizeof *l->partitions);
    struct commits *commits = arena_calloc(&a->arena, (size_t)l->view.partitions_n + 1, sizeof *commits);
    if (!l->partitions || !commits) return admin_fail(a, "too many partitions");

    take_view(l);
    status = ask_progress(a, l, commits);
    if (!status && !l->progress) status = confirm_deleted(a, l);
    if (!status) status = ask_leaders(a, l, commits);
    if (!status) judge(l, commits);
    return status;
}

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
    if (ms < l->facts.patience_ms) l->facts.patience_ms = ms;
    struct commits *commits = xcalloc((size_t)l->view.partitions_n + 1, sizeof *commits);

    for (int32_t i = 0; i < l->view.partitions_n; i++) {
        const struct group_partition *now = &l->view.partitions[i];
        const struct group_partition *then = group_find_partition(&earlier->view, now->topic, now->partition);
        if (!then || l->partitions[i].still_ms >= 0) continue;
        l->partitions[i].still_ms = then->committed == now->committed ? ms : 0;
        l->partitions[i].from_outside = !earlier->facts.members && now->committed > then->committed;
        commits[i].was_in_backlog =
            earlier->partitions[then - earlier->view.partitions].age_ms >= l->facts.patience_ms;
    }

    judge(l, commits);
    free(commits);
}
