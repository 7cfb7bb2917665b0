#include "client/admin/groups/reset.h"

#include "client/admin/groups/commit.h"
#include "base/err.h"
#include "kafka/wire/kerr.h"

/* ---- the plan ---- */

void reset_place(const struct group_view *g, struct group_reset *p, int32_t i, int64_t wanted) {
    const struct group_partition *partition = &g->partitions[i];
    p->wanted[i] = p->to[i] = wanted;
    if (p->to[i] < partition->start) p->to[i] = partition->start;
    if (p->to[i] > partition->end) p->to[i] = partition->end;
}

static int plan_by_time(struct admin *a, const struct group_view *g, struct group_reset *p) {
    struct offset_at *q = arena_calloc(&a->arena, (size_t)g->partitions_n + 1, sizeof *q);
    if (!q) return admin_fail(a, "too many partitions");

    /* To ListOffsets a negative number is no time: -1 asks for the end of the log. */
    int64_t since_ms = p->value < 0 ? 0 : p->value;
    for (int32_t i = 0; i < g->partitions_n; i++)
        q[i] = (struct offset_at){.topic = g->partitions[i].topic,
                                  .partition = g->partitions[i].partition,
                                  .leader = g->partitions[i].leader,
                                  .timestamp = since_ms};
    int status = offsets_ask(a, q, g->partitions_n, false);

    for (int32_t i = 0; i < g->partitions_n && !status; i++) {
        /* A search that has failed, as in remote storage, must not pass for one that has found no record: the
         * end would skip existing records. */
        if (q[i].error)
            return admin_reject(
                a, arena_printf(&a->arena, "%.*s-%d", q[i].topic.len, q[i].topic.s, q[i].partition),
                q[i].error, KSTR_NULL);
        reset_place(g, p, i, q[i].offset);
        if (q[i].offset < 0) p->to[i] = g->partitions[i].end;
    }
    return status;
}

/* For all targets but a time. */
static int64_t wanted_offset(const struct group_reset *p, const struct group_partition *partition) {
    int64_t committed = partition->committed;
    switch (p->target) {
    case RESET_TO_EARLIEST: return partition->start;
    case RESET_TO_OFFSET: return p->value;
    case RESET_TO_SHIFT: return p->value > INT64_MAX - committed ? INT64_MAX : committed + p->value;
    case RESET_TO_CURRENT: return committed < 0 ? partition->end : committed;
    default: return partition->end;
    }
}

int reset_plan(struct admin *a, const struct group_view *g, struct group_reset *p) {
    p->wanted = arena_calloc(&a->arena, (size_t)g->partitions_n + 1, sizeof *p->wanted);
    p->to = arena_calloc(&a->arena, (size_t)g->partitions_n + 1, sizeof *p->to);
    if (!p->wanted || !p->to) return admin_fail(a, "too many partitions");

    for (int32_t i = 0; i < g->partitions_n; i++) {
        const struct group_partition *k = &g->partitions[i];
        /* The plan would be offset -1, and to commit that makes the group forget where it was. */
        if (k->end < 0 || k->start < 0)
            return admin_fail(a, "%.*s-%d: cannot get its offsets; the partition may have no leader",
                              k->topic.len, k->topic.s, k->partition);
        if (p->target == RESET_TO_SHIFT && k->committed < 0)
            return admin_fail(a, "%.*s-%d: the group has no offset to shift; use --to", k->topic.len,
                              k->topic.s, k->partition);
    }
    if (p->target == RESET_TO_TIME) return plan_by_time(a, g, p);

    for (int32_t i = 0; i < g->partitions_n; i++) {
        reset_place(g, p, i, wanted_offset(p, &g->partitions[i]));
        if (p->target == RESET_TO_CURRENT) p->to[i] = p->wanted[i];
    }
    return 0;
}

/* ---- the change ---- */

static int fill_commit(struct admin *a, const struct group_view *g, const int64_t *offsets,
                       struct offset_commit_request *q) {
    offset_commit_request_init(q);
    q->group_id = g->name;
    q->topics = arena_calloc(&a->arena, (size_t)g->partitions_n, sizeof *q->topics);
    struct offset_commit_request_offset_commit_request_partition *to =
        arena_calloc(&a->arena, (size_t)g->partitions_n, sizeof *to);
    if (!q->topics || !to) return OE_LIMIT;
    struct offset_commit_request_offset_commit_request_topic *t = NULL;
    for (int32_t i = 0; i < g->partitions_n; i++, to++) {
        if (!t || !kstr_equal(t->name, g->partitions[i].topic)) {
            t = &q->topics[q->topics_n++];
            *t = (struct offset_commit_request_offset_commit_request_topic){.name = g->partitions[i].topic,
                                                                            .partitions = to};
        }
        offset_commit_request_offset_commit_request_partition_init(to);
        to->partition_index = g->partitions[i].partition;
        to->committed_offset = offsets[i];
        t->partitions_n++;
    }
    return 0;
}

int group_commit(struct admin *a, const struct group_view *g, const int64_t *to, int16_t *code) {
    struct offset_commit_request q;
    *code = 0;
    if (fill_commit(a, g, to, &q)) return admin_fail(a, "too many partitions");
    return group_send_commits(a, &q, code);
}

int reset_execute(struct admin *a, const struct group_view *g, const struct group_reset *p) {
    int16_t code;
    int status = group_commit(a, g, p->to, &code);
    if (status || !code) return status;
    if (code == KERR_UNKNOWN_MEMBER_ID || code == KERR_STALE_MEMBER_EPOCH)
        return admin_fail(a, "%s has active members; stop them first", g->name.s);
    return admin_reject(a, g->name.s, code, KSTR_NULL);
}

int16_t group_commit_error(const void *response) {
    const struct offset_commit_response *r = response;
    for (int32_t t = 0; t < r->topics_n; t++)
        for (int32_t i = 0; i < r->topics[t].partitions_n; i++)
            if (r->topics[t].partitions[i].error_code) return r->topics[t].partitions[i].error_code;
    return 0;
}
