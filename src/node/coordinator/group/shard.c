/* The shard: finds the group and the step for a request, and runs the timers.
 *
 * A step fills `s->result`; memory that it needs only until the next step is in `s->scratch`. A step that
 * runs out of memory answers its request with UNKNOWN_SERVER_ERROR and writes nothing. */
#include "node/coordinator/group/shard.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/container_of.h"
#include "base/log.h"
#include "kafka/record/shard_topics.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/image.h"
#include "node/coordinator/group/assignors/target_job.h"
#include "node/coordinator/group/consumer/consumer.h"
#include "node/coordinator/group/offsets/added_partitions.h"
#include "node/coordinator/group/own.h"
#include "node/coordinator/group/record.h"
#include "node/coordinator/group/share/share_group.h"
#include "node/coordinator/group/state.h"
#include "node/coordinator/group/streams/streams.h"
#include "node/coordinator/group/uncommitted.h"
#include "records/group.h"

enum {
    SCRATCH_LIMIT = 512 << 20
}; /* bytes: a group's record holds the metadata and assignment of all its members */

enum { EXPIRE_LOOKS = 2000, LARGE_GROUP = 5000 };

const char *const group_kind_names[] = {"", "classic", "consumer", "share", "streams"};

struct group_shard *group_shard_create(const struct group_config *config, uint64_t seed,
                                       group_reply_fn *reply, void *reply_ctx) {
    struct group_shard *s = xcalloc(1, sizeof *s);
    *s = (struct group_shard){.config = config, .reply = reply, .reply_ctx = reply_ctx};
    random_seed(&s->random, seed);
    s->seed = random_u64(&s->random);
    hashmap_init(&s->groups, s->seed);
    hashmap_init(&s->member_timers, s->seed);
    hashmap_init(&s->jobs, s->seed);
    s->topics_added = -1;
    s->committed = INT64_MAX;
    s->large_group = LARGE_GROUP;
    pending_offsets_init(&s->pending, s->seed);
    arena_init_with(&s->scratch, s->scratch_first, sizeof s->scratch_first, SCRATCH_LIMIT);
    arena_init_with(&s->decoding, s->decoding_first, sizeof s->decoding_first, SCRATCH_LIMIT);
    return s;
}

static void free_group(struct group_shard *s, struct group *g) {
    ASSERT(!g->classic || !g->modern);
    ASSERT(!g->changes.newest); /* it would point to a group that is gone */
    if (g->classic) classic_free(s, g->classic);
    if (g->modern) g->modern->kind->free(g->modern);
    offsets_free(&g->offsets);
    added_forget_all(g);
    kstr_disown(&g->id);
    free(g);
}

void group_shard_free(struct group_shard *s) {
    ASSERT(!s->result);
    uncommitted_forget(s, INT64_MAX);
    ASSERT(!s->changes && !s->last_change);
    hashmap_each (struct group, group, &s->groups) free_group(s, group);
    hashmap_free(&s->groups);
    pending_offsets_free(&s->pending);
    group_timer_cancel(s, &s->expire_timer);
    group_timer_cancel(s, &s->notes_timer);
    consumer_drop_prepared(s);
    modern_timers_free(s);
    hashmap_free(&s->jobs); /* the jobs themselves are dropped when they have run */
    image_unref(s->image);
    ASSERT(!s->timers.count);
    heap_free(&s->timers);
    arena_free(&s->scratch);
    arena_free(&s->decoding);
    free(s);
}

/* ---- groups ---- */

struct group *group_find(const struct group_shard *s, struct kstr id) {
    return hashmap_get(&s->groups, id.s, (size_t)id.len);
}

struct group *group_existing(const struct group_shard *s, struct kstr id) {
    struct group *g = group_find(s, id);
    if (!g || g->type == GROUP_KIND_NONE) return NULL;
    ASSERT(g->type == GROUP_KIND_CLASSIC ? g->classic && !g->modern : !g->classic && g->modern);
    return g;
}

struct group *group_find_or_add(struct group_shard *s, struct kstr id) {
    struct group *g = group_find(s, id);
    if (g) return g;
    g = xcalloc(1, sizeof *g);
    g->id = kstr_own(id);
    g->story.awake_ms = s->now.wall;
    offsets_init(&g->offsets, s->seed);
    hashmap_init(&g->added_notes, s->seed);
    hashmap_put(&s->groups, g->id.s, (size_t)g->id.len, g);
    return g;
}

struct classic *group_make_classic(struct group_shard *s, struct group *g) {
    ASSERT(g->type == GROUP_KIND_NONE && !g->classic && !g->modern);
    g->type = GROUP_KIND_CLASSIC;
    g->classic = classic_create(s, g, CLASSIC_EMPTY, s->now.wall);
    return g->classic;
}

void group_free_if_nothing(struct group_shard *s, struct group *g) {
    if (g->type != GROUP_KIND_NONE || !offsets_is_empty(&g->offsets) || g->changes.newest) return;
    void *was = hashmap_del(&s->groups, g->id.s, (size_t)g->id.len);
    ASSERT(was == g);
    free_group(s, g);
}

void group_dissolve(struct group_shard *s, struct group *g, int64_t at) {
    uncommitted_end_group(s, g, at);
    group_free_if_nothing(s, g);
}

bool group_is_empty(const struct group *g) {
    if (g->classic) return g->classic->state == CLASSIC_EMPTY;
    if (g->modern) return g->modern->members.count == 0;
    return true;
}

bool group_is_simple(const struct group *g) {
    return g->classic && g->classic->protocol_type.len < 0 && g->classic->state == CLASSIC_EMPTY &&
           !g->classic->pending.count;
}

int32_t group_shard_groups(const struct group_shard *s) {
    int32_t n = 0;
    hashmap_each (struct group, group, &s->groups) n += group->type != GROUP_KIND_NONE;
    return n;
}

void group_shard_committed(struct group_shard *s, int64_t offset) {
    ASSERT(!s->result);
    s->committed = offset;
    uncommitted_forget(s, offset);
}

/* ---- steps ---- */

void step_reply(struct group_shard *s, void *handle, const void *response) {
    ASSERT(handle && response);
    s->reply(s->reply_ctx, handle, response);
}

void step_answer(struct group_shard *s, void *response) {
    ASSERT(s->result && !s->result->answer);
    if (!response) s->out_of_memory = true;
    s->result->answer = true;
    s->result->response = response;
}

struct kstr step_copy(struct group_shard *s, const struct group_event *e, struct kstr a) {
    if (a.len <= 0) return a;
    struct kstr copy = {.s = arena_memdup(e->arena, a.s, (size_t)a.len), .len = a.len};
    s->out_of_memory |= !copy.s;
    return copy.s ? copy : KSTR("");
}

void *step_array(struct group_shard *s, const struct group_event *e, int32_t n, size_t size) {
    void *items = arena_calloc(e->arena, (size_t)n, size);
    s->out_of_memory |= !items;
    return items;
}

void *step_scratch(struct group_shard *s, int32_t n, size_t size) {
    void *items = arena_calloc(&s->scratch, (size_t)n, size);
    s->out_of_memory |= !items;
    return items;
}

void step_fail(struct group_shard *s, int16_t error) {
    ASSERT(!s->result->answer && error != KERR_NONE);
    s->result->answer = true;
    s->result->error = error;
}

static void begin(struct group_shard *s, struct shard_now now, struct shard_result *result) {
    ASSERT(!s->result && now.mono >= s->now.mono);
    arena_reset(&s->scratch);
    consumer_drop_prepared(s);
    target_job_confirm(s);
    *result = (struct shard_result){.replay = true, .atomic = true};
    s->now = now;
    s->result = result;
    s->out_of_memory = false;
}

static void end(struct group_shard *s) {
    struct shard_result *r = s->result;
    struct group_after *after = r->after;
    s->result = NULL;
    if (!s->out_of_memory) {
        ASSERT(!(r->read || r->firm) || !r->records_n); /* such an answer does not wait for them */
        ASSERT(!after || r->records_n);                 /* what is to follow a write follows one */
        ASSERT(!after || !r->replay || after->kind == AFTER_MEMBER_TIMER);
        ASSERT(r->atomic || !r->answer);
        ASSERT(!r->error || !r->records_n); /* a refused client would retry */
        /* Half of a conversion, or none, would leave members in no group. */
        ASSERT(!s->prepared || (r->records_n && r->replay && r->atomic));
        /* The log, which is compacted, would refuse the whole batch. */
        for (int32_t i = 0; i < r->records_n; i++) ASSERT(r->records[i].key.len > 0);
        ASSERT(!r->transactional || r->producer_id >= 0); /* or no marker ever ends it */
        /* An abort would take anything else back, too. */
        for (int32_t i = 0; r->transactional && i < r->records_n; i++)
            ASSERT(get_i16(r->records[i].key.p) == GROUP_OFFSET_COMMIT);
        return;
    }
    LOG_ERROR("group", "a request needs too much memory and is refused");
    r->records_n = 0;
    r->response = NULL;
    if (r->answer) r->error = KERR_UNKNOWN_SERVER_ERROR;
    r->after = NULL;
    group_shard_written(s, after, KERR_UNKNOWN_SERVER_ERROR, s->now);
}

void group_shard_step(struct group_shard *s, const struct group_event *event, struct shard_now now,
                      struct shard_result *result) {
    static void (*const steps[])(struct group_shard *, const struct group_event *) = {
        [GROUP_API_JOIN] = join_step,
        [GROUP_API_SYNC] = sync_step,
        [GROUP_API_HEARTBEAT] = heartbeat_step,
        [GROUP_API_LEAVE] = leave_step,
        [GROUP_API_OFFSET_COMMIT] = offset_commit_step,
        [GROUP_API_TXN_OFFSET_COMMIT] = offset_commit_step,
        [GROUP_API_OFFSET_FETCH] = offset_fetch_step,
        [GROUP_API_OFFSET_DELETE] = offset_delete_step,
        [GROUP_API_DESCRIBE] = describe_step,
        [GROUP_API_LIST] = list_step,
        [GROUP_API_DELETE] = delete_step,
        [GROUP_API_CONSUMER_HEARTBEAT] = consumer_heartbeat_step,
        [GROUP_API_SHARE_HEARTBEAT] = share_heartbeat_step,
        [GROUP_API_SHARE_DESCRIBE] = modern_describe_step,
        [GROUP_API_SHARE_STATES] = share_states_step,
        [GROUP_API_SHARE_OFFSETS] = share_offsets_list_step,
        [GROUP_API_SHARE_ALTER] = share_offsets_alter_step,
        [GROUP_API_SHARE_DELETE] = share_offsets_delete_step,
        [GROUP_API_SHARE_DELETED] = share_offsets_deleted_step,
        [GROUP_API_SHARE_CLEAR] = share_offsets_clear_step,
        [GROUP_API_CONSUMER_DESCRIBE] = modern_describe_step,
        [GROUP_API_STREAMS_HEARTBEAT] = streams_heartbeat_step,
        [GROUP_API_STREAMS_DESCRIBE] = modern_describe_step,
        [GROUP_API_PROGRESS] = progress_step,
        [GROUP_API_COPY_COMMITS] = copy_commits_step,
        [GROUP_API_LINK_USE] = link_use_step,
        [GROUP_API_ACTIVITY] = activity_step,
    };
    ASSERT(event->handle && event->arena && event->api < sizeof steps / sizeof *steps);
    begin(s, now, result);
    steps[event->api](s, event);
    ASSERT(result->answer || event->api == GROUP_API_JOIN || event->api == GROUP_API_SYNC);
    end(s);
}

struct shard_record *step_record(struct group_shard *s) {
    struct shard_result *r = s->result;
    ASSERT(r);
    if ((r->records_n & (r->records_n - 1)) == 0) { /* the capacity is the next power of two */
        size_t cap = r->records_n ? (size_t)r->records_n * 2 : 1;
        struct shard_record *more = arena_alloc(&s->scratch, cap * sizeof *more);
        if (!more) {
            s->out_of_memory = true;
            return NULL;
        }
        if (r->records_n) memcpy(more, r->records, (size_t)r->records_n * sizeof *more);
        r->records = more;
    }
    struct shard_record *record = &r->records[r->records_n++];
    *record = (struct shard_record){.value = KBYTES_NULL};
    return record;
}

/* ---- topics that are deleted or changed ---- */

/* Offsets that were committed to the topic before it was deleted, not to an older one of its name. */
static void forget_topic(struct group_shard *s, const struct group *g, const struct topic_offsets *of,
                         const struct shard_topic *deleted) {
    int32_t before = s->result->records_n;
    hashmap_each (const struct committed, c, &of->partitions)
        if (uuid_is_zero(&c->topic_id) || uuid_equal(&c->topic_id, &deleted->id))
            record_offset_tombstone(s, g->id, of->name, c->partition);

    if (s->result->records_n > before && !of->was_unsubscribed)
        story_offsets_removed(s, g, OFFSETS_OF_DELETED_TOPIC);
}

static void forget_topics(struct group_shard *s, struct group *g, const struct shard_topics *deleted) {
    const struct shard_topic *d;
    if ((size_t)deleted->n < g->offsets.topics.count) {
        for (int32_t i = 0; i < deleted->n; i++) {
            const struct topic_offsets *of = offsets_topic(&g->offsets, deleted->list[i].name);
            if (of) forget_topic(s, g, of, &deleted->list[i]);
        }
    } else {
        hashmap_each (const struct topic_offsets, of, &g->offsets.topics)
            if ((d = shard_topic_named(deleted, of->name))) forget_topic(s, g, of, d);
    }
    hashmap_each (const struct open_partition, o, &g->offsets.open) {
        struct kstr topic = open_partition_topic(o);
        if (shard_topic_named(deleted, topic) && !offsets_get(&g->offsets, topic, o->partition))
            record_offset_tombstone(s, g->id, topic, o->partition);
    }
}

void group_shard_topics_deleted(struct group_shard *s, const struct shard_topics *deleted,
                                struct shard_now now, struct shard_result *result) {
    begin(s, now, result);
    result->atomic = false;
    hashmap_each (struct group, g, &s->groups) {
        if (g->type == GROUP_KIND_SHARE && g->modern) share_forget_topics(s, share_of(g->modern), deleted);
        forget_topics(s, g, deleted);
    }
    end(s);
}

static bool concerns(const struct modern *m, const struct shard_topics *changed) {
    if ((size_t)changed->n > m->topics.count) {
        hashmap_each (const struct subscription, subscription, &m->topics)
            if (shard_topic_named(changed, subscription->name)) return true;
        return false;
    }
    for (int32_t i = 0; i < changed->n; i++)
        if (modern_subscribed(m, changed->list[i].name)) return true;
    return false;
}

void group_shard_set_image(struct group_shard *s, struct image *image, const struct shard_topics *changed,
                           bool added) {
    ASSERT(!s->result && image);
    if (changed) added_note_growth(s, image, changed);

    image_unref(s->image);
    s->image = image_ref(image);
    if (added || s->topics_added < 0) s->topics_added = image->offset;
    if (!changed || !changed->n) return;

    hashmap_each (struct group, g, &s->groups) {
        struct modern *m = g->modern;
        if (!m || !concerns(m, changed)) continue;
        m->refresh_ms = 0; /* the next heartbeat looks */
        m->refresh_epoch = 0;
    }
}

/* ---- timers ---- */

void group_timer_set(struct group_shard *s, struct group_timer *t, enum group_timer_kind kind,
                     int64_t at_ms) {
    group_timer_cancel(s, t);
    t->kind = kind;
    t->node.key = at_ms;
    heap_insert(&s->timers, &t->node);
}

void group_timer_cancel(struct group_shard *s, struct group_timer *t) {
    if (heap_has(&t->node)) heap_remove(&s->timers, &t->node);
}

int64_t group_shard_deadline(const struct group_shard *s) {
    struct heap_node *n = heap_min(&s->timers);
    return n ? n->key : INT64_MAX;
}

static void set_expire_timer(struct group_shard *s) {
    group_timer_set(s, &s->expire_timer, TIMER_EXPIRE,
                    s->now.mono + s->config->offsets.retention_check_interval_ms);
}

/* Some of the expired offsets, and of the groups that have neither members nor offsets left. */
static void expire_some(struct group_shard *s) {
    struct expiry *w = &s->expiry;
    struct hashmap_entry *e = NULL;
    s->result->atomic = false;
    for (w->looks = EXPIRE_LOOKS; w->looks > 0 && (e = hashmap_next(&s->groups, &w->group)); w->looks--) {
        struct group *g = e->value;
        if (g->type == GROUP_KIND_NONE || g->type == GROUP_KIND_SHARE) continue;
        if (!offset_expire(s, g, w)) {
            w->group--;
            break;
        }
        w->topic = 0;
        if (!w->left && group_is_empty(g)) group_delete_records(s, g);
    }
    w->tombstones += s->result->records_n;
    bool again = !e && w->paused && w->tombstones && !w->second;
    if (again) *w = (struct expiry){.tombstones = w->tombstones, .second = true};
    if (e || again) {
        w->paused = true;
        group_timer_set(s, &s->expire_timer, TIMER_EXPIRE, s->now.mono + 1); /* others come first */
        return;
    }
    if (w->tombstones)
        LOG_INFO("group", "expired offsets and empty groups: wrote %d tombstones", w->tombstones);
    *w = (struct expiry){0};
    hashmap_shrink(&s->groups);
    set_expire_timer(s);
}

static void due(struct group_shard *s, struct group_timer *t) {
    switch (t->kind) {
    case TIMER_SESSION: session_expired(s, container_of(t, struct classic_member, session)); break;
    case TIMER_PENDING: pending_expired(s, container_of(t, struct classic_pending, session)); break;
    case TIMER_INITIAL_JOIN: rebalance_initial_due(s, container_of(t, struct classic, join_timer)); break;
    case TIMER_JOIN: rebalance_complete_join(s, container_of(t, struct classic, join_timer)); break;
    case TIMER_SYNC: rebalance_sync_due(s, container_of(t, struct classic, sync_timer)); break;
    case TIMER_MEMBER_SESSION:
    case TIMER_MEMBER_REBALANCE:
    case TIMER_MEMBER_JOIN:
    case TIMER_MEMBER_SYNC: modern_timer_due(s, t); break;
    case TIMER_EXPIRE: expire_some(s); break;
    case TIMER_STORE_NOTES: added_store_notes(s); break;
    }
}

bool group_shard_tick(struct group_shard *s, struct shard_now now, struct shard_result *result) {
    struct heap_node *n = heap_min(&s->timers);
    if (!n || n->key > now.mono) return false;
    begin(s, now, result);
    heap_remove(&s->timers, n);
    ASSERT(!heap_has(n));
    due(s, container_of(n, struct group_timer, node));
    end(s);
    return true;
}

void group_job_start(struct group_shard *s, struct group_job *j) {
    ASSERT(!s->result->job);
    void *before = hashmap_put(&s->jobs, j->group.s, (size_t)j->group.len, j);
    ASSERT(!before);
    s->result->job = &j->job;
}

void group_shard_job_done(struct group_shard *s, struct shard_job *job, struct shard_now now,
                          struct shard_result *result) {
    begin(s, now, result);
    struct group_job *j = (struct group_job *)job;
    void *was = hashmap_del(&s->jobs, j->group.s, (size_t)j->group.len);
    ASSERT(was == j);
    j->done(s, j);
    end(s);
}

/* ---- load and unload ---- */

void group_shard_loaded(struct group_shard *s, struct shard_now now) {
    struct shard_result none;
    ASSERT(!s->timers.count && !s->jobs.count); /* nothing has run yet */
    begin(s, now, &none);
    hashmap_each (struct group, g, &s->groups) {
        struct classic *c = g->classic;
        g->story = (struct story){.awake_ms = now.wall};
        if (g->modern) g->modern->kind->loaded(s, g->modern);
        added_note_after_load(s, g);
        if (!c) continue;
        for (struct classic_member *m = c->members; m; m = m->next) session_set(s, m, m->session_timeout_ms);
        if (c->members_n > s->config->classic.max_size)
            rebalance_prepare(s, c, "the group was loaded and is larger than group.max.size");
    }
    s->is_loaded = true;
    set_expire_timer(s);
    end(s);
    ASSERT(!none.records_n); /* no member waits yet, so no rebalance ends */
}

void group_shard_unload(struct group_shard *s, struct shard_now now) {
    struct shard_result none;
    begin(s, now, &none);
    hashmap_each (struct group, group, &s->groups) {
        struct classic *c = group->classic;
        if (!c) continue;
        for (struct classic_member *m = c->members; m; m = m->next) {
            rebalance_reply_join(s, m, KERR_NOT_COORDINATOR, m->id);
            rebalance_reply_sync(s, m, KERR_NOT_COORDINATOR);
        }
        classic_transition(c, CLASSIC_DEAD, now.wall);
    }
    end(s);
}

/* ---- after the write ---- */

struct group_after *after_create(struct group_shard *s, enum after_kind kind, const struct classic *c) {
    ASSERT(!s->result->after);
    struct group_after *a = xcalloc(1, sizeof *a);
    *a = (struct group_after){
        .kind = kind,
        .group_id = kstr_own(c->group->id),
        .life = c->life,
        .generation = c->generation,
        .member_id = KSTR_NULL,
        .old_member_id = KSTR_NULL,
        .instance_id = KSTR_NULL,
        .old_leader_id = KSTR_NULL,
    };
    s->result->after = a;
    s->result->replay = false;
    return a;
}

void after_free(struct group_after *a) {
    for (int32_t i = 0; i < a->assignments_n; i++) {
        kstr_disown(&a->assignments[i].member_id);
        kbytes_disown(&a->assignments[i].bytes);
    }
    free(a->assignments);
    kstr_disown(&a->group_id);
    kstr_disown(&a->member_id);
    kstr_disown(&a->old_member_id);
    kstr_disown(&a->instance_id);
    kstr_disown(&a->old_leader_id);
    protocols_free(&a->old_protocols);
    free(a);
}

void group_shard_written(struct group_shard *s, struct group_after *after, int16_t error,
                         struct shard_now now) {
    struct shard_result ignored; /* a failed write starts a rebalance at most, which writes nothing yet */
    if (!after) return;
    begin(s, now, &ignored);
    if (after->kind == AFTER_MEMBER_TIMER)
        modern_timer_written(s, after, error);
    else if (after->kind == AFTER_SYNC)
        sync_written(s, after, error);
    else
        join_written(s, after, error);
    end(s);
    ASSERT(!ignored.after && !ignored.records_n && !ignored.answer && !ignored.job);
    after_free(after);
}

int16_t after_client_error(int16_t error) {
    switch (error) {
    case KERR_UNKNOWN_TOPIC_OR_PARTITION:
    case KERR_NOT_ENOUGH_REPLICAS:
    case KERR_REQUEST_TIMED_OUT: return KERR_COORDINATOR_NOT_AVAILABLE;
    case KERR_NOT_LEADER_OR_FOLLOWER:
    case KERR_KAFKA_STORAGE_ERROR: return KERR_NOT_COORDINATOR;
    case KERR_MESSAGE_TOO_LARGE:
    case KERR_RECORD_LIST_TOO_LARGE:
    case KERR_INVALID_FETCH_SIZE: return KERR_UNKNOWN_SERVER_ERROR;
    default: return error;
    }
}
