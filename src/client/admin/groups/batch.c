/* Kafka answers for several groups in any order, so answers are matched by name. */
#include "client/admin/groups/batch.h"

#include <stdlib.h>

#include "api/find_coordinator.h"
#include "api/share_group_describe.h"
#include "base/assert.h"
#include "base/mem.h"
#include "base/sort.h"
#include "client/admin/groups/answers.h"
#include "client/admin/groups/shares.h"

/* A coordinator that has failed is not waited for long: asking about one group finds its successor. */
enum { TIMEOUT_MS = 3000 };

typedef struct list_groups_response_listed_group listed;

static int by_members_and_name(const void *x, const void *y) {
    const listed *a = x, *b = y;
    int order = kstr_is(a->group_state, "Empty") - kstr_is(b->group_state, "Empty");
    return order ? order : kstr_compare(a->group_id, b->group_id);
}

void groups_put_members_first(listed *groups, int32_t n) {
    if (n) qsort(groups, (size_t)n, sizeof *groups, by_members_and_name);
}

/* ---- coordinators ---- */

static int send_once(struct admin *a, struct client_call call) {
    call.arena = &a->arena;
    call.timeout_ms = a->timeout_ms < TIMEOUT_MS ? a->timeout_ms : TIMEOUT_MS;
    return client_do(a->client, &call);
}

static void find_coordinators(struct group_batch *batch) {
    struct kstr names[GROUP_BATCH_MAX];
    for (int32_t i = 0; i < batch->n; i++) names[i] = batch->groups[i].view.name;

    /* Before version 4, the response has no list, and so every group is left unanswered. */
    struct find_coordinator_request request = {
        .key = names[0], .coordinator_keys = names, .coordinator_keys_n = batch->n};
    struct find_coordinator_response response;
    struct client_call call = {.key = API_FIND_COORDINATOR, .request = &request, .response = &response};
    if (send_once(&batch->admin, call)) return;

    sort_by(response.coordinators, response.coordinators_n, key);
    for (struct batched_group *group = batch->groups; group < batch->groups + batch->n; group++) {
        const struct find_coordinator_response_coordinator *found =
            sorted_find(response.coordinators, response.coordinators_n, key, group->view.name);
        group->is_answered = found && !found->error_code;
        if (group->is_answered) group->coordinator = found->node_id;
    }
}

static int compare_runs(const struct batched_group *a, const struct batched_group *b) {
    int order = compare_numbers(a->coordinator, b->coordinator);
    return order ? order : kstr_compare(a->listed->group_type, b->listed->group_type);
}

static int by_run_and_name(const void *x, const void *y) {
    const struct batched_group *a = *(struct batched_group *const *)x, *b = *(struct batched_group *const *)y;
    int order = compare_runs(a, b);
    return order ? order : kstr_compare(a->view.name, b->view.name);
}

void group_batch_ask_runs(struct group_batch *batch, void (*ask)(const struct group_run *run, void *context),
                          void *context) {
    struct batched_group *sorted[GROUP_BATCH_MAX];
    struct kstr names[GROUP_BATCH_MAX];
    int32_t n = 0;
    for (int32_t i = 0; i < batch->n; i++)
        if (batch->groups[i].is_answered) sorted[n++] = &batch->groups[i];
    qsort(sorted, (size_t)n, sizeof(struct batched_group *), by_run_and_name);

    for (int32_t first = 0, end; first < n; first = end) {
        for (end = first; end < n && !compare_runs(sorted[first], sorted[end]); end++) {
            names[end] = sorted[end]->view.name;
            sorted[end]->is_answered = false;
        }
        ask(&(struct group_run){&batch->admin, sorted + first, names + first, end - first}, context);
    }
}

int group_run_send(const struct group_run *run, int16_t key, int16_t at_most, const void *request,
                   void *response) {
    return send_once(run->admin, (struct client_call){.key = key,
                                                      .at_most = at_most,
                                                      .target = CLIENT_NODE,
                                                      .node = run->groups[0]->coordinator,
                                                      .request = request,
                                                      .response = response});
}

static bool has_type(const struct group_run *run, const char *type) {
    return kstr_is(run->groups[0]->listed->group_type, type);
}

/* The group that a part of a response is about. NULL: that part is an error, or about no group of the run. */
static struct batched_group *find_answered(const struct group_run *run, struct kstr name, int16_t code) {
    const struct kstr *found = sorted_find_value(run->names, run->n, name);
    return found && !code ? run->groups[found - run->names] : NULL;
}

/* ---- members ---- */

static void describe_classic(const struct group_run *run) {
    struct describe_groups_request request = {.groups = run->names, .groups_n = run->n};
    struct describe_groups_response response;
    if (group_run_send(run, API_DESCRIBE_GROUPS, 0, &request, &response)) return;

    for (int32_t i = 0; i < response.groups_n; i++) {
        const struct describe_groups_response_described_group *answer = &response.groups[i];
        struct batched_group *group = find_answered(run, answer->group_id, answer->error_code);
        if (group && !kstr_is(answer->group_state, "Dead"))
            group->is_answered = !group_keep_classic(run->admin, &group->view, answer);
    }
}

static void describe_modern(const struct group_run *run, int16_t key) {
    struct group_describe_request request;
    struct group_describe_response response;
    group_describe_request_init(&request);
    request.group_ids = run->names;
    request.group_ids_n = run->n;
    if (group_run_send(run, key, 0, &request, &response)) return;

    for (int32_t i = 0; i < response.groups_n; i++) {
        const struct group_describe_response_described_group *answer = &response.groups[i];
        struct batched_group *group = find_answered(run, answer->group_id, answer->error_code);
        if (!group) continue;

        if (key == API_STREAMS_GROUP_DESCRIBE)
            group->is_answered = !group_keep_streams(run->admin, &group->view, answer);
        else
            group->is_answered =
                !group_keep_described(run->admin, &group->view, key == API_SHARE_GROUP_DESCRIBE, answer);
    }
}

static void ask_members(const struct group_run *run, void *context) {
    if (has_type(run, "consumer"))
        describe_modern(run, API_CONSUMER_GROUP_DESCRIBE);
    else if (has_type(run, "share"))
        describe_modern(run, API_SHARE_GROUP_DESCRIBE);
    else if (has_type(run, "streams"))
        describe_modern(run, API_STREAMS_GROUP_DESCRIBE);
    else
        describe_classic(run);
}

/* ---- offsets ---- */

static void ask_committed(const struct group_run *run) {
    /* Before version 8, the request is about one group, and the response has no list. */
    struct offset_fetch_request request = {.group_id = run->names[0], .topics_n = -1, .groups_n = run->n};
    struct offset_fetch_response response;
    request.groups = arena_calloc(&run->admin->arena, (size_t)run->n, sizeof *request.groups);
    if (!request.groups) return;

    for (int32_t i = 0; i < run->n; i++) {
        offset_fetch_request_offset_fetch_request_group_init(&request.groups[i]);
        request.groups[i].group_id = run->names[i];
        request.groups[i].topics_n = -1; /* all */
    }
    if (group_run_send(run, API_OFFSET_FETCH, OFFSET_FETCH_BY_NAME, &request, &response)) return;

    for (int32_t i = 0; i < response.groups_n; i++) {
        struct batched_group *group =
            find_answered(run, response.groups[i].group_id, response.groups[i].error_code);
        if (group) group->is_answered = !group_keep_offsets(run->admin, &group->view, &response.groups[i]);
    }
}

static void ask_share_starts(const struct group_run *run, bool wants_beginnings) {
    struct describe_share_group_offsets_request request = {.groups_n = run->n};
    struct describe_share_group_offsets_response response;
    request.groups = arena_calloc(&run->admin->arena, (size_t)run->n, sizeof *request.groups);
    if (!request.groups) return;

    for (int32_t i = 0; i < run->n; i++)
        request.groups[i] = (typeof(*request.groups)){.group_id = run->names[i], .topics_n = -1};
    if (group_run_send(run, API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, &request, &response)) return;

    for (int32_t i = 0; i < response.groups_n; i++) {
        struct batched_group *group =
            find_answered(run, response.groups[i].group_id, response.groups[i].error_code);
        if (group)
            group->is_answered =
                !share_keep_starts(run->admin, &group->view, wants_beginnings, &response.groups[i]);
    }
}

static void ask_offsets(const struct group_run *run, void *context) {
    if (has_type(run, "share"))
        ask_share_starts(run, false);
    else
        ask_committed(run);
}

static void ask_positions(const struct group_run *run, void *context) { ask_share_starts(run, true); }

/* ---- ends ---- */

/* Makes a view with each partition that any answered group has. false: the arena is full. */
static bool unite_partitions(struct group_batch *batch, struct group_view *all) {
    size_t most = 1;
    for (int32_t i = 0; i < batch->n; i++) most += (size_t)batch->groups[i].view.partitions_n;
    *all =
        (struct group_view){.partitions = arena_calloc(&batch->admin.arena, most, sizeof *all->partitions)};
    if (!all->partitions) return false;

    for (const struct batched_group *group = batch->groups; group < batch->groups + batch->n; group++)
        for (int32_t i = 0; group->is_answered && i < group->view.partitions_n; i++)
            all->partitions[all->partitions_n++] = group->view.partitions[i];
    group_sort(all);

    int32_t kept = 0;
    for (const struct group_partition *p = all->partitions; p < all->partitions + all->partitions_n; p++) {
        const struct group_partition *last = kept ? &all->partitions[kept - 1] : NULL;
        if (!last || last->partition != p->partition || !kstr_equal(last->topic, p->topic))
            all->partitions[kept++] = *p;
    }
    all->partitions_n = kept;
    return true;
}

void group_batch_ask_ends(struct group_batch *batch) {
    struct group_view all;
    bool has_ends = unite_partitions(batch, &all) && !group_ask_ends(&batch->admin, &all);

    for (struct batched_group *group = batch->groups; group < batch->groups + batch->n; group++) {
        group->is_answered &= has_ends;
        if (!group->is_answered) continue;

        group_sort(&group->view);
        for (int32_t i = 0; i < group->view.partitions_n; i++) {
            struct group_partition *p = &group->view.partitions[i];
            const struct group_partition *asked = group_find_partition(&all, p->topic, p->partition);
            ASSERT(asked);
            p->leader = asked->leader;
            p->start = asked->start;
            p->end = asked->end;
        }
    }
}

/* ---- a batch ---- */

void group_batch_ask(struct group_batch *batch, const struct admin *a, const listed *groups, int32_t n,
                     unsigned facts) {
    ASSERT(n > 0 && n <= GROUP_BATCH_MAX);
    *batch = (struct group_batch){*a, xcalloc((size_t)n, sizeof *batch->groups), n};
    batch->admin.fail = admin_ignore_failure;
    arena_init(&batch->admin.arena, a->arena.limit);
    for (int32_t i = 0; i < n; i++)
        batch->groups[i] = (struct batched_group){&groups[i], -1, .view.name = groups[i].group_id};

    find_coordinators(batch);
    if (facts & GROUP_MEMBERS) group_batch_ask_runs(batch, ask_members, NULL);
    if (facts & GROUP_OFFSETS) group_batch_ask_runs(batch, ask_offsets, NULL);
    if (facts & GROUP_POSITIONS) group_batch_ask_runs(batch, ask_positions, NULL);
    if (facts & GROUP_ENDS) group_batch_ask_ends(batch);
}

void group_batch_free(struct group_batch *batch) {
    arena_free(&batch->admin.arena);
    free(batch->groups);
}

/* ---- a walk ---- */

/* false: the group has been deleted. */
static bool ask_alone(struct admin *a, unsigned facts, struct group_visit *visit) {
    const char *name = admin_cstr(a, visit->listed->group_id);
    struct group_view *view = &visit->view;
    bool is_missing = false;
    *view = (struct group_view){.name = kstr_of(name), .type = visit->listed->group_type};

    int status = facts & GROUP_MEMBERS ? group_ask(a, name, view, &is_missing) : 0;
    if (!status && is_missing) return false;
    if (!status && (facts & GROUP_OFFSETS))
        status = kstr_is(view->type, "share") ? share_ask_starts(a, view) : group_ask_committed(a, view);
    visit->coordinator = client_coordinator(a->client);
    if (!status && (facts & GROUP_ENDS)) status = group_ask_ends(a, view);

    visit->status = status;
    return true;
}

int32_t groups_walk(struct admin *a, const listed *groups, int32_t n, unsigned facts, group_visitor *visit,
                    void *context) {
    struct arena callers = a->arena; /* usually holds the list */
    arena_init(&a->arena, callers.limit);

    int32_t done = 0;
    for (bool goes_on = true; goes_on && done < n;) {
        struct group_batch batch;
        group_batch_ask(&batch, a, groups + done, n - done < GROUP_BATCH_MAX ? n - done : GROUP_BATCH_MAX,
                        facts);

        for (int32_t i = 0; goes_on && i < batch.n; i++, done++) {
            const struct batched_group *group = &batch.groups[i];
            struct group_visit one = {group->listed, 0, group->view, group->coordinator};
            if (group->is_answered || ask_alone(a, facts, &one)) goes_on = visit(context, &one);
            arena_reset(&a->arena);
        }
        group_batch_free(&batch);
    }

    arena_free(&a->arena);
    a->arena = callers;
    return n - done;
}
