/* Called by handlers/share_fetch, handlers/share_acknowledge, connections that end, and node_publish. Calls
 * share_persist (the share coordinator) and share/partition.
 *
 * States: LOADING → ACTIVE | FAILED; LOADING, ACTIVE → FENCED. Only LOADING and ACTIVE share partitions are
 * in the table. */
#include "node/server/share_fetch/shares.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/container_of.h"
#include "base/hashmap.h"
#include "base/io/ahead.h"
#include "base/io/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "kafka/config/config.h"
#include "kafka/wire/kerr.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/links.h"
#include "node/replica/replica.h"
#include "node/replica/replicas.h"
#include "node/server/network/fetch_wait.h"
#include "node/server/network/net.h"
#include "node/server/node.h"
#include "node/server/disk_jobs.h"
#include "node/server/partitions/lookup.h"
#include "node/server/share_fetch/share_persist.h"
#include "node/server/share_fetch/share_sessions.h"
#include "node/server/share_fetch/shares_internal.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/log.h"

enum { SESSION_ITEMS = 1 << 20, IDLE_CHECK_MS = 30000, SLOW_CHECK_MS = 1000 };

struct shares *shares_create(struct node *n) {
    struct shares *s = xcalloc(1, sizeof *s);
    s->node = n;
    mutex_init(&s->lock);
    hashmap_init(&s->table, n->seed);
    for (int by = 0; by < SHARED_SETS; by++) hashmap_init(&s->sets[by], n->seed);
    s->sessions = share_sessions_create((int32_t)config_int(n->config, CFG_GROUP_SHARE_MAX_SHARE_SESSIONS),
                                        SESSION_ITEMS, n->seed);
    return s;
}

void shares_stop(struct shares *s) { atomic_store(&s->stopping, true); }
void shares_settle(struct shares *s) { share_persist_end_all(s); }
struct share_sessions *shares_sessions(struct shares *s) {
    return s->sessions;
}

/* ---- one share partition ---- */

static void free_shared(struct shared_partition *p) {
    share_partition_destroy(p->core);
    offset_times_free(&p->done_times);
    replica_unref(p->replica);
    mutex_destroy(&p->lock);
    free(p);
}

struct shared_partition *shared_ref(struct shared_partition *p) {
    atomic_fetch_add(&p->refs, 1);
    return p;
}

void shared_unref(struct shared_partition *p) {
    if (atomic_fetch_sub(&p->refs, 1) != 1) return;
    struct shares *s = p->shares;
    mutex_lock(&s->lock);
    *(p->prev ? &p->prev->next : &s->all) = p->next;
    if (p->next) p->next->prev = p->prev;
    mutex_unlock(&s->lock);
    ASSERT(!p->waiters && p->armed == INT64_MAX);
    free_shared(p);
}

void shares_destroy(struct shares *s) {
    if (!s) return;
    /* No timer runs any more, and all letters were read: the remaining references belong to timers or to the
     * table. */
    for (struct shared_partition *p = s->all, *next; p; p = next) {
        next = p->next;
        free_shared(p);
    }
    share_sessions_destroy(s->sessions);
    hashmap_free(&s->table);
    for (int by = 0; by < SHARED_SETS; by++) hashmap_free_with_values(&s->sets[by]);
    mutex_destroy(&s->lock);
    free(s);
}

void shared_lock(struct shared_partition *p) { mutex_lock(&p->lock); }
void shared_unlock(struct shared_partition *p) { mutex_unlock(&p->lock); }

void shared_wait(struct shared_partition *p, struct share_waiter *w) {
    w->prev = NULL;
    w->next = p->waiters;
    if (w->next) w->next->prev = w;
    p->waiters = w;
}

void shared_unwait(struct shared_partition *p, struct share_waiter *w) {
    *(w->prev ? &w->prev->next : &p->waiters) = w->next;
    if (w->next) w->next->prev = w->prev;
}

void shared_wake(struct shared_partition *p) {
    for (struct share_waiter *w = p->waiters; w; w = w->next) fetch_wait_signal(w->wait);
}

/* ---- its timer ---- */

static struct shared_partition *of_timer(struct timer *t) {
    return container_of(t, struct shared_partition, timer);
}

int64_t shares_now(void) { return clock_mono_ms() + clock_ahead_ms(); }

/* When dead letters are to be written, or an idle partition is to be checked. */
static int64_t background_due(const struct shared_partition *p) {
    if (atomic_load(&p->shares->stopping)) return INT64_MAX;

    int64_t letters = share_letters_due(p);
    if (!p->is_checking) return p->is_idle && p->check_ms < letters ? p->check_ms : letters;

    /* The share coordinator may be down. Letters that are still wanted need not wait for it, because it lets
     * nobody replace their state. */
    if (!p->wants_letters) return INT64_MAX;
    int64_t overdue = p->check_began_ms + SLOW_CHECK_MS;
    return letters > overdue ? letters : overdue;
}

/* Home loop, with the lock. */
static void begin_background_work(struct shared_partition *p) {
    if (p->state != SHARED_ACTIVE || background_due(p) > shares_now()) return;

    if (p->is_idle && !p->is_checking) {
        p->check_ms = shares_now() + IDLE_CHECK_MS;
        share_persist_check(p); /* which continues with the letters */
    } else {
        share_letters_begin(p);
    }
}

/* When something is due next, as timers count. */
static int64_t due_of(const struct shared_partition *p) {
    if (p->state != SHARED_ACTIVE) return INT64_MAX;

    int64_t locks = share_partition_deadline(p->core), background = background_due(p);
    int64_t due = locks < background ? locks : background;
    return due == INT64_MAX ? due : due - clock_ahead_ms();
}

/* Home loop, with the lock. true: the caller must give up a reference after it has released the lock. */
static bool set_timer(struct shared_partition *p) {
    int64_t due = due_of(p);
    bool ran = p->armed != INT64_MAX, runs = due != INT64_MAX;
    if (due == p->armed) return false;
    p->armed = due;
    if (runs)
        loop_timer_set(p->home->loop, &p->timer, due);
    else
        loop_timer_cancel(p->home->loop, &p->timer);
    if (runs && !ran) shared_ref(p);
    return ran && !runs;
}

/* Any thread. */
static void end_locks(struct shared_partition *p) {
    struct share_write w;
    struct image *image = node_image(p->shares->node);
    struct share_settings settings;
    share_settings_get(p->shares->node, image, p->group, &settings);
    image_unref(image);
    shared_lock(p);
    if (p->state == SHARED_ACTIVE) {
        shared_configure(p, &settings);
        share_partition_expire(p->core, &p->limits, shares_now(), &w);
        p->locks_ended += w.expired;
        shared_write(p, &w, NULL, NULL);
        shared_wake(p);
    }
    shared_unlock(p);
}

/* Home loop, once the locks that were due have ended. */
static void finish_timer(struct shared_partition *p) {
    shared_lock(p);
    begin_background_work(p);
    bool drop = set_timer(p);
    shared_unlock(p);
    if (drop) shared_unref(p);
    shared_unref(p); /* the reference of the timer that has fired */
}

struct expiry {
    struct disk_job job; /* first */
    struct shared_partition *p;
};

static void expire_in_job(struct disk_job *j) { end_locks(((struct expiry *)j)->p); }

static void on_expired(struct disk_job *j) {
    finish_timer(((struct expiry *)j)->p);
    free(j);
}

static void on_timer(struct timer *t) {
    struct shared_partition *p = of_timer(t);
    shared_lock(p);
    p->armed = INT64_MAX; /* meanwhile a letter may set the timer again, which then takes another reference */
    bool is_large = shared_is_large(p);
    shared_unlock(p);

    if (is_large) {
        struct expiry *expiry = xmalloc(sizeof *expiry);
        *expiry = (struct expiry){{.work = expire_in_job, .done = on_expired}, p};
        disk_job_submit(p->shares->node, p->home->loop, &expiry->job, p->shares);
    } else {
        end_locks(p);
        finish_timer(p);
    }
}

static void on_mail(struct mail *m) {
    struct shared_partition *p = container_of(m, struct shared_partition, mail);
    shared_lock(p);
    p->arming = false;
    bool drop = set_timer(p);
    shared_unlock(p);
    if (drop) shared_unref(p);
    shared_unref(p); /* the letter's */
}

void shared_arm(struct shared_partition *p) {
    int64_t due = due_of(p);
    /* A timer that fires too early finds nothing to do; one that fires too late would let locks live on. */
    if (p->arming || (p->state == SHARED_ACTIVE && due >= p->armed)) return;
    if (due == INT64_MAX && p->armed == INT64_MAX) return;
    p->arming = true;
    shared_ref(p);
    loop_post(p->home->loop, &p->mail);
}

void shared_configure(struct shared_partition *p, const struct share_settings *settings) {
    p->limits = settings->limits;
    if (settings->metadata_offset <= p->policy_offset) return;

    p->policy_offset = settings->metadata_offset;
    p->wants_letters = settings->policy.dead_letters;
    share_partition_set_policy(p->core, &settings->policy);
}

/* ---- sets ---- */

struct shared_set {
    struct shared_partition *first;
    size_t len;
    char key[];
};

static struct kstr key_in(const struct shared_partition *p, enum shared_by by) {
    switch (by) {
    case SHARED_BY_TOPIC: return (struct kstr){(const char *)&p->topic, sizeof p->topic};
    case SHARED_BY_GROUP: return p->group;
    default: return KSTR("");
    }
}

static void join(struct shares *s, struct shared_partition *p, enum shared_by by) {
    struct kstr key = key_in(p, by);
    struct shared_set *set = hashmap_get(&s->sets[by], key.s, (size_t)key.len);
    if (!set) {
        set = xcalloc(1, sizeof *set + (size_t)key.len);
        set->len = (size_t)key.len;
        memcpy(set->key, key.s, set->len);
        hashmap_put(&s->sets[by], set->key, set->len, set);
    }
    p->in[by] = (struct shared_place){.set = set, .next = set->first};
    if (set->first) set->first->in[by].prev = p;
    set->first = p;
}

static void leave(struct shares *s, struct shared_partition *p, enum shared_by by) {
    const struct shared_place *at = &p->in[by];
    struct shared_set *set = at->set;
    *(at->prev ? &at->prev->in[by].next : &set->first) = at->next;
    if (at->next) at->next->in[by].prev = at->prev;
    if (set->first) return;
    hashmap_del(&s->sets[by], set->key, set->len);
    free(set);
}

/* Calls act for each of a set (key: of BY_TOPIC and BY_GROUP), without a lock. */
static void visit(struct shares *s, enum shared_by by, struct kstr key,
                  void (*act)(struct shared_partition *p, const void *arg), const void *arg) {
    size_t n = 0;
    mutex_lock(&s->lock);
    const struct shared_set *set = hashmap_get(&s->sets[by], key.s, (size_t)key.len);
    struct shared_partition *first = set ? set->first : NULL;
    for (struct shared_partition *p = first; p; p = p->in[by].next) n++;
    struct shared_partition **all = xcalloc(n + 1, sizeof *all);
    n = 0;
    for (struct shared_partition *p = first; p; p = p->in[by].next) all[n++] = shared_ref(p);
    mutex_unlock(&s->lock);
    for (size_t i = 0; i < n; i++) {
        act(all[i], arg);
        shared_unref(all[i]);
    }
    free(all);
}

/* After a change of the clock or of the group's settings. */
static void review_deadlines(struct shared_partition *p, const void *arg) {
    end_locks(p);
    shared_lock(p);
    shared_arm(p); /* those that are left may end sooner, too */
    shared_unlock(p);
}

void shares_catch_up(struct shares *s) { visit(s, SHARED_ALL, KSTR(""), review_deadlines, NULL); }

/* ---- the table ---- */

static size_t key_of(struct kstr group, const struct uuid *topic, int32_t index, char **key) {
    size_t len = sizeof *topic + sizeof index + (size_t)group.len;
    *key = xmalloc(len);
    memcpy(*key, topic, sizeof *topic);
    memcpy(*key + sizeof *topic, &index, sizeof index);
    memcpy(*key + sizeof *topic + sizeof index, group.s, (size_t)group.len);
    return len;
}

struct shared_partition *shares_get(struct shares *s, struct kstr group, const struct uuid *topic,
                                    int32_t index) {
    char *key;
    size_t len = key_of(group, topic, index, &key);
    mutex_lock(&s->lock);
    struct shared_partition *p = hashmap_get(&s->table, key, len);
    if (p) shared_ref(p);
    mutex_unlock(&s->lock);
    free(key);
    return p;
}

/* If the metadata changed before p was in the table, shares_apply has not found it. */
static bool still_leads(struct shared_partition *p, int16_t *error) {
    struct image *image = node_image(p->shares->node);
    const struct topic *topic = image_topic_by_id(image, &p->topic);
    const struct partition *now = topic ? topic_partition(topic, p->index) : NULL;

    /* A replica gets its epoch a moment before the image has it. */
    if (!now) *error = KERR_UNKNOWN_TOPIC_OR_PARTITION;
    if (now && now->leader_epoch > p->leader_epoch) *error = KERR_NOT_LEADER_OR_FOLLOWER;
    image_unref(image);

    if (*error) shared_remove(p, SHARED_FENCED, KERR_NONE);
    return !*error;
}

static struct shared_partition *make(struct shares *s, struct net *home, struct kstr group,
                                     const struct uuid *topic, int32_t index, struct replica *replica,
                                     int32_t leader_epoch) {
    char *key;
    size_t len = key_of(group, topic, index, &key);
    struct shared_partition *p = xcalloc(1, sizeof *p + len);
    *p =
        (struct shared_partition){.shares = s, .home = home, .topic = *topic, .index = index, .key_len = len};
    memcpy(p->key, key, len);
    free(key);
    p->group = (struct kstr){p->key + len - group.len, group.len};
    p->replica = replica_ref(replica);
    p->leader_epoch = leader_epoch;
    p->core = share_partition_create();
    p->armed = INT64_MAX;
    p->timer.on_due = on_timer;
    p->mail.deliver = on_mail;
    atomic_init(&p->refs, 2); /* the table's and the caller's */
    mutex_init(&p->lock);
    return p;
}

struct shared_partition *shares_open(struct shares *s, struct net *home, struct kstr group,
                                     const struct uuid *topic, int32_t index, int16_t *error) {
    struct shared_partition *p = shares_get(s, group, topic, index);
    if (p && logdir_hangs(log_dir(p->replica->log))) {
        /* If the metadata is on that disk too, this broker never hears of a new leader. Only an error makes
         * the consumer look for one. */
        shared_unref(p);
        *error = KERR_KAFKA_STORAGE_ERROR;
        return NULL;
    }
    if (p) return p;

    struct replica *replica = lookup_by_id(s->node, topic, index, error);
    if (!replica) return NULL;

    int32_t leader_epoch;
    if (replica_led_by(replica, &leader_epoch) != s->node->id) {
        *error = KERR_NOT_LEADER_OR_FOLLOWER;
        return NULL;
    }

    struct shared_partition *made = make(s, home, group, topic, index, replica, leader_epoch);
    mutex_lock(&s->lock);
    p = hashmap_get(&s->table, made->key, made->key_len);
    if (p)
        shared_ref(p);
    else {
        hashmap_put(&s->table, made->key, made->key_len, made);
        for (int by = 0; by < SHARED_SETS; by++) join(s, made, (enum shared_by)by);
        made->next = s->all;
        if (s->all) s->all->prev = made;
        s->all = made;
    }
    mutex_unlock(&s->lock);
    if (p) { /* another loop was faster */
        free_shared(made);
        return p;
    }
    if (!still_leads(made, error)) {
        shared_unref(made);
        return NULL;
    }
    share_persist_load(made);
    return made;
}

void shares_resume(struct shares *s, struct net *home, struct kstr group, const struct uuid *topic,
                   int32_t index) {
    int16_t error;
    struct shared_partition *p = shares_open(s, home, group, topic, index, &error);
    if (!p) return;

    atomic_store(&p->rests, true);
    shared_unref(p);
}

/* Locked. false: it has ended before. */
static bool end(struct shared_partition *p, enum shared_state why, int16_t error) {
    if (p->state != SHARED_LOADING && p->state != SHARED_ACTIVE) return false;
    p->state = why;
    p->error = error;
    shared_wake(p);
    shared_arm(p);
    return true;
}

static void leave_table(struct shared_partition *p) {
    struct shares *s = p->shares;
    mutex_lock(&s->lock);
    hashmap_del(&s->table, p->key, p->key_len);
    for (int by = 0; by < SHARED_SETS; by++) leave(s, p, (enum shared_by)by);
    mutex_unlock(&s->lock);
    int before = atomic_fetch_sub(&p->refs, 1); /* the table's */
    ASSERT(before > 1);                         /* the caller has one of its own */
}

void shared_remove(struct shared_partition *p, enum shared_state why, int16_t error) {
    shared_lock(p);
    bool was_in = end(p, why, error);
    shared_unlock(p);
    if (was_in) leave_table(p);
}

void shared_rest(struct shared_partition *p) {
    if (!share_sessions_group_empty(p->shares->sessions, p->group)) return;
    shared_lock(p);
    if (p->writes) atomic_store(&p->rests, true);

    /* Only this node knows of lost records, and their alert must not end because the consumers have. */
    int64_t since_ms = offset_times_now() - (int64_t)LOSS_THRESHOLDS * CAUSE_STALL_THRESHOLD_MS;
    bool has_lost = (p->dropped && p->dropped_ms > since_ms) || (p->deleted && p->deleted_ms > since_ms) ||
                    (p->timed_out.count && p->timed_out.last_ms > since_ms);
    bool stays = p->state == SHARED_ACTIVE && (has_lost || share_partition_has_pending_work(p->core));
    if (stays && !p->is_idle) {
        p->is_idle = true;
        p->check_ms = shares_now() + IDLE_CHECK_MS;
        shared_arm(p);
    }

    bool was_in = !stays && !p->writes && end(p, SHARED_FENCED, KERR_NONE);
    shared_unlock(p);
    if (was_in) leave_table(p);
}

/* ---- members that go ---- */

static void release(struct shares *s, struct shared_partition *p, struct kstr member,
                    const struct share_settings *settings) {
    struct share_write w;
    shared_lock(p);
    if (p->state == SHARED_ACTIVE) {
        shared_configure(p, settings);
        share_partition_release(p->core, member, &p->limits, &w);
        shared_write(p, &w, NULL, NULL);
    }
    shared_unlock(p);
}

void shares_end_session(struct shares *s, struct kstr group, struct kstr member, int64_t session) {
    int32_t n;
    struct share_item *items = share_sessions_end(s->sessions, group, member, session, &n);
    struct image *image = node_image(s->node);
    struct share_settings settings;
    share_settings_get(s->node, image, group, &settings);
    image_unref(image);
    for (int32_t i = 0; i < n; i++) {
        struct shared_partition *p = shares_get(s, group, &items[i].topic, items[i].partition);
        if (!p) continue;
        release(s, p, member, &settings);
        shared_unref(p);
    }
    free(items);
}

static void rest(struct shared_partition *p, const void *arg) { shared_rest(p); }

void shares_disconnected(struct shares *s, struct share_link *link) {
    struct kstr group, member;
    int64_t session;
    while (share_sessions_disconnect(s->sessions, &link, &group, &member, &session)) {
        if (member.s) shares_end_session(s, group, member, session);
        if (share_sessions_group_empty(s->sessions, group)) visit(s, SHARED_BY_GROUP, group, rest, NULL);
        free((char *)(uintptr_t)group.s);
        free((char *)(uintptr_t)member.s);
    }
}

/* ---- the metadata ---- */

static void fence(struct shared_partition *p, const void *arg) { shared_remove(p, SHARED_FENCED, KERR_NONE); }

/* Its other records go with the topic too, but only these were promised a retry or a letter. */
static void warn_of_deleted_work(struct shared_partition *p) {
    shared_lock(p);
    bool is_active = p->state == SHARED_ACTIVE;
    int64_t retries = is_active ? share_partition_backing_off(p->core) : 0;
    int64_t letters = is_active ? share_partition_archiving(p->core) : 0;
    shared_unlock(p);

    if (retries || letters)
        LOG_WARN(
            "share",
            "group %.*s, partition %d of %s: the topic was deleted, with records that waited for a retry "
            "(%lld) or for their dead letter (%lld)",
            (int)p->group.len, p->group.s, p->index, p->replica->topic->name, (long long)retries,
            (long long)letters);
}

static void fence_if_moved(struct shared_partition *p, const void *arg) {
    const struct topic *t = ((const struct topic_change *)arg)->after;
    if (!t) warn_of_deleted_work(p);

    const struct partition *now = t ? topic_partition(t, p->index) : NULL;
    if (!now || now->leader != p->shares->node->id || now->leader_epoch != p->leader_epoch) fence(p, NULL);
}

static bool is_rewinding(const struct image *image, const struct uuid *id) {
    const struct topic *topic = image_topic_by_id(image, id);
    return topic && image_mirror(image, topic).state == MIRROR_REWINDING;
}

/* A link replaces the stored states while it truncates a mirror. What was loaded before that must neither be
 * written meanwhile, nor be used afterwards. */
static void fence_around_rewind(struct shares *s, const struct image_delta *delta, const char *name) {
    const struct topic *topic = image_topic_by_name(delta->after, name, strlen(name));
    if (topic && is_rewinding(delta->before, &topic->id) != is_rewinding(delta->after, &topic->id))
        visit(s, SHARED_BY_TOPIC, (struct kstr){(const char *)&topic->id, sizeof topic->id}, fence, NULL);
}

void shares_apply(struct shares *s, const struct image_delta *delta) {
    for (int32_t i = 0; i < delta->topics_n; i++) {
        const struct topic_change *t = &delta->topics[i];
        struct kstr id = {(const char *)&t->id, sizeof t->id};
        if (t->before) visit(s, SHARED_BY_TOPIC, id, fence_if_moved, t);
    }
    for (int32_t i = 0; i < delta->configs_n; i++) {
        const char *name = delta->configs[i].resource;
        if (delta->configs[i].type == CONFIG_TOPIC) fence_around_rewind(s, delta, name);
        if (delta->configs[i].type == CONFIG_GROUP)
            visit(s, SHARED_BY_GROUP, kstr_of(name), review_deadlines, NULL);
    }

    if (!delta->features_changed || share_groups_enabled(delta->after)) return;
    share_sessions_clear(s->sessions);
    visit(s, SHARED_ALL, KSTR(""), fence, NULL);
}

/* ---- /metrics ---- */

struct seeing {
    void (*see)(void *arg, const struct shared_view *v);
    void *arg;
};

static void see_one(struct shared_partition *p, const void *arg) {
    const struct seeing *by = arg;
    const struct replica_topic *t = p->replica->topic;
    struct shared_view v = {.group = p->group, .topic = {t->name, t->name_len}, .index = p->index};
    shared_lock(p);
    if (p->state == SHARED_ACTIVE) {
        v.in_flight = share_partition_in_flight(p->core);
        v.batches = share_partition_batches(p->core);
        v.backing_off = share_partition_backing_off(p->core);
        v.archiving = share_partition_archiving(p->core);
    }
    v.letters = p->letters.stored;
    v.dropped = p->dropped;
    v.truncations = p->truncations;
    v.locks_ended = p->locks_ended;
    shared_unlock(p);
    by->see(by->arg, &v);
}

void shares_each(struct shares *s, void (*see)(void *arg, const struct shared_view *v), void *arg) {
    visit(s, SHARED_ALL, KSTR(""), see_one, &(struct seeing){see, arg});
}
