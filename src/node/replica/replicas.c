/* Turns changes of the metadata into roles of this node's replicas, and looks replicas up for requests
 * (replicas.h). A role is taken with the log's lock held. If that is busy, the newest role is left with the
 * replica, and a job takes it (locked_work.h). A replica has one such job at a time, so its roles keep their
 * order, though some may be skipped. */
#include "node/replica/replicas.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/cache_line.h"
#include "base/err.h"
#include "base/id_list.h"
#include "base/io/sim/sim_locks.h"
#include "base/mem.h"
#include "kafka/config/topic_name.h"
#include "kafka/features/version.h"
#include "node/cluster/image/delta.h"
#include "node/cluster/image/image.h"
#include "node/cluster/image/links.h"
#include "node/cluster/image/remote_decisions.h"
#include "node/replica/fetcher.h"
#include "node/replica/internal.h"
#include "node/replica/isr.h"
#include "node/replica/leader.h"
#include "node/replica/locked_work.h"
#include "node/replica/role.h"
#include "node/storage/directory/logdir_watch.h"
#include "node/storage/log.h"
#include "node/storage/log_lock.h"

enum { NEWS_MS = 20 }; /* in which all but very busy nodes hear of a new leader */

/* What a change has removed; kept until every loop has ended its burst. */
struct removed {
    struct replica **replicas;
    struct replica **old_array; /* the former array of a topic that grew */
    int32_t count;
    struct replica_topic *topic;
    struct log_config *old_config;
    struct removed *next; /* with the same way out */
};

struct replicas *replicas_create(int32_t node_id, const struct replicas_ops *ops, struct workers *workers) {
    struct replicas *rs = xcalloc(1, sizeof *rs);
    sharded_lock_init(&rs->lock);
    mutex_init(&rs->deletions.lock);
    hashmap_init(&rs->by_name, clock_entropy());
    hashmap_init(&rs->by_id, clock_entropy());
    rs->node_id = node_id;
    rs->ops = *ops;
    rs->workers = workers;
    rs->disk_workers = ops->disk_workers ?: workers;
    rs->remote = ops->remote;
    replicas_throttle(rs, INT64_MAX, INT64_MAX);
    rs->isr = isr_create(rs);
    rs->fetchers = fetchers_create(rs, ops->fetching);
    rs->ops.fetching = NULL;
    laggards_init(rs);
    return rs;
}

static void free_removed(void *arg) {
    for (struct removed *gone = arg, *next; gone; gone = next) {
        next = gone->next;
        for (int32_t i = 0; i < gone->count; i++)
            if (gone->replicas[i]) replica_unref(gone->replicas[i]);
        if (gone->topic) replica_topic_unref(gone->topic);
        free(gone->replicas);
        free(gone->old_array);
        free(gone->old_config);
        free(gone);
    }
}

void replica_topic_unref(struct replica_topic *t) {
    if (atomic_fetch_sub(&t->refs, 1) > 1) return;
    free_removed(t->configs);
    free(t->replicas);
    free(t->config);
    free(t->mirror);
    free(t);
}

/* The place of this node in the partition's replicas, or -1. */
static int32_t own_place(const struct replicas *rs, const struct partition *p) {
    return p ? id_list_find(p->replicas, p->replicas_n, rs->node_id) : -1;
}

/* ---- roles ---- */

static void lead(struct replica *p, const struct partition *now, bool again) {
    if (!again) p->begun = false; /* the epoch begins when the log is used */
    p->leads = true;
    leading_update(p, now, again);
    if (p->leading && p->leading->epoch_start < 0) p->begun = false; /* it has just got followers */
    if (!log_is_open(p->log)) return;
    if (replica_open(p, clock_wall_ms())) return;
    replica_move_mark(p);        /* a shorter ISR may let it */
    leading_look_for_joiners(p); /* one that lies in another directory now may say nothing more */
}

/* With the log's lock. */
void replica_try_commit(struct replica *p) {
    if (p->leads && p->begun && log_is_open(p->log)) replica_move_mark(p);
}

/* Call it before any request can see that this node has stopped leading. */
static void delay_redirects(struct replicas *rs) {
    atomic_store_explicit(&rs->news_until_ms, replicas_now(rs) + NEWS_MS, memory_order_relaxed);
}

void replica_resign(struct replica *p, int err) {
    if (!p->leads) return;
    p->leads = p->begun = false;
    p->must_resign = false;
    p->isr_n = 0;
    p->mirror_turn++;
    delay_redirects(p->all);
    waits_fail(&p->commits, err);
    waits_fail(&p->flushes, err); /* what they wait for may be cut, and never be on the disk */
    waits_fail(&p->store.deletions, err);
    leading_end(p, err);
}

/* Does the metadata say something new about the replica? Older epochs do not. An answer of the
 * controller to AlterPartition may have brought the change before the metadata does. */
static bool is_news(const struct replica *p, const struct partition *now, bool leads) {
    if (now->partition_epoch != p->partition_epoch) return now->partition_epoch > p->partition_epoch;
    return now->leader_epoch != p->leader_epoch || leads != p->leads;
}

static void set_leader(struct replica *p, int32_t leader, int32_t epoch) {
    p->leader = leader;
    p->leader_epoch = epoch;
    atomic_store_explicit(&p->led_by, (int64_t)epoch * (INT64_C(1) << 32) | (uint32_t)leader,
                          memory_order_relaxed);
}

/* first_role: the replica has just been created. */
static enum follower_standing find_standing(const struct replica *p, const struct partition *now,
                                            bool first_role) {
    if (p->in_isr && first_role && now->leader_epoch == 0 && !replica_is_mirror(p)) return STANDING_NEW;
    return p->in_isr || p->eligible ? STANDING_COUNTED_ON : STANDING_OUT_OF_SYNC;
}

/* R-260; before the role changes. A replica that was not eligible may lack records that the store has. */
static void note_election(struct replica *p, const struct partition *now, bool first_role) {
    struct store_duties *store = &p->store;
    int32_t id = p->all->node_id;
    if (now->leader_epoch != p->leader_epoch) store->leader_start = -1;

    if (now->leader == id && !p->leads) {
        store->elected_uncleanly = !first_role && !store->was_eligible;
        if (store->elected_uncleanly && p->all->remote)
            store->unchecked |= log_config(p->log)->remote_storage;
    }
    store->was_eligible =
        p->in_isr || p->eligible || id_list_has(partition_last_known_elr(now), now->last_known_elr_n, id);
}

/* What the control thread has to tell the fetchers after a role was taken. */
struct role_change {
    bool is_new; /* the leader or its epoch has changed */
    int32_t leader, leader_epoch;
    enum follower_standing standing;
};

/* With the log's lock, on the control thread or on a worker. mirror: from the same metadata; may be NULL. */
static struct role_change take_role(struct replica *p, const struct partition *now,
                                    const struct mirror_config *mirror) {
    const struct replicas *rs = p->all;
    bool leads = now->leader == rs->node_id, again = true;
    ASSERT(own_place(rs, now) >= 0 && !p->deleted);

    int32_t era_before = era_of(p->leader_epoch);
    bool first_role = p->partition_epoch < 0;
    bool other_role = role_update(p, mirror);
    p->in_isr = id_list_has(now->isr, now->isr_n, rs->node_id);
    p->eligible = id_list_has(partition_elr(now), now->elr_n, rs->node_id);
    p->is_assigned_lost = uuid_equal(&partition_directories(now)[own_place(rs, now)], &directory_lost);
    enum follower_standing standing = find_standing(p, now, first_role);
    note_election(p, now, first_role);
    bool is_unclean_election = leads && !p->leads && p->store.elected_uncleanly;
    if (is_news(p, now, leads)) {
        again = p->leader_epoch == now->leader_epoch && leads == p->leads;
        set_leader(p, now->leader, now->leader_epoch);
        p->partition_epoch = now->partition_epoch;
        p->replicas_n = now->replicas_n;
        log_set_replicated(p->log, now->replicas_n > 1);
        if (leads)
            lead(p, now, again);
        else
            replica_resign(p, OE_NOT_LEADER);
        if (!again) replica_wake(p);
        replica_check(p);
    }

    /* A broker that has just started cannot tell how it came to be counted on. */
    bool counted_on = standing != STANDING_OUT_OF_SYNC;
    role_learn_rewind(p, mirror, counted_on, first_role ? counted_on : is_unclean_election);

    /* Nobody may ever use the log, and Apache Kafka, should it take over, knows nothing of eras. */
    bool new_era = other_role || era_of(p->leader_epoch) != era_before;
    if (new_era && p->leads && !p->begun && !replica_is_mirror(p)) replica_open_soon(p);
    return (struct role_change){!again, now->leader, now->leader_epoch, standing};
}

static void tell_fetchers(struct replicas *rs, struct replica *p, struct role_change change) {
    if (!change.is_new) return;

    if (change.leader == rs->node_id || change.leader < 0)
        fetchers_forget(rs->fetchers, p);
    else
        fetchers_follow(rs->fetchers, p, change.leader, change.leader_epoch, change.standing);
}

/* Those whose partitions this node has just begun to lead. */
static void tell_followers(struct replicas *rs) {
    for (struct known_broker *b = atomic_load(&rs->brokers.first); b; b = b->next)
        if (atomic_exchange(&b->tell, false)) rs->ops.expect(rs->ops.arg, b->id, false);
}

/* ---- roles that have to wait for the log's lock ---- */

struct next_role {
    struct next_role *next;
    struct topic *topic; /* a reference */
    bool has_mirror;
    struct mirror_config mirror;
};

/* None is skipped: whether an election was clean shows only in the role before it. */
static void take_next_roles(struct replica *p, void *arg) { /* on a worker */
    struct role_change *change = arg;
    struct next_role *oldest = NULL;
    for (struct next_role *role = atomic_exchange(&p->next_role, NULL), *next; role; role = next) {
        next = role->next;
        role->next = oldest;
        oldest = role;
    }

    for (struct next_role *role = oldest, *next; role; role = next) {
        const struct mirror_config *mirror = role->has_mirror ? &role->mirror : NULL;
        bool was_new = change->is_new;
        const struct partition *now = topic_partition(role->topic, p->index);
        p->roles_due--;
        p->resignations_due -= now->leader != p->all->node_id;
        if (!p->deleted) *change = take_role(p, now, mirror);
        change->is_new |= was_new;

        next = role->next;
        topic_unref(role->topic);
        free(role);
    }
    replica_try_commit(p); /* it has stood still while the roles waited */
}

static void post_role_job(struct replica *p);

static void on_role_taken(struct replica *p, void *arg) {
    struct replicas *rs = p->all;
    struct role_change change = *(struct role_change *)arg;
    free(arg);
    p->has_role_job = false;
    if (p->next_role) post_role_job(p);
    if (p->removed) return;

    if (change.is_new && rs->remote) p->store.wants_job = true; /* tiering has looked before the role came */
    tell_fetchers(rs, p, change);
    fetchers_send(rs->fetchers); /* no other change of the metadata may come for long */
    tell_followers(rs);

    bool leads = change.leader == rs->node_id && !p->has_role_job; /* and no newer role says otherwise */
    if (leads && rs->ops.led_late) rs->ops.led_late(rs->ops.arg, p);
}

static void post_role_job(struct replica *p) {
    ASSERT(!p->has_role_job && p->next_role);
    p->has_role_job = true;
    replica_post_locked(p, take_next_roles, on_role_taken, xcalloc(1, sizeof(struct role_change)));
}

static void take_role_later(struct replicas *rs, struct replica *p, const struct topic *after) {
    const struct partition *now = topic_partition(after, p->index);
    for (int32_t i = 0; i < now->replicas_n; i++)
        brokers_get(&rs->brokers, now->replicas[i]); /* a worker must find them all */

    struct next_role *role = xcalloc(1, sizeof *role);
    role->topic = topic_ref(after);
    role->has_mirror = p->topic->mirror;
    if (role->has_mirror) role->mirror = *p->topic->mirror;

    int32_t epoch;
    if (now->leader != rs->node_id && replica_led_by(p, &epoch) == rs->node_id) delay_redirects(rs);
    p->resignations_due += now->leader != rs->node_id;
    p->roles_due++;
    role->next = p->next_role;
    while (!atomic_compare_exchange_weak(&p->next_role, &role->next, role)) continue;
    if (!p->has_role_job) post_role_job(p);
}

static void take_role_soon(struct replicas *rs, struct replica *p, const struct topic *after) {
    const struct partition *now = topic_partition(after, p->index);

    /* A mirror, or a former one, may read or write a few bytes as it takes a role. On a quick disk it does so
     * here, so that a promoted topic takes records as soon as the metadata shows the promotion. */
    bool may_call_disk = p->topic->mirror || era_of(now->leader_epoch);
    bool must_wait =
        replica_recovers(p) || p->has_role_job || (may_call_disk && !logdir_is_quick(log_dir(p->log)));
    if (must_wait || !log_try_lock(p->log)) {
        take_role_later(rs, p, after);
        return;
    }

    bool was_forbidden = may_call_disk && sim_forbid_data_waits(false);
    struct role_change change = take_role(p, now, p->topic->mirror);
    if (was_forbidden) sim_forbid_data_waits(true);
    log_unlock(p->log);
    tell_fetchers(rs, p, change);
}

/* ---- replicas that come and go ---- */

/* is_new: this process has seen the topic created, so no store has records of it. */
static struct replica *new_replica(struct replicas *rs, struct replica_topic *t, int32_t index,
                                   const struct partition *in, bool is_new) {
    if (own_place(rs, in) < 0) return NULL;

    /* Nobody writes to the log yet, so its lock is free. The disk is called only for what the start has
     * found, such as a folder that was put aside. */
    bool was_forbidden = sim_forbid_data_waits(false);
    struct log *log = rs->ops.open_log(rs->ops.arg, t, index, in);
    sim_forbid_data_waits(was_forbidden);
    if (!log) return NULL;

    struct replica *p = xcalloc_lines(sizeof *p);
    atomic_init(&p->refs, 1);
    p->index = index;
    p->topic = t;
    p->all = rs;
    atomic_fetch_add(&t->refs, 1);
    p->log = log;
    mutex_init(&p->waiters_lock);
    set_leader(p, -1, -1);
    p->partition_epoch = -1;
    atomic_init(&p->lag, -1);
    offset_times_begin(&p->watermark_times, 0, offset_times_now());
    p->route = -1;
    p->store.unchecked = rs->remote && t->config->remote_storage && !is_new;

    sim_forbid_data_waits(false);
    log_lock(log);
    struct role_change change = take_role(p, in, t->mirror);
    log_unlock(log);
    sim_forbid_data_waits(was_forbidden);
    tell_fetchers(rs, p, change);
    return p;
}

static void stop_replica(struct replicas *rs, struct replica *p, bool moved) {
    deletions_add(rs, p, moved);
    fetchers_forget(rs->fetchers, p);
}

/* ---- topics ---- */

static void mark_throttled(struct replicas *rs, const struct replica_topic *t, const struct image *image) {
    uint8_t *of = xcalloc((size_t)t->count + 1, 1);
    rs->ops.throttled_of(rs->ops.arg, t->name, image, t->count, of);
    for (int32_t i = 0; i < t->count; i++)
        if (t->replicas[i]) atomic_store(&t->replicas[i]->throttled, of[i]);
    free(of);
}

/* Its replicas take the value with their roles. True: it has changed. */
static bool read_mirror(struct replica_topic *t, const struct topic *from, const struct image *image) {
    struct mirror_config now = image_mirror(image, from);
    if (!t->mirror && now.state == MIRROR_NONE) return false;
    if (t->mirror && t->mirror->state == now.state && t->mirror->rewound_ms == now.rewound_ms &&
        uuid_equal(&t->mirror->link_id, &now.link_id))
        return false;

    free(t->mirror);
    t->mirror = now.state == MIRROR_NONE ? NULL : memcpy(xmalloc(sizeof now), &now, sizeof now);
    return true;
}

static void add_topic(struct replicas *rs, const struct topic *from, const struct image *image, bool is_new) {
    struct replica_topic *t = xcalloc(1, sizeof *t + (size_t)from->name_len + 1);
    atomic_init(&t->refs, 1);
    t->id = from->id;
    t->name_len = from->name_len;
    memcpy(t->name, from->name, (size_t)from->name_len);
    t->internal = topic_name_is_internal(t->name, (size_t)t->name_len);
    t->config = rs->ops.config_of(rs->ops.arg, t->name, image);
    read_mirror(t, from, image);
    t->count = from->partitions_n;
    t->replicas = xcalloc((size_t)t->count, sizeof *t->replicas);
    for (int32_t i = 0; i < t->count; i++)
        t->replicas[i] = new_replica(rs, t, i, topic_partition(from, i), is_new);
    mark_throttled(rs, t, image);
    sharded_lock_write(&rs->lock);
    hashmap_put(&rs->by_name, t->name, (size_t)t->name_len, t);
    hashmap_put(&rs->by_id, t->id.b, sizeof t->id.b, t);
    sharded_lock_end_write(&rs->lock);
}

static void remove_topic(struct replicas *rs, const struct topic *from) {
    sharded_lock_write(&rs->lock);
    struct replica_topic *t = hashmap_del(&rs->by_id, from->id.b, sizeof from->id.b);
    if (t && hashmap_get(&rs->by_name, t->name, (size_t)t->name_len) == t)
        hashmap_del(&rs->by_name, t->name, (size_t)t->name_len);
    sharded_lock_end_write(&rs->lock);
    if (!t) return;
    struct removed *gone = xcalloc(1, sizeof *gone);
    *gone = (struct removed){.count = t->count, .topic = t};
    gone->replicas = xcalloc((size_t)t->count, sizeof *gone->replicas);
    for (int32_t i = 0; i < t->count; i++) {
        gone->replicas[i] = t->replicas[i];
        if (t->replicas[i]) stop_replica(rs, t->replicas[i], false);
    }
    rs->ops.quiesce(rs->ops.arg, free_removed, gone);
}

static void put_replica(struct replicas *rs, struct replica_topic *t, int32_t index, struct replica *p) {
    sharded_lock_write(&rs->lock);
    t->replicas[index] = p;
    sharded_lock_end_write(&rs->lock);
}

/* A reassignment has taken the partition from this node. */
static void remove_replica(struct replicas *rs, struct replica_topic *t, int32_t index) {
    struct replica *p = t->replicas[index];
    struct removed *gone = xcalloc(1, sizeof *gone);

    /* Requests are refused as soon as the table lacks the replica, but it resigns only when its log's lock is
     * free. */
    int32_t epoch;
    if (replica_led_by(p, &epoch) == rs->node_id) delay_redirects(rs);
    put_replica(rs, t, index, NULL);
    stop_replica(rs, p, true);

    gone->count = 1;
    gone->replicas = xcalloc(1, sizeof *gone->replicas);
    gone->replicas[0] = p;
    rs->ops.quiesce(rs->ops.arg, free_removed, gone);
}

static void change_partition(struct replicas *rs, struct replica_topic *t, int32_t index,
                             const struct topic *after) {
    if (own_place(rs, topic_partition(after, index)) < 0) return; /* replicas_leave */
    if (t->replicas[index])
        take_role_soon(rs, t->replicas[index], after);
    else
        put_replica(rs, t, index, new_replica(rs, t, index, topic_partition(after, index), false));
}

static void grow_topic(struct replicas *rs, struct replica_topic *t, const struct topic *after) {
    struct replica **more = xcalloc((size_t)after->partitions_n, sizeof *more);
    memcpy(more, t->replicas, (size_t)t->count * sizeof *more);
    for (int32_t i = t->count; i < after->partitions_n; i++)
        more[i] = new_replica(rs, t, i, topic_partition(after, i), false);
    struct removed *gone = xcalloc(1, sizeof *gone);
    *gone = (struct removed){.old_array = t->replicas};
    sharded_lock_write(&rs->lock);
    t->replicas = more;
    t->count = after->partitions_n;
    sharded_lock_end_write(&rs->lock);
    rs->ops.quiesce(rs->ops.arg, free_removed, gone);
}

static void change_topic(struct replicas *rs, struct topic_change *c, const struct image *image) {
    const struct topic *after = c->after;
    struct replica_topic *t = hashmap_get(&rs->by_id, after->id.b, sizeof after->id.b);
    if (!t) return;

    bool other_state = read_mirror(t, after, image);
    for (int32_t i = 0; other_state && i < t->count; i++)
        if (t->replicas[i]) change_partition(rs, t, i, after);

    bool more = after->partitions_n > t->count;
    vec_each (changed, &c->partitions) {
        if (changed->index >= t->count) continue;

        bool had = t->replicas[changed->index];
        if (own_place(rs, changed->after) < 0) {
            if (had) t->replicas[changed->index]->roles_due++; /* R-203, until replicas_leave */
            continue;
        }
        if (!had || !other_state) change_partition(rs, t, changed->index, after);
        more |= !had && t->replicas[changed->index];
    }
    if (after->partitions_n > t->count) grow_topic(rs, t, after);
    if (more) mark_throttled(rs, t, image); /* before a move its new replicas are throttled, too */
}

static void apply_config(struct replica *p, void *unused) {
    if (p->deleted) return;

    log_apply_config(p->log);
    replica_try_commit(p); /* fewer replicas may be enough now, and no other event may trigger the check */
}

/* The configuration is in force at once. False: whoever has the log's lock may still use the former one. */
static bool set_config(struct replica *p, const struct log_config *config) {
    bool is_locked = !log_must_be_read(p->log) && log_try_lock(p->log);
    log_swap_config(p->log, config);
    if (!is_locked) {
        replica_post_locked(p, apply_config, NULL, NULL);
        return false;
    }

    apply_config(p, NULL);
    log_unlock(p->log);
    return true;
}

/* A log that is busy continues with the configuration that it began with. That one, and all later ones, are
 * kept until a change finds no log busy, or until the topic is deleted. */
static void reconfigure(struct replicas *rs, struct replica_topic *t, const struct image *image,
                        bool raises) {
    struct log_config *now = rs->ops.config_of(rs->ops.arg, t->name, image);
    int32_t least = t->config->min_insync_replicas;
    if (raises && now->min_insync_replicas <= least) {
        free(now);
        return;
    }
    struct removed *gone = xcalloc(1, sizeof *gone);
    bool unused = !t->removed;
    *gone = (struct removed){.old_config = t->config, .next = t->configs};
    if (now->cleanup_compact != t->config->cleanup_compact ||
        now->delete_retention_ms != t->config->delete_retention_ms)
        atomic_fetch_add(&t->cleanup_changes, 1);
    t->config = now;
    for (int32_t i = 0; i < t->count; i++)
        if (t->replicas[i]) unused &= set_config(t->replicas[i], t->config);
    mark_throttled(rs, t, image);
    t->configs = unused ? NULL : gone;
    if (unused) rs->ops.quiesce(rs->ops.arg, free_removed, gone);
}

void replicas_reconfigure(struct replicas *rs, const struct image *image, const char *topic, bool raises) {
    struct replica_topic *one = topic ? hashmap_get(&rs->by_name, topic, strlen(topic)) : NULL;
    struct hashmap_entry *e;
    if (one) reconfigure(rs, one, image, raises);
    for (size_t i = 0; !topic && (e = hashmap_next(&rs->by_id, &i));)
        reconfigure(rs, e->value, image, raises);
}

static bool is_new_topic(const struct image_delta *delta, const struct topic *topic) {
    char stored_name[STORED_NAME_MAX];
    return !delta->skips_records && !image_stored_name(delta->after, topic->name, &topic->id, stored_name);
}

void replicas_apply(struct replicas *rs, const struct image_delta *delta) {
    rs->can_leave_isr = delta->after->metadata_version >= MV_3_7_IV2;
    rs->deletions.keeps_logs = delta->skips_records;
    if (delta->brokers_changed) {
        brokers_apply(&rs->brokers, delta->after, replicas_now(rs));
        fetchers_brokers(rs->fetchers, delta->after);
    }
    for (int32_t i = 0; i < delta->topics_n;
         i++) /* first: another topic may have the name and the logs' now */
        if (!delta->topics[i].after) remove_topic(rs, delta->topics[i].before);
    deletions_begin(rs);
    for (int32_t i = 0; i < delta->topics_n; i++) {
        struct topic_change *c = &delta->topics[i];
        if (!c->after) continue;
        if (!c->before)
            add_topic(rs, c->after, delta->after, is_new_topic(delta, c->after));
        else
            change_topic(rs, c, delta->after);
    }
    for (int32_t i = 0; i < delta->configs_n; i++) { /* `ottla.link` may change without any partition */
        const struct config_change *c = &delta->configs[i];
        if (c->type != CONFIG_TOPIC) continue;

        const struct topic *t = image_topic_by_name(delta->after, c->resource, strlen(c->resource));
        if (t) change_topic(rs, &(struct topic_change){.before = t, .after = t}, delta->after);
    }
    fetchers_send(rs->fetchers);
    tell_followers(rs);
    if (delta->brokers_changed) laggards_look(rs);
}

void replicas_leave(struct replicas *rs, const struct image_delta *delta) {
    rs->deletions.keeps_logs = delta->skips_records;
    for (int32_t i = 0; i < delta->topics_n; i++) {
        struct topic_change *c = &delta->topics[i];
        struct replica_topic *t = hashmap_get(&rs->by_id, c->id.b, sizeof c->id.b);
        if (!t) continue;

        vec_each (changed, &c->partitions) {
            ASSERT(changed->index < t->count);
            if (t->replicas[changed->index] && own_place(rs, changed->after) < 0)
                remove_replica(rs, t, changed->index);
        }
    }
    deletions_begin(rs);
    fetchers_send(rs->fetchers); /* their references keep the files open */
}

void replicas_spread(struct replicas *rs, int fetchers) {
    size_t n;
    if (fetchers == fetchers_per_leader(rs->fetchers)) return;
    struct replica **all = replicas_all(rs, &n);
    for (size_t i = 0; i < n; i++) fetchers_forget(rs->fetchers, all[i]);
    fetchers_spread(rs->fetchers, fetchers);
    for (size_t i = 0; i < n; i++) {
        int32_t epoch, leader = replica_led_by(all[i], &epoch);
        if (leader >= 0 && leader != rs->node_id)
            fetchers_follow(rs->fetchers, all[i], leader, epoch, STANDING_COUNTED_ON);
        replica_unref(all[i]);
    }
    free(all);
    fetchers_send(rs->fetchers);
}

void replicas_moved(struct replicas *rs, struct replica *p) {
    fetchers_moved(rs->fetchers, p);
    fetchers_send(rs->fetchers);
}

void replicas_follow_again(struct replicas *rs, struct replica *p) {
    int32_t epoch, leader = replica_led_by(p, &epoch);
    if (leader < 0 || leader == rs->node_id || p->removed) return;

    fetchers_follow(rs->fetchers, p, leader, epoch, STANDING_COUNTED_ON);
    fetchers_send(rs->fetchers);
}

void replicas_load(struct replicas *rs, const struct image *image) {
    struct arena a;
    size_t n = 0;
    arena_init(&a, SIZE_MAX / 2);
    rs->can_leave_isr = image->metadata_version >= MV_3_7_IV2;
    brokers_apply(&rs->brokers, image, replicas_now(rs));
    fetchers_brokers(rs->fetchers, image);
    const struct topic **topics = image_topics_sorted(image, &a, &n);
    ASSERT(topics || !n);
    for (size_t i = 0; i < n; i++) add_topic(rs, topics[i], image, false);
    fetchers_send(rs->fetchers);
    arena_free(&a);
}

/* With the lock held. */
static struct replica *at(const struct replica_topic *t, int32_t index, enum replica_missing *why) {
    struct replica *p = t && index >= 0 && index < t->count ? t->replicas[index] : NULL;
    *why = p                                ? REPLICA_THERE
           : !t                             ? NO_SUCH_TOPIC
           : index < 0 || index >= t->count ? NO_SUCH_PARTITION
                                            : NO_LOG_HERE;
    return p;
}

struct replica *replicas_find(struct replicas *rs, const char *name, size_t len, int32_t index,
                              enum replica_missing *why) {
    struct rwlock *shard = sharded_lock_read(&rs->lock);
    struct replica *p = at(hashmap_get(&rs->by_name, name, len), index, why);
    rwlock_unlock(shard);
    return p;
}

struct replica *replicas_find_by_id(struct replicas *rs, const struct uuid *id, int32_t index,
                                    enum replica_missing *why) {
    struct rwlock *shard = sharded_lock_read(&rs->lock);
    struct replica *p = at(hashmap_get(&rs->by_id, id->b, sizeof id->b), index, why);
    rwlock_unlock(shard);
    return p;
}

int64_t replicas_news_until_ms(const struct replicas *rs) {
    return atomic_load_explicit(&rs->news_until_ms, memory_order_relaxed);
}

struct replicas_view replicas_view(const struct replicas *rs) {
    return (struct replicas_view){.isr_shrinks = atomic_load(&rs->counts.isr_shrinks),
                                  .isr_expands = atomic_load(&rs->counts.isr_expands),
                                  .isr_failed = atomic_load(&rs->counts.isr_failed),
                                  .bytes_fetched = atomic_load(&rs->counts.bytes_fetched),
                                  .followers_failed = atomic_load(&rs->counts.followers_failed)};
}

void replicas_throttle(struct replicas *rs, int64_t as_leader, int64_t as_follower) {
    pace_set(&rs->sent, as_leader);
    pace_set(&rs->fetched, as_follower);
}

void replicas_broker_fetches(struct replicas *rs, int32_t broker, int64_t now_ms) {
    struct known_broker *b = brokers_find(&rs->brokers, broker);
    if (b && atomic_load_explicit(&b->fetched_ms, memory_order_relaxed) != now_ms) /* all loops read it */
        atomic_store_explicit(&b->fetched_ms, now_ms, memory_order_relaxed);
}

enum expectation replicas_expect(const struct replicas *rs, int32_t broker, bool wakes, int64_t now_ms) {
    const struct known_broker *b = brokers_find(&rs->brokers, broker);
    if (!b || !atomic_load(wakes ? &b->awaited : &b->missing)) return EXPECTED_NOTHING;
    return now_ms < atomic_load(&b->expected_ms) ? EXPECTED_SOON : EXPECTED_OVERDUE;
}

struct replica *replicas_get(struct replicas *rs, const char *name, size_t len, int32_t index) {
    enum replica_missing why;
    struct rwlock *shard = sharded_lock_read(&rs->lock);
    struct replica *p = at(hashmap_get(&rs->by_name, name, len), index, &why);
    if (p) replica_ref(p);
    rwlock_unlock(shard);
    return p;
}

struct replica **replicas_all(struct replicas *rs, size_t *n) {
    size_t room = 1;
    struct rwlock *shard = sharded_lock_read(&rs->lock);
    hashmap_each (struct replica_topic, topic, &rs->by_id) room += (size_t)topic->count;
    struct replica **all = xcalloc(room, sizeof(struct replica *));
    *n = 0;
    hashmap_each (struct replica_topic, t, &rs->by_id) {
        for (int32_t k = 0; k < t->count; k++)
            if (t->replicas[k]) all[(*n)++] = replica_ref(t->replicas[k]);
    }
    rwlock_unlock(shard);
    return all;
}

void replicas_quiet(struct replicas *rs) {
    size_t n;
    atomic_store(&rs->quiet, true);
    struct replica **all = replicas_all(rs, &n);
    for (size_t i = 0; i < n; i++) {
        struct replica *p = all[i];
        /* otherwise its lock may be held for long, and nothing waits in it yet */
        if (!log_must_be_read(p->log)) {
            log_lock(p->log);
            if (p->leading) {
                waits_fail(&p->commits, OE_NOT_LEADER);
                waits_fail(&p->leading->low, OE_NOT_LEADER);
            }
            log_unlock(p->log);
        }
        replica_unref(p);
    }
    free(all);
}

void replicas_stop(struct replicas *rs) {
    sharded_lock_write(&rs->lock);
    rs->disk_workers = NULL;
    sharded_lock_end_write(&rs->lock);

    fetchers_stop(rs->fetchers);
    isr_stop(rs->isr);
    laggards_stop(rs);
}

void replicas_settle(struct replicas *rs) {
    fetchers_destroy(rs->fetchers);
    isr_destroy(rs->isr);
    laggards_free(rs);
    rs->fetchers = NULL;
    rs->isr = NULL;
}

void replicas_destroy(struct replicas *rs) {
    if (rs->isr) replicas_settle(rs);
    hashmap_each (struct replica_topic, t, &rs->by_id) {
        for (int32_t k = 0; k < t->count; k++)
            if (t->replicas[k]) replica_unref(t->replicas[k]);
        replica_topic_unref(t);
    }
    hashmap_free(&rs->by_name);
    hashmap_free(&rs->by_id);
    brokers_free(&rs->brokers);
    deletions_free(rs);
    sharded_lock_destroy(&rs->lock);
    free(rs);
}
