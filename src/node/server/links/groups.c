/* Reads the commits of the source's groups. A broker lists the groups that it coordinates, so nobody has to
 * look for coordinators. Each broker has a reader of its own, which the loop drives:
 *
 *     idle ──► ListGroups ──► OffsetFetch, for many groups at once ──► idle
 *
 * So a slow or dead broker delays only its own groups. Answers wait in the reader until the task takes them
 * in, between its other steps.
 *
 * A commit counts as deleted only if the group's coordinator answers without it. A group that is missing from
 * a list may just have moved, or be hidden, so its last coordinator is asked for it by name. */
#include "node/server/links/groups.h"

#include <stdio.h>

#include "api/list_groups.h"
#include "api/offset_fetch.h"
#include "base/container_of.h"
#include "base/err.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "node/server/node.h"

typedef struct offset_fetch_response_offset_fetch_response_group fetched_group;

enum {
    TIMEOUT_MS = 10000,
    UNWATCHED_MS = 15000,
    GROUPS_AT_ONCE = 500,
    IN_FLIGHT = 256,      /* requests to one broker; before Kafka 3.0 each has one group */
    FETCH_ALL_TOPICS = 2, /* versions of OffsetFetch */
    FETCH_MANY_GROUPS = 8,
    FETCH_LAST_WITH_NAMES = 9,
};

struct group_fetch {
    struct broker_call call;
    struct offset_fetch_request request;
    struct group_reader *reader;
    bool for_unlisted; /* groups that may be anywhere, or nowhere: an error is no problem */
};

struct group_reader {
    struct source_groups *groups;
    int32_t broker;
    bool listed;     /* in the source's metadata */
    bool one_by_one; /* the broker cannot fetch several groups at once */
    int64_t read_ms; /* when the last pass began that has read everything; 0: none has */
    char problem[WORK_PROBLEM_MAX];

    /* The pass that is under way, or that waits to be taken in. */
    int64_t began_ms;  /* 0: there is none */
    struct uuid fence; /* the link's commit_fence at that time */
    bool stable;
    bool is_outdated; /* it began under outdated metadata */
    struct arena arena;
    struct list_groups_request list_request;
    struct broker_call list;
    struct group_fetch *fetches;
    int32_t fetches_n, sent, answered;
};

/* ---- a pass; the loop ---- */

static bool is_busy(const struct group_reader *r) { return r->list.pending || r->answered < r->sent; }

static void send_fetches(struct group_reader *r) {
    while (r->sent < r->fetches_n && r->sent - r->answered < IN_FLIGHT) {
        if (!link_brokers_send(r->groups->work->source, r->broker, &r->fetches[r->sent].call, TIMEOUT_MS))
            return;
        r->sent++;
    }
}

static void on_fetched(struct broker_call *call) {
    struct group_reader *r = container_of(call, struct group_fetch, call)->reader;
    r->answered++;
    if (call->err)
        r->fetches_n = r->sent;
    else
        send_fetches(r);
}

static struct group_fetch *add_fetch(struct group_reader *r, bool for_unlisted) {
    struct group_fetch *f = &r->fetches[r->fetches_n++];
    f->reader = r;
    f->for_unlisted = for_unlisted;
    f->request = (struct offset_fetch_request){.topics_n = -1, .require_stable = r->stable};
    f->call = (struct broker_call){.key = API_OFFSET_FETCH,
                                   .at_least = r->one_by_one ? FETCH_ALL_TOPICS : FETCH_MANY_GROUPS,
                                   .at_most = r->one_by_one ? FETCH_MANY_GROUPS - 1 : FETCH_LAST_WITH_NAMES,
                                   .request = &f->request,
                                   .arena = &r->arena,
                                   .done = on_fetched};
    if (!r->one_by_one) f->request.groups = work_array(&r->arena, GROUPS_AT_ONCE, sizeof *f->request.groups);
    return f;
}

static void ask_for_group(struct group_reader *r, struct kstr id, bool unlisted) {
    struct group_fetch *f = r->fetches_n ? &r->fetches[r->fetches_n - 1] : NULL;
    if (!f || r->one_by_one || f->request.groups_n == GROUPS_AT_ONCE || f->for_unlisted != unlisted)
        f = add_fetch(r, unlisted);

    f->request.group_id = id;
    if (!r->one_by_one)
        f->request.groups[f->request.groups_n++] = (struct offset_fetch_request_offset_fetch_request_group){
            .group_id = id, .member_id = KSTR_NULL, .member_epoch = -1, .topics_n = -1};
}

static void on_listed(struct broker_call *call) {
    struct group_reader *r = container_of(call, struct group_reader, list);
    const struct list_groups_response *listed = call->response;
    const struct hashmap *known = &r->groups->by_id;
    if (!listed) return;

    int64_t most = listed->groups_n + (int64_t)known->count;
    r->fetches = work_array(&r->arena, r->one_by_one ? most : most / GROUPS_AT_ONCE + 2, sizeof *r->fetches);

    for (int32_t i = 0; i < listed->groups_n; i++) {
        struct kstr id = listed->groups[i].group_id;
        if (kstr_is(listed->groups[i].protocol_type, "share")) continue;
        if (!pattern_chooses(r->groups->work->group_pattern, id)) continue;

        struct source_group *g = hashmap_get(known, id.s, (size_t)id.len);
        if (g && g->broker == r->broker) g->listed_ms = r->began_ms;
        ask_for_group(r, id, false);
    }

    hashmap_each (const struct source_group, g, known) {
        if (g->broker != r->broker || g->listed_ms == r->began_ms) continue;
        const char *id = memcpy(work_array(&r->arena, g->id_len, 1), g->id, (size_t)g->id_len);
        ask_for_group(r, (struct kstr){id, g->id_len}, true);
    }
    send_fetches(r);
}

static void begin_pass(struct group_reader *r, bool stable) {
    arena_reset(&r->arena);
    r->began_ms = clock_mono_ms();
    r->fence = r->groups->work->link.commit_fence;
    r->stable = stable;
    r->is_outdated = r->groups->is_outdated;
    r->fetches_n = r->sent = r->answered = 0;
    r->list = (struct broker_call){
        .key = API_LIST_GROUPS, .request = &r->list_request, .arena = &r->arena, .done = on_listed};
    link_brokers_send(r->groups->work->source, r->broker, &r->list, TIMEOUT_MS);
}

/* ---- the table ---- */

static int compare_commits(const void *a, const void *b) {
    const struct source_commit *x = a, *y = b;
    int order = memcmp(&x->topic_id, &y->topic_id, sizeof x->topic_id);
    return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

static void free_commits(struct source_group *g) {
    vec_each (commit, &g->commits) free(commit->metadata);
    vec_free(&g->commits);
}

static void free_group(struct source_group *g) {
    if (g) free_commits(g);
    free(g);
}

/* Carries over what is known of the commit before it, which may be NULL. */
static void follow_commit(struct source_commit *now, const struct source_commit *before, int64_t seen_ms) {
    now->moved_ms = before && before->offset == now->offset ? before->moved_ms : seen_ms;
    now->written_offset = before ? before->written_offset : -1;
    if (!before) return;

    now->written_epoch = before->written_epoch;
    now->written_revision = before->written_revision;
    now->is_written = before->is_written && kstr_equal((struct kstr){now->metadata, now->metadata_len},
                                                       (struct kstr){before->metadata, before->metadata_len});
}

/* Returns the first error of a partition. Such a partition keeps the commit that it had. */
static int16_t take_topic(struct group_reader *r, struct source_group *g, const struct source_group *old,
                          const struct offset_fetch_response_offset_fetch_response_topics *topic) {
    const struct linked_topic *t = work_topic(r->groups->work, topic->name);
    int16_t error = KERR_NONE;
    if (!t || !mirror_state_is_mirror(t->mirror.state)) return error;

    /* After a pause or an outage, a change may be older than what a group has done here since. */
    int64_t looked_ms = old ? old->seen_ms : r->read_ms;
    bool was_watching = looked_ms && r->began_ms - looked_ms < UNWATCHED_MS;

    for (int32_t i = 0; i < topic->partitions_n; i++) {
        const struct offset_fetch_response_offset_fetch_response_partitions *p = &topic->partitions[i];
        struct source_commit commit = {.topic_id = t->topic->id,
                                       .source_topic_id = t->mirror.source_topic_id,
                                       .partition = p->partition_index,
                                       .offset = p->committed_offset,
                                       .epoch = p->committed_leader_epoch,
                                       .fence = r->fence};
        const struct source_commit *before =
            old ? bsearch(&commit, old->commits.at, (size_t)old->commits.n, sizeof commit, compare_commits)
                : NULL;
        struct kstr metadata = p->metadata.len > 0 ? p->metadata : KSTR("");

        if (p->error_code) error = p->error_code;
        if (p->error_code && before) {
            commit = *before;
            metadata = (struct kstr){before->metadata, before->metadata_len};
        }
        if (commit.offset < 0 || commit.partition < 0) continue;

        commit.metadata_len = metadata.len;
        commit.metadata =
            metadata.len ? memcpy(xmalloc((size_t)metadata.len), metadata.s, (size_t)metadata.len) : NULL;
        follow_commit(&commit, before, was_watching ? r->began_ms : 0);
        vec_push(&g->commits, commit);
    }
    return error;
}

/* Adds the commits that the group has no more. g's commits are sorted. One that was not written yet counts
 * too, because it would have replaced a commit from before a reversal. It matches no offset here. */
static void note_deletions(const struct group_reader *r, struct source_group *g,
                           const struct source_group *old) {
    const struct work *w = r->groups->work;
    size_t reported_n = (size_t)g->commits.n;

    for (const struct source_commit *before = old->commits.at; before < old->commits.at + old->commits.n;
         before++) {
        bool is_unwritten = before->written_offset < 0;
        if (is_unwritten && before->offset < 0) continue;
        if (reported_n && bsearch(before, g->commits.at, reported_n, sizeof *before, compare_commits))
            continue;

        const struct topic *topic = image_topic_by_id(w->image, &before->topic_id);
        const struct linked_topic *t = topic ? work_topic(w, kstr_of(topic->name)) : NULL;
        if (!t || t->mirror.state != MIRROR_FOLLOWING) continue;
        if (!is_unwritten && t->mirror.revision != before->written_revision) continue;

        vec_push(&g->commits,
                 (struct source_commit){.topic_id = before->topic_id,
                                        .partition = before->partition,
                                        .offset = -1,
                                        .moved_ms = before->offset < 0 ? before->moved_ms : clock_mono_ms(),
                                        .fence = r->fence,
                                        .written_offset = is_unwritten ? INT64_MAX : before->written_offset,
                                        .written_revision = t->mirror.revision});
    }
}

static void sort_commits(struct source_group *g) {
    if (g->commits.n) qsort(g->commits.at, (size_t)g->commits.n, sizeof *g->commits.at, compare_commits);
}

static bool has_new_offset(const struct source_group *g, const struct source_group *old) {
    for (const struct source_commit *commit = g->commits.at; commit != g->commits.at + g->commits.n;
         commit++) {
        const struct source_commit *before =
            old && old->commits.n
                ? bsearch(commit, old->commits.at, (size_t)old->commits.n, sizeof *commit, compare_commits)
                : NULL;
        if (!before || before->offset != commit->offset) return true;
    }
    return false;
}

static int16_t take_group(struct group_reader *r, const fetched_group *fetched, bool is_listed) {
    struct hashmap *by_id = &r->groups->by_id;
    struct kstr id = fetched->group_id;
    if (id.len <= 0) return KERR_NONE;
    if (fetched->error_code && fetched->error_code != KERR_GROUP_ID_NOT_FOUND) return fetched->error_code;

    /* A broker that answers late may have coordinated the group before another one did. */
    struct source_group *old = hashmap_get(by_id, id.s, (size_t)id.len);
    if (old && old->seen_ms > r->began_ms) return KERR_NONE;

    /* A coordinator that has not heard of its successor would set the group back. */
    if (old && old->broker != r->broker && r->is_outdated) return KERR_FENCED_LEADER_EPOCH;

    if (old && old->hold == HOLD_WAITING) {
        old->seen_ms = r->began_ms;
        old->broker = r->broker;
        r->groups->has_skipped = true;
        return KERR_NONE;
    }

    struct source_group *g = xcalloc(1, sizeof *g + (size_t)id.len + 1);
    g->seen_ms = r->began_ms;
    g->broker = r->broker;
    g->id_len = id.len;
    memcpy(g->id, id.s, (size_t)id.len);

    int16_t error = KERR_NONE;
    for (int32_t i = 0; i < fetched->topics_n; i++) {
        int16_t topic_error = take_topic(r, g, old, &fetched->topics[i]);
        if (topic_error) error = topic_error;
    }

    sort_commits(g);
    g->is_transactional = old && old->is_transactional;
    if (r->groups->work->checks_commits && (has_new_offset(g, old) || (old && old->hold)))
        g->hold = HOLD_UNSORTED;
    if (old) note_deletions(r, g, old);

    /* A group without any commit may read a mirror, and then needs its ACLs. */
    bool needs_acls = r->groups->work->link.acls && is_listed && fetched->topics_n <= 0;

    free_group(hashmap_del(by_id, id.s, (size_t)id.len));
    if (g->commits.n || needs_acls) {
        sort_commits(g);
        hashmap_put(by_id, g->id, (size_t)g->id_len, g);
    } else {
        free_group(g);
    }
    return error;
}

/* The answer for a single group, in the shape of the later versions. */
static fetched_group *reshape(struct group_reader *r, const struct group_fetch *f) {
    const struct offset_fetch_response *old = f->call.response;
    fetched_group *g = work_array(&r->arena, 1, sizeof *g);
    *g = (fetched_group){.group_id = f->request.group_id,
                         .error_code = old->error_code,
                         .topics = work_array(&r->arena, old->topics_n, sizeof *g->topics),
                         .topics_n = old->topics_n};

    for (int32_t t = 0; t < old->topics_n; t++) {
        struct offset_fetch_response_offset_fetch_response_topics *topic = &g->topics[t];
        topic->name = old->topics[t].name;
        topic->partitions_n = old->topics[t].partitions_n;
        topic->partitions = work_array(&r->arena, topic->partitions_n, sizeof *topic->partitions);

        for (int32_t i = 0; i < topic->partitions_n; i++) {
            const struct offset_fetch_response_offset_fetch_response_partition *p =
                &old->topics[t].partitions[i];
            topic->partitions[i] = (struct offset_fetch_response_offset_fetch_response_partitions){
                .partition_index = p->partition_index,
                .committed_offset = p->committed_offset,
                .committed_leader_epoch = p->committed_leader_epoch,
                .metadata = p->metadata,
                .error_code = p->error_code};
        }
    }
    return g;
}

/* Returns why not all of its groups were read, or NULL. */
static const char *take_fetch(struct group_reader *r, const struct group_fetch *f) {
    const struct offset_fetch_response *response = f->call.response;
    if (!response) return f->call.why ? f->call.why : "it is not running";

    bool single = f->call.at_most < FETCH_MANY_GROUPS;
    const fetched_group *fetched = single ? reshape(r, f) : response->groups;
    const char *why = NULL;

    for (int32_t i = 0; i < (single ? 1 : response->groups_n); i++) {
        int16_t error = take_group(r, &fetched[i], !f->for_unlisted);
        if (error && !why && !f->for_unlisted)
            why = arena_printf(&r->arena, "%s for the group '%.200s'", kerr_name(error),
                               work_text(&r->arena, fetched[i].group_id));
    }
    return why;
}

static void end_pass(struct group_reader *r) {
    const struct list_groups_response *listed = r->list.response;
    const char *why = listed ? NULL : r->list.why;
    if (listed && listed->error_code) why = kerr_name(listed->error_code);

    for (int32_t i = 0; i < r->fetches_n; i++) {
        const char *fetch_why = take_fetch(r, &r->fetches[i]);
        if (!why) why = fetch_why;
    }

    if (r->fetches_n && r->fetches[0].call.err == OE_UNSUPPORTED) r->one_by_one = true;

    snprintf(r->problem, sizeof r->problem, "%s", why ? why : "");
    if (!why) r->read_ms = r->began_ms;
    r->began_ms = 0;
    arena_reset(&r->arena);
}

/* ---- all brokers ---- */

static void free_reader(struct group_reader *r) {
    arena_free(&r->arena);
    free(r);
}

static struct group_reader *reader_of_broker(struct source_groups *groups, int32_t broker) {
    vec_each (r, &groups->readers)
        if ((*r)->broker == broker) return *r;

    struct group_reader *r = xcalloc(1, sizeof *r);
    r->groups = groups;
    r->broker = broker;
    work_arena_init(&r->arena);
    vec_push(&groups->readers, r);
    return r;
}

int64_t groups_sum_coordinator_epochs(const struct work *w) {
    const source_topic *offsets = work_source_topic(w, KSTR(SOURCE_OFFSETS_TOPIC));
    int64_t sum = 0;
    for (int32_t i = 0; offsets && i < offsets->partitions_n; i++) sum += offsets->partitions[i].leader_epoch;
    return sum;
}

/* A broker that is cut off from its cluster reports the coordinators that it knew last. */
static void judge_metadata(struct source_groups *groups) {
    const source_topic *offsets = work_source_topic(groups->work, KSTR(SOURCE_OFFSETS_TOPIC));
    int64_t epochs = groups_sum_coordinator_epochs(groups->work);
    bool is_known = offsets && !offsets->error_code;

    groups->is_outdated =
        is_known && uuid_equal(&offsets->topic_id, &groups->offsets_id) && epochs < groups->newest_epochs;
    if (groups->is_outdated) link_brokers_move_on(groups->work->source);
    if (groups->is_outdated || !is_known) return;

    groups->offsets_id = offsets->topic_id;
    groups->newest_epochs = epochs;
}

static void begin_passes(struct source_groups *groups, bool stable) {
    const struct metadata_response *metadata = groups->work->metadata;
    vec_each (r, &groups->readers) (*r)->listed = false;
    for (int32_t i = 0; i < metadata->brokers_n; i++)
        reader_of_broker(groups, metadata->brokers[i].node_id)->listed = true;

    for (int i = groups->readers.n - 1; i >= 0; i--) {
        struct group_reader *r = groups->readers.at[i];
        if (is_busy(r)) continue;
        if (r->began_ms) end_pass(r);

        if (r->listed) {
            begin_pass(r, stable);
        } else {
            free_reader(r);
            vec_swap_remove(&groups->readers, i);
        }
    }
}

static bool is_reading_since(struct source_groups *groups, int64_t since_ms) {
    vec_each (r, &groups->readers)
        if (is_busy(*r) && (*r)->began_ms >= since_ms) return true;
    return false;
}

/* Groups whose partition has no leader are in nobody's list. */
static bool all_groups_have_coordinators(struct work *w) {
    const source_topic *offsets = work_source_topic(w, KSTR(SOURCE_OFFSETS_TOPIC));
    for (int32_t i = 0; offsets && i < offsets->partitions_n; i++)
        if (offsets->partitions[i].leader_id < 0)
            return work_fail(w, KERR_COORDINATOR_NOT_AVAILABLE,
                             "Some groups of the source have no coordinator.");
    return true;
}

static void forget_groups_before(struct source_groups *groups, int64_t ms) {
    VEC(struct source_group *) gone = {0};
    hashmap_each (struct source_group, g, &groups->by_id)
        if (g->seen_ms < ms) vec_push(&gone, g);

    vec_each (g, &gone) free_group(hashmap_del(&groups->by_id, (*g)->id, (size_t)(*g)->id_len));
    vec_free(&gone);
}

int64_t groups_read(struct work *w, int wait_ms, bool stable) {
    enum { LATE_MS = 5000, FORGET_MS = 10000 };
    if (!w->groups) {
        w->groups = xcalloc(1, sizeof *w->groups);
        w->groups->work = w;
        hashmap_init(&w->groups->by_id, w->task->node->seed);
    }

    struct source_groups *groups = w->groups;
    int64_t began = clock_mono_ms(), until = began + wait_ms, complete_ms = began;
    groups->has_skipped = false;
    judge_metadata(groups);
    begin_passes(groups, stable);
    while (is_reading_since(groups, began) && clock_mono_ms() < until && !task_is_stopping(w->task))
        task_wait(w->task, until);

    vec_each (slot, &groups->readers) {
        struct group_reader *r = *slot;
        if (!is_busy(r) && r->began_ms) end_pass(r);
        if (!r->listed) continue;

        bool is_late = r->began_ms && clock_mono_ms() - r->began_ms > LATE_MS;
        if (is_late || r->problem[0])
            work_fail(w, KERR_COORDINATOR_NOT_AVAILABLE,
                      "The commits at broker %d of the source cannot be read: %s.", r->broker,
                      is_late ? "it does not answer" : r->problem);
        if (r->read_ms < complete_ms) complete_ms = r->read_ms;
    }

    /* A group that changes its coordinator is in no list for a moment. */
    if (all_groups_have_coordinators(w)) groups->complete_ms = complete_ms;
    forget_groups_before(groups, groups->complete_ms - FORGET_MS);
    return groups->complete_ms;
}

bool groups_have_failed(const struct source_groups *groups) {
    for (int i = 0; groups && i < groups->readers.n; i++)
        if (groups->readers.at[i]->listed && groups->readers.at[i]->problem[0]) return true;
    return false;
}

void groups_forget_ages(struct source_groups *groups) {
    if (!groups) return;
    hashmap_each (struct source_group, g, &groups->by_id)
        vec_each (commit, &g->commits)
            if (commit->offset >= 0) commit->moved_ms = 0;
}

void groups_free(struct source_groups *groups) {
    if (!groups) return;
    vec_each (r, &groups->readers) free_reader(*r);
    vec_free(&groups->readers);
    hashmap_each (struct source_group, g, &groups->by_id) free_group(g);
    hashmap_free(&groups->by_id);
    free(groups);
}
